/* agentctl offsite backup: makes one snapshot. Once a week it also checks the repository, repairs
 * it and removes old snapshots, in the order of routine.h. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "agent/data/os_offsite.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "tools/agentctl/data/offsite/offsite.h"
#include "tools/agentctl/data/offsite/routine.h"
#include "tools/agentctl/nodes/backup_file.h"

#define IO_PRIORITY (3 << 13) /* ioprio_set(2): idle */
#define SUMMARY_MAX 4096
#define NICENESS 19
#define PROBE_TIMEOUT_S 120
#define CHECK_EVERY_S (INT64_C(7) * 86400)
#define CHECK_PARTS 8    /* each check reads one of so many parts of the repository */
#define RESERVE_PART 100 /* of a disk is reserved, up to RESERVE_MAX */
#define RESERVE_MAX (16 << 20)

struct run {
    const struct offsite *offsite;
    struct gathering gathering;
    bool is_saved;      /* this run has made a snapshot */
    char id[16];        /* of that snapshot; "": restic has told it only to a terminal */
    bool is_routine;    /* nothing but that snapshot has changed since the last backup */
    unsigned long part; /* that the next check reads, from 0 */
};

/* ---- the repository ---- */

/* The device of @path, or of the nearest folder above it that exists. */
static int find_device(const char *path, dev_t *device, struct err *err)
{
    char at[PATH_MAX];
    struct stat info;
    int rc = os_path_format(at, err, "%s", path);

    if (rc != ERR_NONE)
        return rc;
    while (os_stat(at[0] != '\0' ? at : "/", &info) != 0) {
        char *slash = strrchr(at, '/');

        if (errno != ENOENT || slash == NULL)
            return err_errno(err, ERR_IO, errno, "read %s", at);
        *slash = '\0';
    }
    *device = info.st_dev;
    return ERR_NONE;
}

/* The mount point of a missing disk is an empty folder on the SD card, or in memory. */
static int check_disk(const struct offsite *offsite, struct err *err)
{
    const char *const own[] = {"/",    offsite->state_dir, "/boot/firmware", "/tmp",
                               "/run", "/dev/shm"};
    dev_t device = 0;
    struct stat info;
    int rc = find_device(offsite->repository, &device, err);

    for (size_t i = 0; rc == ERR_NONE && i < sizeof own / sizeof own[0]; i++)
        if (os_stat(own[i], &info) == 0 && info.st_dev == device)
            rc = err_set(err, ERR_IO, "no disk is mounted for %s. Plug it in and mount it",
                         offsite->repository);
    return rc;
}

int offsite_probe(const struct offsite *offsite, struct err *err)
{
    static const char *const args[] = {"cat", "config", "--no-lock", NULL};
    char config[PATH_MAX];
    int rc;

    if (offsite->repository[0] != '/')
        return restic_run(offsite,
                          &(struct restic_call){.args = args, .timeout_s = PROBE_TIMEOUT_S}, err);
    rc = check_disk(offsite, err);
    if (rc == ERR_NONE)
        rc = os_path_format(config, err, "%s/config", offsite->repository);
    if (rc == ERR_NONE && access(config, F_OK) != 0)
        rc = err_errno(err, errno == ENOENT ? ERR_NOTFOUND : ERR_IO, errno, "read %s", config);
    /* restic would try again for up to 15 minutes. */
    if (rc == ERR_NONE && access(offsite->repository, W_OK) != 0)
        rc = err_errno(err, ERR_IO, errno, "write to %s", offsite->repository);
    return rc;
}

/* A repository that has vanished is not replaced silently, because its history has vanished too. */
static int open_repository(const struct offsite *offsite, struct err *err)
{
    static const char *const args[] = {"init", NULL};
    int rc = offsite_probe(offsite, err);

    if (rc != ERR_NOTFOUND)
        return rc;
    if (os_offsite_read_last(offsite->state_dir, offsite->repository) != 0 &&
        !option_given(offsite->context, "--new"))
        return err_set(err, rc,
                       "the repository is gone from %s. To begin another: agentctl offsite "
                       "backup --new",
                       offsite->repository);
    offsite_say(offsite, "Creating the repository %s", offsite->repository);
    return restic_run(offsite, &(struct restic_call){.args = args}, err);
}

/* restic needs room for a lock and a new index before it can delete anything. The file "reserve"
 * keeps that room on a disk, and is deleted when the disk is full. Both are best effort. */
static void set_reserve(const struct offsite *offsite, bool is_kept)
{
    char path[PATH_MAX];
    struct statvfs disk;
    uint64_t bytes;
    int fd;

    if (offsite->repository[0] != '/' || statvfs(offsite->repository, &disk) != 0 ||
        os_path_format(path, NULL, "%s/reserve", offsite->repository) != ERR_NONE)
        return;
    bytes = (uint64_t)disk.f_blocks * disk.f_frsize / RESERVE_PART;
    fd = is_kept ? open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600) : -1;
    if (!is_kept ||
        (fd >= 0 &&
         posix_fallocate(fd, 0, (off_t)(bytes < RESERVE_MAX ? bytes : RESERVE_MAX)) != 0))
        (void)unlink(path);
    if (fd >= 0)
        close(fd);
}

/* ---- the steps ---- */

static int run_restic_backup(struct run *run, const char *const *args, struct err *err)
{
    const struct restic_call call = {.args = args,
                                     .cwd = OFFSITE_TREE,
                                     .output = memfd_create("summary", MFD_CLOEXEC),
                                     .shows_progress = true,
                                     .prints_summary = true};
    char summary[SUMMARY_MAX] = "";
    const char *line = NULL;
    int rc;

    if (call.output < 0)
        return err_errno(err, ERR_IO, errno, "run restic");
    rc = restic_run(run->offsite, &call, err);
    if (pread(call.output, summary, sizeof summary - 1, 0) > 0)
        line = strstr(summary, "\nsnapshot ");
    if (line == NULL || sscanf(line, " snapshot %8[0-9a-f]", run->id) != 1)
        run->id[0] = '\0';
    close(call.output);
    return rc;
}

static int make_snapshot(struct run *run, bool reads_all, struct err *err)
{
    const struct offsite *offsite = run->offsite;
    struct text tags = {0};
    const json_t *name;
    size_t i;
    int rc;

    text_put(&tags, OFFSITE_TAG);
    json_array_foreach(run->gathering.names, i, name)
        text_put(&tags, ",%s", json_string_value(name));
    if (tags.failed) {
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    } else {
        const char *args[] = {"backup",        "--host", offsite->host, "--tag", tags.data,
                              OFFSITE_ARCHIVE, "data",   NULL,          NULL,    NULL};

        if (run->gathering.has_host_folders)
            args[text_list_count(args)] = OFFSITE_FOLDERS;
        if (reads_all)
            args[text_list_count(args)] = "--force";
        offsite_say(offsite, "Running restic");
        rc = run_restic_backup(run, args, err);
    }
    text_free(&tags);
    run->is_saved = rc == ERR_NONE;
    if (rc != ERR_NONE || run->gathering.missing.code != ERR_NONE)
        return rc;
    backup_note(offsite->state_dir);
    return os_offsite_write_last(offsite->state_dir, offsite->repository, os_clock_wall_ms() / 1000,
                                 err);
}

/* The file "checked" has the number of the next part; a part that fails is read again. */
static bool is_check_due(struct run *run)
{
    char path[PATH_MAX], number[16] = "";
    int64_t now = os_clock_wall_ms() / 1000;
    struct stat info;

    if (os_path_format(path, NULL, "%s/checked", run->offsite->folder) != ERR_NONE ||
        os_stat(path, &info) != 0)
        return true;
    (void)os_file_read_into(AT_FDCWD, path, 0, number, sizeof number);
    run->part = strtoul(number, NULL, 10) % CHECK_PARTS;
    return info.st_mtime > now || now - info.st_mtime >= CHECK_EVERY_S;
}

static int check_part(const struct run *run, struct err *err)
{
    char part[48];
    const char *const args[] = {"check", part, NULL};

    snprintf(part, sizeof part, "--read-data-subset=%lu/%d", run->part + 1, CHECK_PARTS);
    offsite_say(run->offsite, "Checking the repository");
    return restic_run(run->offsite, &(struct restic_call){.args = args}, err) == ERR_NONE
               ? ERR_NONE
               : err_wrap(err, "the repository fails its check");
}

static int note_check(const struct run *run, struct err *err)
{
    char path[PATH_MAX], number[24];
    int rc = os_path_format(path, err, "%s/checked", run->offsite->folder);

    snprintf(number, sizeof number, "%lu\n", run->part + 1);
    return rc == ERR_NONE
               ? os_file_replace(AT_FDCWD, path, number, strlen(number), 0600, OS_DURABLE, err)
               : rc;
}

/* restic never removes the half-written packs that its crash or a power cut leaves on a disk. */
static void remove_unfinished(const struct offsite *offsite)
{
    glob_t found;

    if (offsite->repository[0] != '/')
        return;
    (void)os_folder_glob(offsite->repository, "data/*/*-tmp-*", 0, &found, NULL);
    for (size_t i = 0; i < found.gl_pathc; i++)
        (void)unlink(found.gl_pathv[i]);
    globfree(&found);
}

/* Repacking writes before it deletes. On a full disk, whole packs are therefore deleted before it,
 * and what it has written in vain after it. */
static int prune(const struct offsite *offsite, bool is_full, struct err *err)
{
    static const char *const whole[] = {"prune", "--max-repack-size=0", NULL};
    static const char *const repack[] = {"prune", NULL};
    int rc = is_full ? restic_run(offsite, &(struct restic_call){.args = whole}, err) : ERR_NONE;

    if (rc == ERR_NONE)
        rc = restic_run(offsite, &(struct restic_call){.args = repack}, err);
    return is_full && rc == ERR_NOSPACE
               ? restic_run(offsite, &(struct restic_call){.args = whole}, err)
               : rc;
}

static int thin_out(const struct offsite *offsite, bool is_full, struct err *err)
{
    json_t *snapshots = NULL, *expired = NULL;
    int rc = restic_snapshots(offsite, &snapshots, err);

    offsite_say(offsite, "Removing old snapshots");
    if (is_full)
        remove_unfinished(offsite);
    if (rc == ERR_NONE) {
        expired = history_list_expired(snapshots, offsite->host, os_clock_wall_ms() / 1000);
        rc = restic_forget(offsite, expired, err);
    }
    if (rc == ERR_NONE && (is_full || json_array_size(expired) > 0))
        rc = prune(offsite, is_full, err);
    json_decref(expired);
    json_decref(snapshots);
    return rc == ERR_NONE ? rc : err_wrap(err, "old snapshots cannot be removed");
}

static int assess(const struct offsite *offsite, struct err *err)
{
    json_t *lacking = json_array();
    const json_t *id;
    size_t i;
    int rc = repair_assess(offsite, lacking, err);

    json_array_foreach(lacking, i, id)
    {
        offsite_say(offsite, "The snapshot %s lacks files that no Pi has", json_string_value(id));
    }
    json_decref(lacking);
    return rc;
}

static int choose_step(struct run *run, enum routine_step step, struct err *err)
{
    run->is_routine = run->is_routine && step == ROUTINE_SAVE;
    switch (step) {
    case ROUTINE_SAVE:
    case ROUTINE_SAVE_AGAIN:
        return make_snapshot(run, step == ROUTINE_SAVE_AGAIN, err);
    case ROUTINE_CHECK:
        return check_part(run, err);
    case ROUTINE_ASSESS:
        return assess(run->offsite, err);
    case ROUTINE_MEND:
        return repair_mend(run->offsite, run->is_saved, err);
    case ROUTINE_THIN:
    case ROUTINE_FREE:
        /* No tag says which snapshot is the last one with a folder that is missing now. */
        return run->gathering.lacks_host_folder ? ERR_NONE
                                                : thin_out(run->offsite, step == ROUTINE_FREE, err);
    default:
        return note_check(run, err);
    }
}

static int perform_step(void *run, enum routine_step step, struct err *err)
{
    int rc = choose_step(run, step, err);

    if (rc == ERR_NOSPACE)
        set_reserve(((struct run *)run)->offsite, false);
    return rc;
}

/* The data that is there is saved even if other data is missing. Without any, as just after
 * restore --identity, a snapshot would only hide the good ones in the list. */
static int back_up(struct run *run, bool repairs, struct err *err)
{
    const struct gathering *gathering = &run->gathering;
    enum offsite_damage damage = os_offsite_read_damage(run->offsite->state_dir);
    const struct routine routine = {.is_weekly = is_check_due(run),
                                    .wants_repair = repairs || damage == OFFSITE_MENDING,
                                    .was_damaged = damage != OFFSITE_WHOLE,
                                    .perform = perform_step,
                                    .context = run};
    int rc = ERR_NONE;

    if (gathering->missing.code == ERR_NONE || json_array_size(gathering->names) > 0 ||
        gathering->has_host_folders)
        rc = routine_run(&routine, err);
    if (rc == ERR_NOSPACE && strstr(err->text, run->offsite->folder) == NULL) { /* not this card */
        offsite_say(run->offsite, "%s", err->text);
        return err_set(err, rc,
                       "no space left on its disk. Make room there, back up less, or delete an old "
                       "snapshot: agentctl offsite remove ID");
    }
    if (rc != ERR_NONE || gathering->missing.code == ERR_NONE)
        return rc;
    *err = gathering->missing;
    return err_wrap(err, "it is incomplete");
}

/* ---- the command ---- */

static void lower_priority(void)
{
    (void)setpriority(PRIO_PROCESS, 0, NICENESS);
    (void)syscall(SYS_ioprio_set, 1, 0, IO_PRIORITY);
    offsite_allow_oom_kill();
}

static int begin_writing(struct offsite *offsite, struct err *err)
{
    const char *maker = offsite->settings.maker;

    if (maker[0] == '\0')
        maker = "the node that holds the cluster key (agentctl node list), or on spec.offsite.node";
    if (!offsite->settings.makes_backups)
        return err_set(err, ERR_CONFLICT, "%s does not make the off-site backups. Run this on %s",
                       offsite->settings.node, maker);
    return offsite_lock(offsite, err);
}

/* Whether the last backup has succeeded, with the present settings. */
static bool is_proven(const struct offsite *offsite)
{
    return os_offsite_read_proven(offsite->state_dir) ==
           strtoull(offsite->settings.digest, NULL, 16);
}

int offsite_backup(struct offsite *offsite, bool repairs, struct err *err)
{
    struct run run = {.offsite = offsite};
    int rc;

    if (option_given(offsite->context, "--scheduled"))
        lower_priority();
    rc = begin_writing(offsite, err);
    run.is_routine = !option_given(offsite->context, "--new") && is_proven(offsite);
    if (rc == ERR_NONE)
        rc = os_offsite_write_proven(offsite->state_dir, "", err);
    if (rc == ERR_NONE)
        rc = open_repository(offsite, err);
    if (rc == ERR_NONE && option_given(offsite->context, "--unlock"))
        rc = locks_remove_all(offsite, err);
    if (rc != ERR_NONE)
        return rc;
    set_reserve(offsite, true);
    rc = gather_all(offsite, &run.gathering, err);
    if (rc == ERR_NONE)
        rc = back_up(&run, repairs, err);
    if (run.is_saved && !(run.is_routine && index_add(offsite, run.id, run.gathering.names)))
        index_update(offsite, NULL, true);
    gather_clean(offsite, &run.gathering);
    set_reserve(offsite, true); /* again, or what fills the disk takes the room of a forget */
    if (rc == ERR_NONE)
        rc = os_offsite_write_recovered(offsite->state_dir, "", err);
    return rc == ERR_NONE
               ? os_offsite_write_proven(offsite->state_dir, offsite->settings.digest, err)
               : rc;
}

/* ---- agentctl offsite remove ---- */

/* What is intact in the newest snapshot of a folder may exist nowhere else. */
static int check_is_replaced(const json_t *snapshots, const char *id, struct err *err)
{
    const struct answer_snapshot snapshot = snapshot_find(snapshots, id, NULL, NULL);
    const json_t *name;
    size_t i;

    json_array_foreach(snapshot.names, i, name)
    {
        if (snapshot_find(snapshots, NULL, snapshot.cluster, json_string_value(name)).json ==
            snapshot.json)
            return err_set(
                err, ERR_CONFLICT,
                "nothing was deleted, because the damaged snapshot %s is the newest of %s. "
                "Back that up first, or: agentctl offsite remove %s",
                id, json_string_value(name), id);
    }
    return ERR_NONE;
}

/* The owner has not named these snapshots, so a terminal shows them first. */
static int confirm_forgetting(const json_t *snapshots, const json_t *ids, struct err *err)
{
    const json_t *id;
    size_t i;

    if (json_array_size(ids) == 0 || !isatty(STDIN_FILENO) || !isatty(STDERR_FILENO))
        return ERR_NONE;
    json_array_foreach(ids, i, id)
    {
        fprintf(stderr, "The snapshot %s of %.10s lacks files.\n", json_string_value(id),
                snapshot_find(snapshots, json_string_value(id), NULL, NULL).utc);
    }
    return confirm("Delete them, with the intact files in them?")
               ? ERR_NONE
               : err_set(err, ERR_CONFLICT, "nothing was deleted");
}

static int choose_forgotten(const struct offsite *offsite, const json_t *snapshots, const char *id,
                            json_t *ids, struct err *err)
{
    const json_t *value;
    size_t i;
    int rc;

    if (strcmp(id, "damaged") != 0) {
        if (snapshot_find(snapshots, id, NULL, NULL).json == NULL)
            return err_set(err, ERR_NOTFOUND, "there is no snapshot %s: see agentctl offsite", id);
        json_array_append_new(ids, json_string(id));
        return ERR_NONE;
    }
    rc = repair_assess(offsite, ids, err);
    rc = rc == ERR_CORRUPT ? ERR_NONE : rc;
    json_array_foreach(ids, i, value)
    {
        if (rc == ERR_NONE)
            rc = check_is_replaced(snapshots, json_string_value(value), err);
    }
    return rc == ERR_NONE ? confirm_forgetting(snapshots, ids, err) : rc;
}

/* If this is interrupted, the missing proof makes a backup due, which renews the index. */
static int forget_and_index(const struct offsite *offsite, json_t *ids, struct err *err)
{
    const char *digest = is_proven(offsite) ? offsite->settings.digest : "";
    int rc = os_offsite_write_proven(offsite->state_dir, "", err);

    if (rc == ERR_NONE)
        rc = restic_forget(offsite, ids, err);
    if (rc != ERR_NONE)
        return rc;
    index_update(offsite, NULL, false);
    return os_offsite_write_proven(offsite->state_dir, digest, err);
}

int offsite_forget(struct offsite *offsite, const char *id, struct err *err)
{
    json_t *ids = json_array(), *snapshots = NULL;
    const json_t *value;
    size_t i;
    int rc = begin_writing(offsite, err);

    if (rc == ERR_NONE)
        rc = restic_snapshots(offsite, &snapshots, err);
    if (rc == ERR_NONE) {
        set_reserve(offsite, false);
        rc = choose_forgotten(offsite, snapshots, id, ids, err);
    }
    if (rc == ERR_NONE)
        rc = forget_and_index(offsite, ids, err);
    json_array_foreach(ids, i, value)
    {
        if (rc == ERR_NONE)
            offsite_note(offsite, "the off-site snapshot %s of %.10s was deleted",
                         json_string_value(value),
                         snapshot_find(snapshots, json_string_value(value), NULL, NULL).utc);
    }
    json_decref(snapshots);
    json_decref(ids);
    if (rc != ERR_NONE)
        return rc;
    if (os_offsite_read_damage(offsite->state_dir) != OFFSITE_WHOLE)
        rc = assess(offsite, err);
    if (rc == ERR_CORRUPT) /* restic frees no room until the other damaged ones are gone too */
        return ERR_NONE;
    return rc == ERR_NONE ? prune(offsite, true, err) : rc;
}
