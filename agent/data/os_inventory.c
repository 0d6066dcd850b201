#include "agent/data/os_inventory.h"

#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/data/folders/os_folders.h"
#include "agent/data/folders/reports.h"
#include "agent/data/listing.h"
#include "agent/supervisor/query_limits/server_files.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_data_root.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/wire/points.h"

#define BLOCK 512       /* of st_blocks */
#define ENTRIES_MIN 500 /* of each folder are measured, even if the time is over */

struct inventory {
    const char *state_dir;
    const struct inventory_order *order;
    int64_t end_ms; /* of the time for measuring */
    json_t *entries;
    json_t *asides; /* [bytes, written] by the path, the inode and its change time */
};

struct measured {
    int64_t end_ms;
    size_t count;
    json_int_t bytes, written;
    bool is_partial;
};

static int measure_entry(void *context, const struct tree_entry *file, struct err *err)
{
    struct measured *measured = context;

    (void)err;
    if (++measured->count > ENTRIES_MIN && os_clock_now().ms > measured->end_ms)
        return ERR_TIMEOUT;
    if (!S_ISREG(file->stat.st_mode) && !S_ISDIR(file->stat.st_mode))
        return ERR_NONE;
    measured->bytes += (json_int_t)file->stat.st_blocks * BLOCK;
    if (file->stat.st_mtime > measured->written)
        measured->written = file->stat.st_mtime;
    return ERR_NONE;
}

static struct measured measure(const char *path, int64_t end_ms)
{
    struct measured measured = {.end_ms = end_ms};
    struct tree_entry top = {0};

    if (os_lstat(path, &top.stat) == 0 && measure_entry(&measured, &top, NULL) == ERR_NONE)
        measured.is_partial = os_folder_walk_path(path, WALK_ONE_DEVICE | WALK_LENIENT,
                                                  measure_entry, &measured, NULL) == ERR_TIMEOUT;
    return measured;
}

static struct measured measure_aside(const struct inventory *inventory, const char *path)
{
    struct measured measured = {0};
    char key[PATH_MAX + 64];
    struct stat top = {0};

    (void)os_lstat(path, &top);
    snprintf(key, sizeof key, "%s %llu %lld.%ld", os_data_relative(inventory->state_dir, path),
             (unsigned long long)top.st_ino, (long long)top.st_ctime, (long)top.st_ctim.tv_nsec);
    if (json_unpack(json_object_get(*inventory->order->asides, key), "[II]", &measured.bytes,
                    &measured.written) != 0)
        measured = measure(path, inventory->end_ms);
    if (!measured.is_partial)
        json_object_set_new(inventory->asides, key,
                            json_pack("[II]", measured.bytes, measured.written));
    return measured;
}

/* @path is absolute. The entry is added to the list and borrowed. */
static json_t *add_folder(const struct inventory *inventory, const char *path, const char *instance,
                          const char *kind, uint64_t id, struct measured measured)
{
    char folder[DATA_FOLDER_TEXT] = "";
    json_t *entry;

    if (id != 0)
        data_folder_format(id, folder);
    entry = json_pack("{s:s, s:s, s:s, s:s, s:o*, s:I, s:o}", "name", instance, "kind", kind,
                      "folder", folder, "path", os_data_relative(inventory->state_dir, path),
                      "partial", measured.is_partial ? json_true() : NULL, "bytes", measured.bytes,
                      "time", listing_time(measured.written));
    return json_array_append_new(inventory->entries, entry) == 0 ? entry : NULL;
}

/* Names the apps whose databases a restore of the server in @folder could not load. */
static void add_unloaded(const char *folder, json_t *entry)
{
    struct app_reports reports = {0};
    const struct app_report_list *unloaded = &reports.kinds[APP_REPORT_UNLOADED];
    char path[PATH_MAX];
    struct text lines;

    if (os_path_format(path, NULL, "%s/" SERVER_DATABASES, folder) != ERR_NONE ||
        os_file_read(AT_FDCWD, path, O_NOFOLLOW | O_NONBLOCK, SERVER_FILE_MAX, &lines, NULL) != 0)
        return;
    app_reports_parse(&reports, "", lines.data);
    text_free(&lines);
    if (unloaded->count > 0)
        json_object_set_new(entry, "unloaded", json_array());
    for (size_t i = 0; i < unloaded->count; i++)
        json_array_append_new(json_object_get(entry, "unloaded"),
                              json_string(unloaded->list[i].app));
}

static void add_instance(const struct inventory *inventory, const char *path)
{
    const char *instance = strrchr(path, '/') + 1;
    bool is_measured = json_object_get(inventory->order->unmeasured, instance) == NULL;
    struct data_folder folder = {0};
    json_t *entry;

    if (!data_instance_valid(instance))
        return;
    os_folders_read(inventory->state_dir, instance, &folder);
    entry = add_folder(inventory, path, instance, "folder", folder.id,
                       measure(path, is_measured ? inventory->end_ms : 0));
    if (!folder.has_files)
        json_object_set_new(entry, "empty", json_true());
    if (folder.id != 0 && data_folder_check(&folder, folder.id) != DATA_FLAG_NONE)
        json_object_set_new(entry, "emptied", json_true());
    add_unloaded(path, entry);
}

/* @path ends in data/aside/INSTANCE/SECONDS. */
static void add_aside(const struct inventory *inventory, const char *path)
{
    char instance[DATA_INSTANCE_MAX], name[24];
    const char *rest = os_data_relative(inventory->state_dir, path) + strlen("data/aside/");
    json_t *entry;
    int end = 0;

    if (sscanf(rest, "%67[^/]/%23[0-9]%n", instance, name, &end) != 2 || rest[end] != '\0' ||
        !data_instance_valid(instance))
        return;
    entry = add_folder(inventory, path, instance, "aside",
                       os_folders_aside_id(inventory->state_dir, instance, name),
                       measure_aside(inventory, path));
    json_object_set_new(entry, "id", json_sprintf("aside-%s", name));
    json_object_set(entry, "written", json_object_get(entry, "time"));
    json_object_set_new(entry, "time", listing_time(strtoll(name, NULL, 10)));
}

/* Restore points belong to no folder, so only the list of an app's points has them. */
static bool is_listed(const struct inventory *inventory, const struct copy_info *copy)
{
    return !text_ends_with(copy->name, POINTS_SUFFIX) ||
           (text_starts_with(copy->name, inventory->order->points) &&
            strcmp(copy->name + strlen(inventory->order->points), POINTS_SUFFIX) == 0);
}

static void add_copy(const struct inventory *inventory, const struct copy_info *copy)
{
    const struct copy_verdict verdict =
        copy->is_newest ? os_copies_verdict(inventory->state_dir, copy) : (struct copy_verdict){0};
    json_t *entry = listing_copy_entry(
        &(struct listing_copy){copy->name, copy->from, copy_kind_name(copy->kind), copy->id,
                               copy->folder, copy->time, copy->bytes, copy->damaged});
    char label[POINTS_LABEL_MAX];

    if (os_copies_read_label(inventory->state_dir, copy, label, sizeof label) &&
        (inventory->order->points[0] != '\0' || strcmp(label, POINTS_REPLACED) == 0))
        json_object_set_new(entry, "label", json_string(label));
    if (inventory->order->points[0] != '\0' && copy->release[0] != '\0')
        json_object_set_new(entry, "release", json_string(copy->release));
    if (verdict.time != 0)
        json_object_set_new(entry, "verification",
                            json_pack("{s:o, s:s, s:s}", "time", listing_time(verdict.time), "copy",
                                      verdict.id, "problem", verdict.problem));
    if (text_starts_with(verdict.problem, COPY_PARTIAL))
        json_object_set_new(json_object_get(entry, "verification"), "partial", json_true());
    if (copy->is_newest && strcmp(verdict.id, copy->id) != 0 &&
        os_copies_asks_for_test(inventory->state_dir, copy))
        json_object_set_new(entry, "awaitsVerification", json_true());
    json_array_append_new(inventory->entries, entry);
}

json_t *os_inventory_list(const char *state_dir, const struct inventory_order *order,
                          struct err *err)
{
    struct inventory inventory = {
        .state_dir = state_dir, .order = order, .end_ms = os_clock_now().ms + INVENTORY_MEASURE_MS};
    struct copy_info *copies = NULL;
    size_t count = 0;
    glob_t found;

    if (os_copies_list(state_dir, NULL, &copies, &count, err) != ERR_NONE)
        return NULL;
    inventory.entries = json_array();
    inventory.asides = json_object();
    for (size_t i = 0; i < count; i++)
        if (is_listed(&inventory, &copies[i]))
            add_copy(&inventory, &copies[i]);
    free(copies);
    (void)os_data_glob(state_dir, "instances/*", GLOB_ONLYDIR, &found, NULL);
    for (size_t i = 0; i < found.gl_pathc; i++)
        add_instance(&inventory, found.gl_pathv[i]);
    globfree(&found);
    (void)os_data_glob(state_dir, "data/aside/*/*", GLOB_ONLYDIR, &found, NULL);
    for (size_t i = 0; i < found.gl_pathc; i++)
        add_aside(&inventory, found.gl_pathv[i]);
    globfree(&found);
    json_decref(*order->asides);
    *order->asides = inventory.asides;
    if (inventory.entries == NULL)
        err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return inventory.entries;
}

static json_t *describe_file(const struct stat *info)
{
    const char *type = S_ISDIR(info->st_mode) ? "dir" : S_ISLNK(info->st_mode) ? "symlink" : "file";

    return json_pack("{s:s, s:I, s:o}", "type", type, "bytes",
                     (json_int_t)(S_ISREG(info->st_mode) ? info->st_size : 0), "modified",
                     listing_time(info->st_mtime));
}

void os_inventory_find(const char *state_dir, json_t *entries, const char *name, const char *path)
{
    char top[PATH_MAX];
    struct stat info;
    json_t *entry;
    size_t i;

    json_array_foreach(entries, i, entry)
    {
        const struct listing_entry found = listing_read_entry(entry);
        const char *source = found.path;

        if (strcmp(found.name, name) == 0 && copy_source_shared(source) &&
            os_data_path(top, NULL, state_dir, "%s%s", source,
                         copy_source_is_copy(source) ? "/files" : "") == ERR_NONE &&
            os_tree_stat(top, path, &info))
            json_object_set_new(entry, "file", describe_file(&info));
    }
}

/* ---- deleting ---- */

static int stage_folder(const char *state_dir, const char *path, const char *staged,
                        struct err *err)
{
    char from[PATH_MAX], to[PATH_MAX];
    int rc = os_data_path(from, err, state_dir, "%s", path);

    if (rc == ERR_NONE)
        rc = os_data_path(to, err, state_dir, "data/staging/%s", staged);
    if (rc != ERR_NONE)
        return rc;
    (void)os_folder_make_parents(to, 0700, false, NULL); /* the rename reports a failure */
    if (rename(from, to) != 0)
        return err_errno(err, errno == ENOENT ? ERR_NOTFOUND : ERR_IO, errno, "delete %s", from);
    if (os_path_format(to, NULL, "%s.id", from) == ERR_NONE)
        (void)unlink(to); /* the identity of a folder that was set aside */
    return os_file_sync_parent(AT_FDCWD, from, err);
}

int os_inventory_delete(const char *state_dir, const char *path, const char *staged,
                        struct err *err)
{
    char name[INSTANCE_MAX], folder[COPY_ID_TEXT], id[COPY_TIME_TEXT];

    if (!copy_source_shared(path) || !copy_name_valid(staged))
        return err_set(err, ERR_INVALID, "%.100s is neither a data folder nor a copy", path);
    if (sscanf(path, "data/copies/%127[^/]/%64[^/]/%16s", name, folder, id) == 3)
        return os_copies_remove(state_dir, name, folder, id, err);
    return stage_folder(state_dir, path, staged, err);
}

void os_inventory_sweep(const char *state_dir)
{
    glob_t found;

    (void)os_data_glob(state_dir, "data/staging/*", GLOB_ONLYDIR, &found, NULL);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        const char *name = strrchr(found.gl_pathv[i], '/') + 1;

        if (data_instance_valid(copy_staged_instance(name)))
            (void)os_staged_remove(state_dir, name, NULL); /* unless it is being written */
    }
    globfree(&found);
}
