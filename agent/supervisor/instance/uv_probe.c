#include "agent/supervisor/instance/uv_probe.h"

#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <uv.h>

#include "agent/runtime/uv_job.h"
#include "agent/supervisor/instance/probe_http.h"
#include "agent/sys/os_socket.h"
#include "proto/base/shorten.h"

#define ORIGIN_MAX 272  /* holds a scheme and any host name */
#define ANSWER_MAX 2048 /* bytes of an answer that are looked at */

struct uv_probe {
    uv_tcp_t tcp;
    struct uv_job *job; /* of an exec probe, until its process has exited */
    int output;         /* the pipe from which its explanation is read; -1: none */
    uv_timer_t timer;
    uv_connect_t connect;
    uv_write_t write;
    enum desired_probe_kind kind;
    enum probe_contact contact;
    struct addr target;
    uint16_t shown_port;
    char origin[ORIGIN_MAX]; /* of the request under way; "": it names the address */
    char path[PROBE_PATH_MAX + 1];
    uint16_t refusal; /* the status of the answer for the origin, if that was a refusal */
    bool names;       /* the answer has a name, and is read to its end */
    bool client_errors, hides_client;
    unsigned redirects, redirects_max; /* that it has followed, after which it has passed */
    bool done;
    int handles;
    char request[PROBE_REQUEST_MAX];
    char answer[ANSWER_MAX];
    size_t used;
    void (*report)(void *context, bool success, const char *reason, struct probe_details details);
    void *context;
};

static void closed(uv_handle_t *handle)
{
    struct uv_probe *probe = handle->data;

    if (--probe->handles == 0)
        free(probe);
}

static void close_all(struct uv_probe *probe)
{
    if (probe->output >= 0)
        close(probe->output);
    uv_close((uv_handle_t *)&probe->timer, closed);
    if (probe->kind != DESIRED_PROBE_EXEC && !uv_is_closing((uv_handle_t *)&probe->tcp))
        uv_close((uv_handle_t *)&probe->tcp, closed);
}

static void finish(struct uv_probe *probe, bool success, const char *reason)
{
    bool is_redirected = probe->redirects > 0;
    /* A page for health checks that fails under both names only says that it is not ready. */
    bool is_about_visitors = success || probe->client_errors;

    if (probe->done)
        return;
    probe->done = true;
    probe->report(probe->context, success || is_redirected, is_redirected ? "" : reason,
                  (struct probe_details){probe->contact, is_about_visitors ? probe->refusal : 0,
                                         is_redirected});
    /* A child that is being killed keeps the probe until it is reaped. */
    if (probe->job == NULL)
        close_all(probe);
}

static void give_up(struct uv_probe *probe, const char *reason)
{
    if (probe->job != NULL)
        uv_job_kill(probe->job, SIGKILL);
    finish(probe, false, reason);
}

static void on_timeout(uv_timer_t *timer)
{
    struct uv_probe *probe = timer->data;

    /* A binary protocol may answer without ending a line. */
    if (probe->contact == PROBE_SILENCE && probe->used > 0 && probe->answer[0] != 'H')
        probe->contact = PROBE_OTHER_PROTOCOL;
    give_up(probe, "no answer in time");
}

void uv_probe_cancel(struct uv_probe *probe)
{
    give_up(probe, "given up");
}

/* ---- HTTP and TCP ---- */

/* cloudflared says there under which name it is reached: {"hostname":"NAME"}, which is empty where
 * a tunnel has its names from elsewhere. */
static void read_name(const char *answer, char url[PROBE_REASON_MAX])
{
    static const char scheme[] = "https://";
    const char *body = strstr(answer, "\r\n\r\n");
    char name[PROBE_REASON_MAX - sizeof scheme];

    url[0] = '\0';
    if (body == NULL || sscanf(body + 4, " { \"hostname\" : \"%100[a-zA-Z0-9.:/-]\"", name) != 1)
        return;
    snprintf(url, PROBE_REASON_MAX, "%s%s", strncmp(name, scheme, 8) == 0 ? "" : scheme, name);
}

static const char *current_origin(const struct uv_probe *probe)
{
    return probe->origin[0] != '\0' ? probe->origin : NULL;
}

static int connect_to_target(struct uv_probe *probe);

/* The first connection is closed, so its handle is free for the second. */
static void ask_again(uv_handle_t *handle)
{
    struct uv_probe *probe = handle->data;
    int rc;

    if (probe->done) {
        closed(handle);
        return;
    }
    probe->used = 0;
    rc = connect_to_target(probe);
    if (rc != 0)
        finish(probe, false, uv_strerror(rc));
}

static void judge_status(struct uv_probe *probe)
{
    const char *origin = current_origin(probe);
    struct probe_answer answer = probe_http_read_answer(origin, probe->path, probe->answer);
    bool passes = !answer.is_refusal && answer.status >= 200 &&
                  answer.status <= (probe->client_errors ? 499 : 399);
    char reason[PROBE_REASON_MAX] = "";

    if (probe->contact != PROBE_HTTP)
        probe->contact = answer.status != 0 ? PROBE_HTTP : PROBE_OTHER_PROTOCOL;
    if (passes && origin != NULL && probe->redirects < probe->redirects_max &&
        probe_http_find_redirect(origin, probe->answer, probe->path)) {
        probe->redirects++;
        uv_close((uv_handle_t *)&probe->tcp, ask_again);
        return;
    }
    if (probe->redirects > 0) {
        probe->refusal = answer.status >= 500 ? answer.status : 0;
        finish(probe, true, "");
        return;
    }
    if (!passes && origin != NULL) {
        probe->refusal = answer.is_refusal ? answer.status : 0;
        probe->origin[0] = '\0';
        uv_close((uv_handle_t *)&probe->tcp, ask_again);
        return;
    }
    if (answer.status == 0)
        snprintf(reason, sizeof reason, "the answer is not HTTP");
    else if (!passes)
        snprintf(reason, sizeof reason, "HTTP status %u", (unsigned)answer.status);
    else if (probe->refusal != 0)
        snprintf(reason, sizeof reason, "HTTP status %u for the host of its Route",
                 (unsigned)probe->refusal);
    else if (probe->names)
        read_name(probe->answer, reason);
    finish(probe, passes, reason);
}

static void give_buffer(uv_handle_t *handle, size_t suggested, uv_buf_t *buffer)
{
    struct uv_probe *probe = handle->data;

    (void)suggested;
    *buffer = uv_buf_init(probe->answer + probe->used,
                          (unsigned)(sizeof probe->answer - 1 - probe->used));
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buffer)
{
    struct uv_probe *probe = stream->data;

    (void)buffer;
    if (n > 0)
        probe->used += (size_t)n;
    probe->answer[probe->used] = '\0';
    if (n < 0 || probe->used == sizeof probe->answer - 1 ||
        (!probe->names && probe_http_is_complete(current_origin(probe), probe->answer)))
        judge_status(probe);
}

static void on_connect(uv_connect_t *connect, int status)
{
    struct uv_probe *probe = connect->data;
    char reason[PROBE_REASON_MAX];
    uv_buf_t buffer;

    if (probe->done)
        return;
    if (status != 0) {
        if (status == UV_ECONNREFUSED)
            snprintf(reason, sizeof reason, "nothing listens on port %u",
                     (unsigned)probe->shown_port);
        else
            snprintf(reason, sizeof reason, "connect: %s", uv_strerror(status));
        finish(probe, false, reason);
        return;
    }
    if (probe->contact == PROBE_NOTHING)
        probe->contact = PROBE_SILENCE;
    if (probe->kind == DESIRED_PROBE_TCP) {
        finish(probe, true, "");
        return;
    }
    buffer = uv_buf_init(probe->request, (unsigned)strlen(probe->request));
    status = uv_write(&probe->write, (uv_stream_t *)&probe->tcp, &buffer, 1, NULL);
    if (status == 0)
        status = uv_read_start((uv_stream_t *)&probe->tcp, give_buffer, on_read);
    if (status != 0)
        finish(probe, false, uv_strerror(status));
}

static int connect_to_target(struct uv_probe *probe)
{
    union os_sockaddr address;

    os_sockaddr_set(&address, &probe->target, probe->target.port);
    probe_http_format_request(current_origin(probe), probe->hides_client, &probe->target,
                              probe->path, probe->request);
    uv_tcp_init(probe->timer.loop, &probe->tcp);
    probe->tcp.data = probe->connect.data = probe;
    return uv_tcp_connect(&probe->connect, &probe->tcp, &address.any, on_connect);
}

static int start_connect(struct uv_probe *probe, const struct uv_probe_spec *spec)
{
    const struct desired_probe *wanted = spec->probe;

    snprintf(probe->path, sizeof probe->path, "%s", wanted->path != NULL ? wanted->path : "/");
    if (wanted->origin != NULL)
        snprintf(probe->origin, sizeof probe->origin, "%s", wanted->origin);
    probe->client_errors = wanted->client_errors;
    probe->hides_client = wanted->hides_client;
    probe->redirects_max =
        spec->follows_redirect && wanted->client_errors ? PROBE_REDIRECTS_MAX : 0;
    probe->names = strcmp(probe->path, DESIRED_TUNNEL_PATH) == 0;
    probe->target = spec->target;
    return connect_to_target(probe);
}

/* ---- exec ---- */

/* False: the command has printed nothing. */
static bool read_explanation(struct uv_probe *probe, char reason[PROBE_REASON_MAX])
{
    if (probe->output < 0 || read(probe->output, probe->answer, sizeof probe->answer - 1) <= 0)
        return false;
    shorten_line(reason, PROBE_REASON_MAX, probe->answer);
    return reason[0] != '\0';
}

static void on_child_exit(void *context, const struct uv_job_result *result)
{
    struct uv_probe *probe = context;
    bool success = result->status == 0 && result->signal == 0;
    char reason[PROBE_REASON_MAX];

    probe->job = NULL;
    if (probe->done) {
        close_all(probe);
        return;
    }
    if (!read_explanation(probe, reason))
        snprintf(reason, sizeof reason, "the command %s", result->why);
    finish(probe, success, success ? "" : reason);
}

static int start_exec(struct uv_probe *probe, uv_loop_t *loop, const struct uv_probe_spec *spec,
                      struct err *err)
{
    struct uv_job_spec job = {.args = spec->argv != NULL ? spec->argv : spec->probe->command,
                              .env = spec->env,
                              .own_group = true, /* a timeout ends all of it */
                              .done = on_child_exit,
                              .context = probe};
    int ends[2], rc;

    /* Without a pipe, the probe still has its result. */
    if (!spec->explains || uv_pipe(ends, UV_NONBLOCK_PIPE, 0) != 0)
        return uv_job_start(loop, &job, &probe->job, err);
    probe->output = ends[0];
    job.output = &ends[1];
    rc = uv_job_start(loop, &job, &probe->job, err);
    close(ends[1]);
    return rc;
}

/* Reports a start that failed, from the loop and not from within uv_probe_start. */
static void on_failed_start(uv_timer_t *timer)
{
    struct uv_probe *probe = timer->data;

    finish(probe, false, probe->answer);
}

int uv_probe_start(uv_loop_t *loop, const struct uv_probe_spec *spec, struct uv_probe **out)
{
    struct uv_probe *probe = calloc(1, sizeof *probe);
    struct err err;
    int rc;

    if (probe == NULL)
        return ERR_NOMEM;
    probe->kind = spec->only_connects ? DESIRED_PROBE_TCP : spec->probe->kind;
    probe->shown_port = spec->inside != 0 ? spec->inside : spec->target.port;
    probe->output = -1;
    probe->report = spec->done;
    probe->context = spec->context;
    probe->handles = probe->kind == DESIRED_PROBE_EXEC ? 1 : 2;
    uv_timer_init(loop, &probe->timer);
    probe->timer.data = probe;
    if (probe->kind == DESIRED_PROBE_EXEC) {
        rc = start_exec(probe, loop, spec, &err);
    } else {
        rc = start_connect(probe, spec);
    }
    if (rc != 0) {
        snprintf(probe->answer, sizeof probe->answer, "start: %s",
                 probe->kind == DESIRED_PROBE_EXEC ? err.text : uv_strerror(rc));
        uv_timer_start(&probe->timer, on_failed_start, 0, 0);
    } else {
        uv_timer_start(&probe->timer, on_timeout,
                       spec->timeout_ms > 0 ? (uint64_t)spec->timeout_ms : 1, 0);
    }
    *out = probe;
    return ERR_NONE;
}
