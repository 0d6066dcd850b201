/* The environment of a workload instance, and the note that its shim keeps about its ports. */
#ifndef COVEY_INSTANCE_INSTANCE_ENV_H
#define COVEY_INSTANCE_INSTANCE_ENV_H

#include "agent/core/effect.h"
#include "agent/supervisor/instance/uv_instances.h"
#include "proto/base/err.h"
#include "proto/record/value.h"

#define INSTANCE_PATH_END ":/usr/sbin" /* after workload_path: Debian puts its servers there */

struct instance_env;

/* @sockets: its ports are passed as listening sockets, and one more for probes behind them.
 * PATH, HOME (@folder), LANG, NODE_NAME, INSTANCE, HOST, PORT (the first port), METRICS_PORT (the
 * port of that name), PORT_<NAME>, LISTEN_FDNAMES (with @sockets), then the effect's variables,
 * which win, with the secrets that they name. An image gets fewer, with IMAGE_VARIABLE_PREFIX.
 * Freed by instance_env_free. Errors: ERR_NOMEM, those of instance_secret_text. */
int instance_env_build(const struct uv_instances_config *config, const struct effect_start *effect,
                       const struct value_port *ports, uint8_t port_count, bool sockets,
                       const char *folder, struct instance_env **env, struct err *err);
void instance_env_free(struct instance_env *env); /* NULL is allowed */

/* "NAME=value" pointers into @env, at most @max, NULL behind them (@out has room for max + 1). */
void instance_env_copy(const struct instance_env *env, const char **out, size_t max);

struct instance_note { /* what a restarted agent must know of a process */
    struct value_port ports[VALUE_PORTS_MAX];
    uint8_t port_count;
    uint16_t probe_port; /* 0: none */
    struct endpoints endpoints;
};

/* "http=5000,metrics=8001,@probe=40001,@at=x5b01c7a300000000,@to=1f3a90c2": the hashes of the two
 * hosts, and the tags of the endpoints, four digits each. */
void instance_note_write(const struct instance_note *note, char *text, size_t size);
void instance_note_read(const char *text, struct instance_note *note);

#endif
