/* Finds a secret that one SD card would take with it, although nobody has chosen that. */
#include <string.h>

#include "agent/core/health/conditions_inside.h"
#include "agent/desired/kinds.h"

/* The only member that @secret names, if another one could run workloads; or NULL. */
static const char *find_sole_recipient(const struct status *status,
                                       const struct desired_secret *secret)
{
    size_t agents = 0, recipients = 0;
    const char *name = NULL;

    for (size_t i = 0; i < status->node_count; i++) {
        agents += status->nodes[i].role != VALUE_ROLE_WITNESS;
        for (size_t k = 0; k < secret->recipient_count; k++)
            if (strcmp(secret->recipients[k].node, status->nodes[i].name) == 0) {
                name = status->nodes[i].name;
                recipients++;
            }
    }
    return recipients == 1 && agents > 1 ? name : NULL;
}

bool check_secret_on_one_card(const struct status *status, size_t i, struct finding *out)
{
    (void)i;
    for (size_t k = 0; status->desired != NULL && k < status->desired->secret_count; k++) {
        const struct desired_secret *secret = &status->desired->secrets[k];
        const char *node =
            secret->spec->scope == SECRET_SCOPE_UNSET ? find_sole_recipient(status, secret) : NULL;

        if (node == NULL)
            continue;
        out->health = STATUS_OK;
        return describe_finding(out, "",
                                "Only %s can open the secret %s, so it would be lost with that SD "
                                "card. Add \"scope: Cluster\" to its spec in %s, or \"scope: "
                                "Recipients\" if that is intended",
                                node, secret->name, secret->file);
    }
    return false;
}
