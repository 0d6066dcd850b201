/* The routes of the page under its own name. Only the cookie says who asks: apps can send any
 * header. What needs no device is the same as on port 8800. */
#include <errno.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/daemon/api/inside.h"
#include "agent/daemon/web/form.h"
#include "agent/network/proxy/plan/own_page.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"

/* In bytes. A browser may encode each byte of an edited file as three. */
#define FORM_MAX ((size_t)(3 * PAGE_EDIT_KIB + 32) * 1024)
#define GUEST_FORM_MAX 1024
#define COOKIE_FORMAT GUARD_COOKIE "=%s; Max-Age=%d; Path=/; Secure; HttpOnly; SameSite=Lax"
#define COOKIE_MAX 128

#define LINK_IS_VOID                                                                               \
    "This link has been used, or has expired. If it is new and you have not used it, somebody "    \
    "else may have: look at the list of devices."

const char *site_host(const struct api *api)
{
    const struct desired *desired = api->self->node != NULL ? node_desired(api->self->node) : NULL;

    return desired != NULL && desired->page != NULL ? desired->page->hosts[0] : NULL;
}

static struct guard_request read_headers(const struct http_request *request)
{
    return (struct guard_request){.host = http_header(request, "Host"),
                                  .origin = http_header(request, "Origin"),
                                  .cookie = http_header(request, "Cookie"),
                                  .fetch_site = http_header(request, "Sec-Fetch-Site"),
                                  .fetch_dest = http_header(request, "Sec-Fetch-Dest")};
}

static struct device *find_by_secret(const struct api *api, enum device_state state,
                                     const char *secret)
{
    char hash[HMAC_SHA256_TEXT];

    site_hash_secret(api, secret != NULL ? secret : "", hash);
    return devices_find(&api->site.devices, state, hash, os_clock_wall_ms() / 1000);
}

bool site_find_reader(const struct api *api, const struct http_request *request,
                      struct page_reader *reader)
{
    const struct guard_request headers = read_headers(request);
    char secret[GUARD_SECRET_LENGTH + 1];
    const struct device *device;

    if (!uv_http_is_proxied(request) || api->self->revoked ||
        !guard_is_for_page(&headers, site_host(api)) || !guard_read_cookie(&headers, secret))
        return false;
    device = find_by_secret(api, DEVICE_SIGNED_IN, secret);
    if (device == NULL)
        return false;
    *reader = (struct page_reader){.rights = device->rights,
                                   .needs_signatures = git_is_strict(&api->repository->repo)};
    snprintf(reader->id, sizeof reader->id, "%s", device->id);
    snprintf(reader->name, sizeof reader->name, "%s", device->name);
    return true;
}

/* ---- replies ---- */

void site_refuse(struct api *api, struct http_request *request, unsigned status, const char *why)
{
    site_reply(api, request, status, &(struct page_dialog){PAGE_REFUSAL, .problem = why});
}

void site_redirect(struct http_request *request, const char *path, const char *cookie)
{
    const char *const headers[] = {"Location", path, cookie != NULL ? "Set-Cookie" : NULL, cookie,
                                   NULL};

    uv_http_reply(request, 303, NULL, NULL, 0, headers);
}

/* ---- signing in and out ---- */

/* Messengers and scanners fetch a link before anybody opens it, so this uses nothing up. */
static void get_sign_in(struct api *api, struct http_request *request)
{
    const struct page_dialog dialog = {PAGE_SIGN_IN, .code = http_query(request, "code"),
                                       .app = http_query(request, "app"),
                                       .browser = http_header(request, "User-Agent")};

    if (find_by_secret(api, DEVICE_LINK, dialog.code) == NULL)
        site_reply(api, request, 403, &(struct page_dialog){PAGE_SIGN_IN, .problem = LINK_IS_VOID});
    else
        site_reply(api, request, 200, &dialog);
}

static void post_sign_in(struct api *api, struct http_request *request, const json_t *form)
{
    const char *code = form_get(form, "code"), *name = form_get(form, "name");
    const char *app = form_get(form, "app");
    struct device *link = find_by_secret(api, DEVICE_LINK, code);
    char secret[GUARD_SECRET_LENGTH + 1], hash[HMAC_SHA256_TEXT], cookie[COOKIE_MAX];
    char path[sizeof PAGE_APP_PATH + NODE_NAME_MAX] = "/";
    struct page_reader earlier;
    bool was_signed_in = site_find_reader(api, request, &earlier);

    if (link == NULL) {
        site_reply(api, request, 403, &(struct page_dialog){PAGE_SIGN_IN, .problem = LINK_IS_VOID});
        return;
    }
    if (!devices_accept_name(name)) {
        site_reply(api, request, 400,
                   &(struct page_dialog){PAGE_SIGN_IN, .code = code, .app = app,
                                         .problem = "Choose a short name without < > or \"."});
        return;
    }
    journal_report(api->journal, EFFECT_INFO, "page", "the device \"%s\" (%s) has signed in", name,
                   link->id);
    site_make_secret(api, secret, hash);
    devices_sign_in(&api->site.devices, link, hash, name);
    if (was_signed_in) /* the browser replaces its cookie */
        (void)devices_end(&api->site.devices, earlier.id);
    site_spread_devices(api, NULL, NULL);
    snprintf(cookie, sizeof cookie, COOKIE_FORMAT, secret, DEVICE_DAYS * 86400);
    if (name_valid(app))
        snprintf(path, sizeof path, PAGE_APP_PATH "%.*s", NODE_NAME_MAX, app);
    site_redirect(request, path, cookie);
}

static void post_sign_out(struct api *api, struct http_request *request,
                          const struct page_reader *reader)
{
    char cookie[COOKIE_MAX];

    (void)devices_end(&api->site.devices, reader->id);
    journal_report(api->journal, EFFECT_INFO, "page", "the device \"%s\" (%s) has signed out",
                   reader->name, reader->id);
    site_spread_devices(api, NULL, NULL);
    snprintf(cookie, sizeof cookie, COOKIE_FORMAT, "", 0);
    site_redirect(request, PAGE_DEVICES_PATH, cookie);
}

static void get_devices(struct api *api, struct http_request *request,
                        const struct page_reader *reader)
{
    json_t *devices = page_may_list_devices(reader) ? site_list_devices(api) : NULL;

    site_reply(api, request, 200, &(struct page_dialog){PAGE_DEVICES, .devices = devices});
    json_decref(devices);
}

/* ---- routes ---- */

bool site_is_upload(const struct http_request *request)
{
    return strcmp(request->method, "POST") == 0 && strcmp(request->path, PAGE_UPLOAD_PATH) == 0;
}

static json_t *read_form(const struct http_request *request)
{
    const char *header = http_header(request, PAGE_FORM_HEADER);

    if (site_is_upload(request) && header != NULL)
        return form_parse(header, strlen(header));
    return form_parse(request->body, request->size);
}

/* @reader is NULL unless the device has signed in. */
static void handle_post(struct api *api, struct http_request *request,
                        const struct page_reader *reader)
{
    const struct guard_request headers = read_headers(request);
    bool signs_in = strcmp(request->path, PAGE_SIGN_IN_PATH) == 0;
    json_t *form;

    if (!guard_is_from_page(&headers, site_host(api))) {
        uv_http_text(request, 403, "nothing was done, because another site has sent this\n");
        return;
    }
    if (reader == NULL && !signs_in) {
        site_reply(api, request, 403,
                   &(struct page_dialog){
                       PAGE_SIGN_IN,
                       .problem = "Nothing was done, because this device is not signed in."});
        return;
    }
    form = read_form(request);
    if (form == NULL)
        site_refuse(api, request, 400, "The form has something that is not text in UTF-8.");
    else if (signs_in)
        post_sign_in(api, request, form);
    else if (strcmp(request->path, PAGE_SIGN_OUT_PATH) == 0)
        post_sign_out(api, request, reader);
    else if (strcmp(request->path, PAGE_RUN_PATH) == 0 || site_is_upload(request))
        site_run(api, request, reader, form);
    else
        uv_http_text(request, 404, "there is no form at this path\n");
    json_decref(form);
}

/* tools/reference.py does not list these paths: they are for browsers, and may change. */
static void handle_site(void *context, struct http_request *request)
{
    struct api *api = context;
    const struct guard_request headers = read_headers(request);
    struct page_reader found;
    const struct page_reader *reader = site_find_reader(api, request, &found) ? &found : NULL;
    bool is_task = text_starts_with(request->path, PAGE_TASK_PATH);
    bool is_devices = strcmp(request->path, PAGE_DEVICES_PATH) == 0;

    queue_yield(api->queue);
    if (uv_http_job_id(request)[0] != '\0')
        site_continue_task(api, request);
    else if (api->self->stopping || api->self->revoked)
        uv_http_text(request, 503, "this agent does not serve the page now\n");
    else if (!guard_is_for_page(&headers, site_host(api)))
        uv_http_text(request, 421, "this is not the name of the page\n");
    else if (strcmp(request->method, "POST") == 0)
        handle_post(api, request, reader);
    else if (strcmp(request->method, "GET") != 0 && strcmp(request->method, "HEAD") != 0)
        uv_http_text(request, 405, "the page takes only GET and POST\n");
    else if (strcmp(request->path, PAGE_SIGN_IN_PATH) == 0)
        get_sign_in(api, request);
    else if ((is_task || is_devices) && reader == NULL)
        site_reply(api, request, is_task ? 403 : 200, &(struct page_dialog){.kind = PAGE_SIGN_IN});
    else if (is_task)
        site_get_task(api, request, reader);
    else if (is_devices)
        get_devices(api, request, reader);
    else
        api_get_page(api, request);
}

static bool begin_request(void *context, struct http_request *request)
{
    struct page_reader reader;

    if (site_is_upload(request)) {
        handle_site(context, request);
        return true;
    }
    /* A guest must not fill agentd's memory. */
    request->body_max = site_find_reader(context, request, &reader) ? FORM_MAX : GUEST_FORM_MAX;
    return false;
}

/* ---- opening ---- */

int site_open(struct api *api, struct err *err)
{
    struct uv_http_config config = {.unix_socket = true,
                                    .is_proxied = true,
                                    .begin = begin_request,
                                    .handle = handle_site,
                                    .context = api};
    const struct passwd *proxy = getpwnam(PROXY_USER);
    char path[PATH_MAX];
    int rc;

    api->site.informed = json_object();
    site_load_devices(api);
    if (!api->self->config->web.enabled)
        return ERR_NONE;
    rc = os_path_format(path, err, "%s/" PROXY_PAGE_SOCKET, api->self->config->run_dir);
    if (rc == ERR_NONE)
        rc = os_unix_listen(path, 0600, &config.fd, err);
    if (rc != ERR_NONE)
        return rc;
    if (proxy != NULL && geteuid() == 0 && chown(path, proxy->pw_uid, (gid_t)-1) != 0)
        journal_report(api->journal, EFFECT_WARNING, "page", "HAProxy cannot use %s: %s", path,
                       strerror(errno));
    return uv_http_create(api->self->loop, &config, &api->site.http, err);
}

void site_close(struct api *api)
{
    uv_http_close(api->site.http, self_closed, NULL);
    devices_free(&api->site.devices);
    json_decref(api->site.informed);
    api->site = (struct site){.jobs = api->site.jobs};
}
