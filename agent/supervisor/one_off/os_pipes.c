#include "agent/supervisor/one_off/os_pipes.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <termios.h>
#include <unistd.h>

#include "proto/base/encoding.h"
#include "proto/wire/one_off.h"

#define FIFO_BYTES (1 << 20) /* the most that Linux allows by default */

struct chunk {
    char bytes[ONE_OFF_CHUNK];
    char text[BASE64_TEXT(ONE_OFF_CHUNK)];
};

static void close_stream(int *fd)
{
    if (*fd >= 0)
        close(*fd);
    *fd = -1;
}

/* Linux resets a socket whose peer is closed with unread data. Only end_input reads this byte. */
int pipes_open_guarded_input(struct pipes *own, struct pipes *command, struct err *err)
{
    int ends[2];

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return err_errno(err, ERR_IO, errno, "create a socket for the command");
    own->fd[STDIN_FILENO] = ends[0];
    command->fd[STDIN_FILENO] = ends[1];
    if (write(ends[1], "", 1) != 1 || fcntl(ends[0], F_SETFL, O_NONBLOCK) != 0)
        return err_errno(err, ERR_IO, errno, "prepare a socket for the command");
    return ERR_NONE;
}

static void end_input(int *fd)
{
    char guard;

    if (*fd >= 0)
        (void)recv(*fd, &guard, 1, 0); /* a pipe has none */
    close_stream(fd);
}

/* The kernel sends SIGWINCH only if the size is new. */
static void take_size(int terminal, const json_t *request)
{
    const struct winsize size = {
        .ws_row = (unsigned short)json_integer_value(json_object_get(request, "rows")),
        .ws_col = (unsigned short)json_integer_value(json_object_get(request, "columns"))};

    if (size.ws_row > 0)
        (void)ioctl(terminal, TIOCSWINSZ, &size);
}

/* Backspace then erases a whole character. */
static bool expect_utf8(int terminal)
{
    struct termios modes;

    if (tcgetattr(terminal, &modes) != 0)
        return false;
    modes.c_iflag |= IUTF8;
    return tcsetattr(terminal, TCSANOW, &modes) == 0;
}

int pipes_open_terminal(struct pipes *own, struct pipes *command, const json_t *request,
                        struct err *err)
{
    int master = own->fd[STDIN_FILENO] = posix_openpt(O_RDWR | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
    bool is_open = master >= 0 && unlockpt(master) == 0;

    for (int i = 0; i < STREAM_COUNT && is_open; i++) {
        command->fd[i] = ioctl(master, TIOCGPTPEER, O_RDWR | O_NOCTTY | O_CLOEXEC);
        is_open = command->fd[i] >= 0;
    }
    if (is_open && expect_utf8(master))
        own->fd[STDOUT_FILENO] = fcntl(master, F_DUPFD_CLOEXEC, 0);
    if (own->fd[STDOUT_FILENO] < 0)
        return err_errno(err, ERR_IO, errno, "create a terminal for the command");
    take_size(master, request);
    return ERR_NONE;
}

int pipes_make_fifo(const char *path, uid_t owner, struct err *err)
{
    (void)unlink(path); /* of an earlier agent */
    if (mkfifo(path, 0600) != 0 || lchown(path, owner, (gid_t)-1) != 0)
        return err_errno(err, ERR_IO, errno, "create %s", path);
    return ERR_NONE;
}

int pipes_open_fifo(struct pipes *own, struct pipes *command, const char *path, int stream,
                    struct err *err)
{
    const int flags = O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC;
    bool is_input = stream == STDIN_FILENO;
    int fd = command->fd[stream] = open(path, (is_input ? O_RDONLY : O_WRONLY) | flags);

    if (fd >= 0 && is_input)
        own->fd[stream] = open(path, O_WRONLY | flags);
    if (fd < 0 || (is_input && own->fd[stream] < 0) || fcntl(fd, F_SETFL, 0) != 0)
        return err_errno(err, ERR_IO, errno, "open %s", path);
    (void)fcntl(fd, F_SETPIPE_SZ, FIFO_BYTES);
    return ERR_NONE;
}

int pipes_open(struct pipes *own, struct pipes *command, struct err *err)
{
    for (int i = 0; i < STREAM_COUNT; i++) {
        int ends[2];

        if (command->fd[i] >= 0)
            continue;
        if (pipe2(ends, O_CLOEXEC) != 0)
            return err_errno(err, ERR_IO, errno, "create a pipe for the command");
        own->fd[i] = i == STDIN_FILENO ? ends[1] : ends[0];
        command->fd[i] = i == STDIN_FILENO ? ends[0] : ends[1];
        if (fcntl(own->fd[i], F_SETFL, O_NONBLOCK) != 0)
            return err_errno(err, ERR_IO, errno, "prepare a pipe for the command");
    }
    return ERR_NONE;
}

void pipes_close(struct pipes *streams)
{
    for (int i = 0; i < STREAM_COUNT; i++)
        close_stream(&streams->fd[i]);
}

static int write_input(int *fd, const json_t *request, struct chunk *chunk, json_t *answer)
{
    const json_t *input = json_object_get(request, "stdin");
    ssize_t written = 0;
    size_t size = 0;

    if (json_is_string(input) &&
        !base64_decode(BASE64_STANDARD, json_string_value(input), json_string_length(input),
                       chunk->bytes, sizeof chunk->bytes, &size))
        return ERR_INVALID;
    if (size > 0 && *fd >= 0)
        written = write(*fd, chunk->bytes, size);
    if (written < 0) /* the pipe is full, or the command has ended */
        written = 0;
    if ((size_t)written == size && json_is_true(json_object_get(request, "close")))
        end_input(fd);
    return json_object_set_new(answer, "written", json_integer(written)) == 0 ? ERR_NONE
                                                                              : ERR_NOMEM;
}

static int read_output(int fd, const char *name, struct chunk *chunk, json_t *answer,
                       bool *is_drained)
{
    ssize_t size = fd >= 0 ? read(fd, chunk->bytes, sizeof chunk->bytes) : 0;

    if (size <= 0)
        return ERR_NONE;
    *is_drained = false;
    base64_encode(BASE64_STANDARD, chunk->bytes, (size_t)size, chunk->text);
    return json_object_set_new(answer, name, json_string_nocheck(chunk->text)) == 0 ? ERR_NONE
                                                                                    : ERR_NOMEM;
}

void pipes_discard_output(const struct pipes *own)
{
    char bytes[PIPE_BUF];

    for (int i = STDOUT_FILENO; i <= STDERR_FILENO; i++)
        for (size_t size = 0; size < ONE_OFF_CHUNK; size += sizeof bytes)
            if (read(own->fd[i], bytes, sizeof bytes) <= 0)
                break;
}

int pipes_exchange(struct pipes *own, const json_t *request, json_t *answer, bool *is_drained,
                   struct err *err)
{
    struct chunk *chunk = malloc(sizeof *chunk);
    bool reads = json_is_true(json_object_get(request, "read"));
    int rc;

    take_size(own->fd[STDOUT_FILENO], request);
    rc = chunk != NULL ? write_input(&own->fd[STDIN_FILENO], request, chunk, answer) : ERR_NOMEM;
    *is_drained = reads;
    if (rc == ERR_NONE && reads)
        rc = read_output(own->fd[STDOUT_FILENO], "stdout", chunk, answer, is_drained);
    if (rc == ERR_NONE && reads)
        rc = read_output(own->fd[STDERR_FILENO], "stderr", chunk, answer, is_drained);
    free(chunk);
    if (rc != ERR_NONE)
        return err_set(err, rc, "pass on the command's input and output: %s", err_text(rc));
    return ERR_NONE;
}
