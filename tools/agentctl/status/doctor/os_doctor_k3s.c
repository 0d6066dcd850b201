/* The checks of agentctl doctor for a node that runs k3s. */
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "agent/desired/k3s_version.h"
#include "agent/k3s/install/os_unit.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"
#include "tools/agentctl/status/doctor/os_doctor_inside.h"

#define FILE_MAX 16384
#define PATH_LEN 512
#define MIB (1024.0 * 1024.0)
#define SERVER_MIB 1700 /* a 2 GB Pi reports less memory than 2 GB */
#define AGENT_MIB 450   /* the same for a 512 MB Pi */
/* Near this fraction of free space, the kubelet evicts pods and removes images. */
#define DISK_LOW_PART 0.1
#define DISK_MIB 2000 /* the images of k3s and a few of the user's */
#define VERSION_MS 30000
#define DATA "/var/lib/rancher"

static bool path_exists(const char *root, const char *path)
{
    char whole[PATH_LEN];

    return snprintf(whole, sizeof whole, "%s/%s", root, path) < (int)sizeof whole &&
           access(whole, F_OK) == 0;
}

/* Pods need the memory cgroup controller, which Raspberry Pi kernels disable by default. */
static void check_memory_cgroup(const struct doctor_where *where, struct doctor_finding *f)
{
    char text[FILE_MAX] = "";
    bool whole = doctor_read(where->sys, "fs/cgroup/cgroup.controllers", text, sizeof text);

    doctor_seen(f, "the kernel %s control groups for memory",
                strstr(text, "memory") != NULL || path_exists(where->sys, "fs/cgroup/memory")
                    ? "has"
                    : "has no");
    if (strstr(text, "memory") != NULL || (!whole && path_exists(where->sys, "fs/cgroup/memory")))
        return;
    doctor_wrong(f, DOCTOR_BAD, "k3s does not start: it cannot limit the memory of pods");
    doctor_fix(f, "append cgroup_enable=memory to the one line of /boot/firmware/cmdline.txt, and "
                  "reboot");
}

/* Whether modprobe would find the module @name. The parent of @proc is the root file system. */
static bool can_be_loaded(const char *proc, const char *name)
{
    struct utsname kernel;
    char path[PATH_LEN], line[PATH_LEN], wanted[64];
    bool found = false;
    FILE *file;

    if (uname(&kernel) != 0)
        return false;
    snprintf(path, sizeof path, "%.300s/../lib/modules/%s/modules.dep", proc, kernel.release);
    snprintf(wanted, sizeof wanted, "/%s.ko", name);
    file = fopen(path, "re");
    while (file != NULL && !found && fgets(line, sizeof line, file) != NULL)
        found = strstr(line, wanted) != NULL && strchr(line, ':') > strstr(line, wanted);
    if (file != NULL)
        fclose(file);
    return found;
}

static void check_modules(const struct doctor_where *where, struct doctor_finding *f)
{
    /* A module shows in /sys or /proc even if it is built into the kernel. */
    static const struct {
        const char *name, *proc;
    } wanted[] = {{"overlay", "fs/overlay"},
                  {"br_netfilter", "sys/net/bridge/bridge-nf-call-iptables"},
                  {"vxlan", "none"}};
    char missing[64] = "", path[64], systems[FILE_MAX] = "";

    (void)doctor_read(where->proc, "filesystems", systems, sizeof systems);
    for (size_t i = 0; i < sizeof wanted / sizeof wanted[0]; i++) {
        snprintf(path, sizeof path, "module/%s", wanted[i].name);
        if (!path_exists(where->sys, path) && !path_exists(where->proc, wanted[i].proc) &&
            strstr(systems, wanted[i].name) == NULL && !can_be_loaded(where->proc, wanted[i].name))
            text_join(missing, sizeof missing, "", " %s", wanted[i].name);
    }
    if (missing[0] == '\0') {
        doctor_seen(f, "overlay, br_netfilter and vxlan are there");
        return;
    }
    doctor_seen(f, "the kernel has no module%s", missing);
    doctor_wrong(f, DOCTOR_BAD, "Pods get no file system or no network");
    doctor_fix(f, "after a kernel upgrade, reboot. Otherwise: sudo apt install --reinstall "
                  "linux-image-$(uname -r)");
}

static void check_memory(const struct doctor_where *where, struct doctor_finding *f)
{
    char text[FILE_MAX];
    const char *line =
        doctor_read(where->proc, "meminfo", text, sizeof text) ? strstr(text, "MemTotal:") : NULL;
    double total = line != NULL ? strtod(line + strlen("MemTotal:"), NULL) / 1024 : 0;

    if (line == NULL) {
        doctor_skip(f, "%s/meminfo cannot be read", where->proc);
        return;
    }
    doctor_seen(f, "%.0f MiB for a k3s %s", total, where->k3s_server ? "server" : "agent");
    if (total >= (where->k3s_server ? SERVER_MIB : AGENT_MIB))
        return;
    doctor_wrong(f, DOCTOR_BAD, "There is too little memory for k3s and its pods");
    doctor_fix(f, where->k3s_server
                      ? "name a Pi with 2 GB or more as the server in the K3s document"
                      : "leave this Pi out: spec.agents of the K3s document");
}

static void check_swap(const struct doctor_where *where, struct doctor_finding *f)
{
    char text[FILE_MAX];
    const char *line = NULL;
    char name[64];

    if (doctor_read(where->proc, "swaps", text, sizeof text))
        line = strchr(text, '\n');
    while (line != NULL && strncmp(line + 1, "/dev/zram", strlen("/dev/zram")) == 0)
        line = strchr(line + 1, '\n');
    if (line == NULL || line[1] == '\0') {
        doctor_seen(f, "none, or in compressed memory");
        return;
    }
    snprintf(name, sizeof name, "%.*s", (int)strcspn(line + 1, " \t"), line + 1);
    doctor_seen(f, "%s", name);
    doctor_wrong(f, DOCTOR_WARNING, "Swapping wears out the SD card when pods run out of memory");
    doctor_fix(f,
               "Debian 13: Mechanism=zram below [Main] in /etc/rpi/swap.conf.d/90-covey.conf, and "
               "reboot. Debian 12: sudo systemctl disable --now dphys-swapfile");
}

static bool is_on_card(const struct doctor_where *where, const char *path)
{
    struct stat status;
    char link[PATH_LEN], target[PATH_LEN];
    ssize_t n;

    if (os_stat(path, &status) != 0)
        return false;
    snprintf(link, sizeof link, "%.400s/dev/block/%u:%u", where->sys, major(status.st_dev),
             minor(status.st_dev));
    n = readlink(link, target, sizeof target - 1);
    target[n > 0 ? n : 0] = '\0';
    return strstr(target, "mmcblk") != NULL;
}

static void check_disk(const struct doctor_where *where, struct doctor_finding *f)
{
    const char *path = access(DATA, F_OK) == 0 ? DATA : "/var/lib";
    struct statvfs disk;
    double left, part;

    if (statvfs(path, &disk) != 0 || disk.f_blocks == 0) {
        doctor_skip(f, "%s cannot be checked", path);
        return;
    }
    left = (double)disk.f_bavail * (double)disk.f_frsize / MIB;
    part = (double)disk.f_bavail / (double)disk.f_blocks;
    doctor_seen(f, "%.0f MiB are left for " DATA ", %.0f %%", left, 100 * part);
    if (part < DISK_LOW_PART || left < DISK_MIB) {
        doctor_wrong(f, DOCTOR_BAD,
                     "There is no disk space for images: pods will not start, or are evicted");
        doctor_fix(f, "find large files: du -xh --max-depth=2 / | sort -h | tail");
    } else if (where->k3s_server && is_on_card(where, path)) {
        doctor_wrong(f, DOCTOR_WARNING,
                     "A k3s server writes 25 to 40 MB an hour when idle, much more under load: "
                     "this wears out an SD card within months");
        doctor_fix(f, "put " DATA " on an SSD at the Pi's USB port");
    }
}

/* A line of /proc/net/tcp is "0: 00000000:192B 00000000:0000 0A …": slot, local address and port,
 * remote address and port, state. */
static bool is_listener(const char *line, const char *protocol, unsigned port)
{
    const char *at = strchr(line, ':');
    char *end;

    at = at != NULL ? strchr(at + 1, ':') : NULL;
    if (at == NULL || strtoul(at + 1, &end, 16) != port)
        return false;
    at = strchr(end, ':');
    return protocol[0] == 'u' ||
           (at != NULL && strlen(at) > 6 && strtoul(at + 6, NULL, 16) == TCP_LISTEN);
}

/* Whether a socket listens on @port of any address. */
static bool is_port_in_use(const char *proc, const char *protocol, unsigned port)
{
    char path[PATH_LEN], line[PATH_LEN];
    bool taken = false;
    FILE *file;

    snprintf(path, sizeof path, "%.400s/net/%s", proc, protocol);
    file = fopen(path, "re");
    while (file != NULL && !taken && fgets(line, sizeof line, file) != NULL)
        taken = is_listener(line, protocol, port);
    if (file != NULL)
        fclose(file);
    return taken;
}

static void check_ports(const struct doctor_where *where, struct doctor_finding *f)
{
    static const struct {
        const char *protocols[2];
        unsigned port;
        bool server;
    } wanted[] = {{{"tcp", "tcp6"}, 6443, true},
                  {{"tcp", "tcp6"}, 10250, false},
                  {{"udp", "udp6"}, 8472, false}};
    char taken[64] = "";

    if (where->k3s_runs) {
        doctor_seen(f, "k3s runs");
        return;
    }
    for (size_t i = 0; i < sizeof wanted / sizeof wanted[0]; i++)
        if ((where->k3s_server || !wanted[i].server) &&
            (is_port_in_use(where->proc, wanted[i].protocols[0], wanted[i].port) ||
             is_port_in_use(where->proc, wanted[i].protocols[1], wanted[i].port)))
            text_join(taken, sizeof taken, "", " %u", wanted[i].port);
    doctor_seen(f, taken[0] != '\0' ? "taken:%s" : "they are free%s", taken);
    if (taken[0] == '\0')
        return;
    doctor_wrong(f, DOCTOR_BAD, "k3s is not running, and another process uses ports that it needs");
    doctor_fix(f, "ss -lntup shows the process; it may be k3s itself, if it is starting or was "
                  "started by hand");
}

/* The parent of where->proc is the root file system. */
void doctor_k3s_version(const struct doctor_where *where, struct doctor_finding *f)
{
    char program[PATH_LEN], version[48] = "";
    const char *const argv[] = {program, "--version", NULL};
    const struct child_spec spec = {.argv = argv, .output_max = FILE_MAX, .timeout_ms = VERSION_MS};
    struct child_result result;

    snprintf(program, sizeof program, "%.400s/../usr/local/bin/k3s", where->proc);
    if (child_run(&spec, &result, NULL) == ERR_NONE) {
        (void)sscanf(result.output, "k3s version %47s", version);
        child_result_free(&result);
    }
    if (version[0] == '\0') {
        doctor_skip(f, "/usr/local/bin/k3s is not installed, or does not say its version");
        return;
    }
    doctor_seen(f, "k3s %s; Covey knows versions up to " K3S_KNOWN_VERSION, version);
    if (k3s_version_is_unsupported(version, where->now)) {
        doctor_wrong(f, DOCTOR_WARNING,
                     "this version of k3s is past its end of support, and gets no security fixes");
        doctor_fix(f, "upgrade one minor version at a time: change spec.version of the K3s "
                      "manifest, or run sudo agentctl software install k3s --version VERSION");
    }
    if (!k3s_version_is_unknown(version))
        return;
    doctor_wrong(f, DOCTOR_WARNING,
                 "k3s is newer than any version that Covey knows, so a chart may be misjudged");
    doctor_fix(f, "upgrade Covey, or let Flux install the charts: sync.applier: flux");
}

void doctor_k3s_options(const struct doctor_where *where, struct doctor_finding *f)
{
    bool server = where->k3s_server || access(DATA "/k3s/server", F_OK) == 0;
    const char *unit = server ? "k3s.service" : "k3s-agent.service";
    struct k3s_options options;

    if (!os_unit_read_options(unit, &options)) {
        doctor_skip(f, "only root can read the files in " K3S_ETC);
    } else if (options.node_ip_argument) {
        doctor_seen(f, "%s has --node-ip", unit);
        doctor_wrong(f, DOCTOR_WARNING,
                     "k3s does not follow a new address of this Pi, and cannot be handed over");
        doctor_fix(f,
                   "remove --node-ip with sudo systemctl edit --full %s, then create an empty "
                   "file " K3S_ETC "/config.yaml.d/covey.yaml",
                   unit);
    } else if (k3s_options_need_node_ip(&options, where->interface)) {
        doctor_seen(f, "k3s has flannel-iface %s and no node-ip", options.interface);
        doctor_wrong(f, DOCTOR_BAD, "k3s does not start while this Pi holds a virtual IP");
        doctor_fix(f, "set node-ip in " K3S_ETC "/config.yaml, or hand k3s over to a K3s document "
                      "with an empty file " K3S_ETC "/config.yaml.d/covey.yaml");
    } else {
        doctor_seen(f, "%s has no option that conflicts", unit);
    }
}

const struct doctor_check doctor_k3s_checks[] = {
    {"k3s-cgroups", check_memory_cgroup},
    {"k3s-modules", check_modules},
    {"k3s-memory", check_memory},
    {"k3s-swap", check_swap},
    {"k3s-disk", check_disk},
    {"k3s-ports", check_ports},
    {NULL, NULL},
};
