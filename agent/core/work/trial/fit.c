#include "agent/core/work/trial/fit.h"

#include <stdio.h>
#include <string.h>

#include "agent/core/commit/gates/gates.h"
#include "proto/base/shorten.h"

/* Whether a node could run @w, if it ran nothing else: a @usable one, or one away or drained. */
static bool fits_empty_node(const struct work *work, const struct desired_workload *w, bool usable)
{
    for (size_t i = 0; i < work->flock->peer_count; i++) {
        struct peer *peer = &work->flock->peers[i];
        const struct place_node node = placement_describe_node(work, peer);

        if (peer->head.role != VALUE_ROLE_WITNESS && flock_usable(work->flock, peer) == usable &&
            place_eligible(w, &node) && place_fits(w, &node))
            return true;
    }
    return false;
}

/* Whether cluster.yaml lists a node that has not joined yet, and whose labels suit @w. */
static bool fits_future_node(const struct work *work, const struct desired_workload *w)
{
    const struct desired *desired = work->core->desired;

    for (size_t i = 0; i < desired->node_count; i++) {
        const struct desired_node *node = &desired->nodes[i];
        bool has_joined = false;

        for (size_t k = 0; k < work->flock->peer_count; k++)
            has_joined = has_joined || strcmp(work->flock->peers[k].head.name, node->name) == 0;
        if (!has_joined && desired_selects(w, node->name, &node->labels))
            return true;
    }
    return false;
}

/* The workload of @pending if no replica of it can run, whichever node returns; else NULL. One
 * that waits for its data is not placed by its manifest. */
static const struct desired_workload *find_unfit(const struct work *work,
                                                 const struct pending *pending)
{
    const struct desired_workload *w = desired_workload(work->core->desired, pending->workload);

    if (w == NULL || w->cron || pending->replicas < w->replicas || w->data_from != NULL)
        return NULL;
    for (uint32_t r = 0; r < w->replicas; r++)
        if (kept_binding(work, w, r) != NULL)
            return NULL;
    return fits_empty_node(work, w, false) ? NULL : w;
}

/* What has no place in the good state is not the fault of a later one. */
static void note_unfit(const struct work *work)
{
    const struct placement *p = &work->placement;

    work->commits->unfit = 0;
    for (size_t i = 0; i < p->pending_count; i++)
        if (find_unfit(work, &p->pending[i]) != NULL)
            work->commits->unfit |= revisions_workload_bit(p->pending[i].workload);
}

/* Whether @w requests more memory or CPU than it did in @before. */
static bool has_grown(const struct desired *before, const struct desired_workload *w)
{
    const struct desired_workload *old = desired_workload(before, w->name);

    if (old == NULL || w->replicas > old->replicas)
        return w->replicas > 0 && (w->memory_request > 0 || w->cpu_request_milli > 0);
    return w->replicas > 0 && (w->memory_request > old->memory_request ||
                               w->cpu_request_milli > old->cpu_request_milli);
}

/* The workload that is at fault if @w has no place: the largest of those that have grown, if @w
 * only lacks room and has not grown itself. Otherwise @w. */
static const struct desired_workload *find_at_fault(const struct work *work,
                                                    const struct desired *before,
                                                    const struct desired_workload *w)
{
    const struct desired *desired = work->core->desired;
    const struct desired_workload *largest = NULL;

    if (has_grown(before, w) || !fits_empty_node(work, w, true))
        return w;
    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *other = &desired->workloads[i];

        if (has_grown(before, other) &&
            (largest == NULL || other->memory_request > largest->memory_request))
            largest = other;
    }
    return largest != NULL ? largest : w;
}

/* A replica is placed with its data whatever it requests, so it is never pending for that. */
static bool has_outgrown(const struct work *work, const struct desired *before,
                         const struct desired_workload *w, struct evidence *item)
{
    if (w->cron || !has_grown(before, w))
        return false;
    for (uint32_t r = 0; r < w->replicas; r++) {
        const struct data_claim *claim = kept_binding(work, w, r);
        const struct peer *peer = claim != NULL ? flock_find(work->flock, claim->node) : NULL;
        struct place_node node;

        if (peer == NULL)
            continue;
        node = placement_describe_node(work, peer);
        if (place_fits(w, &node))
            continue;
        item->workload = w;
        shorten_format(item->text, sizeof item->text,
                       "%s does not fit %s, which has its data: it requests more than that node's "
                       "%u MiB or %u cores",
                       w->name, node.name, (unsigned)peer->facts.memory_mib,
                       (unsigned)peer->facts.cpus);
        return true;
    }
    return false;
}

enum fit {
    FIT_YES,
    FIT_NOT_YET, /* only a new workload lacks a node, of which gossip may still bring news */
    FIT_NO,
};

/* Whether the state that @work has placed fits the nodes as @before did. If not, @item says why. */
static enum fit examine(const struct work *work, const struct desired *before,
                        struct evidence *item)
{
    const struct commits *commits = work->commits;
    const struct desired *desired = work->core->desired;
    const struct placement *p = &work->placement;
    enum fit fit = FIT_YES;

    *item = (struct evidence){.why = WHY_NO_FIT, .stage = VALUE_CULPRIT_FIT, .at = work->core->now};
    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];

        if (has_outgrown(work, before, w, item))
            return FIT_NO;
    }
    for (size_t i = 0; fit != FIT_NO && i < p->pending_count; i++) {
        const struct desired_workload *w = find_unfit(work, &p->pending[i]);
        bool is_new = w != NULL && desired_workload(before, w->name) == NULL;

        if (w == NULL || (commits->unfit & revisions_workload_bit(w->name)) != 0)
            continue;
        /* A new workload takes nothing away, so it may wait for a node that is about to join. */
        if (is_new && (fit == FIT_NOT_YET || fits_future_node(work, w)))
            continue;
        fit = is_new ? FIT_NOT_YET : FIT_NO;
        item->workload = find_at_fault(work, before, w);
        if (item->workload == w)
            shorten_format(item->text, sizeof item->text, "%s fits no node: %s", w->name,
                           p->pending[i].reason);
        else
            shorten_format(item->text, sizeof item->text, "the requests of %s leave no room for %s",
                           item->workload->name, w->name);
    }
    return fit;
}

void fit_view(const struct work *work, struct commit_view *view)
{
    const struct desired *before = state_desired(work->commits->baseline);
    struct evidence item;
    enum fit fit;

    if (before == NULL || view->group->proven || view->group->phase != GROUP_ON_TRIAL)
        return;
    fit = examine(work, before, &item);
    if (fit == FIT_NOT_YET)
        item.at = mono_add(view->group->since, GATES_KNOWN_MS);
    if (fit != FIT_YES && commits_find_trial(work->commits, item.workload) == view->group)
        commits_add_evidence(work->commits, view, &item);
}

/* Places the plan of @group in copies of the core and of @work, which nothing acts on. */
static void place_plan(const struct work *work, struct group *group)
{
    struct core core = *work->core;
    struct work plan = *work;
    struct evidence item;
    enum fit fit;

    core.desired = gates_plan(group);
    plan.core = &core;
    plan.placement = (struct placement){.is_plan = true};
    if (!placement_compute(&plan))
        return;
    fit = examine(&plan, group->gate.before->desired, &item);
    placement_free(&plan.placement);
    gates_place(work->commits, group, fit != FIT_YES ? &item : NULL, fit == FIT_NOT_YET);
}

void fit_update(const struct work *work)
{
    struct commits *commits = work->commits;

    if (commits->running != NULL && commits->running == commits->fallback)
        note_unfit(work);
    for (struct group *g = commits->groups; g != NULL && !commits_are_stale(commits); g = g->next)
        if (gates_needs_placing(commits, g))
            place_plan(work, g);
}
