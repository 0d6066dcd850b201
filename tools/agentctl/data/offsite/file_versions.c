#include "tools/agentctl/data/offsite/file_versions.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "agent/data/copy/os_copies.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/encoding.h"
#include "proto/base/rfc3339.h"
#include "tools/agentctl/data/data.h"
#include "tools/agentctl/data/file_path.h"
#include "tools/agentctl/data/offsite/offsite.h"

#define OUTSIDE "off-site"
#define WRITE_TIMEOUT_MS 86400000
#define CHUNK 65536

struct search {
    struct offsite offsite;
    struct err unopened; /* why the snapshots cannot be read; ERR_NONE: they may be */
    bool needs_snapshots;
    char name[INSTANCE_MAX];
    char path[COPY_ONLY_MAX];
    char stored[PATH_MAX]; /* that path in a snapshot */
    struct listing list;
    json_t *snapshots;
    const struct listing_item *item; /* of .list; NULL: only snapshots have the name */
    json_t *versions;                /* newest first; see struct file_version */
    struct restore_sources sources;  /* the same, for the planner */
};

/* ---- the versions ---- */

/* Accepts "./a/b/" too, a container's "/a/b", and a path that leads through the instance's folder.
 */
static int read_path(struct search *search, const char *path, struct err *err)
{
    const char *home = path[0] == '/' ? strstr(path, "/instances/") : NULL;
    size_t len;

    if (home != NULL && strchr(home + strlen("/instances/"), '/') != NULL)
        path = strchr(home + strlen("/instances/"), '/') + 1;
    path += strspn(path, "/");
    while (strncmp(path, "./", 2) == 0)
        path += 2;
    len = strlen(path);
    while (len > 0 && path[len - 1] == '/')
        len--;
    snprintf(search->path, sizeof search->path, "%.*s", (int)len, path);
    if (len >= sizeof search->path || !copy_path_valid(search->path))
        return err_set(err, ERR_USAGE,
                       "expected a path inside the data folder, such as photos/cat.jpg, of less "
                       "than %d bytes. For the whole folder: sudo agentctl data export NAME",
                       COPY_ONLY_MAX);
    return ERR_NONE;
}

/* @file is taken over. Times in UTC compare as text. */
static void add_version(struct search *search, struct restore_source source, json_t *file)
{
    struct file_version other = {0};
    char utc[RFC3339_TEXT];

    rfc3339_format(source.time * RFC3339_SECOND, 0, utc);
    json_object_set_new(file, "id", json_string(source.id));
    json_object_set_new(file, "place", json_string(source.place));
    json_object_set_new(file, "time", listing_time(source.time));
    json_object_set_new(file, "damaged", json_boolean(source.is_damaged));
    json_object_set_new(file, "setAside", json_boolean(source.kind == RESTORE_FROM_ASIDE));
    if (source.kind == RESTORE_FROM_FOLDER) { /* its time is that of its data, as for a backup */
        source.kind = RESTORE_FROM_BACKUP;
        source.needs_name = false;
    }
    restore_sources_add(&search->sources, source);
    while (offsite_next_version(search->versions, &other) && strcmp(other.utc, utc) >= 0)
        continue;
    json_array_insert_new(search->versions, other.next - 1, file);
}

/* A name that the cluster does not know may still be in a snapshot. */
static int find_on_pis(struct search *search, const char *name, struct err *err)
{
    const struct context *context = search->offsite.context;
    struct text query = {0};
    int rc = client_get_data(context, "/v1/data?all=1", &search->list, err);

    search->item = rc == ERR_NONE ? choose_item(&search->list, name, err) : NULL;
    snprintf(search->name, sizeof search->name, "%s",
             search->item != NULL ? search->item->name : name);
    if (search->item == NULL)
        return rc == ERR_NONE && err->code == ERR_NOTFOUND ? ERR_NONE : err->code;
    text_put(&query, "/v1/data?all=1&name=%s&path=", search->name);
    for (const char *c = search->path; *c != '\0'; c++)
        text_put(&query, "%%%02x", (unsigned char)*c);
    rc = query.failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
                      : client_get_data(context, query.data, &search->list, err);
    text_free(&query);
    search->item = choose_item(&search->list, search->name, NULL);
    for (const struct listing_entry *entry = NULL;
         search->item != NULL && (entry = listing_next(search->item, entry)) != NULL;)
        if (entry->file != NULL)
            add_version(search, sources_describe_entry(entry), json_copy(entry->file));
    return rc;
}

/* @json has the matches in one snapshot, which include all that is below a directory. */
static void add_match(void *context, const json_t *json)
{
    struct search *search = context;
    const struct restic_found found = restic_decode_found(json);
    const json_t *snapshot =
        snapshot_find_long(search->snapshots, found.snapshot, search->offsite.host).json;
    struct restore_source source = sources_describe_snapshot(snapshot);
    char modified[RFC3339_TEXT];

    source.place = OUTSIDE;
    for (struct restic_entry match = {0}; restic_next_match(&found, &match);) {
        if (snapshot == NULL || strcmp(match.path, search->stored) != 0)
            continue;
        rfc3339_format(match.modified_us, 0, modified);
        add_version(search, source,
                    json_pack("{s:s, s:I, s:s}", "type", match.type, "bytes",
                              (json_int_t)match.size, "modified", modified));
    }
}

static int find_outside(struct search *search, struct err *err)
{
    size_t len = strlen(search->name);
    int rc = search->snapshots == NULL ? offsite_list(&search->offsite, &search->snapshots, err)
                                       : ERR_NONE;

    if (rc != ERR_NONE)
        return rc;
    if (search->item == NULL &&
        snapshot_find(search->snapshots, NULL, NULL, search->name).json == NULL)
        snprintf(search->name + len, sizeof search->name - len, ".0");
    snprintf(search->stored, sizeof search->stored, "/data/%s/files/%s", search->name,
             search->path);
    return restic_find_path(&search->offsite, search->stored, add_match, search, err);
}

/* @id may end in "@NODE", or be NULL. Of two copies with one id, either will do. */
static struct restore_choice plan_version(const struct search *search, const char *id)
{
    const struct restore_request request = {
        &search->sources, {{.id = id}}, .part_count = 1, .only_reads = true};
    struct restore_plan plan;

    if (restore_plan_make(&request, &plan) == RESTORE_AMBIGUOUS)
        plan.choices[0].refusal = RESTORE_ACCEPTED;
    return plan.choices[0];
}

/* The snapshots are left alone if the Pis have the version @id. */
static int search_path(struct search *search, const char *name, const char *id, struct err *err)
{
    int rc = find_on_pis(search, name, err);

    search->needs_snapshots = search->offsite.repository[0] != '\0' &&
                              (id == NULL || plan_version(search, id).refusal != RESTORE_ACCEPTED);
    if (rc == ERR_NONE && search->needs_snapshots && search->unopened.code == ERR_NONE &&
        find_outside(search, err) != ERR_NONE)
        search->unopened = *err;
    return rc;
}

static int search_second_place(struct search *search, const char *name, const char *id,
                               struct err *err)
{
    struct desired *desired = fetch_desired(search->offsite.context, "/v1/files", NULL, NULL);
    const char *workload = search->item != NULL ? search->item->workload : name;
    char path[PATH_MAX];
    int rc = file_path_locate(desired != NULL ? desired_workload(desired, workload) : NULL,
                              search->path, path, err);

    desired_free(desired);
    if (rc == ERR_NONE)
        rc = read_path(search, path, err);
    return rc == ERR_NONE ? search_path(search, name, id, err) : rc;
}

static int find_versions(struct search *search, const char *name, const char *id, struct err *err)
{
    char typed[COPY_ONLY_MAX];
    int rc = search_path(search, name, id, err);

    memcpy(typed, search->path, sizeof typed);
    if (rc == ERR_NONE && json_array_size(search->versions) == 0)
        rc = search_second_place(search, name, id, err);
    if (rc != ERR_NONE)
        return rc;
    data_warn_incomplete(&search->list);
    if (search->needs_snapshots && search->unopened.code != ERR_NONE)
        fprintf(stderr, "The off-site snapshots are not known on this Pi: %s\n",
                search->unopened.text);
    if (json_array_size(search->versions) > 0)
        return ERR_NONE;
    return err_set(err, ERR_NOTFOUND,
                   "%s was found in no backup of %s. A file of its code or its image that it has "
                   "not changed is in no backup",
                   typed, name);
}

/* ---- list ---- */

/* The time of a directory says nothing about the files in it. */
static bool repeats(const json_t *versions, const struct file_version *version)
{
    struct file_version newer = {0};

    while (offsite_next_version(versions, &newer) && newer.next < version->next) {
        bool is_usable = newer.is_file && !newer.is_damaged && !newer.is_set_aside;

        if (is_usable && strcmp(newer.place, version->place) == 0 &&
            strcmp(newer.modified, version->modified) == 0 && newer.bytes == version->bytes)
            return true;
    }
    return false;
}

static void print_versions(const struct search *search)
{
    static const char *const columns[] = {"VERSION", "WHERE", "AGE", "SIZE", "MODIFIED", NULL};
    const struct context *context = search->offsite.context;
    struct table *table = table_new(context, columns);
    char text[SIZE_TEXT], age_text[AGE_TEXT];

    for (struct file_version version = {0}; offsite_next_version(search->versions, &version);) {
        if (context->form != FORM_WIDE && repeats(search->versions, &version))
            continue;
        table_cell(table, TABLE_PLAIN, "%s", version.id);
        table_cell(table, TABLE_PLAIN, "%s%s", version.place,
                   version.is_damaged ? " (damaged)" : "");
        table_cell(table, TABLE_PLAIN, "%s", age_of(version.utc, age_text, sizeof age_text));
        table_cell(table, TABLE_PLAIN, "%s",
                   version.is_file ? size_format(version.bytes, text) : version.type);
        table_cell(table, TABLE_PLAIN, "%s", version.modified);
    }
    table_print(table);
    if (!context->quiet)
        printf("\nTo fetch one: sudo agentctl data export %s VERSION --file PATH\n", search->name);
}

/* ---- get ---- */

/* Makes @folder/files, in which at least the path exists. *@damaged counts what it lacks. */
static int stage_version(const struct search *search, const struct restore_source *version,
                         const char *folder, size_t *damaged, struct err *err)
{
    struct download download = {&search->offsite, .name = search->name, .only = search->path};
    char files[PATH_MAX];
    int rc;

    if (version->kind == RESTORE_FROM_SNAPSHOT) {
        download.snapshot = answer_read_snapshot(version->origin);
        rc = download_unpack(&download, folder, err);
        *damaged = json_object_size(download.damaged);
        json_decref(download.damaged);
        return rc;
    }
    if (os_path_format(files, err, "%s/files", folder) != ERR_NONE)
        return err->code;
    return data_export_folder(search->offsite.context, search->item, version->origin, search->path,
                              files, err);
}

static int print_file(const char *path, struct err *err)
{
    int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC), rc = ERR_NONE;
    char bytes[CHUNK];
    ssize_t len = -1;

    while (fd >= 0 && (len = read(fd, bytes, sizeof bytes)) > 0 &&
           os_write_all(STDOUT_FILENO, bytes, (size_t)len))
        continue;
    if (len != 0)
        rc = err_errno(err, ERR_IO, errno, "copy the file to standard output");
    if (fd >= 0)
        close(fd);
    return rc;
}

/* The result belongs to the user who has run sudo. cp drops the setuid bits. */
static int write_result(const char *from, const char *to, struct err *err)
{
    const char *const argv[] = {"cp", "-RPTn", "--preserve=timestamps,links", "--", from, to, NULL};
    const char *uid = getenv("SUDO_UID"), *gid = getenv("SUDO_GID");
    int rc = child_call(argv, "", WRITE_TIMEOUT_MS, err);

    if (rc != ERR_NONE || uid == NULL || gid == NULL)
        return rc;
    /* A disk with FAT has no owners. */
    (void)os_folder_give(to, (uid_t)strtoul(uid, NULL, 10), (gid_t)strtoul(gid, NULL, 10), NULL,
                         NULL);
    return ERR_NONE;
}

static int choose_target(const struct search *search, char target[PATH_MAX], struct err *err)
{
    const char *to = option_value(search->offsite.context, "--to");
    const char *slash = strrchr(search->path, '/');
    struct stat info;
    int rc;

    if (to != NULL && strcmp(to, "-") == 0)
        return os_path_format(target, err, "-");
    if (to == NULL || (os_stat(to, &info) == 0 && S_ISDIR(info.st_mode)))
        rc = os_path_format(target, err, "%s/%s", to != NULL ? to : ".",
                            slash != NULL ? slash + 1 : search->path);
    else
        rc = os_path_format(target, err, "%s", to);
    if (rc == ERR_NONE && os_lstat(target, &info) == 0)
        return err_set(err, ERR_EXISTS, "%s exists already. Choose another name with --to", target);
    return rc;
}

/* A SQLite database lacks its latest changes, or all its tables, without its logs. */
static int write_logs(const struct search *search, const char *files, const char *target,
                      struct err *err)
{
    char log[PATH_MAX], from[PATH_MAX], to[PATH_MAX];
    struct stat info;

    for (size_t i = 0; i < DOWNLOAD_LOGS; i++) {
        if (os_path_format(log, err, "%s%s", search->path, download_logs[i]) != ERR_NONE ||
            os_path_format(from, err, "%s/%s", files, log) != ERR_NONE ||
            os_path_format(to, err, "%s%s", target, download_logs[i]) != ERR_NONE)
            return err->code;
        if (!os_tree_stat(files, log, &info) || !S_ISREG(info.st_mode) || info.st_size == 0)
            continue;
        if (strcmp(target, "-") == 0)
            return err_set(err, ERR_CONFLICT,
                           "%s is incomplete without %s. To get both, give --to a directory",
                           search->path, log);
        if (os_lstat(to, &info) == 0)
            return err_set(err, ERR_EXISTS, "%s exists already. Choose another name with --to", to);
        if (write_result(from, to, err) != ERR_NONE)
            return err->code;
        offsite_say(&search->offsite, "%s is written too. Keep it beside the database.", to);
    }
    return ERR_NONE;
}

static int fetch_version(const struct search *search, const struct restore_source *version,
                         const char *folder, const char *target, struct err *err)
{
    char files[PATH_MAX], from[PATH_MAX];
    size_t damaged = 0;
    struct stat info = {0};
    int rc = stage_version(search, version, folder, &damaged, err);

    if (rc == ERR_NONE)
        rc = os_path_format(files, err, "%s/files", folder);
    if (rc == ERR_NONE && !os_tree_stat(files, search->path, &info))
        rc = err_set(err, ERR_CORRUPT, "it lacks %s", search->path);
    if (rc != ERR_NONE)
        return err_wrap(err,
                        "the version %s cannot be read (for the others: sudo agentctl data list %s "
                        "--file PATH -o wide)",
                        version->id, search->name);
    rc = os_path_format(from, err, "%s/%s", files, search->path);
    if (rc == ERR_NONE && S_ISREG(info.st_mode))
        rc = write_logs(search, files, target, err);
    if (rc == ERR_NONE)
        rc = strcmp(target, "-") == 0 ? print_file(from, err) : write_result(from, target, err);
    if (rc == ERR_NONE && damaged > 0)
        return err_set(err, ERR_CORRUPT, "%s is written, but without the damaged files", target);
    return rc;
}

static int refuse_version(const struct search *search, const char *id,
                          const struct restore_choice *choice, struct err *err)
{
    char prefix[SOURCE_COMMAND_TEXT], before[SOURCE_COMMAND_TEXT];

    if (choice->refusal == RESTORE_NO_SOURCE || choice->refusal == RESTORE_NO_SUCH_ID)
        return err_set(err, ERR_NOTFOUND,
                       "%s has no version %s: see sudo agentctl data list %s --file PATH",
                       search->path, id != NULL ? id : "that is not set aside", search->name);
    snprintf(prefix, sizeof prefix, "sudo agentctl data export --file %.120s %.70s ", search->path,
             search->name);
    return source_refuse_unsound(choice, search->name,
                                 source_format_command(prefix, &choice->before, before), err);
}

/* One folder serves every call, so the next one removes what an interrupted one has left. */
static int get_version(const struct search *search, const char *id, struct err *err)
{
    const struct context *context = search->offsite.context;
    const struct restore_choice choice = plan_version(search, id);
    const struct restore_source *version = &choice.source;
    char target[PATH_MAX], folder[PATH_MAX], utc[RFC3339_TEXT], text[AGE_TEXT];
    int lock, rc;

    if (choice.refusal != RESTORE_ACCEPTED)
        return refuse_version(search, id, &choice, err);
    data_warn_of_choice(&choice);
    rc = choose_target(search, target, err);
    if (rc == ERR_NONE)
        rc = os_copies_lock(search->offsite.state_dir, "fetched", NULL, NULL, folder, &lock, err);
    if (rc != ERR_NONE)
        return rc;
    snprintf(folder + strlen(folder), sizeof folder - strlen(folder), "/" COPY_PART);
    rc = os_folder_remove(folder, err);
    if (rc == ERR_NONE)
        rc = os_folder_make(folder, 0700, 0700, err);
    if (rc == ERR_NONE)
        rc = fetch_version(search, version, folder, target, err);
    (void)os_folder_remove(folder, NULL);
    close(lock);
    if (rc != ERR_NONE)
        return rc;
    rfc3339_format(version->time * RFC3339_SECOND, 0, utc);
    age_of(utc, text, sizeof text);
    if (strcmp(target, "-") == 0)
        offsite_say(&search->offsite, "%s is from %s (%s old).", search->path, version->id, text);
    else if (context->json)
        print_member(context, "FileGet", "file", target);
    else if (!context->quiet)
        printf("%s is written, from %s (%s old).\n", target, version->id, text);
    return ERR_NONE;
}

/* ---- the command ---- */

int file_versions_run(const struct context *context, int argc, char **argv)
{
    bool gets = argc >= 2 && argc <= 3 && strcmp(argv[0], "export") == 0;
    const char *id = argc == 3 ? argv[2] : NULL;
    struct search search = {.offsite.lock = -1};
    struct err err;
    int rc;

    if (!gets && (argc != 2 || strcmp(argv[0], "list") != 0))
        return usage("data", "takes --file only with list NAME, or with export NAME [VERSION]");
    if (read_path(&search, option_value(context, "--file"), &err) != ERR_NONE)
        return fail(&err);
    if (offsite_open_to_read(&search.offsite, context, &err) != ERR_NONE)
        search.unopened = err;
    if (search.offsite.settings.json == NULL)
        return fail(&err);
    search.versions = json_array();
    rc = find_versions(&search, argv[1], id, &err);
    if (rc == ERR_NONE && gets)
        rc = get_version(&search, id, &err);
    else if (rc == ERR_NONE && context->json)
        print_document(context, "FileVersionList",
                       json_pack("{s:s, s:O}", "name", search.name, "items", search.versions));
    else if (rc == ERR_NONE)
        print_versions(&search);
    json_decref(search.versions);
    restore_sources_free(&search.sources);
    json_decref(search.snapshots);
    listing_free(&search.list);
    offsite_close(&search.offsite);
    return rc == ERR_NONE ? 0 : fail(&err);
}

bool file_versions_has_option(const struct context *context)
{
    return option_given(context, "--from") || option_given(context, "--password-file") ||
           option_given(context, "--ssh-key");
}
