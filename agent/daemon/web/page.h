/* The status page: HTML rendered here that is complete without JavaScript, and its assets. It loads
 * nothing from elsewhere, and has buttons only for a device that has signed in. Each of its views
 * is a page of its own: the overview has on one screen what people look for, the others have all
 * there is. assets/app.js is sent the view again when it has changed, and puts what differs in its
 * place: there is one renderer. */
#ifndef COVEY_WEB_PAGE_H
#define COVEY_WEB_PAGE_H

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/core/health/alerts.h"
#include "agent/core/history.h"
#include "agent/core/status.h"
#include "proto/base/access_key.h"
#include "proto/base/err.h"

struct page_event { /* newest first; texts are escaped by the page */
    int64_t time_ms;
    const char *severity; /* "info", "warning", "error" */
    const char *subject;
    const char *text;
    const char *node; /* that reports it; NULL: this one */
};

#define PAGE_EVENTS_MAX 50 /* shown; further ones are left out */

#define PAGE_APP_PATH "/apps/" /* the view of an app has its name after this */

struct page_app { /* what only that view shows; borrowed */
    const char *name;
    const json_t *instances; /* of all apps, as listing_make expects them */
    /* What the job for the page has listed, or NULL while it runs. Each line names its "list":
     *   releases   commit, source, time, subject, result, reason, running, canReturn
     *   points     the members of restore APP --list, made, when, lacksPart, and returnsTo if the
     * code goes back too; "file" is only true A line with a "problem" says why its list is
     * incomplete, or without a list, why both are. */
    const json_t *lines;
};

/* These exist only under the page's own name. */
#define PAGE_SIGN_IN_PATH "/sign-in"
#define PAGE_SIGN_OUT_PATH "/sign-out"
#define PAGE_DEVICES_PATH "/devices"
#define PAGE_RUN_PATH "/run"
/* The body of an upload is the file, so its form travels in a header. */
#define PAGE_UPLOAD_PATH "/upload"
#define PAGE_FORM_HEADER "Covey-Form"
#define PAGE_EDIT_KIB 256          /* the largest file that the editor opens */
#define PAGE_TASK_PATH "/actions/" /* and its id */

#define PAGE_NEEDS_SIGNATURES                                                                      \
    "This cluster accepts only signed commits. A browser has no key to sign with, so the page "    \
    "only shows. Use agentctl, or push a signed commit."

struct page_reader { /* a device that has signed in */
    char id[16], name[64];
    struct access_key rights;
    bool needs_signatures; /* the cluster does */
};

#define PAGE_TASKS_MAX 8 /* that are listed */

enum page_task_state { PAGE_TASK_ASKS, PAGE_TASK_RUNS, PAGE_TASK_SUCCEEDED, PAGE_TASK_FAILED };

struct page_task { /* an action that a device has asked for; borrowed */
    const char *id;
    const struct action *action; /* actions.h */
    const json_t *form;
    const char *line;
    enum page_task_state state;
    bool is_preview;
    bool is_partial;     /* it has failed for only a part of its work */
    bool is_too_large;   /* it has succeeded, but its file is larger than the editor allows */
    int64_t began;       /* Unix seconds */
    const char *output;  /* so far; may be NULL */
    const char *data;    /* the file or listing that it has printed, once it has succeeded */
    size_t data_size;    /* a zero follows */
    const char *input;   /* what was typed, if the action keeps that and has failed; or NULL */
    const char *problem; /* why the command has not come to its own end, or NULL */
};

struct page {                    /* what is shown; all of it borrowed */
    const struct status *status; /* NULL: this node is in no flock yet */
    const char *self_name;
    uint16_t port; /* that the other nodes' pages have */
    const struct page_event *events;
    size_t event_count;
    const json_t *routes;      /* the document of GET /v1/routes, or NULL */
    const json_t *pods;        /* of k3s, as GET /v1/apps has them; or NULL */
    const json_t *data;        /* the document of GET /v1/data, or NULL */
    const json_t *deployments; /* that member of GET /v1/history, or NULL */
    const json_t
        *usage; /* {node: {process: {memoryBytes, memoryLimitBytes, cpuPermille}}}; or NULL */
    const struct history *history; /* or NULL */
    const struct alerts *alerts;   /* or NULL */
    const json_t *firing;          /* in Prometheus: [{severity, summary, next, since}]; or NULL */
    bool logs;                     /* the last lines of workloads may be asked for */
    const char *own_host;          /* the name under which devices sign in, or NULL */
    bool is_at_own_host;           /* the reader has come by that name */
    const struct page_reader *reader; /* or NULL */
    const struct page_task *tasks;    /* of that reader, the newest first */
    size_t task_count;
    const struct page_app *app;    /* if not NULL, its view is shown instead of any other */
    const struct summary *summary; /* page_render sets it for the views */
};

bool page_has_app(const struct status *status, const char *app); /* whether it has a view */

/* Changes when a Pi or a data folder is lost or returns, which outdates the list in .data. */
uint64_t page_data_digest(const struct status *status);

/* Whether @reader, which may be NULL, may read the logs of @app; with NULL, those of all apps. */
bool page_may_read_logs(const struct page_reader *reader, const char *app);
bool page_may_list_devices(const struct page_reader *reader);

/* The paths of all views but the apps', "/" first, NULL-terminated. */
const char *const *page_views(void);

/* A whole view as HTML (malloc; freed by the caller). @digest, which may be NULL, stays the same as
 * long as nothing but figures that always move has changed. Errors: ERR_NOMEM. */
int page_render(const struct page *page, const char *view, char **html, size_t *size,
                uint64_t *digest);

struct page_dialog { /* borrowed; what its kind does not need is NULL */
    enum { PAGE_SIGN_IN, PAGE_DEVICES, PAGE_TASK, PAGE_REFUSAL } kind;
    const char *problem;
    const char *code, *app; /* of a valid link */
    const char *browser;    /* User-Agent */
    const json_t *devices;  /* the items of GET /v1/page/devices, if the reader may see them */
    const struct page_task *task;
};

/* As page_render. @page has a status, and for PAGE_DEVICES a reader. */
int page_render_dialog(const struct page *page, const struct page_dialog *dialog, char **html,
                       size_t *size);

/* As a message of a stream: "event: page\ndata: …\n\n", each line of @html behind a "data: " of its
 * own (HTML standard, section 9.2.6; malloc). NULL: no memory. */
char *page_message(const char *html);

#define PAGE_LOG_LINES 500     /* of one answer; earlier ones are left out */
#define PAGE_LOG_SEARCHED 5000 /* lines from the end of a log */
#define PAGE_SEARCH_MAX 401    /* bytes of the text that is searched for */

struct page_log { /* borrowed */
    const char *name;
    const char *search;  /* only lines with this text are shown */
    const char *lines;   /* as GET /v1/logs has them; or NULL, */
    const char *problem; /* and why */
};

/* The page of a log, as page_render. If @page is NULL, only its lines, for a page that follows. */
int page_log(const struct page *page, const struct page_log *log, char **html, size_t *size);

/* An embedded asset: "/style.css", "/app.js", "/icon.svg". NULL if there is none of that path. */
struct page_asset {
    const char *path;
    const char *type; /* Content-Type */
    const char *data;
    size_t size;
    const char *etag;           /* quoted hash of the content */
    const char *const *headers; /* ETag and how to cache it, as uv_http_reply takes them */
};
const struct page_asset *page_asset(const char *path);

/* Content-Security-Policy and the other headers of every answer of the page, "Name", "value" pairs,
 * NULL-terminated, as uv_http_reply takes them. */
const char *const *page_headers(void);

#endif
