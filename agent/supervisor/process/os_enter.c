#include "agent/supervisor/process/os_enter.h"

#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/supervisor/process/os_environment.h"
#include "agent/sys/os_file.h"

/* Without the groups, what the command leaves behind would live on beyond its instance's end and
 * limits: Erlang's tools start a daemon. And with agentd's OOM score, a command that needs too
 * much memory would have the workload killed in its place. */
static const char join_groups[] =
    "{ echo 0 >/proc/self/oom_score_adj; } 2>/dev/null\n"
    "n=$1; shift\n"
    "while [ $n -gt 0 ]; do { echo 0 >\"$1/cgroup.procs\"; } 2>/dev/null; shift; n=$((n - 1)); "
    "done\n"
    "exec \"$@\"";

/* glibc's list for set-user-ID programs (sysdeps/generic/unsecvars.h), without those that only name
 * a place for own files. */
static bool is_dangerous(const char *variable)
{
    static const char *const names[] = {
        "GCONV_PATH=", "GETCONF_DIR=", "GLIBC_TUNABLES=",   "HOSTALIASES=",
        "LD_",         "LOCALDOMAIN=", "LOCPATH=",          "MALLOC_TRACE=",
        "NIS_PATH=",   "NLSPATH=",     "RESOLV_HOST_CONF=", "RES_OPTIONS="};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (strncmp(variable, names[i], strlen(names[i])) == 0)
            return true;
    return false;
}

static int split_environ(struct os_enter *enter, struct err *err)
{
    const char *text = enter->variables.data;
    size_t size = enter->variables.size;
    size_t count = 0;
    size_t n = 0;

    for (size_t i = 0; i < size; i++)
        count += text[i] == '\0';
    enter->env = calloc(count + 3, sizeof *enter->env);
    if (enter->env == NULL)
        return err_set(err, ERR_NOMEM, "read its environment: %s", err_text(ERR_NOMEM));
    for (size_t i = 0; i < size && n <= count; i += strlen(text + i) + 1)
        if (!is_dangerous(text + i))
            enter->env[n++] = text + i;
    return ERR_NONE;
}

/* Reads the supplementary groups of the process; none if they cannot be read. */
static void read_groups(pid_t pid, struct os_enter *enter)
{
    char path[32], status[4096] = "";
    const char *list;
    size_t len;

    snprintf(path, sizeof path, "/proc/%d/status", (int)pid);
    (void)os_file_read_into(AT_FDCWD, path, 0, status, sizeof status);
    list = strstr(status, "\nGroups:\t");
    if (list == NULL)
        return;
    list += strlen("\nGroups:\t");
    len = strspn(list, "0123456789 ");
    while (len > 0 && list[len - 1] == ' ')
        len--;
    for (size_t i = 0; len < sizeof enter->groups && i < len; i++)
        enter->groups[i] = list[i] == ' ' ? ',' : list[i];
}

static void add(struct os_enter *enter, size_t *n, const char *const *words, size_t max)
{
    for (size_t i = 0; i < max && words[i] != NULL; i++)
        enter->argv[(*n)++] = words[i];
}

/* Begins @enter with the words that join @cgroups, and returns their number. */
static size_t begin_command(pid_t pid, const char *const *cgroups, struct os_enter *enter)
{
    const char *const join[] = {"/bin/sh", "-c", join_groups, "sh", enter->numbers[3], NULL};
    size_t groups = 0;
    size_t n = 0;

    memset(enter, 0, sizeof *enter);
    while (groups < SHIM_CGROUPS_MAX && cgroups[groups] != NULL)
        groups++;
    snprintf(enter->numbers[0], sizeof enter->numbers[0], "%d", (int)pid);
    snprintf(enter->numbers[3], sizeof enter->numbers[3], "%zu", groups);
    if (groups > 0)
        add(enter, &n, join, SIZE_MAX);
    add(enter, &n, cgroups, groups);
    return n;
}

size_t os_enter_begin_image(pid_t pid, const char *program, const char *const *cgroups,
                            struct os_enter *enter)
{
    const char *const own[] = {program, "enter", "--pid", enter->numbers[0], NULL};
    size_t n = begin_command(pid, cgroups, enter);

    add(enter, &n, own, SIZE_MAX);
    return n;
}

int os_enter_image(pid_t pid, const char *program, const char *const *cgroups,
                   const char *const *command, struct os_enter *enter, struct err *err)
{
    size_t n = os_enter_begin_image(pid, program, cgroups, enter);

    enter->argv[n++] = "--";
    add(enter, &n, command, DESIRED_ARGS_MAX);
    return split_environ(enter, err); /* it is empty: the program gives it the image's */
}

int os_enter(pid_t pid, uid_t uid, gid_t gid, const char *const *cgroups,
             const char *const *command, struct os_enter *enter, struct err *err)
{
    const char *const own[] = {ENTER_PROGRAM, "-t", enter->numbers[0], "-m",
                               "-w",          "-S", enter->numbers[1], NULL};
    /* nsenter -G drops all supplementary groups, so setpriv sets the group if there are any. */
    const char *const group[] = {"-G", enter->numbers[2], NULL};
    const char *const all_groups[] = {ENTER_GROUPS_PROGRAM, "--regid",     enter->numbers[2],
                                      "--groups",           enter->groups, NULL};
    size_t n = begin_command(pid, cgroups, enter);
    int rc;

    snprintf(enter->numbers[1], sizeof enter->numbers[1], "%lu", (unsigned long)uid);
    snprintf(enter->numbers[2], sizeof enter->numbers[2], "%lu", (unsigned long)gid);
    read_groups(pid, enter);
    if (enter->groups[0] != '\0')
        add(enter, &n, all_groups, SIZE_MAX);
    add(enter, &n, own, SIZE_MAX);
    if (enter->groups[0] == '\0')
        add(enter, &n, group, SIZE_MAX);
    enter->argv[n++] = "--";
    add(enter, &n, command, DESIRED_ARGS_MAX);
    rc = os_environment_read(pid, &enter->variables, err);
    return rc == ERR_NONE ? split_environ(enter, err) : rc;
}

void os_enter_add_variable(struct os_enter *enter, const char *variable)
{
    size_t n = 0;

    while (enter->env[n] != NULL)
        n++;
    enter->env[n] = variable;
}

void os_enter_free(struct os_enter *enter)
{
    free(enter->env);
    os_environment_free(&enter->variables);
}
