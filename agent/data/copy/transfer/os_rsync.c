#include "agent/data/copy/transfer/os_rsync.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/supervisor/overlay/os_layer.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"

#define EXTRA_FD 3 /* of rsync's client: the socket for rsync_shell */
#define FDS 4
#define ARGS_MAX 36
#define EXIT_NO_RSYNC 127
#define EXIT_PARTIAL 23
#define EXIT_VANISHED 24

/* Starts rsync with @fds as its descriptors 0 to 3. Returns its pid, or -1. */
static pid_t start_rsync(const char *const *argv, const char *variable, const int fds[FDS])
{
    const char *env[] = {"PATH=" CHILD_PATH, "LC_ALL=C", variable, NULL};
    pid_t pid = fork();
    int moved[FDS];

    if (pid != 0)
        return pid;
    (void)prctl(PR_SET_PDEATHSIG, SIGTERM);
    for (int i = 0; i < FDS; i++)
        moved[i] = fcntl(fds[i], F_DUPFD_CLOEXEC, FDS);
    for (int i = 0; i < FDS; i++)
        if (dup2(moved[i], i) != i)
            _exit(1);
    environ = (char **)env;
    execvp(argv[0], (char *const *)argv);
    _exit(EXIT_NO_RSYNC);
}

/* Returns the exit status. With @stop, rsync is not waited for to finish its work. */
static int end_rsync(pid_t pid, bool stop)
{
    int status = 0;

    if (stop)
        (void)kill(pid, SIGTERM);
    while (waitpid(pid, &status, 0) < 0)
        if (errno != EINTR)
            return 1;
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

static int no_rsync(struct err *err)
{
    return err_set(err, ERR_NOTFOUND, "rsync is not installed: apt-get install rsync");
}

/* Returns a file in memory with these bytes, positioned at its start, or -1. */
static int memory_file(const void *bytes, size_t size)
{
    int fd = memfd_create("agent-data", MFD_CLOEXEC);

    if (fd >= 0 && (!os_write_all(fd, bytes, size) || lseek(fd, 0, SEEK_SET) != 0)) {
        close(fd);
        return -1;
    }
    return fd;
}

static void close_all(const int *fds, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (fds[i] >= 0)
            close(fds[i]);
}

/* ---- the sender ---- */

/* Writes the patterns of overlay_matches as rsync reads them. */
static void put_caches(struct text *text, const char *layer, const char *patterns)
{
    for (const char *at = patterns; *at != '\0'; at += strspn(at, " ")) {
        int length = (int)strcspn(at, " ");

        text_put(text, " /%s%s%.*s", layer, at[0] == '/' ? "" : "/", length, at);
        if (memchr(at, '/', (size_t)length) == NULL)
            text_put(text, " /%s/**/%.*s", layer, length, at);
        at += length;
    }
}

/* With numeric ids and no reverse lookup, rsync loads no NSS library from inside the chroot. */
static int write_configuration(const char *path, const struct rsync_serve *serve, struct err *err)
{
    struct text text = {0};
    int rc;

    text_put(&text,
             "log file = /dev/null\nreverse lookup = no\nforward lookup = no\n"
             "[data]\npath = %%COVEY_SOURCE%%\nread only = yes\nnumeric ids = yes\n"
             "munge symlinks = %s\n%sexclude =",
             serve->is_copy ? "yes" : "no",
             geteuid() == 0 ? "use chroot = yes\nuid = 0\ngid = 0\n" : "use chroot = no\n");
    for (size_t i = 0; i < OVERLAY_LAYERS; i++) {
        char of_containers[sizeof OVERLAY_CONTAINERS "/*/" OVERLAY_SECOND];

        snprintf(of_containers, sizeof of_containers, OVERLAY_CONTAINERS "/*/%s",
                 overlay_layer_name(i));
        put_caches(&text, overlay_layer_name(i), serve->caches->patterns[i]);
        put_caches(&text, of_containers, serve->caches->of_containers);
    }
    text_put(&text, "\n");
    rc = text.failed
             ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
             : os_file_replace(AT_FDCWD, path, text.data, text.size, 0600, OS_VOLATILE, err);
    text_free(&text);
    return rc;
}

static int run_daemon(struct relay *relay, const struct rsync_serve *serve, const char *option,
                      struct err *err)
{
    const char *const argv[] = {"rsync", "--server", "--daemon", option, ".", NULL};
    struct relay_session session = {
        .watched = -1, .progress = serve->progress, .context = serve->context};
    char variable[PATH_MAX + 16];
    int pair[2] = {-1, -1};
    pid_t pid = -1;
    int rc;

    snprintf(variable, sizeof variable, "COVEY_SOURCE=%s", serve->source);
    session.errors = memory_file("", 0);
    if (session.errors >= 0 && socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) == 0)
        pid =
            start_rsync(argv, variable, (int[]){pair[1], pair[1], session.errors, session.errors});
    rc = pid < 0 ? err_errno(err, ERR_IO, errno, "start rsync") : ERR_NONE;
    close_all(pair + 1, 1);
    session.from = session.to = pair[0];
    if (rc == ERR_NONE)
        rc = relay_run(relay, &session, err);
    close_all((int[]){pair[0], session.errors}, 2);
    /* The client's exit status covers the daemon's other errors. */
    if (pid > 0 && end_rsync(pid, rc != ERR_NONE) == EXIT_NO_RSYNC)
        return no_rsync(err);
    return rc;
}

int rsync_serve(struct relay *relay, const struct rsync_serve *serve, struct err *err)
{
    char option[PATH_MAX];
    const char *path = option + strlen("--config=");
    int rc =
        os_path_format(option, err, "--config=%s/rsyncd-%ld.conf", serve->run_dir, (long)getpid());

    if (rc == ERR_NONE)
        rc = write_configuration(path, serve, err);
    if (rc != ERR_NONE)
        return rc;
    rc = run_daemon(relay, serve, option, err);
    (void)unlink(path);
    return rc;
}

/* ---- the receiver ---- */

union descriptors {
    struct cmsghdr header;
    char bytes[CMSG_SPACE(2 * sizeof(int))];
};

int rsync_shell(void)
{
    const int fds[2] = {STDIN_FILENO, STDOUT_FILENO};
    union descriptors control = {0};
    struct iovec byte = {.iov_base = (char[]){0}, .iov_len = 1};
    struct msghdr message = {.msg_iov = &byte,
                             .msg_iovlen = 1,
                             .msg_control = &control,
                             .msg_controllen = sizeof control};

    control.header.cmsg_level = SOL_SOCKET;
    control.header.cmsg_type = SCM_RIGHTS;
    control.header.cmsg_len = CMSG_LEN(sizeof fds);
    memcpy(CMSG_DATA(&control.header), fds, sizeof fds);
    return sendmsg(EXTRA_FD, &message, 0) == 1 ? 0 : 1;
}

/* Receives what rsync_shell sends. False: rsync has ended without starting it. */
static bool take_connection(int socket, struct relay_session *session)
{
    union descriptors control = {0};
    struct iovec byte = {.iov_base = (char[]){0}, .iov_len = 1};
    struct msghdr message = {.msg_iov = &byte,
                             .msg_iovlen = 1,
                             .msg_control = &control,
                             .msg_controllen = sizeof control};
    int fds[2];

    if (recvmsg(socket, &message, MSG_CMSG_CLOEXEC) != 1 ||
        control.header.cmsg_len != CMSG_LEN(sizeof fds))
        return false;
    memcpy(fds, CMSG_DATA(&control.header), sizeof fds);
    session->from = fds[0];
    session->to = fds[1];
    return true;
}

static void put_path(struct text *rules, const char *path, size_t len, bool has_wildcard)
{
    for (size_t i = 0; i < len;
         i++) /* a backslash is an escape only in a pattern with a wildcard */
        has_wildcard = has_wildcard || strchr("*?[", path[i]) != NULL;
    text_append(rules, "/", 1);
    for (const char *c = path; c < path + len; c++) {
        if (has_wildcard && strchr("*?[\\", *c) != NULL)
            text_append(rules, "\\", 1);
        text_append(rules, c, 1);
    }
}

static void put_rule(struct text *rules, const char *rule, const char *path, const char *suffix)
{
    text_put(rules, "%s ", rule);
    put_path(rules, path, strlen(path), false);
    text_append(rules, suffix, strlen(suffix) + 1);
}

/* The rule is perishable: it does not keep a directory that has gone, or has become a file. */
void rsync_exclude(struct text *excludes, const char *path, const char *suffix)
{
    put_rule(excludes, "-p", path, suffix);
}

/* For a/b, the rules include /a, exclude its siblings, include /a/b and exclude its siblings.
 * A SQLite database is incomplete without its logs, so those are included too. */
void rsync_exclude_others(struct text *excludes, const char *path)
{
    static const char *const logs[] = {"-wal", "-journal"};

    for (size_t i = 0; path[0] != '\0' && i < sizeof logs / sizeof logs[0]; i++)
        put_rule(excludes, "+", path, logs[i]);
    for (size_t start = 0, end; start < strlen(path); start = end + 1) {
        end = start + strcspn(path + start, "/");
        text_put(excludes, "+ ");
        put_path(excludes, path, end, false);
        text_append(excludes, "", 1);
        text_put(excludes, "- ");
        put_path(excludes, path, start, true);
        text_append(excludes, "*", sizeof "*");
    }
}

void rsync_keep_parents(struct text *excludes, const struct text *paths)
{
    for (size_t at = 0; at < paths->size; at += strlen(paths->data + at) + 1) {
        const char *path = paths->data + at;

        for (const char *end = strchr(path, '/'); end != NULL; end = strchr(end + 1, '/')) {
            text_put(excludes, "+ ");
            put_path(excludes, path, (size_t)(end - path), false);
            text_append(excludes, "", 1);
        }
    }
    text_append(excludes, "- *", sizeof "- *");
}

struct client {
    const struct rsync_fetch *fetch;
    int output;      /* rsync's standard output */
    uint64_t before; /* bytes of earlier sessions */
    uint64_t bytes;
    char shell[48], link[PATH_MAX + 16], rate[48], block[32];
    const char *argv[ARGS_MAX];
};

/* Devices are left out, and so are the setuid and setgid bits of files, because root writes the
 * copy. Of the extended attributes, only the users' are kept: the others grant privileges or name
 * user ids. */
static void build_arguments(struct client *c)
{
    static const char *const fixed[] = {"rsync",
                                        "--archive",
                                        "--no-devices",
                                        "--hard-links",
                                        "--xattrs",
                                        "--filter=+x user.*",
                                        "--filter=-x *",
                                        "--numeric-ids",
                                        "--chmod=u-s,Fg-s",
                                        "--modify-window=-1",
                                        "--compress",
                                        "--compress-level=1",
                                        "--timeout=900",
                                        "--info=progress2",
                                        "--no-human-readable",
                                        "--from0"};
    const struct rsync_fetch *fetch = c->fetch;
    size_t n = sizeof fixed / sizeof fixed[0];

    memcpy(c->argv, fixed, sizeof fixed);
    snprintf(c->shell, sizeof c->shell, "--rsh=/proc/%ld/exe rsh", (long)getpid());
    c->argv[n++] = c->shell;
    c->argv[n++] = fetch->only != NULL ? "--files-from=-" : "--filter=merge -";
    if (fetch->only != NULL) {
        c->argv[n++] = "--ignore-missing-args";
        /* Else rsync compares each name with each of the list. Without one, it takes any name. */
        c->argv[n++] = "--trust-sender";
    }
    if (fetch->previous != NULL) {
        snprintf(c->link, sizeof c->link, "--link-dest=%s", fetch->previous);
        c->argv[n++] = c->link;
    }
    if (fetch->previous == NULL && fetch->twin != NULL) {
        snprintf(c->link, sizeof c->link, "--copy-dest=%s", fetch->twin);
        c->argv[n++] = c->link;
    }
    c->argv[n++] = fetch->keeps_others ? "--force" : "--delete";
    if (fetch->in_place)
        c->argv[n++] = "--inplace";
    /* In place, rsync punches a hole for each run of zeros, which rewrites most pages of SQLite. */
    if (!fetch->in_place || fetch->has_holes)
        c->argv[n++] = "--sparse";
    if (fetch->block_bytes > 0) {
        snprintf(c->block, sizeof c->block, "--block-size=%" PRIu32, fetch->block_bytes);
        c->argv[n++] = c->block;
    }
    if (fetch->max_rate > 0) {
        snprintf(c->rate, sizeof c->rate, "--bwlimit=%" PRIu64, (fetch->max_rate + 1023) / 1024);
        c->argv[n++] = c->rate;
    }
    if (fetch->is_copy)
        c->argv[n++] = "--munge-links";
    if (fetch->by_checksum)
        c->argv[n++] = "--checksum";
    c->argv[n++] = "peer::data/";
    c->argv[n] = fetch->target;
}

/* Each report of --info=progress2 is a carriage return, the bytes so far, and a percentage. */
static bool read_progress(void *context)
{
    struct client *c = context;
    char text[4096];
    ssize_t n = read(c->output, text, sizeof text - 1);

    if (n <= 0)
        return n < 0 && errno == EINTR;
    text[n] = '\0';
    for (const char *at = strchr(text, '\r'); at != NULL; at = strchr(at + 1, '\r')) {
        char *end;
        uint64_t bytes = strtoull(at + 1, &end, 10);
        if (*end == ' ' && bytes > c->bytes)
            c->bytes = bytes;
    }
    return true;
}

static int on_tick(void *context, char *progress, size_t size, struct err *err)
{
    const struct client *c = context;

    snprintf(progress, size, "%" PRIu64, c->before + c->bytes);
    return c->fetch->tick(c->fetch->context, c->before + c->bytes, err);
}

static int explain_status(int status, const struct relay_session *session, struct err *err)
{
    char text[CHILD_ERRORS_MAX];
    ssize_t n = pread(session->errors, text, sizeof text - 1, 0);
    const char *line;

    if (status == EXIT_NO_RSYNC)
        return no_rsync(err);
    text[n > 0 ? n : 0] = '\0';
    if (strstr(text, "No space left") != NULL || strstr(text, "quota exceeded") != NULL)
        return err_set(err, ERR_NOSPACE, "the disk is full");
    line = strstr(text, "rsync: ["); /* the cause; warnings may come first, and a summary follows */
    if (line == NULL)
        line = strstr(session->peer_errors, "rsync: [");
    if (line == NULL)
        line = session->peer_errors[0] != '\0' ? session->peer_errors : text;
    return err_set(err, ERR_IO, "%.*s (exit code %d)", (int)strcspn(line, "\n"), line, status);
}

static int run_client(struct relay *relay, struct client *c, pid_t pid, int shell, int errors,
                      struct err *err)
{
    struct relay_session session = {.from = -1,
                                    .to = -1,
                                    .errors = errors,
                                    .watched = c->output,
                                    .readable = read_progress,
                                    .tick = on_tick,
                                    .context = c};
    bool connected = take_connection(shell, &session);
    int rc = connected ? relay_run(relay, &session, err) : ERR_NONE;
    int status;

    close_all((int[]){session.from, session.to}, 2);
    if (rc != ERR_NONE)
        (void)kill(pid, SIGTERM);
    while (read_progress(c)) /* until all of rsync's processes have stopped writing to the target */
        continue;
    status = end_rsync(pid, false);
    if (rc != ERR_NONE)
        return rc;
    if (connected && (status == 0 || (status == EXIT_VANISHED && c->fetch->may_vanish)))
        return ERR_NONE;
    rc = explain_status(status, &session, err);
    /* If a name vanishes or gets another type at the wrong moment, rsync reports that as any other
     * error, and deletes nothing more in the target. Only a failing disk is not read again. */
    if (rc == ERR_IO && status == EXIT_PARTIAL && c->fetch->may_vanish &&
        strstr(err->text, "Input/output error") == NULL)
        rc = err->code = ERR_BUSY;
    return rc;
}

int rsync_fetch(struct relay *relay, const struct rsync_fetch *fetch, uint64_t *bytes,
                struct err *err)
{
    struct client c = {.fetch = fetch, .before = *bytes};
    const struct text *list = fetch->only != NULL ? fetch->only : fetch->excludes;
    int input = list != NULL ? memory_file(list->data, list->size) : memory_file("", 0);
    int errors = memory_file("", 0);
    int output[2] = {-1, -1}, shell[2] = {-1, -1};
    pid_t pid = -1;
    int rc;

    build_arguments(&c);
    if (input >= 0 && errors >= 0 && pipe2(output, O_CLOEXEC) == 0 &&
        socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, shell) == 0)
        pid = start_rsync(c.argv, NULL, (int[]){input, output[1], errors, shell[1]});
    rc = pid < 0 ? err_errno(err, ERR_IO, errno, "start rsync") : ERR_NONE;
    close_all((int[]){input, output[1], shell[1]}, 3);
    c.output = output[0];
    if (rc == ERR_NONE)
        rc = run_client(relay, &c, pid, shell[0], errors, err);
    close_all((int[]){errors, output[0], shell[0]}, 3);
    *bytes += c.bytes;
    return rc;
}
