/* The node's HTTP API: the control socket, which allows changes, the read-only status page, and
 * that page under its own name (site.h). Loop thread only. */
#ifndef COVEY_DAEMON_API_H
#define COVEY_DAEMON_API_H

#include <jansson.h>

#include "agent/core/health/alerts.h"
#include "agent/daemon/api/page/app_lists.h"
#include "agent/daemon/api/site.h"
#include "agent/daemon/history.h"
#include "agent/daemon/log_retention.h"
#include "agent/daemon/upgrade.h"
#include "agent/data/uv_data_runner.h"
#include "agent/deploy/git/branch/turns.h"
#include "agent/k3s/k3s.h"
#include "agent/network/proxy/uv_proxy.h"

#define API_SYNCS_MAX 16 /* requests that can wait for one sync */
#define API_VIEWS_MAX 8  /* of the status page */

struct http_request;
struct uv_http;

struct api_view { /* what was last sent to the browsers that show a view */
    uint64_t digest;
    unsigned ticks; /* since it was sent */
};

struct api_firing { /* the alerts that fire in Prometheus; see alertmanager.c */
    json_t *alerts;
    int64_t heard_ms;
    bool asks;
};

#define API_PAIR_RESTARTS_MAX 8

struct api_pair_restart { /* a primary that restarts when its standby has: restart.c */
    char name[INSTANCE_MAX], primary[NODE_NAME_MAX + 1];
    uint32_t standby_pid; /* before the request */
    mono_t end;
};

struct api {
    struct self *self;
    struct journal *journal;
    struct queue *queue;
    struct persist *persist;
    struct wire *wire;
    struct trust *trust;
    struct repository *repository;
    struct executor *executor;
    struct proxy *proxy;
    struct log_retention *retention;
    struct history_recorder *recorder;
    struct upgrade *upgrade;
    struct updater *updater;
    struct k3s *k3s;
    struct data_machine *data;
    const struct relocator *relocator;
    const struct opening_watch *openings;
    struct offsite_runner *offsite;
    struct certifier *certifier;
    const struct job_queue *jobs;

    struct worker *fetcher; /* waits for other programs, so that urgent workers do not */
    struct uv_http *control;
    json_t *body;         /* of its request, while the handler runs; NULL: that is not JSON */
    struct uv_http *page; /* NULL if it is disabled or failed to open */
    char page_problem[VALUE_REASON_MAX]; /* why the page failed to open, or "" */
    const char **hosts;                  /* allowed Host names of the page; NULL-terminated */
    void *names;                         /* memory that hosts points into */
    bool page_inherited;                 /* the page's socket was inherited */
    uv_timer_t changed;                  /* rate-limits updates of the status stream */
    uv_timer_t view_timer;               /* runs while a browser shows the page */
    unsigned view_ticks;
    json_t *others;            /* events of other nodes: events.c */
    json_t *others_cursors;    /* the cursor of each of those nodes */
    int64_t others_queried_ms; /* time of the last query, in ms */
    json_t *pods;              /* k3s pods of all nodes: apps.c */
    int64_t pods_queried_ms;   /* time of the last query, in ms */
    json_t *folders;           /* the list of data folders: data.c */
    json_t *asides;            /* as in struct inventory_order */
    int64_t folders_queried_ms;
    uint64_t folders_digest; /* page_data_digest at that time */
    json_t *usage;           /* of the processes of all nodes: usage.c */
    int64_t usage_due_ms;
    json_t *deployments; /* the recent commits: state.c */
    bool reading_deployments;
    struct api_view views[API_VIEWS_MAX];
    struct app_lists app_lists;
    struct site site;
    struct http_request *syncing[API_SYNCS_MAX];
    size_t syncing_count;
    struct turns turns;
    struct api_pair_restart restarts[API_PAIR_RESTARTS_MAX];
    size_t restart_count;
    uv_timer_t restart_timer;
    uint64_t *exporters; /* sorted keys of targets known to serve metrics: targets.c */
    size_t exporter_count;
    struct alerts *alerts; /* as of the last evaluation */
    struct api_firing firing;
};

/* @fd_page: an inherited listening socket for the page, or −1. */
int api_open(struct api *api, int fd_page, struct err *err);
/* Makes this node reachable: the page leaves loopback and gossip starts listening. A node is not
 * reachable until it creates or joins a cluster. */
int api_open_node(struct api *api, struct err *err);
void api_retry_page(struct api *api); /* call periodically; opens the page if its port was busy */
/* Call periodically; gets from a peer the availability that this node has missed. */
void api_fill_history(struct api *api, const struct status *status);
void api_changed(void *api); /* schedules a stream update; safe before api_open */
void api_synced(void *api);  /* answers the requests that wait for a sync */

/* Answers a peer's query (see wire.h). */
void api_handle_query(void *api, const char *request, wire_done *done, void *context);

/* Call after the workers have stopped, so that requests that wait for them still get their
 * replies. */
void api_close(void *api);

#endif
