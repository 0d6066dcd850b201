/* How a run of the workload begins. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "agent/supervisor/shim/host_folders.h"
#include "agent/supervisor/shim/life.h"
#include "agent/sys/os_clock.h"

/* The environment may hold secrets, which stay out of the shim's address space from here on. */
void life_forget_spec(struct shim *s)
{
    if (s->spec == NULL)
        return;
    s->spec = NULL;
    munmap(s->spec_text, s->spec_size);
}

static int open_pipe(int *read_end, int *write_end, struct err *err)
{
    int ends[2];

    if (pipe2(ends, O_CLOEXEC) != 0)
        return err_errno(err, ERR_IO, errno, "create a pipe for its output");
    /* Only this end: the workload's writes wait for room, as it expects. */
    fcntl(ends[0], F_SETFL, O_NONBLOCK);
    *read_end = ends[0];
    *write_end = ends[1];
    return ERR_NONE;
}

static void close_fd(int *fd)
{
    if (*fd >= 0)
        close(*fd);
    *fd = -1;
}

static int start(struct shim *s, const char *const *argv, pid_t *pid, struct err *err)
{
    int output = -1;
    int error = -1;
    int rc;

    shim_log_finish(&s->log, &s->output);
    shim_log_finish(&s->log, &s->error);
    rc = open_pipe(&s->output.fd, &output, err);
    if (rc == ERR_NONE)
        rc = open_pipe(&s->error.fd, &error, err);
    if (rc == ERR_NONE)
        rc = life_enter_network(s, err);
    if (rc == ERR_NONE)
        rc = shim_process_start(s->spec, argv, output, error, pid, &s->record.errnum, err);
    life_leave_network(s);
    close_fd(&output);
    close_fd(&error);
    return rc;
}

int life_start_hook(struct shim *s, enum life_phase phase, const struct shim_hook *hook,
                    struct err *err)
{
    int rc = start(s, hook->argv, &s->hook, err);

    if (rc != ERR_NONE)
        return rc;
    s->phase = phase;
    s->killing = false;
    s->kill_again_ms = LIFE_KILL_AGAIN_MIN_MS;
    s->kill_at = hook->timeout_ms > 0 ? os_clock_now().ms + hook->timeout_ms : 0;
    return ERR_NONE;
}

/* Its mount namespace is held: the kernel takes it apart when the last one lets go, and the end of
 * a run is not to wait for that. */
static void hold_walls(struct shim *s, pid_t pid)
{
    char path[32];

    snprintf(path, sizeof path, "/proc/%d/ns/mnt", (int)pid);
    s->walls = open(path, O_RDONLY | O_CLOEXEC);
}

int life_start_main(struct shim *s, struct err *err)
{
    const struct shim_spec *spec = s->spec;
    pid_t pid;
    int rc;

    if (s->record.deadline_ms > 0 && os_clock_now().ms >= s->record.deadline_ms)
        return err_set(err, ERR_TIMEOUT, "the lease of %s ended before its start", spec->instance);
    rc = start(s, spec->argv, &pid, err);
    if (rc != ERR_NONE)
        return rc;
    s->phase = LIFE_MAIN;
    s->kill_at = 0;
    s->record.pid = pid;
    s->record.start_ticks = shim_process_ticks(pid);
    s->record.started_ms = os_clock_now().ms;
    s->record.started_wall_ms = os_clock_wall_ms();
    s->record.state = SHIM_RUNNING;
    hold_walls(s, pid);
    if (spec->post_stop.argv[0] == NULL)
        life_forget_spec(s);
    return ERR_NONE;
}

static int start_first(struct shim *s, struct err *err)
{
    if (s->spec->pre_start.argv[0] != NULL)
        return life_start_hook(s, LIFE_PRE_START, &s->spec->pre_start, err);
    return life_start_main(s, err);
}

int life_start_prepared(struct shim *s, struct err *err)
{
    int rc = life_end_preparing(s, err);

    if (rc == ERR_NONE)
        rc = life_take_network(s, err);
    return rc == ERR_NONE ? start_first(s, err) : rc;
}

int life_begin(struct shim *s, struct err *err)
{
    const struct shim_spec *spec = s->spec;
    bool needs_preparation = spec->give != NULL || spec->on_disk[0] != NULL ||
                             spec->sandbox.overlay.build != NULL || s->holder >= 0;
    int rc = host_folders_check(&spec->sandbox, err);

    if (rc == ERR_NONE)
        rc = life_mount_folders(spec, err);
    if (rc != ERR_NONE)
        return rc;
    return needs_preparation ? life_start_preparing(s, err) : start_first(s, err);
}
