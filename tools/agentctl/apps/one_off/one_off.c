/* The client's side of proto/wire/one_off.h. */
#include "tools/agentctl/apps/one_off/one_off.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/random.h>
#include <sys/signalfd.h>
#include <termios.h>
#include <unistd.h>

#include "agent/sys/os_clock.h"
#include "proto/base/encoding.h"
#include "proto/wire/one_off.h"
#include "tools/agentctl/lib/limited_key.h"

#define PAUSE_MAX_MS 200 /* between exchanges that move nothing */
#define TERMINAL_PAUSE_MAX_MS 50
#define LARGE_BYTES (16 << 20) /* a direct stream of that size is worth beginning again */
#define RETRY_MS 500
#define HANGUP_MS 1000 /* the longest that sshd takes from closing one pipe to closing the next */
#define NODES_ASKED_MAX 3 /* the data may move while its node is looked for */

enum { INPUT, OUTPUT, ERRORS, STREAMS };
enum { SIGNALS = STREAMS, FIFO, WATCHED };

struct stream {
    int fd; /* -1: the input has ended */
    size_t size;
    char bytes[ONE_OFF_CHUNK];
};

struct client {
    const struct context *context;
    const struct one_off *command;
    char node[NODE_NAME_MAX + 1]; /* "": that of the agent */
    json_int_t id, sequence;
    int signals;
    int fifo;            /* for the direct stream; -1: it has none, or that input has ended */
    bool has_fifo;       /* or has had one */
    uint64_t input_read; /* bytes */
    uint64_t relayed;    /* bytes of that stream that went through another node instead */
    bool is_raw;         /* the terminal, which had .modes before */
    struct termios modes;
    struct stream streams[STREAMS];
    char text[BASE64_TEXT(ONE_OFF_CHUNK)];
};

/* ---- this side's streams ---- */

static void consume(struct stream *stream, size_t size)
{
    stream->size -= size;
    memmove(stream->bytes, stream->bytes + size, stream->size);
}

static int read_input(struct stream *input, struct err *err)
{
    ssize_t n = read(input->fd, input->bytes, sizeof input->bytes);

    if (n < 0 && errno != EAGAIN && errno != EINTR)
        return err_errno(err, ERR_IO, errno, "read the command's input");
    if (n == 0)
        input->fd = -1;
    input->size = n > 0 ? (size_t)n : 0;
    return ERR_NONE;
}

/* It never blocks, because the exchanges must go on while a pager waits. */
static int write_output(struct stream *output, struct err *err)
{
    struct pollfd room = {.fd = output->fd, .events = POLLOUT};

    while (poll(&room, 1, 0) > 0) {
        ssize_t n;

        if (room.revents != POLLOUT)
            return err_set(err, ERR_IO, "nobody reads the command's output");
        if (output->size == 0)
            break;
        n = write(output->fd, output->bytes, output->size < PIPE_BUF ? output->size : PIPE_BUF);
        if (n < 0 && errno != EAGAIN && errno != EINTR)
            return err_errno(err, ERR_IO, errno, "write the command's output");
        consume(output, n > 0 ? (size_t)n : 0);
    }
    return ERR_NONE;
}

/* An operation cannot be taken back once its input has ended. So unless that input is a file or
 * has a known size, a lost connection gets the time to show on the outputs, or as a signal. */
static int confirm_end_of_input(const struct client *c, struct err *err)
{
    struct pollfd signs[] = {{.fd = c->streams[OUTPUT].fd},
                             {.fd = c->streams[ERRORS].fd},
                             {.fd = c->signals, .events = POLLIN}};
    const uint64_t *size = c->command->input_size;
    bool is_file = lseek(c->command->input, 0, SEEK_CUR) >= 0;

    if (size != NULL && c->input_read != *size)
        return err_set(err, ERR_CONFLICT,
                       "the input has ended after %" PRIu64 " bytes, not %" PRIu64
                       ", so nothing was changed",
                       c->input_read, *size);
    if (c->command->operation == NULL || is_file || size != NULL)
        return ERR_NONE;
    if (poll(signs, sizeof signs / sizeof signs[0], HANGUP_MS) != 0)
        return err_set(err, ERR_CONFLICT, "the input was interrupted, so nothing was changed");
    return ERR_NONE;
}

static bool sends_directly(const struct client *c)
{
    return c->has_fifo && c->command->input >= 0;
}

static void close_fifo(struct client *c)
{
    if (c->fifo >= 0)
        close(c->fifo);
    c->fifo = -1;
}

static struct pollfd watch_fifo(const struct client *c)
{
    if (sends_directly(c))
        return (struct pollfd){c->streams[INPUT].size > 0 ? c->fifo : -1, .events = POLLOUT};
    return (struct pollfd){c->streams[OUTPUT].size == 0 ? c->fifo : -1, .events = POLLIN};
}

static int serve_fifo(struct client *c, struct err *err)
{
    struct stream *input = &c->streams[INPUT], *output = &c->streams[OUTPUT];
    ssize_t n = sends_directly(c) ? write(c->fifo, input->bytes, input->size)
                                  : read(c->fifo, output->bytes, sizeof output->bytes);

    if (n < 0)
        return errno == EAGAIN ? ERR_NONE : err_errno(err, ERR_IO, errno, "use the command's fifo");
    if (sends_directly(c))
        consume(input, (size_t)n);
    else
        output->size = (size_t)n;
    return ERR_NONE;
}

/* Waits at most @pause_ms. The outputs come last: a lost connection ends the input too, and the
 * command must not take that for the end of its file. */
static int serve_streams(struct client *c, int pause_ms, struct err *err)
{
    struct stream *s = c->streams;
    struct pollfd fds[WATCHED] = {
        [INPUT] = {.fd = s[INPUT].size == 0 ? s[INPUT].fd : -1, .events = POLLIN},
        [OUTPUT] = {.fd = s[OUTPUT].size > 0 ? s[OUTPUT].fd : -1, .events = POLLOUT},
        [ERRORS] = {.fd = s[ERRORS].size > 0 ? s[ERRORS].fd : -1, .events = POLLOUT},
        [SIGNALS] = {.fd = c->signals, .events = POLLIN},
        [FIFO] = watch_fifo(c)};
    int rc = ERR_NONE;

    if (poll(fds, WATCHED, pause_ms) < 0 && errno != EINTR)
        return err_errno(err, ERR_IO, errno, "wait for the command");
    if (fds[SIGNALS].revents != 0)
        return err_set(err, ERR_CONFLICT, "the command was interrupted");
    if (fds[INPUT].revents != 0) {
        rc = read_input(&s[INPUT], err);
        c->input_read += s[INPUT].size;
        if (s[INPUT].fd < 0)
            rc = confirm_end_of_input(c, err);
    }
    if (rc == ERR_NONE && fds[FIFO].revents != 0)
        rc = serve_fifo(c, err);
    if (sends_directly(c) && s[INPUT].fd < 0)
        close_fifo(c);
    for (int i = OUTPUT; i <= ERRORS && rc == ERR_NONE; i++) {
        rc = write_output(&s[i], err);
        if (rc != ERR_NONE && c->command->needs_no_reader) {
            s[i].size = 0;
            rc = ERR_NONE;
        }
    }
    return rc;
}

/* The bytes of a direct stream need no exchange, so they do not end the pause. */
static int serve_until_exchange(struct client *c, int pause_ms, struct err *err)
{
    mono_t end = mono_add(os_clock_now(), pause_ms);
    int rc;

    do {
        rc = serve_streams(c, pause_ms, err);
        pause_ms = (int)mono_diff(end, os_clock_now());
    } while (rc == ERR_NONE && c->fifo >= 0 && pause_ms > 0);
    return rc;
}

/* The agent does not know whether the command's last output is still in the fifo. */
static int drain_fifo(struct client *c, struct err *err)
{
    struct pollfd unread = {.fd = sends_directly(c) ? -1 : c->fifo, .events = POLLIN};
    int rc = ERR_NONE;

    while (rc == ERR_NONE && (c->streams[OUTPUT].size > 0 || poll(&unread, 1, 0) != 0))
        rc = serve_streams(c, -1, err);
    return rc;
}

/* ---- this side's terminal ---- */

/* From here on, keys such as Ctrl-C go to the command's terminal. */
static void make_raw(struct client *c)
{
    struct termios raw;

    if (c->is_raw || tcgetattr(c->command->input, &c->modes) != 0)
        return;
    raw = c->modes;
    cfmakeraw(&raw);
    c->is_raw = tcsetattr(c->command->input, TCSADRAIN, &raw) == 0;
}

static void add_size(const struct client *c, json_t *request)
{
    struct winsize size;

    if (!c->command->has_terminal || ioctl(c->command->output, TIOCGWINSZ, &size) != 0)
        return;
    json_object_set_new(request, "rows", json_integer(size.ws_row));
    json_object_set_new(request, "columns", json_integer(size.ws_col));
}

/* ---- exchanges ---- */

/* Sends @request, which it releases, and repeats it for up to @patience_ms. */
static int exchange(struct client *c, json_t *request, int64_t patience_ms, json_t **answer,
                    struct err *err)
{
    mono_t end = mono_add(os_clock_now(), patience_ms);
    struct pollfd interruption = {.fd = c->signals, .events = POLLIN};
    int rc;

    json_object_set_new(request, "id", json_integer(c->id));
    json_object_set_new(request, "sequence", json_integer(c->sequence++));
    if (c->node[0] != '\0')
        json_object_set_new(request, "node", json_string(c->node));
    if (c->has_fifo)
        json_object_set_new(request, "hasFifo", json_true());
    add_size(c, request);
    do {
        rc = client_request(c->context, "POST", "/v1/one-off", request, answer, NULL, err);
    } while ((rc == ERR_UNREACHABLE || rc == ERR_TIMEOUT) && !mono_reached(os_clock_now(), end) &&
             poll(&interruption, 1, RETRY_MS) == 0);
    json_decref(request);
    return rc;
}

static bool take_output(struct stream *output, const char *text)
{
    return text[0] == '\0' || base64_decode(BASE64_STANDARD, text, strlen(text), output->bytes,
                                            sizeof output->bytes, &output->size);
}

static void count_relayed(struct client *c, size_t size)
{
    bool was_small = c->relayed < LARGE_BYTES;

    if (!c->command->is_direct || c->node[0] == '\0')
        return;
    c->relayed += size;
    if (was_small && c->relayed >= LARGE_BYTES && !c->context->quiet)
        fprintf(stderr, "This goes on, but is many times faster on %s, which has the data of %s.\n",
                c->node, c->command->workload);
}

static int exchange_streams(struct client *c, json_t **answer, struct err *err)
{
    struct stream *s = c->streams;
    long long written;

    base64_encode(BASE64_STANDARD, s[INPUT].bytes, sends_directly(c) ? 0 : s[INPUT].size, c->text);
    if (exchange(c,
                 json_pack("{s:s, s:b, s:b}", "stdin", c->text, "close", s[INPUT].fd < 0, "read",
                           s[OUTPUT].size + s[ERRORS].size == 0),
                 ONE_OFF_SILENCE_MS, answer, err) != ERR_NONE)
        return err_wrap(err, "the command's result is unknown");
    written = member_integer(*answer, "written");
    if (written < 0 || written > (long long)s[INPUT].size ||
        !take_output(&s[OUTPUT], member_string(*answer, "stdout")) ||
        !take_output(&s[ERRORS], member_string(*answer, "stderr")))
        return err_set(err, ERR_IO, "the agent's answer about the command is not valid");
    consume(&s[INPUT], (size_t)written);
    count_relayed(c, (size_t)written + strlen(member_string(*answer, "stdout")) / 4 * 3);
    if (member_true(*answer, "isNew") && !c->context->quiet)
        fprintf(stderr,
                "%s does not run, so the command gets a new container with its files and "
                "variables.%s\n",
                c->command->workload, c->is_raw ? "\r" : "");
    if (member_true(*answer, "readsFile")) {
        s[INPUT].fd = -1;
        s[INPUT].size = 0;
    }
    return ERR_NONE;
}

static int choose_pause(const struct client *c, const json_t *answer, int last_ms)
{
    int most_ms = c->is_raw ? TERMINAL_PAUSE_MAX_MS : PAUSE_MAX_MS;
    int longer_ms = last_ms + last_ms / 8 + 2; /* so that the end of a short command is seen soon */

    if (member_integer(answer, "written") > 0 || json_object_get(answer, "stdout") != NULL ||
        json_object_get(answer, "stderr") != NULL)
        return 0;
    return longer_ms < most_ms ? longer_ms : most_ms;
}

/* Ctrl-C asks for the end of an operation. A lost connection does not. */
static bool is_cancelled(void)
{
    sigset_t pending;

    return sigpending(&pending) == 0 && sigismember(&pending, SIGINT) == 1;
}

/* Covey 0.7 would pass over the user and the terminal. Nothing has started at its first @answer. */
static int check_node(struct client *c, const json_t *answer, struct err *err)
{
    const struct one_off *command = c->command;
    bool is_older = member_is(answer, "state", "starting") && !member_true(answer, "hasTerminals");

    if (is_older && command->user != NULL)
        return err_set(err, ERR_VERSION, "the Pi of %s is too old for --user: upgrade it",
                       command->workload);
    if (!is_older && command->has_terminal)
        make_raw(c);
    return ERR_NONE;
}

static void restore_terminal(struct client *c)
{
    if (c->is_raw)
        (void)tcsetattr(c->command->input, TCSADRAIN, &c->modes);
    c->is_raw = false;
}

/* Leaves the node's last answer in *@answer. */
static int run_on_node(struct client *c, const json_t *order, json_t **answer, struct err *err)
{
    int pause_ms = 0, rc;
    struct err ignored;
    uint64_t id;

    if (getrandom(&id, sizeof id, 0) != (ssize_t)sizeof id)
        return err_errno(err, ERR_IO, errno, "get a random number");
    c->id = (json_int_t)(id >> 1);
    c->sequence = 0;
    c->has_fifo = false;
    rc = exchange(c, json_deep_copy(order), 0, answer, err);
    if (rc != ERR_NONE)
        return err_wrap(err, "the command was not started");
    rc = check_node(c, *answer, err);
    if (c->node[0] == '\0') /* another node must not choose a file of this one */
        c->fifo =
            open(member_string(*answer, "fifo"), O_RDWR | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC);
    c->has_fifo = c->fifo >= 0;
    while (rc == ERR_NONE &&
           (member_is(*answer, "state", "starting") || member_is(*answer, "state", "running"))) {
        bool is_running = member_is(*answer, "state", "running");

        pause_ms = choose_pause(c, *answer, pause_ms);
        json_decref(*answer);
        *answer = NULL;
        /* Until it is certain that this node runs the command, no byte may enter the fifo. */
        if (is_running || !c->has_fifo)
            rc = serve_until_exchange(c, pause_ms, err);
        if (rc == ERR_NONE)
            rc = exchange_streams(c, answer, err);
    }
    if (rc == ERR_NONE && c->has_fifo)
        rc = drain_fifo(c, err);
    close_fifo(c);
    (void)exchange(c, json_pack("{s:b, s:b}", "stop", true, "cancel", is_cancelled()), 0, NULL,
                   &ignored);
    restore_terminal(c);
    return rc;
}

static int read_end(const json_t *answer, int *status, struct err *err)
{
    const char *message = member_string(answer, "message");
    long long code = member_integer(answer, "code");

    if (member_is(answer, "state", "failed"))
        return err_set(err, code > ERR_NONE && code < ERR_CODES ? (int)code : ERR_IO, "%s",
                       message);
    if (!member_is(answer, "state", "ended"))
        return err_set(err, ERR_CONFLICT,
                       "the command was not started, because its workload is moving between "
                       "nodes. Try again");
    *status = (int)member_integer(answer, "status");
    if (*status != 0 && message[0] != '\0')
        fprintf(stderr, "agentctl: the command has ended with status %d, %s\n", *status, message);
    return ERR_NONE;
}

static int run_order(struct client *c, const json_t *order, int *status, struct err *err)
{
    json_t *answer = NULL;
    int rc, asked = 0;

    do {
        snprintf(c->node, sizeof c->node, "%s", member_string(answer, "node"));
        json_decref(answer);
        answer = NULL;
        rc = run_on_node(c, order, &answer, err);
    } while (rc == ERR_NONE && member_is(answer, "state", "elsewhere") &&
             ++asked < NODES_ASKED_MAX);
    if (rc == ERR_NONE)
        rc = read_end(answer, status, err);
    json_decref(answer);
    return rc;
}

/* A signal that ends this program takes effect after the command was told to stop. */
static int run_with_signals_held(struct client *c, const json_t *order, int *status,
                                 struct err *err)
{
    static const int ending[] = {SIGHUP, SIGINT, SIGPIPE, SIGTERM};
    sigset_t held, before;
    int rc;

    sigemptyset(&held);
    for (size_t i = 0; i < sizeof ending / sizeof ending[0]; i++) {
        struct sigaction action;

        if (sigaction(ending[i], NULL, &action) == 0 && action.sa_handler != SIG_IGN)
            sigaddset(&held, ending[i]);
    }
    c->signals = signalfd(-1, &held, SFD_CLOEXEC);
    if (c->signals < 0)
        return err_errno(err, ERR_IO, errno, "watch for signals");
    sigprocmask(SIG_BLOCK, &held, &before);
    rc = run_order(c, order, status, err);
    close(c->signals);
    sigprocmask(SIG_SETMASK, &before, NULL);
    return rc;
}

static const char *name_terminal(const struct one_off *command)
{
    const char *type = getenv("TERM");

    if (!command->has_terminal)
        return NULL;
    return type != NULL && type[0] != '\0' && strlen(type) <= ONE_OFF_TERMINAL_MAX ? type : "xterm";
}

static int make_order(const struct one_off *command, json_t **order, struct err *err)
{
    json_t *words = json_array();
    bool is_text = true;

    for (size_t i = 0; command->argv[i] != NULL && is_text; i++)
        is_text = json_array_append_new(words, json_string(command->argv[i])) == 0;
    *order = json_pack("{s:s, s:o, s:s*, s:s*, s:b, s:b, s:s*, s:s*}", "name", command->workload,
                       "command", words, "app", getenv(LIMITED_KEY_VARIABLE), "operation",
                       command->operation, "besideImage", command->is_beside_image, "enters",
                       command->enters, "user", command->user, "terminal", name_terminal(command));
    if (!is_text || *order == NULL)
        return err_set(err, ERR_INVALID, "the command must be UTF-8");
    if (command->is_direct)
        json_object_set_new(*order, "direct", json_integer(command->input >= 0 ? INPUT : OUTPUT));
    if (command->file != NULL) /* if this fails, the streams carry it */
        json_object_set_new(*order, command->input >= 0 ? "inputFile" : "outputFile",
                            json_string(command->file));
    if (json_dumpb(*order, NULL, 0, JSON_COMPACT) > ONE_OFF_CHUNK)
        return err_set(err, ERR_LIMIT,
                       "the command has more than %d bytes: pass long text on standard input",
                       ONE_OFF_CHUNK);
    return ERR_NONE;
}

int one_off_run(const struct context *context, const struct one_off *command, int *status,
                struct err *err)
{
    struct client *c = calloc(1, sizeof *c);
    json_t *order = NULL;
    int rc;

    if (c == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    c->context = context;
    c->command = command;
    c->fifo = -1;
    c->streams[INPUT].fd = command->input;
    c->streams[OUTPUT].fd = command->output;
    c->streams[ERRORS].fd = command->errors != NULL ? *command->errors : STDERR_FILENO;
    fflush(stdout);
    rc = make_order(command, &order, err);
    if (rc == ERR_NONE)
        rc = run_with_signals_held(c, order, status, err);
    json_decref(order);
    free(c);
    return rc;
}
