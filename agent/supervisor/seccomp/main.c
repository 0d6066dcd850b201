/* agent-seccomp FILE: writes the default filter of system calls for workloads, as BPF, to FILE.
 *
 * A program of its own, run by agentd at its start, so that libseccomp is in the memory of neither
 * agentd nor the shims. Every system call that libseccomp knows for this machine is allowed, save
 * those below: they are for administrators, or have been the way out of many a sandbox. What it
 * does not know, as those of a kernel newer than it, fails with ENOSYS. */
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <seccomp.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "agent/sys/os_file.h"

#define NUMBERS_MAX 1024     /* system calls are numbered below this */
#define ARM_PRIVATE 0x0f0000 /* those of 32-bit ARM, a handful, begin here */
#define ARM_PRIVATE_MAX 8
#define REFUSE SCMP_ACT_ERRNO(EPERM)

/* Fail with EPERM. */
static const char *const refused[] = {
    "acct",
    "add_key",
    "adjtimex",
    "bpf",
    "chroot",
    "clock_adjtime",
    "clock_adjtime64",
    "clock_settime",
    "clock_settime64",
    "create_module",
    "delete_module",
    "fanotify_init",
    "finit_module",
    "fsconfig",
    "fsmount",
    "fsopen",
    "fspick",
    "get_kernel_syms",
    "get_mempolicy",
    "init_module",
    "io_uring_enter",
    "io_uring_register",
    "io_uring_setup",
    "ioperm",
    "iopl",
    "kcmp",
    "kexec_file_load",
    "kexec_load",
    "keyctl",
    "lookup_dcookie",
    "mbind",
    "migrate_pages",
    "mount",
    "mount_setattr",
    "move_mount",
    "move_pages",
    "name_to_handle_at",
    "nfsservctl",
    "open_by_handle_at",
    "open_tree",
    "perf_event_open",
    "pidfd_getfd",
    "pivot_root",
    "process_madvise",
    "process_vm_readv",
    "process_vm_writev",
    "ptrace",
    "query_module",
    "quotactl",
    "quotactl_fd",
    "reboot",
    "request_key",
    "set_mempolicy",
    "setdomainname",
    "sethostname",
    "setns",
    "settimeofday",
    "stime",
    "swapoff",
    "swapon",
    "_sysctl",
    "syslog",
    "umount",
    "umount2",
    "unshare",
    "uselib",
    "userfaultfd",
    "vhangup",
    "vm86",
    "vm86old",
    NULL,
};

/* sshd needs chroot, which in an image reaches only the image's own files. */
static bool is_refused(const char *name, bool is_for_images)
{
    return text_list_has(refused, name) && !(is_for_images && strcmp(name, "chroot") == 0);
}

/* Namespaces of its own would give a workload the privileges that the filter is to keep from it.
 * clone3's flags lie in memory, where a filter cannot see them: with ENOSYS the C library takes
 * clone. */
static int add_clone(scmp_filter_ctx filter)
{
    const scmp_datum_t namespaces = CLONE_NEWNS | CLONE_NEWCGROUP | CLONE_NEWUTS | CLONE_NEWIPC |
                                    CLONE_NEWUSER | CLONE_NEWPID | CLONE_NEWNET;

    return seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(clone), 1,
                            SCMP_A0(SCMP_CMP_MASKED_EQ, namespaces, 0));
}

/* The calls that could make a setuid or setgid program. chmod may set the setgid bit, because
 * folders need it, and openat2 has its mode in memory, where a filter cannot see it. So the shim
 * also mounts a workload's writable folders with nosuid. */
static const struct mode_call {
    const char *name;
    unsigned mode;  /* the index of that argument */
    mode_t refused; /* bits of it */
    bool has_flags; /* the argument before it says whether a file is created */
} mode_calls[] = {
    {"chmod", 1, S_ISUID, false},
    {"fchmod", 1, S_ISUID, false},
    {"fchmodat", 2, S_ISUID, false},
    {"fchmodat2", 2, S_ISUID, false},
    {"creat", 1, S_ISUID | S_ISGID, false},
    {"mknod", 1, S_ISUID | S_ISGID, false},
    {"mknodat", 2, S_ISUID | S_ISGID, false},
    {"open", 2, S_ISUID | S_ISGID, true},
    {"openat", 3, S_ISUID | S_ISGID, true},
};

static const struct mode_call *find_mode_call(const char *name)
{
    for (size_t i = 0; i < sizeof mode_calls / sizeof mode_calls[0]; i++)
        if (strcmp(mode_calls[i].name, name) == 0)
            return &mode_calls[i];
    return NULL;
}

/* Adds the rules for a mode whose refused bits are exactly @bits. */
static int add_mode(scmp_filter_ctx filter, const struct mode_call *call, mode_t bits)
{
    enum { UNNAMED = O_TMPFILE & ~O_DIRECTORY, CREATING = O_CREAT | UNNAMED };
    static const scmp_datum_t flags[] = {0, O_CREAT, UNNAMED};
    const struct scmp_arg_cmp mode = SCMP_CMP(call->mode, SCMP_CMP_MASKED_EQ, call->refused, bits);
    int number = seccomp_syscall_resolve_name(call->name);
    int rc = 0;

    if (!call->has_flags)
        return seccomp_rule_add(filter, bits != 0 ? REFUSE : SCMP_ACT_ALLOW, number, 1, mode);
    for (size_t i = 0; rc == 0 && i < sizeof flags / sizeof flags[0]; i++) {
        bool refuses = bits != 0 && flags[i] != 0;

        rc = seccomp_rule_add(filter, refuses ? REFUSE : SCMP_ACT_ALLOW, number, 2, mode,
                              SCMP_CMP(call->mode - 1, SCMP_CMP_MASKED_EQ, CREATING, flags[i]));
    }
    return rc;
}

/* libseccomp has no order among the rules of one call, so they must not overlap. */
static int add_modes(scmp_filter_ctx filter, const struct mode_call *call)
{
    static const mode_t bits[] = {0, S_ISUID, S_ISGID, S_ISUID | S_ISGID};
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < sizeof bits / sizeof bits[0]; i++)
        if ((bits[i] & ~call->refused) == 0)
            rc = add_mode(filter, call, bits[i]);
    return rc;
}

/* Of the system call that @arch numbers so, for both widths; nothing if @done has it too. */
static int add_number(scmp_filter_ctx filter, uint32_t arch, int number, uint32_t done,
                      bool is_for_images)
{
    char *name = seccomp_syscall_resolve_num_arch(arch, number);
    uint32_t action;
    int rc = 0;

    if (name == NULL)
        return 0;
    if (done != 0 && seccomp_syscall_resolve_name_arch(done, name) >= 0) {
        rc = 0;
    } else if (strcmp(name, "clone") == 0) {
        rc = add_clone(filter);
    } else if (find_mode_call(name) != NULL) {
        rc = add_modes(filter, find_mode_call(name));
    } else if (strcmp(name, "clone3") != 0) {
        action = is_refused(name, is_for_images) ? REFUSE : SCMP_ACT_ALLOW;
        rc = seccomp_rule_add(filter, action, seccomp_syscall_resolve_name(name), 0);
    }
    free(name);
    return rc;
}

static int add_numbers(scmp_filter_ctx filter, uint32_t arch, uint32_t done, bool is_for_images)
{
    int rc = 0;

    for (int n = 0; rc == 0 && n < NUMBERS_MAX; n++)
        rc = add_number(filter, arch, n, done, is_for_images);
    for (int n = 0; rc == 0 && arch == SCMP_ARCH_ARM && n < ARM_PRIVATE_MAX; n++)
        rc = add_number(filter, arch, ARM_PRIVATE + n, done, is_for_images);
    return rc;
}

/* A 64-bit kernel runs programs of both widths, and 32-bit Raspberry Pi OS boots one by default.
 * Installers that ask uname fetch 64-bit programs there; without rules for their architecture each
 * would be killed at its first system call. 0: there is no other. */
static uint32_t other_width(uint32_t arch)
{
    return arch == SCMP_ARCH_ARM       ? SCMP_ARCH_AARCH64
           : arch == SCMP_ARCH_AARCH64 ? SCMP_ARCH_ARM
           : arch == SCMP_ARCH_X86_64  ? SCMP_ARCH_X86
           : arch == SCMP_ARCH_X86     ? SCMP_ARCH_X86_64
                                       : 0;
}

static int make_filter(scmp_filter_ctx *result, bool is_for_images)
{
    uint32_t arch = seccomp_arch_native();
    uint32_t other = other_width(arch);
    scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ERRNO(ENOSYS));
    int rc = 0;

    if (filter == NULL)
        return -ENOMEM;
    rc = seccomp_attr_set(filter, SCMP_FLTATR_CTL_NNP, 0);
    /* A tree instead of a list: a system call costs ten comparisons, not hundreds. */
    if (rc == 0)
        rc = seccomp_attr_set(filter, SCMP_FLTATR_CTL_OPTIMIZE, 2);
    if (rc == 0 && other != 0)
        rc = seccomp_arch_add(filter, other);
    if (rc == 0)
        rc = add_numbers(filter, arch, 0, is_for_images);
    if (rc == 0 && other != 0)
        rc = add_numbers(filter, other, arch, is_for_images);
    if (rc != 0) {
        seccomp_release(filter);
        return rc;
    }
    *result = filter;
    return 0;
}

int main(int argc, char **argv)
{
    bool is_for_images = argc == 3 && strcmp(argv[2], "images") == 0;
    scmp_filter_ctx filter;
    struct os_replacement file;
    int rc;

    if (argc != 2 && !is_for_images) {
        fputs("usage: agent-seccomp FILE [images]   (agentd runs it)\n", stderr);
        return 2;
    }
    rc = make_filter(&filter, is_for_images);
    if (rc != 0) {
        fprintf(stderr, "create the filter of system calls: %s\n", strerror(-rc));
        return 1;
    }
    if (os_file_begin(&file, AT_FDCWD, argv[1], 0644, NULL) != ERR_NONE)
        rc = -errno;
    else if ((rc = seccomp_export_bpf(filter, file.fd)) != 0)
        os_file_abort(&file);
    else
        rc = os_file_commit(&file, OS_VOLATILE, NULL) == ERR_NONE ? 0 : -errno;
    seccomp_release(filter);
    if (rc != 0) {
        fprintf(stderr, "write %s: %s\n", argv[1], strerror(-rc));
        return 1;
    }
    return 0;
}
