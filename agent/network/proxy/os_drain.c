#include "agent/network/proxy/os_drain.h"

#include <dirent.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "agent/network/proxy/os_runtime.h"
#include "agent/network/proxy/os_sockets.h"
#include "agent/network/proxy/plan/config.h"
#include "agent/network/proxy/plan/rules.h"
#include "agent/network/proxy/plan/stats.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_clock.h"

#define REPEAT_MS 50  /* repeat interval, to reach a HAProxy that has just started */
#define RESERVE_MS 60 /* reserved before the deadline for nft and for closing sessions */
#define LOOK_MS 50    /* pause before the open requests are listed again */
#define NFT_MS 1000
#define END_ROUNDS 5 /* attempts to close sessions and check that they are gone */

struct drain {
    const struct os_shims *shims;
    const struct addr *vips;
    size_t count;
    mono_t until;
    struct text *sessions;
    bool unlisted;
};

typedef void visit(struct drain *drain, uint32_t number);

/* Visits each HAProxy that has a folder. There are two during a reload. */
static void for_each_haproxy(struct drain *drain, visit *callback)
{
    DIR *folder = opendir(drain->shims->run_dir);
    const struct dirent *entry;

    while (folder != NULL && (entry = readdir(folder)) != NULL) {
        unsigned long number = strtoul(entry->d_name, NULL, 10);
        if (number > 0 && number <= UINT32_MAX)
            callback(drain, (uint32_t)number);
    }
    if (folder != NULL)
        closedir(folder);
}

static void update_acl(const struct drain *drain, uint32_t number, const char *verb)
{
    struct text commands = {0};
    char ip[ADDR_TEXT];

    for (size_t i = 0; i < drain->count; i++) {
        addr_format_ip(&drain->vips[i], ip);
        text_put(&commands, "%s acl " PROXY_LEAVING_FILE " %s\n", verb, ip);
    }
    if (!commands.failed && commands.data != NULL)
        (void)os_runtime_send(drain->shims->run_dir, number, commands.data, NULL, NULL);
    text_free(&commands);
}

static void mark_draining(struct drain *drain, uint32_t number)
{
    update_acl(drain, number, "add");
}

static void unmark_draining(struct drain *drain, uint32_t number)
{
    update_acl(drain, number, "del");
}

/* Closes the sessions to the drained addresses. Returns whether there were any. */
static bool close_listed_sessions(struct drain *drain, uint32_t number)
{
    struct text sessions = {0};
    struct text commands = {0};
    bool any;

    if (os_runtime_send(drain->shims->run_dir, number, "show sess all\n", &sessions, NULL) ==
            ERR_NONE &&
        sessions.data != NULL)
        proxy_sessions_end(sessions.data, drain->vips, drain->count, &commands);
    any = commands.data != NULL && !commands.failed;
    if (any)
        (void)os_runtime_send(drain->shims->run_dir, number, commands.data, NULL, NULL);
    text_free(&commands);
    text_free(&sessions);
    return any;
}

/* Repeats until no session is left. HAProxy confirms a shutdown before it closes the connection,
 * and once the fence is closed the client would not see the close. */
static void close_sessions(struct drain *drain, uint32_t number)
{
    for (int round = 0; round < END_ROUNDS; round++)
        if (!close_listed_sessions(drain, number) || mono_reached(os_clock_now(), drain->until))
            return;
}

static uint32_t find_number(const struct shim_record *record)
{
    const char *dot = strrchr(record->instance, '.');

    return dot != NULL ? (uint32_t)strtoul(dot + 1, NULL, 10) : 0;
}

/* Ends a connection to a drained address that the runtime API has not listed, such as one of a
 * replaced HAProxy. That process must live on, because it also serves the addresses that stay. */
static void shut_down_socket(const void *context, int fd)
{
    const struct drain *drain = context;
    struct sockaddr_in local = {0};
    socklen_t size = sizeof local;

    if (getsockname(fd, (struct sockaddr *)&local, &size) != 0 || local.sin_family != AF_INET)
        return;
    for (size_t i = 0; i < drain->count; i++)
        if (memcmp(&local.sin_addr, drain->vips[i].ip, sizeof local.sin_addr) == 0)
            (void)shutdown(fd, SHUT_RDWR);
}

static void block_new_connections(const struct drain *drain)
{
    static const char *const argv[] = {"nft", "-f", "-", NULL};
    struct text script = {0};

    proxy_rules_drain(drain->vips, drain->count, &script);
    if (!script.failed)
        (void)child_call(argv, script.data, NFT_MS, NULL);
    text_free(&script);
}

void os_drain(const struct os_shims *shims, const struct addr *vips, size_t count, mono_t until)
{
    struct drain drain = {.shims = shims, .vips = vips, .count = count, .until = until};
    mono_t block_at = mono_min(mono_add(os_clock_now(), OS_DRAIN_CLOSE_MS),
                               mono_add(until, -OS_DRAIN_FINISH_MS - RESERVE_MS));
    int64_t ms;

    while ((ms = mono_diff(block_at, os_clock_now())) > 0) {
        for_each_haproxy(&drain, mark_draining);
        poll(NULL, 0, (int)(ms < REPEAT_MS ? ms : REPEAT_MS));
    }
    block_new_connections(&drain);
    /* A HAProxy that started meanwhile has accepted the last connections. */
    for_each_haproxy(&drain, mark_draining);
    ms = mono_diff(until, os_clock_now()) - RESERVE_MS;
    if (ms > 0)
        poll(NULL, 0, (int)(ms < OS_DRAIN_FINISH_MS ? ms : OS_DRAIN_FINISH_MS));
    for_each_haproxy(&drain, close_sessions);
    os_sockets_scan(shims, shut_down_socket, &drain);
}

static void list_sessions(void *context, enum os_shim_found how, const struct shim_record *record)
{
    struct drain *drain = context;
    uint32_t number = find_number(record);
    struct text reply = {0};

    if (how == OS_SHIM_FOUND_ALIVE &&
        os_runtime_send(drain->shims->run_dir, number, "show sess\n", &reply, NULL) != ERR_NONE)
        drain->unlisted = true;
    text_put(drain->sessions, "%s", reply.data != NULL ? reply.data : "");
    text_free(&reply);
}

bool os_drain_look(const struct os_shims *shims, const struct addr *vips, size_t count,
                   enum os_drain_step step, struct text *sessions)
{
    struct drain drain = {.shims = shims, .vips = vips, .count = count, .sessions = sessions};
    unsigned damaged;

    if (step == OS_DRAIN_LAST) {
        for_each_haproxy(&drain, unmark_draining);
        return false;
    }
    if (step == OS_DRAIN_BLOCK)
        block_new_connections(&drain);
    if (step == OS_DRAIN_FIRST)
        for_each_haproxy(&drain, mark_draining);
    else
        poll(NULL, 0, LOOK_MS);
    (void)os_shim_scan(shims, list_sessions, &drain, &damaged, NULL);
    return drain.unlisted || sessions->failed;
}
