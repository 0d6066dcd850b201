/* Derives a node's k3s role and configuration file from the K3s document. Pure. */
#ifndef COVEY_K3S_INSTALL_PLAN_H
#define COVEY_K3S_INSTALL_PLAN_H

#include "agent/desired/desired.h"

#define K3S_PORT 6443
#define K3S_CONFIG "/etc/rancher/k3s/config.yaml.d/covey.yaml"
#define K3S_TOKEN_MAX 512                     /* bytes of a join token, terminating zero included */
#define K3S_CONFIG_HEAD "# Written by agentd" /* begins that file once Covey configures k3s */
/* In the server's directory: the time at which its datastore was last restored. */
#define K3S_RESTORED "covey-restored"
/* And a node's name: the subject of the trouble that the applier reports about its Node. */
#define K3S_NODE_TROUBLE "k3s-node/"

enum k3s_role {
    K3S_NONE,
    K3S_FIRST,  /* the server that initializes the cluster */
    K3S_SERVER, /* any other server */
    K3S_AGENT
};

/* Returns the role of the node @name. @desired may be NULL. */
enum k3s_role k3s_role(const struct desired *desired, const char *name);

/* Returns whether Kubernetes should have a Node for the node @name. */
bool k3s_has_node(const struct desired *desired, const char *name);

/* Returns whether the node @before upgrades k3s before the node @name. Servers go first, in the
 * document's order, then agents by name. */
bool k3s_goes_before(const struct desired *desired, const char *before, const char *name);

/* Problems that agent-k3s reports while k3s may be running. */
enum k3s_warning {
    K3S_WARNING_UPGRADE, /* an upgrade is refused, so later nodes must wait */
    K3S_WARNING_DOWNGRADE,
    K3S_WARNING_OPTIONS,
    K3S_WARNING_CERTIFICATES,
    K3S_WARNINGS
};

/* The subject of its trouble record. */
const char *k3s_warning_subject(enum k3s_warning warning);

struct k3s_view {
    const struct desired_k3s *document;
    enum k3s_role role;
    const char *name;      /* this node's name */
    const char *interface; /* this node's interface, the default if the document names none */
    struct addr address;   /* this node's address */
    struct addr server;    /* the address of the server to join; unused for K3S_FIRST */
    const char *token;     /* the join token; unused for K3S_FIRST */
    int64_t restored;      /* that server's K3S_RESTORED, or 0 */
    const struct addr *vips;
    size_t vip_count;
};

/* Returns the content of K3S_CONFIG, which the caller frees, or NULL if memory runs out. */
char *k3s_config(const struct k3s_view *view);

#endif
