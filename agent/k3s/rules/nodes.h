/* Builds the patches that mark a dead node and its pods as not ready, and those that undo this.
 * Kubernetes itself needs 40 s to notice, and sends traffic to the pods meanwhile. Also finds
 * members that should run k3s and have no ready Node. Pure. */
#ifndef COVEY_K3S_RULES_NODES_H
#define COVEY_K3S_RULES_NODES_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/id.h"

#define NODES_NAME_MAX 254 /* bytes of a Node's name, terminating zero included */
#define NODES_MAX 64       /* further nodes are ignored */

enum node_health { NODE_HEALTHY, NODE_MISSING, NODE_NOT_READY, NODE_RENAMED };

struct node_liveness {
    char name[NODE_NAME_MAX + 1];
    char alias[NODES_NAME_MAX]; /* the name of its Node if that is another one, or "" */
    bool dead;                  /* according to agentd */
    bool reported;              /* the API server is up to date, or needs no update */
    bool marked;                /* its pods have been marked as not ready */
    int64_t due_ms;             /* when to retry */
    char address[ADDR_TEXT];    /* the member's; "": it need not have a Node */
    enum node_health health;    /* as last reported to agentd */
};

struct nodes { /* starts as {0} */
    struct node_liveness list[NODES_MAX];
    size_t count;
    json_t *live; /* the Nodes by name: {"address": …, "ready": …}; NULL until they are listed */
};

void nodes_free(struct nodes *nodes);

void nodes_set_liveness(struct nodes *nodes, const char *name, bool dead);

/* Sets the @address of the known member @name, which should have a Node; "": it need not. */
void nodes_expect(struct nodes *nodes, const char *name, const char *address);

void nodes_replace(struct nodes *nodes, const json_t *items);
void nodes_observe(struct nodes *nodes, const json_t *live, bool gone);

/* Finds the Nodes that have kept a name from before Covey. Returns true if an alias has changed. */
bool nodes_update_aliases(struct nodes *nodes);

/* Returns the name of the member whose Node is called @name, or else @name. */
const char *nodes_member_name(const struct nodes *nodes, const char *name);

/* Emits "node\tNAME\tPROBLEM" for each member whose health has changed; the problem is "" when it
 * is over. A Node matches by name or address, because a k3s from before Covey has its own names. */
void nodes_report(struct nodes *nodes, void (*emit)(const char *line));

/* Returns a node whose update is due, or NULL. Lowers *@next_ms to the time of the next retry. */
struct node_liveness *nodes_due(struct nodes *nodes, int64_t now_ms, int64_t *next_ms);

/* Gets the address of @node's kubelet. False: its status has none. */
bool node_kubelet(const json_t *node, struct addr *address);

/* Whether the Ready condition of @live is still the one that Covey wrote for a dead node. */
bool node_is_marked(const json_t *live);

/* Writes the strategic merge patch for the status of @live, a node or a pod. @mark identifies the
 * run of the node's agentd. Only a condition with the same @mark is undone, because after a reboot
 * only the kubelet knows which pods run. @now is in RFC 3339. False: no patch is needed. */
bool node_patch(const json_t *live, bool dead, const char *mark, const char *now, char *text,
                size_t size);

#endif
