/* agent-data copies data folders for agentd, which starts one process for each job:
 *
 *   agent-data connect|accept STATE RUN [GROUP...]   one side of a transfer
 *   agent-data local STATE RUN [GROUP...]            both sides
 *   agent-data carry-connect|carry-accept STATE RUN  encrypts descriptor 4 for another node
 *   agent-data restore-begin|restore-end|restore-abort|export-remove STATE RUN
 *   agent-data prepare-begin|prepare-end STATE RUN
 *   agent-data verify-STEP STATE RUN      a step of a test restore (uv_copier_verify.c), when idle
 *   agent-data root-prepare|root-switch|root-sweep STATE RUN    see os_relocation.h
 *   agent-data sweep STATE RUN            removes what interrupted jobs have left
 *   agent-data purge STATE RUN            deletes the files of former current copies
 *   agent-data watch STATE RUN INSTANCE   see watch/os_watcher.h
 *   agent-data snapshot FROM NAME TO      copies a live SQLite file, for agent-software
 *
 * Descriptor 3 is the connection to the other node, and the control groups use the source. The
 * order of a carrier is its key, in hexadecimal.
 *
 * The first line of standard input is the order (request.h) or the instance to restore. A transfer
 * is cancelled by SIGTERM or the end of standard input, so it does not outlive agentd. Standard
 * output has one line for each event: "progress BYTES TOTAL", "sent", and last "done ID FILES
 * BYTES" or "failed here|there CODE MESSAGE". */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/data/copy/instant/os_sqlite.h"
#include "agent/data/copy/os_copies.h"
#include "agent/data/copy/os_current.h"
#include "agent/data/copy/os_relocation.h"
#include "agent/data/copy/transfer/os_restore.h"
#include "agent/data/copy/transfer/os_rsync.h"
#include "agent/data/copy/transfer/os_transfer.h"
#include "agent/data/copy/watch/os_watcher.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/encoding.h"
#include "proto/base/shorten.h"
#include "proto/wire/keys.h"

#define CONNECTION 3
#define CARRIED 4
#define IO_PRIORITY (2 << 13 | 7) /* ioprio_set(2): best effort, the lowest level */
#define IO_IDLE (3 << 13)
#define NICEST 19
#define OOM_SCORE "500" /* agentd's own would protect rsync at the cost of the workloads */
#define NO_RESULT "- 0 0"

/* File names in a message may contain control characters. */
static void report(const char *event, const char *text)
{
    printf("%s ", event);
    for (const char *c = text; *c != '\0'; c++)
        putchar((unsigned char)*c < ' ' || *c == 0x7f ? '?' : *c);
    putchar('\n');
    fflush(stdout);
}

static void report_nothing(const char *event, const char *text)
{
    (void)event;
    (void)text;
}

static int report_failure(bool by_peer, const struct err *err)
{
    char text[ERR_TEXT_MAX + 32];

    snprintf(text, sizeof text, "%s %d %s", by_peer ? "there" : "here", err->code, err->text);
    report("failed", text);
    return 1;
}

/* Both sides then see a lost connection, and clean up. */
static void on_cancel(int number)
{
    /* NOLINTNEXTLINE(bugprone-signal-handler,cert-sig30-c,cert-msc54-cpp): POSIX allows it */
    int saved = errno;

    (void)number;
    (void)shutdown(CONNECTION, SHUT_RDWR);
    errno = saved;
}

static void ignore_signal(int number) /* unlike SIG_IGN, rsync does not inherit it */
{
    (void)number;
}

static void cancel_with_parent(void)
{
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};

    signal(SIGTERM, on_cancel);
    signal(SIGIO, on_cancel);
    (void)fcntl(STDIN_FILENO, F_SETOWN, getpid());
    (void)fcntl(STDIN_FILENO, F_SETFL, O_ASYNC);
    if (poll(&input, 1, 0) > 0) /* it has ended already */
        on_cancel(SIGIO);
}

static int run_side(struct transfer *transfer, bool send, bool first, bool *by_peer,
                    struct err *err)
{
    int rc = relay_open(CONNECTION, transfer->order->key, first, &transfer->relay, err);

    if (rc == ERR_NONE)
        rc = send ? transfer_send(transfer, err) : transfer_receive(transfer, err);
    *by_peer = relay_peer_failed(transfer->relay);
    relay_close(transfer->relay, rc != ERR_NONE ? err : NULL);
    (void)shutdown(CONNECTION, SHUT_RDWR);
    return rc;
}

/* Starts the receiver of a local transfer, and connects both processes. Returns its pid, or -1. */
static pid_t start_receiver(struct transfer *transfer)
{
    struct err err;
    bool by_peer;
    int pair[2], own;
    pid_t pid;

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0)
        return -1;
    pid = fork();
    own = pair[pid == 0];
    close(pair[pid != 0]);
    if (own != CONNECTION && (dup3(own, CONNECTION, O_CLOEXEC) < 0 || close(own) != 0))
        _exit(1);
    if (pid != 0)
        return pid;
    transfer->report = report_nothing;
    _exit(run_side(transfer, false, false, &by_peer, &err) != ERR_NONE);
}

static int run_transfer(const char *verb, struct transfer transfer, const char *line)
{
    struct copy_order order;
    bool local = strcmp(verb, "local") == 0 || strcmp(verb, "verify-copy") == 0, by_peer = false;
    pid_t receiver = 0;
    struct err err;
    int rc = copy_order_read(line, &order, &err);

    transfer.order = &order;
    (void)fcntl(CONNECTION, F_SETFD, FD_CLOEXEC);
    if (rc == ERR_NONE)
        rc = keys_start(&err);
    if (rc == ERR_NONE && local && (receiver = start_receiver(&transfer)) < 0)
        rc = err_errno(&err, ERR_IO, errno, "start a process");
    if (rc != ERR_NONE)
        return report_failure(false, &err);
    cancel_with_parent();
    rc = run_side(&transfer, local || order.send, strcmp(verb, "accept") != 0, &by_peer, &err);
    if (receiver > 0)
        (void)waitpid(receiver, NULL, 0);
    return rc == ERR_NONE ? 0 : report_failure(by_peer, &err);
}

/* Otherwise the other node would go on sending to a program that has ended. */
static int check_carried(void *context, char *progress, size_t size, struct err *err)
{
    struct pollfd carried = {.fd = CARRIED};

    (void)context;
    (void)size;
    progress[0] = '\0';
    return poll(&carried, 1, 0) > 0 ? err_set(err, ERR_BUSY, "its program has ended") : ERR_NONE;
}

static int run_carrier(bool first, const char *line)
{
    struct relay_session session = {CARRIED, CARRIED, -1, .watched = -1, .tick = check_carried};
    struct relay *relay = NULL;
    uint8_t key[COPY_KEY];
    struct err err;
    int rc = keys_start(&err);

    if (strlen(line) != 2 * sizeof key || line[strspn(line, "0123456789abcdef")] != '\0')
        return report_failure(false, &(struct err){ERR_INVALID, "it has no key"});
    for (size_t i = 0; i < sizeof key; i++)
        key[i] = (uint8_t)(hex_digit(line[2 * i]) << 4 | hex_digit(line[2 * i + 1]));
    cancel_with_parent();
    if (rc == ERR_NONE)
        rc = relay_open(CONNECTION, key, first, &relay, &err);
    if (rc == ERR_NONE)
        rc = relay_run(relay, &session, &err);
    relay_close(relay, NULL);
    return rc == ERR_NONE ? 0 : report_failure(false, &err);
}

static void lower_priority(bool is_idle)
{
    (void)syscall(SYS_ioprio_set, 1, 0, is_idle ? IO_IDLE : IO_PRIORITY);
    if (is_idle)
        (void)setpriority(PRIO_PROCESS, 0, NICEST);
    (void)os_file_set(AT_FDCWD, "/proc/self/oom_score_adj", OOM_SCORE);
}

static int print_usage(void)
{
    fputs("agent-data is started by agentd. See agentctl data.\n", stderr);
    return 2;
}

/* @line is "NAME", or with a verdict "NAME FOLDER TIME COPY PROBLEM". */
static int end_verification(const char *state_dir, const char *line, struct err *err)
{
    char name[INSTANCE_MAX] = "", folder[COPY_ID_TEXT];
    struct copy_verdict verdict;
    uint64_t time;

    (void)copy_read_word(&line, name, sizeof name);
    os_verify_end(state_dir, name);
    if (!copy_read_word(&line, folder, sizeof folder) || !copy_read_number(&line, &time) ||
        !copy_read_word(&line, verdict.id, sizeof verdict.id))
        return ERR_NONE;
    verdict.time = (int64_t)time;
    shorten_line(verdict.problem, sizeof verdict.problem, line);
    return os_copies_set_verdict(state_dir, name, folder, &verdict, err);
}

static void sweep(const char *state_dir, const char *run_dir)
{
    os_copies_sweep(state_dir);
    os_current_sweep(state_dir);
    os_current_purge(state_dir);
    os_copies_sweep(run_dir); /* it has snapshots */
}

static int run_job(const char *verb, const char *state_dir, const char *run_dir,
                   const char *const *groups, const char *line)
{
    struct err err;
    int rc = ERR_NONE;

    if (strcmp(verb, "connect") == 0 || strcmp(verb, "accept") == 0 || strcmp(verb, "local") == 0 ||
        strcmp(verb, "verify-copy") == 0)
        return run_transfer(verb,
                            (struct transfer){state_dir, run_dir, .connection = CONNECTION,
                                              .groups = groups, .report = report},
                            line);
    if (text_starts_with(verb, "carry-"))
        return run_carrier(strcmp(verb, "carry-connect") == 0, line);
    if (strcmp(verb, "restore-begin") == 0)
        rc = os_restore_begin(state_dir, line, false, true, &err);
    else if (strcmp(verb, "restore-end") == 0 || strcmp(verb, "restore-abort") == 0)
        rc = os_restore_end(state_dir, line, strcmp(verb, "restore-end") == 0, &err);
    else if (strcmp(verb, "prepare-begin") == 0)
        rc = os_prepare_begin(state_dir, line, &err);
    else if (strcmp(verb, "prepare-end") == 0)
        rc = os_prepare_end(state_dir, line, &err);
    else if (strcmp(verb, "export-remove") == 0)
        rc = os_export_remove(state_dir, line, &err);
    else if (strcmp(verb, "verify-files") == 0 || strcmp(verb, "verify-dump") == 0)
        rc = os_restore_begin(state_dir, line, true, strcmp(verb, "verify-dump") == 0, &err);
    else if (strcmp(verb, "verify-check") == 0 || strcmp(verb, "verify-restored") == 0)
        rc = os_verify_check(state_dir, line, strcmp(verb, "verify-restored") == 0, &err);
    else if (strcmp(verb, "verify-end") == 0)
        rc = end_verification(state_dir, line, &err);
    else if (strcmp(verb, "root-prepare") == 0)
        rc = os_relocation_prepare(state_dir, run_dir, line, &err);
    else if (strcmp(verb, "root-switch") == 0)
        rc = os_relocation_switch(state_dir, run_dir, line, &err);
    else if (strcmp(verb, "root-sweep") == 0)
        os_relocation_sweep(state_dir, run_dir);
    else if (strcmp(verb, "sweep") == 0)
        sweep(state_dir, run_dir);
    else if (strcmp(verb, "purge") == 0)
        os_current_purge(state_dir);
    else
        return print_usage();
    if (rc != ERR_NONE)
        return report_failure(false, &err);
    report("done", NO_RESULT);
    return 0;
}

static int run_snapshot(const char *from, const char *name, const char *to)
{
    struct tree_entry entry = {
        .dir = open(from, O_RDONLY | O_DIRECTORY | O_CLOEXEC), .name = name, .path = name};
    uint64_t budget = UINT64_MAX;
    bool made = false;
    struct err err;

    if (entry.dir < 0 || os_fstatat(entry.dir, name, &entry.stat, AT_SYMLINK_NOFOLLOW) != 0)
        err_errno(&err, ERR_IO, errno, "open %s/%s", from, name);
    else if (os_sqlite_snapshot(&entry, to, NULL, &budget, &made, &err) == ERR_NONE && !made)
        err_set(&err, ERR_INVALID, "%s/%s is not an SQLite database", from, name);
    if (entry.dir >= 0)
        close(entry.dir);
    if (!made)
        fprintf(stderr, "%s\n", err.text);
    return made ? 0 : 1;
}

static int run_watcher(const char *state_dir, const char *run_dir, const char *instance)
{
    if (!data_instance_valid(instance))
        return print_usage();
    (void)prctl(PR_SET_NAME, "agent-watch"); /* so that ps tells it from a transfer */
    lower_priority(false);
    os_watcher_run(state_dir, run_dir, instance);
    return 0;
}

int main(int argc, char **argv)
{
    char line[COPY_LINE_MAX + 1], state_dir[PATH_MAX], run_dir[PATH_MAX];
    struct err err;

    if (argc > 1 && strcmp(argv[1], "rsh") == 0)
        return rsync_shell();
    if (argc == 5 && strcmp(argv[1], "snapshot") == 0)
        return run_snapshot(argv[2], argv[3], argv[4]);
    if (argc == 5 && strcmp(argv[1], "watch") == 0)
        return run_watcher(argv[2], argv[3], argv[4]);
    if (argc < 4 || fgets(line, sizeof line, stdin) == NULL)
        return print_usage();
    line[strcspn(line, "\n")] = '\0';
    signal(SIGPIPE, ignore_signal);
    lower_priority(strncmp(argv[1], "verify-", strlen("verify-")) == 0);
    if (realpath(argv[2], state_dir) == NULL || realpath(argv[3], run_dir) == NULL) {
        err_errno(&err, ERR_IO, errno, "open %s and %s", argv[2], argv[3]);
        return report_failure(false, &err);
    }
    return run_job(argv[1], state_dir, run_dir, (const char *const *)argv + 4, line);
}
