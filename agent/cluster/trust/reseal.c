/* Reseals secrets for a node whose key is not in Git. It asks for their data keys, stores them, and
 * uses them for every commit. It gets a key in two cases:
 *
 * - The secret has "scope: Cluster". Any member that can open it answers any but a witness.
 * - The secret names the node, whose card was replaced, and a user has allowed it (agentctl node
 *   replace). The holder of the cluster key answers the first node that asks under that name. */
#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "agent/cluster/trust/inside.h"
#include "agent/desired/kinds.h"
#include "agent/sys/os_file.h"
#include "proto/keys/seal.h"

#define ALLOWED "replaced" /* folder: a file per node name, with the id that asked first */
#define KEYS "resealed"    /* folder: a file per secret, with its data key sealed to this node */

/* Reads the file @folder/@name below the state directory. False: it is missing or too long. */
static bool read_entry(const char *state_dir, const char *folder, const char *name, char *text,
                       size_t size)
{
    char path[PATH_MAX];

    return os_path_format(path, NULL, "%s/%s/%s", state_dir, folder, name) == ERR_NONE &&
           os_file_read_into(AT_FDCWD, path, O_NOFOLLOW, text, size) >= 0;
}

static int write_entry(const char *state_dir, const char *folder, const char *name,
                       const char *text, struct err *err)
{
    char path[PATH_MAX];

    if (os_path_format(path, NULL, "%s/%s", state_dir, folder) != ERR_NONE ||
        (mkdir(path, 0700) != 0 && errno != EEXIST) ||
        os_path_format(path, NULL, "%s/%s/%s", state_dir, folder, name) != ERR_NONE)
        return err_errno(err, ERR_IO, errno, "write %.200s/%s", state_dir, folder);
    return os_file_replace(AT_FDCWD, path, text, strlen(text), 0600, OS_DURABLE, err);
}

/* ---- opening ---- */

/* Tests @key on one value, because the key of an earlier version of the secret decrypts none. */
static bool key_decrypts(const struct desired_secret *secret, const uint8_t key[SEAL_KEY])
{
    char *value = malloc(SEAL_VALUE_MAX + 1);
    size_t len;
    bool yes = value != NULL && (secret->data.count == 0 ||
                                 seal_open_value(key, secret->name, secret->data.pairs[0].name,
                                                 secret->data.pairs[0].value, value, &len) == 0);

    if (value != NULL)
        keys_wipe(value, SEAL_VALUE_MAX + 1);
    free(value);
    return yes;
}

static bool opens_with(const struct self *self, const struct desired_secret *secret,
                       const char *text)
{
    uint8_t key[SEAL_KEY];
    bool yes = seal_open_key(&self->identity, text, key) == ERR_NONE && key_decrypts(secret, key);

    keys_wipe(key, sizeof key);
    return yes;
}

/* Returns the recipient entry of @node in @secret, or NULL. */
static const struct desired_recipient *recipient_of(const struct desired_secret *secret,
                                                    const char *node)
{
    for (size_t i = 0; i < secret->recipient_count; i++)
        if (strcmp(secret->recipients[i].node, node) == 0)
            return &secret->recipients[i];
    return NULL;
}

static bool is_for_cluster(const struct desired_secret *secret)
{
    return secret->spec->scope == SECRET_SCOPE_CLUSTER;
}

static bool needs_reseal(const struct self *self, const struct desired_secret *secret)
{
    const struct desired_recipient *own = recipient_of(secret, self->name);

    return own != NULL ? !opens_with(self, secret, own->key) : is_for_cluster(secret);
}

/* Whether @text is the key that this node lacks. All sealed keys have one length. */
static bool is_missing_key(const struct self *self, const struct desired_secret *secret,
                           const char *text)
{
    const struct desired_recipient *own = recipient_of(secret, self->name);

    return strlen(text) == (own != NULL ? strlen(own->key) : SEAL_KEY_TEXT - 1) &&
           needs_reseal(self, secret) && opens_with(self, secret, text);
}

/* Puts @text in the place of the old card's key, or else into the blank recipient that the parser
 * has left after the others. */
static void insert_key(const struct self *self, const struct desired_secret *secret,
                       const char *text)
{
    struct desired_recipient *own = (struct desired_recipient *)recipient_of(secret, self->name);

    if (own == NULL) {
        assert(is_for_cluster(secret) && secret->recipient_count == secret->spec->recipients.count);
        own = (struct desired_recipient *)&secret->recipients[secret->recipient_count];
        own->node = self->name;
        ((struct desired_secret *)secret)->recipient_count++;
    }
    memcpy((char *)own->key, text, strlen(text) + 1);
}

void reseal_open(const struct self *self, struct desired *desired)
{
    for (size_t i = 0; i < desired->secret_count; i++) {
        const struct desired_secret *secret = &desired->secrets[i];
        char text[SEAL_KEY_TEXT];
        if (read_entry(self->config->state_dir, KEYS, secret->name, text, sizeof text) &&
            is_missing_key(self, secret, text))
            insert_key(self, secret, text);
    }
}

/* ---- the new node's requests ---- */

struct key_request {
    struct trust *trust;
    char secret[NODE_NAME_MAX + 1];
};

/* A key counts only when it is stored, because the node that has sent it may die. */
static void take_key(struct trust *trust, const struct desired_secret *secret, const char *text)
{
    struct err err;

    if (write_entry(trust->self->config->state_dir, KEYS, secret->name, text, &err) != ERR_NONE) {
        journal_report(trust->journal, EFFECT_WARNING, "secret", "%s", err.text);
        return;
    }
    insert_key(trust->self, secret, text);
    queue_submit(trust->queue, &(struct node_event){.type = NODE_SEALED});
}

static void on_key_reply(void *context, int code, uint8_t *data, size_t size, const char *reason)
{
    struct key_request *a = context;
    const struct self *self = a->trust->self;
    const struct desired *desired = self->node != NULL ? node_desired(self->node) : NULL;
    const struct desired_secret *secret =
        desired != NULL ? desired_secret(desired, a->secret) : NULL;
    char text[SEAL_KEY_TEXT];

    (void)reason;
    if (code == ERR_NONE && size < sizeof text && secret != NULL && !self->stopping) {
        memcpy(text, data, size);
        text[size] = '\0';
        if (is_missing_key(self, secret, text))
            take_key(a->trust, secret, text);
    }
    free(data);
    free(a);
}

/* A responding member other than a holder of the cluster key, chosen at random; or NULL. */
static const struct status_node *choose_member(const struct status *status)
{
    size_t first;

    keys_random(&first, sizeof first);
    for (size_t i = 0; i < status->node_count; i++) {
        const struct status_node *node = &status->nodes[(first + i) % status->node_count];

        if (!node->self && !node->keys.holder && node->role != VALUE_ROLE_WITNESS &&
            trust_is_responding(node))
            return node;
    }
    return NULL;
}

static void request_key(struct trust *trust, const struct status *status,
                        const struct desired_secret *secret)
{
    const struct status_node *member = is_for_cluster(secret) ? choose_member(status) : NULL;

    for (size_t i = 0; i < status->node_count; i++) {
        const struct status_node *node = &status->nodes[i];
        bool is_asked = (node->keys.holder && !node->self) || node == member;
        struct key_request *request = is_asked ? calloc(1, sizeof *request) : NULL;

        if (request == NULL)
            continue;
        request->trust = trust;
        snprintf(request->secret, sizeof request->secret, "%s", secret->name);
        wire_seal(trust->wire, node->id, request->secret, on_key_reply, request);
    }
}

void trust_request_keys(struct trust *trust)
{
    const struct self *self = trust->self;
    const struct desired *desired = self->node != NULL ? node_desired(self->node) : NULL;
    struct status *status = NULL;

    if (trust->admission.role == VALUE_ROLE_WITNESS)
        return;
    for (size_t i = 0; desired != NULL && i < desired->secret_count; i++) {
        if (!needs_reseal(self, &desired->secrets[i]))
            continue;
        if (status == NULL)
            status = self_status(self);
        if (status != NULL)
            request_key(trust, status, &desired->secrets[i]);
    }
    status_free(status);
}

/* ---- the answers ---- */

int trust_allow_keys(struct trust *trust, const char *name, struct err *err)
{
    return write_entry(trust->self->config->state_dir, ALLOWED, name, "", err);
}

/* Allows only the first node that asks under an allowed name. */
static bool is_allowed(const struct trust *trust, const char *name, node_id peer)
{
    const char *state_dir = trust->self->config->state_dir;
    char known[NODE_ID_TEXT + 1], id[NODE_ID_TEXT];

    node_id_format(peer, id);
    return read_entry(state_dir, ALLOWED, name, known, sizeof known) &&
           (strcmp(known, id) == 0 ||
            (known[0] == '\0' && write_entry(state_dir, ALLOWED, name, id, NULL) == ERR_NONE));
}

static bool may_open(const struct trust *trust, const struct desired_secret *secret,
                     const struct value_head *head, node_id peer)
{
    /* This comes first, because it also uses up the permission for that name. */
    if (recipient_of(secret, head->name) != NULL && is_allowed(trust, head->name, peer))
        return true;
    return is_for_cluster(secret) && head->role != VALUE_ROLE_WITNESS;
}

char *trust_reseal(void *context, node_id peer, const char *name, struct err *err)
{
    const struct trust *trust = context;
    const struct self *self = trust->self;
    const struct value_head *head = self->node != NULL ? node_peer(self->node, peer) : NULL;
    const struct desired *desired = head != NULL ? node_desired(self->node) : NULL;
    const struct desired_secret *secret = desired != NULL ? desired_secret(desired, name) : NULL;
    char text[SEAL_KEY_TEXT] = "";
    uint8_t key[SEAL_KEY];

    if (secret == NULL || !may_open(trust, secret, head, peer)) {
        err_set(err, ERR_DENIED, "nobody has allowed that");
        return NULL;
    }
    for (size_t i = 0; i < secret->recipient_count && text[0] == '\0'; i++)
        if (seal_open_key(&self->identity, secret->recipients[i].key, key) == ERR_NONE &&
            seal_key(head->public_key, key, text) != ERR_NONE)
            text[0] = '\0';
    keys_wipe(key, sizeof key);
    if (text[0] == '\0') {
        err_set(err, ERR_DENIED, "this node cannot open it");
        return NULL;
    }
    journal_report(trust->journal, EFFECT_INFO, "secret", "the secret %s is sealed to the new %s",
                   name, head->name);
    return strdup(text);
}
