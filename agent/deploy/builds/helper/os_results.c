#include "agent/deploy/builds/helper/os_results.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/deploy/builds/helper/os_unused_layers.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define RECORD_MAX (ERR_TEXT_MAX + 96)
#define ROOM_BYTES (UINT64_C(256) << 20) /* that results_prune tries to leave for the next job */
#define DISCARDED "discarded"            /* a cache while it is being removed */
#define LETTERS_AND_DIGITS "abcdefghijklmnopqrstuvwxyz0123456789"

bool results_id_is_valid(const char *id)
{
    size_t len = strspn(id, LETTERS_AND_DIGITS "._-");

    return id[len] == '\0' && len < RESULTS_ID_MAX && strspn(id, LETTERS_AND_DIGITS) > 0;
}

bool results_path(const char *state_dir, const char *part, const char *id, char path[PATH_MAX])
{
    return os_path_format(path, NULL, "%s/builds/%s%s%s", state_dir, part, id != NULL ? "/" : "",
                          id != NULL ? id : "") == ERR_NONE;
}

bool results_folder(const char *state_dir, const char *id, char path[PATH_MAX])
{
    return results_path(state_dir, "results", id, path);
}

bool results_log(const char *state_dir, const char *id, char path[PATH_MAX])
{
    return results_path(state_dir, "logs", id, path);
}

/* ---- records ---- */

static bool has_all_folders(const char *result)
{
    struct stack stack;
    int rc = os_stack_open(result, &stack, NULL);

    os_stack_close(&stack);
    return rc == ERR_NONE;
}

static bool read_record(const char *state_dir, const char *id, struct result_info *info)
{
    char path[PATH_MAX];
    char text[RECORD_MAX];
    char *at;

    *info = (struct result_info){0};
    if (!results_path(state_dir, "records", id, path) ||
        os_file_read_into(AT_FDCWD, path, 0, text, sizeof text) <= 0)
        return false;
    text[strcspn(text, "\n")] = '\0';
    at = text + strcspn(text, " ");
    info->bytes = strtoull(at, &at, 10);
    info->duration_ms = strtoll(at, &at, 10);
    info->finished = strtoll(at, &at, 10);
    snprintf(info->cause, sizeof info->cause, "%s", at + (*at == ' '));
    if (!text_starts_with(text, "ready "))
        return true;
    info->ready = results_folder(state_dir, id, path) && has_all_folders(path);
    if (!info->ready) /* somebody has removed one */
        *info = (struct result_info){0};
    return info->ready;
}

bool results_read(const char *state_dir, const char *id, struct result_info *info)
{
    struct result_info own;

    if (info == NULL)
        info = &own;
    return read_record(state_dir, id, info) && info->ready;
}

int results_write(const char *state_dir, const char *id, const struct result_info *info,
                  struct err *err)
{
    char path[PATH_MAX];
    char text[RECORD_MAX];

    if (!results_path(state_dir, "records", id, path))
        return err_set(err, ERR_LIMIT, "state_dir is too long");
    snprintf(text, sizeof text, "%s %" PRIu64 " %" PRId64 " %" PRId64 " %s\n",
             info->ready ? "ready" : "failed", info->bytes, info->duration_ms, info->finished,
             info->cause);
    return os_file_replace(AT_FDCWD, path, text, strlen(text), 0644, OS_DURABLE, err);
}

static DIR *open_part(const char *state_dir, const char *part)
{
    char path[PATH_MAX];

    return results_path(state_dir, part, NULL, path) ? opendir(path) : NULL;
}

static const char *next_id(DIR *folder)
{
    const struct dirent *entry;

    while (folder != NULL && (entry = readdir(folder)) != NULL)
        if (results_id_is_valid(entry->d_name))
            return entry->d_name;
    return NULL;
}

void results_list(const char *state_dir, results_visitor *visit, void *context)
{
    DIR *records = open_part(state_dir, "records");
    struct result_info info;

    for (const char *id; (id = next_id(records)) != NULL;)
        if (read_record(state_dir, id, &info))
            visit(context, id, &info);
    if (records != NULL)
        closedir(records);
}

/* ---- removing ---- */

static int remove_part(const char *state_dir, const char *part, const char *id, struct err *err)
{
    char path[PATH_MAX];

    if (!results_path(state_dir, part, id, path))
        return err_set(err, ERR_LIMIT, "state_dir is too long");
    return os_folder_remove(path, err);
}

int results_remove(const char *state_dir, const char *id, struct err *err)
{
    char path[PATH_MAX];
    int rc = ERR_NONE;

    if (!results_path(state_dir, "records", id, path))
        return err_set(err, ERR_LIMIT, "state_dir is too long");
    if (unlink(path) == 0)
        rc = os_file_sync_parent(AT_FDCWD, path, err);
    else if (errno != ENOENT)
        rc = err_errno(err, ERR_IO, errno, "remove %s", path);
    if (rc == ERR_NONE)
        rc = remove_part(state_dir, "results", id, err);
    if (rc == ERR_NONE)
        rc = remove_part(state_dir, RESULTS_NOTES, id, err);
    if (rc == ERR_NONE)
        rc = remove_part(state_dir, RESULTS_IMAGES, id, err);
    return rc == ERR_NONE ? remove_part(state_dir, "logs", id, err) : rc;
}

static bool is_listed(const char *list, const char *id)
{
    size_t len = strlen(id);

    for (const char *at = list; (at = strstr(at, id)) != NULL; at++)
        if ((at == list || at[-1] == ',') && (at[len] == '\0' || at[len] == ','))
            return true;
    return false;
}

/* A kept folder stays even without a record, because a program may run from it. */
static int remove_unrecorded(const char *state_dir, const char *part, const char *keep,
                             struct err *err)
{
    DIR *folder = open_part(state_dir, part);
    struct result_info info;
    int rc = ERR_NONE;

    for (const char *id; rc == ERR_NONE && (id = next_id(folder)) != NULL;)
        if (!is_listed(keep, id) && !read_record(state_dir, id, &info))
            rc = results_remove(state_dir, id, err);
    if (folder != NULL)
        closedir(folder);
    return rc;
}

struct candidate {
    int64_t finished;
    uint64_t bytes;
    bool is_image;
    char id[RESULTS_ID_MAX];
};

struct pruning {
    const char *state_dir;
    const char *keep;
    uint64_t bytes;         /* of all results but the images */
    struct text candidates; /* an array of struct candidate */
};

static void add_candidate(void *context, const char *id, const struct result_info *info)
{
    struct pruning *pruning = context;
    struct candidate candidate = {.finished = info->finished, .bytes = info->bytes};
    char details[PATH_MAX];

    candidate.is_image = info->ready &&
                         results_path(pruning->state_dir, RESULTS_IMAGES, id, details) &&
                         access(details, F_OK) == 0;
    if (!candidate.is_image)
        pruning->bytes += info->bytes;
    if (is_listed(pruning->keep, id))
        return;
    snprintf(candidate.id, sizeof candidate.id, "%s", id);
    (void)text_append(&pruning->candidates, &candidate, sizeof candidate);
}

static int compare_age(const void *left, const void *right)
{
    const struct candidate *a = left;
    const struct candidate *b = right;

    if (a->finished != b->finished)
        return a->finished < b->finished ? -1 : 1;
    return strcmp(a->id, b->id);
}

static bool has_room(const char *state_dir)
{
    uint64_t size, usable;

    return os_folder_space(state_dir, &size, &usable, NULL) != ERR_NONE || usable >= ROOM_BYTES;
}

static int remove_oldest(const char *state_dir, const char *keep, const char *recent,
                         uint64_t max_bytes, struct err *err)
{
    struct pruning pruning = {state_dir, .keep = keep};
    struct candidate *candidates;
    size_t count;
    int rc = ERR_NONE;

    results_list(state_dir, add_candidate, &pruning);
    if (pruning.candidates.failed)
        rc = err_set(err, ERR_NOMEM, "list the results of builds: %s", err_text(ERR_NOMEM));
    candidates = (void *)pruning.candidates.data;
    count = pruning.candidates.size / sizeof *candidates;
    if (count > 0)
        qsort(candidates, count, sizeof *candidates, compare_age);
    for (size_t i = 0; i < count && rc == ERR_NONE; i++)
        if (candidates[i].is_image && !is_listed(recent, candidates[i].id))
            rc = results_remove(state_dir, candidates[i].id, err);
    if (rc == ERR_NONE)
        rc = unused_layers_remove(state_dir, err);
    for (size_t i = 0; i < count && rc == ERR_NONE; i++) {
        bool too_many = count - i > RESULTS_COUNT_MAX;

        if (!too_many && pruning.bytes <= max_bytes && has_room(state_dir))
            break;
        if (!too_many &&
            candidates[i].bytes == 0) /* a failure: its log is worth more than its size */
            continue;
        if (candidates[i].is_image && has_room(state_dir))
            continue;
        rc = results_remove(state_dir, candidates[i].id, err);
        if (rc == ERR_NONE && candidates[i].is_image) /* only that makes room */
            rc = unused_layers_remove(state_dir, err);
        pruning.bytes -= candidates[i].is_image ? 0 : candidates[i].bytes;
    }
    text_free(&pruning.candidates);
    return rc;
}

/* Sets @oldest to the cache that was unused for the longest time. False: there is none. */
static bool find_oldest_cache(const char *state_dir, const char *part, char oldest[PATH_MAX])
{
    DIR *caches = open_part(state_dir, part);
    int64_t used = INT64_MAX;
    struct stat info;
    char path[PATH_MAX];

    for (const char *name; (name = next_id(caches)) != NULL;)
        if (results_path(state_dir, part, name, path) && os_lstat(path, &info) == 0 &&
            S_ISDIR(info.st_mode) && info.st_mtime < used) {
            used = info.st_mtime;
            memcpy(oldest, path, sizeof path);
        }
    if (caches != NULL)
        closedir(caches);
    return used != INT64_MAX;
}

/* Pruning can be cancelled at any moment, and half a cache would break the app's builds. */
static int remove_cache(const char *state_dir, const char *cache, struct err *err)
{
    char aside[PATH_MAX];
    bool is_aside = results_path(state_dir, DISCARDED, NULL, aside) && rename(cache, aside) == 0;

    return os_folder_remove(is_aside ? aside : cache, err); /* a full card may refuse the name */
}

static int remove_caches(const char *state_dir, struct err *err)
{
    char all[PATH_MAX], oldest[PATH_MAX];
    int rc = remove_part(state_dir, "cache", NULL, err); /* release 0.3 had one for all apps */

    while (rc == ERR_NONE && results_path(state_dir, "caches", NULL, all) &&
           find_oldest_cache(state_dir, "caches", oldest) &&
           (!has_room(state_dir) || os_folder_bytes(all, SIZE_MAX) > RESULTS_CACHE_BYTES))
        rc = remove_cache(state_dir, oldest, err);
    return rc;
}

int results_prune(const char *state_dir, const char *keep, const char *recent, uint64_t max_bytes,
                  struct err *err)
{
    int rc = remove_unrecorded(state_dir, "results", keep, err);

    (void)remove_part(state_dir, "jobs", NULL, NULL); /* a killed job may have left files */
    (void)remove_part(state_dir, DISCARDED, NULL, NULL);
    (void)remove_part(state_dir, "work", NULL, NULL); /* release 0.4 had these two instead */
    (void)remove_part(state_dir, "arriving", NULL, NULL);
    if (rc == ERR_NONE)
        rc = remove_unrecorded(state_dir, "logs", keep, err);
    if (rc == ERR_NONE)
        rc = remove_oldest(state_dir, keep, recent, max_bytes, err);
    return rc == ERR_NONE ? remove_caches(state_dir, err) : rc;
}

/* A cache is named after its workload. Only an app's rebuild adds a revision to that name. */
static bool is_in_use(const char *state_dir, const char *name, const char *images, time_t used)
{
    DIR *all = open_part(state_dir, RESULTS_LAYERS);
    size_t length = strcspn(name, ".");
    char entry[RESULTS_ID_MAX + 2], path[PATH_MAX];
    bool is_replaced = false;
    struct stat info;

    for (const char *other; (other = next_id(all)) != NULL;)
        is_replaced |= strcspn(other, ".") == length && strncmp(other, name, length) == 0 &&
                       results_path(state_dir, RESULTS_LAYERS, other, path) &&
                       os_lstat(path, &info) == 0 && S_ISDIR(info.st_mode) && info.st_mtime > used;
    if (all != NULL)
        closedir(all);
    snprintf(entry, sizeof entry, ",%.*s=", (int)length, name);
    return !is_replaced && (strstr(images, entry) != NULL ||
                            os_clock_wall_ms() / 1000 - used < RESULTS_LAYERS_IDLE_S);
}

int results_prune_layers(const char *state_dir, const char *images, struct err *err)
{
    DIR *all = open_part(state_dir, RESULTS_LAYERS);
    char path[PATH_MAX];
    struct stat info;
    int rc = ERR_NONE;

    for (const char *name; rc == ERR_NONE && (name = next_id(all)) != NULL;)
        if (results_path(state_dir, RESULTS_LAYERS, name, path) && os_lstat(path, &info) == 0 &&
            S_ISDIR(info.st_mode) && !is_in_use(state_dir, name, images, info.st_mtime))
            rc = remove_cache(state_dir, path, err);
    if (all != NULL)
        closedir(all);
    while (rc == ERR_NONE && !has_room(state_dir) &&
           find_oldest_cache(state_dir, RESULTS_LAYERS, path))
        rc = remove_cache(state_dir, path, err);
    return rc;
}
