#include "agent/data/copy/watch/os_watcher.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "agent/data/copy/instant/os_look.h"
#include "agent/data/copy/os_fingerprint.h"
#include "agent/data/copy/watch/os_tracker.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_data_root.h"

#define REST_MS 25        /* after reading reports, so that the kernel merges a busy program's */
#define CHECK_MS 86400000 /* between scans, which find what no report shows */
#define RETRY_MS 600000   /* after the folder could not be watched */
#define SPANS 4           /* the two sides of a copy, and rounds that have failed */
#define ROUNDS_WAITING 4

/* The time of one round. The watcher knows all that has changed since a stamp from it. */
struct span {
    uint64_t first, last;
};

struct watcher {
    const char *state_dir, *instance;
    struct tracker tracker;
    mono_t start_at; /* when the folder is scanned anew */
    bool has_told;   /* of a change since the last look */
    bool has_warned;
    int round; /* its connection, or -1 */
    bool has_asked, has_scope;
    struct span spans[SPANS]; /* the newest first */
};

/* ---- the folder ---- */

static void start(struct watcher *w, const char *path)
{
    struct err err;
    int rc = os_tracker_start(&w->tracker, path, &err);

    memset(w->spans, 0, sizeof w->spans);
    w->has_scope = false;
    w->start_at = mono_add(os_clock_now(), rc == ERR_NONE ? CHECK_MS : RETRY_MS);
    if (rc != ERR_NONE && !w->has_warned)
        fprintf(stderr, "%s is scanned for changes: %s\n", w->instance, err.text);
    w->has_warned = rc != ERR_NONE;
}

/* Returns whether the tracker knows the folder as it is now. A round is not disturbed needlessly.
 */
static bool refresh(struct watcher *w, const char *path, uint64_t stamp)
{
    bool is_tracked = w->tracker.events >= 0;
    bool is_due = mono_reached(os_clock_now(), w->start_at) || tracker_is_wasteful(&w->tracker);

    if ((is_due && w->round < 0) ||
        (is_tracked && os_tracker_refresh(&w->tracker, path, stamp, NULL) != ERR_NONE))
        start(w, path);
    return w->tracker.events >= 0 && !w->tracker.is_lost;
}

static int find_folder(const struct watcher *w, char path[PATH_MAX])
{
    return os_data_path(path, NULL, w->state_dir, "instances/%s", w->instance);
}

static void look(struct watcher *w)
{
    uint64_t fingerprint = 0;
    char path[PATH_MAX];
    bool is_found = find_folder(w, path) == ERR_NONE;

    if (w->tracker.events >= 0)
        os_tracker_read(&w->tracker);
    w->tracker.has_news = w->has_told = false;
    if (is_found && refresh(w, path, os_look_stamp()))
        fingerprint = w->tracker.fingerprint;
    else if (is_found && os_fingerprint_read(path, &fingerprint, NULL) != ERR_NONE)
        fingerprint = 0;
    printf("look %" PRIu64 "\n", fingerprint);
}

/* ---- rounds ---- */

static void end_round(struct watcher *w)
{
    if (w->round < 0)
        return;
    close(w->round);
    if (w->has_asked && w->spans[0].first != 0)
        w->spans[0].last = os_look_stamp();
    w->round = -1;
    w->has_asked = w->has_scope = false;
}

static void accept_round(struct watcher *w, int listener)
{
    const struct timeval wait = {.tv_sec = SCOPE_WAIT_MS / 1000};

    end_round(w);
    w->round = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    if (w->round >= 0)
        (void)setsockopt(w->round, SOL_SOCKET, SO_SNDTIMEO, &wait, sizeof wait);
}

/* A stamp serves one round. If it comes again, that round has failed, and may have left anything in
 * its side of the copy. */
static void begin_round(struct watcher *w, uint64_t known, bool is_tracked)
{
    for (struct span *span = w->spans; span < w->spans + SPANS; span++) {
        if (known == 0 || known < span->first || known > span->last)
            continue;
        w->has_scope = true;
        *span = (struct span){0};
    }
    memmove(w->spans + 1, w->spans, sizeof w->spans - sizeof w->spans[0]);
    w->spans[0] = (struct span){.first = is_tracked ? os_look_stamp() : 0};
    w->has_asked = true;
}

/* What is found now gets an earlier stamp than the answer, so the next round does not repeat it. */
static void answer_round(struct watcher *w)
{
    struct scope scope = {.stamp = os_look_stamp()};
    size_t paths_max = w->has_asked ? TABLE_ROWS_MAX : SCOPE_PATHS_MAX;
    char path[PATH_MAX];
    uint64_t known;
    bool is_tracked;

    if (recv(w->round, &known, sizeof known, MSG_DONTWAIT) != sizeof known) {
        end_round(w);
        return;
    }
    is_tracked = find_folder(w, path) == ERR_NONE && refresh(w, path, scope.stamp - 1);
    if (!w->has_asked)
        begin_round(w, known, is_tracked);
    w->has_scope =
        w->has_scope && is_tracked && tracker_list(&w->tracker, known, paths_max, &scope);
    if (!os_scope_answer(w->round, w->has_scope ? &scope : NULL))
        end_round(w);
    text_free(&scope.paths);
}

/* Returns -1 after a failure. Rounds then have no scope. */
static int listen_for_rounds(const char *run_dir, const char *instance)
{
    struct sockaddr_un address;
    int dir = os_scope_find_socket(run_dir, instance, &address), listener;

    if (dir < 0)
        return -1;
    (void)unlinkat(dir, instance, 0);
    listener = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (listener >= 0 && (bind(listener, (struct sockaddr *)&address, sizeof address) != 0 ||
                          listen(listener, ROUNDS_WAITING) != 0)) {
        close(listener);
        listener = -1;
    }
    close(dir);
    return listener;
}

/* ---- the loop ---- */

void os_watcher_run(const char *state_dir, const char *run_dir, const char *instance)
{
    struct watcher w = {state_dir, instance, .tracker.events = -1, .round = -1};
    int listener = listen_for_rounds(run_dir, instance);
    bool is_resting = false;
    char byte;

    while (fflush(stdout) == 0) {
        enum { INPUT, ROUND, LISTENER, EVENTS, SOURCES };
        bool is_deaf = is_resting || w.tracker.is_lost;
        struct pollfd ready[SOURCES] = {[INPUT] = {STDIN_FILENO, POLLIN, 0},
                                        [ROUND] = {w.round, POLLIN, 0},
                                        [LISTENER] = {listener, POLLIN, 0},
                                        [EVENTS] = {is_deaf ? -1 : w.tracker.events, POLLIN, 0}};

        if (poll(ready, SOURCES, is_resting ? REST_MS : -1) < 0)
            continue;
        is_resting = ready[EVENTS].revents != 0;
        if (is_resting)
            os_tracker_read(&w.tracker);
        if (ready[ROUND].revents != 0)
            answer_round(&w);
        else if (ready[LISTENER].revents != 0)
            accept_round(&w, listener);
        if (ready[INPUT].revents != 0 && read(STDIN_FILENO, &byte, 1) != 1)
            break;
        if (ready[INPUT].revents != 0)
            look(&w);
        if (w.tracker.has_news && !w.has_told)
            w.has_told = puts("changed") >= 0;
    }
    end_round(&w);
    os_tracker_stop(&w.tracker);
    if (listener >= 0)
        close(listener);
}
