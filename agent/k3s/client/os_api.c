#include "agent/k3s/client/os_api.h"

#include <curl/curl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/k3s/client/response.h"
#include "agent/k3s/manifest/document.h"
#include "agent/sys/os_file.h"

#define CONFIG_MAX (1024 * 1024)
#define LINE_BUFFER_MAX 65536 /* a larger buffer is freed after its event */
#define CONNECT_S 5L
#define PAGES_MAX 1000 /* pages of one list */

struct api_client {
    char server[256];
    struct text ca, certificate, key;
    char *token;
    CURL *curl;
    CURLM *multi;
    struct api_watch *watches; /* watches and asynchronous requests */
    bool delivered;            /* an event or a response was delivered */
};

struct api_watch {
    struct api_client *api;
    struct api_watch *next;
    CURL *curl;
    struct curl_slist *headers;
    struct text text; /* a watch's incomplete line, or a request's response body */
    void (*answered)(void *context, struct api_reply *reply); /* NULL for a watch */
    /* Event and ended are NULL for a request. */
    void (*event)(void *context, const json_t *event);
    void (*ended)(void *context);
    void *context;
};

static bool append_limited(struct text *text, const char *data, size_t size)
{
    return text->size + size < API_ANSWER_MAX && text_append(text, data, size);
}

/* ---- kubeconfig ---- */

/* Loads a credential from the base64 field "@name-data" of @from, or else from the file that the
 * field @name points to. */
static int load_credential(const json_t *from, const char *name, struct text *secret,
                           struct err *err)
{
    char field[64];
    const char *text;

    snprintf(field, sizeof field, "%s-data", name);
    text = json_string_value(json_object_get(from, field));
    if (text == NULL) {
        text = json_string_value(json_object_get(from, name));
        return text != NULL ? os_file_read(AT_FDCWD, text, 0, CONFIG_MAX, secret, err) : ERR_NONE;
    }
    secret->data = document_decode(text, &secret->size);
    return secret->data != NULL ? ERR_NONE : err_set(err, ERR_INVALID, "%s is not base64", field);
}

/* Returns the field @part of the entry called @name in the kubeconfig's array @list. */
static const json_t *find_entry(const json_t *config, const char *list, const char *name,
                                const char *part)
{
    return json_object_get(object_find_item(json_object_get(config, list), "name", name), part);
}

static int load_config(struct api_client *api, const json_t *config, struct err *err)
{
    const json_t *context =
        find_entry(config, "contexts", object_text(config, "current-context"), "context");
    const json_t *cluster =
        find_entry(config, "clusters", object_text(context, "cluster"), "cluster");
    const json_t *user = find_entry(config, "users", object_text(context, "user"), "user");
    int rc;

    if (strncmp(object_text(cluster, "server"), "https://", 8) != 0)
        return err_set(err, ERR_INVALID, "it names no https server in its current context");
    snprintf(api->server, sizeof api->server, "%s", object_text(cluster, "server"));
    api->token = strdup(object_text(user, "token"));
    rc = api->token != NULL ? ERR_NONE : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE)
        rc = load_credential(cluster, "certificate-authority", &api->ca, err);
    if (rc == ERR_NONE)
        rc = load_credential(user, "client-certificate", &api->certificate, err);
    if (rc == ERR_NONE)
        rc = load_credential(user, "client-key", &api->key, err);
    return rc;
}

int api_client_open(const char *path, struct api_client **out, struct err *err)
{
    struct api_client *api = calloc(1, sizeof *api);
    struct text text = {0};
    json_t *documents = NULL;
    int rc;

    *out = api;
    if (api == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    rc = os_file_read(AT_FDCWD, path, 0, CONFIG_MAX, &text, err);
    if (rc == ERR_NONE) {
        rc = document_read(text.data, text.size, &documents, err);
        if (rc == ERR_NONE)
            rc = load_config(api, json_array_get(documents, 0), err);
        if (rc != ERR_NONE)
            err_wrap(err, "%s", path);
    }
    json_decref(documents);
    free(text.data);
    if (rc == ERR_NONE) {
        api->curl = curl_easy_init();
        api->multi = curl_multi_init();
        if (api->curl == NULL || api->multi == NULL)
            rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    }
    if (rc != ERR_NONE) {
        api_client_close(api);
        *out = NULL;
    }
    return rc;
}

static void free_watch(struct api_client *api, struct api_watch *watch)
{
    curl_multi_remove_handle(api->multi, watch->curl);
    curl_easy_cleanup(watch->curl);
    curl_slist_free_all(watch->headers);
    free(watch->text.data);
    free(watch);
}

void api_client_close(struct api_client *api)
{
    if (api == NULL)
        return;
    for (struct api_watch *watch = api->watches, *next; watch != NULL; watch = next) {
        next = watch->next;
        free_watch(api, watch);
    }
    curl_easy_cleanup(api->curl);
    if (api->multi != NULL)
        curl_multi_cleanup(api->multi);
    free(api->ca.data);
    free(api->certificate.data);
    free(api->key.data);
    free(api->token);
    free(api);
}

/* ---- requests ---- */

static void set_blob(CURL *curl, CURLoption option, const struct text *secret)
{
    struct curl_blob blob = {secret->data, secret->size, CURL_BLOB_NOCOPY};

    if (secret->data != NULL)
        curl_easy_setopt(curl, option, &blob);
}

static struct curl_slist *add_header(struct curl_slist *list, const char *name, const char *value)
{
    char text[2048];

    snprintf(text, sizeof text, "%s: %s", name, value);
    return curl_slist_append(list, text);
}

/* Sets the options that requests and watches share. The caller frees the returned headers. */
static struct curl_slist *set_common_options(struct api_client *api, CURL *curl, const char *path,
                                             const char *accept)
{
    struct curl_slist *headers =
        add_header(NULL, "Accept", accept != NULL ? accept : "application/json");
    struct text url = {0};

    text_put(&url, "%s%s", api->server, path);
    curl_easy_setopt(curl, CURLOPT_URL, url.data);
    text_free(&url);
    if (api->token[0] != '\0') {
        curl_easy_setopt(curl, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
        curl_easy_setopt(curl, CURLOPT_XOAUTH2_BEARER, api->token);
    }
    curl_easy_setopt(curl, CURLOPT_NOPROXY, "*");
    curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "https");
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, CONNECT_S);
    curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_2TLS);
    set_blob(curl, CURLOPT_CAINFO_BLOB, &api->ca);
    set_blob(curl, CURLOPT_SSLCERT_BLOB, &api->certificate);
    set_blob(curl, CURLOPT_SSLKEY_BLOB, &api->key);
    return headers;
}

static size_t on_data(char *data, size_t size, size_t count, void *context)
{
    return append_limited(context, data, size * count) ? size * count : 0;
}

/* Sets the options of a request. The caller frees the returned headers. */
static struct curl_slist *set_request_options(struct api_client *api, CURL *curl,
                                              const struct api_call *call, struct text *answer)
{
    struct curl_slist *headers = set_common_options(api, curl, call->path, call->accept);

    if (call->type != NULL) {
        headers = add_header(headers, "Content-Type", call->type);
        headers = add_header(headers, "Expect", "");
        curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)strlen(call->body));
        curl_easy_setopt(curl, CURLOPT_COPYPOSTFIELDS, call->body);
    }
    curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, call->method);
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(curl, CURLOPT_ACCEPT_ENCODING, "");
    curl_easy_setopt(curl, CURLOPT_TIMEOUT, API_TIMEOUT_S);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_data);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, answer);
    return headers;
}

/* Fills in @reply, which takes ownership of the buffer @answer. */
static void fill_reply(CURL *curl, CURLcode rc, struct text *answer, struct api_reply *reply)
{
    curl_off_t retry = 0;

    *reply = (struct api_reply){0};
    if (rc == CURLE_OK) {
        curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &reply->status);
        curl_easy_getinfo(curl, CURLINFO_RETRY_AFTER, &retry);
        reply->retry_s = (int)(retry < 600 ? retry : 600);
    } else {
        const char *why = curl_easy_strerror(rc);
        text_free(answer);
        append_limited(answer, why, strlen(why));
    }
    if (answer->data == NULL)
        append_limited(answer, "", 0);
    reply->body = answer->data;
    reply->size = answer->size;
    *answer = (struct text){0};
}

void api_call(struct api_client *api, const struct api_call *call, struct api_reply *reply)
{
    struct text answer = {0};
    struct curl_slist *headers;

    curl_easy_reset(api->curl);
    headers = set_request_options(api, api->curl, call, &answer);
    fill_reply(api->curl, curl_easy_perform(api->curl), &answer, reply);
    curl_slist_free_all(headers);
}

void api_reply_free(struct api_reply *reply)
{
    free(reply->body);
    *reply = (struct api_reply){0};
}

bool api_request(struct api_client *api, const struct api_call *call, json_t **answer,
                 struct api_result *result)
{
    struct api_reply reply;
    bool good;

    api_call(api, call, &reply);
    good = reply.status / 100 == 2;
    if (answer != NULL)
        *answer = good ? json_loadb(reply.body, reply.size, 0, NULL) : NULL;
    if (result != NULL) {
        result->status = reply.status;
        answer_classify(reply.status, reply.body, reply.size, result->why, sizeof result->why);
    }
    api_reply_free(&reply);
    return good;
}

json_t *api_get(struct api_client *api, const char *path, const char *accept,
                struct api_result *result)
{
    const struct api_call call = {.method = "GET", .path = path, .accept = accept};
    json_t *body;

    (void)api_request(api, &call, &body, result);
    return body;
}

static json_t *get_next_page(struct api_client *api, const char *path, const char *accept,
                             const json_t *page, struct api_result *result)
{
    char *token = curl_easy_escape(api->curl, object_text(page, "metadata.continue"), 0);
    char separator = strchr(path, '?') != NULL ? '&' : '?';
    json_t *url = token != NULL ? json_sprintf("%s%ccontinue=%s", path, separator, token) : NULL;
    json_t *next = url != NULL ? api_get(api, json_string_value(url), accept, result) : NULL;

    json_decref(url);
    curl_free(token);
    return next;
}

json_t *api_list(struct api_client *api, const char *path, const char *accept,
                 struct api_result *result)
{
    json_t *list = api_get(api, path, accept, result);

    for (int pages = 1; object_text(list, "metadata.continue")[0] != '\0'; pages++) {
        json_t *page = pages < PAGES_MAX ? get_next_page(api, path, accept, list, result) : NULL;
        if (json_array_extend(json_object_get(list, "items"), json_object_get(page, "items")) !=
                0 ||
            json_object_set(list, "metadata", json_object_get(page, "metadata")) != 0) {
            if (result != NULL && result->why[0] == '\0')
                snprintf(result->why, sizeof result->why, "page %d of the list cannot be read",
                         pages + 1);
            json_decref(list);
            list = NULL; /* a partial list would look as if objects had been deleted */
        }
        json_decref(page);
    }
    return list;
}

/* ---- watches ---- */

static size_t on_watch_data(char *data, size_t size, size_t count, void *context)
{
    struct api_watch *watch = context;
    const char *rest = data, *end = data + size * count, *line_end;

    while ((line_end = memchr(rest, '\n', (size_t)(end - rest))) != NULL) {
        json_t *event;
        if (!append_limited(&watch->text, rest, (size_t)(line_end - rest)))
            return 0;
        event = json_loadb(watch->text.data, watch->text.size, 0, NULL);
        text_truncate(&watch->text, 0);
        if (watch->text.capacity > LINE_BUFFER_MAX)
            text_free(&watch->text);
        watch->api->delivered = true;
        if (event != NULL)
            watch->event(watch->context, event);
        json_decref(event);
        rest = line_end + 1;
    }
    return append_limited(&watch->text, rest, (size_t)(end - rest)) ? size * count : 0;
}

/* Registers a copy of @made as a background transfer on the shared connection. Returns NULL if
 * memory runs out. */
static struct api_watch *add_transfer(struct api_client *api, const struct api_watch *made)
{
    struct api_watch *watch = malloc(sizeof *watch);
    CURL *curl = watch != NULL ? curl_easy_init() : NULL;

    if (curl == NULL) {
        free(watch);
        return NULL;
    }
    *watch = *made;
    watch->api = api;
    watch->curl = curl;
    watch->next = api->watches;
    api->watches = watch;
    curl_easy_setopt(curl, CURLOPT_PRIVATE, watch);
    return watch;
}

struct api_watch *api_watch(struct api_client *api, const char *path, const char *accept,
                            void (*event)(void *context, const json_t *event),
                            void (*ended)(void *context), void *context)
{
    struct api_watch *watch =
        add_transfer(api, &(struct api_watch){.event = event, .ended = ended, .context = context});

    if (watch == NULL)
        return NULL;
    watch->headers = set_common_options(api, watch->curl, path, accept);
    curl_easy_setopt(watch->curl, CURLOPT_HTTPHEADER, watch->headers);
    curl_easy_setopt(watch->curl, CURLOPT_PIPEWAIT, 1L);
    curl_easy_setopt(watch->curl, CURLOPT_FAILONERROR, 1L);
    curl_easy_setopt(watch->curl, CURLOPT_TCP_KEEPALIVE, 1L);
    curl_easy_setopt(watch->curl, CURLOPT_WRITEFUNCTION, on_watch_data);
    curl_easy_setopt(watch->curl, CURLOPT_WRITEDATA, watch);
    curl_multi_add_handle(api->multi, watch->curl);
    return watch;
}

bool api_send(struct api_client *api, const struct api_call *call,
              void (*answered)(void *context, struct api_reply *reply), void *context)
{
    struct api_watch *request =
        add_transfer(api, &(struct api_watch){.answered = answered, .context = context});

    if (request == NULL)
        return false;
    request->headers = set_request_options(api, request->curl, call, &request->text);
    curl_easy_setopt(request->curl, CURLOPT_PIPEWAIT, 1L);
    curl_multi_add_handle(api->multi, request->curl);
    return true;
}

static void finish_transfer(struct api_client *api, struct api_watch *watch, CURLcode rc)
{
    struct api_watch **at = &api->watches;
    struct api_reply reply;

    while (*at != watch)
        at = &(*at)->next;
    *at = watch->next;
    api->delivered = true;
    if (watch->answered != NULL) {
        fill_reply(watch->curl, rc, &watch->text, &reply);
        watch->answered(watch->context, &reply);
        api_reply_free(&reply);
    } else {
        json_t *error = rc != CURLE_OK ? json_pack("{s:s}", "type", "ERROR") : NULL;
        if (error != NULL)
            watch->event(watch->context, error);
        json_decref(error);
        watch->ended(watch->context);
    }
    free_watch(api, watch);
}

static void dispatch_transfers(struct api_client *api)
{
    CURLMsg *message;
    int running = 0, left = 0;

    curl_multi_perform(api->multi, &running);
    while ((message = curl_multi_info_read(api->multi, &left)) != NULL) {
        struct api_watch *watch = NULL;
        if (message->msg != CURLMSG_DONE)
            continue;
        curl_easy_getinfo(message->easy_handle, CURLINFO_PRIVATE, &watch);
        if (watch != NULL)
            finish_transfer(api, watch, message->data.result);
    }
}

bool api_wait(struct api_client *api, int fd, int timeout_ms)
{
    struct curl_waitfd wait = {.fd = fd, .events = CURL_WAIT_POLLIN};

    api->delivered = false;
    dispatch_transfers(api); /* if something is already pending, do not block below */
    curl_multi_poll(api->multi, &wait, fd >= 0, api->delivered ? 0 : timeout_ms, NULL);
    dispatch_transfers(api);
    return wait.revents != 0;
}

struct awaited {
    struct api_reply *reply;
    size_t *left;
};

static void on_awaited(void *context, struct api_reply *reply)
{
    struct awaited *awaited = context;

    *awaited->reply = *reply;
    *reply = (struct api_reply){0};
    (*awaited->left)--;
}

void api_call_all(struct api_client *api, const struct api_call *calls, struct api_reply *replies,
                  size_t count)
{
    struct awaited *awaited = calloc(count + 1, sizeof *awaited);
    size_t left = 0;

    for (size_t i = 0; i < count; i++) {
        replies[i] = (struct api_reply){0};
        if (awaited == NULL)
            continue;
        awaited[i] = (struct awaited){&replies[i], &left};
        left += api_send(api, &calls[i], on_awaited, &awaited[i]);
    }
    while (left > 0)
        api_wait(api, -1, (int)API_TIMEOUT_S * 1000);
    free(awaited);
}
