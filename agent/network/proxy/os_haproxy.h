/* Manages this node's HAProxy: its files, process, runtime API and nftables rules. The calls block
 * on programs and sockets, so they belong on a worker thread.
 *
 * Like a workload, HAProxy runs under agent-shim and outlives agentd. Each configuration has its
 * own process and folder, <run_dir>/door/N. A reload starts the next process, which takes over the
 * listening sockets; the previous one then finishes its open requests and streams. */
#ifndef COVEY_PROXY_OS_HAPROXY_H
#define COVEY_PROXY_OS_HAPROXY_H

#include <stdint.h>

#include "agent/network/proxy/plan/certificates.h"
#include "agent/network/proxy/plan/config.h"
#include "agent/network/proxy/plan/stats.h"
#include "agent/network/proxy/plan/udp.h"
#include "agent/supervisor/process/os_shim.h"
#include "proto/base/err.h"

#define OS_HAPROXY_FOLDER "door"  /* below run_dir */
#define OS_HAPROXY_REPLACED_MAX 8 /* replaced processes that go on serving their streams */

struct os_haproxy;

/* The desired state of HAProxy and nftables. */
struct proxy_target {
    bool serves; /* false: there is nothing to serve, and the rest is empty */
    struct proxy_config config;
    struct proxy_slots slots;
    struct text rules;
    struct proxy_udp udp;  /* uv_nat.h applies it first */
    const char *interface; /* that clients arrive on; borrowed */
};

void proxy_target_free(struct proxy_target *target); /* leaves {0} */

/* @shim is the path of agent-shim. Adopts a HAProxy that an earlier agentd started. Errors:
 * ERR_NOMEM, ERR_LIMIT (a path is too long). */
int os_haproxy_open(const char *shim, const char *run_dir, struct os_haproxy **proxy,
                    struct err *err);

/* Leaves HAProxy running and the rules in place. NULL is allowed. */
void os_haproxy_close(struct os_haproxy *proxy);

/* Returns whether HAProxy is running. */
bool os_haproxy_is_running(struct os_haproxy *proxy);

/* Applies @target, or leaves everything as it was. Errors: ERR_NOTFOUND (haproxy is not installed),
 * ERR_INVALID (it rejects the configuration), ERR_TIMEOUT, ERR_IO, ERR_NOSPACE. After ERR_NONE, the
 * text of *err names a Route whose certificate was rejected, or is "". */
int os_haproxy_apply(struct os_haproxy *proxy, const struct proxy_target *target, struct err *err);

/* Runs os_stalled_check for the replicas that os_haproxy_apply has removed, and lists the endpoints
 * that are in use. */
bool os_haproxy_check_stalled(struct os_haproxy *proxy, struct proxied *proxied);

/* Makes the next os_haproxy_apply write the nftables rules even if they have not changed. */
void os_haproxy_forget_rules(struct os_haproxy *proxy);

/* Returns the shim folders for os_drain. They never change and belong to @proxy. */
const struct os_shims *os_haproxy_shims(const struct os_haproxy *proxy);

/* Reads HAProxy's statistics. Errors: ERR_NOTFOUND (it is not running), and as os_runtime_send. */
int os_haproxy_read_stats(const struct os_haproxy *proxy, struct proxy_stats *stats,
                          struct err *err);

/* The sealed certificates that HAProxy serves. os_haproxy_apply changes them. */
const struct proxy_certificates *os_haproxy_certificates(const struct os_haproxy *proxy);

/* Returns a descriptor, owned by @proxy, that is readable when HAProxy exits; -1 if none runs. */
int os_haproxy_fd(const struct os_haproxy *proxy);

#endif
