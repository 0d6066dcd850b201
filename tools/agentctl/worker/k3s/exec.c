/* Runs a command in a pod without losing any of its input or output.
 *
 * kubectl exec can exit with 0 after it has lost the end of a stream. containerd drops input when
 * standard input is closed (containerd issue 12734), and output is dropped when the process exits
 * (Kubernetes issue 124571). So neither stream relies on its end of file. The input has a known
 * size. After the command has succeeded, the pod prints a random marker and waits. Standard input
 * is closed only when the marker has arrived, and a run without the marker has failed.
 *
 * A child process serves both streams through FIFOs while this one waits for kubectl. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "proto/base/encoding.h"
#include "proto/wire/keys.h"
#include "tools/agentctl/worker/k3s/job.h"

#define BLOCK_BYTES 32768
#define RANDOM_BYTES 18
#define MARKER_PREFIX "covey-end-" /* so that the script's arguments do not contain the marker */

/* $0 is the command, $1 the marker's random part and $2 the size of the input. A pipeline hides a
 * failure of head, so that ends the shell. 141 is SIGPIPE: the command needs no more input. */
#define THEN_CONFIRM " && printf " MARKER_PREFIX "%s \"$1\" && cat >/dev/null"
static const char with_output[] = "sh -c \"$0\" </dev/null" THEN_CONFIRM;
static const char with_input[] =
    "{ head -c \"$2\" || [ $? = 141 ] || kill $$; } | sh -c \"$0\" >/dev/null" THEN_CONFIRM;

struct streams {
    char to_pod[PATH_MAX], from_pod[PATH_MAX]; /* the FIFOs */
    int input, output;                         /* the files; /dev/null if there is none */
    char input_size[24];
    char marker[sizeof MARKER_PREFIX + BASE64_TEXT(RANDOM_BYTES)];
};

/* ---- the child; its functions return 0 or an errno value, EPIPE if a stream ends early ---- */

static int copy_input(int from, int to)
{
    char block[BLOCK_BYTES];
    ssize_t n;

    while ((n = os_read_all(from, block, sizeof block)) > 0)
        if (!os_write_all(to, block, (size_t)n))
            return errno;
    return n < 0 ? errno : 0;
}

/* Holds back the last bytes of each read, which may be the beginning of the marker. */
static int copy_until_marker(int from, int to, const char *marker)
{
    char block[BLOCK_BYTES];
    size_t len = strlen(marker), held = 0;

    for (;;) {
        ssize_t n = read(from, block + held, sizeof block - held);
        const char *end;
        size_t done;

        if (n <= 0)
            return n < 0 ? errno : EPIPE;
        held += (size_t)n;
        end = memmem(block, held, marker, len);
        done = end != NULL ? (size_t)(end - block) : held > len ? held - len : 0;
        if (!os_write_all(to, block, done))
            return errno;
        if (end != NULL)
            return 0;
        held -= done;
        memmove(block, block + done, held);
    }
}

/* Opens the FIFOs in the same order as kubectl_run. They stay open until the child exits. */
static int serve_streams(const struct streams *streams)
{
    int from_pod = open(streams->from_pod, O_RDONLY | O_CLOEXEC);
    int to_pod = from_pod >= 0 ? open(streams->to_pod, O_WRONLY | O_CLOEXEC) : -1;
    int failure = to_pod >= 0 ? copy_input(streams->input, to_pod) : errno;

    return failure != 0 ? failure : copy_until_marker(from_pod, streams->output, streams->marker);
}

/* ---- the job ---- */

static int make_fifo(const struct job *job, const char *name, char path[PATH_MAX], struct err *err)
{
    int rc = os_path_format(path, err, "%s/k3s-data.%s", job->run_dir, name);

    if (rc != ERR_NONE)
        return rc;
    (void)unlink(path); /* of a job that was killed */
    return mkfifo(path, 0600) == 0 ? ERR_NONE : err_errno(err, ERR_IO, errno, "create %s", path);
}

static int open_streams(const struct job *job, const struct exec_call *call,
                        struct streams *streams, struct err *err)
{
    const char *input = call->input != NULL ? call->input : "/dev/null";
    const char *output = call->output != NULL ? call->output : "/dev/null";
    uint8_t random[RANDOM_BYTES];
    struct stat status;
    int rc;

    keys_random(random, sizeof random);
    base64_encode(BASE64_URL, random, sizeof random, stpcpy(streams->marker, MARKER_PREFIX));
    streams->input = open(input, O_RDONLY | O_CLOEXEC);
    if (streams->input < 0 || os_fstat(streams->input, &status) != 0)
        return err_errno(err, ERR_IO, errno, "open %s", input);
    snprintf(streams->input_size, sizeof streams->input_size, "%lld", (long long)status.st_size);
    streams->output = open(output, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (streams->output < 0)
        return err_errno(err, ERR_IO, errno, "create %s", output);
    rc = make_fifo(job, "stdin", streams->to_pod, err);
    return rc == ERR_NONE ? make_fifo(job, "stdout", streams->from_pod, err) : rc;
}

static int run_with_streams(struct job *job, const struct kubectl_call *exec,
                            const struct streams *streams, struct err *err)
{
    pid_t parent = getpid(), child = fork();
    int rc, status, failure;

    if (child < 0)
        return err_errno(err, ERR_IO, errno, "start a process");
    if (child == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        _exit(getppid() == parent ? serve_streams(streams) : EPIPE);
    }
    rc = kubectl_run(job, exec, NULL, err);
    if (rc != ERR_NONE) /* kubectl may not have opened the FIFOs */
        (void)kill(child, SIGKILL);
    failure =
        waitpid(child, &status, 0) == child && WIFEXITED(status) ? WEXITSTATUS(status) : EPIPE;
    if (failure != 0 && failure != EPIPE)
        return err_errno(err, ERR_IO, failure, "copy the dump");
    if (failure != 0 && rc == ERR_NONE)
        return err_set(err, ERR_TRUNCATED,
                       "the dump was cut off on its way to or from the pod. Try again");
    return rc;
}

int exec_run(struct job *job, const char *space, const char *pod, const struct exec_call *call,
             struct err *err)
{
    struct streams streams = {.input = -1, .output = -1};
    const struct kubectl_call exec = {
        .words = {"exec", "--stdin", "--quiet", "-n", space, pod, "--", "sh", "-c",
                  call->input != NULL ? with_input : with_output, call->command,
                  streams.marker + strlen(MARKER_PREFIX), streams.input_size},
        .input = streams.to_pod,
        .output = streams.from_pod,
        .timeout_ms = JOB_LONG_MS};
    int rc = open_streams(job, call, &streams, err);

    if (rc == ERR_NONE)
        rc = run_with_streams(job, &exec, &streams, err);
    if (streams.input >= 0)
        close(streams.input);
    if (streams.output >= 0)
        close(streams.output);
    (void)unlink(streams.to_pod);
    (void)unlink(streams.from_pod);
    return rc;
}
