#include "agent/k3s/storage/os_storage.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/rfc3339.h"

#define BACKUP_TIME "backed-up" /* in K3S_DATA_DIR: Unix seconds */
#define FILES_MAX 20000         /* that count for the size of a folder */
#define NAME_TEXT 120           /* bytes of a name; operations put a prefix before it */
#define HEX "0123456789abcdef"
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789.-_"

/* ---- names ---- */

void storage_volume_name(const char *space, const char *claim, char name[INSTANCE_MAX])
{
    if (snprintf(name, NAME_TEXT, "%s_%s", space, claim) >= NAME_TEXT)
        snprintf(name + NAME_TEXT - 10, 10, "-%08x", (unsigned)hash64_string(claim));
}

bool k3s_is_data_name(const char *name)
{
    return strcmp(name, K3S_DATASTORE_NAME) == 0 || strchr(name, '_') != NULL;
}

/* Turns the directory name "PV_NAMESPACE_CLAIM" into the volume's name. False: it is no volume. */
static bool parse_volume(const char *directory, char name[INSTANCE_MAX])
{
    char copy[NAME_MAX + 1];
    char *claim = copy;
    const char *space;

    snprintf(copy, sizeof copy, "%s", directory);
    if (strncmp(copy, "pvc-", 4) != 0 || copy[strspn(copy, NAME_CHARACTERS)] != '\0')
        return false;
    (void)strsep(&claim, "_");
    space = strsep(&claim, "_");
    if (claim == NULL || space[0] == '\0')
        return false;
    storage_volume_name(space, claim, name);
    return true;
}

/* ---- folder ids ---- */

bool os_storage_has_datastore(void)
{
    return access(K3S_SERVER_DIR "/db/state.db", F_OK) == 0 && access(K3S_TOKEN, F_OK) == 0 &&
           access(K3S_SERVER_DIR "/db/etcd/member", F_OK) != 0;
}

static void read_id(const char *text, char id[K3S_ID_TEXT])
{
    snprintf(id, K3S_ID_TEXT, "%.16s", strspn(text, HEX) >= K3S_ID_TEXT - 1 ? text : "");
}

void os_storage_datastore_id(char id[K3S_ID_TEXT])
{
    char start[32] = ""; /* of "K10HASH::server:PASSWORD" */

    (void)os_file_read_into(AT_FDCWD, K3S_TOKEN, 0, start, sizeof start);
    read_id(strncmp(start, "K10", 3) == 0 ? start + 3 : "", id);
}

static int find_id_file(const char *state_dir, const char *volume, char path[PATH_MAX],
                        struct err *err)
{
    return os_path_format(path, err, "%s/" K3S_DATA_DIR "/%.*s.id", state_dir,
                          (int)strcspn(volume, "_"), volume);
}

void os_storage_volume_id(const char *state_dir, const char *volume, char id[K3S_ID_TEXT])
{
    char path[PATH_MAX], text[32] = "";

    if (find_id_file(state_dir, volume, path, NULL) == ERR_NONE)
        (void)os_file_read_into(AT_FDCWD, path, 0, text, sizeof text);
    read_id(text, id);
}

int os_storage_set_volume_id(const char *state_dir, const char *volume, const char *id,
                             struct err *err)
{
    char path[PATH_MAX];
    int rc = find_id_file(state_dir, volume, path, err);

    return rc == ERR_NONE ? os_file_replace(AT_FDCWD, path, id, strlen(id), 0600, OS_DURABLE, err)
                          : rc;
}

/* ---- directories ---- */

int os_storage_data_dir(const char *state_dir, char path[PATH_MAX], struct err *err)
{
    int rc = os_path_format(path, err, "%s/" K3S_DATA_DIR, state_dir);

    return rc == ERR_NONE ? os_folder_make(path, 0700, 0700, err) : rc;
}

int64_t os_storage_backup_time(const char *state_dir)
{
    char path[PATH_MAX], line[12]; /* too short for a time that could overflow */

    if (os_path_format(path, NULL, "%s/" K3S_DATA_DIR "/" BACKUP_TIME, state_dir) != ERR_NONE ||
        os_file_read_into(AT_FDCWD, path, 0, line, sizeof line) < 0)
        return 0;
    return strtoll(line, NULL, 10);
}

int os_storage_set_backup_time(const char *state_dir, int64_t time, struct err *err)
{
    char folder[PATH_MAX], path[PATH_MAX], line[24];
    int rc = os_storage_data_dir(state_dir, folder, err);

    snprintf(line, sizeof line, "%lld", (long long)time);
    if (rc == ERR_NONE)
        rc = os_path_format(path, err, "%s/" BACKUP_TIME, folder);
    return rc == ERR_NONE
               ? os_file_replace(AT_FDCWD, path, line, strlen(line), 0600, OS_DURABLE, err)
               : rc;
}

int os_storage_aside_path(const char *path, char aside[PATH_MAX], struct err *err)
{
    long long seconds = os_clock_wall_ms() / 1000;
    int rc;

    do
        rc = os_path_format(aside, err, "%s" K3S_ASIDE "%lld", path, seconds++);
    while (rc == ERR_NONE && access(aside, F_OK) == 0);
    return rc;
}

/* ---- the listing ---- */

/* @aside points to K3S_ASIDE in the name of a directory that was set aside, or is NULL. */
static void add_entry(json_t *entries, const char *name, const char *kind, const char *path,
                      const char *folder, const char *aside)
{
    int64_t seconds = aside != NULL ? strtoll(aside + strlen(K3S_ASIDE), NULL, 10) : 0;
    char time[RFC3339_TEXT] = "";

    if (seconds > 0 && seconds < RFC3339_MAX / RFC3339_SECOND)
        rfc3339_format(seconds * RFC3339_SECOND, 0, time);
    json_array_append_new(entries, json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:I}", "name", name,
                                             "kind", aside != NULL ? "aside" : kind, "id",
                                             aside != NULL ? aside + 1 : folder, "path", path,
                                             "folder", folder, "time", time, "bytes",
                                             (json_int_t)os_folder_bytes(path, FILES_MAX)));
}

static void list_directory(const char *state_dir, const char *parent, json_t *entries)
{
    DIR *dir = opendir(parent);
    const struct dirent *entry;

    while (dir != NULL && (entry = readdir(dir)) != NULL) {
        const char *aside = strstr(entry->d_name, K3S_ASIDE);
        char base[NAME_MAX + 1], name[INSTANCE_MAX], path[PATH_MAX], id[K3S_ID_TEXT] = "";

        snprintf(base, sizeof base, "%.*s", aside != NULL ? (int)(aside - entry->d_name) : NAME_MAX,
                 entry->d_name);
        snprintf(path, sizeof path, "%s/%s", parent, entry->d_name);
        if (aside != NULL && strcmp(base, "server") == 0) {
            add_entry(entries, K3S_DATASTORE_NAME, "Datastore", path, id, aside);
        } else if (parse_volume(base, name)) {
            if (aside == NULL)
                os_storage_volume_id(state_dir, base, id);
            add_entry(entries, name, "Volume", path, id, aside);
        }
    }
    if (dir != NULL)
        closedir(dir);
}

void os_storage_list(const char *state_dir, json_t *entries)
{
    char id[K3S_ID_TEXT];

    if (os_storage_has_datastore()) {
        os_storage_datastore_id(id);
        add_entry(entries, K3S_DATASTORE_NAME, "Datastore", K3S_SERVER_DIR "/db", id, NULL);
    }
    list_directory(state_dir, K3S_DIR, entries);
    list_directory(state_dir, K3S_VOLUMES_DIR, entries);
}
