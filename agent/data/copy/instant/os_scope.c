/* Both ends of the socket are on one machine. An answer is a struct answer and the paths. */
#include "agent/data/copy/instant/os_scope.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/data/copy/request.h"
#include "agent/supervisor/overlay/os_layer.h"
#include "agent/sys/os_clock.h"

/* A new form of the answer needs a new name: a watcher runs on while its package is replaced. */
#define SOCKETS "data/watchers"

struct answer {
    uint64_t stamp; /* 0: there is no scope */
    uint64_t number, namings, size;
    struct scope_rest rest;
};

void scope_add(struct scope *scope, const char *path, uint64_t changed_at)
{
    text_put(&scope->paths, "%" PRIu64 " ", changed_at);
    text_append(&scope->paths, path, strlen(path) + 1);
}

size_t scope_count_paths(const struct scope *scope)
{
    size_t count = 0;

    for (size_t at = 0; at < scope->paths.size; at += strlen(scope->paths.data + at) + 1)
        count++;
    return count;
}

/* ---- walking ---- */

struct descent {
    struct {
        int dir;
        size_t length; /* of its path, with the '/' at the end */
    } levels[WALK_DEPTH_MAX];
    size_t depth;
    const char *path; /* of the directory that was entered last */
};

static bool is_below_deepest(const struct descent *d, const char *path)
{
    size_t length = d->levels[d->depth].length;

    return d->depth == 0 || (strncmp(path, d->path, length - 1) == 0 && path[length - 1] == '/');
}

/* A path is visited only in the directory that was visited before it, so no link is followed. */
static int visit_path(struct descent *d, const char *path, uint64_t changed_at,
                      scope_visitor *visit, void *context, struct err *err)
{
    struct tree_entry entry = {.path = path};
    int rc, dir;

    while (!is_below_deepest(d, path))
        close(d->levels[d->depth--].dir);
    entry.dir = d->levels[d->depth].dir;
    entry.name = path + d->levels[d->depth].length;
    if (strchr(entry.name, '/') != NULL)
        return ERR_NONE;
    if (os_fstatat(entry.dir, entry.name, &entry.stat, AT_SYMLINK_NOFOLLOW) != 0)
        return errno == ENOENT ? ERR_NONE : err_errno(err, ERR_IO, errno, "%.200s", path);
    rc = visit(context, &entry, changed_at, err);
    if (rc != ERR_NONE || !S_ISDIR(entry.stat.st_mode))
        return rc == WALK_SKIP ? ERR_NONE : rc;
    if (d->depth + 1 == WALK_DEPTH_MAX)
        return err_set(err, ERR_INVALID, "too many directories are nested in %.100s", path);
    dir = os_layer_open(entry.dir, entry.name);
    if (dir < 0 && (errno == ENOENT || errno == ENOTDIR || errno == ELOOP))
        return ERR_NONE; /* it was removed or replaced just now */
    if (dir < 0)
        return err_errno(err, ERR_IO, errno, "open the directory %.200s", path);
    d->levels[++d->depth].dir = dir;
    d->levels[d->depth].length = strlen(path) + 1;
    d->path = path;
    return ERR_NONE;
}

int os_scope_walk(int top, const struct text *paths, scope_visitor *visit, void *context,
                  struct err *err)
{
    struct descent d = {.levels[0].dir = top};
    int rc = ERR_NONE;

    for (size_t at = 0; rc == ERR_NONE && at < paths->size; at += strlen(paths->data + at) + 1) {
        const char *path = paths->data + at;
        uint64_t changed_at;

        if (copy_read_number(&path, &changed_at) && copy_path_is_below(path))
            rc = visit_path(&d, path, changed_at, visit, context, err);
        else
            rc = err_set(err, ERR_INVALID, "the list of changed files is malformed");
    }
    while (d.depth > 0)
        close(d.levels[d.depth--].dir);
    return rc;
}

/* ---- the socket ---- */

/* An address has room only for a short path. */
int os_scope_find_socket(const char *run_dir, const char *instance, struct sockaddr_un *address)
{
    char path[PATH_MAX];
    int dir = -1;

    if (os_path_format(path, NULL, "%s/" SOCKETS, run_dir) == ERR_NONE &&
        os_folder_make(path, 0700, 0700, NULL) == ERR_NONE)
        dir = os_layer_open(AT_FDCWD, path);
    *address = (struct sockaddr_un){.sun_family = AF_UNIX};
    snprintf(address->sun_path, sizeof address->sun_path, "/proc/self/fd/%d/%.*s", dir,
             DATA_INSTANCE_MAX, instance);
    return dir;
}

static bool await_input(int watcher, mono_t deadline)
{
    int64_t left_ms = mono_diff(deadline, os_clock_now());

    return left_ms > 0 &&
           poll(&(struct pollfd){.fd = watcher, .events = POLLIN}, 1, (int)left_ms) > 0;
}

static bool receive(int watcher, void *bytes, size_t size)
{
    mono_t deadline = mono_add(os_clock_now(), SCOPE_WAIT_MS);

    for (size_t done = 0; done < size;) {
        ssize_t count =
            await_input(watcher, deadline) ? read(watcher, (char *)bytes + done, size - done) : -1;

        if (count <= 0)
            return false;
        done += (size_t)count;
    }
    return true;
}

static int receive_answer(int watcher, mono_t deadline, struct answer *answer, struct text *paths)
{
    if (!await_input(watcher, deadline))
        return ERR_TIMEOUT;
    if (receive(watcher, answer, sizeof *answer) && text_reserve(paths, (size_t)answer->size) &&
        receive(watcher, paths->data, (size_t)answer->size))
        return ERR_NONE;
    (void)shutdown(watcher, SHUT_RDWR); /* its rest must not pass for the next answer */
    return ERR_BUSY;
}

int os_scope_ask(int watcher, uint64_t known, mono_t deadline, struct scope *scope, struct err *err)
{
    struct scope_question question = {.known = known};
    struct answer answer = {0};
    int rc = ERR_BUSY;

    *scope = (struct scope){0};
    if (mono_is_zero(deadline))
        deadline = mono_add(os_clock_now(), SCOPE_ANSWER_MS);
    if (getentropy(&question.number, sizeof question.number) == 0 &&
        os_send_all(watcher, &question, sizeof question)) {
        do
            rc = receive_answer(watcher, deadline, &answer, &scope->paths);
        while (rc == ERR_NONE && answer.number != question.number);
    }
    if (rc != ERR_NONE || answer.stamp == 0)
        return err_set(err, rc == ERR_TIMEOUT ? rc : ERR_BUSY,
                       "its changes could not be followed. The next try compares all files");
    scope->paths.size = (size_t)answer.size;
    scope->stamp = answer.stamp;
    scope->namings = answer.namings;
    scope->rest = answer.rest;
    return ERR_NONE;
}

int os_scope_open(const char *run_dir, const char *instance, uint64_t known, bool *has_scope)
{
    struct sockaddr_un address;
    struct scope scope = {0};
    int dir = os_scope_find_socket(run_dir, instance, &address);
    int watcher = dir >= 0 ? socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0) : -1;

    if (watcher >= 0 && connect(watcher, (struct sockaddr *)&address, sizeof address) != 0) {
        close(watcher);
        watcher = -1;
    }
    if (dir >= 0)
        close(dir);
    *has_scope = watcher >= 0 && os_scope_ask(watcher, known, MONO_ZERO, &scope, NULL) == ERR_NONE;
    text_free(&scope.paths);
    return watcher;
}

bool os_scope_answer(int sender, const struct scope_question *question, const struct scope *scope)
{
    struct answer answer = {.number = question->number};

    if (scope != NULL)
        answer = (struct answer){scope->stamp, question->number, scope->namings, scope->paths.size,
                                 scope->rest};
    return os_send_all(sender, &answer, sizeof answer) &&
           (scope == NULL || os_send_all(sender, scope->paths.data, scope->paths.size));
}
