#include "agent/core/work/singletons.h"

#include <stdio.h>
#include <string.h>

#include "agent/core/data/replaced.h"
#include "agent/core/work/work.h"

static void note_lease(struct work *work, const struct process *process, mono_t until)
{
    bool runs_under_it = supervise_alive(&process->machine) && process->machine.leased;

    replaced_note_lease(work->data, process->instance->name, runs_under_it, until);
}

/* A doubt about the folder comes with time alone, so the last permission to start may be older than
 * the doubt. The next update of the instance decides anew. */
static void forbid_if_replaced(struct work *work, struct process *process)
{
    const struct desired_workload *w = process->instance->workload;

    if (w != NULL && replaced_is_possible(work->data, kept_binding(work, w, 0)))
        process_step(work, process, &(struct supervise_event){.type = SUPERVISE_FORBID});
}

void singletons_apply_changes(struct work *work)
{
    struct singleton_news news;

    while (lease_next_singleton(work->addresses, &news))
        for (size_t i = 0; i < work->instance_count; i++) {
            struct process *const processes[] = {work->instances[i]->process,
                                                 work->instances[i]->next};
            struct supervise_event event = {.type = news.held ? SUPERVISE_LEASE_GAINED
                                                              : SUPERVISE_LEASE_LOST};
            if (work->instances[i]->lease != news.lease)
                continue;
            for (int k = 0; k < 2 && processes[k] != NULL; k++) {
                if (news.held)
                    note_lease(work, processes[k], news.until);
                if (processes[k]->machine.leased != news.held) {
                    if (news.held)
                        forbid_if_replaced(work, processes[k]);
                    process_step(work, processes[k], &event);
                    concern_mark(work, work->instances[i]->workload);
                }
                if (news.held)
                    process_extend(work, processes[k], news.until);
            }
        }
}

static bool is_desired(const struct work *work, uint64_t lease)
{
    const struct desired *desired = work->core->desired;

    for (size_t i = 0; i < desired->workload_count; i++)
        if (desired->workloads[i].singleton && singleton_lease(desired->workloads[i].name) == lease)
            return true;
    return false;
}

/* Lists the leases of singletons; @views has LEASES_MAX elements. */
static unsigned list_leases(const struct work *work, struct lease_view *views)
{
    unsigned all = leases_list(work->addresses->leases, work->core->now, views, LEASES_MAX);
    unsigned count = 0;

    for (unsigned i = 0; i < all; i++)
        if (views[i].kind == LEASE_SINGLETON && views[i].lease != applier_lease())
            views[count++] = views[i];
    return count;
}

/* Releases restored leases whose singleton left the desired state while no agent ran. */
void singletons_drop(struct work *work)
{
    struct lease_view views[LEASES_MAX];
    unsigned count = list_leases(work, views);

    for (unsigned i = 0; i < count; i++) {
        bool known = is_desired(work, views[i].lease);
        /* An instance must end before its lease does. */
        for (size_t k = 0; k < work->instance_count; k++)
            known = known || work->instances[k]->lease == views[i].lease;
        if (!known)
            lease_unwant(work->addresses, views[i].lease);
    }
}

/* The mode of a lease follows the setting, the voters and the router's test. */
static void update_modes(struct work *work, const struct lease_view *views, unsigned count)
{
    struct addresses *addresses = work->addresses;
    bool relies_on_router = false;

    for (unsigned i = 0; i < count; i++) {
        enum lease_mode mode = tie_breaker_mode(addresses, views[i].lease);

        if (!views[i].wanted)
            continue;
        if (views[i].mode != mode)
            lease_want_singleton(addresses, views[i].lease, views[i].rank, true);
        relies_on_router = relies_on_router || (mode == LEASE_SOLO && views[i].vote_count == 2);
    }
    lease_set_floor(addresses, FLOOR_SINGLETON, relies_on_router);
}

void singletons_settle(struct work *work)
{
    struct lease_view views[LEASES_MAX];
    unsigned count = list_leases(work, views);

    for (unsigned i = 0; i < count; i++) {
        /* A shim of the earlier agent may be starting, and is found only once it runs. */
        bool alive = mono_before(work->core->now, work->addresses->restored_until);
        if (views[i].state != LEASE_CLOSING)
            continue;
        for (size_t k = 0; k < work->instance_count; k++)
            alive = alive || (work->instances[k]->lease == views[i].lease &&
                              instance_is_alive(work->instances[k]));
        /* Rule 7 of docs/design/leases.md: the fence of a singleton is the end of its processes. */
        if (!alive)
            lease_closed(work->addresses, &views[i]);
    }
    if (work->core->desired != NULL && !work->core->left)
        update_modes(work, views, count);
    singletons_apply_changes(work);
}

static void join_if_held(struct work *work, struct process *process, uint64_t lease)
{
    struct supervise_event gained = {.type = SUPERVISE_LEASE_GAINED};
    struct lease_view view;

    if (!leases_get(work->addresses->leases, work->core->now, lease, &view) ||
        view.kind != LEASE_SINGLETON || view.state != LEASE_HELD)
        return;
    process->instance->lease = view.lease;
    process_step(work, process, &gained);
    process_extend(work, process, view.end);
}

/* Keeps an adopted singleton running on its restored lease until the desired state is loaded. */
void singletons_found(struct work *work, struct process *process)
{
    char name[INSTANCE_MAX];

    snprintf(name, sizeof name, "%s", process->instance->name);
    if (strrchr(name, '.') != NULL)
        *strrchr(name, '.') = '\0';
    join_if_held(work, process, singleton_lease(name));
}

void singletons_bind(struct work *work, struct instance *instance)
{
    const struct desired_workload *w = instance->workload;
    struct process *process = instance->process;

    instance->lease = w->singleton ? singleton_lease(w->name) : 0;
    if (!w->shares_lease)
        return;
    instance->lease = singleton_lease(w->data_from);
    /* The name of an adopted process does not tell whose lease it shares. */
    if (supervise_alive(&process->machine) && !process->machine.leased)
        join_if_held(work, process, instance->lease);
}

void singletons_release(struct work *work, const struct instance *instance)
{
    if (instance->lease == 0)
        return;
    for (size_t i = 0; i < work->instance_count; i++) {
        const struct instance *other = work->instances[i];
        bool is_to_run = placement_is_here(other->placement) && !other->process->dismissed;
        bool shares_it = other != instance && other->lease == instance->lease;

        if (shares_it && (is_to_run || instance_is_alive(other)))
            return;
    }
    lease_unwant(work->addresses, instance->lease);
}

const char *singleton_find_risk(const struct work *work, const struct desired_workload *w)
{
    bool needs_lease = w->singleton && !w->cron && w->replicas > 0;

    if (!needs_lease || !work->core->desired->singleton_failover ||
        work->addresses->adopted.count != 2)
        return NULL;
    return tie_breaker_find_problem(work->addresses, singleton_lease(w->name));
}

static void advise_two_voters(const struct work *work, const struct desired_workload *w, char *text,
                              size_t size)
{
    const char *problem = singleton_find_risk(work, w);
    bool defended;

    if (tie_breaker_is_asked(work->addresses, singleton_lease(w->name), &defended) && defended)
        snprintf(text, size,
                 ". That node still runs it and reaches the router. Do not revoke it; check the "
                 "WiFi for client isolation");
    else if (!work->core->desired->singleton_failover)
        snprintf(text, size,
                 ". To run it on one Pi, set defaults.singletonFailover: true in "
                 "cluster.yaml or add a witness");
    else if (problem != NULL)
        snprintf(text, size, ", because %s. A witness would replace the router", problem);
    else if (work->addresses->register_used != REGISTER_KEPT)
        snprintf(text, size,
                 ", because the router is tested only while both Pis run. A witness "
                 "would replace the router");
    else
        snprintf(text, size, " or for the router, which decides without a witness");
}

bool singleton_describe_wait(const struct work *work, const struct desired_workload *w,
                             char text[SINGLETON_TEXT_MAX])
{
    const struct voter_set *set = &work->addresses->adopted;
    char names[128] = "", advice[192] = "";
    unsigned absent = 0;

    for (int i = 0; w->singleton && !w->cron && i < set->count; i++) {
        const struct peer *voter = flock_find(work->flock, set->voters[i]);
        size_t used = strlen(names);

        if (voter == NULL || !flock_present(voter))
            snprintf(names + used, sizeof names - used, "%s%s", absent++ > 0 ? " and " : "",
                     flock_name(work->flock, set->voters[i]));
    }
    if (absent == 0 || set->count - absent >= voter_set_majority(set))
        return false;
    if (set->count == 2)
        advise_two_voters(work, w, advice, sizeof advice);
    snprintf(text, SINGLETON_TEXT_MAX,
             "%s %s not responding, and the singleton %.63s waits for %s%s", names,
             absent == 1 ? "is" : "are", w->name, absent == 1 ? "its vote" : "their votes", advice);
    return true;
}
