#include "agent/supervisor/instance/instance_spec.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/desired/hardware/device.h"
#include "agent/desired/hardware/storage.h"
#include "agent/desired/kinds_build.h"
#include "agent/desired/results.h"
#include "agent/supervisor/instance/os_image.h"
#include "agent/supervisor/process/os_users.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_data_root.h"
#include "agent/sys/os_device.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/shorten.h"

#define SECCOMP_MS 10000

/* ---- what this node can do ---- */

/* Made since the program that makes it was installed: an agent that restarts need not wait for it.
 * dpkg gives a program the mtime of its source, so the installation shows only in its ctime. */
static bool is_fresh(const char *filter, const char *program)
{
    struct stat made;
    struct stat maker;

    return os_stat(filter, &made) == 0 && os_stat(program, &maker) == 0 &&
           made.st_mtime > maker.st_ctime;
}

/* @variant is a further argument for agent-seccomp, or NULL. */
static int write_filter(const char *program, const char *path, const char *variant, struct err *err)
{
    const char *argv[] = {program, path, variant, NULL};
    const struct child_spec spec = {.argv = argv, .output_max = 4096, .timeout_ms = SECCOMP_MS};
    struct child_result result;
    int rc;

    if (is_fresh(path, program))
        return ERR_NONE;
    rc = child_run(&spec, &result, err);
    if (rc != ERR_NONE)
        return rc;
    if (result.status != 0)
        rc = child_failed(&result, ERR_IO, err, "agent-seccomp");
    child_result_free(&result);
    return rc;
}

int instance_make_image_filter(const struct instance_keeper *keeper, char path[INSTANCE_PATH_MAX],
                               struct err *err)
{
    int rc = os_path_format(path, err, "%s/seccomp-images.bpf", keeper->config.run_dir);

    return rc == ERR_NONE ? write_filter(keeper->config.seccomp, path, "images", err) : rc;
}

static void make_filter(struct instance_keeper *keeper)
{
    const struct uv_instances_config *config = &keeper->config;
    struct err err;
    int n = snprintf(keeper->seccomp, sizeof keeper->seccomp, "%s/seccomp.bpf", config->run_dir);

    if (n < 0 || (size_t)n >= sizeof keeper->seccomp || config->seccomp == NULL) {
        keeper->seccomp[0] = '\0';
        return;
    }
    if (write_filter(config->seccomp, keeper->seccomp, NULL, &err) == ERR_NONE)
        return;
    keeper->seccomp[0] = '\0';
    shorten_format(keeper->lacks_filter, sizeof keeper->lacks_filter,
                   "workloads run without a system call filter: %s", err.text);
}

int instance_keeper_open(const struct uv_instances_config *config, struct instance_keeper *keeper,
                         struct err *err)
{
    char base[OS_CGROUP_BASE_MAX];
    int rc;

    memset(keeper, 0, sizeof *keeper);
    keeper->config = *config;
    keeper->root = geteuid() == 0;
    os_cgroup_base_name(config->run_dir, base);
    rc = os_cgroup_open(base, &keeper->cgroup, keeper->lacks_limits, err);
    if (rc != ERR_NONE)
        return rc;
    make_filter(keeper);
    return ERR_NONE;
}

void instance_keeper_close(struct instance_keeper *keeper)
{
    os_cgroup_close(keeper->cgroup);
}

/* ---- user and folder ---- */

int instance_user(const struct instance_keeper *keeper, const struct desired_workload *workload,
                  struct os_files_owner *owner, struct err *err)
{
    const char *name = workload->user != NULL ? workload->user : keeper->config.user;
    const struct passwd *entry;
    char own[OS_USERS_NAME_MAX];
    int rc;

    *owner = (struct os_files_owner){.set = keeper->root};
    if (!keeper->root)
        return ERR_NONE;
    if (name == NULL || workload->image != NULL) {
        os_users_name_workload(workload, own);
        rc = os_users_get(keeper->config.state_dir, own, &owner->uid, err);
        owner->gid = owner->uid;
        return rc;
    }
    entry = getpwnam(name);
    if (entry == NULL)
        return err_set(err, ERR_NOTFOUND,
                       "there is no user %s on this node. Create it, or remove the line to give "
                       "the workload its own user",
                       name);
    owner->uid = entry->pw_uid;
    owner->gid = entry->pw_gid;
    return ERR_NONE;
}

/* The groups of a user that /etc/group knows, as a login would give them. */
static void find_groups(const char *name, struct shim_spec *spec)
{
    gid_t groups[SHIM_GROUPS_MAX];
    int count = SHIM_GROUPS_MAX;

    if (name == NULL || getgrouplist(name, spec->gid, groups, &count) < 0)
        return;
    for (int i = 0; i < count; i++)
        spec->groups[spec->group_count++] = groups[i];
}

/* Adds securityContext.supplementalGroups. */
static int add_groups(const char *const *names, struct shim_spec *spec, struct err *err)
{
    for (; names != NULL && *names != NULL; names++) {
        bool is_number = **names >= '0' && **names <= '9';
        const struct group *entry = is_number ? NULL : getgrnam(*names);

        if (!is_number && entry == NULL)
            return err_set(err, ERR_NOTFOUND,
                           "there is no group %s on this node: create it, or remove it from "
                           "supplementalGroups",
                           *names);
        if (spec->group_count == SHIM_GROUPS_MAX)
            return err_set(err, ERR_LIMIT, "its user would have more than %d groups",
                           SHIM_GROUPS_MAX);
        spec->groups[spec->group_count++] =
            is_number ? (uint32_t)strtoul(*names, NULL, 10) : entry->gr_gid;
    }
    return ERR_NONE;
}

static void add_group_once(struct shim_spec *spec, uint32_t gid)
{
    for (size_t i = 0; i < spec->group_count; i++)
        if (spec->groups[i] == gid)
            return;
    if (spec->group_count < SHIM_GROUPS_MAX)
        spec->groups[spec->group_count++] = gid;
}

/* A device that is missing is left out. The hooks of a restore need none, and any other process is
 * stopped for it anyway (core/work/prerequisites.c). */
static void add_devices(const char *const *devices, struct instance_spec *spec)
{
    for (size_t i = 0; i < text_list_count(devices); i++) {
        struct os_device found;
        struct device device;

        if (!device_parse(devices[i], &device) ||
            os_device_inspect(device.path, &found, NULL) != ERR_NONE)
            continue;
        for (size_t k = 0; k < found.group_count; k++)
            add_group_once(&spec->shim, found.groups[k]);
        text_put(&spec->image.devices, "%s\n", devices[i]);
    }
}

/* If spec->folder is on a disk, the card has only a mount point. The shim does the rest, because a
 * disk may hang. */
static int add_on_disk(const char *state_dir, struct instance_spec *spec, struct err *err)
{
    size_t count = text_list_count(spec->shim.on_disk);
    struct instance_on_disk *paths = &spec->on_disk[count];
    const char *name = strrchr(spec->folder, '/') + 1;

    assert(count < SHIM_ON_DISK_MAX);
    if (!os_data_is_on_disk(state_dir, name))
        return ERR_NONE;
    memcpy(paths->mount_point, spec->folder, sizeof paths->mount_point);
    spec->shim.on_disk[count] = paths->folder;
    spec->shim.mount_points[count] = paths->mount_point;
    return os_data_path(paths->folder, err, state_dir, "instances/%s", name);
}

static void add_host_folders(const struct desired_workload *workload, struct instance_spec *spec)
{
    const struct desired_storage storage = storage_of(workload);
    struct shim_sandbox *sandbox = &spec->shim.sandbox;

    _Static_assert(HOST_FOLDERS_MAX <= SHIM_FOLDERS_MAX, "the shim takes them all");
    for (size_t i = 0; i < storage.folder_count; i++) {
        const struct host_folder *folder = &storage.folders[i];

        snprintf(spec->host_folders[i], sizeof spec->host_folders[i], "%c%s",
                 folder->is_writable ? SHIM_FOLDER_WRITABLE : '-', folder->path);
        sandbox->folders[i] = spec->host_folders[i];
    }
    sandbox->folder_uid = spec->shim.uid;
    sandbox->folder_gid = spec->shim.gid;
}

/* Both processes of a hand-over have the same. The files of a folder that @holds_data get a new
 * owner from the shim, because there may be too many for the event loop. */
static int make_folder(const struct instance_keeper *keeper, const char *process, bool holds_data,
                       struct instance_spec *spec, struct err *err)
{
    char *path = spec->folder;
    char name[INSTANCE_MAX];
    int n = snprintf(path, INSTANCE_PATH_MAX, "%s/instances", keeper->config.state_dir);
    struct stat info;
    bool is_new;

    effect_base(process, name);
    if (n < 0 || n >= INSTANCE_PATH_MAX - INSTANCE_MAX - 1)
        return err_set(err, ERR_LIMIT, "state_dir is too long");
    if (mkdir(path, 0711) != 0 && errno != EEXIST)
        return err_errno(err, ERR_IO, errno, "create the folder %s", path);
    snprintf(path + n, INSTANCE_PATH_MAX - (size_t)n, "/%s", name);
    is_new = mkdir(path, 0750) == 0;
    if (!is_new && errno != EEXIST)
        return err_errno(err, ERR_IO, errno, "create the folder %s", path);
    if (!spec->shim.switch_user)
        return ERR_NONE;
    if (os_lstat(path, &info) != 0)
        return err_errno(err, ERR_IO, errno, "inspect the folder %s", path);
    if (info.st_uid == spec->shim.uid && info.st_gid == spec->shim.gid)
        return ERR_NONE;
    /* New, or its workload has another user than before: all that is in it goes along. */
    if (holds_data && !is_new && !os_data_is_on_disk(keeper->config.state_dir, name))
        spec->shim.give = path;
    else if (os_folder_give(path, spec->shim.uid, spec->shim.gid, NULL, err) != ERR_NONE)
        return err_wrap(err, "give the folder %s to its user", path);
    return ERR_NONE;
}

/* Leaves the data folder in spec->folder. With dataFrom, a process has an empty folder of its own
 * too, because exec probes take their user from its owner. Only a hook writes there. */
static int make_folders(const struct instance_keeper *keeper, const struct effect_start *effect,
                        struct instance_spec *spec, struct err *err)
{
    const char *state_dir = keeper->config.state_dir;
    bool has_own_data = effect->workload->data_from == NULL;
    char shared[INSTANCE_MAX];
    int rc = make_folder(keeper, effect->instance, has_own_data, spec, err);

    if (rc == ERR_NONE && (has_own_data || effect->home != NULL))
        rc = add_on_disk(state_dir, spec, err);
    if (rc != ERR_NONE || has_own_data)
        return rc;
    effect_folder_name(effect->workload, effect->instance, shared);
    rc = make_folder(keeper, shared, true, spec, err);
    return rc == ERR_NONE ? add_on_disk(state_dir, spec, err) : rc;
}

/* ---- privileges ---- */

static bool in_tmp(const char *path)
{
    return strncmp(path, "/tmp/", 5) == 0 || strncmp(path, "/var/tmp/", 9) == 0 ||
           strncmp(path, "/dev/shm/", 9) == 0;
}

static void add_path(struct shim_sandbox *sandbox, const char *path)
{
    size_t n = text_list_count(sandbox->paths);

    if (n < SHIM_PATHS_MAX)
        sandbox->paths[n] = path;
}

/* A private /tmp covers what lies in the node's: programs and files of agentd's are still found
 * there.
 */
static int add_covered(const struct instance_keeper *keeper, struct instance_spec *spec,
                       struct err *err)
{
    char *rest = NULL;

    if (in_tmp(spec->files))
        add_path(&spec->shim.sandbox, spec->files);
    spec->tmp_paths = strdup(keeper->config.path);
    if (spec->tmp_paths == NULL)
        return err_set(err, ERR_NOMEM, "start: %s", err_text(ERR_NOMEM));
    for (char *part = strtok_r(spec->tmp_paths, ":", &rest); part != NULL;
         part = strtok_r(NULL, ":", &rest))
        if (in_tmp(part))
            add_path(&spec->shim.sandbox, part);
    return ERR_NONE;
}

/* Gives a workload's own user a name, without which ssh, Python's getpass and others fail. */
static void name_user(const struct desired_workload *workload, struct instance_spec *spec)
{
    const char *name = workload->data_from != NULL ? workload->data_from : workload->name;
    unsigned long id = spec->shim.uid;

    if (id < OS_USERS_FIRST || id - OS_USERS_FIRST >= OS_USERS_COUNT)
        return;
    snprintf(spec->passwd_line, sizeof spec->passwd_line,
             "covey-%.63s:*:%lu:%lu::%.3900s:/bin/sh\n", name, id, id, spec->folder);
    snprintf(spec->group_line, sizeof spec->group_line, "covey-%.63s:*:%lu:\n", name, id);
    spec->shim.sandbox.passwd_line = spec->passwd_line;
    spec->shim.sandbox.group_line = spec->group_line;
}

static int set_privileges(const struct instance_keeper *keeper,
                          const struct desired_workload *workload, struct instance_spec *spec,
                          struct err *err)
{
    static const char *const shared[] = {"/tmp", "/var/tmp", "/dev/shm"};
    const struct desired_security *security = &workload->security;
    struct shim_sandbox *sandbox = &spec->shim.sandbox;

    spec->shim.no_new_privileges = !security->may_escalate;
    if (!security->unfiltered && keeper->seccomp[0] != '\0' &&
        (keeper->root || spec->shim.no_new_privileges))
        sandbox->seccomp = keeper->seccomp;
    if (!keeper->root)
        return ERR_NONE;
    name_user(workload, spec);
    sandbox->private_tmp = !security->shared_tmp;
    sandbox->read_only = !security->writable_root;
    sandbox->bound = !security->may_escalate && workload->image == NULL; /* crun does that */
    sandbox->capability = security->capabilities;
    for (size_t i = 0; security->shared_tmp && i < sizeof shared / sizeof shared[0]; i++)
        add_path(sandbox, shared[i]);
    add_path(sandbox, spec->folder);
    for (const char *const *path = security->writable_paths; path != NULL && *path != NULL; path++)
        add_path(sandbox, *path);
    return sandbox->private_tmp ? add_covered(keeper, spec, err) : ERR_NONE;
}

static int show_result(const struct instance_keeper *keeper, const struct desired_result *result,
                       struct instance_spec *spec, struct err *err)
{
    char id[RESULT_ID_MAX];

    result_format_id(result, keeper->config.platform, id);
    return os_neighbours_show_result(&spec->neighbours, keeper->config.state_dir, id, &spec->shim,
                                     err);
}

static const char *name_folder_owner(const struct desired_workload *w)
{
    return w->data_from != NULL ? w->data_from : w->name;
}

/* Workloads of one app may open their folders to each other, as a database does for its backup job.
 * Those folders come and go while it runs, so they cannot be shown one by one. */
static bool has_sibling_folder(const struct desired *desired, const struct desired_workload *w)
{
    for (size_t i = 0; desired != NULL && i < desired->workload_count; i++) {
        const struct desired_workload *other = &desired->workloads[i];

        if (text_equals(other->app, w->app) &&
            !text_equals(name_folder_owner(other), name_folder_owner(w)))
            return true;
    }
    return false;
}

static int hide_neighbours(const struct instance_keeper *keeper, const struct effect_start *effect,
                           struct instance_spec *spec, struct err *err)
{
    const struct desired_workload *workload = effect->workload;
    int rc = os_neighbours_hide(&spec->neighbours, keeper->config.state_dir,
                                has_sibling_folder(effect->desired, workload), &spec->shim, err);

    for (size_t i = 0; rc == ERR_NONE && i < workload->result_count; i++) {
        const struct desired_result *result = &workload->results[i];

        rc = show_result(keeper, result, spec, err);
        /* A build may link to the toolchain that made it. */
        for (size_t k = 0; rc == ERR_NONE && k < result->download_count; k++)
            rc = show_result(keeper, &result->downloads[k], spec, err);
    }
    return rc;
}

static const char *join_patterns(const char *const *patterns, char list[OVERLAY_PATTERNS_MAX])
{
    _Static_assert(KIND_PATTERNS_MAX * (KIND_PATTERN_MAX + 1) <= OVERLAY_PATTERNS_MAX,
                   "no pattern is cut");

    for (size_t i = 0; i < text_list_count(patterns); i++)
        text_join(list, OVERLAY_PATTERNS_MAX, " ", "%s", patterns[i]);
    return list;
}

/* A workload that shares the folder but not the build would write past the overlay's locks. */
static int lock_layer(const struct effect_start *effect, struct instance_spec *spec,
                      struct err *err)
{
    const char *name = effect->workload->data_from;
    const struct desired_workload *owner =
        name != NULL ? desired_workload(effect->desired, name) : NULL;

    if (owner == NULL || result_find_writable(owner) == NULL)
        return ERR_NONE;
    spec->shim.sandbox.locked = spec->layer;
    return os_path_format(spec->layer, err, "%s/" OVERLAY_MAIN, spec->folder);
}

static int set_overlay(const struct instance_keeper *keeper, const struct effect_start *effect,
                       struct instance_spec *spec, struct err *err)
{
    const struct desired_result *build = result_find_writable(effect->workload);
    char id[RESULT_ID_MAX];

    if (!keeper->root || effect->home != NULL) /* the hooks of a restore get plain files */
        return ERR_NONE;
    if (build == NULL)
        return lock_layer(effect, spec, err);
    spec->shim.sandbox.overlay =
        (struct overlay_spec){.build = spec->build,
                              .home = spec->folder,
                              .caches = join_patterns(build->writable->caches, spec->caches),
                              .code = join_patterns(build->writable->code, spec->code)};
    result_format_id(build, keeper->config.platform, id);
    return os_path_format(spec->build, err, "%s/builds/results/%s", keeper->config.state_dir, id);
}

static bool has_default_memory(const struct effect_start *effect)
{
    return effect->desired != NULL && effect->desired->default_memory != 0;
}

uint64_t instance_memory_limit(const struct effect_start *effect)
{
    const struct desired_workload *workload = effect->workload;
    uint64_t limit;

    if (workload->memory_limit != 0 || !has_default_memory(effect))
        return workload->memory_limit;
    limit = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE) / 2;
    if (limit > effect->desired->default_memory)
        limit = effect->desired->default_memory;
    return limit > workload->memory_request ? limit : workload->memory_request;
}

static struct os_cgroup_limits limits_of(const struct effect_start *effect)
{
    const struct desired_workload *workload = effect->workload;

    return (struct os_cgroup_limits){.memory = instance_memory_limit(effect),
                                     .cpu_milli = workload->cpu_limit_milli,
                                     .pids = workload->pids_limit != 0 ? workload->pids_limit
                                                                       : INSTANCE_PIDS};
}

int instance_limit(const struct instance_keeper *keeper, const struct effect_start *effect,
                   const char *instance, struct err *err)
{
    const struct os_cgroup_limits limits = limits_of(effect);

    return os_cgroup_make(keeper->cgroup, instance, &limits, err);
}

int instance_spec_make(const struct instance_keeper *keeper, const struct effect_start *effect,
                       struct instance_spec *spec, struct err *err)
{
    const struct desired_workload *workload = effect->workload;
    const struct os_cgroup_limits limits = limits_of(effect);
    uint64_t log_bytes = workload->log_bytes != 0 ? workload->log_bytes : INSTANCE_LOG_BYTES;
    struct shim_spec *shim = &spec->shim;
    struct os_files_owner owner;
    int rc;

    memset(spec, 0, sizeof *spec);
    shim->instance = effect->instance;
    shim->generation = effect->generation;
    shim->log_file_bytes = log_bytes / (INSTANCE_LOG_FILES + 1);
    shim->log_files = INSTANCE_LOG_FILES;
    shim->log_age_s = workload->log_age_s;
    shim->nofile = workload->open_files_limit;
    if (has_default_memory(effect)) /* this holds without a memory controller too */
        shim->sandbox.tmp_bytes = limits.memory;
    shim->oom_score = workload->oom_score_adjust;
    shim->stop_signal = workload->stop_signal != 0 ? workload->stop_signal : SIGTERM;
    shim->stop_timeout_ms = (int64_t)workload->stop_grace_s * 1000;
    shim->deadline_ms = mono_is_never(effect->lease_until) ? 0 : effect->lease_until.ms;
    rc = instance_user(keeper, workload, &owner, err);
    if (rc != ERR_NONE)
        return rc;
    shim->switch_user = owner.set;
    shim->uid = owner.uid;
    shim->gid = owner.gid;
    if (keeper->root)
        find_groups(workload->user, shim);
    add_devices(workload->devices, spec);
    rc = add_groups(workload->security.groups, shim, err);
    if (rc == ERR_NONE)
        rc = make_folders(keeper, effect, spec, err);
    if (rc == ERR_NONE)
        rc = os_files_dir(keeper->config.run_dir, effect->instance, spec->files, sizeof spec->files,
                          err);
    if (rc != ERR_NONE)
        return rc;
    if (keeper->root && effect->home == NULL) /* the hooks of a restore need none */
        add_host_folders(workload, spec);
    if (keeper->root && effect->file_count > 0)
        shim->sandbox.executable = spec->files;
    os_cgroup_place(keeper->cgroup, effect->instance, &limits, &spec->cgroups);
    memcpy(shim->cgroups, spec->cgroups.cgroups, sizeof shim->cgroups);
    shim->working_dir = workload->working_dir != NULL ? workload->working_dir : spec->folder;
    rc = set_privileges(keeper, workload, spec, err);
    if (rc == ERR_NONE)
        rc = set_overlay(keeper, effect, spec, err);
    if (rc == ERR_NONE)
        rc = hide_neighbours(keeper, effect, spec, err);
    if (rc == ERR_NONE && workload->image != NULL)
        rc = os_image_complete_spec(keeper, effect, spec, err);
    return rc;
}

void instance_spec_free(struct instance_spec *spec)
{
    free(spec->tmp_paths);
    text_free(&spec->image.role);
    text_free(&spec->image.groups);
    text_free(&spec->image.volumes);
    text_free(&spec->image.hosts);
    text_free(&spec->image.links);
    text_free(&spec->image.sysctls);
    text_free(&spec->image.servers);
    text_free(&spec->image.resolver);
    text_free(&spec->image.mounts);
    text_free(&spec->image.devices);
    os_neighbours_free(&spec->neighbours);
}
