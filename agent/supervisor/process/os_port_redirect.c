#include "agent/supervisor/process/os_port_redirect.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/bpf.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "agent/supervisor/image/interface.h"

#define INSTRUCTIONS_MAX (256 + 7 * OS_PORT_NEIGHBOURS_MAX)
#define AT(member) ((int16_t)offsetof(struct bpf_sock_addr, member))
#define OPTION_AT(member) ((int16_t)offsetof(struct bpf_sockopt, member))
#define STACK_TOP (-4)
#define IPV6_ONLY_MARK 0x00400000
#define ALLOW 1
#define ALLOW_ANY_PORT 3 /* of a bind: also one below FIRST_OPEN_PORT */
#define FIRST_OPEN_PORT 1024
#define BLOCK_NETWORK_MASK UINT32_C(0xffffff00) /* of the addresses of one app (id_block.h) */

/* What the register IP holds for an IPv6 address that stands for no IPv4 address. */
#define IP_OTHER UINT32_C(0xffffffff)
#define IP_LOCAL_6 UINT32_C(0xfffffffe) /* ::1 */
#define IP_ANY_6 UINT32_C(0xfffffffd)   /* :: */

enum { RESULT, CONTEXT, PORT, SCRATCH, TYPE, IP }; /* the registers, from BPF_REG_0 on */

enum action {
    BIND,
    SEND,     /* it names a destination */
    PEER,     /* it learns the address of the other side */
    OWN_NAME, /* it learns its own */
    CREATE,
    OPTION, /* it calls setsockopt */
};

static const struct hook {
    enum bpf_attach_type type;
    enum action action;
    bool is_ipv6;
} hooks[] = {
    {BPF_CGROUP_INET4_BIND, BIND, false},
    {BPF_CGROUP_INET6_BIND, BIND, true},
    {BPF_CGROUP_INET4_CONNECT, SEND, false},
    {BPF_CGROUP_INET6_CONNECT, SEND, true},
    {BPF_CGROUP_UDP4_SENDMSG, SEND, false},
    {BPF_CGROUP_UDP6_SENDMSG, SEND, true},
    {BPF_CGROUP_UDP4_RECVMSG, PEER, false},
    {BPF_CGROUP_UDP6_RECVMSG, PEER, true},
    {BPF_CGROUP_INET4_GETPEERNAME, PEER, false},
    {BPF_CGROUP_INET6_GETPEERNAME, PEER, true},
    {BPF_CGROUP_INET4_GETSOCKNAME, OWN_NAME, false},
    {BPF_CGROUP_INET6_GETSOCKNAME, OWN_NAME, true},
    {BPF_CGROUP_INET_SOCK_CREATE, CREATE, false},
    {BPF_CGROUP_SETSOCKOPT, OPTION, false},
};

#define HOOK_COUNT (sizeof hooks / sizeof hooks[0])

/* ---- instructions ---- */

struct program {
    struct bpf_insn code[INSTRUCTIONS_MAX];
    uint32_t count;
    const struct os_port_redirects *redirects;
    uint32_t loopback; /* in network order, as all addresses and ports below */
    int16_t ip_offset; /* of the IPv4 address, which an IPv6 address has at its end */
};

/* Returns the index of the instruction. */
static uint32_t emit(struct program *p, int code, int target, int source, int16_t offset,
                     uint32_t constant)
{
    assert(p->count < INSTRUCTIONS_MAX);
    p->code[p->count] = (struct bpf_insn){(uint8_t)code, (unsigned)target & 0xfU,
                                          (unsigned)source & 0xfU, offset, (int32_t)constant};
    return p->count++;
}

static void load(struct program *p, int target, int16_t offset)
{
    emit(p, BPF_LDX | BPF_MEM | BPF_W, target, CONTEXT, offset, 0);
}

static void assign(struct program *p, int target, uint32_t value)
{
    emit(p, BPF_ALU | BPF_MOV, target, 0, 0, value);
}

static void store(struct program *p, int16_t offset, uint32_t value)
{
    assign(p, SCRATCH, value);
    emit(p, BPF_STX | BPF_MEM | BPF_W, CONTEXT, SCRATCH, offset, 0);
}

static void finish(struct program *p, uint32_t result)
{
    assign(p, RESULT, result);
    emit(p, BPF_JMP | BPF_EXIT, 0, 0, 0, 0);
}

/* Begins instructions that run only if @tested has @value. end_if ends them. */
static uint32_t begin_if(struct program *p, int tested, uint32_t value)
{
    return emit(p, BPF_JMP32 | BPF_JNE, tested, 0, 0, value);
}

static uint32_t begin_unless(struct program *p, int tested, uint32_t value)
{
    return emit(p, BPF_JMP32 | BPF_JEQ, tested, 0, 0, value);
}

static void end_if(struct program *p, uint32_t begun)
{
    p->code[begun].off = (int16_t)(p->count - begun - 1);
}

/* ---- programs ---- */

static void load_ipv6(struct program *p)
{
    uint32_t begins_with_zeros, is_mapped, is_short, is_any, is_local;

    assign(p, IP, IP_OTHER);
    load(p, SCRATCH, AT(user_ip6[0]));
    load(p, RESULT, AT(user_ip6[1]));
    emit(p, BPF_ALU | BPF_OR | BPF_X, SCRATCH, RESULT, 0, 0);
    begins_with_zeros = begin_if(p, SCRATCH, 0);
    load(p, SCRATCH, AT(user_ip6[2]));
    is_mapped = begin_if(p, SCRATCH, htonl(0xffff));
    load(p, IP, AT(user_ip6[3]));
    end_if(p, is_mapped);
    is_short = begin_if(p, SCRATCH, 0);
    load(p, SCRATCH, AT(user_ip6[3]));
    is_any = begin_if(p, SCRATCH, 0);
    assign(p, IP, IP_ANY_6);
    end_if(p, is_any);
    is_local = begin_if(p, SCRATCH, htonl(1));
    assign(p, IP, IP_LOCAL_6);
    end_if(p, is_local);
    end_if(p, is_short);
    end_if(p, begins_with_zeros);
}

static void load_ip(struct program *p, bool is_ipv6)
{
    if (is_ipv6)
        load_ipv6(p);
    else
        load(p, IP, AT(user_ip4));
}

/* Replaces the port, and ends the program, if it is one of the redirects. */
static void replace_port(struct program *p, enum action action)
{
    bool is_forward = action == BIND || action == SEND;

    for (size_t i = 0; i < p->redirects->count; i++) {
        const struct os_port_redirect *redirect = &p->redirects->items[i];
        uint32_t has_port =
            begin_if(p, PORT, htons(is_forward ? redirect->declared : redirect->given));
        uint32_t has_type = 0;

        if (p->loopback != 0)
            has_type = begin_if(p, TYPE, redirect->udp ? SOCK_DGRAM : SOCK_STREAM);
        if (p->loopback != 0 && action == BIND) {
            /* Its host name has this address, and a program that binds that wants visitors. */
            uint32_t is_own = begin_if(p, IP, p->loopback);

            store(p, p->ip_offset, INADDR_ANY);
            end_if(p, is_own);
        }
        store(p, AT(user_port), htons(is_forward ? redirect->given : redirect->declared));
        finish(p, ALLOW);
        if (p->loopback != 0)
            end_if(p, has_type);
        end_if(p, has_port);
    }
}

/* Moves a TCP socket from @ip to the image's own loopback address, and ends with @result. */
static void move_to_loopback(struct program *p, uint32_t ip, uint32_t result)
{
    uint32_t is_tcp = begin_if(p, TYPE, SOCK_STREAM), has_ip = begin_if(p, IP, ip);

    store(p, p->ip_offset, p->loopback);
    finish(p, result);
    end_if(p, has_ip);
    end_if(p, is_tcp);
}

/* Most programs listen on "::", for IPv4 too. The address of an image is one of IPv4, so a socket
 * that has declined IPv4 gets a port that nobody knows; its program has a second socket. */
static void move_any_ipv6(struct program *p)
{
    uint32_t is_tcp = begin_if(p, TYPE, SOCK_STREAM), is_any = begin_if(p, IP, IP_ANY_6);
    uint32_t takes_ipv4;

    emit(p, BPF_LDX | BPF_MEM | BPF_DW, SCRATCH, CONTEXT, AT(sk), 0);
    emit(p, BPF_LDX | BPF_MEM | BPF_W, SCRATCH, SCRATCH, (int16_t)offsetof(struct bpf_sock, mark),
         0);
    takes_ipv4 = begin_if(p, SCRATCH, IMAGE_SOCKET_MARK);
    store(p, AT(user_ip6[2]), htonl(0xffff));
    store(p, AT(user_ip6[3]), p->loopback);
    finish(p, ALLOW_ANY_PORT);
    end_if(p, takes_ipv4);
    store(p, AT(user_port), 0);
    finish(p, ALLOW);
    end_if(p, is_any);
    end_if(p, is_tcp);
}

/* Two images may use one undeclared port, such as 9000 between nginx and PHP. UDP must stay where
 * it is, because a DNS server binds the ports from which it asks other servers. */
static void bind_undeclared(struct program *p, bool is_ipv6)
{
    uint32_t has_port, is_low;

    move_to_loopback(p, htonl(INADDR_LOOPBACK), ALLOW_ANY_PORT);
    move_to_loopback(p, p->loopback, ALLOW_ANY_PORT);
    has_port = begin_unless(p, PORT, 0);
    move_to_loopback(p, INADDR_ANY, ALLOW_ANY_PORT);
    if (is_ipv6)
        move_any_ipv6(p);
    /* The Pi's own low ports are not for images, and a refusal would stop most programs. */
    emit(p, BPF_ALU | BPF_END | BPF_TO_BE, PORT, 0, 0, 16);
    is_low = emit(p, BPF_JMP32 | BPF_JGE, PORT, 0, 0, FIRST_OPEN_PORT);
    store(p, AT(user_port), 0);
    end_if(p, is_low);
    end_if(p, has_port);
}

static void finish_unless_local(struct program *p)
{
    const uint32_t locals[] = {INADDR_ANY, htonl(INADDR_LOOPBACK), p->loopback, IP_LOCAL_6,
                               IP_ANY_6};
    uint32_t tests[sizeof locals / sizeof locals[0]];

    for (size_t i = 0; i < sizeof tests / sizeof tests[0]; i++)
        tests[i] = begin_unless(p, IP, locals[i]);
    finish(p, ALLOW);
    for (size_t i = 0; i < sizeof tests / sizeof tests[0]; i++)
        end_if(p, tests[i]);
}

/* A neighbour has its declared ports under other numbers, and all else at its own address. */
static void replace_neighbours_port(struct program *p, enum action action)
{
    for (size_t i = 0; i < p->redirects->neighbour_count; i++) {
        const struct os_port_neighbour *neighbour = &p->redirects->neighbours[i];
        const struct os_port_redirect *port = &neighbour->port;
        uint32_t has_ip = begin_if(p, IP, htonl(neighbour->loopback));
        uint32_t has_port = begin_if(p, PORT, htons(action == SEND ? port->declared : port->given));
        uint32_t has_type = begin_if(p, TYPE, port->udp ? SOCK_DGRAM : SOCK_STREAM);

        store(p, AT(user_port), htons(action == SEND ? port->given : port->declared));
        finish(p, ALLOW);
        end_if(p, has_type);
        end_if(p, has_port);
        end_if(p, has_ip);
    }
}

/* Servers trust 127.0.0.1, as PostgreSQL's image does without a password. So a connection to a
 * container's name comes from the caller's own address. It fails for a socket that is bound. */
static void bind_source(struct program *p, bool is_ipv6)
{
    union {
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
        uint32_t words[sizeof(struct sockaddr_in6) / sizeof(uint32_t)];
    } own = {.words = {0}};
    const int16_t top = -(int16_t)sizeof own;
    const uint32_t network = htonl(BLOCK_NETWORK_MASK);
    uint32_t is_in_block;

    if (is_ipv6) {
        own.v6.sin6_family = AF_INET6;
        own.v6.sin6_addr.s6_addr32[2] = htonl(0xffff);
        own.v6.sin6_addr.s6_addr32[3] = p->loopback;
    } else {
        own.v4.sin_family = AF_INET;
        own.v4.sin_addr.s_addr = p->loopback;
    }
    load_ip(p, is_ipv6);
    emit(p, BPF_ALU | BPF_AND, IP, 0, 0, network);
    is_in_block = begin_if(p, IP, p->loopback & network);
    for (size_t i = 0; i < sizeof own.words / sizeof own.words[0]; i++)
        emit(p, BPF_ST | BPF_MEM | BPF_W, BPF_REG_10, 0, (int16_t)(top + 4 * (int)i), own.words[i]);
    emit(p, BPF_ALU64 | BPF_MOV | BPF_X, BPF_REG_6, CONTEXT, 0, 0); /* a call keeps that one */
    emit(p, BPF_ALU64 | BPF_MOV | BPF_X, BPF_REG_2, BPF_REG_10, 0, 0);
    emit(p, BPF_ALU64 | BPF_ADD, BPF_REG_2, 0, 0, (uint32_t)top);
    assign(p, BPF_REG_3, is_ipv6 ? sizeof own.v6 : sizeof own.v4);
    emit(p, BPF_JMP | BPF_CALL, 0, 0, 0, BPF_FUNC_bind);
    emit(p, BPF_ALU64 | BPF_MOV | BPF_X, CONTEXT, BPF_REG_6, 0, 0);
    end_if(p, is_in_block);
}

/* Sets the socket's mark to the value at the top of the stack. */
static void call_to_mark(struct program *p)
{
    emit(p, BPF_LDX | BPF_MEM | BPF_DW, BPF_REG_1, CONTEXT, OPTION_AT(sk), 0);
    assign(p, BPF_REG_2, SOL_SOCKET);
    assign(p, BPF_REG_3, SO_MARK);
    emit(p, BPF_ALU64 | BPF_MOV | BPF_X, BPF_REG_4, BPF_REG_10, 0, 0);
    emit(p, BPF_ALU64 | BPF_ADD, BPF_REG_4, 0, 0, (uint32_t)STACK_TOP);
    assign(p, BPF_REG_5, sizeof(uint32_t));
    emit(p, BPF_JMP | BPF_CALL, 0, 0, 0, BPF_FUNC_setsockopt);
}

/* A hook of bind cannot read IPV6_V6ONLY, so this one notes it in the socket's mark. */
static void note_ipv6_only(struct program *p)
{
    uint32_t is_ipv6, is_option, is_short, is_on;

    load(p, SCRATCH, OPTION_AT(level));
    is_ipv6 = begin_if(p, SCRATCH, IPPROTO_IPV6);
    load(p, SCRATCH, OPTION_AT(optname));
    is_option = begin_if(p, SCRATCH, IPV6_V6ONLY);
    emit(p, BPF_LDX | BPF_MEM | BPF_DW, BPF_REG_2, CONTEXT, OPTION_AT(optval), 0);
    emit(p, BPF_LDX | BPF_MEM | BPF_DW, BPF_REG_3, CONTEXT, OPTION_AT(optval_end), 0);
    emit(p, BPF_ALU64 | BPF_MOV | BPF_X, BPF_REG_4, BPF_REG_2, 0, 0);
    emit(p, BPF_ALU64 | BPF_ADD, BPF_REG_4, 0, 0, sizeof(int));
    is_short = emit(p, BPF_JMP | BPF_JGT | BPF_X, BPF_REG_4, BPF_REG_3, 0, 0);
    emit(p, BPF_LDX | BPF_MEM | BPF_W, SCRATCH, BPF_REG_2, 0, 0);
    emit(p, BPF_ST | BPF_MEM | BPF_W, BPF_REG_10, 0, STACK_TOP, IMAGE_SOCKET_MARK);
    is_on = begin_unless(p, SCRATCH, 0);
    emit(p, BPF_ST | BPF_MEM | BPF_W, BPF_REG_10, 0, STACK_TOP, IMAGE_SOCKET_MARK | IPV6_ONLY_MARK);
    end_if(p, is_on);
    call_to_mark(p);
    finish(p, ALLOW);
    end_if(p, is_short);
    end_if(p, is_option);
    end_if(p, is_ipv6);
    /* The kernel then takes the caller's own value, which may be longer than the hook's copy. */
    store(p, OPTION_AT(optlen), 0);
    finish(p, ALLOW);
}

static void compile(struct program *p, const struct hook *hook)
{
    if (hook->action == OPTION) {
        note_ipv6_only(p);
        return;
    }
    if (hook->action == CREATE) {
        store(p, (int16_t)offsetof(struct bpf_sock, mark), IMAGE_SOCKET_MARK);
        finish(p, ALLOW);
        return;
    }
    p->ip_offset = hook->is_ipv6 ? AT(user_ip6[3]) : AT(user_ip4);
    if (hook->type == BPF_CGROUP_INET4_CONNECT || hook->type == BPF_CGROUP_INET6_CONNECT)
        bind_source(p, hook->is_ipv6);
    load(p, PORT, AT(user_port));
    load(p, TYPE, AT(type));
    load_ip(p, hook->is_ipv6);
    if (hook->action == SEND || hook->action == PEER) {
        replace_neighbours_port(p, hook->action);
        finish_unless_local(p);
    }
    replace_port(p, hook->action);
    if (hook->action == BIND && p->loopback != 0)
        bind_undeclared(p, hook->is_ipv6);
    if (hook->action == SEND) {
        move_to_loopback(p, htonl(INADDR_LOOPBACK), ALLOW);
        move_to_loopback(p, INADDR_ANY, ALLOW);
    }
    finish(p, ALLOW);
}

/* ---- the kernel ---- */

static enum bpf_prog_type find_program_type(enum action action)
{
    if (action == CREATE)
        return BPF_PROG_TYPE_CGROUP_SOCK;
    return action == OPTION ? BPF_PROG_TYPE_CGROUP_SOCKOPT : BPF_PROG_TYPE_CGROUP_SOCK_ADDR;
}

/* The program's descriptor, or -1 and errno. The kernel wants all unused bytes to be zero. */
static int load_program(const struct os_port_redirects *redirects, const struct hook *hook)
{
    struct program program = {.redirects = redirects, .loopback = htonl(redirects->loopback)};
    union bpf_attr request;

    compile(&program, hook);
    memset(&request, 0, sizeof request);
    request.prog_type = find_program_type(hook->action);
    request.expected_attach_type = hook->type;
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

bool os_port_redirects_are_empty(const struct os_port_redirects *redirects)
{
    return redirects->count == 0 && redirects->loopback == 0;
}

static bool needs_hook(const struct os_port_redirects *redirects, const struct hook *hook)
{
    return redirects->loopback != 0 || (hook->action == BIND && redirects->count > 0);
}

int os_port_redirect_set(const char *group, const struct os_port_redirects *redirects,
                         struct err *err)
{
    int folder = open(group, O_RDONLY | O_DIRECTORY | O_CLOEXEC), rc = ERR_NONE;

    if (folder < 0 && os_port_redirects_are_empty(redirects))
        return ERR_NONE;
    if (folder < 0)
        return err_errno(err, ERR_IO, errno, "open its cgroup v2");
    for (size_t i = 0; i < HOOK_COUNT && rc == ERR_NONE; i++) {
        int loaded;

        if (!needs_hook(redirects, &hooks[i])) {
            (void)set_hook(folder, hooks[i].type, -1); /* it may have none */
            continue;
        }
        loaded = load_program(redirects, &hooks[i]);
        if (loaded < 0 || !set_hook(folder, hooks[i].type, loaded))
            rc = err_errno(err, ERR_IO, errno, "attach a BPF program to its cgroup");
        if (loaded >= 0)
            close(loaded);
    }
    close(folder);
    return rc;
}
