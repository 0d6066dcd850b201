#include "agent/process/os_port_redirect.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/bpf.h>
#include <stdbool.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#define REDIRECT_INSTRUCTIONS 3
#define OTHER_INSTRUCTIONS 3
#define PORT_OFFSET offsetof(struct bpf_sock_addr, user_port)
#define BIND_ALLOWED 1

enum { RESULT = BPF_REG_0, ADDRESS = BPF_REG_1, OLD_PORT = BPF_REG_2, NEW_PORT = BPF_REG_3 };

struct program {
    struct bpf_insn code[OS_PORT_REDIRECTS_MAX * REDIRECT_INSTRUCTIONS + OTHER_INSTRUCTIONS];
    uint32_t count;
};

static const enum bpf_attach_type hooks[] = {BPF_CGROUP_INET4_BIND, BPF_CGROUP_INET6_BIND};
#define HOOK_COUNT (sizeof hooks / sizeof hooks[0])

static void emit(struct program *p, struct bpf_insn instruction)
{
    assert(p->count < sizeof p->code / sizeof p->code[0]);
    p->code[p->count++] = instruction;
}

/* In C: port = address->user_port; if (port == DECLARED) address->user_port = GIVEN; and so on. */
static void compile(struct program *p, const struct os_port_redirect *redirects, size_t count)
{
    const uint8_t load = BPF_LDX | BPF_MEM | BPF_W, store = BPF_STX | BPF_MEM | BPF_W;
    const uint8_t assign = BPF_ALU64 | BPF_MOV, skip_unless_equal = BPF_JMP | BPF_JNE;

    /* The fields are the operation, two registers, an offset and a constant. */
    emit(p, (struct bpf_insn){load, OLD_PORT, ADDRESS, PORT_OFFSET, 0});
    for (size_t i = 0; i < count; i++) {
        emit(p, (struct bpf_insn){skip_unless_equal, OLD_PORT, 0, REDIRECT_INSTRUCTIONS - 1,
                                  htons(redirects[i].declared)});
        emit(p, (struct bpf_insn){assign, NEW_PORT, 0, 0, htons(redirects[i].given)});
        emit(p, (struct bpf_insn){store, ADDRESS, NEW_PORT, PORT_OFFSET, 0});
    }
    emit(p, (struct bpf_insn){assign, RESULT, 0, 0, BIND_ALLOWED});
    emit(p, (struct bpf_insn){.code = BPF_JMP | BPF_EXIT});
}

/* The program's descriptor, or -1 and errno. The kernel wants all unused bytes to be zero. */
static int load_program(const struct program *program, enum bpf_attach_type hook)
{
    union bpf_attr request;

    memset(&request, 0, sizeof request);
    request.prog_type = BPF_PROG_TYPE_CGROUP_SOCK_ADDR;
    request.expected_attach_type = hook;
    request.insns = (uintptr_t)program->code;
    request.insn_cnt = program->count;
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

int os_port_redirect_set(const char *group, const struct os_port_redirect *redirects, size_t count,
                         struct err *err)
{
    int folder = open(group, O_RDONLY | O_DIRECTORY | O_CLOEXEC), rc = ERR_NONE;
    struct program program = {0};

    if (folder < 0)
        return err_errno(err, ERR_IO, errno, "open its cgroup v2");
    compile(&program, redirects, count);
    for (size_t i = 0; i < HOOK_COUNT && rc == ERR_NONE; i++) {
        int loaded = load_program(&program, hooks[i]);

        if (loaded < 0 || !set_hook(folder, hooks[i], loaded))
            rc = err_errno(err, ERR_IO, errno, "attach a BPF program to its cgroup");
        if (loaded >= 0)
            close(loaded);
    }
    close(folder);
    return rc;
}

void os_port_redirect_clear(const char *group)
{
    int folder = open(group, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (folder < 0)
        return;
    for (size_t i = 0; i < HOOK_COUNT; i++)
        (void)set_hook(folder, hooks[i], -1);
    close(folder);
}
