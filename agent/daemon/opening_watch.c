#include "agent/daemon/opening_watch.h"

#include <stdio.h>
#include <string.h>

#include "agent/core/node_troubles.h"
#include "agent/desired/bypass.h"
#include "agent/sys/os_clock.h"
#include "proto/base/trouble_subjects.h"

#define TIMEOUT_MS 600000
#define RETRY_MS 600000

/* @report is the job's result for @app. With NULL, the findings about that app end. */
static void publish(const struct opening_watch *watch, const char *app, const json_t *report)
{
    static const char *const kinds[] = {TROUBLE_OPEN, TROUBLE_PLAIN_SECRET};

    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        const char *what = NULL, *advice = NULL, *command = NULL;
        char subject[RECORD_KEY_MAX];
        struct problem problem;

        snprintf(subject, sizeof subject, "%s%.63s", kinds[i], app);
        if (json_unpack(json_object_get(report, kinds[i]), "[sss]", &what, &advice, &command) ==
            0) {
            problem_describe(&problem, "%s", what);
            advice_set(&problem.next, "%s", advice);
            advice_add_command(&problem.next, "%s", command);
            queue_problem(watch->queue, subject, &problem);
        } else if (node_has_trouble(watch->self->node, subject)) {
            queue_trouble(watch->queue, subject, NULL);
        }
    }
}

static void on_ended(void *context, struct agent_job *job)
{
    struct opening_watch *watch = context;
    const char *app;
    json_t *revision;

    watch->has_failed = false;
    watch->retry = mono_add(os_clock_now(), RETRY_MS);
    json_object_foreach(job->spec.order, app, revision)
    {
        const json_t *report = json_object_get(job->result, app);

        if (report == NULL || json_object_set(watch->checked, app, revision) != 0)
            watch->has_failed = true;
        else
            publish(watch, app, report);
    }
    opening_watch_check(watch);
}

/* The revision that each app runs. NULL: there is no memory. */
static json_t *list_revisions(struct self *self)
{
    struct status *status = self_status(self);
    json_t *revisions = status != NULL ? json_object() : NULL;

    for (size_t i = 0; revisions != NULL && i < status->revision_count; i++) {
        const struct status_revision *own = &status->revisions[i];

        if (own->is_app && own->revision[0] != '\0' &&
            json_object_set_new(revisions, own->app, json_string(own->revision)) != 0) {
            json_decref(revisions);
            revisions = NULL;
        }
    }
    status_free(status);
    return revisions;
}

/* Leaves in @revisions what is still to be read, and forgets the apps that are gone. */
static void remove_checked(struct opening_watch *watch, json_t *revisions)
{
    const char *app;
    json_t *revision;
    void *next;

    json_object_foreach_safe(watch->checked, next, app, revision)
    {
        if (json_object_get(revisions, app) == NULL) {
            publish(watch, app, NULL);
            json_object_del(watch->checked, app);
        } else if (json_equal(json_object_get(revisions, app), revision)) {
            json_object_del(revisions, app);
        }
    }
}

/* The ways are not named, because everybody at home can read the status page. */
static void report_bypasses(struct opening_watch *watch, const struct desired *desired)
{
    json_t *bypassed = json_object(), *unused;
    char subject[RECORD_KEY_MAX];
    const char *app;

    for (size_t i = 0; i < desired->route_count; i++) {
        const struct desired_route *route = &desired->routes[i];
        struct text ways = {0};
        struct problem problem;

        if (bypass_is_guard(route))
            bypass_list(desired, route->app, true, &ways);
        if (ways.size > 0) {
            snprintf(subject, sizeof subject, TROUBLE_BYPASS "%.63s", route->app);
            problem_describe(&problem, "the password of %s does not cover all of it", route->app);
            queue_problem(watch->queue, subject, &problem);
            (void)json_object_set_new(bypassed, route->app, json_true());
            json_object_del(watch->bypassed, route->app);
        }
        text_free(&ways);
    }
    json_object_foreach(watch->bypassed, app, unused)
    {
        snprintf(subject, sizeof subject, TROUBLE_BYPASS "%.63s", app);
        queue_trouble(watch->queue, subject, NULL);
    }
    json_decref(watch->bypassed);
    watch->bypassed = bypassed;
}

bool opening_watch_is_busy(const struct opening_watch *watch)
{
    return agent_job_is_running(job_table_next(watch->table, NULL, AGENT_JOB_OPENINGS, NULL));
}

void opening_watch_check(struct opening_watch *watch)
{
    const struct node *node = watch->self->node;
    const struct desired *desired = node != NULL ? node_desired(node) : NULL;
    struct agent_job_spec spec = {AGENT_JOB_OPENINGS, "",    NULL,
                                  on_ended,           watch, .timeout_ms = TIMEOUT_MS};
    bool is_retry_due = watch->has_failed && mono_reached(os_clock_now(), watch->retry);
    uint64_t state;

    if (desired == NULL || watch->self->stopping)
        return;
    state = hash64_mix(hash64_string(desired->commit), desired->mixture);
    if ((state == watch->state && !is_retry_due) || opening_watch_is_busy(watch))
        return;
    /* Starting a program from a card that hangs would stop the event loop. */
    if (problem_is_disk_failure(node_disk_problem(node)))
        return;
    if (watch->checked == NULL)
        watch->checked = json_object();
    spec.order = list_revisions(watch->self);
    if (spec.order == NULL)
        return;
    watch->state = state;
    watch->has_failed = false;
    report_bypasses(watch, desired);
    remove_checked(watch, spec.order);
    if (json_object_size(spec.order) == 0)
        json_decref(spec.order);
    else if (job_table_start(watch->table, &spec, NULL) == NULL)
        watch->state = 0;
}

void opening_watch_close(struct opening_watch *watch)
{
    json_decref(watch->checked);
    json_decref(watch->bypassed);
    watch->checked = watch->bypassed = NULL;
}
