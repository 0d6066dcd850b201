/* The job's order, and the answers of kubectl and the agent, as structs. Pure. They follow the
 * rules of tools/agentctl/data/answers.h. */
#ifndef COVEY_AGENTCTL_K3S_DECODE_H
#define COVEY_AGENTCTL_K3S_DECODE_H

#include "tools/agentctl/data/answers.h"

#define K3S_BACKUP_MODE "covey.dev/backup" /* "files", "stop" or "dump" */
#define K3S_BACKUP_COMMAND "covey.dev/backup-command"
#define K3S_RESTORE_COMMAND "covey.dev/restore-command"

enum k3s_verb {
    K3S_VERB_OTHER,
    K3S_VERB_NIGHTLY,
    K3S_VERB_CHECK,
    K3S_VERB_NEW,
    K3S_VERB_BACKUP,
    K3S_VERB_DELETE_NODE,
    K3S_VERB_RESTORE,
    K3S_VERB_REMOVE,
};

struct k3s_order {
    enum k3s_verb verb;
    const char *name, *copy;
    unsigned failures;
};

struct k3s_access { /* what kubectl needs */
    const char *program, *kubeconfig, *server;
};

struct claim { /* a PersistentVolumeClaim */
    size_t next;
    const char *space, *name;
    const char *volume, *node; /* to which it is bound */
    const char *mode, *backup_command, *restore_command;
};

struct local_volume { /* a PersistentVolume of local-path */
    size_t next;
    const char *space, *claim;
    const char *node; /* to which it is pinned */
};

struct pod {
    size_t next;
    const char *name;
    bool has_controller, is_ready;
};

struct k3s_order k3s_decode_order(const json_t *order);
struct k3s_access k3s_decode_access(const json_t *applier, const json_t *config);
const char *k3s_decode_passphrase(const json_t *answers); /* of any node, to POST /v1/k3s/key */

/* Each @list is the output of kubectl get. The last passes over the pods that do not use @claim,
 * have no node or have ended. */
bool k3s_next_claim(const json_t *list, struct claim *claim);
bool k3s_next_volume(const json_t *list, struct local_volume *volume);
bool k3s_next_pod(const json_t *list, const struct claim *claim, struct pod *pod);

#endif
