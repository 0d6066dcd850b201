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
#define SENDERS 4         /* a round, a backup, a restore point and an export */

/* The time of one round. The watcher knows all that has changed since a stamp from it. */
struct span {
    uint64_t first, last;
};

struct sender { /* of a transfer */
    int fd;     /* -1: this place is free */
    bool has_asked, is_round;
    uint64_t first; /* the stamp of its first answer; 0: changes since then are not known */
    uint64_t known; /* the stamp of a round's copy; 0: changes since then are not known */
};

struct watcher {
    const char *state_dir, *instance;
    struct tracker tracker;
    mono_t start_at; /* when the folder is scanned anew */
    bool has_told;   /* of a change since the last look */
    bool has_warned;
    bool has_scanned; /* in this look */
    struct sender senders[SENDERS];
    struct span spans[SPANS]; /* the newest first */
};

/* ---- the folder ---- */

static void start(struct watcher *w, const char *path)
{
    struct err err;
    int rc = os_tracker_start(&w->tracker, path, &err);

    memset(w->spans, 0, sizeof w->spans);
    for (struct sender *sender = w->senders; sender < w->senders + SENDERS; sender++)
        sender->first = sender->known = 0;
    w->start_at = mono_add(os_clock_now(), rc == ERR_NONE ? CHECK_MS : RETRY_MS);
    if (rc != ERR_NONE && !w->has_warned)
        fprintf(stderr, "%s is scanned for changes: %s\n", w->instance, err.text);
    w->has_warned = rc != ERR_NONE;
    w->has_scanned = true;
}

static bool has_senders(const struct watcher *w)
{
    for (const struct sender *sender = w->senders; sender < w->senders + SENDERS; sender++)
        if (sender->fd >= 0)
            return true;
    return false;
}

/* Returns whether the tracker knows the folder as it is now. A scan that can wait disturbs no
 * transfer. */
static bool refresh(struct watcher *w, const char *path, uint64_t stamp)
{
    bool is_tracked = w->tracker.events >= 0;
    bool is_due = mono_reached(os_clock_now(), w->start_at) || tracker_is_wasteful(&w->tracker);

    if ((is_due && !has_senders(w)) ||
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
    w->tracker.has_news = w->has_told = w->has_scanned = false;
    if (is_found && refresh(w, path, os_look_stamp())) {
        fingerprint = w->tracker.fingerprint;
    } else if (is_found) {
        w->has_scanned = true;
        if (os_fingerprint_read(path, &fingerprint, NULL) != ERR_NONE)
            fingerprint = 0;
    }
    printf("%s %" PRIu64 "\n", w->has_scanned ? "scan" : "look", fingerprint);
}

/* ---- transfers ---- */

static void end_sender(struct watcher *w, struct sender *sender)
{
    if (sender->fd < 0)
        return;
    close(sender->fd);
    if (sender->is_round && sender->first != 0) {
        memmove(w->spans + 1, w->spans, sizeof w->spans - sizeof w->spans[0]);
        w->spans[0] = (struct span){sender->first, os_look_stamp()};
    }
    *sender = (struct sender){.fd = -1};
}

/* A sender that finds no place walks the whole folder. */
static void accept_sender(struct watcher *w, int listener)
{
    const struct timeval wait = {.tv_sec = SCOPE_WAIT_MS / 1000};
    int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);

    if (fd < 0)
        return;
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &wait, sizeof wait);
    for (struct sender *sender = w->senders; sender < w->senders + SENDERS; sender++) {
        if (sender->fd < 0) {
            sender->fd = fd;
            return;
        }
    }
    close(fd);
}

/* A stamp serves one round. If it comes again, that round has failed, and may have left anything in
 * its side of the copy. */
static void begin_round(struct watcher *w, struct sender *round, uint64_t known)
{
    for (struct sender *sender = w->senders; sender < w->senders + SENDERS; sender++)
        if (sender->is_round)
            end_sender(w, sender);
    round->is_round = true;
    for (struct span *span = w->spans; span < w->spans + SPANS; span++) {
        if (known == 0 || known < span->first || known > span->last)
            continue;
        round->known = known;
        *span = (struct span){0};
    }
}

static bool knows_changes_since(const struct sender *sender, uint64_t stamp)
{
    bool is_stamp_of_copy = sender->known != 0 && stamp == sender->known;

    return sender->first != 0 && (is_stamp_of_copy || stamp >= sender->first - 1);
}

/* What is found now gets an earlier stamp than the answer, so the next round does not repeat it. */
static void answer_sender(struct watcher *w, struct sender *sender)
{
    struct scope scope = {.stamp = os_look_stamp()};
    size_t paths_max = sender->has_asked ? TABLE_ROWS_MAX : SCOPE_PATHS_MAX;
    char path[PATH_MAX];
    struct scope_question question;
    bool is_tracked, has_scope;

    if (recv(sender->fd, &question, sizeof question, MSG_DONTWAIT) != sizeof question) {
        end_sender(w, sender);
        return;
    }
    is_tracked = find_folder(w, path) == ERR_NONE && refresh(w, path, scope.stamp - 1);
    if (!sender->has_asked) {
        sender->has_asked = true;
        sender->first = is_tracked ? scope.stamp : 0;
        if (question.known != SCOPE_NOW)
            begin_round(w, sender, question.known);
    }
    has_scope = is_tracked && knows_changes_since(sender, question.known) &&
                tracker_list(&w->tracker, question.known, paths_max, &scope);
    if (!os_scope_answer(sender->fd, &question, has_scope ? &scope : NULL))
        end_sender(w, sender);
    text_free(&scope.paths);
}

/* Returns -1 after a failure. Transfers then have no scope. */
static int listen_for_senders(const char *run_dir, const char *instance)
{
    struct sockaddr_un address;
    int dir = os_scope_find_socket(run_dir, instance, &address), listener;

    if (dir < 0)
        return -1;
    (void)unlinkat(dir, instance, 0);
    listener = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (listener >= 0 && (bind(listener, (struct sockaddr *)&address, sizeof address) != 0 ||
                          listen(listener, SENDERS) != 0)) {
        close(listener);
        listener = -1;
    }
    close(dir);
    return listener;
}

/* ---- the loop ---- */

void os_watcher_run(const char *state_dir, const char *run_dir, const char *instance)
{
    struct watcher w = {state_dir, instance, .tracker.events = -1};
    int listener = listen_for_senders(run_dir, instance);
    bool is_resting = false;
    char byte;

    for (size_t i = 0; i < SENDERS; i++)
        w.senders[i].fd = -1;
    while (fflush(stdout) == 0) {
        enum { INPUT, LISTENER, EVENTS, FIRST_SENDER, SOURCES = FIRST_SENDER + SENDERS };
        bool is_deaf = is_resting || w.tracker.is_lost;
        struct pollfd ready[SOURCES] = {[INPUT] = {STDIN_FILENO, POLLIN, 0},
                                        [LISTENER] = {listener, POLLIN, 0},
                                        [EVENTS] = {is_deaf ? -1 : w.tracker.events, POLLIN, 0}};

        for (size_t i = 0; i < SENDERS; i++)
            ready[FIRST_SENDER + i] = (struct pollfd){w.senders[i].fd, POLLIN, 0};
        if (poll(ready, SOURCES, is_resting ? REST_MS : -1) < 0)
            continue;
        is_resting = ready[EVENTS].revents != 0;
        if (is_resting)
            os_tracker_read(&w.tracker);
        for (size_t i = 0; i < SENDERS; i++)
            if (ready[FIRST_SENDER + i].revents != 0)
                answer_sender(&w, &w.senders[i]);
        if (ready[LISTENER].revents != 0)
            accept_sender(&w, listener);
        if (ready[INPUT].revents != 0 && read(STDIN_FILENO, &byte, 1) != 1)
            break;
        if (ready[INPUT].revents != 0)
            look(&w);
        if (w.tracker.has_news && !w.has_told)
            w.has_told = puts("changed") >= 0;
    }
    for (size_t i = 0; i < SENDERS; i++)
        end_sender(&w, &w.senders[i]);
    os_tracker_stop(&w.tracker);
    if (listener >= 0)
        close(listener);
}
