/* Finds the web page of a workload with spec.page by what answers HTTP. Pure.
 *
 * One run of the readiness probe then consists of several requests under one ticket: the program's
 * health check, if it has one, and the ports of the page in their order. The first port that
 * answers HTTP has the page.
 *
 * A later port is tried only when the program has finished its start, because it may open a port
 * for metrics first. And a page never moves to a later port, within one process or by an update:
 * that would hide the failure of the real one. */
#ifndef COVEY_CORE_WORK_TRIAL_PAGE_SEARCH_H
#define COVEY_CORE_WORK_TRIAL_PAGE_SEARCH_H

#include "agent/core/work/work.h"

#define PAGE_SEARCH_QUIET_MS 4000 /* a start has finished when it has not computed for so long, */
#define PAGE_SEARCH_BUSY_MS 60000 /* or after so long, because some programs always compute */

struct probe_request {
    const struct desired_probe *probe;
    const char *port; /* these two as in struct effect_probe */
    bool only_connects;
};

void page_search_forget(struct process *process); /* when it starts a new run */

/* Returns the first request of a run of the readiness probe. */
struct probe_request page_search_begin(const struct work *work, struct process *process);

/* Takes the @result of a request. Returns true if the run goes on with *@next. Otherwise *@result
 * is that of the whole run, and its reason is valid until the next call. */
bool page_search_take(struct work *work, struct process *process, struct node_event_probe *result,
                      struct probe_request *next);

/* Puts the port of the page first in the record of @process, where the proxies look for it. */
void page_search_order_ports(const struct process *process, struct value_instance *record);

/* The record "without-page" names the workloads that are ready without a page on its author. */
void page_search_publish(struct work *work);
bool page_search_found_none(const struct work *work, node_id node, const char *workload);

#endif
