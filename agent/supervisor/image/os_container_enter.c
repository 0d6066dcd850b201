/* container_enter. "crun exec" would start a session of its own, and a probe that hangs in one
 * could not be killed. */
#include <errno.h>
#include <grp.h>
#include <inttypes.h>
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
#include "agent/supervisor/image/os_accounts.h"
#include "agent/supervisor/image/os_container.h"
#include "agent/supervisor/image/os_session.h"
#include "agent/sys/namespaces/id_block.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "proto/base/encoding.h"

#define CAPABILITIES 64 /* more than there are */
#define NAMESPACES_MAX 5
#define NOT_FOUND 127 /* as in a shell */
#define START_POLL_MS 20

/* A start can take minutes, if it fills a volume. crun creates the file before it writes to it. */
static void await_start(pid_t runner)
{
    char path[PATH_MAX];
    struct stat info;

    snprintf(path, sizeof path, "/proc/%d/root%s", (int)runner, CONTAINER_PID_FILE);
    while (kill(runner, 0) == 0) {
        if (os_stat(path, &info) == 0 && info.st_size > 0)
            return;
        os_clock_sleep(START_POLL_MS);
    }
}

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
        return err_set(err, ERR_NOTFOUND, "its image is ending. Try again");
    return ERR_NONE;
}

static uint32_t read_id(const json_t *number)
{
    return (uint32_t)json_integer_value(number);
}

/* As with Docker, HOME follows the user unless the image or the service has chosen one. */
static void move_home(json_t *process, int root, const char *home)
{
    json_t *variables = json_object_get(process, "env"), *variable;
    char id[sizeof "4294967295"], usual[sizeof "HOME=" + BUNDLE_HOME_MAX];
    struct bundle_user first;
    size_t i;

    snprintf(id, sizeof id, "%" PRIu32,
             read_id(json_object_get(json_object_get(process, "user"), "uid")));
    if (accounts_find_user(root, id, &first, NULL) != ERR_NONE)
        return;
    snprintf(usual, sizeof usual, "HOME=%s", first.home);
    json_array_foreach(variables, i, variable)
    {
        if (text_equals(json_string_value(variable), usual))
            (void)json_array_set_new(variables, i, json_sprintf("HOME=%s", home));
    }
}

/* The groups of the container's devices, which follow its id block, stay. */
static json_t *describe_user(const struct bundle_user *user, const json_t *process)
{
    const json_t *listed = json_object_get(json_object_get(process, "user"), "additionalGids");
    json_t *groups = json_pack("[I]", (json_int_t)user->gid), *group;
    size_t i;

    for (i = 0; i < user->group_count; i++)
        (void)json_array_append_new(groups, json_integer(user->groups[i]));
    if (access(IMAGE_CONFIG_DIR, F_OK) == 0) /* its files belong to root and its group */
        (void)json_array_append_new(groups, json_integer(0));
    json_array_foreach(listed, i, group)
    {
        if (read_id(group) >= ID_BLOCK_SIZE)
            (void)json_array_append(groups, group);
    }
    return json_pack("{s:I, s:I, s:o}", "uid", (json_int_t)user->uid, "gid", (json_int_t)user->gid,
                     "additionalGids", groups);
}

static int replace_user(json_t *process, const char *wanted, struct err *err)
{
    int rc, root = open("/", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct bundle_user user;

    if (root < 0)
        return err_errno(err, ERR_IO, errno, "open the container's files");
    rc = accounts_find_user(root, wanted, &user, err);
    if (rc == ERR_NONE)
        move_home(process, root, user.home);
    close(root);
    if (rc == ERR_NONE && json_object_set_new(process, "user", describe_user(&user, process)) != 0)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return rc;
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

__attribute__((noreturn)) static void become_command(const json_t *process, const char **command,
                                                     const struct session *session)
{
    size_t count = text_list_count(command);
    int error;

    for (size_t i = 0; i < count; i++)
        command[i] = bundle_fill_word(json_object_get(process, "env"), command[i]);
    if ((session == NULL || session_join(session)) && take_limits(process))
        execvp(command[0], (char *const *)command);
    error = errno;
    fprintf(stderr, "%s cannot run in the image: %s\n", command[0], strerror(error));
    _exit(error == ENOENT ? NOT_FOUND : CONTAINER_NOT_STARTED);
}

/* Only a child gets into the PID namespace. */
static int run_child(const json_t *process, const struct container_visit *visit, int *status,
                     struct err *err)
{
    struct session session;
    int ended = 0, rc = visit->is_one_off ? session_open(&session, err) : ERR_NONE;
    pid_t child;

    if (rc != ERR_NONE)
        return rc;
    child = fork();
    if (child == 0)
        become_command(process, visit->command, visit->is_one_off ? &session : NULL);
    (void)signal(SIGINT, SIG_IGN); /* a terminal sends it to the child too */
    if (child > 0 && visit->is_one_off)
        rc = session_serve(&session, child, &ended, err);
    else if (child < 0 || waitpid(child, &ended, 0) != child)
        rc = err_errno(err, ERR_IO, errno, "run %s", visit->command[0]);
    if (rc == ERR_NONE)
        *status = container_exit_status(ended);
    return rc;
}

int container_enter(const struct container_visit *visit, int *status, struct err *err)
{
    json_t *bundle = NULL, *process;
    const char *filter;
    int rc;

    if (visit->is_one_off)
        container_open_streams_to_all();
    await_start(visit->runner);
    rc = join_container(visit->runner, &bundle, err);
    process = json_object_get(bundle, "process");
    filter = distribution_text(json_object_get(bundle, "annotations"), BUNDLE_FILTER);
    if (rc == ERR_NONE && visit->user != NULL)
        rc = replace_user(process, visit->user, err);
    if (rc == ERR_NONE && (chdir(distribution_text(process, "cwd")) != 0 || !become_user(process) ||
                           !load_filter(filter)))
        rc = err_errno(err, ERR_IO, errno, "become a process of the image");
    if (rc == ERR_NONE) {
        take_environment(process);
        rc = run_child(process, visit, status, err);
        (void)clearenv();
    }
    json_decref(bundle);
    return rc;
}
