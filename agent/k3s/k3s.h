/* All that the rest of Covey knows of k3s. A file without "k3s" in its path includes no other
 * header of this folder, so a reader who does not use k3s can skip every file that has it. */
#ifndef COVEY_K3S_K3S_H
#define COVEY_K3S_K3S_H

#include <stdbool.h>

#include "proto/base/err.h"
#include "proto/base/id.h"
#include "proto/base/mono.h"

struct desired;
struct json_t;
struct status;

/* ---- agentd: running k3s and applying manifests, on the event loop ---- */

struct k3s;

/* Everything here must outlive the struct k3s. */
struct k3s_setup {
    struct self *self;
    struct journal *journal;
    struct queue *queue;
    struct wire *wire;
    struct uv_jobs *jobs;
    const char *agent_k3s, *agent_kube; /* paths of the programs */
    struct job_table *table;
};

struct k3s *k3s_create(const struct k3s_setup *setup); /* NULL: out of memory */
void k3s_free(struct k3s *k3s);                        /* after the loop has ended */

int k3s_open(struct k3s *k3s, struct err *err); /* once this node is in a cluster */
void k3s_close(struct k3s *k3s);                /* k3s_open may be called again */

/* Starts, reconfigures or stops k3s and the applier. Call it periodically, and when the desired
 * state changes. */
void k3s_sync(struct k3s *k3s);
void k3s_poll(struct k3s *k3s);                    /* after each step of the node */
void k3s_address_moved(struct k3s *k3s);           /* this node has taken or lost a virtual IP */
void k3s_set_lease(struct k3s *k3s, mono_t until); /* handles EFFECT_APPLIER */

/* ---- agentd: what the API and the reverse proxy ask ---- */

/* Whether the node @name is to run k3s. @desired may be NULL. */
bool k3s_runs_on(const struct desired *desired, const char *name);

/* The first server of the K3s document that is alive, or NULL. */
const struct status_node *k3s_live_server(const struct desired *desired,
                                          const struct status *status);

/* The address of the API server, on a live node if there is one. Its family is 0 without a server.
 * @status may be NULL. */
struct addr k3s_api_address(const struct desired *desired, const struct status *status);

/* A new array of the pods that this node's applier reports. */
struct json_t *k3s_list_pods(const struct k3s *k3s);

/* Appends the datastore and the volumes to @entries, as agent/data/listing.h describes. Blocks. */
void k3s_list_data(const char *state_dir, struct json_t *entries);

/* ---- agentctl ---- */

/* Whether @name, in agentctl data, is the datastore's or a volume's. No instance has such a name.
 */
bool k3s_is_data_name(const char *name);

#endif
