#include "agent/supervisor/process/os_port_redirect.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/bpf.h>
#include <stdbool.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#define INSTRUCTIONS_MAX (7 + 5 * OS_PORT_REDIRECTS_MAX)
#define PORT_AT ((int16_t)offsetof(struct bpf_sock_addr, user_port))
#define MARK_AT ((int16_t)offsetof(struct bpf_sock, mark))
#define ALLOW 1
#define ALLOW_ANY_PORT 3 /* the second bit waives CAP_NET_BIND_SERVICE */
#define SSH_PORT 22

enum { RESULT, CONTEXT, PORT, MARK }; /* the registers, from BPF_REG_0 on */

static const enum bpf_attach_type own_hooks[] = {BPF_CGROUP_INET4_BIND, BPF_CGROUP_INET6_BIND,
                                                 BPF_CGROUP_INET_SOCK_CREATE};

/* A group outlives its processes, and keeps what Covey 0.7 has attached for an image. */
static const enum bpf_attach_type other_hooks[] = {
    BPF_CGROUP_INET4_CONNECT,     BPF_CGROUP_INET6_CONNECT,     BPF_CGROUP_UDP4_SENDMSG,
    BPF_CGROUP_UDP6_SENDMSG,      BPF_CGROUP_UDP4_RECVMSG,      BPF_CGROUP_UDP6_RECVMSG,
    BPF_CGROUP_INET4_GETPEERNAME, BPF_CGROUP_INET6_GETPEERNAME, BPF_CGROUP_INET4_GETSOCKNAME,
    BPF_CGROUP_INET6_GETSOCKNAME, BPF_CGROUP_SETSOCKOPT};

/* ---- the program ---- */

struct program {
    struct bpf_insn code[INSTRUCTIONS_MAX];
    uint32_t count;
};

static void emit(struct program *p, int code, int target, int source, int16_t offset,
                 uint32_t constant)
{
    assert(p->count < INSTRUCTIONS_MAX);
    p->code[p->count++] = (struct bpf_insn){(uint8_t)code, (unsigned)target & 0xfU,
                                            (unsigned)source & 0xfU, offset, (int32_t)constant};
}

static void finish(struct program *p, uint32_t result)
{
    emit(p, BPF_ALU | BPF_MOV, RESULT, 0, 0, result);
    emit(p, BPF_JMP | BPF_EXIT, 0, 0, 0, 0);
}

static void compile_marking(struct program *p, uint32_t mark)
{
    emit(p, BPF_ALU | BPF_MOV, MARK, 0, 0, mark);
    emit(p, BPF_STX | BPF_MEM | BPF_W, CONTEXT, MARK, MARK_AT, 0);
    finish(p, ALLOW);
}

static void compile_binding(struct program *p, const struct os_port_redirects *redirects)
{
    emit(p, BPF_LDX | BPF_MEM | BPF_W, PORT, CONTEXT, PORT_AT, 0);
    for (size_t i = 0; i < redirects->count; i++) {
        uint32_t test = p->count;

        emit(p, BPF_JMP32 | BPF_JNE, PORT, 0, 0, htons(redirects->items[i].declared));
        emit(p, BPF_ALU | BPF_MOV, PORT, 0, 0, htons(redirects->items[i].given));
        emit(p, BPF_STX | BPF_MEM | BPF_W, CONTEXT, PORT, PORT_AT, 0);
        finish(p, ALLOW);
        p->code[test].off = (int16_t)(p->count - test - 1);
    }
    if (redirects->allows_low_ports) { /* it must not take the logins while sshd restarts */
        emit(p, BPF_JMP32 | BPF_JEQ, PORT, 0, 2, htons(SSH_PORT));
        finish(p, ALLOW_ANY_PORT);
    }
    finish(p, ALLOW);
}

/* ---- the kernel ---- */

/* The program's descriptor, or -1 and errno. The kernel wants all unused bytes to be zero. */
static int load_program(const struct os_port_redirects *redirects, enum bpf_attach_type hook)
{
    struct program program = {0};
    union bpf_attr request;

    memset(&request, 0, sizeof request);
    if (hook == BPF_CGROUP_INET_SOCK_CREATE) {
        compile_marking(&program, redirects->mark);
        request.prog_type = BPF_PROG_TYPE_CGROUP_SOCK;
    } else {
        compile_binding(&program, redirects);
        request.prog_type = BPF_PROG_TYPE_CGROUP_SOCK_ADDR;
    }
    request.expected_attach_type = hook;
    request.insns = (uintptr_t)program.code;
    request.insn_cnt = program.count;
    request.license = (uintptr_t) ""; /* it matters only for calls into the kernel */
    return (int)syscall(SYS_bpf, BPF_PROG_LOAD, &request, sizeof request);
}

/* A hook has one program, so this replaces the last. @program -1 removes it. */
static bool set_hook(int group, enum bpf_attach_type hook, int program)
{
    enum bpf_cmd command = program >= 0 ? BPF_PROG_ATTACH : BPF_PROG_DETACH;
    union bpf_attr request;

    memset(&request, 0, sizeof request);
    request.target_fd = (uint32_t)group;
    request.attach_bpf_fd = (uint32_t)program;
    request.attach_type = hook;
    return syscall(SYS_bpf, command, &request, sizeof request) == 0;
}

static bool needs_hook(const struct os_port_redirects *redirects, enum bpf_attach_type hook)
{
    return hook == BPF_CGROUP_INET_SOCK_CREATE
               ? redirects->mark != 0
               : redirects->count > 0 || redirects->allows_low_ports;
}

int os_port_redirect_set(const char *group, const struct os_port_redirects *redirects,
                         struct err *err)
{
    int folder = open(group, O_RDONLY | O_DIRECTORY | O_CLOEXEC), rc = ERR_NONE;

    if (folder < 0 && os_port_redirects_are_empty(redirects))
        return ERR_NONE;
    if (folder < 0)
        return err_errno(err, ERR_IO, errno, "open its cgroup v2");
    for (size_t i = 0; i < sizeof other_hooks / sizeof other_hooks[0]; i++)
        (void)set_hook(folder, other_hooks[i], -1);
    for (size_t i = 0; i < sizeof own_hooks / sizeof own_hooks[0] && rc == ERR_NONE; i++) {
        int loaded;

        if (!needs_hook(redirects, own_hooks[i])) {
            (void)set_hook(folder, own_hooks[i], -1); /* it may have none */
            continue;
        }
        loaded = load_program(redirects, own_hooks[i]);
        if (loaded < 0 || !set_hook(folder, own_hooks[i], loaded))
            rc = err_errno(err, ERR_IO, errno, "attach a BPF program to its cgroup");
        if (loaded >= 0)
            close(loaded);
    }
    close(folder);
    return rc;
}
