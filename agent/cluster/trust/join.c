/* Creates a cluster or joins one. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/trust/inside.h"
#include "proto/join/join.h"
#include "proto/join/token.h"
#include "proto/record/value_codec.h"

/* ---- creating ---- */

/* Refuses to replace the keys of a cluster. A node can have them although its activation failed. */
static int check_no_cluster(struct trust *trust, struct err *err)
{
    uint8_t cluster_key[KEYS_PUBLIC];
    int rc;

    if (trust->self->revoked)
        return err_set(err, ERR_DENIED, TRUST_REVOKED_TEXT);
    rc = keystore_load_cluster_key(trust->persist->keys, cluster_key, err);

    if (rc == ERR_NOTFOUND)
        return ERR_NONE;
    if (rc != ERR_NONE)
        return rc;
    return err_set(err, ERR_EXISTS,
                   "this node belongs to a cluster already, but could not take part in it: restart "
                   "agentd, and check its log");
}

static uint8_t own_role(const struct trust *trust)
{
    return trust->self->config->role == CONFIG_WITNESS ? VALUE_ROLE_WITNESS : VALUE_ROLE_AGENT;
}

/* Saves the public key last, because its presence means that the cluster exists. */
int trust_save_membership(struct keystore *keys, const struct keys_epoch *epoch,
                          const struct keys_admission *admission,
                          const uint8_t cluster_key[KEYS_PUBLIC], struct err *err)
{
    struct keystore_epochs epochs = {.count = 1, .epochs = {*epoch}};
    int rc = keystore_save_epochs(keys, &epochs, err);

    if (rc == ERR_NONE)
        rc = keystore_save_admission(keys, admission, err);
    if (rc == ERR_NONE)
        rc = keystore_save_cluster_key(keys, cluster_key, err);
    keys_wipe(&epochs, sizeof epochs);
    return rc;
}

int trust_create_cluster(struct trust *trust, struct err *err)
{
    struct keys_epoch epoch = {.number = 1};
    struct keys_admission admission = {.serial = 1};
    struct keys_identity cluster;
    int rc;

    if (trust->self->node != NULL)
        return err_set(err, ERR_EXISTS, "this node is in a cluster already, as %s",
                       trust->self->name);
    if (trust->joining != NULL)
        return err_set(err, ERR_BUSY, "this node is joining a cluster");
    rc = check_no_cluster(trust, err);
    if (rc != ERR_NONE)
        return rc;
    /* Reuse a cluster key that was generated in advance, so that tokens made with it are valid. */
    rc = keystore_load_cluster(trust->persist->keys, &cluster, err);
    if (rc == ERR_NOTFOUND)
        keys_generate(&cluster);
    else if (rc != ERR_NONE)
        return rc;
    memcpy(admission.public_key, trust->self->identity.public_key, sizeof admission.public_key);
    snprintf(admission.name, sizeof admission.name, "%s", trust->self->name);
    admission.role = own_role(trust);
    keys_sign_admission(&cluster, &admission);
    keys_random(epoch.secret, sizeof epoch.secret);
    keys_sign_epoch(&cluster, &epoch);
    rc = keystore_save_cluster(trust->persist->keys, &cluster, err);
    if (rc == ERR_NONE)
        rc = trust_save_membership(trust->persist->keys, &epoch, &admission, cluster.public_key,
                                   err);
    keys_wipe(&cluster, sizeof cluster);
    keys_wipe(&epoch, sizeof epoch);
    if (rc == ERR_NONE)
        rc = trust->activate(trust->context, err);
    if (rc == ERR_NONE)
        journal_report(trust->journal, EFFECT_INFO, "node", "%s has created a cluster",
                       trust->self->name);
    return rc;
}

/* ---- joining ---- */

#define JOIN_REPEAT_MS 500
#define KNOCK_REPEAT_MS 2000
#define JOIN_TRIES 30
#define KNOCK_TRIES 7

struct joining {
    struct trust *trust;
    struct token token; /* without a token, holds only the addresses to try */
    uint8_t nonce[JOIN_NONCE];
    bool knocking;
    bool holder_known; /* the key holder has replied, and token was derived by knock_token */
    struct knock knock;
    struct keys_admission holder;
    uv_timer_t timer;
    int tries;
    void (*done)(void *context, int code, const char *text);
    void *context;
};

static void joining_closed(uv_handle_t *handle)
{
    struct joining *joining = handle->data;

    keys_wipe(joining, sizeof *joining);
    free(joining);
}

static void end_joining(struct joining *joining, int code, const char *text)
{
    joining->trust->joining = NULL;
    if (joining->done != NULL)
        joining->done(joining->context, code, text);
    else if (code != ERR_NONE && !joining->trust->self->stopping)
        journal_report(joining->trust->journal, EFFECT_ERROR, "node", "joining has ended: %s",
                       text);
    uv_close((uv_handle_t *)&joining->timer, joining_closed);
}

bool trust_join_waits(const struct trust *trust, char *text, size_t size)
{
    const struct joining *joining = trust->joining;
    char fingerprint[KEYS_FINGERPRINT];

    if (joining == NULL || !joining->holder_known)
        return false;
    keys_fingerprint(joining->token.cluster_key, trust->self->identity.public_key, fingerprint);
    snprintf(text, size,
             "This node waits to be admitted to a cluster, with the fingerprint %s. On %s: "
             "agentctl node approve %s",
             fingerprint, joining->holder.name, fingerprint);
    return true;
}

enum wire_reason trust_handle_knock_reply(struct trust *trust,
                                          const struct os_udp_datagram *datagram)
{
    struct joining *joining = trust->joining;
    struct knock_reply reply;
    enum wire_reason reason;
    char text[256];

    if (joining == NULL || trust->self->stopping)
        return WIRE_REPLAY;
    reason = knock_reply_open(datagram->data, datagram->len, &reply);
    if (reason != WIRE_OK || !joining->knocking || joining->holder_known ||
        memcmp(reply.nonce, joining->nonce, JOIN_NONCE) != 0 ||
        knock_token(&trust->self->identity, reply.holder.public_key, joining->nonce,
                    reply.cluster_key, &joining->token) != ERR_NONE)
        return reason;
    joining->token.addr_count = 1;
    joining->token.addrs[0] = datagram->from;
    joining->holder = reply.holder;
    joining->holder_known = true;
    (void)trust_join_waits(trust, text, sizeof text);
    journal_report(trust->journal, EFFECT_WARNING, "node", "%s", text);
    if (joining->done != NULL)
        joining->done(joining->context, ERR_NONE, text);
    joining->done = NULL; /* the join continues in the background */
    return WIRE_OK;
}

static void send_to_seeds(struct joining *joining, const uint8_t *datagram, size_t len)
{
    for (uint8_t i = 0; i < joining->token.addr_count; i++)
        wire_send_raw(joining->trust->wire, &joining->token.addrs[i], datagram, len);
}

static void send_join_request(uv_timer_t *timer)
{
    struct joining *joining = timer->data;
    const struct self *self = joining->trust->self;
    bool knocking = joining->knocking;
    uint8_t datagram[MSG_DATAGRAM_MAX];
    char text[ADDR_TEXT + 160];
    char where[ADDR_TEXT];
    size_t len;

    /* A join without a token has no timeout once the key holder has replied, or if no user is
     * waiting for the result. */
    if ((!knocking || (!joining->holder_known && joining->done != NULL)) &&
        joining->tries++ == (knocking ? KNOCK_TRIES : JOIN_TRIES)) {
        addr_format(&joining->token.addrs[0], where);
        snprintf(text, sizeof text,
                 knocking ? "nobody at %s answered. Is that the node that holds the cluster key "
                            "(agentctl node list), does agentd run there, and is its UDP port open?"
                          : "nobody at %s answered. Is agentd running there, is its UDP port open, "
                            "and is the token still valid?",
                 where);
        end_joining(joining, ERR_TIMEOUT, text);
        return;
    }
    if (knocking) {
        snprintf(joining->knock.name, sizeof joining->knock.name, "%s", self->name);
        memcpy(joining->knock.nonce, joining->nonce, KNOCK_NONCE);
        joining->knock.addr = self->address;
        if (knock_seal(&self->identity, &joining->knock, datagram) == ERR_NONE)
            send_to_seeds(joining, datagram, KNOCK_SIZE);
        if (!joining->holder_known)
            return;
    }
    if (join_request_seal(&joining->token, &self->identity, self->name, own_role(joining->trust),
                          &self->address, joining->nonce, datagram, &len) == ERR_NONE)
        send_to_seeds(joining, datagram, len);
    else
        end_joining(joining, ERR_INVALID, "this node's name is not a valid node name");
}

void trust_join_cancel(struct trust *trust)
{
    if (trust->joining != NULL)
        end_joining(trust->joining, ERR_UNREACHABLE, "agentd is stopping");
}

/* Parses an address or a token. An address has no dash; a token begins with "covey1-". */
static int parse_target(const char *text, struct joining *joining, struct err *err)
{
    if (strchr(text, '-') == NULL &&
        addr_parse(text, CONFIG_GOSSIP_PORT, &joining->token.addrs[0], NULL) == ERR_NONE) {
        joining->knocking = true;
        joining->token.addr_count = 1;
        return ERR_NONE;
    }
    return token_parse(text, &joining->token, err);
}

/* Starts a join with a copy of @what. */
static int begin_joining(struct trust *trust, const struct joining *what, struct err *err)
{
    struct joining *joining = malloc(sizeof *joining);

    assert(trust->joining == NULL);
    if (joining == NULL)
        return err_set(err, ERR_NOMEM, "join: %s", err_text(ERR_NOMEM));
    *joining = *what;
    joining->trust = trust;
    keys_random(joining->nonce, sizeof joining->nonce);
    uv_timer_init(trust->self->loop, &joining->timer);
    joining->timer.data = joining;
    trust->joining = joining;
    uv_timer_start(&joining->timer, send_join_request, 0,
                   joining->knocking ? KNOCK_REPEAT_MS : JOIN_REPEAT_MS);
    return ERR_NONE;
}

/* A join by approval would pin the key of whoever answers first. */
static int check_new_key(const struct trust *trust, const struct joining *joining, struct err *err)
{
    if (trust->self->node == NULL || trust->self->revoked || joining->knocking)
        return err_set(err, ERR_INVALID,
                       "--new-key is for a member of a cluster, and needs a token");
    if (memcmp(joining->token.cluster_key, trust->cluster_key, KEYS_PUBLIC) == 0)
        return err_set(err, ERR_EXISTS, "this node uses the token's cluster key already");
    return ERR_NONE;
}

int trust_join(struct trust *trust, const char *text, bool new_key,
               void (*done)(void *context, int code, const char *text), void *context,
               struct err *err)
{
    struct joining joining = {.done = done, .context = context};
    int rc;

    if (trust->self->replaced && !new_key)
        return err_set(err, ERR_EXISTS,
                       "this card was replaced, and may have newer data than any copy. Save that "
                       "with agentctl data export. Then stop agentd, rename its state directory, "
                       "start it and join again");
    if (trust->self->node != NULL && !trust->self->revoked && !new_key)
        return err_set(err, ERR_EXISTS,
                       "this node is in a cluster already, as %s. To bring a new card into that "
                       "cluster, run agentctl node replace NAME here. To leave it, run sudo apt "
                       "purge covey, which stops the workloads and sets their data aside, and then "
                       "setup.sh without --first",
                       trust->self->name);
    if (trust->joining != NULL)
        return err_set(err, ERR_BUSY, "this node is joining already");
    rc = new_key ? ERR_NONE : check_no_cluster(trust, err);
    if (rc != ERR_NONE)
        return rc;
    rc = parse_target(text, &joining, err);
    if (rc == ERR_NONE && new_key)
        rc = check_new_key(trust, &joining, err);
    if (rc == ERR_NONE)
        rc = begin_joining(trust, &joining, err);
    keys_wipe(&joining, sizeof joining);
    return rc;
}

void trust_join_configured(struct trust *trust)
{
    const struct config *config = trust->self->config;
    struct joining joining = {.knocking = true};

    for (size_t i = 0; i < config->join_count && joining.token.addr_count < TOKEN_ADDRS_MAX; i++)
        joining.token.addrs[joining.token.addr_count++] = config->join[i];
    if (config->join_count > 0)
        (void)begin_joining(trust, &joining, NULL);
}

void trust_handle_join_reply(struct trust *trust, const struct os_udp_datagram *datagram)
{
    struct joining *joining = trust->joining;
    struct join_welcome welcome;
    struct value_head seed = {0};
    char text[192];
    struct err err;
    int rc;

    if (joining == NULL || trust->self->stopping ||
        (joining->knocking &&
         !joining->holder_known)) { /* a reply to a finished request, or to none */
        wire_count(trust->wire, WIRE_REPLAY);
        return;
    }
    rc = join_reply_open(&joining->token, &trust->self->identity, trust->self->name, joining->nonce,
                         datagram->data, datagram->len, &welcome, &err);
    if (rc == ERR_AUTH)
        return;
    if (rc != ERR_NONE) {
        end_joining(joining, rc, err.text);
        return;
    }
    if (trust->self->node != NULL) {
        rc = trust_accept_new_key(trust, &welcome, &datagram->from, &err);
        keys_wipe(&welcome, sizeof welcome);
        end_joining(joining, rc,
                    rc == ERR_NONE ? "this node has accepted the new cluster key" : err.text);
        return;
    }
    seed.addr = welcome.seed_addr.family != 0 ? welcome.seed_addr : datagram->from;
    /* First, or a power cut could leave a member that knows no other. */
    rc = kept_save_peer(trust->persist->kept,
                        &(struct kept_peer){.admission = welcome.seed, .addr = seed.addr}, &err);
    if (rc == ERR_NONE)
        rc = trust_save_membership(trust->persist->keys, &welcome.epoch, &welcome.admission,
                                   welcome.cluster_key, &err);
    if (rc == ERR_NONE)
        rc = trust->activate(trust->context, &err);
    if (rc == ERR_NONE) {
        value_head_admit(&seed, &welcome.seed);
        trust_admit(trust, &seed);
        snprintf(text, sizeof text, "joined the cluster of %s as %s", seed.name, trust->self->name);
        journal_report(trust->journal, EFFECT_INFO, "node", "%s", text);
    }
    keys_wipe(&welcome, sizeof welcome);
    end_joining(joining, rc, rc == ERR_NONE ? text : err.text);
}
