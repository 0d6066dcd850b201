#include "tools/agentctl/worker/k3s/decode.h"

#include "tools/agentctl/lib/agentctl.h"

static const json_t *get_nested(const json_t *object, const char *outer, const char *inner)
{
    return json_object_get(json_object_get(object, outer), inner);
}

static const json_t *get_item(const json_t *list, size_t index)
{
    return json_array_get(json_object_get(list, "items"), index);
}

struct k3s_order k3s_decode_order(const json_t *order)
{
    static const char *const verbs[] = {
        "", "nightly", "check", "new", "backup", "delete-node", "restore", "remove", NULL};

    return (struct k3s_order){answer_read_choice(order, "verb", verbs),
                              member_string(order, "name"), member_string(order, "copy"),
                              (unsigned)member_integer(order, "failures")};
}

struct k3s_access k3s_decode_access(const json_t *applier, const json_t *config)
{
    return (struct k3s_access){member_string(applier, "k3s"), member_string(config, "kubeconfig"),
                               member_string(config, "server")};
}

const char *k3s_decode_passphrase(const json_t *answers)
{
    struct answer_reply reply = {0};

    while (answer_next_reply(answers, &reply) && member_is(reply.answer, "passphrase", ""))
        continue;
    return member_string(reply.answer, "passphrase");
}

bool k3s_next_claim(const json_t *list, struct claim *claim)
{
    const json_t *json = get_item(list, claim->next), *metadata = json_object_get(json, "metadata");
    const json_t *annotations = json_object_get(metadata, "annotations");

    *claim =
        (struct claim){.next = claim->next + 1,
                       .space = member_string(metadata, "namespace"),
                       .name = member_string(metadata, "name"),
                       .volume = member_string(json_object_get(json, "spec"), "volumeName"),
                       .node = member_string(annotations, "volume.kubernetes.io/selected-node"),
                       .mode = member_string(annotations, K3S_BACKUP_MODE),
                       .backup_command = member_string(annotations, K3S_BACKUP_COMMAND),
                       .restore_command = member_string(annotations, K3S_RESTORE_COMMAND)};
    return json != NULL;
}

/* local-path pins each volume by one term with one expression. */
bool k3s_next_volume(const json_t *list, struct local_volume *volume)
{
    const json_t *json = get_item(list, volume->next), *spec = json_object_get(json, "spec");
    const json_t *claim = json_object_get(spec, "claimRef");
    const json_t *terms =
        json_object_get(get_nested(spec, "nodeAffinity", "required"), "nodeSelectorTerms");
    const json_t *expression =
        json_array_get(json_object_get(json_array_get(terms, 0), "matchExpressions"), 0);
    const char *node = json_string_value(json_array_get(json_object_get(expression, "values"), 0));

    *volume = (struct local_volume){volume->next + 1, member_string(claim, "namespace"),
                                    member_string(claim, "name"), node != NULL ? node : ""};
    return json != NULL;
}

static bool uses_claim(const json_t *pod, const struct claim *claim)
{
    const json_t *spec = json_object_get(pod, "spec"), *status = json_object_get(pod, "status");
    const json_t *volume;
    size_t i;

    if (member_is(spec, "nodeName", "") || member_is(status, "phase", "Succeeded") ||
        member_is(status, "phase", "Failed"))
        return false;
    json_array_foreach(json_object_get(spec, "volumes"), i, volume)
    {
        if (member_is(json_object_get(volume, "persistentVolumeClaim"), "claimName", claim->name))
            return true;
    }
    return false;
}

bool k3s_next_pod(const json_t *list, const struct claim *claim, struct pod *pod)
{
    const json_t *json, *ready;

    do
        json = get_item(list, pod->next++);
    while (json != NULL && !uses_claim(json, claim));
    ready = member_find(get_nested(json, "status", "conditions"), "type", "Ready");
    pod->name = member_string(json_object_get(json, "metadata"), "name");
    pod->has_controller = json_array_size(get_nested(json, "metadata", "ownerReferences")) > 0;
    pod->is_ready = member_is(ready, "status", "True");
    return json != NULL;
}
