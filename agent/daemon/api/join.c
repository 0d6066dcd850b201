/* Handlers that create a cluster, join one, and manage join tokens. */
#include <stdlib.h>
#include <string.h>

#include "agent/daemon/api/inside.h"
#include "agent/daemon/web/flock_json.h"
#include "agent/sys/os_clock.h"
#include "proto/join/token.h"

#define TOKEN_TTL_MAX_S 2592000 /* 30 days */

/* ---- init and join ---- */

void api_post_init(struct api *api, struct http_request *request)
{
    struct err err;

    if (api_open_node(api, &err) != ERR_NONE || trust_create_cluster(api->trust, &err) != ERR_NONE)
        api_reply_error(request, &err);
    else
        api_reply_json(request,
                       api_message("Init",
                                   "%s has created a cluster. Next: agentctl token create, for "
                                   "each node that should join; and agentctl backup FILE, because "
                                   "the cluster key exists only on this SD card",
                                   api->self->name));
}

static void join_done(void *request, int code, const char *text)
{
    struct err err;

    if (err_set(&err, code, "%s", text) == ERR_NONE)
        api_reply_json(request, api_message("Join", "%s", text));
    else
        api_reply_error(request, &err);
}

void api_post_join(struct api *api, struct http_request *request)
{
    const char *token = api_body_string(api, request, "token", "covey1-…");
    bool new_key = json_is_true(json_object_get(api->body, "newKey"));
    struct err err;

    if (token != NULL && new_key && request->uid != 0)
        uv_http_text(request, 403, "only root may accept a new cluster key: use sudo\n");
    else if (token != NULL &&
             (api_open_node(api, &err) != ERR_NONE ||
              trust_join(api->trust, token, new_key, join_done, request, &err) != ERR_NONE))
        api_reply_error(request, &err);
}

/* ---- tokens ---- */

struct new_token {
    struct store_token stored;
    char text[TOKEN_TEXT_MAX];
    bool follows_revocation;
};

static json_t *run_create(struct api *api, void *value, struct store *store, struct err *err)
{
    const struct new_token *t = value;

    if (t->follows_revocation && api_store_revocation(api, store, err) != ERR_NONE)
        return NULL;
    if (store_token_create(store, &t->stored, err) != ERR_NONE) {
        if (t->follows_revocation)
            err_wrap(err, "the node is revoked, and its new card can join with any token");
        return NULL;
    }
    return json_pack("{s:s, s:s, s:s, s:s, s:o, s:I}", "apiVersion", API_VERSION, "kind", "Token",
                     "id", t->stored.id, "token", t->text, "expires",
                     status_json_time(t->stored.expires), "uses", (json_int_t)t->stored.uses_left);
}

/* @known: a token made in advance with this cluster's key, as for a card image; NULL generates
 * one. */
static int make_token(struct api *api, struct new_token *t, const char *known, json_int_t ttl_s,
                      json_int_t uses, struct err *err)
{
    struct token token = {.addr_count = 1};
    int rc;

    if (trust_check_holder(api->trust, "create tokens", err) != ERR_NONE)
        return err->code;
    if (ttl_s < 1 || ttl_s > TOKEN_TTL_MAX_S || uses < 1 || uses > 1000)
        return err_set(err, ERR_INVALID, "ttlSeconds must be 1 to %d, uses 1 to 1000",
                       TOKEN_TTL_MAX_S);
    if (api->self->address.family == 0)
        return err_set(err, ERR_UNREACHABLE, "this node has no IP address yet: is %s connected?",
                       api->self->config->interface);
    if (known != NULL) {
        rc = token_parse(known, &token, err);
        if (rc != ERR_NONE)
            return rc;
        if (memcmp(token.cluster_key, api->trust->cluster_key, sizeof token.cluster_key) != 0)
            return err_set(err, ERR_INVALID, "this token belongs to another cluster");
    } else {
        keys_random(token.id, sizeof token.id);
        keys_random(token.secret, sizeof token.secret);
        memcpy(token.cluster_key, api->trust->cluster_key, sizeof token.cluster_key);
    }
    token.addr_count = 1;
    token.addrs[0] = api->self->address;
    token_id_format(token.id, t->stored.id);
    memcpy(t->stored.secret, token.secret, sizeof token.secret);
    t->stored.secret_len = sizeof token.secret;
    t->stored.created = os_clock_wall_ms() / 1000;
    t->stored.expires = t->stored.created + ttl_s;
    t->stored.uses_left = (uint32_t)uses;
    rc = token_format(&token, t->text);
    keys_wipe(&token, sizeof token);
    return rc == ERR_NONE ? rc : err_set(err, rc, "the token cannot be written");
}

void api_post_tokens(struct api *api, struct http_request *request)
{
    struct new_token t = {0};
    struct err err;
    const char *known = NULL;
    const char *replaces = NULL, *revokes = NULL;
    json_int_t ttl_s = 3600;
    json_int_t uses = 1;
    int rc;

    if (json_unpack(api->body, "{s?I, s?I, s?s, s?s, s?s}", "ttlSeconds", &ttl_s, "uses", &uses,
                    "token", &known, "replaces", &replaces, "revokes", &revokes) != 0 ||
        (replaces != NULL && !name_valid(replaces)))
        rc = err_set(&err, ERR_INVALID, "expected {\"ttlSeconds\": 3600, \"uses\": 1}");
    else
        rc = make_token(api, &t, known, ttl_s, uses, &err);
    t.follows_revocation = replaces != NULL && revokes != NULL;
    if (rc == ERR_NONE && t.follows_revocation)
        rc = api_replace_node(api, revokes, replaces, &err);
    else if (rc == ERR_NONE && replaces != NULL)
        rc = trust_allow_keys(api->trust, replaces, &err);
    if (rc == ERR_NONE)
        api_run(api, request, api->persist->store, run_create, NULL, &t, sizeof t);
    else
        api_reply_error(request, &err);
    keys_wipe(&t, sizeof t);
}

static const char *token_state(const struct store_token *token, int64_t now)
{
    if (token->revoked)
        return "revoked";
    if (token->uses_left == 0)
        return "used";
    return token->expires <= now ? "expired" : "valid";
}

static json_t *run_list(struct api *api, void *value, struct store *store, struct err *err)
{
    json_t *items;
    int64_t now = os_clock_wall_ms() / 1000;
    struct store_token *tokens;
    size_t count;

    (void)api;
    (void)value;
    if (store_tokens(store, &tokens, &count, err) != ERR_NONE)
        return NULL;
    items = json_array();
    for (size_t i = 0; i < count; i++)
        json_array_append_new(items, flock_json_token(&(struct flock_json_token){
                                         .id = tokens[i].id,
                                         .state = token_state(&tokens[i], now),
                                         .created = tokens[i].created,
                                         .expires = tokens[i].expires,
                                         .uses_left = tokens[i].uses_left,
                                         .used = tokens[i].used}));
    if (tokens != NULL)
        keys_wipe(tokens, count * sizeof *tokens);
    free(tokens);
    return status_json_list("TokenList", items);
}

void api_get_tokens(struct api *api, struct http_request *request)
{
    api_run(api, request, api->persist->store, run_list, NULL, NULL, 0);
}

static json_t *run_revoke(struct api *api, void *id, struct store *store, struct err *err)
{
    int rc = store_token_revoke(store, id, err);

    (void)api;
    if (rc == ERR_NOTFOUND)
        err_set(err, rc, "there is no token %s. See agentctl token list", (const char *)id);
    return rc != ERR_NONE
               ? NULL
               : api_message("TokenRevoke", "token %s is revoked: no node can join with it",
                             (const char *)id);
}

void api_post_token_revoke(struct api *api, struct http_request *request)
{
    const char *id = api_body_string(api, request, "id", "0123456789abcdef");

    if (id != NULL)
        api_run(api, request, api->persist->store, run_revoke, NULL, id, strlen(id) + 1);
}
