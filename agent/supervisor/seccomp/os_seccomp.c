#include "agent/supervisor/seccomp/os_seccomp.h"

#include <errno.h>
#include <grp.h>
#include <seccomp.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#define NOBODY 65534 /* the uid and gid of nobody on Debian */

/* A deny list, because the libraries decide which other system calls are made. */
static const char *const denied_calls[] = {
    "execve",           "execveat", "fork",     "vfork",  "ptrace", "bind",   "listen",
    "process_vm_readv", "mount",    "unshare",  "setns",  "bpf",    "keyctl", "add_key",
    "request_key",      "chmod",    "fchmodat", "rename", "unlink", "mkdir",  "renameat2",
    "unlinkat",         "mkdirat",
};

static bool load_filter(bool network)
{
    scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ALLOW);
    int rc = filter != NULL ? 0 : -ENOMEM;

    for (size_t i = 0; rc == 0 && i < sizeof denied_calls / sizeof denied_calls[0]; i++) {
        int number = seccomp_syscall_resolve_name(denied_calls[i]);
        if (number >= 0) /* each architecture lacks some of them */
            rc = seccomp_rule_add(filter, SCMP_ACT_ERRNO(EPERM), number, 0);
    }
    /* i386 passes the arguments of socket in memory, where the rule would refuse every family. */
    if (rc == 0 && !network && seccomp_arch_native() != SCMP_ARCH_X86)
        rc = seccomp_rule_add(filter, SCMP_ACT_ERRNO(EPERM), SCMP_SYS(socket), 1,
                              SCMP_A0(SCMP_CMP_NE, AF_UNIX, 0));
    if (rc == 0)
        rc = seccomp_load(filter); /* sets no_new_privs */
    seccomp_release(filter);
    errno = -rc;
    return rc == 0;
}

bool os_drop_privileges(bool network)
{
    const struct rlimit nothing = {0, 0};
    const gid_t group = NOBODY;

    if (setrlimit(RLIMIT_CORE, &nothing) != 0 || chdir("/") != 0)
        return false;
    if (geteuid() == 0 && (setgroups(1, &group) != 0 || setresgid(NOBODY, NOBODY, NOBODY) != 0 ||
                           setresuid(NOBODY, NOBODY, NOBODY) != 0))
        return false;
    return load_filter(network);
}
