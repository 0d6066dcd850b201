/* Tries each feature of the kernel that Covey uses, which also loads its module. Raspberry Pi's
 * bcm2711_defconfig has them all, but many as modules, and those are gone between an upgrade of the
 * kernel and the reboot. The check "cgroups" covers the controllers. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/fanotify.h>
#include <sys/syscall.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <linux/bpf.h>
#include <linux/mount.h>
#include <linux/seccomp.h>

#include "agent/sys/namespaces/id_block.h"
#include "agent/sys/namespaces/os_user_namespace.h"
#include "agent/sys/os_child.h"
#include "proto/base/build.h"
#include "proto/base/text.h"
#include "tools/agentctl/status/doctor/os_doctor_inside.h"

#define TOOL_MS 10000
#define OLDEST_KERNEL "5.19" /* the first whose overlays take idmapped layers */
#define CHAIN(family, hook, rule)                                                                  \
    "table " family " covey_doctor {\nchain c { type " hook " priority 0; " rule "\n}\n}\n"

/* Takes the result of a system call that returns a descriptor. */
static int close_or_fail(long fd, struct err *err)
{
    if (fd < 0)
        return err_set(err, ERR_IO, "%s", strerror(errno));
    close((int)fd);
    return ERR_NONE;
}

static int try_version(struct err *err)
{
    struct utsname system = {0};

    if (uname(&system) == 0 && strverscmp(system.release, OLDEST_KERNEL) >= 0)
        return ERR_NONE;
    return err_set(err, ERR_VERSION, "this is Linux %s", system.release);
}

static int try_user_namespace(struct err *err)
{
    const struct id_mapping block = {
        .uid = ID_BLOCK_FIRST, .gid = ID_BLOCK_FIRST, .count = ID_BLOCK_SIZE};

    return close_or_fail(os_user_namespace_open(block), err);
}

static int try_overlay(struct err *err)
{
    return close_or_fail(syscall(SYS_fsopen, "overlay", FSOPEN_CLOEXEC), err);
}

static int try_seccomp(struct err *err)
{
    uint32_t action = SECCOMP_RET_ERRNO;

    if (syscall(SYS_seccomp, SECCOMP_GET_ACTION_AVAIL, 0, &action) == 0)
        return ERR_NONE;
    return err_set(err, ERR_IO, "%s", strerror(errno));
}

/* The program allows every bind, and is never attached. */
static int try_cgroup_bpf(struct err *err)
{
    static const struct bpf_insn program[] = {{.code = BPF_ALU64 | BPF_MOV | BPF_K, .imm = 1},
                                              {.code = BPF_JMP | BPF_EXIT}};
    union bpf_attr request;

    memset(&request, 0, sizeof request);
    request.prog_type = BPF_PROG_TYPE_CGROUP_SOCK_ADDR;
    request.expected_attach_type = BPF_CGROUP_INET4_BIND;
    request.insns = (uintptr_t)program;
    request.insn_cnt = sizeof program / sizeof program[0];
    request.license = (uintptr_t) "";
    return close_or_fail(syscall(SYS_bpf, BPF_PROG_LOAD, &request, sizeof request), err);
}

static int try_fanotify(struct err *err)
{
    return close_or_fail(fanotify_init(FAN_CLOEXEC | FAN_REPORT_DFID_NAME_TARGET, O_RDONLY), err);
}

/* The namespace ends with the program, and the pair with it. */
static int try_veth(struct err *err)
{
    static const char *const argv[] = {"unshare", "--net", "ip",   "link",
                                       "add",     "type",  "veth", NULL};

    return child_call(argv, "", TOOL_MS, err);
}

static const struct feature {
    const char *name, *needed_by;
    int (*try)(struct err *err);
    const char *rules; /* in place of .try: the kernel checks them, and applies none */
} features[] = {
    {"Linux " OLDEST_KERNEL, "images", .try = try_version},
    {"user namespaces", "images", .try = try_user_namespace},
    {"overlayfs", "images and pushed apps", .try = try_overlay},
    {"veth", "images", .try = try_veth},
    {"seccomp", "every app", .try = try_seccomp},
    {"cgroup BPF", "assigned ports", .try = try_cgroup_bpf},
    {"fanotify", "quick copies", .try = try_fanotify},
    {"nft arp", "virtual IPs", .rules = CHAIN("arp", "filter hook input", "arp operation reply")},
    {"nft fib", "the reverse proxy",
     .rules = CHAIN("inet", "filter hook prerouting", "fib daddr type local")},
    {"nft socket", "the reverse proxy",
     .rules = CHAIN("inet", "filter hook prerouting", "socket transparent 1")},
    {"nft tproxy", "the reverse proxy",
     .rules = CHAIN("inet", "filter hook prerouting", "meta l4proto tcp tproxy ip to 127.0.0.1:1")},
    {"nft reject", "network policies",
     .rules = CHAIN("inet", "filter hook output", "ct state new reject")},
    {"nft nat", "images and UDP ports",
     .rules = CHAIN("ip", "nat hook prerouting", "dnat to 127.0.0.1")},
    {"nft masquerade", "images", .rules = CHAIN("ip", "nat hook postrouting", "masquerade")},
    {"nft numgen", "published ports",
     .rules = CHAIN("ip", "filter hook prerouting", "numgen inc mod 2 0")},
    {"nft dup", "published ports",
     .rules = CHAIN("ip", "filter hook prerouting", "dup to 127.0.0.1")},
};
#define FEATURES (sizeof features / sizeof features[0])

static int try_feature(const struct feature *feature, struct err *err)
{
    static const char *const nft[] = {"nft", "--check", "-f", "-", NULL};

    return feature->try != NULL ? feature->try(err) : child_call(nft, feature->rules, TOOL_MS, err);
}

void doctor_kernel(const struct doctor_where *where, struct doctor_finding *f)
{
    char missing[DOCTOR_TEXT_MAX] = "";
    struct err err;

    (void)where;
    doctor_seen(f, "all %zu features that Covey uses work", FEATURES);
    for (const struct feature *feature = features; feature < features + FEATURES; feature++) {
        if (try_feature(feature, &err) == ERR_NONE)
            continue;
        if (missing[0] == '\0')
            doctor_seen(f, "%s: %s", feature->name, err.text);
        text_join(missing, sizeof missing, ", ", "%s (for %s)", feature->name, feature->needed_by);
    }
    if (missing[0] == '\0')
        return;
    doctor_wrong(f, DOCTOR_BAD, "The kernel lacks %s", missing);
    doctor_fix(f, "reboot this Pi if its kernel was upgraded since the boot. Otherwise use the "
                  "kernel of Raspberry Pi OS or Debian");
}

void doctor_machine(const struct doctor_where *where, struct doctor_finding *f)
{
    char model[DOCTOR_TEXT_MAX], debian[DOCTOR_TEXT_MAX];
    struct utsname system = {0};

    (void)uname(&system);
    if (!doctor_read(where->proc, "device-tree/model", model, sizeof model))
        snprintf(model, sizeof model, "not a Raspberry Pi");
    if (!doctor_read("/etc", "debian_version", debian, sizeof debian))
        snprintf(debian, sizeof debian, "unknown");
    doctor_seen(f, "%s; Covey %s%s, %zu bits; Debian %s; Linux %s, %s, pages of %ld KiB", model,
                COVEY_VERSION, covey_build_suffix, sizeof(void *) * 8, debian, system.release,
                system.machine, sysconf(_SC_PAGESIZE) / 1024);
}
