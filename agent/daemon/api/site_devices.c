/* The routes of the control socket that make links, and list and end devices. Its clients may read
 * every log and, unless commits must be signed, run any program. So a link gives them nothing new:
 * with signed commits, a device only reads. */
#include <stdio.h>
#include <string.h>

#include "agent/daemon/api/inside.h"
#include "agent/sys/os_clock.h"

static void make_digits(char *digits, size_t length)
{
    for (size_t i = 0; i < length; i += 2) {
        uint8_t byte;

        keys_random(&byte, sizeof byte);
        snprintf(&digits[i], sizeof "ff", "%02x", byte);
    }
}

/* With the cluster's key in the hash, a card that joins another cluster brings no device along. */
void site_hash_secret(const struct api *api, const char *secret, char hash[HMAC_SHA256_TEXT])
{
    hmac_sha256_text(api->trust->cluster_key, KEYS_PUBLIC, secret, strlen(secret), hash);
}

void site_make_secret(const struct api *api, char secret[GUARD_SECRET_LENGTH + 1],
                      char hash[HMAC_SHA256_TEXT])
{
    make_digits(secret, GUARD_SECRET_LENGTH);
    site_hash_secret(api, secret, hash);
}

/* ---- the list ---- */

json_t *site_list_devices(const struct api *api)
{
    const struct devices *devices = &api->site.devices;
    json_t *items = json_array();

    for (size_t i = 0; i < devices->count; i++) {
        const struct device *d = &devices->items[i];

        if (device_is_valid(d, os_clock_wall_ms() / 1000))
            json_array_append_new(items,
                                  json_pack("{s:s, s:s, s:b, s:o, s:s, s:i}", "id", d->id, "name",
                                            d->name, "signedIn", d->state == DEVICE_SIGNED_IN,
                                            "created", status_json_time(d->created), "app",
                                            d->rights.app, "granted", (int)d->rights.granted));
    }
    return items;
}

void api_get_page_devices(struct api *api, struct http_request *request)
{
    json_t *list = status_json_list("DeviceList", site_list_devices(api));

    json_object_set_new(list, "host", json_string(site_host(api) != NULL ? site_host(api) : ""));
    api_reply_json(request, list);
}

/* ---- links ---- */

/* Reads the rights, and the lines of authorized_keys that may be the asking key's. */
static bool read_link(json_t *body, struct device *link)
{
    const char *app = "";
    json_t *lines = NULL;
    int granted = 0;

    if (json_unpack(body, "{s?s, s?i, s?o}", "onlyApp", &app, "granted", &granted, "keys",
                    &lines) != 0)
        return false;
    if ((app[0] != '\0' && !name_valid(app)) || granted < 0 || granted > UINT16_MAX ||
        json_array_size(lines) > DEVICE_KEYS_MAX)
        return false;
    snprintf(link->rights.app, sizeof link->rights.app, "%s", app);
    link->rights.granted = (unsigned)granted;
    for (size_t i = 0; i < json_array_size(lines); i++) {
        const char *line = json_string_value(json_array_get(lines, i));

        if (line == NULL)
            return false;
        devices_name_key(line, strlen(line), &link->keys[i * DEVICE_KEY_LENGTH]);
        link->listed |= 1U << i;
    }
    return true;
}

/* The link goes to the other nodes while the client prints it. */
static void reply_link(struct api *api, struct http_request *request, const char *app)
{
    struct device link = {.state = DEVICE_LINK, .created = os_clock_wall_ms() / 1000};
    char code[GUARD_SECRET_LENGTH + 1];
    bool is_changed = false;
    json_t *answer;

    if (!read_link(api->body, &link)) {
        uv_http_text(request, 400,
                     "expected {\"onlyApp\": \"shop\", \"granted\": 3, \"keys\": [LINE]}, with at "
                     "most %d keys\n",
                     DEVICE_KEYS_MAX);
        return;
    }
    make_digits(link.id, DEVICE_ID_LENGTH);
    site_make_secret(api, code, link.hash);
    if (devices_merge(&api->site.devices, &link, &is_changed) != ERR_NONE) {
        api_reply_nomem(request);
        return;
    }
    api->site.links++;
    site_spread_devices(api, NULL, NULL);
    answer = api_message("PageLink", "This link signs one device in, within %d minutes.",
                         DEVICE_LINK_MINUTES);
    json_object_set_new(answer, "url",
                        json_sprintf("https://%s" PAGE_SIGN_IN_PATH "?code=%s%s%s", site_host(api),
                                     code, app != NULL ? "&app=" : "", app != NULL ? app : ""));
    json_object_set_new(answer, "ca",
                        json_sprintf("http://%s.local:%u/ca.crt", api->self->name,
                                     (unsigned)api->self->config->web.listen.port));
    api_reply_json(request, answer);
}

void api_post_page_link(struct api *api, struct http_request *request)
{
    const char *app = json_string_value(json_object_get(api->body, "app"));
    struct status *status = api_take_status(api, request);

    if (status == NULL)
        return;
    if (site_host(api) == NULL)
        uv_http_text(request, 409, "the page has no name yet. agentctl page gives it one\n");
    else if (status->desired->vip_count == 0)
        uv_http_text(request, 409,
                     "the page is served on a virtual IP, and the cluster has none. Add a "
                     "VirtualIP: agentctl explain VirtualIP\n");
    else if (app != NULL && !page_has_app(status, app))
        uv_http_text(request, 404, "there is no app %.64s. See: agentctl apps\n", app);
    else
        reply_link(api, request, app);
    status_free(status);
}

/* ---- ending ---- */

static bool has_answered(const json_t *answers, const char *node)
{
    for (size_t i = 0; i < json_array_size(answers); i++) {
        const json_t *result = json_array_get(answers, i);

        if (text_equals(json_string_value(json_object_get(result, "node")), node))
            return json_object_get(result, "answer") != NULL;
    }
    return false;
}

static void reply_ended(struct api *api, struct http_request *request, const json_t *answers)
{
    struct status *status = api_take_status(api, request);
    char silent[ERR_TEXT_MAX] = "";

    if (status == NULL)
        return;
    for (const struct status_node *n = status->nodes; n < status->nodes + status->node_count; n++)
        if (!n->self && n->role != VALUE_ROLE_WITNESS && !has_answered(answers, n->name))
            text_join(silent, sizeof silent, ", ", "%s", n->name);
    status_free(status);
    if (silent[0] == '\0')
        api_reply_json(request, api_message("PageLock", "Signed out on every Pi."));
    else
        api_reply_json(request, api_message("PageLock",
                                            "Signed out. A Pi that does not answer (%s) learns of "
                                            "it when it reaches another one again.",
                                            silent));
}

void api_post_page_lock(struct api *api, struct http_request *request)
{
    const json_t *named = json_object_get(api->body, "id");
    const char *id = json_string_value(named);

    if (named != NULL && (id == NULL || devices_end(&api->site.devices, id) == 0)) {
        uv_http_text(request, 404, "there is no device %.64s. See: agentctl page --devices\n",
                     id != NULL ? id : "with that id");
        return;
    }
    if (id == NULL) {
        (void)devices_end(&api->site.devices, NULL);
        journal_report(api->journal, EFFECT_INFO, "page", "all devices were signed out");
    } else {
        journal_report(api->journal, EFFECT_INFO, "page", "the device %s was signed out", id);
    }
    site_spread_devices(api, request, reply_ended);
}
