#include "agent/core/work/trial/survey.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/commit/exchange.h"
#include "agent/core/commit/gates/gates.h"
#include "agent/core/work/trial/trial.h"

struct survey survey_group(const struct work *work, const char *workload, const char *app,
                           const struct group *group)
{
    struct survey survey = {0};
    char prefix[RECORD_KEY_MAX];
    struct value_instance value;
    struct records_walk walk;
    const struct peer *peer;

    snprintf(prefix, sizeof prefix, "instance/%.100s.", workload);
    walk = records_walk(work->flock->records, NODE_NONE, prefix);
    while ((peer = instance_next_record(work, &walk, &value)) != NULL) {
        const char *name = walk.record.key + strlen("instance/");
        const struct instance *own = instance_find(work, name);
        uint32_t replica = (uint32_t)strtoul(strrchr(name, '.') + 1, NULL, 10);
        struct peer_progress progress = {0};
        bool placed = value.state != VALUE_WAITING &&
                      (peer->self ? own != NULL && placement_is_here(own->placement)
                                  : !placement_is_elsewhere(work, workload, replica, peer));

        if (group != NULL && !peer->self)
            progress = exchange_app_progress(work->commits, peer, group, app);
        survey.placed |= placed;
        survey.tried |= placed && (peer->self || candidate_runs(progress.state));
        survey.passed |= placed && peer_has_tried(progress);
        survey.served |= candidate_runs(progress.state) && value.state == VALUE_READY;
        survey.starting |= value.state == VALUE_STARTING || value.state == VALUE_RUNNING;
        survey.outdated |= outdated_read(work, peer, name);
    }
    return survey;
}

struct survey survey_workload(const struct work *work, const char *name)
{
    return survey_group(work, name, NULL, NULL);
}

bool trial_runs_on_peer(const struct work *work, const struct desired_workload *w,
                        const struct group *group)
{
    return survey_group(work, w->name, w->app, group).served;
}

/* The group at a gate here with which a peer already serves a newer version of @w, or NULL. */
static const struct group *find_ahead(const struct work *work, const struct desired_workload *w)
{
    for (const struct group *group = work->commits->groups; group != NULL; group = group->next) {
        const struct desired *plan = gates_plan(group);
        bool is_late = plan != NULL && group->state != CANDIDATE_AWAITING_CANARY;

        if (!is_late || w->pair != NULL || !group_has(work->commits, group, w->app))
            continue;
        if (commits_differs(plan, w) && trial_runs_on_peer(work, w, group))
            return group;
    }
    return NULL;
}

bool trial_is_outdated(const struct work *work, const struct desired_workload *w)
{
    return find_ahead(work, w) != NULL;
}

bool trial_must_stop(const struct work *work, const struct desired_workload *w)
{
    const struct group *group = find_ahead(work, w);

    return group != NULL && group->proven && unbuilt_is_waiting(group);
}
