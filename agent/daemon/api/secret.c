/* Sealing to the flock: who can be sealed to, and sealing anew what this node can open. No answer
 * holds a value: what comes in sealed goes out sealed. */
#include <stdlib.h>
#include <string.h>

#include "agent/daemon/api/inside.h"
#include "agent/desired/versions.h"
#include "agent/supervisor/instance/instance_secret.h"
#include "proto/keys/seal.h"

/* Nodes that run workloads; the revoked are no members. */
json_t *api_secret_keys(struct api *api, const struct status *status)
{
    json_t *items = json_array();

    (void)api;
    for (size_t i = 0; i < status->node_count; i++) {
        char key[SEAL_PUBLIC_TEXT];
        if (status->nodes[i].role == VALUE_ROLE_WITNESS)
            continue;
        seal_public_format(status->nodes[i].public_key, key);
        json_array_append_new(items,
                              json_pack("{s:s, s:s}", "node", status->nodes[i].name, "key", key));
    }
    return status_json_list("NodeKeyList", items);
}

/* ---- sealing anew ---- */

/* A node that has joined later has its key only in the applied secret (trust/reseal.c). That has
 * the same data key as the values in @data if they share a ciphertext. */
static bool open_applied_key(const struct api *api, const char *name, const json_t *data,
                             uint8_t key[SEAL_KEY])
{
    const struct desired *desired = node_desired(api->self->node);
    const struct desired_secret *secret = desired != NULL ? desired_secret(desired, name) : NULL;
    const char *value = secret != NULL
                            ? json_string_value(json_object_get(data, secret->data.pairs[0].name))
                            : NULL;

    if (value == NULL || strcmp(value, secret->data.pairs[0].value) != 0)
        return false;
    for (size_t i = 0; i < secret->recipient_count; i++)
        if (seal_open_key(&api->self->identity, secret->recipients[i].key, key) == ERR_NONE)
            return true;
    return false;
}

static int open_old_key(const struct api *api, const json_t *recipients, uint8_t key[SEAL_KEY],
                        struct err *err)
{
    const json_t *recipient;
    size_t i;

    json_array_foreach(recipients, i, recipient)
    {
        const char *text = json_string_value(json_object_get(recipient, "key"));
        if (text != NULL && seal_open_key(&api->self->identity, text, key) == ERR_NONE)
            return ERR_NONE;
    }
    return err_set(err, ERR_DENIED,
                   "%s cannot open this secret: it was not sealed to it. Run this on a node that "
                   "the secret lists",
                   api->self->name);
}

/* To those of @wanted, or to all (NULL). */
static int seal_to(struct api *api, const json_t *wanted, const uint8_t key[SEAL_KEY],
                   json_t *recipients, struct err *err)
{
    struct status *status = self_status(api->self);
    size_t count = wanted != NULL ? json_array_size(wanted) : 1;
    int rc = ERR_NONE;

    if (status == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (count == 0)
        rc = err_set(err, ERR_NOTFOUND,
                     "none of the nodes that the secret names is a member: name others");
    for (size_t k = 0; rc == ERR_NONE && k < count; k++) {
        const char *name = json_string_value(json_array_get(wanted, k));
        bool found = false;
        for (size_t i = 0; i < status->node_count; i++) {
            const struct status_node *node = &status->nodes[i];
            char text[SEAL_KEY_TEXT];
            if (node->role == VALUE_ROLE_WITNESS ||
                (wanted != NULL && (name == NULL || strcmp(name, node->name) != 0)))
                continue;
            found = true;
            if (seal_key(node->public_key, key, text) != ERR_NONE)
                rc = err_set(err, ERR_INVALID, "cannot encrypt for the key of %s", node->name);
            else
                json_array_append_new(recipients,
                                      json_pack("{s:s, s:s}", "node", node->name, "key", text));
        }
        if (!found)
            rc = err_set(err, ERR_NOTFOUND,
                         "there is no node %.64s in the cluster. See agentctl node list",
                         name != NULL ? name : "at all");
    }
    status_free(status);
    return rc;
}

static int seal_anew(const char *name, const char *part, const char *text,
                     const uint8_t old[SEAL_KEY], const uint8_t fresh[SEAL_KEY], json_t *data,
                     struct err *err)
{
    char *value = malloc(SEAL_VALUE_MAX + 1);
    char *sealed = malloc(SEAL_VALUE_TEXT_MAX);
    size_t len;
    int rc = ERR_NOMEM;

    if (value != NULL && sealed != NULL)
        rc = seal_open_value(old, name, part, text, value, &len);
    if (rc == ERR_NONE) {
        rc = seal_value(fresh, name, part, value, len, sealed);
        keys_wipe(value, SEAL_VALUE_MAX + 1);
    }
    if (rc == ERR_NONE)
        json_object_set_new(data, part, json_string(sealed));
    free(value);
    free(sealed);
    return rc == ERR_NONE
               ? rc
               : err_set(err, rc, "the value %.64s of the secret %.64s cannot be decrypted: %s",
                         part, name, err_text(rc));
}

/* @data keeps its ciphertexts where the data key stays the same. */
static int reseal(struct api *api, const json_t *body, json_t *recipients, json_t *data,
                  struct err *err)
{
    const json_t *old_recipients = NULL, *wanted = NULL;
    json_t *old_data = NULL;
    const char *name = NULL, *part;
    uint8_t old[SEAL_KEY] = {0}, fresh[SEAL_KEY] = {0};
    json_t *text;
    int keep = 0, rc;

    if (json_unpack((json_t *)body, "{s:s, s:o, s:o, s?o, s?b}", "name", &name, "recipients",
                    &old_recipients, "encryptedData", &old_data, "nodes", &wanted, "keepKey",
                    &keep) != 0 ||
        !json_is_array(old_recipients) || !json_is_object(old_data) ||
        (wanted != NULL && !json_is_array(wanted)))
        return err_set(
            err, ERR_INVALID,
            "expected {\"name\": \"db\", \"recipients\": [...], \"encryptedData\": {...}}");
    rc = open_old_key(api, old_recipients, old, err);
    if (rc != ERR_NONE && !open_applied_key(api, name, old_data, old))
        return rc;
    if (keep)
        memcpy(fresh, old, sizeof fresh);
    else
        seal_new_key(fresh);
    rc = seal_to(api, wanted, fresh, recipients, err);
    json_object_foreach(old_data, part, text)
    {
        if (rc != ERR_NONE)
            break;
        if (keep)
            json_object_set(data, part, text);
        else
            rc = seal_anew(name, part, json_is_string(text) ? json_string_value(text) : "", old,
                           fresh, data, err);
    }
    keys_wipe(old, sizeof old);
    keys_wipe(fresh, sizeof fresh);
    return rc;
}

void api_post_reseal(struct api *api, struct http_request *request)
{
    json_t *recipients = json_array(), *data = json_object();
    struct err err;

    if (reseal(api, api->body, recipients, data, &err) == ERR_NONE) {
        api_reply_json(request,
                       json_pack("{s:s, s:s, s:O, s:O}", "apiVersion", API_VERSION, "kind",
                                 "Resealed", "recipients", recipients, "encryptedData", data));
    } else {
        api_reply_error(request, &err);
    }
    json_decref(recipients);
    json_decref(data);
}

/* ---- comparing ---- */

/* The answer confirms a guess. So it is only for a client that could read the value anyway, by a
 * commit that it need not sign. */
void api_post_compare(struct api *api, struct http_request *request)
{
    const struct desired *desired = node_desired(api->self->node);
    const char *text = api_body_string(api, request, "text", "${secret:db/password}");
    const char *value = text != NULL ? api_body_string(api, request, "value", "abc") : NULL;
    bool may_read_values =
        !git_is_strict(&api->repository->repo) && !remotes_are_read_only(&api->repository->remotes);
    char *filled = NULL;
    struct err err;
    bool is_equal;

    if (value == NULL)
        return;
    if (!may_read_values) {
        err_set(&err, ERR_DENIED,
                "this cluster takes only signed or pulled commits, so it compares no sealed value");
        api_reply_error(request, &err);
        return;
    }
    is_equal =
        desired != NULL &&
        instance_secret_text(&api->self->identity, desired, text, &filled, &err) == ERR_NONE &&
        text_equals(filled, value);
    instance_secret_free(filled);
    api_reply_json(request, json_pack("{s:s, s:s, s:b}", "apiVersion", API_VERSION, "kind",
                                      "Comparison", "equal", (int)is_equal));
}
