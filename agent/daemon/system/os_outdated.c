#include "agent/daemon/system/os_outdated.h"

#include <ctype.h>
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "agent/supervisor/process/os_shim.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define REBOOT_REQUIRED "/run/reboot-required"
#define KERNEL "vmlinuz-"
#define PACKAGE_FILES "/var/lib/dpkg/info/" /* dpkg writes PACKAGE.list at each installation */
#define PROXY_FOLDER "door"                 /* OS_HAPROXY_FOLDER */
#define ANCESTORS_MAX 64                    /* between a process and its shim */

/* ---- reboots ---- */

/* Unix seconds from which on an installation needs a reboot. */
static int64_t find_boot_time(const struct os_outdated *check)
{
    int64_t booted = (os_clock_wall_ms() - os_clock_now().ms) / 1000;

    return booted > check->since ? booted : check->since;
}

/* Raspberry Pi OS's packages of firmware do not create REBOOT_REQUIRED. */
static void find_firmware(struct os_outdated *check)
{
    int64_t since = find_boot_time(check);
    DIR *folder = opendir(PACKAGE_FILES);
    const struct dirent *entry;

    check->firmware[0] = '\0';
    if (folder == NULL)
        return;
    while ((entry = readdir(folder)) != NULL) {
        char package[OUTDATED_NAME_MAX], path[PATH_MAX];
        struct stat info;

        if (!text_ends_with(entry->d_name, ".list"))
            continue;
        /* "NAME.list" or "NAME:ARCHITECTURE.list" */
        snprintf(package, sizeof package, "%.*s", (int)strcspn(entry->d_name, ":."), entry->d_name);
        snprintf(path, sizeof path, PACKAGE_FILES "%s", entry->d_name);
        if (outdated_is_firmware(package) && os_stat(path, &info) == 0 && info.st_ctime >= since)
            memcpy(check->firmware, package, sizeof package);
    }
    closedir(folder);
}

/* A kernel that was installed before this boot, and does not run, would not run after the next one
 * either. */
static void find_kernel(struct os_outdated *check)
{
    int64_t since = find_boot_time(check);
    struct utsname running;
    glob_t kernels;
    struct stat info;

    if (uname(&running) != 0)
        return;
    if (os_folder_glob("/boot", KERNEL "*", 0, &kernels, NULL) == ERR_NONE)
        for (size_t i = 0; i < kernels.gl_pathc; i++) {
            const char *release = strstr(kernels.gl_pathv[i], KERNEL) + strlen(KERNEL);

            if (outdated_is_successor(release, running.release) &&
                os_stat(kernels.gl_pathv[i], &info) == 0 && info.st_ctime >= since)
                snprintf(check->found.reboot_for, OUTDATED_NAME_MAX, "Linux %.50s", release);
        }
    globfree(&kernels);
}

static void find_reboot(struct os_outdated *check)
{
    char *name = check->found.reboot_for;
    struct stat info;

    memcpy(name, check->firmware, OUTDATED_NAME_MAX);
    if (os_stat(REBOOT_REQUIRED, &info) != 0 || info.st_ctime < check->since) {
        find_kernel(check);
        return;
    }
    memset(name, 0, OUTDATED_NAME_MAX);
    (void)os_file_read_into(AT_FDCWD, REBOOT_REQUIRED ".pkgs", 0, name, OUTDATED_NAME_MAX - 1);
    name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789+-.")] = '\0';
    if (name[0] == '\0')
        snprintf(name, OUTDATED_NAME_MAX, "an updated package");
}

/* ---- the watched folders ---- */

static void watch_folder_of(struct os_outdated *check, const char *path)
{
    size_t length = (size_t)(strrchr(path, '/') - path);

    for (size_t at = 0; at < check->folders_size; at += strlen(check->folders + at) + 1)
        if (strncmp(check->folders + at, path, length) == 0 && check->folders[at + length] == '\0')
            return;
    if (check->folders_size + length >= sizeof check->folders)
        return;
    memcpy(check->folders + check->folders_size, path, length);
    check->folders[check->folders_size + length] = '\0';
    check->folders_size += length + 1;
}

static uint64_t add_change_time(uint64_t digest, const char *folder)
{
    struct stat info;

    if (os_stat(folder, &info) != 0)
        return digest;
    return hash64_mix(hash64_mix(digest, (uint64_t)info.st_ctim.tv_sec),
                      (uint64_t)info.st_ctim.tv_nsec);
}

static uint64_t digest_folders(const struct os_outdated *check)
{
    uint64_t digest = 0;

    for (size_t at = 0; at < check->folders_size; at += strlen(check->folders + at) + 1)
        digest = add_change_time(digest, check->folders + at);
    return digest;
}

/* Adds to @digest the folders from the offset @first on, unless they have changed since the Unix
 * time @began. Such a folder is then missing from the digest, which causes another reading. */
static uint64_t add_unchanged_folders(const struct os_outdated *check, uint64_t digest,
                                      size_t first, int64_t began)
{
    for (size_t at = first; at < check->folders_size; at += strlen(check->folders + at) + 1) {
        uint64_t longer = add_change_time(digest, check->folders + at);
        struct stat info;

        /* The file system's clock lags a little. */
        if (os_stat(check->folders + at, &info) == 0 && info.st_ctime < began - 1)
            digest = longer;
    }
    return digest;
}

/* ---- processes ---- */

/* An app's own files change with its commits, and Covey's with an upgrade that keeps the shims. */
static bool is_ignored(const struct os_outdated *check, const char *path)
{
    size_t programs = (size_t)(strrchr(check->programs, '/') - check->programs) + 1;

    if (text_ends_with(path, "/agentd") || text_ends_with(path, "/agent-shim"))
        return true;
    return text_starts_with(path, check->state_dir) || text_starts_with(path, check->run_dir) ||
           strncmp(path, check->programs, programs) == 0 || strstr(path, "/lib/covey/") != NULL ||
           text_starts_with(path, "/dev/") || text_starts_with(path, "/tmp/");
}

/* Writes the name of a replaced @file that @pid has mapped. False: it has none. */
static bool find_replaced_file(struct os_outdated *check, pid_t pid, bool only_packaged,
                               char file[OUTDATED_NAME_MAX])
{
    char line[PATH_MAX];
    FILE *maps;

    file[0] = '\0';
    snprintf(line, sizeof line, "/proc/%d/maps", (int)pid);
    maps = fopen(line, "re");
    while (maps != NULL && fgets(line, sizeof line, maps) != NULL) {
        bool is_deleted = false;
        const char *path = outdated_read_mapping(line, &is_deleted);

        if (path == NULL || is_ignored(check, path) ||
            (only_packaged && !outdated_is_packaged(path)))
            continue;
        watch_folder_of(check, path);
        /* A compiler at run time deletes its files too, but nothing takes their place. */
        if (!is_deleted || !(outdated_is_packaged(path) || access(path, F_OK) == 0))
            continue;
        if (file[0] == '\0')
            snprintf(file, OUTDATED_NAME_MAX, "%s", strrchr(path, '/') + 1);
    }
    if (maps != NULL)
        fclose(maps);
    return file[0] != '\0';
}

/* A container has its own libraries, and its own namespace of process ids. */
static bool is_on_this_node(const struct os_outdated *check, pid_t pid)
{
    const char *kind = check->since != 0 ? "net" : "pid";
    struct stat own, its;
    char path[48];

    snprintf(path, sizeof path, "/proc/self/ns/%s", kind);
    if (os_stat(path, &own) != 0)
        return false;
    snprintf(path, sizeof path, "/proc/%d/ns/%s", (int)pid, kind);
    return os_stat(path, &its) == 0 && its.st_dev == own.st_dev && its.st_ino == own.st_ino;
}

/* A process chooses its name itself, so only its first plain characters are taken. */
static void read_name(pid_t pid, char name[OUTDATED_NAME_MAX])
{
    char path[32];
    size_t length = 0;

    memset(name, 0, OUTDATED_NAME_MAX);
    snprintf(path, sizeof path, "/proc/%d/comm", (int)pid);
    (void)os_file_read_into(AT_FDCWD, path, 0, name, OUTDATED_NAME_MAX - 1);
    while (isalnum((unsigned char)name[length]) || name[length] == '-' || name[length] == '_')
        length++;
    name[length] = '\0';
    if (length == 0)
        snprintf(name, OUTDATED_NAME_MAX, "process %d", (int)pid);
}

static pid_t read_parent(pid_t pid)
{
    char text[1024], path[32];
    const char *after;

    snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
    if (os_file_read_into(AT_FDCWD, path, 0, text, sizeof text) < 0)
        return 0;
    after = strrchr(text, ')'); /* "PID (NAME) S PARENT …" */
    return after != NULL && strlen(after) > 4 ? (pid_t)strtol(after + 4, NULL, 10) : 0;
}

struct shim {
    pid_t pid;
    char workload[NODE_NAME_MAX + 1]; /* "": it is HAProxy's */
};

struct shims {
    struct text list; /* of struct shim */
    bool are_proxies;
};

static void add_shim(void *context, enum os_shim_found how, const struct shim_record *record)
{
    struct shims *shims = context;
    struct shim shim = {.pid = record->shim_pid};

    if (!shims->are_proxies)
        snprintf(shim.workload, sizeof shim.workload, "%.*s", (int)strcspn(record->instance, "."),
                 record->instance);
    if (how == OS_SHIM_FOUND_ALIVE)
        (void)text_append(&shims->list, &shim, sizeof shim);
}

static void list_shims(const char *run_dir, struct shims *shims)
{
    char folder[PATH_MAX];
    unsigned damaged;

    (void)os_shim_scan(&(struct os_shims){.run_dir = run_dir}, add_shim, shims, &damaged, NULL);
    shims->are_proxies = true;
    if (os_path_format(folder, NULL, "%s/" PROXY_FOLDER, run_dir) == ERR_NONE)
        (void)os_shim_scan(&(struct os_shims){.run_dir = folder}, add_shim, shims, &damaged, NULL);
}

/* The shim that is @pid or one of its ancestors. False: there is none. */
static bool find_shim(const struct shims *shims, pid_t pid, struct shim *shim)
{
    for (int depth = 0; pid > 1 && depth < ANCESTORS_MAX; depth++, pid = read_parent(pid))
        for (size_t at = 0; at < shims->list.size; at += sizeof *shim) {
            memcpy(shim, shims->list.data + at, sizeof *shim);
            if (shim->pid == pid)
                return true;
        }
    return false;
}

/* sshd, wpa_supplicant or a user's shell. A program that a user has compiled again is no reason for
 * a reboot. The first one that is found decides, so the further ones are not read. */
static void check_other_process(struct os_outdated *check, pid_t pid)
{
    char file[OUTDATED_NAME_MAX];

    if (check->found.other[0] != '\0' || !is_on_this_node(check, pid) ||
        !find_replaced_file(check, pid, true, file))
        return;
    read_name(pid, check->found.other);
    memcpy(check->found.file, file, sizeof file);
}

static void check_process(struct os_outdated *check, const struct shims *shims, pid_t pid)
{
    char file[OUTDATED_NAME_MAX];
    struct shim shim;
    bool has_shim = find_shim(shims, pid, &shim);

    if (!has_shim && pid != getpid()) {
        check_other_process(check, pid);
        return;
    }
    if (!find_replaced_file(check, pid, false, file))
        return;
    if (check->found.file[0] == '\0')
        memcpy(check->found.file, file, sizeof file);
    if (!has_shim)
        check->found.agent = true;
    else if (shim.workload[0] == '\0')
        check->found.proxy = true;
    else
        outdated_add_workload(&check->found, shim.workload);
}

static void check_processes(struct os_outdated *check)
{
    DIR *proc = opendir("/proc");
    struct shims shims = {0};
    const struct dirent *entry;

    if (proc == NULL)
        return;
    memset(&check->found, 0, sizeof check->found);
    list_shims(check->run_dir, &shims);
    while ((entry = readdir(proc)) != NULL) {
        long pid = strtol(entry->d_name, NULL, 10);

        if (pid > 0)
            check_process(check, &shims, (pid_t)pid);
    }
    text_free(&shims.list);
    closedir(proc);
}

/* The digest is from before the processes are read, so that no change in between is missed. */
void os_outdated_check(struct os_outdated *check, bool is_forced)
{
    uint64_t packages_digest = add_change_time(0, PACKAGE_FILES);
    int64_t began = os_clock_wall_ms() / 1000;
    uint64_t digest;
    size_t watched;

    watch_folder_of(check, PACKAGE_FILES);
    watched = check->folders_size;
    digest = digest_folders(check);
    if (is_forced || check->found.file[0] != '\0' || digest != check->folders_digest)
        check_processes(check);
    if (is_forced || check->firmware[0] != '\0' || packages_digest != check->packages_digest)
        find_firmware(check);
    check->folders_digest = add_unchanged_folders(check, digest, watched, began);
    check->packages_digest = packages_digest;
    find_reboot(check);
}
