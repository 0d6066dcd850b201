/* --host: runs a command against another machine, over ssh with the user's own login. Most commands
 * run locally, with local files, and reach the remote agent through a tunnel to its socket.
 * Commands about the machine itself run there. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "tools/agentctl/data/restore/restore.h"
#include "tools/agentctl/lib/agentctl.h"
#include "tools/agentctl/nodes/backup_file.h"
#include "tools/agentctl/repository/files/secret_file.h"

#define SSH_ARGS_MAX 32
#define FOLDER_MAX 64

/* Runs agentctl as root if sudo needs no password or there is a terminal to type one. */
static const char sudo_script[] =
    "[ \"$(id -u)\" = 0 ] && exec agentctl \"$@\"; "
    "{ sudo -n true 2>/dev/null || [ -t 0 ]; } && exec sudo agentctl \"$@\"; exec agentctl \"$@\"";

/* Prints the state of the socket $1, then keeps the tunnel open until its standard input closes. */
static const char wait_script[] = "if [ -w \"$1\" ]; then echo ready; exec cat; fi; "
                                  "[ -e \"$1\" ] && echo denied || echo missing";

/* Runs a command, then removes $1, the folder of the local socket. It ignores interrupts: they end
 * agentctl, and that closes the tunnel. */
static const char cleanup_script[] =
    "trap '' INT HUP; folder=$1; shift; \"$@\"; rm -rf \"$folder\"";

/* Splits COVEY_SSH ("ssh -F file"; the default is "ssh") into arguments. They point into *@copy,
 * which the caller frees. */
static size_t split_ssh_command(const char *args[SSH_ARGS_MAX], char **copy)
{
    const char *wanted = getenv("COVEY_SSH");
    char *rest = *copy = strdup(wanted != NULL ? wanted : "ssh");
    size_t count = 0;
    char *arg;

    while (count < SSH_ARGS_MAX / 2 && (arg = strsep(&rest, " ")) != NULL)
        if (arg[0] != '\0')
            args[count++] = arg;
    return count;
}

/* Appends a space and @arg in single quotes, so that any shell reads it literally. */
static void put_quoted(struct text *out, const char *arg)
{
    text_put(out, " '");
    for (; *arg != '\0'; arg++)
        text_put(out, "%s", *arg == '\'' ? "'\\''" : (char[]){*arg, '\0'});
    text_put(out, "'");
}

/* Builds the remote command: "exec sh -c 'script' agentctl 'argument' 'argument'". */
static char *build_shell_line(const char *script, int argc, char *const *argv)
{
    struct text line = {0};

    text_put(&line, "exec sh -c");
    put_quoted(&line, script);
    text_put(&line, " agentctl");
    for (int i = 0; i < argc; i++)
        put_quoted(&line, argv[i]);
    return text_take(&line);
}

/* When the output is redirected, ssh gets no terminal, which would corrupt it. The passphrase is
 * then prompted for locally and passed on standard input. */
static int prompt_locally(const struct context *context, struct err *err)
{
    const char *command = context->line->name;
    bool backup = strcmp(command, "backup") == 0;
    bool prompts = (backup || (strcmp(command, "restore") == 0 && !restore_is_for_app(context))) &&
                   !option_given(context, "--passphrase-file");
    char *passphrase = NULL;
    size_t len = 0;
    int ends[2];
    int rc;

    if (!prompts || !isatty(STDIN_FILENO) || isatty(STDOUT_FILENO))
        return ERR_NONE;
    if (pipe2(ends, O_CLOEXEC) != 0)
        return err_errno(err, ERR_IO, errno, "create a pipe");
    rc = passphrase_read(NULL, backup, &passphrase, &len, err);
    if (rc == ERR_NONE &&
        (!os_write_all(ends[1], passphrase, len) || dup2(ends[0], STDIN_FILENO) < 0))
        rc = err_errno(err, ERR_IO, errno, "hand the passphrase to ssh");
    secret_free(passphrase, len);
    close(ends[0]);
    close(ends[1]);
    return rc;
}

int remote_run(const struct context *context)
{
    const char *args[SSH_ARGS_MAX + 1] = {NULL};
    char *copy, *line;
    struct err err;
    size_t count;

    if (prompt_locally(context, &err) != ERR_NONE)
        return fail(&err);
    count = split_ssh_command(args, &copy);
    line = build_shell_line(sudo_script, context->line->remote_argc, context->line->remote_argv);
    if (isatty(STDIN_FILENO) && isatty(STDOUT_FILENO))
        args[count++] = "-t";
    args[count++] = "--";
    args[count++] = context->host;
    args[count++] = line;
    if (copy != NULL && line != NULL)
        execvp(args[0], (char *const *)args);
    err_errno(&err, ERR_IO, errno, "run ssh");
    free(copy);
    free(line);
    return fail(&err);
}

/* ---- the tunnel ---- */

/* In the child: runs sh, which runs ssh, which runs wait_script on the host. */
static void run_tunnel(const char *host, const char *folder, const char *socket)
{
    const char *args[SSH_ARGS_MAX + 16] = {"sh", "-c", cleanup_script, "sh", folder};
    char *arguments[] = {(char *)socket};
    char *copy, *forward = NULL;
    size_t count = 5 + split_ssh_command(args + 5, &copy);
    char *line = build_shell_line(wait_script, 1, arguments);

    if (copy == NULL || line == NULL || asprintf(&forward, "%s/agent.sock:%s", folder, socket) < 0)
        _exit(127);
    for (const char *const *arg = (const char *const[]){"-T", "-o", "ExitOnForwardFailure=yes",
                                                        "-L", forward, "--", host, line, NULL};
         *arg != NULL; arg++)
        args[count++] = *arg;
    execv("/bin/sh", (char *const *)args);
    _exit(127);
}

static int set_tunnel_error(const char *host, const char *arg, struct err *err)
{
    if (strcmp(arg, "denied") == 0)
        return err_set(err, ERR_DENIED,
                       "your user on %s may not access the agent. Run there: sudo adduser $USER "
                       "covey, and log in again",
                       host);
    if (strcmp(arg, "missing") == 0)
        return err_set(err, ERR_UNREACHABLE, "no agent runs on %s: ssh %s systemctl status agentd",
                       host, host);
    return err_set(err, ERR_UNREACHABLE, "cannot reach %s over ssh: try ssh %s", host, host);
}

/* *@output is a pipe from the child's standard output. */
static int start_tunnel(const char *host, const char *folder, const char *socket,
                        struct remote *remote, int *output, struct err *err)
{
    int in[2], out[2];
    pid_t pid;

    if (pipe2(in, O_CLOEXEC) != 0 || pipe2(out, O_CLOEXEC) != 0)
        return err_errno(err, ERR_IO, errno, "create a pipe");
    pid = fork();
    if (pid < 0)
        return err_errno(err, ERR_IO, errno, "start ssh");
    if (pid == 0) {
        dup2(in[0], STDIN_FILENO);
        dup2(out[1], STDOUT_FILENO);
        run_tunnel(host, folder, socket);
    }
    close(in[0]);
    close(out[1]);
    remote->input = in[1];
    remote->pid = pid;
    *output = out[0];
    return ERR_NONE;
}

int remote_open(const char *host, const char *socket, struct remote *remote, struct err *err)
{
    char folder[FOLDER_MAX] = "/tmp/agentctl-XXXXXX";
    char arg[16] = "";
    int output = -1;
    FILE *in;
    int rc;

    remote->input = -1;
    if (mkdtemp(folder) == NULL)
        return err_errno(err, ERR_IO, errno, "create a folder in /tmp");
    snprintf(remote->socket, sizeof remote->socket, "%s/agent.sock", folder);
    rc = start_tunnel(host, folder, socket, remote, &output, err);
    if (rc != ERR_NONE) {
        rmdir(folder);
        return rc;
    }
    in = fdopen(output, "r");
    if (in != NULL && fgets(arg, sizeof arg, in) != NULL)
        arg[strcspn(arg, "\n")] = '\0';
    /* The pipe stays open while the tunnel runs; nothing more is written to it. */
    if (strcmp(arg, "ready") == 0)
        return ERR_NONE;
    if (in != NULL)
        fclose(in);
    remote_close(remote);
    return set_tunnel_error(host, arg, err);
}

void remote_close(struct remote *remote)
{
    if (remote->input < 0)
        return;
    close(remote->input);
    remote->input = -1;
    while (waitpid(remote->pid, NULL, 0) < 0 && errno == EINTR)
        ;
}
