#include "agent/supervisor/image/os_session.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <termios.h>
#include <unistd.h>

#include "agent/sys/os_file.h"

#define BLOCK_BYTES 4096
#define LAST_BLOCKS_MAX 64 /* more than a terminal holds; a background process may write on */

struct typed { /* what the command's terminal has not taken yet */
    char bytes[BLOCK_BYTES];
    size_t size;
};

static void copy_size(const struct session *session)
{
    struct winsize size;

    if (ioctl(STDIN_FILENO, TIOCGWINSZ, &size) == 0)
        (void)ioctl(session->master, TIOCSWINSZ, &size);
}

/* The outer terminal becomes raw, so that only the inner one echoes and edits. */
static bool open_terminal(struct session *session)
{
    struct termios modes;

    session->master = open("/dev/pts/ptmx", O_RDWR | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
    if (session->master < 0 || unlockpt(session->master) != 0)
        return false;
    session->slave = ioctl(session->master, TIOCGPTPEER, O_RDWR | O_NOCTTY | O_CLOEXEC);
    if (session->slave < 0 || tcgetattr(STDIN_FILENO, &modes) != 0 ||
        tcsetattr(session->slave, TCSANOW, &modes) != 0)
        return false;
    copy_size(session);
    cfmakeraw(&modes);
    return tcsetattr(STDIN_FILENO, TCSANOW, &modes) == 0;
}

int session_open(struct session *session, struct err *err)
{
    static const int served[] = {SIGCHLD, SIGHUP, SIGTERM, SIGWINCH};
    sigset_t signals;

    *session = (struct session){.master = -1, .slave = -1};
    sigemptyset(&signals);
    for (size_t i = 0; i < sizeof served / sizeof served[0]; i++)
        sigaddset(&signals, served[i]);
    session->signals = signalfd(-1, &signals, SFD_CLOEXEC);
    if (session->signals < 0 || sigprocmask(SIG_BLOCK, &signals, NULL) != 0)
        return err_errno(err, ERR_IO, errno, "watch for signals");
    if (isatty(STDIN_FILENO) && !open_terminal(session))
        return err_errno(err, ERR_IO, errno, "open a terminal in the container");
    return ERR_NONE;
}

bool session_join(const struct session *session)
{
    sigset_t none;

    sigemptyset(&none);
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || sigprocmask(SIG_SETMASK, &none, NULL) != 0)
        return false;
    if (session->slave < 0)
        return true;
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
        if (dup2(session->slave, fd) < 0)
            return false;
    return setsid() >= 0 && ioctl(STDIN_FILENO, TIOCSCTTY, 0) == 0;
}

/* False: there was nothing to show. */
static bool show_output(const struct session *session)
{
    char bytes[BLOCK_BYTES];
    ssize_t size = read(session->master, bytes, sizeof bytes);

    return size > 0 && os_write_all(STDOUT_FILENO, bytes, (size_t)size);
}

static void pass_input(const struct session *session, struct typed *typed)
{
    ssize_t size = write(session->master, typed->bytes, typed->size);

    if (size <= 0)
        return;
    typed->size -= (size_t)size;
    memmove(typed->bytes, typed->bytes + size, typed->size);
}

/* The command and its jobs get SIGHUP, as when an ssh connection ends. */
static void close_terminal(struct session *session)
{
    if (session->master < 0)
        return;
    close(session->master);
    close(session->slave);
    session->master = session->slave = -1;
}

/* Waits for the next signal, and returns it; 0: the terminal has had something to do instead. */
static int serve_once(const struct session *session, struct typed *typed)
{
    enum { SIGNALS, OUTER, INNER, WATCHED };
    bool has_room = session->master >= 0 && typed->size == 0;
    struct pollfd fds[WATCHED] = {
        [SIGNALS] = {.fd = session->signals, .events = POLLIN},
        [OUTER] = {.fd = has_room ? STDIN_FILENO : -1, .events = POLLIN},
        [INNER] = {.fd = session->master, .events = has_room ? POLLIN : POLLIN | POLLOUT}};
    struct signalfd_siginfo caught = {0};

    if (poll(fds, WATCHED, -1) <= 0)
        return 0;
    /* A new size comes before the keys that were typed after it. */
    if (fds[SIGNALS].revents != 0)
        return read(session->signals, &caught, sizeof caught) > 0 ? (int)caught.ssi_signo : 0;
    if ((fds[INNER].revents & POLLIN) != 0)
        (void)show_output(session);
    if ((fds[INNER].revents & POLLOUT) != 0)
        pass_input(session, typed);
    if (fds[OUTER].revents != 0) {
        ssize_t size = read(STDIN_FILENO, typed->bytes, sizeof typed->bytes);

        if (size <= 0)
            return SIGHUP;
        typed->size = (size_t)size;
    }
    return 0;
}

int session_serve(struct session *session, pid_t child, int *ended, struct err *err)
{
    struct typed typed = {.size = 0};
    bool is_stopping = false;
    pid_t reaped;

    while ((reaped = waitpid(child, ended, WNOHANG)) == 0) {
        int number = serve_once(session, &typed);

        if (number == SIGWINCH)
            copy_size(session);
        if ((number == SIGTERM || number == SIGHUP) && !is_stopping) {
            is_stopping = true;
            (void)kill(session->master >= 0 ? -child : 0, SIGTERM);
            close_terminal(session);
        }
    }
    if (reaped < 0)
        return err_errno(err, ERR_IO, errno, "wait for the command");
    for (int i = 0; i < LAST_BLOCKS_MAX && show_output(session); i++)
        continue;
    close_terminal(session);
    close(session->signals);
    return ERR_NONE;
}
