/* Runs os_haproxy on a worker thread of a libuv loop. Applies only the newest target, and restarts
 * HAProxy when it exits. */
#ifndef COVEY_PROXY_UV_HAPROXY_H
#define COVEY_PROXY_UV_HAPROXY_H

#include "agent/network/proxy/os_drain.h"
#include "agent/network/proxy/os_haproxy.h"
#include "proto/base/mono.h"

#define UV_HAPROXY_STATS_MS 5000
#define UV_HAPROXY_HURRIED_STATS_MS 500

struct uv_loop_s;
struct uv_haproxy;

struct uv_haproxy_config {
    const char *shim; /* path of agent-shim; borrowed, like run_dir */
    const char *run_dir;
    /* Called on the loop with the result of os_haproxy_apply for the last target. After an error,
     * the previous state remains and the target is retried. */
    void (*done)(void *context, const struct err *err);
    /* Called every UV_HAPROXY_STATS_MS while HAProxy runs. May take ownership of the list. */
    void (*stats_read)(void *context, struct proxy_stats *stats);
    /* Called when uv_haproxy_drain has finished. The callee releases @vips before it returns. */
    void (*drained)(void *context, const struct addr *vips, size_t count);
    /* Called with what uv_haproxy_look has found. */
    void (*listed)(void *context, const char *sessions, bool unlisted);
    /* Called with the endpoints that HAProxy uses, after each target and while any drains. */
    void (*proxied)(void *context, const struct proxied *proxied);
    void *context;
};

/* Errors: ERR_NOMEM, ERR_IO, ERR_LIMIT. */
int uv_haproxy_create(struct uv_loop_s *loop, const struct uv_haproxy_config *config,
                      struct uv_haproxy **proxy, struct err *err);

/* Returns whether HAProxy was adopted from an earlier agentd. */
bool uv_haproxy_adopted(const struct uv_haproxy *proxy);

/* The sealed certificates that HAProxy serves. Only for the callback done. */
const struct proxy_certificates *uv_haproxy_certificates(const struct uv_haproxy *proxy);

/* Takes ownership of the contents of @target. */
void uv_haproxy_set_target(struct uv_haproxy *proxy, struct proxy_target *target);

/* Writes the nftables rules of the current target again. Does nothing while a target is being
 * applied or waits for its retry. */
void uv_haproxy_restore_rules(struct uv_haproxy *proxy);

/* Switches to UV_HAPROXY_HURRIED_STATS_MS, or back. Each switch reads the statistics at once. */
void uv_haproxy_hurry_stats(struct uv_haproxy *proxy, bool hurried);

/* Runs os_drain for @vip, together with other addresses of the same loop iteration, then calls
 * config->drained. Does not wait for a target that is being applied. False: HAProxy is not
 * running. */
bool uv_haproxy_drain(struct uv_haproxy *proxy, const struct addr *vip, mono_t until);

/* Runs os_drain_look, then calls config->listed unless @step is OS_DRAIN_LAST. False: HAProxy is
 * not running. */
bool uv_haproxy_look(struct uv_haproxy *proxy, const struct addr *vips, size_t count,
                     enum os_drain_step step);

/* HAProxy keeps running. @proxy may be NULL. */
void uv_haproxy_close(struct uv_haproxy *proxy);

#endif
