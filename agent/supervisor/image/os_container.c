#include "agent/supervisor/image/os_container.h"

#include <errno.h>
#include <malloc.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "agent/desired/image/container.h"
#include "agent/desired/image/fields.h"
#include "agent/network/container/network.h"
#include "agent/supervisor/image/distribution.h"
#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/image/os_accounts.h"
#include "agent/supervisor/image/os_console.h"
#include "agent/supervisor/image/os_mounts.h"
#include "agent/supervisor/image/os_streams.h"
#include "agent/supervisor/overlay/os_layer.h"
#include "agent/sys/namespaces/os_root.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"
#include "proto/base/encoding.h"

#define CRUN_STATE (BUNDLE_FOLDER "/state")
#define RESOLVER "/etc/resolv.conf"
#define S6_OVERLAY "package/admin/s6-overlay"
#define RESOLVER_MAX 4096
#define SIGNAL_STATUS 128
#define INERT (MS_NOSUID | MS_NODEV | MS_NOEXEC)

int container_exit_status(int wait_status)
{
    return WIFEXITED(wait_status) ? WEXITSTATUS(wait_status)
                                  : SIGNAL_STATUS + WTERMSIG(wait_status);
}

/* ---- the image's files ---- */

/* The shim has given those to this process. */
static void add_device_groups(struct bundle_user *user)
{
    gid_t groups[BUNDLE_GROUPS_MAX];
    int count = getgroups(BUNDLE_GROUPS_MAX, groups);

    for (int i = 0; i < count && user->group_count < BUNDLE_GROUPS_MAX; i++)
        user->groups[user->group_count++] = groups[i];
}

/* A volume that the image lacks belongs to the program's user. The shim has made it, unless the
 * overlay was mounted before it was declared. */
static int make_volume(int root, const char *path, const struct bundle_user *user, struct err *err)
{
    int volume = os_root_open(root, path, O_RDONLY | O_DIRECTORY), rc = ERR_NONE;
    bool is_missing = volume < 0 && errno == ENOENT;
    bool is_unowned = volume >= 0 && fgetxattr(volume, LAYER_UNOWNED, NULL, 0) >= 0;

    if (is_missing)
        volume = os_root_make_folder(root, path, 0, 0);
    if ((is_missing || is_unowned) && (volume < 0 || fchown(volume, user->uid, user->gid) != 0 ||
                                       !os_layer_write(volume, LAYER_VOLUME, "1")))
        rc = err_errno(err, ERR_IO, errno, "create the volume %.200s", path);
    if (rc == ERR_NONE && is_unowned)
        (void)fremovexattr(volume, LAYER_UNOWNED);
    if (volume >= 0)
        close(volume);
    return rc;
}

static int make_volumes(int root, const char *volumes, const struct bundle_user *user,
                        struct err *err)
{
    char path[PATH_MAX];
    int rc = ERR_NONE;

    while (rc == ERR_NONE && text_next_line(&volumes, path, sizeof path))
        rc = make_volume(root, path, user, err);
    return rc;
}

/* s6-overlay needs /run to belong to its user. It would take that with a setuid program, which has
 * no effect here. Closes @run. */
static int give_run_to_s6_overlay(int root, int run, const struct bundle_user *user,
                                  struct err *err)
{
    int s6_overlay = user->uid != 0 ? os_root_open(root, S6_OVERLAY, O_PATH) : -1, rc = ERR_NONE;

    if (s6_overlay >= 0 && run >= 0 &&
        (fchown(run, user->uid, user->gid) != 0 || fchmod(run, 0755) != 0))
        rc = err_errno(err, ERR_IO, errno, "give /run to the user of s6-overlay");
    if (s6_overlay >= 0)
        close(s6_overlay);
    if (run >= 0)
        close(run);
    return rc;
}

/* Its /run is the image's folder, or a tmpfs. A folder of the Pi keeps its owner. */
static int open_run(int root, const char *mounts)
{
    char line[CONTAINER_MOUNT_LINE_MAX], source[PATH_MAX];
    struct kind_mount mount;

    for (size_t i = 0; mounts != NULL && container_mount_next(&mounts, line, &mount); i++) {
        if (strcmp(mount.path, "/run") != 0)
            continue;
        snprintf(source, sizeof source, BUNDLE_MOUNT, i);
        return mount.type == CONTAINER_MOUNT_TMPFS || mount.type == CONTAINER_MOUNT_IMAGE
                   ? open(source, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
                   : -1;
    }
    return os_root_open(root, "run", O_RDONLY | O_DIRECTORY);
}

static void put_volume_mount(const char *path, struct text *lines)
{
    container_mount_format(&(struct kind_mount){.type = CONTAINER_MOUNT_IMAGE, .path = path},
                           lines);
}

/* A volume stays writable in a read-only root only as a mount. order->volumes lacks those that the
 * image declares in a temporary folder. */
static void list_mounts(const struct container_order *order, const json_t *config,
                        struct text *lines)
{
    const char *rest = order->volumes, *declared;
    char path[PATH_MAX];
    const json_t *unused;

    if (order->has_read_only_root) {
        while (text_next_line(&rest, path, sizeof path))
            put_volume_mount(path, lines);
        json_object_foreach(json_object_get(config, "Volumes"), declared, unused)
        {
            snprintf(path, sizeof path, "%.*s",
                     (int)strlen(declared) - text_ends_with(declared, "/"), declared);
            if (image_is_temporary(path) && format_mount_path.check(path))
                put_volume_mount(path, lines);
        }
    }
    text_put(lines, "%s", order->mounts != NULL ? order->mounts : "");
}

/* ---- the bundle ---- */

/* No process of an image may raise a hard limit, and crun would fail if it tried. */
static int read_ulimits(const char *list, struct bundle_order *wishes, struct err *err)
{
    for (size_t length; list != NULL && *list != '\0'; list += length + (list[length] == ',')) {
        char text[ULIMIT_TEXT_MAX];
        struct ulimit limit;
        struct rlimit own;

        length = strcspn(list, ",");
        snprintf(text, sizeof text, "%.*s", (int)length, list);
        if (wishes->ulimit_count == ULIMITS_MAX || !ulimit_parse(text, &limit) ||
            getrlimit(limit.resource, &own) != 0)
            return err_set(err, ERR_INVALID, "the ulimit %s cannot be set", text);
        limit.hard = limit.hard < own.rlim_max ? limit.hard : own.rlim_max;
        limit.soft = limit.soft < limit.hard ? limit.soft : limit.hard;
        wishes->ulimits[wishes->ulimit_count++] = limit;
    }
    return ERR_NONE;
}

/* The shim has set this limit. The bundle repeats it for container_enter. */
static void add_open_files(struct bundle_order *wishes)
{
    struct ulimit *limit = &wishes->ulimits[wishes->ulimit_count];
    struct rlimit own;

    for (size_t i = 0; i < wishes->ulimit_count; i++)
        if (wishes->ulimits[i].resource == RLIMIT_NOFILE)
            return;
    if (wishes->ulimit_count == ULIMITS_MAX || getrlimit(RLIMIT_NOFILE, &own) != 0 ||
        !ulimit_find("RLIMIT_NOFILE", limit))
        return;
    limit->soft = own.rlim_cur;
    limit->hard = own.rlim_max;
    wishes->ulimit_count++;
}

/* It has the Pi's search domains and options, unless the lines @own have others. */
static void put_resolver(const struct container_order *order, struct text *lines)
{
    const char *own = order->resolver != NULL ? order->resolver : "";
    char whole[RESOLVER_MAX] = "", line[RESOLVER_MAX];
    bool has_domains = strstr(own, "search ") != NULL,
         has_options = strstr(own, "options ") != NULL;
    bool has_servers = !order->has_pi_name_servers || strstr(own, "nameserver ") != NULL;

    text_put(lines, "%s%s",
             order->has_pi_name_servers ? "" : "nameserver " CONTAINER_NAME_SERVER "\n", own);
    (void)os_file_read_into(AT_FDCWD, RESOLVER, 0, whole, sizeof whole);
    for (const char *rest = whole; text_next_line(&rest, line, sizeof line);) {
        bool is_domain = text_starts_with(line, "search") || text_starts_with(line, "domain");

        if ((is_domain && !has_domains) || (text_starts_with(line, "options") && !has_options) ||
            (text_starts_with(line, "nameserver") && !has_servers))
            text_put(lines, "%s\n", line);
    }
}

/* Frees @text. */
static int write_text(const char *path, struct text *text, struct err *err)
{
    int rc = text->failed
                 ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
                 : os_file_replace(AT_FDCWD, path, text->data, text->size, 0644, OS_VOLATILE, err);

    text_free(text);
    return rc;
}

/* As with Docker, the users of a VPN get the name server that it writes there. They have mounted
 * the file, so it is changed in place. Frees @text. */
static int write_shared_resolver(const struct container_order *order, struct text *text,
                                 struct err *err)
{
    int fd =
        open(order->shared_resolver,
             O_WRONLY | O_CREAT | O_CLOEXEC | (order->writes_resolver ? O_TRUNC : O_EXCL), 0644);
    bool is_done =
        fd >= 0 ? !text->failed && os_write_all(fd, text->data, text->size) : errno == EEXIST;
    int rc = is_done ? ERR_NONE : err_errno(err, ERR_IO, errno, "write its resolv.conf");

    if (fd >= 0)
        close(fd);
    text_free(text);
    return rc;
}

/* Many health checks ask only the first address of localhost, and many servers only have IPv4. */
static int write_names(const struct container_order *order, struct err *err)
{
    struct text text = {0};
    int rc;

    text_put(&text, "%s\n", order->hostname);
    rc = write_text(BUNDLE_FOLDER "/hostname", &text, err);
    if (rc != ERR_NONE)
        return rc;
    text_put(&text, "127.0.0.1 localhost\n::1 ip6-localhost\n%s", order->hosts);
    rc = write_text(BUNDLE_FOLDER "/hosts", &text, err);
    if (rc != ERR_NONE)
        return rc;
    put_resolver(order, &text);
    return order->shared_resolver != NULL ? write_shared_resolver(order, &text, err)
                                          : write_text(BUNDLE_RESOLVER, &text, err);
}

/* Sets *@encoded, which the caller frees. */
static int read_filter(const char *path, char **encoded, struct err *err)
{
    struct text filter;
    int rc = os_file_read(AT_FDCWD, path, 0, CONTAINER_FILTER_MAX, &filter, err);

    if (rc != ERR_NONE)
        return rc;
    *encoded = malloc(BASE64_TEXT(filter.size));
    if (*encoded != NULL)
        (void)base64_encode(BASE64_STANDARD, filter.data, filter.size, *encoded);
    text_free(&filter);
    return *encoded != NULL ? ERR_NONE : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
}

static int write_bundle(const struct container_order *order, const json_t *config,
                        const struct bundle_user *user, struct err *err)
{
    struct bundle_order wishes = {config,     order->command,        (const char *const *)environ,
                                  user,       order->root,           order->hostname,
                                  order->cwd, .files = order->files, .mounts = order->mounts};
    json_t *bundle = NULL;
    char *filter = NULL;
    int rc = order->filter != NULL ? read_filter(order->filter, &filter, err) : ERR_NONE;

    wishes.filter = filter;
    wishes.devices = order->devices;
    wishes.has_read_only_root = order->has_read_only_root;
    wishes.dropped_capabilities = order->dropped_capabilities;
    wishes.added_capabilities = order->added_capabilities;
    wishes.process = order->process;
    wishes.resolver = order->shared_resolver;
    if (rc == ERR_NONE)
        rc = read_ulimits(order->ulimits, &wishes, err);
    add_open_files(&wishes);
    if (rc == ERR_NONE)
        rc = bundle_make(&wishes, &bundle, err);
    if (rc == ERR_NONE && order->has_terminal)
        console_add(json_object_get(bundle, "process"));
    if (rc == ERR_NONE)
        rc = write_names(order, err);
    if (rc == ERR_NONE && json_dump_file(bundle, CONTAINER_CONFIG, JSON_COMPACT) != 0)
        rc = err_set(err, ERR_INVALID, "the command and the variables of an image must be UTF-8");
    json_decref(bundle);
    free(filter);
    return rc;
}

static int prepare_bundle(const struct container_order *given, int root, const json_t *config,
                          const struct bundle_user *user, struct err *err)
{
    struct container_order order = *given;
    struct text mounts = {0};
    int rc = ERR_NONE;

    list_mounts(given, config, &mounts);
    order.mounts = mounts.size > 0 ? mounts.data : NULL;
    if (mounts.failed)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE && mkdir(BUNDLE_FOLDER, 0700) != 0)
        rc = err_errno(err, ERR_IO, errno, "create " BUNDLE_FOLDER);
    if (rc == ERR_NONE && order.mounts != NULL)
        rc = mounts_prepare(&order, root, user, err);
    if (rc == ERR_NONE)
        rc = give_run_to_s6_overlay(root, open_run(root, order.mounts), user, err);
    if (rc == ERR_NONE)
        rc = write_bundle(&order, config, user, err);
    text_free(&mounts);
    return rc;
}

static int prepare(const struct container_order *order, int *stop_signal, struct err *err)
{
    int root = open(order->root, O_RDONLY | O_DIRECTORY | O_CLOEXEC), rc;
    char path[PATH_MAX];
    struct bundle_user user = {0};
    const json_t *config;
    json_t *whole;

    if (root < 0)
        return err_errno(err, ERR_IO, errno, "open the image's files");
    snprintf(path, sizeof path, "%s/" IMAGE_CONFIG, order->details);
    whole = json_load_file(path, 0, NULL);
    config = json_object_get(whole, "config");
    *stop_signal = bundle_parse_signal(distribution_text(config, "StopSignal"));
    if (whole == NULL)
        rc = err_set(err, ERR_IO, "%s cannot be read", path);
    else
        rc = accounts_find_user(
            root, order->user != NULL ? order->user : distribution_text(config, "User"), &user,
            err);
    add_device_groups(&user);
    if (rc == ERR_NONE && order->groups != NULL)
        rc = accounts_add_groups(root, order->groups, &user, err);
    if (rc == ERR_NONE)
        rc = make_volumes(root, order->volumes, &user, err);
    if (rc == ERR_NONE)
        rc = prepare_bundle(order, root, config, &user, err);
    json_decref(whole);
    close(root);
    return rc;
}

/* ---- the processes ---- */

void container_open_streams_to_all(void)
{
    struct stat info;

    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
        if (os_fstat(fd, &info) == 0 && S_ISFIFO(info.st_mode))
            (void)fchmod(fd, 0666);
}

__attribute__((noreturn)) static void exit_with_error(const char *what)
{
    fprintf(stderr, IMAGE_ERROR_PREFIX "%s: %s\n", what, strerror(errno));
    _exit(CONTAINER_NOT_STARTED);
}

/* crun leaves when the image has started, because it would cost more memory than all else here.
 * Returns the image's first process. With a user's terminal, crun stays to serve that, and is
 * returned. */
static pid_t start_image(const struct container_order *order)
{
    /* clang-format off */
    const char *argv[] = {
        "crun", "--root", CRUN_STATE, "--cgroup-manager=disabled", "run", "--no-new-keyring",
        "--bundle", BUNDLE_FOLDER, "--pid-file", CONTAINER_PID_FILE, NULL, NULL, NULL, NULL};
    /* clang-format on */
    char first[32];
    sigset_t none;
    pid_t crun;
    int status;

    if (!order->has_terminal)
        argv[text_list_count(argv)] = "--detach";
    if (order->process.has_terminal)
        argv[text_list_count(argv)] = "--console-socket=" STREAMS_CONSOLE;
    argv[text_list_count(argv)] = "image";
    crun = fork();
    if (crun == 0) {
        sigemptyset(&none);
        if (sigprocmask(SIG_SETMASK, &none, NULL) == 0 && setenv("PATH", CHILD_PATH, 1) == 0)
            execvp(argv[0], (char *const *)argv);
    }
    if (crun > 0 && order->has_terminal)
        return crun;
    if (crun <= 0 || waitpid(crun, &status, 0) != crun)
        exit_with_error("start crun");
    if (status != 0) /* it has said why */
        _exit(container_exit_status(status));
    if (os_file_read_into(AT_FDCWD, CONTAINER_PID_FILE, 0, first, sizeof first) <= 0)
        exit_with_error("find the image's process");
    return (pid_t)strtol(first, NULL, 10);
}

/* Passes each of the blocked @signals on to @child, and returns its exit status. SIGTERM becomes
 * @stop_signal. */
static int await_end(pid_t child, const sigset_t *signals, int stop_signal)
{
    pid_t ended;
    int status;

    /* Any child is awaited: the image's may still belong to a helper of crun that is about to exit.
     */
    while ((ended = waitpid(-1, &status, WNOHANG)) != child) {
        int number;

        if (ended < 0)
            exit_with_error("wait for the image");
        if (ended > 0)
            continue;
        number = sigwaitinfo(signals, NULL);
        if (number == SIGWINCH && getpid() == 1) /* only the guard sees the image's process */
            console_resize(CONTAINER_PID_FILE);
        if (number > 0 && number != SIGCHLD && number != SIGCONT)
            (void)kill(child, number == SIGTERM ? stop_signal : number);
    }
    return container_exit_status(status);
}

/* This is the first process of a PID namespace around the image's. The kernel kills it with its
 * parent, and all the others with it, whichever user they have become. */
__attribute__((noreturn)) static void guard_image(int parent, const sigset_t *signals,
                                                  const struct container_order *order)
{
    struct pollfd has_parent_ended = {.fd = parent, .events = POLLIN};
    bool has_terminal = order->process.has_terminal;
    pid_t first, copier = 0;
    int console = -1, status;

    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || poll(&has_parent_ended, 1, 0) != 0)
        _exit(CONTAINER_NOT_STARTED);
    if (mount("proc", "/proc", "proc", INERT, NULL) != 0)
        exit_with_error("mount /proc");
    if (has_terminal && (console = streams_listen()) < 0)
        exit_with_error("prepare the image's terminal");
    first = start_image(order);
    if (has_terminal && (copier = streams_copy_terminal(console)) < 0)
        exit_with_error("read the image's terminal");
    status = await_end(first, signals, SIGTERM);
    if (has_terminal) /* the last lines often say why it has ended */
        (void)waitpid(copier, NULL, 0);
    _exit(status);
}

/* crun refuses a machine with both versions of cgroups, and programs look here for their limits. */
static int make_namespaces(struct err *err)
{
    if (unshare(CLONE_NEWPID | CLONE_NEWCGROUP) != 0)
        return err_errno(err, ERR_IO, errno, "create the image's namespaces");
    if (mount("tmpfs", "/sys/fs/cgroup", "tmpfs", INERT | MS_RDONLY, NULL) != 0 ||
        mount("cgroup2", "/sys/fs/cgroup", "cgroup2", INERT | MS_RDONLY, NULL) != 0)
        return err_errno(err, ERR_IO, errno, "mount the image's cgroup");
    return ERR_NONE;
}

int container_run(const struct container_order *order, int *status, struct err *err)
{
    int stop_signal = 0, alive[2];
    sigset_t all;
    pid_t guard;
    int rc;

    if (unshare(CLONE_NEWNS) != 0) /* a mount's source must be opened in the same namespace */
        return err_errno(err, ERR_IO, errno, "create the image's namespaces");
    rc = prepare(order, &stop_signal, err);
    if (rc == ERR_NONE)
        rc = make_namespaces(err);
    if (rc != ERR_NONE)
        return rc;
    if (stop_signal == 0 || !order->has_image_stop_signal)
        stop_signal = SIGTERM;
    if (order->has_open_input && !streams_keep_input_open())
        return err_errno(err, ERR_IO, errno, "open the image's input");
    container_open_streams_to_all();
    (void)malloc_trim(0); /* this process lasts as long as the image runs */
    sigfillset(&all);
    if (sigprocmask(SIG_SETMASK, &all, NULL) != 0 || pipe2(alive, O_CLOEXEC) != 0 ||
        (guard = fork()) < 0)
        return err_errno(err, ERR_IO, errno, "start the image");
    if (guard == 0) {
        close(alive[1]);
        guard_image(alive[0], &all, order);
    }
    close(alive[0]);
    *status = await_end(guard, &all, stop_signal);
    return ERR_NONE;
}
