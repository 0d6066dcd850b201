/* The page under its own name, where devices sign in and act (docs/design/page.md). Loop thread
 * only. */
#ifndef COVEY_DAEMON_API_SITE_H
#define COVEY_DAEMON_API_SITE_H

#include "agent/daemon/api/page/devices.h"
#include "agent/daemon/api/page/guard.h"
#include "agent/daemon/web/page.h"

struct api;
struct http_request;
struct job_table;

struct site {
    struct job_table *jobs;
    struct uv_http *http; /* NULL: agent.yaml turns the page off */
    struct devices devices;
    json_t *informed; /* has the name of each present node that is known to have the same devices */
    bool is_unsaved;
    bool is_reading_keys;
    unsigned links; /* counts those that this node has made */
};

/* ---- site.c: requests that come through the reverse proxy ---- */

int site_open(struct api *api, struct err *err);
void site_close(struct api *api);
const char *site_host(const struct api *api); /* NULL: the page has no name */

/* Finds the device that has sent @request. False: there is none, as always on port 8800. */
bool site_find_reader(const struct api *api, const struct http_request *request,
                      struct page_reader *reader);

/* Such a request is handled before its body, which goes straight to the command. */
bool site_is_upload(const struct http_request *request);

/* Replies with @dialog in the frame of the page. */
void site_reply(struct api *api, struct http_request *request, unsigned status,
                const struct page_dialog *dialog);
void site_refuse(struct api *api, struct http_request *request, unsigned status, const char *why);
void site_redirect(struct http_request *request, const char *path, const char *cookie);

/* ---- site_copies.c: keeps site.devices on the card, and the same on all nodes ---- */

void site_load_devices(struct api *api);
void site_check_devices(struct api *api); /* call periodically */

/* Stores a change, and sends it to all nodes. If @request is not NULL, @done answers it. */
void site_spread_devices(struct api *api, struct http_request *request,
                         void (*done)(struct api *api, struct http_request *request,
                                      const json_t *answers));

/* ---- site_devices.c ---- */

/* Makes a link's code or a cookie, and its hash. */
void site_make_secret(const struct api *api, char secret[GUARD_SECRET_LENGTH + 1],
                      char hash[HMAC_SHA256_TEXT]);
void site_hash_secret(const struct api *api, const char *secret, char hash[HMAC_SHA256_TEXT]);
json_t *site_list_devices(const struct api *api); /* the items of GET /v1/page/devices */

/* ---- site_tasks.c: the commands that devices run ---- */

void site_run(struct api *api, struct http_request *request, const struct page_reader *reader,
              json_t *form);
/* For a request that has started a task, and has then waited for its own body or a download. */
void site_continue_task(struct api *api, struct http_request *request);
void site_get_task(struct api *api, struct http_request *request, const struct page_reader *reader);

/* Fills @tasks with the newest of @reader, without their output, and returns their number. They
 * are valid until the loop runs again. */
size_t site_list_tasks(const struct api *api, const struct page_reader *reader,
                       struct page_task tasks[PAGE_TASKS_MAX]);

#endif
