/* Runs os_door on a worker thread of a libuv loop. Applies only the newest target, and restarts
 * HAProxy when it exits. */
#ifndef COVEY_DOOR_UV_DOOR_H
#define COVEY_DOOR_UV_DOOR_H

#include "agent/network/door/os_door.h"
#include "agent/network/door/os_drain.h"
#include "proto/base/mono.h"

#define UV_DOOR_STATS_MS 5000
#define UV_DOOR_HURRIED_STATS_MS 500

struct uv_loop_s;
struct uv_door;

struct uv_door_config {
    const char *shim; /* path of agent-shim; borrowed, like run_dir */
    const char *run_dir;
    /* Called on the loop with the result of os_door_apply for the last target. After an error, the
     * previous state remains and the target is retried. */
    void (*done)(void *context, const struct err *err);
    /* Called every UV_DOOR_STATS_MS while HAProxy runs. May take ownership of the list. */
    void (*stats_read)(void *context, struct door_stats *stats);
    /* Called when uv_door_drain has finished. The callee releases @vips before it returns. */
    void (*drained)(void *context, const struct addr *vips, size_t count);
    /* Called with what uv_door_look has found. */
    void (*listed)(void *context, const char *sessions, bool unlisted);
    /* Called with the endpoints that HAProxy uses, after each target and while any drains. */
    void (*proxied)(void *context, const struct proxied *proxied);
    void *context;
};

/* Errors: ERR_NOMEM, ERR_IO, ERR_LIMIT. */
int uv_door_create(struct uv_loop_s *loop, const struct uv_door_config *config,
                   struct uv_door **door, struct err *err);

/* Returns whether HAProxy was adopted from an earlier agentd. */
bool uv_door_adopted(const struct uv_door *door);

/* The sealed certificates that HAProxy serves. Only for the callback done. */
const struct door_certificates *uv_door_certificates(const struct uv_door *door);

/* Takes ownership of the contents of @target. */
void uv_door_set_target(struct uv_door *door, struct door_target *target);

/* Writes the nftables rules of the current target again. Does nothing while a target is being
 * applied or waits for its retry. */
void uv_door_restore_rules(struct uv_door *door);

/* Switches to UV_DOOR_HURRIED_STATS_MS, or back. Each switch reads the statistics at once. */
void uv_door_hurry_stats(struct uv_door *door, bool hurried);

/* Runs os_drain for @vip, together with other addresses of the same loop iteration, then calls
 * config->drained. Does not wait for a target that is being applied. False: HAProxy is not
 * running. */
bool uv_door_drain(struct uv_door *door, const struct addr *vip, mono_t until);

/* Runs os_drain_look, then calls config->listed unless @step is OS_DRAIN_LAST. False: HAProxy is
 * not running. */
bool uv_door_look(struct uv_door *door, const struct addr *vips, size_t count,
                  enum os_drain_step step);

/* HAProxy keeps running. @door may be NULL. */
void uv_door_close(struct uv_door *door);

#endif
