#include "agent/core/work/trial/port_advice.h"

#include <stdio.h>
#include <string.h>

#include "agent/core/work/trial/state.h"
#include "agent/desired/image/container.h"
#include "agent/desired/results.h"

#define PAGE_OR_NONE "If that port serves pages, run {}. If the app has none, run {}."

void port_advice_take_probe(const struct work *work, struct process *process,
                            const struct node_event_probe *event)
{
    struct missed_port *missed = &process->trial->missed;
    bool is_open = event->contact == PROBE_SILENCE || event->contact == PROBE_OTHER_PROTOCOL;
    bool lacks_http = is_open && !event->success && !event->is_computing;

    if (event->other_port != missed->other_port || event->is_idle != missed->is_idle ||
        lacks_http != missed->lacks_http || mono_before(missed->first, process->machine.started_at))
        missed->first = work->core->now;
    missed->other_port = event->other_port;
    missed->is_other_local = event->is_other_local;
    missed->is_idle = event->is_idle;
    missed->lacks_http = lacks_http;
    missed->last = work->core->now;
}

static bool needs_advice(const struct work *work, const struct instance *instance)
{
    const struct desired_workload *w = instance->workload;
    const struct process *process = instance_newest(instance);
    const struct missed_port *missed = &process->trial->missed;
    int64_t lasted_ms = mono_diff(missed->last, missed->first);

    if (w == NULL || process->machine.state != SUPERVISE_RUNNING ||
        process->judge_generation != w->generation ||
        mono_before(missed->first, process->machine.started_at))
        return false;
    /* Settings exist for pushed apps, whose web process has the app's name. */
    if (!text_equals(w->name, w->app) || result_find_writable(w) == NULL ||
        commits_find_trial(work->commits, w) == NULL)
        return false;
    if (missed->lacks_http)
        return w->container != NULL && lasted_ms >= PORT_ADVICE_IDLE_MS;
    return missed->other_port != 0 ? lasted_ms >= PORT_ADVICE_OTHER_MS
                                   : missed->is_idle && lasted_ms >= PORT_ADVICE_IDLE_MS;
}

static void describe_image(const char *app, unsigned port, struct problem *problem)
{
    if (port == 0) {
        problem_describe(problem, "%s has opened no port yet", app);
        advice_set(&problem->next, "It may still be starting. If it is no web server, run: {}");
        advice_add_command(&problem->next, "agentctl image set %s --port none", app);
    } else {
        problem_describe(problem, "%s listens on port %u, and not on its web port", app, port);
        advice_set(&problem->next, PAGE_OR_NONE);
        advice_add_command(&problem->next, "agentctl image set %s --port %u", app, port);
        advice_add_command(&problem->next, "agentctl image set %s --port none", app);
    }
}

/* A Compose file or a Dockerfile. */
static void describe_pushed_image(const struct desired_workload *w, const char *node,
                                  const struct missed_port *missed, struct problem *problem)
{
    unsigned port = missed->other_port;

    if (missed->lacks_http) {
        problem_describe(problem, "%s does not answer HTTP on its web port", w->app);
        advice_set(&problem->next, "It may still be starting. If it is no web server, run: {}");
    } else if (port == 0) {
        problem_describe(problem, "%s has opened no port yet", w->app);
        advice_set(&problem->next, "It may still be starting. If it is no web server, run: {}");
    } else {
        problem_describe(problem, "%s listens on port %u, and not on its web port", w->app, port);
        advice_set(&problem->next, PAGE_OR_NONE);
        advice_add_command(&problem->next, "ssh covey@%s.local settings %s set source.web=%s%s%u",
                           node, w->app, w->container != NULL ? w->container->spec->name : "",
                           w->container != NULL ? ":" : "", port);
    }
    advice_add_command(&problem->next, "ssh covey@%s.local settings %s set source.web=none", node,
                       w->app);
}

static void describe(const struct work *work, const struct instance *instance,
                     struct problem *problem)
{
    const struct missed_port *missed = &instance_newest(instance)->trial->missed;
    const struct desired_workload *w = instance->workload;
    const char *app = w->app, *node = work->core->config.head.name;
    unsigned port = missed->other_port;

    if (w->image != NULL && (w->container != NULL || w->image->dockerfile != NULL)) {
        describe_pushed_image(w, node, missed, problem);
    } else if (w->image != NULL) {
        describe_image(app, port, problem);
    } else if (port == 0) {
        problem_describe(problem, "%s has opened no port yet", app);
        advice_set(&problem->next, "It may still be starting. If it is no web server, run: {}");
        advice_add_command(&problem->next,
                           "ssh covey@%s.local settings %s set ports=null readinessProbe=null "
                           "routes.%s=null",
                           node, app, app);
    } else if (missed->is_other_local) {
        problem_describe(problem, "%s has opened localhost:%u, which no visitor can reach", app,
                         port);
        advice_set(&problem->next, "Give it $HOST and $PORT, or run: {}");
        advice_add_command(&problem->next, "ssh covey@%s.local settings %s set source.proxy=true",
                           node, app);
    } else {
        problem_describe(problem, "%s has opened port %u instead of $PORT", app, port);
        advice_set(&problem->next, "Run: {}");
        advice_add_command(
            &problem->next,
            "ssh covey@%s.local settings %s set \"ports='[{name: http, port: %u}]'\"", node, app,
            port);
    }
}

static void report(struct work *work, const char *app, const struct problem *problem)
{
    char subject[sizeof "failing/port/" + NODE_NAME_MAX];

    snprintf(subject, sizeof subject, "failing/port/%s", app);
    flock_problem(work->flock, subject, problem);
}

void port_advice_report(struct work *work)
{
    char advised[PORT_ADVICE_MAX][NODE_NAME_MAX + 1] = {""};
    const char *apps[PORT_ADVICE_MAX + 1] = {NULL};
    size_t count = 0;

    for (size_t i = 0; i < work->instance_count && count < PORT_ADVICE_MAX; i++) {
        const struct instance *instance = work->instances[i];
        struct problem problem;

        if (!needs_advice(work, instance) || text_list_has(apps, instance->workload->app))
            continue;
        describe(work, instance, &problem);
        report(work, instance->workload->app, &problem);
        snprintf(advised[count], sizeof advised[count], "%s", instance->workload->app);
        apps[count++] = instance->workload->app;
    }
    for (size_t i = 0; i < PORT_ADVICE_MAX; i++) {
        const char *app = work->trials->advised[i];

        if (app[0] != '\0' && !text_list_has(apps, app))
            report(work, app, &(struct problem){0});
    }
    memcpy(work->trials->advised, advised, sizeof advised);
}
