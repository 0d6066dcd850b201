/* The status page: HTML rendered here that is complete without JavaScript, and its assets. It only
 * shows, and loads nothing from elsewhere. Each of its views is a page of its own: the overview has
 * on one screen what people look for, the others have all there is. assets/app.js is sent the view
 * again when it has changed, and puts what differs in its place: there is one renderer. */
#ifndef COVEY_WEB_PAGE_H
#define COVEY_WEB_PAGE_H

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/core/health/alerts.h"
#include "agent/core/history.h"
#include "agent/core/status.h"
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
    const char *key;               /* that the reader has unlocked them with, or NULL */
    bool has_wrong_key;
    const struct page_app *app;    /* if not NULL, its view is shown instead of any other */
    const struct summary *summary; /* page_render sets it for the views */
};

bool page_has_app(const struct status *status, const char *app); /* whether it has a view */

/* Changes when a Pi or a data folder is lost or returns, which outdates the list in .data. */
uint64_t page_data_digest(const struct status *status);

/* The paths of all views but the apps', "/" first, NULL-terminated. */
const char *const *page_views(void);

/* A whole view as HTML (malloc; freed by the caller). @digest, which may be NULL, stays the same as
 * long as nothing but figures that always move has changed. Errors: ERR_NOMEM. */
int page_render(const struct page *page, const char *view, char **html, size_t *size,
                uint64_t *digest);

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
