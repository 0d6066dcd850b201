#include "agent/core/work/trial/page_search.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "agent/core/work/trial/probes.h"
#include "agent/core/work/trial/state.h"
#include "proto/record/value_installing.h"

#define KEY "without-page"

static_assert(DESIRED_PORTS_MAX <= 8, "each port has a bit in page_search.foreign");

void page_search_forget(struct process *process)
{
    process->trial->page = (struct page_search){0};
}

void page_search_order_ports(const struct process *process, struct value_instance *record)
{
    for (uint8_t i = 1; i < record->port_count; i++)
        if (strcmp(record->ports[i].name, process->trial->page.port) == 0) {
            const struct value_port first = record->ports[0];

            record->ports[0] = record->ports[i];
            record->ports[i] = first;
        }
}

void page_search_publish(struct work *work)
{
    struct value_installing list = {0};

    for (size_t i = 0; i < work->instance_count && list.count < VALUE_INSTALLING_MAX; i++) {
        const struct instance *instance = work->instances[i];
        const struct desired_workload *w = instance->workload;

        if (w != NULL && w->page != NULL && instance->process->trial->page.has_no_page)
            list.workloads[list.count++] = (uint32_t)hash64_string(w->name);
    }
    if (list.count > 0)
        flock_publish_value(work->flock, KEY, &value_installing_codec, &list);
    else if (flock_has_record(work->flock, work->core->config.self, KEY))
        flock_unpublish(work->flock, KEY);
}

bool page_search_found_none(const struct work *work, node_id node, const char *workload)
{
    struct value_installing list;

    return flock_read(work->flock, node, KEY, &value_installing_codec, &list) &&
           value_installing_has(&list, workload);
}

/* ---- requests ---- */

static int64_t measure_age(const struct work *work, const struct process *process)
{
    return mono_diff(work->core->now, process->machine.started_at);
}

/* A server of another protocol may log each HTTP request as an error. */
static struct probe_request ask_port(struct page_search *search, const struct desired_page *page,
                                     uint8_t index)
{
    assert(index < page->port_count);
    search->is_checking = false;
    search->index = index;
    return (struct probe_request){&page->probe, page->ports[index],
                                  .only_connects = (search->foreign >> index & 1) != 0};
}

struct probe_request page_search_begin(const struct work *work, struct process *process)
{
    const struct desired_workload *w = process->judge;
    struct page_search *search = &process->trial->page;
    int64_t age_ms = measure_age(work, process);

    /* A web server may have closed connections only while it waited for its database. */
    if (age_ms >= 2 * search->renewed_age_ms) {
        search->renewed_age_ms = age_ms;
        search->foreign = 0;
    }
    search->has_met_foreign = false;
    if (w->page != NULL && (!w->page->follows_check || search->awaits_page))
        return ask_port(search, w->page, 0);
    search->is_checking = true;
    return (struct probe_request){&w->readiness, w->readiness.port, .only_connects = false};
}

/* ---- results ---- */

static void note_page(struct work *work, struct process *process, const char *port)
{
    struct page_search *search = &process->trial->page;
    const struct desired_workload *w = process->judge;
    const struct desired_port *declared = desired_port(w, port, false);
    bool has_moved = search->port[0] != '\0' || search->index > 0 || search->has_no_page;

    if (strcmp(search->port, port) == 0)
        return;
    snprintf(search->port, sizeof search->port, "%s", port);
    memcpy(process->instance->trial->page_port, search->port, sizeof search->port);
    search->has_no_page = false;
    if (!has_moved)
        return;
    outbox_app_event(work->outbox, EFFECT_INFO, process->instance->name,
                     "%s has its web page on port %u", w->name,
                     (unsigned)(declared->inside != 0 ? declared->inside : declared->port));
    process_publish(work, process);
}

static void note_no_page(struct work *work, struct process *process)
{
    if (!process->trial->page.has_no_page)
        outbox_app_event(work->outbox, EFFECT_INFO, process->instance->name,
                         "%s has no web page: none of its ports answers HTTP",
                         process->judge->name);
    process->trial->page.has_no_page = true;
}

static bool has_finished_start(const struct work *work, struct process *process, bool is_foreign)
{
    struct page_search *search = &process->trial->page;
    int64_t age_ms = measure_age(work, process);
    bool is_quiet = mono_diff(work->core->now, search->computed_at) >= PAGE_SEARCH_QUIET_MS;

    if (age_ms >= PAGE_SEARCH_BUSY_MS ||
        (age_ms >= PAGE_SEARCH_QUIET_MS && (is_quiet || is_foreign)))
        search->has_started = true;
    return search->has_started;
}

/* Whether the page has been on @port, in this process or in the version that it is to replace. */
static bool is_known_page(const struct work *work, const struct process *process, const char *port)
{
    return strcmp(process->trial->page.port, port) == 0 ||
           (commits_find_trial(work->commits, process->judge) != NULL &&
            strcmp(process->instance->trial->page_port, port) == 0);
}

/* Silence is also what a web server that hangs gives, unless its own health check says otherwise.
 */
static bool speaks_other_protocol(const struct desired_page *page, const struct page_search *search,
                                  enum probe_contact contact)
{
    bool has_only_connected = (search->foreign >> search->index & 1) != 0;
    bool may_be_silent = has_only_connected || (page->follows_check && page->is_optional);

    return contact == PROBE_OTHER_PROTOCOL || (contact == PROBE_SILENCE && may_be_silent);
}

static void remember_failure(struct page_search *search, const struct node_event_probe *result)
{
    search->failure = *result;
    search->failure.success = false;
    snprintf(search->reason, sizeof search->reason, "%s",
             result->success || result->reason == NULL ? "the answer is not HTTP" : result->reason);
    search->failure.reason = search->reason;
}

static void pass(struct page_search *search, struct node_event_probe *result)
{
    search->awaits_page = false;
    result->success = true;
    result->reason = "";
}

/* The port has not answered HTTP. Returns whether the next one is to be asked. */
static bool take_miss(struct work *work, struct process *process, struct node_event_probe *result)
{
    const struct desired_page *page = process->judge->page;
    struct page_search *search = &process->trial->page;
    bool is_foreign = speaks_other_protocol(page, search, result->contact);
    bool may_go_on;

    if (search->index == 0)
        remember_failure(search, result);
    if (result->is_computing)
        search->computed_at = work->core->now;
    search->foreign |= (uint8_t)(is_foreign << search->index);
    search->has_met_foreign |= is_foreign;
    may_go_on = (is_foreign || result->contact == PROBE_NOTHING) &&
                has_finished_start(work, process, is_foreign) &&
                !is_known_page(work, process, page->ports[search->index]);
    if (may_go_on && search->index + 1 < page->port_count)
        return true;
    if (may_go_on && page->is_optional && search->has_met_foreign) {
        note_no_page(work, process);
        pass(search, result);
    } else {
        search->foreign = 0;
        *result = search->failure;
    }
    return false;
}

bool page_search_take(struct work *work, struct process *process, struct node_event_probe *result,
                      struct probe_request *next)
{
    const struct desired_page *page = process->judge->page;
    struct page_search *search = &process->trial->page;

    /* A commit may have changed the ports during the run. */
    if (page == NULL || (!search->is_checking && search->index >= page->port_count))
        return false;
    if (search->is_checking) {
        /* Once a visitor has got the page at the first port, the health check suffices. */
        bool is_proven =
            strcmp(search->port, page->ports[0]) == 0 && probes_has_served_visitor(process);

        if (!result->success || is_proven)
            return false;
        search->awaits_page = true;
        *next = ask_port(search, page, 0);
        return true;
    }
    if (result->contact == PROBE_HTTP) {
        note_page(work, process, page->ports[search->index]);
        if (page->follows_check) /* a refusal then fails only a trial, as probes.c decides */
            pass(search, result);
        return false;
    }
    if (!take_miss(work, process, result))
        return false;
    *next = ask_port(search, page, (uint8_t)(search->index + 1));
    return true;
}
