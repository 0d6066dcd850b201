#include "agent/supervisor/process/os_cgroup.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/supervisor/process/os_freezer.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_kernel_log.h"

#define PATH_BYTES 512
#define OWN_RUN_DIR "/run/covey"
#define CPU_PERIOD_US 100000
#define CPU_PERIOD_MOST_US 1000000    /* of the kernel: kernel/sched/core.c, max_cfs_quota_period */
#define CPU_QUOTA_LEAST_US 1000       /* likewise, min_cfs_quota_period */
#define CPUACCT OS_CGROUP_CONTROLLERS /* v1 counts with another controller than it limits */
#define HIERARCHIES (OS_CGROUP_CONTROLLERS + 1)
#define UNIFIED HIERARCHIES /* that of v2, even without controllers: for BPF and the freezer */

struct os_cgroup {
    int version;                          /* 2, 1, or 0 where neither can be used */
    char folder[UNIFIED + 1][PATH_BYTES]; /* the agent's, by controller; "": it is missing */
};

static const char *const controllers[HIERARCHIES] = {
    [OS_CGROUP_MEMORY] = "memory",
    [OS_CGROUP_CPU] = "cpu",
    [OS_CGROUP_PIDS] = "pids",
    [CPUACCT] = "cpuacct",
};

/* ---- files ---- */

static int write_file(const char *folder, const char *name, const char *text)
{
    char path[PATH_BYTES + 64];

    snprintf(path, sizeof path, "%s/%s", folder, name);
    return os_file_set(AT_FDCWD, path, text) ? 0 : errno;
}

static bool read_file(const char *folder, const char *name, char *text, size_t size)
{
    char path[PATH_BYTES + 64];

    snprintf(path, sizeof path, "%s/%s", folder, name);
    (void)os_file_read_into(AT_FDCWD, path, 0, text, size); /* its beginning is enough */
    return text[0] != '\0';
}

/* Whether @word stands in @text, between blanks or commas. */
static bool has_word(const char *text, const char *word)
{
    size_t len = strlen(word);

    for (const char *at = text; (at = strstr(at, word)) != NULL; at += len) {
        bool begins = at == text || strchr(" ,\n", at[-1]) != NULL;
        if (begins && (at[len] == '\0' || strchr(" ,\n", at[len]) != NULL))
            return true;
    }
    return false;
}

/* ---- what there is ---- */

/* One mount of @type ("cgroup2", "cgroup") that has @option; its path, or false. */
static bool find_mount(const char *type, const char *option, char path[PATH_BYTES])
{
    FILE *mounts = fopen("/proc/self/mounts", "re");
    char line[4096];
    bool found = false;

    while (mounts != NULL && !found && fgets(line, sizeof line, mounts) != NULL) {
        char where[PATH_BYTES];
        char kind[64];
        char options[2048];
        found = sscanf(line, "%*s %511s %63s %2047s", where, kind, options) == 3 &&
                strcmp(kind, type) == 0 && (option == NULL || has_word(options, option));
        if (found)
            memcpy(path, where, sizeof where);
    }
    if (mounts != NULL)
        fclose(mounts);
    return found;
}

static bool make_base(const char *mount, const char *base, char folder[PATH_BYTES])
{
    int n = snprintf(folder, PATH_BYTES, "%s/%s", mount, base);

    if (n > 0 && n < PATH_BYTES - INSTANCE_MAX - 1 && (mkdir(folder, 0755) == 0 || errno == EEXIST))
        return true;
    folder[0] = '\0';
    return false;
}

/* At a memory limit the kernel kills the largest process, and no other: a server usually survives
 * the loss of a child. Releases up to 0.5 had it kill the whole group, and their groups outlive an
 * upgrade. And no group may stay frozen by a copy that was killed with the last agent. */
static void review_groups(const char *base)
{
    DIR *groups = opendir(base);
    const struct dirent *group;
    char path[NAME_MAX + sizeof "/memory.oom.group"];

    if (groups == NULL)
        return;
    while ((group = readdir(groups)) != NULL) {
        snprintf(path, sizeof path, "%s/memory.oom.group", group->d_name);
        if (group->d_type != DT_DIR || group->d_name[0] == '.')
            continue;
        (void)os_file_set(dirfd(groups), path, "0");
        os_freezer_thaw_abandoned(dirfd(groups), group->d_name);
    }
    closedir(groups);
}

/* All controllers in one hierarchy. False: it has none of them for us. */
static bool open_v2(struct os_cgroup *c, const char *base)
{
    char mount[PATH_BYTES];
    char folder[PATH_BYTES];
    char text[256];
    bool any = false;

    if (!find_mount("cgroup2", NULL, mount) || !make_base(mount, base, folder))
        return false;
    memcpy(c->folder[UNIFIED], folder, sizeof folder);
    for (int i = 0; i < OS_CGROUP_CONTROLLERS; i++) {
        char enable[16];
        snprintf(enable, sizeof enable, "+%s", controllers[i]);
        (void)write_file(mount, "cgroup.subtree_control", enable); /* it may be on already */
        (void)write_file(folder, "cgroup.subtree_control", enable);
        if (read_file(folder, "cgroup.subtree_control", text, sizeof text) &&
            has_word(text, controllers[i])) {
            memcpy(c->folder[i], folder, sizeof folder);
            any = true;
        }
    }
    review_groups(folder);
    return any;
}

static bool open_v1(struct os_cgroup *c, const char *base)
{
    char mount[PATH_BYTES];
    bool any = false;

    for (int i = 0; i < HIERARCHIES; i++)
        if (find_mount("cgroup", controllers[i], mount) && make_base(mount, base, c->folder[i]))
            any = true;
    return any;
}

static void describe_missing(const struct os_cgroup *c, char missing[ERR_TEXT_MAX])
{
    missing[0] = '\0';
    if (c->version == 0)
        snprintf(missing, ERR_TEXT_MAX,
                 "agentd cannot create cgroups on this machine: workloads run without memory, CPU "
                 "and process limits. Mount cgroup2 at /sys/fs/cgroup, writable for agentd");
    else if (c->folder[OS_CGROUP_MEMORY][0] == '\0')
        snprintf(missing, ERR_TEXT_MAX,
                 "workloads run without memory limits: the memory controller is off. Add "
                 "cgroup_enable=memory to the line in /boot/firmware/cmdline.txt and reboot");
    else if (c->folder[OS_CGROUP_CPU][0] == '\0' || c->folder[OS_CGROUP_PIDS][0] == '\0')
        snprintf(missing, ERR_TEXT_MAX,
                 "workloads run without %s limits: the kernel lacks that cgroup controller, or it "
                 "is not delegated to agentd",
                 c->folder[OS_CGROUP_CPU][0] == '\0' ? "cpu" : "processes");
}

void os_cgroup_base_name(const char *run_dir, char name[OS_CGROUP_BASE_MAX])
{
    snprintf(name, OS_CGROUP_BASE_MAX, "covey%.*s", OS_CGROUP_BASE_MAX - (int)sizeof "covey",
             strcmp(run_dir, OWN_RUN_DIR) == 0 ? "" : run_dir);
    for (char *c = name; *c != '\0'; c++)
        if (*c == '/')
            *c = '-';
}

int os_cgroup_open(const char *base, struct os_cgroup **result, char missing[ERR_TEXT_MAX],
                   struct err *err)
{
    struct os_cgroup *c = calloc(1, sizeof *c);

    if (c == NULL)
        return err_set(err, ERR_NOMEM, "look for control groups: %s", err_text(ERR_NOMEM));
    if (open_v2(c, base))
        c->version = 2;
    else if (open_v1(c, base))
        c->version = 1;
    describe_missing(c, missing);
    *result = c;
    return ERR_NONE;
}

void os_cgroup_close(struct os_cgroup *cgroup)
{
    for (int i = 0; cgroup != NULL && i <= UNIFIED; i++)
        if (cgroup->folder[i][0] != '\0')
            rmdir(cgroup->folder[i]);
    free(cgroup);
}

bool os_cgroup_has(const struct os_cgroup *cgroup, enum os_cgroup_controller controller)
{
    return cgroup->folder[controller][0] != '\0';
}

void os_cgroup_lower_priority(const struct os_cgroup *cgroup)
{
    if (cgroup->version != 2 || !os_cgroup_has(cgroup, OS_CGROUP_CPU))
        return;
    (void)write_file(cgroup->folder[OS_CGROUP_CPU], "cpu.weight", "1");
    (void)write_file(cgroup->folder[OS_CGROUP_CPU], "io.weight", "1"); /* it may be off */
}

/* ---- one instance ---- */

static void group_path(const struct os_cgroup *c, int hierarchy, const char *instance,
                       char path[PATH_BYTES])
{
    char name[INSTANCE_MAX];

    shim_instance_file(instance, name);
    snprintf(path, PATH_BYTES, "%.380s/%s", c->folder[hierarchy], name);
}

/* The number behind @key in an instance's file with lines of "key number"; @key NULL: the file is
 * the number. */
static bool read_count(const struct os_cgroup *c, int hierarchy, const char *instance,
                       const char *name, const char *key, uint64_t *count)
{
    char folder[PATH_BYTES];
    char text[1024];
    size_t len = key != NULL ? strlen(key) : 0;
    const char *at = text;

    group_path(c, hierarchy, instance, folder);
    if (c->folder[hierarchy][0] == '\0' || !read_file(folder, name, text, sizeof text))
        return false;
    while (at != NULL && key != NULL && !(strncmp(at, key, len) == 0 && at[len] == ' ')) {
        at = strchr(at, '\n');
        if (at != NULL)
            at++;
    }
    if (at == NULL)
        return false;
    *count = strtoull(at + len, NULL, 10);
    return true;
}

/* Sets one limit; @value 0 lifts it. */
static int set_limit(const char *folder, const char *name, const char *none, uint64_t value)
{
    char text[32];

    snprintf(text, sizeof text, "%" PRIu64, value);
    return write_file(folder, name, value != 0 ? text : none);
}

static int set_memory(const struct os_cgroup *c, const char *folder, uint64_t bytes)
{
    int rc;

    if (c->version == 1)
        return set_limit(folder, "memory.limit_in_bytes", "-1", bytes);
    rc = set_limit(folder, "memory.max", "max", bytes);
    /* A limit that swap would soften is none on a card that wears out. Kernels without swap lack
     * the file. */
    (void)write_file(folder, "memory.swap.max", bytes != 0 ? "0" : "max");
    return rc;
}

void os_cgroup_cpu_max(uint32_t milli, char text[OS_CGROUP_CPU_TEXT])
{
    uint64_t quota = (uint64_t)milli * CPU_PERIOD_US / 1000;
    int period = CPU_PERIOD_US;

    if (quota < CPU_QUOTA_LEAST_US) { /* little by little takes a longer period */
        period = CPU_PERIOD_MOST_US;
        quota = (uint64_t)milli * CPU_PERIOD_MOST_US / 1000;
    }
    if (milli != 0)
        snprintf(text, OS_CGROUP_CPU_TEXT, "%" PRIu64 " %d", quota, period);
    else
        snprintf(text, OS_CGROUP_CPU_TEXT, "max");
}

static int set_cpu(const struct os_cgroup *c, const char *folder, uint32_t milli)
{
    uint64_t quota = (uint64_t)milli * CPU_PERIOD_US / 1000;
    char text[OS_CGROUP_CPU_TEXT];
    int rc;

    if (c->version == 2) {
        os_cgroup_cpu_max(milli, text);
        return write_file(folder, "cpu.max", text);
    }
    if (quota != 0 && quota < CPU_QUOTA_LEAST_US)
        quota = CPU_QUOTA_LEAST_US;
    rc = set_limit(folder, "cpu.cfs_quota_us", "-1", quota);
    return rc == ENOENT && milli == 0 ? 0 : rc; /* a kernel without CFS_BANDWIDTH */
}

static int set_limits(const struct os_cgroup *c, int hierarchy, const char *folder,
                      const struct os_cgroup_limits *limits)
{
    switch (hierarchy) {
    case OS_CGROUP_MEMORY:
        return set_memory(c, folder, limits->memory);
    case OS_CGROUP_CPU:
        return set_cpu(c, folder, limits->cpu_milli);
    case OS_CGROUP_PIDS:
        return set_limit(folder, "pids.max", "max", limits->pids);
    default:
        return 0;
    }
}

static void add_place(struct os_cgroup_place *place, const char path[PATH_BYTES])
{
    size_t n = 0;

    for (; place->cgroups[n] != NULL; n++)
        if (strcmp(place->cgroups[n], path) == 0)
            return; /* several controllers in one hierarchy */
    memcpy(place->path[n], path, PATH_BYTES);
    place->cgroups[n] = place->path[n];
}

/* With v1 each hierarchy that a process is moved into costs a grace period of the kernel's, up to
 * some milliseconds: those that would only count are left out. */
static bool is_entered(const struct os_cgroup *c, int hierarchy,
                       const struct os_cgroup_limits *limits)
{
    if (c->version == 2)
        return true;
    return hierarchy != CPUACCT && (hierarchy != OS_CGROUP_CPU || limits->cpu_milli != 0);
}

void os_cgroup_place(const struct os_cgroup *c, const char *instance,
                     const struct os_cgroup_limits *limits, struct os_cgroup_place *place)
{
    char path[PATH_BYTES];

    memset(place, 0, sizeof *place);
    for (int i = 0; i <= UNIFIED; i++) {
        if (c->folder[i][0] == '\0' || !is_entered(c, i, limits))
            continue;
        group_path(c, i, instance, path);
        add_place(place, path);
    }
}

void os_cgroup_places(const struct os_cgroup *c, const char *instance,
                      struct os_cgroup_place *place)
{
    const struct os_cgroup_limits every = {.cpu_milli = 1};

    os_cgroup_place(c, instance, &every, place);
}

void os_cgroup_stop_forks(const struct os_cgroup *c, const char *instance)
{
    char path[PATH_BYTES];

    if (!os_cgroup_has(c, OS_CGROUP_PIDS))
        return;
    group_path(c, OS_CGROUP_PIDS, instance, path);
    (void)write_file(path, "pids.max", "0");
}

int os_cgroup_make(const struct os_cgroup *c, const char *instance,
                   const struct os_cgroup_limits *limits, struct err *err)
{
    char path[PATH_BYTES];
    int rc;

    for (int i = 0; i <= UNIFIED; i++) {
        if (c->folder[i][0] == '\0')
            continue;
        group_path(c, i, instance, path);
        if (mkdir(path, 0755) != 0 && errno != EEXIST)
            return err_errno(err, ERR_IO, errno, "create the control group %s", path);
        rc = set_limits(c, i, path, limits);
        if (rc != 0)
            return err_errno(err, ERR_IO, rc, "set the limit of %s in the control group %s",
                             controllers[i], path);
    }
    return ERR_NONE;
}

void os_cgroup_add_unified(const struct os_cgroup *c, const char *instance, struct text *groups)
{
    char path[PATH_BYTES];

    if (c->folder[UNIFIED][0] == '\0')
        return;
    group_path(c, UNIFIED, instance, path);
    text_append(groups, path, strlen(path) + 1);
}

int os_cgroup_redirect_ports(const struct os_cgroup *c, const char *instance,
                             const struct os_port_redirects *redirects, struct err *err)
{
    bool is_empty = os_port_redirects_are_empty(redirects);
    char path[PATH_BYTES];

    if (c->folder[UNIFIED][0] == '\0')
        return is_empty ? ERR_NONE : err_set(err, ERR_IO, "this machine has no cgroup v2");
    group_path(c, UNIFIED, instance, path);
    return os_port_redirect_set(path, redirects, err);
}

void os_cgroup_refused(const struct os_cgroup *c, const char *instance,
                       struct os_cgroup_usage *usage)
{
    const char *oom = c->version == 2 ? "memory.events" : "memory.oom_control";

    memset(usage, 0, sizeof *usage);
    (void)read_count(c, OS_CGROUP_MEMORY, instance, oom, "oom_kill", &usage->oom_kills);
    if (usage->oom_kills > 0 && c->version == 2)
        (void)read_count(c, OS_CGROUP_MEMORY, instance, oom, "oom", &usage->limit_hits);
    else if (usage->oom_kills > 0)
        (void)read_count(c, OS_CGROUP_MEMORY, instance, "memory.failcnt", NULL, &usage->limit_hits);
    (void)read_count(c, OS_CGROUP_PIDS, instance, "pids.events", "max", &usage->pids_refused);
}

uint64_t os_cgroup_memory_limit(const struct os_cgroup *c, const char *instance)
{
    const char *name = c->version == 2 ? "memory.max" : "memory.limit_in_bytes";
    /* Without a limit, v2 has "max", which is read as 0. v1 has the most pages that the kernel can
     * count, which is just below 8 TiB on 32 bits. */
    const uint64_t unlimited = UINT64_C(1) << 42;
    uint64_t bytes = 0;

    (void)read_count(c, OS_CGROUP_MEMORY, instance, name, NULL, &bytes);
    return bytes < unlimited ? bytes : 0;
}

bool os_cgroup_last_killed(const struct os_cgroup *c, const char *instance, char *text, size_t size)
{
    const char *base = strrchr(c->folder[OS_CGROUP_MEMORY], '/');
    char path[PATH_BYTES];

    if (base == NULL)
        return false;
    group_path(c, OS_CGROUP_MEMORY, instance, path);
    return os_kernel_log_last_killed(path + (base - c->folder[OS_CGROUP_MEMORY]), text, size);
}

void os_cgroup_usage(const struct os_cgroup *c, const char *instance, struct os_cgroup_usage *usage)
{
    const char *memory = c->version == 2 ? "memory.current" : "memory.usage_in_bytes";
    bool *known = usage->known;

    os_cgroup_refused(c, instance, usage);
    known[OS_CGROUP_MEMORY] =
        read_count(c, OS_CGROUP_MEMORY, instance, memory, NULL, &usage->memory);
    known[OS_CGROUP_PIDS] =
        read_count(c, OS_CGROUP_PIDS, instance, "pids.current", NULL, &usage->pids);
    if (c->version == 2) {
        known[OS_CGROUP_CPU] =
            read_count(c, OS_CGROUP_CPU, instance, "cpu.stat", "usage_usec", &usage->cpu_us);
    } else if (read_count(c, CPUACCT, instance, "cpuacct.usage", NULL, &usage->cpu_us)) {
        known[OS_CGROUP_CPU] = usage->cpu_us > 0;
        usage->cpu_us /= 1000;
    }
}

bool os_cgroup_remove(const struct os_cgroup *c, const char *instance)
{
    char path[PATH_BYTES];
    bool gone = true;

    for (int i = 0; i <= UNIFIED; i++) {
        if (c->folder[i][0] == '\0')
            continue;
        group_path(c, i, instance, path);
        gone = (rmdir(path) == 0 || errno != EBUSY) && gone;
    }
    return gone;
}
