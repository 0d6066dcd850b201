#include "agent/data/copy/instant/os_sqlite.h"

#include <errno.h>
#include <grp.h>
#include <signal.h>
#include <sqlite3.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/data/copy/instant/os_overwrite.h"
#include "agent/data/copy/os_bases.h"
#include "agent/data/copy/os_tree.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define HEADER "SQLite format 3" /* with its terminating zero */
#define PAGE_MIN 512
#define CHECK_TIMEOUT_S 21600   /* for one file, at idle priority */
#define SHARED_FIRST 0x40000002 /* the bytes of that lock, as in SQLite's os_unix.c */
#define SHARED_SIZE 510
#define READ_FLAGS (O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY)

enum task { TASK_SNAPSHOT, TASK_RECOVERY, TASK_CHECK };

bool os_sqlite_starts_with_header(const struct tree_entry *entry)
{
    char header[sizeof HEADER];
    struct stat st;
    bool found;
    int fd;

    if (!S_ISREG(entry->stat.st_mode) || entry->stat.st_size < PAGE_MIN)
        return false;
    fd = openat(entry->dir, entry->name, READ_FLAGS);
    if (fd < 0)
        return false;
    found = os_fstat(fd, &st) == 0 && S_ISREG(st.st_mode) &&
            os_read_all(fd, header, sizeof header) == sizeof header &&
            memcmp(header, HEADER, sizeof header) == 0;
    close(fd);
    return found;
}

bool os_sqlite_has_pages(const struct tree_entry *entry)
{
    return S_ISREG(entry->stat.st_mode) && entry->stat.st_size % PAGE_MIN == 0;
}

bool os_sqlite_has_header(const struct tree_entry *entry)
{
    return os_sqlite_has_pages(entry) && os_sqlite_starts_with_header(entry);
}

bool os_sqlite_has_log(const struct tree_entry *entry)
{
    static const char *const suffixes[] = {"-wal", "-journal"};
    char name[NAME_MAX + sizeof "-journal"];
    struct stat log;

    for (size_t i = 0; i < sizeof suffixes / sizeof suffixes[0]; i++) {
        snprintf(name, sizeof name, "%s%s", entry->name, suffixes[i]);
        if (os_fstatat(entry->dir, name, &log, AT_SYMLINK_NOFOLLOW) == 0 && log.st_size > 0)
            return true;
    }
    return false;
}

bool os_sqlite_is_locked(const struct tree_entry *entry)
{
    struct flock lock = {
        .l_type = F_RDLCK, .l_whence = SEEK_SET, .l_start = SHARED_FIRST, .l_len = SHARED_SIZE};
    int fd = openat(entry->dir, entry->name, READ_FLAGS);
    bool is_locked = fd >= 0 && fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;

    if (fd >= 0)
        close(fd);
    return is_locked;
}

/* ---- the child ---- */

static bool confine(const struct tree_entry *entry)
{
    if (geteuid() != 0)
        return true;
    return chroot(".") == 0 && setgroups(0, NULL) == 0 && setgid(entry->stat.st_gid) == 0 &&
           setuid(entry->stat.st_uid) == 0 && prctl(PR_SET_DUMPABLE, 0) == 0;
}

/* Returns SQLite's extended result. */
static int copy_pages(const char *name, sqlite3 *to, bool exclusive)
{
    sqlite3 *from = NULL;
    int rc = sqlite3_open_v2(name, &from, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOFOLLOW, NULL);

    if (rc == SQLITE_OK)
        rc = sqlite3_busy_timeout(from, SNAPSHOT_BUSY_S * 1000);
    /* The last connection would lock a database in WAL mode as it closes. */
    if (rc == SQLITE_OK && !exclusive)
        rc = sqlite3_db_config(from, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
    if (rc == SQLITE_OK && exclusive)
        rc = sqlite3_exec(from, "PRAGMA locking_mode = EXCLUSIVE", NULL, NULL, NULL);
    if (rc == SQLITE_OK) {
        sqlite3_backup *backup = sqlite3_backup_init(to, "main", from, "main");

        /* One step: in several, each write of the program would restart the backup. */
        rc = backup != NULL ? sqlite3_backup_step(backup, -1) : sqlite3_errcode(to);
        sqlite3_backup_finish(backup);
    }
    sqlite3_close(from);
    return rc;
}

/* Returns SQLite's result. The target is opened first, because the chroot hides it. The source is
 * opened for writing, as any client would open it: it may have a journal to roll back. */
static int write_snapshot(const struct tree_entry *entry, const char *target)
{
    char name[NAME_MAX + 3];
    struct overwrite to;
    int rc;

    snprintf(name, sizeof name, "./%s", entry->name);
    if (fchdir(entry->dir) != 0 || close_range(3, ~0U, 0) != 0)
        return SQLITE_IOERR;
    rc = os_overwrite_open(&to, target);
    if (rc != SQLITE_OK || !confine(entry)) {
        (void)os_overwrite_close(&to);
        return rc == SQLITE_FULL ? rc : SQLITE_IOERR;
    }
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    rc = copy_pages(name, to.db, false);
    /* A full disk has no room for the index of a write-ahead log. With an exclusive lock, SQLite
     * keeps that index in memory. */
    if (rc == SQLITE_IOERR_SHMSIZE)
        rc = copy_pages(name, to.db, true);
    return os_overwrite_close(&to) == SQLITE_OK ? rc : SQLITE_IOERR;
}

static int run_check(sqlite3 *db, const char *pragma)
{
    sqlite3_stmt *check = NULL;
    int rc = sqlite3_prepare_v2(db, pragma, -1, &check, NULL);

    if (rc == SQLITE_OK)
        rc = sqlite3_step(check);
    if (rc == SQLITE_ROW)
        rc = sqlite3_stricmp((const char *)sqlite3_column_text(check, 0), "ok") == 0
                 ? SQLITE_DONE
                 : SQLITE_CORRUPT;
    sqlite3_finalize(check);
    return rc;
}

/* The full check fails with SQLITE_ERROR if an index needs a function or a collation of the
 * program. */
static int check_database(sqlite3 *db)
{
    int rc = sqlite3_exec(db, "PRAGMA temp_store = MEMORY; PRAGMA ignore_check_constraints = ON",
                          NULL, NULL, NULL);

    if (rc == SQLITE_OK)
        rc = run_check(db, "PRAGMA integrity_check(1)");
    return rc == SQLITE_ERROR ? run_check(db, "PRAGMA quick_check(1)") : rc;
}

/* Returns SQLite's result. Its first read rolls a journal back, and as it closes the file it moves
 * a write-ahead log into it. */
static int use_copy(const struct tree_entry *entry, enum task task)
{
    char name[NAME_MAX + 3];
    sqlite3 *db = NULL;
    int rc;

    snprintf(name, sizeof name, "./%s", entry->name);
    if (fchdir(entry->dir) != 0 || close_range(3, ~0U, 0) != 0 || !confine(entry))
        return SQLITE_IOERR;
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    rc = sqlite3_open_v2(name, &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOFOLLOW, NULL);
    if (rc == SQLITE_OK && task == TASK_CHECK)
        rc = check_database(db);
    else if (rc == SQLITE_OK && sqlite3_db_readonly(db, "main") != 0)
        rc = SQLITE_READONLY;
    else if (rc == SQLITE_OK)
        rc = sqlite3_exec(db, "PRAGMA schema_version", NULL, NULL, NULL);
    sqlite3_close(db);
    return rc;
}

/* ---- the parent ---- */

/* A snapshot is written to @target. Sets *@result to SQLite's. The file's owner can stop the child,
 * so the parent keeps the time. */
static int run_child(const struct tree_entry *entry, enum task task, const char *target,
                     int *result, struct err *err)
{
    struct timespec timeout = {.tv_sec = task == TASK_CHECK ? CHECK_TIMEOUT_S : SNAPSHOT_TIMEOUT_S};
    sigset_t child_signal, before;
    bool ended = false;
    int status = 0;
    pid_t pid;

    sigemptyset(&child_signal);
    sigaddset(&child_signal, SIGCHLD);
    sigprocmask(SIG_BLOCK, &child_signal, &before);
    pid = fork();
    if (pid == 0)
        _exit((task == TASK_SNAPSHOT ? write_snapshot(entry, target) : use_copy(entry, task)) &
              0xff);
    while (pid > 0 && !ended && sigtimedwait(&child_signal, NULL, &timeout) == SIGCHLD)
        ended = waitpid(pid, &status, WNOHANG) == pid;
    sigprocmask(SIG_SETMASK, &before, NULL);
    if (pid < 0)
        return err_errno(err, ERR_IO, errno, "start a process");
    if (!ended) {
        (void)kill(pid, SIGKILL);
        (void)waitpid(pid, NULL, 0);
        return err_set(err, ERR_TIMEOUT, "the %s of %.100s did not finish",
                       task == TASK_CHECK ? "check" : "snapshot", entry->path);
    }
    *result = WIFEXITED(status) ? WEXITSTATUS(status) : SQLITE_INTERRUPT;
    return ERR_NONE;
}

/* The size and the time of the last change, counting the write-ahead log. */
static struct stat include_log(const struct tree_entry *entry)
{
    struct stat all = entry->stat, log;
    char name[NAME_MAX + sizeof "-wal"];

    snprintf(name, sizeof name, "%s-wal", entry->name);
    if (os_fstatat(entry->dir, name, &log, AT_SYMLINK_NOFOLLOW) != 0 || log.st_size == 0)
        return all;
    all.st_size += log.st_size;
    if (log.st_mtim.tv_sec > all.st_mtim.tv_sec ||
        (log.st_mtim.tv_sec == all.st_mtim.tv_sec && log.st_mtim.tv_nsec > all.st_mtim.tv_nsec))
        all.st_mtim = log.st_mtim;
    return all;
}

/* Best effort, as the attributes may change meanwhile. */
static void copy_attributes(const struct tree_entry *entry, const char *target)
{
    const int fds[2] = {openat(entry->dir, entry->name, READ_FLAGS), open(target, READ_FLAGS)};

    (void)os_tree_copy_attributes(fds[0], fds[1]);
    for (size_t i = 0; i < 2; i++)
        if (fds[i] >= 0)
            close(fds[i]);
}

/* With the source's time, the snapshot of an unchanged database counts as an unchanged file. */
static int place_snapshot(const char *temporary, const char *dir, const char *relative,
                          const struct stat *st, struct err *err)
{
    const struct timespec times[2] = {st->st_mtim, st->st_mtim};
    char path[PATH_MAX];
    int rc = os_path_format(path, err, "%s/%s", dir, relative);

    if (rc != ERR_NONE)
        return rc;
    (void)os_folder_make_parents(path, 0700, false, NULL); /* the rename reports a failure */
    if ((geteuid() == 0 && chown(temporary, st->st_uid, st->st_gid) != 0) ||
        chmod(temporary, st->st_mode & 0777) != 0 ||
        utimensat(AT_FDCWD, temporary, times, 0) != 0 || rename(temporary, path) != 0)
        return err_errno(err, ERR_IO, errno, "store the snapshot of %.100s", relative);
    return ERR_NONE;
}

static int explain_result(int result, const char *path, struct err *err)
{
    switch (result) {
    case SQLITE_DONE:
    case SQLITE_NOTADB: /* SQLite cannot use these files, so they are copied as they are */
    case SQLITE_CORRUPT:
    case SQLITE_CANTOPEN:
    case SQLITE_READONLY:
        return ERR_NONE;
    case SQLITE_BUSY:
    case SQLITE_LOCKED:
        return err_set(err, ERR_BUSY, "the SQLite file %.60s stays locked: set backup.stop: true",
                       path);
    case SQLITE_FULL:
        return err_set(
            err, ERR_NOSPACE,
            "the disk has no room for a snapshot of %.60s. agentctl data move needs none", path);
    default:
        return err_set(err, ERR_IO, "copy the SQLite file %.100s: %s", path,
                       sqlite3_errstr(result));
    }
}

int os_sqlite_snapshot(const struct tree_entry *entry, const char *dir, const char *bases,
                       uint64_t *budget, bool *made, struct err *err)
{
    char temporary[PATH_MAX];
    int result = SQLITE_FULL;
    uint64_t size, usable;
    struct stat st, base;
    int rc;

    *made = false;
    st = include_log(entry);
    rc = os_path_format(temporary, err, "%s.new", dir);
    if (rc != ERR_NONE)
        return rc;
    (void)unlink(temporary);
    rc = os_folder_space(dir, &size, &usable, err);
    if (os_bases_link(bases, entry->path, &st, AT_FDCWD, temporary) &&
        os_stat(temporary, &base) == 0)
        usable += (uint64_t)base.st_blocks * 512;
    if (rc == ERR_NONE && (uint64_t)st.st_size <= usable && (uint64_t)st.st_size <= *budget)
        rc = run_child(entry, TASK_SNAPSHOT, temporary, &result, err);
    if (rc == ERR_NONE)
        rc = explain_result(result, entry->path, err);
    *made = rc == ERR_NONE && result == SQLITE_DONE;
    if (*made) {
        *budget -= (uint64_t)st.st_size;
        copy_attributes(entry, temporary);
        rc = place_snapshot(temporary, dir, entry->path, &st, err);
    }
    (void)unlink(temporary);
    return rc;
}

int os_sqlite_recover(const struct tree_entry *entry, bool *is_applied, struct err *err)
{
    int result = SQLITE_ERROR;
    int rc = run_child(entry, TASK_RECOVERY, NULL, &result, err);

    /* On a full disk, SQLite keeps the write-ahead log without an error. */
    *is_applied =
        rc == ERR_NONE && result == SQLITE_OK && include_log(entry).st_size == entry->stat.st_size;
    return rc;
}

int os_sqlite_check(const struct tree_entry *entry, struct err *err)
{
    int result = SQLITE_DONE;
    int rc = os_sqlite_starts_with_header(entry) ? run_child(entry, TASK_CHECK, NULL, &result, err)
                                                 : ERR_NONE;

    if (rc != ERR_NONE || result == SQLITE_DONE || result == SQLITE_ERROR ||
        result == SQLITE_CANTOPEN || result == SQLITE_READONLY)
        return rc;
    if (result == SQLITE_CORRUPT || result == SQLITE_NOTADB)
        return err_set(err, ERR_CORRUPT, "%.100s fails SQLite's integrity check", entry->path);
    return err_set(err, ERR_IO, "check the SQLite file %.100s: %s", entry->path,
                   sqlite3_errstr(result));
}
