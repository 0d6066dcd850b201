/* Manages this node's HAProxy: its files, process, runtime API and nftables rules. The calls block
 * on programs and sockets, so they belong on a worker thread.
 *
 * Like a workload, HAProxy runs under agent-shim and outlives agentd. Each configuration has its
 * own process and folder, <run_dir>/door/N. A reload starts the next process, which takes over the
 * listening sockets; the previous one then finishes its open requests and streams. */
#ifndef COVEY_DOOR_OS_DOOR_H
#define COVEY_DOOR_OS_DOOR_H

#include <stdint.h>

#include "agent/network/door/plan/certificates.h"
#include "agent/network/door/plan/config.h"
#include "agent/network/door/plan/stats.h"
#include "agent/network/door/plan/udp.h"
#include "agent/supervisor/process/os_shim.h"
#include "proto/base/err.h"

#define OS_DOOR_FOLDER "door"  /* below run_dir */
#define OS_DOOR_REPLACED_MAX 8 /* replaced processes that go on serving their streams */

struct os_door;

/* The desired state of HAProxy and nftables. */
struct door_target {
    bool serves; /* false: there is nothing to serve, and the rest is empty */
    struct door_config config;
    struct door_slots slots;
    struct text rules;
    struct door_udp udp;   /* applied first, even if the rest fails */
    const char *interface; /* that clients arrive on; borrowed */
};

void door_target_free(struct door_target *target); /* leaves {0} */

/* @shim is the path of agent-shim. Adopts a HAProxy that an earlier agentd started. Errors:
 * ERR_NOMEM, ERR_LIMIT (a path is too long). */
int os_door_open(const char *shim, const char *run_dir, struct os_door **door, struct err *err);

/* Leaves HAProxy running and the rules in place. NULL is allowed. */
void os_door_close(struct os_door *door);

/* Returns whether HAProxy is running. */
bool os_door_is_running(struct os_door *door);

/* Applies @target, or leaves everything as it was. Errors: ERR_NOTFOUND (haproxy is not installed),
 * ERR_INVALID (it rejects the configuration), ERR_TIMEOUT, ERR_IO, ERR_NOSPACE. After ERR_NONE, the
 * text of *err names a Route whose certificate was rejected, or is "". */
int os_door_apply(struct os_door *door, const struct door_target *target, struct err *err);

/* Runs os_stalled_check for the replicas that os_door_apply has removed, and lists the endpoints
 * that are in use. */
bool os_door_check_stalled(struct os_door *door, struct proxied *proxied);

/* Makes the next os_door_apply write the nftables rules even if they have not changed. */
void os_door_forget_rules(struct os_door *door);

/* Returns the shim folders for os_drain. They never change and belong to @door. */
const struct os_shims *os_door_shims(const struct os_door *door);

/* Reads HAProxy's statistics. Errors: ERR_NOTFOUND (it is not running), and as os_runtime_send. */
int os_door_read_stats(const struct os_door *door, struct door_stats *stats, struct err *err);

/* The sealed certificates that HAProxy serves. os_door_apply changes them. */
const struct door_certificates *os_door_certificates(const struct os_door *door);

/* Returns a descriptor, owned by @door, that is readable when HAProxy exits; -1 if none runs. */
int os_door_fd(const struct os_door *door);

#endif
