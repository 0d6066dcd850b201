#include "tools/agentctl/repository/progress/passed.h"

#include <stdio.h>
#include <string.h>

#define LINE_SIZE 512
#define HELD "held/" /* begins the subject of the trouble of an app that is held back */

static bool is_own(const struct passed_push *push, const char *app)
{
    return push->app == NULL || strcmp(app, push->app) == 0 || verdict_has_app(push->record, app);
}

/* Names what the commit holds but does not run, and what runs but has passed no health check. */
static void print_exceptions(const struct passed_push *push, const json_t *status)
{
    const char *self = member_string(json_object_get(status, "self"), "name");
    const json_t *item;
    size_t i;

    json_array_foreach(json_object_get(status, "troubles"), i, item)
    {
        const char *subject = member_string(item, "subject");

        if (member_is(item, "node", self) && text_starts_with(subject, HELD) &&
            is_own(push, subject + strlen(HELD)))
            fprintf(stderr,
                    VERDICT_PREFIX "%s\n" VERDICT_PREFIX
                                   "  push a fix for it, or an empty commit to try it again\n",
                    member_string(item, "what"));
    }
    json_array_foreach(json_object_get(status, "apps"), i, item)
    {
        const char *name = member_string(item, "name"), *pending = member_string(item, "pending");

        if (!is_own(push, member_string(item, "app")))
            continue;
        if (json_is_object(json_object_get(item, "suspended")))
            fprintf(stderr,
                    VERDICT_PREFIX "untried: %s gets no change while its app is suspended\n", name);
        else if (member_true(item, "untried"))
            fprintf(stderr, VERDICT_PREFIX "untried: %s is judged when it next starts: %s\n", name,
                    pending[0] != '\0'
                        ? pending
                        : "no process has started with this version and become ready");
        else if (member_true(item, "ended")) /* a worker that gives up may end so too */
            fprintf(stderr,
                    VERDICT_PREFIX "%s has ended with exit code 0, and stays off. If it should "
                                   "run, see its log\n",
                    name);
    }
}

static bool is_own_data(const struct passed_push *push, const json_t *status, const json_t *folder)
{
    const char *name = member_string(folder, "instance");
    char workload[NODE_NAME_MAX + 1];

    snprintf(workload, sizeof workload, "%.*s", (int)strcspn(name, "."), name);
    return is_own(
        push, member_string(member_find(json_object_get(status, "apps"), "name", workload), "app"));
}

/* Whether the first line of the status may be about an app that the push does not concern. */
static bool is_other_app_unsettled(const struct passed_push *push, const json_t *status)
{
    const json_t *item;
    size_t i;

    json_array_foreach(json_object_get(status, "revisions"), i, item)
    {
        if (json_is_object(json_object_get(item, "candidate")) &&
            !is_own(push, member_string(item, "app")))
            return true;
    }
    json_array_foreach(json_object_get(status, "apps"), i, item)
    {
        if (member_integer(item, "ready") < member_integer(item, "desired") &&
            !is_own(push, member_string(item, "app")))
            return true;
    }
    json_array_foreach(json_object_get(status, "data"), i, item)
    {
        if (!member_is(item, "message", "") && !is_own_data(push, status, item))
            return true;
    }
    return false;
}

/* Returns the first line of the status if it was printed, else "". */
static const char *print_health(const struct passed_push *push, const json_t *status)
{
    const json_t *node;
    size_t i;

    if (member_is(status, "health", "ok") || member_is(status, "headline", ""))
        return "";
    if (!is_other_app_unsettled(push, status)) {
        fprintf(stderr, VERDICT_PREFIX "warning: %s\n", member_string(status, "headline"));
        return member_string(status, "headline");
    }
    json_array_foreach(json_object_get(status, "nodes"), i, node)
    {
        if (member_is(node, "state", "dead"))
            fprintf(stderr, VERDICT_PREFIX "warning: %s is not responding\n",
                    member_string(node, "name"));
    }
    return "";
}

/* Those about certificates, and about data on an excluded node, may leave the health as it is, or
 * be hidden by a worse one. */
static void print_warnings(const struct passed_push *push, const json_t *status)
{
    const char *self = member_string(json_object_get(status, "self"), "name");
    const char *headline = print_health(push, status);
    const json_t *item;
    size_t i;

    json_array_foreach(json_object_get(status, "troubles"), i, item)
    {
        if (member_is(item, "node", self) &&
            strstr(headline, member_string(item, "what")) == NULL &&
            (member_is(item, "subject", "certificate") || member_is(item, "subject", "https") ||
             member_is(item, "subject", "renewal")))
            fprintf(stderr, VERDICT_PREFIX "warning: %s\n", member_string(item, "what"));
    }
    json_array_foreach(json_object_get(status, "data"), i, item)
    {
        if (member_is(item, "problem", "misplaced") && is_own_data(push, status, item) &&
            strstr(headline, member_string(item, "message")) == NULL)
            fprintf(stderr, VERDICT_PREFIX "warning: %s\n", member_string(item, "message"));
    }
}

/* A replica that no node can run does not fail the health check, but the push is not ready. */
static bool describe_deferral(const struct passed_push *push, const json_t *status,
                              char why[LINE_SIZE])
{
    const json_t *app;
    size_t i;

    if (verdict_read(push->record) == VERDICT_DEFERRED) {
        snprintf(why, LINE_SIZE, "%s is suspended, and gets this change when it is resumed",
                 member_string(push->record, "app"));
        return true;
    }
    json_array_foreach(json_object_get(status, "apps"), i, app)
    {
        const char *name = member_string(app, "name");

        if (json_object_get(push->changed, name) == NULL || member_is(app, "pending", ""))
            continue;
        snprintf(why, LINE_SIZE,
                 "commit %.10s is applied, but %s has %lld of %lld replicas ready: %s",
                 member_string(push->record, "commit"), name, member_integer(app, "ready"),
                 member_integer(app, "desired"), member_string(app, "pending"));
        return true;
    }
    return false;
}

/* No commit waits for such a node. */
static bool has_failed_disk(const json_t *status, const char *node)
{
    const json_t *trouble;
    size_t i;

    json_array_foreach(json_object_get(status, "troubles"), i, trouble)
    {
        if (member_is(trouble, "node", node) && member_is(trouble, "subject", "disk"))
            return member_is(trouble, "code", "DiskReadOnly") ||
                   member_is(trouble, "code", "DiskErrors") ||
                   member_is(trouble, "code", "DiskHangs");
    }
    return false;
}

enum verdict passed_print(const struct passed_push *push, const json_t *status)
{
    const char *commit = member_string(push->record, "commit");
    char nodes[LINE_SIZE] = "", why[LINE_SIZE];
    const json_t *node;
    size_t i;

    print_exceptions(push, status);
    if (describe_deferral(push, status, why)) {
        progress_print_pending(commit, why);
        return VERDICT_DEFERRED;
    }
    json_array_foreach(json_object_get(status, "nodes"), i, node)
    {
        if (verdict_state(node) != NULL && !has_failed_disk(status, member_string(node, "name")))
            text_join(nodes, sizeof nodes, ", ", "%s", member_string(node, "name"));
    }
    fprintf(stderr, VERDICT_PREFIX VERDICT_READY_TEXT "commit %.10s runs on %s\n", commit, nodes);
    print_warnings(push, status);
    return VERDICT_GOOD;
}
