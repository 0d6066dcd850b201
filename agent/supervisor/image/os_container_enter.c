/* container_enter. "crun exec" would start a session of its own, and a probe that hangs in one
 * could not be killed. */
#include <errno.h>
#include <grp.h>
#include <linux/capability.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/supervisor/image/distribution.h"
#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/image/os_container.h"
#include "agent/sys/os_file.h"
#include "proto/base/encoding.h"

#define CAPABILITIES 64 /* more than there are */
#define NAMESPACES_MAX 5
#define NOT_FOUND 127 /* as in a shell */

/* All are opened first, because /proc changes with the mount namespace. @names ends with NULL. */
static bool join_namespaces(long pid, const char *const *names)
{
    int fds[NAMESPACES_MAX];
    size_t count = 0;
    bool is_joined = true;

    for (; names[count] != NULL; count++) {
        char path[64];

        snprintf(path, sizeof path, "/proc/%ld/ns/%s", pid, names[count]);
        fds[count] = open(path, O_RDONLY | O_CLOEXEC);
    }
    for (size_t i = 0; i < count; i++) {
        is_joined = is_joined && fds[i] >= 0 && setns(fds[i], 0) == 0;
        if (fds[i] >= 0)
            close(fds[i]);
    }
    return is_joined;
}

/* Nothing of the image is read before this process has dropped the Pi's root. */
static int join_container(pid_t runner, json_t **bundle, struct err *err)
{
    static const char *const outer[] = {"net", "user", "mnt",
                                        NULL}; /* the Pi's root owns the first */
    static const char *const inner[] = {"pid", "ipc", "uts", "cgroup", "mnt", NULL};
    char first[32];

    if (!join_namespaces(runner, outer) || setgroups(0, NULL) != 0 || setresgid(0, 0, 0) != 0 ||
        setresuid(0, 0, 0) != 0)
        return err_errno(err, ERR_NOTFOUND, errno, "its image is not running");
    *bundle = json_load_file(CONTAINER_CONFIG, 0, NULL);
    if (*bundle == NULL ||
        os_file_read_into(AT_FDCWD, CONTAINER_PID_FILE, 0, first, sizeof first) <= 0 ||
        !join_namespaces(strtol(first, NULL, 10), inner))
        return err_set(err, ERR_NOTFOUND, "its image is starting or ending. Try again");
    return ERR_NONE;
}

static uint32_t read_id(const json_t *number)
{
    return (uint32_t)json_integer_value(number);
}

static bool become_user(const json_t *process)
{
    const json_t *user = json_object_get(process, "user");
    const json_t *listed = json_object_get(user, "additionalGids");
    uid_t uid = read_id(json_object_get(user, "uid"));
    gid_t gid = read_id(json_object_get(user, "gid")), groups[2 * BUNDLE_GROUPS_MAX];
    uint64_t bounding = bundle_read_capabilities(process), kept = uid == 0 ? bounding : 0;
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    const struct __user_cap_data_struct sets[2] = {{(uint32_t)kept, (uint32_t)kept, 0}};
    size_t count = 0;

    for (; count < json_array_size(listed) && count < sizeof groups / sizeof groups[0]; count++)
        groups[count] = read_id(json_array_get(listed, count));
    for (unsigned i = 0; i < CAPABILITIES; i++)
        if ((bounding >> i & 1) == 0 && prctl(PR_CAPBSET_DROP, i, 0, 0, 0) != 0 && errno != EINVAL)
            return false;
    return setgroups(count, groups) == 0 && setresgid(gid, gid, gid) == 0 &&
           setresuid(uid, uid, uid) == 0 && syscall(SYS_capset, &header, sets) == 0 &&
           prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0;
}

static bool load_filter(const char *encoded)
{
    static struct sock_filter code[CONTAINER_FILTER_MAX / sizeof(struct sock_filter)];
    struct sock_fprog program = {.filter = code};
    size_t size;

    if (encoded[0] == '\0')
        return true;
    if (!base64_decode(BASE64_STANDARD, encoded, strlen(encoded), code, sizeof code, &size))
        return false;
    program.len = (unsigned short)(size / sizeof code[0]);
    return prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program, 0, 0) == 0;
}

/* The terminal's type stays. The variables are borrowed from @process. */
static void take_environment(const json_t *process)
{
    char terminal[64] = "";
    const json_t *variable;
    size_t i;

    text_join(terminal, sizeof terminal, "", "%s", getenv("TERM") != NULL ? getenv("TERM") : "");
    (void)clearenv();
    if (terminal[0] != '\0')
        (void)setenv("TERM", terminal, 1);
    json_array_foreach(json_object_get(process, "env"), i, variable)
    {
        if (json_is_string(variable))
            (void)putenv((char *)json_string_value(variable));
    }
}

/* No process of an image may raise a hard limit, so a lower one of the caller stays. */
static bool lower_limit(unsigned resource, struct rlimit wanted)
{
    struct rlimit own;

    if (getrlimit(resource, &own) != 0)
        return false;
    own.rlim_max = wanted.rlim_max < own.rlim_max ? wanted.rlim_max : own.rlim_max;
    own.rlim_cur = wanted.rlim_cur < own.rlim_max ? wanted.rlim_cur : own.rlim_max;
    return setrlimit(resource, &own) == 0;
}

static bool take_limits(const json_t *process)
{
    bool is_taken = true;
    const json_t *entry;
    size_t i;

    json_array_foreach(json_object_get(process, "rlimits"), i, entry)
    {
        const struct rlimit wanted = {(rlim_t)json_integer_value(json_object_get(entry, "soft")),
                                      (rlim_t)json_integer_value(json_object_get(entry, "hard"))};
        struct ulimit limit;

        is_taken = is_taken && ulimit_find(distribution_text(entry, "type"), &limit) &&
                   lower_limit(limit.resource, wanted);
    }
    return is_taken;
}

/* Only a child gets into the PID namespace. */
static int run_child(const json_t *process, const char **command, int *status, struct err *err)
{
    pid_t child = fork();
    int ended = 0;

    if (child == 0) {
        size_t count = text_list_count(command);

        for (size_t i = 0; i < count; i++)
            command[i] = bundle_fill_word(json_object_get(process, "env"), command[i]);
        if (take_limits(process))
            execvp(command[0], (char *const *)command);
        fprintf(stderr, "%s cannot run in the image: %s\n", command[0], strerror(errno));
        _exit(NOT_FOUND);
    }
    (void)signal(SIGINT, SIG_IGN); /* a terminal sends it to the child too */
    if (child < 0 || waitpid(child, &ended, 0) != child)
        return err_errno(err, ERR_IO, errno, "run %s", command[0]);
    *status = container_exit_status(ended);
    return ERR_NONE;
}

int container_enter(pid_t pid, const char **command, int *status, struct err *err)
{
    json_t *bundle = NULL;
    int rc = join_container(pid, &bundle, err);
    const json_t *process = json_object_get(bundle, "process");
    const char *filter = distribution_text(json_object_get(bundle, "annotations"), BUNDLE_FILTER);

    if (rc == ERR_NONE && (chdir(distribution_text(process, "cwd")) != 0 || !become_user(process) ||
                           !load_filter(filter)))
        rc = err_errno(err, ERR_IO, errno, "become a process of the image");
    if (rc == ERR_NONE) {
        take_environment(process);
        rc = run_child(process, command, status, err);
        (void)clearenv();
    }
    json_decref(bundle);
    return rc;
}
