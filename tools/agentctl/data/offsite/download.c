/* Reads one data folder, or a part of it, from a snapshot. Damaged files are left out and listed.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/data/os_offsite.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "tools/agentctl/data/data.h"
#include "tools/agentctl/data/offsite/messages.h"
#include "tools/agentctl/data/offsite/offsite.h"

#define MUNGED "/rsyncd-munged/" /* before each link's target in a stored copy: os_copies.h */
#define INODE_TEXT 24

const char *const download_logs[DOWNLOAD_LOGS] = {"-wal", "-journal"};

struct reading {
    struct download *download;
    char top[PATH_MAX]; /* "/data/NAME" */
    json_t *unrestored; /* as messages_find_unrestored makes it */
    json_t *inodes;     /* the set of those of the damaged files */
    json_t *options;    /* the set of restic's further arguments */
    struct text links;  /* the paths of all symbolic links, each with its zero */
};

/* ---- running restic ---- */

static void add_option(json_t *options, const char *option, const char *path)
{
    struct text text = {0};

    text_put(&text, "%s", option);
    restic_put_pattern(&text, path);
    if (!text.failed)
        json_object_set_new_nocheck(options, text.data, json_true());
    text_free(&text);
}

static void exclude_found(void *context, const json_t *found)
{
    const char *path = restic_decode_found(found).path;
    struct reading *reading = context;

    add_option(reading->options, "--exclude=", path);
    json_object_set_new(reading->unrestored, path, json_true());
}

/* restic restores nothing if the index lacks a blob of one file, so such files are excluded. It
 * takes either includes or excludes. */
static int exclude_lacking(struct reading *reading, struct err *err)
{
    static const char *const check[] = {"check", "--no-lock", NULL};
    const struct download *download = reading->download;
    const char *const find[] = {
        "find", "--no-lock", "--json", "--snapshot", download->snapshot.id, "--blob", NULL};
    json_t *blobs = json_object();
    struct text messages = {0};
    const json_t *name;
    const char **args;
    size_t i;
    int rc = restic_run(download->offsite,
                        &(struct restic_call){.args = check, .messages = &messages}, err);

    json_object_clear(reading->options);
    add_option(reading->options, "--exclude=/", OFFSITE_ARCHIVE);
    add_option(reading->options, "--exclude=/", OFFSITE_FOLDERS);
    json_array_foreach(download->snapshot.names, i, name)
    {
        if (strcmp(json_string_value(name), download->name) != 0)
            add_option(reading->options, "--exclude=/data/", json_string_value(name));
    }
    if (rc == ERR_CORRUPT) {
        messages_find_ids(messages.data, "blob ", RESTIC_ID_LEN, blobs);
        args = restic_add_arguments(find, blobs);
        rc = restic_read_objects(download->offsite, args, exclude_found, reading, err);
        free((void *)args);
    }
    text_free(&messages);
    json_decref(blobs);
    return rc;
}

static void add_matches(void *paths, const json_t *json)
{
    const struct restic_found found = restic_decode_found(json);

    for (struct restic_entry match = {0}; restic_next_match(&found, &match);)
        json_object_set_new(paths, match.path, json_true());
}

/* If the search fails, the damaged files are still found on disk. Only the list is less exact. */
static int note_unrestored(struct reading *reading, const char *messages, struct err *err)
{
    const char *id = reading->download->snapshot.id;
    const char *pattern = "*" MESSAGE_SEPARATOR "*";
    const char *const find[] = {"find", "--no-lock", "--json", "--snapshot", id, pattern, NULL};
    json_t *known = json_object();
    struct err ignored;
    int rc;

    (void)restic_read_objects(reading->download->offsite, find, add_matches, known, &ignored);
    rc = messages_find_unrestored(messages, known, reading->unrestored, err);
    json_decref(known);
    return rc;
}

/* Errors: ERR_TRUNCATED (the index lacks a blob), and those of restic_run. */
static int run_restore(struct reading *reading, const char *folder, struct err *err)
{
    const struct download *download = reading->download;
    const char *const restore[] = {"restore",  "--no-lock", download->snapshot.id,
                                   "--target", folder,      NULL};
    const char **args = restic_add_arguments(restore, reading->options);
    struct text messages = {0};
    int rc = restic_run(download->offsite,
                        &(struct restic_call){.args = args, .messages = &messages}, err);

    if (rc == ERR_CORRUPT && strstr(messages.data, "Unknown blob") != NULL)
        rc = err->code = ERR_TRUNCATED;
    /* This is its last line, so it has tried every file and no message was cut off. */
    else if ((rc == ERR_CORRUPT || rc == ERR_IO) && messages.data != NULL &&
             strstr(messages.data, "Fatal: There were ") != NULL)
        rc = note_unrestored(reading, messages.data, err);
    text_free(&messages);
    free((void *)args);
    return rc;
}

static int restore_intact(struct reading *reading, const char *folder, struct err *err)
{
    const char *only = reading->download->only;
    char path[PATH_MAX];
    int rc = os_path_format(path, err, "%s/" DATA_DESCRIPTION, reading->top);

    if (rc == ERR_NONE)
        add_option(reading->options, "--include=", path);
    if (rc == ERR_NONE)
        rc = os_path_format(path, err, "%s/files/%s", reading->top, only != NULL ? only : "");
    if (rc != ERR_NONE)
        return rc;
    add_option(reading->options, "--include=", path);
    for (size_t i = 0; only != NULL && i < DOWNLOAD_LOGS; i++) {
        if (os_path_format(path, err, "%s/files/%s%s", reading->top, only, download_logs[i]) != 0)
            return err->code;
        add_option(reading->options, "--include=", path);
    }
    rc = run_restore(reading, folder, err);
    if (rc != ERR_TRUNCATED)
        return rc;
    rc = exclude_lacking(reading, err);
    return rc == ERR_NONE ? run_restore(reading, folder, err) : rc;
}

/* ---- the files that it has written ---- */

/* @rest is what follows the needed path in another path. */
static bool is_part(const char *rest)
{
    for (size_t i = 0; i < DOWNLOAD_LOGS; i++)
        if (strcmp(rest, download_logs[i]) == 0)
            return true;
    return rest[0] == '\0' || rest[0] == '/';
}

static void note_damaged(const struct reading *reading, const char *path)
{
    const char *only = reading->download->only;
    size_t len = only != NULL ? strlen(only) : 0;

    if (only == NULL || (strncmp(path, only, len) == 0 && is_part(path + len)))
        json_object_set_new_nocheck(reading->download->damaged, path, json_true());
}

static const char *format_inode(const struct tree_entry *entry, char text[INODE_TEXT])
{
    snprintf(text, INODE_TEXT, "%" PRIu64, (uint64_t)entry->stat.st_ino);
    return text;
}

/* restic leaves a damaged file with holes, also under its other names. */
static int find_damaged(void *context, const struct tree_entry *entry, struct err *err)
{
    const struct reading *reading = context;
    char path[PATH_MAX], inode[INODE_TEXT];
    int rc = os_path_format(path, err, "%s/files/%s", reading->top, entry->path);

    if (rc == ERR_NONE && S_ISREG(entry->stat.st_mode) && map_has(reading->unrestored, path) &&
        json_object_set_new(reading->inodes, format_inode(entry, inode), json_true()) != 0)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return rc;
}

/* Links are only collected: one that is replaced during the walk could be visited again. */
static int sort_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    struct reading *reading = context;
    char inode[INODE_TEXT];

    if (S_ISLNK(entry->stat.st_mode) &&
        !text_append(&reading->links, entry->path, strlen(entry->path) + 1))
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (!map_has(reading->inodes, format_inode(entry, inode))) {
        reading->download->entries++;
        reading->download->files += !S_ISDIR(entry->stat.st_mode);
        return ERR_NONE;
    }
    note_damaged(reading, entry->path);
    if (unlinkat(entry->dir, entry->name, 0) != 0)
        return err_errno(err, ERR_IO, errno, "remove the damaged file %s", entry->path);
    return ERR_NONE;
}

static int unmunge_link(int top, const char *path, struct err *err)
{
    char target[PATH_MAX];
    struct stat info;
    ssize_t len = readlinkat(top, path, target, sizeof target - 1);

    if (len < 0 || os_fstatat(top, path, &info, AT_SYMLINK_NOFOLLOW) != 0)
        return err_errno(err, ERR_IO, errno, "read the link %s", path);
    target[len] = '\0';
    if (strncmp(target, MUNGED, strlen(MUNGED)) == 0 &&
        (unlinkat(top, path, 0) != 0 || symlinkat(target + strlen(MUNGED), top, path) != 0 ||
         fchownat(top, path, info.st_uid, info.st_gid, AT_SYMLINK_NOFOLLOW) != 0))
        return err_errno(err, ERR_IO, errno, "restore the link %s", path);
    return ERR_NONE;
}

static int clean_files(struct reading *reading, const char *files, bool is_munged, struct err *err)
{
    const struct text *links = &reading->links;
    size_t len = strlen(reading->top);
    int top = open(files, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    int rc = top >= 0 ? ERR_NONE : err_errno(err, ERR_IO, errno, "read %s", files);
    const json_t *value;
    const char *path;

    json_object_foreach(reading->unrestored, path, value)
    {
        if (!json_is_true(value) || strncmp(path, reading->top, len) != 0)
            continue;
        if (strcmp(path + len, "/files") == 0)
            rc = err_set(err, ERR_CORRUPT, "the list of its files is damaged");
        else if (strncmp(path + len, "/files/", strlen("/files/")) == 0)
            note_damaged(reading, path + len + strlen("/files/"));
    }
    if (rc == ERR_NONE && json_object_size(reading->unrestored) > 0)
        rc = os_folder_walk_path(files, 0, find_damaged, reading, err);
    if (rc == ERR_NONE)
        rc = os_folder_walk_path(files, 0, sort_entry, reading, err);
    for (size_t at = 0; rc == ERR_NONE && is_munged && at < links->size;
         at += strlen(links->data + at) + 1)
        rc = unmunge_link(top, links->data + at, err);
    if (top >= 0)
        close(top);
    return rc;
}

/* restic has written @folder/data/NAME, whose two entries move up. A description that is damaged is
 * made from the workload's present settings. */
static int move_up(struct reading *reading, const char *folder, struct err *err)
{
    const struct download *download = reading->download;
    char from[PATH_MAX], files[PATH_MAX];
    struct listing_entry source = {.name = download->name, .time = ""};
    struct export_description description = {download->snapshot.utc, .is_dump = download->is_dump,
                                             .has_munged_links = true};
    json_t *json;
    int rc = os_path_format(from, err, "%s%s/" DATA_DESCRIPTION, folder, reading->top);

    if (rc != ERR_NONE)
        return rc;
    json = json_load_file(from, 0, NULL);
    if (json != NULL)
        description = offsite_decode_description(json);
    snprintf(reading->download->time, sizeof download->time, "%s", description.utc);
    source.time = download->time;
    source.kind = description.is_dump ? LISTING_DUMP : LISTING_FILES;
    rc = data_describe_export(&source, folder, false, err);
    json_decref(json);
    if (rc == ERR_NONE)
        rc = os_path_format(from, err, "%s%s/files", folder, reading->top);
    if (rc == ERR_NONE)
        rc = os_path_format(files, err, "%s/files", folder);
    if (rc == ERR_NONE && rename(from, files) != 0)
        rc = err_errno(err, ERR_CORRUPT, errno, "the snapshot lacks %s/files", reading->top);
    return rc == ERR_NONE ? clean_files(reading, files, description.has_munged_links, err) : rc;
}

/* The state OFFSITE_LACKING stays, because the status reports it. */
static void ask_for_repair(const struct offsite *offsite)
{
    bool is_noted = offsite->settings.makes_backups && !option_given(offsite->context, "--from") &&
                    os_offsite_read_damage(offsite->state_dir) != OFFSITE_LACKING &&
                    os_offsite_write_damage(offsite->state_dir, OFFSITE_MENDING, NULL) == ERR_NONE;

    fprintf(stderr, "The repository is damaged. %s: agentctl offsite backup --repair\n",
            is_noted ? "The next backup repairs it. To do that now"
                     : "To repair it, on the Pi that makes the backups");
}

int download_unpack(void *download, const char *folder, struct err *err)
{
    struct reading reading = {.download = download,
                              .unrestored = json_object(),
                              .inodes = json_object(),
                              .options = json_object()};
    const json_t *value;
    const char *path;
    int rc = os_path_format(reading.top, err, "/data/%s", reading.download->name);

    reading.download->damaged = json_object();
    if (reading.download->damaged == NULL || reading.unrestored == NULL || reading.inodes == NULL ||
        reading.options == NULL)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE)
        rc = restore_intact(&reading, folder, err);
    if (rc == ERR_NONE)
        rc = move_up(&reading, folder, err);
    json_object_foreach(reading.download->damaged, path, value)
    {
        fprintf(stderr, "Damaged in %s: %s\n", reading.download->name, path);
    }
    if (rc == ERR_CORRUPT || json_object_size(reading.download->damaged) > 0)
        ask_for_repair(reading.download->offsite);
    if (rc == ERR_NONE && reading.download->files == 0 &&
        json_object_size(reading.download->damaged) > 0)
        rc = err_set(err, ERR_CORRUPT, "every file is damaged");
    json_decref(reading.unrestored);
    json_decref(reading.inodes);
    json_decref(reading.options);
    text_free(&reading.links);
    return rc;
}

int download_unpack_whole(void *download, const char *folder, struct err *err)
{
    const struct download *done = download;
    int rc = download_unpack(download, folder, err);

    if (rc == ERR_NONE && json_object_size(done->damaged) > 0)
        return err_set(err, ERR_CORRUPT, "%zu files of %s are damaged in snapshot %s",
                       json_object_size(done->damaged), done->name, done->snapshot.id);
    return rc;
}
