/* agentctl exec: runs a program in the namespaces of a running instance, with its user and limits.
 */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/process/os_enter.h"
#include "agent/sys/namespaces/id_block.h"
#include "tools/agentctl/lib/agentctl.h"

#define ENTER_TRIES 400 /* while the process is in execve; each waits for 5 ms */
#define GROUPS "/sys/fs/cgroup"
#define GROUP_TEXT_MAX 512

struct target { /* the process whose namespaces are entered */
    char name[INSTANCE_MAX];
    pid_t pid;
    unsigned uid, gid;
    char text[SHIM_CGROUPS_MAX][GROUP_TEXT_MAX];
    const char *groups[SHIM_CGROUPS_MAX + 1];
};

/* Finds the instance @name, or an instance of the workload @name, preferably on the node @here;
 * NULL: none. */
static const json_t *choose_instance(const json_t *apps, const char *name, const char *here)
{
    const json_t *found = NULL;
    const json_t *app, *instance;
    size_t i, k;

    json_array_foreach(apps, i, app)
    {
        json_array_foreach(json_object_get(app, "instances"), k, instance)
        {
            bool matches = strcmp(member_string(app, "name"), name) == 0 ||
                           strcmp(member_string(instance, "name"), name) == 0;
            bool better = found == NULL || member_integer(found, "pid") == 0 ||
                          (strcmp(member_string(found, "node"), here) != 0 &&
                           strcmp(member_string(instance, "node"), here) == 0);
            if (matches && better && member_true(instance, "nodeAlive"))
                found = instance;
        }
    }
    return found;
}

static int find_target(const struct context *context, const char *name, struct target *t,
                       struct err *err)
{
    json_t *apps = NULL, *status = NULL;
    const json_t *instance;
    const char *here;
    int rc = client_request(context, "GET", "/v1/apps", NULL, &apps, NULL, err);

    if (rc == ERR_NONE)
        rc = client_request(context, "GET", "/v1/status", NULL, &status, NULL, err);
    here = member_string(json_object_get(status, "self"), "name");
    instance = choose_instance(json_object_get(apps, "items"), name, here);
    t->pid = (pid_t)member_integer(instance, "pid");
    snprintf(t->name, sizeof t->name, "%s", member_string(instance, "name"));
    if (rc == ERR_NONE && instance == NULL)
        rc = err_set(err, ERR_NOTFOUND,
                     "there is no running workload or instance %s. See agentctl apps", name);
    else if (rc == ERR_NONE && t->pid == 0)
        rc = err_set(err, ERR_NOTFOUND, "%s has no process now: it is %s. See agentctl logs %s -p",
                     t->name, member_string(instance, "state"), t->name);
    else if (rc == ERR_NONE && strcmp(member_string(instance, "node"), here) != 0)
        rc = err_set(err, ERR_NOTFOUND, "%s runs on %s. Use: agentctl --host %s exec %s", t->name,
                     member_string(instance, "node"), member_string(instance, "node"), t->name);
    json_decref(apps);
    json_decref(status);
    return rc;
}

/* ---- reading /proc ---- */

static FILE *open_proc_file(const struct target *t, const char *file)
{
    char path[48];

    snprintf(path, sizeof path, "/proc/%d/%s", (int)t->pid, file);
    return fopen(path, "re");
}

static bool read_user(struct target *t)
{
    FILE *in = open_proc_file(t, "status");
    char line[256];
    int known = 0;

    while (in != NULL && fgets(line, sizeof line, in) != NULL) {
        bool user = strncmp(line, "Uid:", 4) == 0;
        if (!user && strncmp(line, "Gid:", 4) != 0)
            continue;
        *(user ? &t->uid : &t->gid) = (unsigned)strtoul(line + 4, NULL, 10);
        known++;
    }
    if (in != NULL)
        fclose(in);
    return known == 2;
}

/* Reads the process's cgroups. A line is "0::/covey/web.0", or "4:memory:/covey/web.0" in cgroup v1
 * (cgroups(7)). */
static void read_cgroups(struct target *t)
{
    FILE *in = open_proc_file(t, "cgroup");
    char line[GROUP_TEXT_MAX - sizeof GROUPS - 1];
    size_t count = 0;

    while (in != NULL && count < SHIM_CGROUPS_MAX && fgets(line, sizeof line, in) != NULL) {
        char *rest = line;
        const char *controllers;
        strsep(&rest, ":");
        controllers = strsep(&rest, ":");
        if (rest == NULL || strcmp(rest, "/\n") == 0)
            continue;
        rest[strcspn(rest, "\n")] = '\0';
        if (controllers[0] == '\0' && access(GROUPS "/unified/cgroup.procs", F_OK) == 0)
            controllers = "unified"; /* v2 beside v1; it confines a container behind a VPN */
        snprintf(t->text[count], GROUP_TEXT_MAX, "%s%s%s%s", GROUPS,
                 controllers[0] != '\0' ? "/" : "", controllers, rest);
        t->groups[count] = t->text[count];
        count++;
    }
    if (in != NULL)
        fclose(in);
}

/* Only returns if it fails. */
static int exec_in_target(const struct target *t, const char *const *command, struct err *err)
{
    static char terminal[80];
    char program[PATH_MAX];
    struct os_enter e;
    size_t n = 0;
    int rc;

    find_helper_program(IMAGE_PROGRAM, program);
    rc = id_block_has(t->uid) ? os_enter_image(t->pid, program, t->groups, command, &e, err)
                              : os_enter(t->pid, t->uid, t->gid, t->groups, command, &e, err);
    for (int tries = 1; rc == ERR_BUSY && tries < ENTER_TRIES; tries++) {
        os_enter_free(&e);
        rc = os_enter(t->pid, t->uid, t->gid, t->groups, command, &e, err);
    }
    if (rc == ERR_NONE) {
        snprintf(terminal, sizeof terminal, "TERM=%s",
                 getenv("TERM") != NULL ? getenv("TERM") : "");
        while (e.env[n] != NULL && strncmp(e.env[n], "TERM=", 5) != 0)
            n++;
        if (e.env[n] == NULL)
            e.env[n] = terminal; /* os_enter reserves a slot for it */
        execve(e.argv[0], (char *const *)e.argv, (char *const *)e.env);
        rc = err_errno(err, ERR_IO, errno, "run %s", e.argv[0]);
    }
    os_enter_free(&e);
    return rc;
}

static int cmd_exec(const struct context *context, int argc, char **argv)
{
    static const char *const shell[] = {"/bin/sh", "-c",
                                        "command -v bash >/dev/null && exec bash; exec sh", NULL};
    struct target target = {.pid = 0};
    struct err err;

    if (argc < 1 || context->line->separator == 0)
        return usage("exec", "needs the name of a workload or an instance");
    if (argc - 1 > DESIRED_ARGS_MAX)
        return usage("exec", "takes a command of %d words at most", DESIRED_ARGS_MAX);
    if (find_target(context, argv[0], &target, &err) != ERR_NONE)
        return fail(&err);
    if (geteuid() != 0)
        return fail_with(ERR_DENIED, "only root may enter %s: sudo agentctl exec %s", target.name,
                         target.name);
    if (!read_user(&target))
        return fail_with(ERR_NOTFOUND, "%s has just exited: try again", target.name);
    read_cgroups(&target);
    exec_in_target(&target, argc > 1 ? (const char *const *)argv + 1 : shell, &err);
    return fail(&err);
}

const struct command exec_command = {
    .name = "exec",
    .arguments = "WORKLOAD | INSTANCE [-- COMMAND...]",
    .summary = "run a command or a shell inside a running instance",
    .help = "The command gets the file systems, user, environment, working directory and\n"
            "limits of the instance. The default command is a shell. Requires root on the Pi\n"
            "where the instance runs.\n",
    .examples = "  sudo agentctl exec rest-api\n"
                "  sudo agentctl exec rest-api.1 -- env\n"
                "  agentctl --host pi2 exec rest-api.1 -- ls -l\n",
    .place = PLACE_PI,
    .runs_program = true,
    .run = cmd_exec,
};
