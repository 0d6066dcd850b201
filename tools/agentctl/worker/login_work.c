/* The job that runs a command of the page. It is the ssh login, with a device in place of the key,
 * and with one output for results and messages, unless the result is data such as a file. */
#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "tools/agentctl/lib/jobs/work.h"
#include "tools/agentctl/lib/limited_key.h"
#include "tools/agentctl/login/os_login.h"

#define CHUNK 4096
#define AUTHOR_MAX 128
#define LEFT_OUT "[Earlier output is left out.]\n"

struct login_order {
    struct access_key key;
    char *words[LOGIN_WORDS_MAX];
    int count;
    const char *input;
    int is_upload, is_download; /* JOBS_SOCKET_FD is its input, or its output */
    int prints_data;
    char author[AUTHOR_MAX];
};

static bool read_order(json_t *json, struct login_order *order)
{
    const char *app, *device, *id;
    json_t *words;
    int granted;

    if (json_unpack(json, "{s:o, s:s, s:s, s:i, s:s, s:s}", "words", &words, "input", &order->input,
                    "onlyApp", &app, "granted", &granted, "device", &device, "id", &id) != 0 ||
        json_array_size(words) >= LOGIN_WORDS_MAX)
        return false;
    if (json_unpack(json, "{s:b, s:b, s:b}", "isUpload", &order->is_upload, "isDownload",
                    &order->is_download, "printsData", &order->prints_data) != 0)
        return false;
    snprintf(order->key.app, sizeof order->key.app, "%s", app);
    order->key.granted = (unsigned)granted;
    snprintf(order->author, sizeof order->author, "%s <%s@page.invalid>", device, id);
    for (size_t i = 0; i < json_array_size(words); i++) {
        order->words[order->count] = (char *)json_string_value(json_array_get(words, i));
        if (order->words[order->count++] == NULL)
            return false;
    }
    return order->count > 0;
}

/* Gives this process what sshd gives a login. False: see errno. */
static bool begin_session(const struct login_order *order, int output)
{
    const struct passwd *user = getpwuid(geteuid());
    int input = memfd_create("input", MFD_CLOEXEC);

    if (dup2(order->is_download ? JOBS_SOCKET_FD : output, STDOUT_FILENO) < 0 ||
        dup2(order->prints_data ? JOBS_MESSAGES_FD : output, STDERR_FILENO) < 0)
        return false;
    if (input < 0 || !os_write_all(input, order->input, strlen(order->input)) ||
        lseek(input, 0, SEEK_SET) != 0 ||
        dup2(order->is_upload ? JOBS_SOCKET_FD : input, STDIN_FILENO) < 0)
        return false;
    if (user == NULL || setenv("HOME", user->pw_dir, 1) != 0 || chdir(user->pw_dir) != 0)
        return false;
    return setenv(DEVICE_VARIABLE, order->author, 1) == 0 &&
           (order->key.app[0] == '\0' || setenv(LIMITED_KEY_VARIABLE, order->key.app, 1) == 0);
}

/* The file is in memory, and a command's result is at the end of what it prints. */
static void keep_output(int from)
{
    char chunk[CHUNK];
    size_t kept = 0;

    for (ssize_t size; (size = read(from, chunk, sizeof chunk)) != 0;) {
        if (size < 0 && errno == EINTR)
            continue;
        if (size < 0)
            return;
        if (kept + (size_t)size > JOBS_COMMAND_OUTPUT_MAX && ftruncate(JOBS_OUTPUT_FD, 0) == 0 &&
            lseek(JOBS_OUTPUT_FD, 0, SEEK_SET) == 0) {
            (void)os_write_all(JOBS_OUTPUT_FD, LEFT_OUT, strlen(LEFT_OUT));
            kept = strlen(LEFT_OUT);
        }
        for (char *zero = chunk; (zero = memchr(zero, 0, (size_t)(chunk + size - zero))) != NULL;)
            *zero = '?';
        (void)os_write_all(JOBS_OUTPUT_FD, chunk, (size_t)size);
        kept += (size_t)size;
    }
}

/* Keeps all, byte for byte. */
static int keep_data(int from, struct err *err)
{
    struct text data = {0};
    int rc = os_fd_read(from, "the result", (size_t)JOBS_COMMAND_DATA_MIB << 20, &data, err);

    if (rc == ERR_LIMIT)
        err_set(err, rc, "The page takes at most %d MiB. Run this command over ssh instead.",
                JOBS_COMMAND_DATA_MIB);
    else if (rc == ERR_NONE && !os_write_all(JOBS_OUTPUT_FD, data.data, data.size))
        rc = err_errno(err, ERR_IO, errno, "keep the result");
    text_free(&data);
    return rc;
}

int login_work(const struct context *context, const char *id, json_t *order)
{
    struct login_order login = {0};
    int pipe_ends[2], status;
    struct err err;
    pid_t command;

    (void)id;
    if (!read_order(order, &login))
        return usage(JOBS_COMMAND, "needs a command and a device");
    if (pipe2(pipe_ends, O_CLOEXEC) != 0 || (command = fork()) < 0)
        return job_report_end(err_errno(&err, ERR_IO, errno, "start the command"), &err);
    if (command == 0 && !begin_session(&login, pipe_ends[1]))
        return fail_with(ERR_IO, "the command cannot be started: %s", strerror(errno));
    if (command == 0)
        return login_serve(context, &login.key, login.count, login.words);
    close(pipe_ends[1]);
    if (!login.prints_data) {
        keep_output(pipe_ends[0]);
    } else if (keep_data(pipe_ends[0], &err) != ERR_NONE) {
        (void)kill(command, SIGTERM);
        return job_report_end(err.code, &err);
    }
    close(pipe_ends[0]);
    if (waitpid(command, &status, 0) == command && WIFEXITED(status))
        return WEXITSTATUS(status);
    return job_report_end(err_set(&err, ERR_IO, "The command was killed before its end."), &err);
}
