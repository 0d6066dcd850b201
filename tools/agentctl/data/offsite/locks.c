/* Locks that a killed restic has left in the repository. "restic unlock" removes those that were
 * not renewed for 30 minutes, and those of this host whose process id is unused. After a reboot
 * that id may be another program's, and after a wrong clock a lock may not age. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "proto/base/rfc3339.h"
#include "tools/agentctl/data/offsite/messages.h"
#include "tools/agentctl/data/offsite/offsite.h"
#include "tools/agentctl/data/offsite/wait.h"

#define LOCKS_MAX 16 /* that are read, each by a run of restic */
#define HOST_TEXT 65
#define UNLOCK_COMMAND "agentctl offsite backup --unlock"

enum lock_state {
    LOCK_UNREADABLE,
    LOCK_FOREIGN, /* nothing here can tell whether its process runs */
    LOCK_HELD,    /* by a restic on this Pi */
    LOCK_STALE,   /* it is this Pi's, and its process has ended */
};

struct lock {
    char id[RESTIC_ID_LEN + 2], host[HOST_TEXT];
    enum lock_state state;
    bool is_exclusive;
    long long pid;
    int64_t time;
};

struct locks {
    struct lock items[LOCKS_MAX];
    size_t count;
    bool has_more;
};

/* ---- reading ---- */

static bool may_be_restic(long long pid)
{
    char path[32], name[32];

    snprintf(path, sizeof path, "/proc/%lld/comm", pid);
    if (os_file_read_into(AT_FDCWD, path, 0, name, sizeof name) < 0)
        return errno != ENOENT;
    return strstr(name, "restic") != NULL;
}

/* Like restic, this takes a lock with this host's name for one of this host. */
static enum lock_state judge_lock(const struct restic_lock *content)
{
    char host[HOST_TEXT] = "";

    if (gethostname(host, sizeof host - 1) != 0 || strcmp(content->host, host) != 0 ||
        content->pid <= 0)
        return LOCK_FOREIGN;
    return may_be_restic(content->pid) ? LOCK_HELD : LOCK_STALE;
}

static void read_lock(const struct offsite *offsite, struct lock *lock)
{
    const char *const args[] = {"cat", "--no-lock", "lock", lock->id, NULL};
    json_t *json = restic_read_object(offsite, args);
    const struct restic_lock content = restic_decode_lock(json);

    lock->state = json != NULL ? judge_lock(&content) : LOCK_UNREADABLE;
    lock->is_exclusive = content.is_exclusive;
    lock->pid = content.pid;
    lock->time = content.time_us;
    snprintf(lock->host, sizeof lock->host, "%s", content.host);
    json_decref(json);
}

static int read_locks(const struct offsite *offsite, struct locks *locks, struct err *err)
{
    static const char *const args[] = {"list", "locks", "--no-lock", NULL};
    struct lock lock;
    FILE *output;
    int rc = restic_open_output(offsite, args, RESTIC_READ_TIMEOUT_S, &output, err);

    *locks = (struct locks){0};
    if (rc != ERR_NONE)
        return rc;
    while (!locks->has_more && fgets(lock.id, sizeof lock.id, output) != NULL) {
        if (strspn(lock.id, "0123456789abcdef") != RESTIC_ID_LEN)
            continue;
        lock.id[RESTIC_ID_LEN] = '\0';
        locks->has_more = locks->count == LOCKS_MAX;
        if (!locks->has_more) {
            read_lock(offsite, &lock);
            locks->items[locks->count++] = lock;
        }
    }
    (void)fclose(output);
    return ERR_NONE;
}

static const struct lock *find_lock(const struct locks *locks, enum lock_state state)
{
    for (size_t i = 0; i < locks->count; i++)
        if (locks->items[i].state == state)
            return &locks->items[i];
    return NULL;
}

/* ---- removing ---- */

static int run_unlock(const struct offsite *offsite, bool removes_all, struct err *err)
{
    const char *const args[] = {"unlock", removes_all ? "--remove-all" : NULL, NULL};

    return restic_run_once(offsite, &(struct restic_call){.args = args}, err);
}

static int delete_lock_file(const struct offsite *offsite, const struct lock *lock, struct err *err)
{
    char path[PATH_MAX];
    int rc = os_path_format(path, err, "%s/locks/%s", offsite->repository, lock->id);

    if (rc == ERR_NONE && unlink(path) != 0 && errno != ENOENT)
        rc = err_errno(err, ERR_IO, errno, "delete %s", path);
    return rc;
}

int locks_remove_stale(const struct offsite *offsite, struct err *err)
{
    bool is_disk = offsite->repository[0] == '/', is_alone;
    struct locks locks;
    int rc = read_locks(offsite, &locks, err);

    for (size_t i = 0; is_disk && i < locks.count && rc == ERR_NONE; i++)
        if (locks.items[i].state == LOCK_STALE)
            rc = delete_lock_file(offsite, &locks.items[i], err);
    /* On a server, restic can only remove all. Beside an exclusive lock, nobody gets a new one. */
    is_alone =
        locks.count == 1 && locks.items[0].state == LOCK_STALE && locks.items[0].is_exclusive;
    return rc == ERR_NONE ? run_unlock(offsite, !is_disk && is_alone, err) : rc;
}

static int refuse_held(const struct lock *lock, struct err *err)
{
    return err_set(err, ERR_BUSY,
                   "the repository is locked by a restic that runs on %s. Wait for it, or there: "
                   "sudo kill -INT %lld",
                   lock->host, lock->pid);
}

int locks_remove_all(const struct offsite *offsite, struct err *err)
{
    struct locks locks;
    int rc = read_locks(offsite, &locks, err);

    if (rc != ERR_NONE || locks.count == 0)
        return rc;
    if (find_lock(&locks, LOCK_HELD) != NULL)
        return refuse_held(find_lock(&locks, LOCK_HELD), err);
    rc = run_unlock(offsite, true, err);
    if (rc == ERR_NONE)
        offsite_note(offsite, "the locks of the off-site repository were removed on request");
    return rc;
}

/* ---- the next step ---- */

/* The status has room for about 140 characters of these messages. */
int locks_explain(const struct offsite *offsite, struct err *err)
{
    bool is_own = offsite->settings.makes_backups &&
                  strcmp(offsite->settings.repository, offsite->repository) == 0;
    const char *command = is_own ? UNLOCK_COMMAND : "restic unlock --remove-all";
    const struct lock *lock;
    char time[RFC3339_TEXT];
    struct locks locks;
    struct err ignored; /* the command helps anyway */

    (void)read_locks(offsite, &locks, &ignored);
    if ((lock = find_lock(&locks, LOCK_HELD)) != NULL)
        return refuse_held(lock, err);
    lock = find_lock(&locks, LOCK_FOREIGN);
    if (lock == NULL)
        return err_set(err, ERR_BUSY, "the repository is locked. If no other restic uses it: %s",
                       command);
    rfc3339_format(lock->time, 0, time);
    return err_set(err, ERR_BUSY,
                   "%.24s locked the repository at %.16sZ. If no restic runs there: %s", lock->host,
                   time, command);
}
