#include "agent/k3s/install/os_shimmed.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "agent/supervisor/process/os_shim.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "proto/base/backoff.h"
#include "proto/base/shorten.h"

#define INSTANCE "k3s" /* agentctl logs k3s */
#define CONTAINERD "/run/k3s/containerd/containerd.sock"
#define PATH_BYTES 4096
#define ANSWER_MS 10000    /* time for a shim to answer */
#define STOP_MS 90000      /* systemd's default */
#define PAUSE_MS 1000      /* delay before the first restart */
#define PAUSE_MAX_MS 64000 /* it doubles up to this */
#define STABLE_MS 60000    /* a ready k3s of this age resets the restart delay */
#define STARTS_QUIET 2     /* starts before a problem is reported */
#define LOG_BYTES (4 << 20)
#define FILES_MAX 1048576 /* limit on open files, as in k3s's unit */

/* k3s has its own run directory, because agentd stops unknown shims in that of the workloads. */
struct paths {
    char run[PATH_BYTES], logs[PATH_BYTES];
    struct os_shims where;
};

/* Waits for the shim's next event. Its type is OS_SHIM_NONE if the shim does not answer. */
static void await_event(struct os_shim *shim, struct os_shim_event *event)
{
    struct pollfd input = {.fd = os_shim_fd(shim), .events = POLLIN};

    (void)poll(&input, 1, ANSWER_MS);
    os_shim_read(shim, event);
}

/* Sets @paths and connects to the shim of k3s. The caller closes it. NULL: none is running. */
static struct os_shim *connect_shim(const struct shimmed *k3s, struct paths *paths,
                                    struct shim_record *record)
{
    struct os_shim_event event = {.type = OS_SHIM_NONE};
    struct os_shim *shim = NULL;

    snprintf(paths->run, sizeof paths->run, "%.4000s/k3s", k3s->run_dir);
    snprintf(paths->logs, sizeof paths->logs, "%.4000s/logs", k3s->state_dir);
    paths->where =
        (struct os_shims){.program = k3s->shim, .run_dir = paths->run, .log_dir = paths->logs};
    if (os_shim_connect(&paths->where, INSTANCE, &shim, NULL) == ERR_NONE)
        await_event(shim, &event);
    *record = event.record;
    if (event.type == OS_SHIM_STATUS)
        return shim;
    os_shim_close(shim);
    return NULL;
}

/* The generation changes with the configuration and with an installation, which replaces the
 * program file. */
static uint64_t compute_generation(const struct shimmed *k3s)
{
    struct stat program = {0};

    (void)os_stat(K3S_PROGRAM, &program);
    return hash64_mix(hash64_mix(hash64_string(k3s->hash), program.st_ino),
                      (uint64_t)program.st_mtim.tv_sec);
}

/* ---- readiness ---- */

/* k3s sends READY=1 as it would to systemd. The shim holds the socket open, and the message is only
 * peeked at, so the next agent-k3s finds it too. */

static int open_notify(const char *path, int *fd, struct err *err)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};

    if (strlen(path) >= sizeof address.sun_path)
        return err_set(err, ERR_LIMIT, "run_dir is too long for a socket");
    memcpy(address.sun_path, path, strlen(path));
    unlink(path);
    *fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (*fd < 0 || bind(*fd, (struct sockaddr *)&address, sizeof address) != 0)
        return err_errno(err, ERR_IO, errno, "listen on %s", path);
    return ERR_NONE;
}

static bool is_ready(struct os_shim *shim)
{
    int sockets[SHIM_LISTEN_MAX];
    uint32_t count = os_shim_take_sockets(shim, sockets);
    char text[256];
    bool ready = false;
    ssize_t n;

    while (count > 0 && !ready &&
           (n = recv(sockets[0], text, sizeof text - 1, MSG_PEEK | MSG_DONTWAIT)) >= 0) {
        text[n] = '\0';
        ready = strstr(text, "READY=1") != NULL;
        if (!ready)
            (void)recv(sockets[0], text, sizeof text, MSG_DONTWAIT);
    }
    while (count > 0)
        close(sockets[--count]);
    return ready;
}

/* ---- starting and restarting ---- */

/* k3s runs as root and without a sandbox, which its containers would inherit. */
static int start_k3s(const struct shimmed *k3s, const struct paths *paths, struct err *err)
{
    char notify[PATH_BYTES + 32];
    struct shim_spec spec = {
        .instance = INSTANCE,
        .generation = compute_generation(k3s),
        .note = k3s->role,
        .log_file_bytes = LOG_BYTES,
        .log_files = 2,
        .nofile = FILES_MAX,
        .listen = 1,
        .sockets = {-1},
        .leaves = true,
        .stop_signal = SIGTERM,
        .stop_timeout_ms = STOP_MS,
        .argv = {K3S_PROGRAM, k3s->role},
        .env = {"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root",
                notify}};
    struct os_shim_event event = {.type = OS_SHIM_NONE};
    struct os_shim *shim = NULL;
    int rc;

    snprintf(notify, sizeof notify, "NOTIFY_SOCKET=%s/notify", paths->run);
    (void)mkdir(paths->run, 0700); /* the next call reports a failure */
    rc = os_shim_prepare(&paths->where, err);
    if (rc == ERR_NONE)
        rc = open_notify(strchr(notify, '=') + 1, &spec.sockets[0], err);
    if (rc == ERR_NONE)
        rc = os_shim_start(&paths->where, &spec, &shim, err);
    if (rc == ERR_NONE)
        await_event(shim, &event);
    if (event.type == OS_SHIM_FAILED)
        rc = err_set(err, ERR_IO, "%s", event.record.text);
    os_shim_close(shim);
    if (spec.sockets[0] >= 0)
        close(spec.sockets[0]);
    return rc;
}

static void start_with_backoff(struct shimmed *k3s, const struct paths *paths)
{
    int64_t now = os_clock_now().ms;
    struct err why;

    if (now < k3s->next_ms)
        return;
    k3s->next_ms = now + backoff_after(PAUSE_MS, k3s->starts, PAUSE_MAX_MS);
    k3s->starts++;
    k3s->problem[0] = '\0';
    if (start_k3s(k3s, paths, &why) != ERR_NONE)
        shorten_format(k3s->problem, sizeof k3s->problem, "k3s cannot be started: %s", why.text);
    else if (k3s->starts > STARTS_QUIET)
        snprintf(k3s->problem, sizeof k3s->problem, "k3s keeps exiting: agentctl logs k3s");
}

int os_shimmed_find_other_role(const struct shimmed *k3s)
{
    struct shim_record record;
    struct paths paths;
    struct os_shim *shim = connect_shim(k3s, &paths, &record);
    int pid = shim != NULL && strcmp(record.note, k3s->role) != 0 ? record.pid : 0;

    os_shim_close(shim);
    return pid;
}

bool os_shimmed_is_running(void)
{
    const struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = CONTAINERD};
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    bool answers = fd >= 0 && connect(fd, (const struct sockaddr *)&address, sizeof address) == 0;

    if (fd >= 0)
        close(fd);
    return answers;
}

bool os_shimmed_stop(struct shimmed *k3s)
{
    struct shim_record record;
    struct paths paths;
    struct os_shim *shim = connect_shim(k3s, &paths, &record);
    bool gone = shim == NULL || record.state == SHIM_EXITED;

    if (!gone && record.state == SHIM_RUNNING)
        (void)os_shim_stop(shim, 0, -1, NULL);
    os_shim_close(shim);
    k3s->starts = 0;
    k3s->next_ms = 0;
    return gone;
}

bool os_shimmed_ensure(struct shimmed *k3s)
{
    struct shim_record record;
    struct paths paths;
    struct os_shim *shim = connect_shim(k3s, &paths, &record);
    bool ready = false;

    if (shim == NULL) {
        start_with_backoff(k3s, &paths);
    } else if (record.state == SHIM_EXITED) { /* the shim had no disk space to record the exit */
        os_shim_acknowledge(&paths.where, INSTANCE, shim);
    } else if (record.state == SHIM_RUNNING && record.generation != compute_generation(k3s)) {
        (void)os_shim_stop(shim, 0, -1, NULL);
        k3s->starts = 0;
        k3s->next_ms = 0;
    } else if (record.state == SHIM_RUNNING) {
        ready = is_ready(shim);
    }
    if (ready)
        k3s->problem[0] = '\0';
    if (ready && os_clock_now().ms - record.started_ms >= STABLE_MS)
        k3s->starts = 0;
    os_shim_close(shim);
    return ready;
}
