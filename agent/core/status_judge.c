/* The headline: "All good" is a promise, and whatever breaks it is said instead. */
#include <stdio.h>
#include <string.h>

#include "agent/core/status_parts.h"
#include "agent/desired/rank.h"

static void say(struct status *status, enum status_health health, const char *text)
{
    if (health < status->health || (health == status->health && status->headline[0] != '\0'))
        return;
    status->health = health;
    snprintf(status->headline, sizeof status->headline, "%s", text);
}

static void judge_nodes(struct status *status)
{
    const char *commit = NULL;
    char text[256];

    status->agreed = true;
    for (size_t i = 0; i < status->node_count; i++) {
        const struct status_node *n = &status->nodes[i];
        if (n->state == STATUS_QUARANTINED) {
            snprintf(text, sizeof text,
                     "Two machines use the identity of %s: a card was copied. Stop one of them, "
                     "remove its state directory and let it join anew",
                     n->name);
            say(status, STATUS_FAILED, text);
        }
        if (n->state == STATUS_DEAD) {
            snprintf(text, sizeof text, "%s is dead: it answers nobody", n->name);
            say(status, STATUS_DEGRADED, text);
        }
        if (n->state != STATUS_ALIVE && n->state != STATUS_SUSPECT)
            continue;
        if (n->commit.state == VALUE_COMMIT_FAILED || n->commit.state == VALUE_COMMIT_DIVERGED) {
            snprintf(text, sizeof text, "%s: commit %.200s", n->name, n->commit.reason);
            say(status, STATUS_DEGRADED, text);
        }
        if (n->commit.health == VALUE_HEALTH_BACK) {
            snprintf(text, sizeof text,
                     "Commit %.10s was given up: what it changed was not ready in time. %.10s runs "
                     "again; see agentctl history",
                     n->commit.bad, n->commit.commit);
            say(status, STATUS_DEGRADED, text);
        } else if (n->commit.health == VALUE_HEALTH_UNHEALTHY) {
            snprintf(text, sizeof text, "%s: what commit %.10s changed is not ready", n->name,
                     n->commit.commit);
            say(status, STATUS_DEGRADED, text);
        } else if (n->commit.health == VALUE_HEALTH_HELD) {
            snprintf(text, sizeof text, "%s: commit %.200s", n->name, n->commit.reason);
            say(status, STATUS_DEGRADED, text);
        }
        if (n->role == VALUE_ROLE_WITNESS)
            continue;
        if (commit != NULL && strcmp(commit, n->commit.commit) != 0)
            status->agreed = false;
        commit = n->commit.commit;
    }
}

/* "All good: 2 nodes, 3 workloads (1 off), 1 address" */
static void praise(struct status *status)
{
    char off_text[64] = "";
    size_t off = 0, suspended = 0;
    bool alone = false;

    for (size_t i = 0; i < status->vip_count; i++)
        alone = alone || (status->vips[i].gateway_register != NULL &&
                          strcmp(status->vips[i].gateway_register, "none") == 0);

    for (size_t i = 0; i < status->app_count; i++) {
        off += status->apps[i].off;
        suspended += status->apps[i].suspended != NULL;
    }
    if (off > 0 && suspended > 0)
        snprintf(off_text, sizeof off_text, " (%zu off, %zu suspended)", off, suspended);
    else if (off + suspended > 0)
        snprintf(off_text, sizeof off_text, " (%zu %s)", off + suspended,
                 off > 0 ? "off" : "suspended");
    snprintf(status->headline, sizeof status->headline,
             "All good: %zu node%s, %s%zu workload%s%s, %zu address%s%s", status->node_count,
             status->node_count == 1 ? "" : "s",
             status->object_count >= DESIRED_TOLD_MAX ? "at least " : "", status->app_count,
             status->app_count == 1 ? "" : "s", off_text, status->vip_count,
             status->vip_count == 1 ? "" : "es",
             alone ? "; but no fail-over: agentctl doctor says why" : "");
}

static void judge_troubles(struct status *status)
{
    char text[256];

    for (size_t i = 0; i < status->trouble_count; i++) {
        const struct status_trouble *t = &status->troubles[i];
        snprintf(text, sizeof text, "%s: %s", t->node_name, t->value.what);
        say(status, STATUS_DEGRADED, text);
    }
}

/* Pods of the version before may be ready while those of the new one cannot start. */
static bool is_ill(const struct status_app *app)
{
    return app->object != NULL &&
           (app->object->value.state == VALUE_BACKOFF || app->object->value.state == VALUE_FAILED);
}

/* Somebody changed it, and drift: warn leaves it so. */
static bool is_left(const struct status_app *app)
{
    return app->object != NULL && app->object->value.state == VALUE_READY && app->pending != NULL;
}

void status_judge(struct status *status)
{
    char text[256];

    judge_nodes(status);
    for (size_t i = 0; i < status->vip_count; i++) {
        const struct status_vip *v = &status->vips[i];
        if (v->owner.v != 0 && v->unreached[0] != '\0') {
            snprintf(text, sizeof text, "The address %.60s leads nowhere: %s", v->name,
                     v->unreached);
            say(status, STATUS_DEGRADED, text);
        }
        if (v->owner.v != 0)
            continue;
        snprintf(text, sizeof text, "The address %s is %s", v->name,
                 v->foreign || v->own || v->waits || v->address.family == 0 ? v->reason
                                                                            : "held by nobody");
        say(status, STATUS_FAILED, text);
    }
    for (size_t i = 0; i < status->app_count; i++) {
        const struct status_app *a = &status->apps[i];
        if (is_left(a)) {
            snprintf(text, sizeof text, "%.40s %.60s in k3s %.130s", a->kind, a->name, a->pending);
            say(status, STATUS_DEGRADED, text);
        }
        if ((a->ready >= a->desired && !is_ill(a)) || is_left(a))
            continue;
        if (a->object != NULL)
            snprintf(text, sizeof text, "%.40s %.60s in k3s is not ready%s%.130s", a->kind, a->name,
                     a->pending != NULL ? ": " : "", a->pending != NULL ? a->pending : "");
        else
            snprintf(text, sizeof text, "%s has %u of %u replicas ready%s%.150s", a->name,
                     (unsigned)a->ready, (unsigned)a->desired, a->pending != NULL ? ": " : "",
                     a->pending != NULL ? a->pending : "");
        say(status, a->ready == 0 ? STATUS_FAILED : STATUS_DEGRADED, text);
    }
    for (size_t i = 0; i < status->drift_count; i++) {
        const struct status_drift *d = &status->drifts[i];
        snprintf(text, sizeof text, "%.80s %.90s on %.40s, and is left so (drift: warn)",
                 strchr(d->subject, '/') != NULL ? strchr(d->subject, '/') + 1 : d->subject,
                 d->value.what, d->node_name);
        say(status, STATUS_DEGRADED, text);
    }
    judge_troubles(status);
    if (!status->agreed)
        say(status, STATUS_DEGRADED, "The nodes do not apply the same commit yet");
    if (status->health != STATUS_OK)
        return;
    if (status->node_count == 1 && status->app_count == 0)
        snprintf(status->headline, sizeof status->headline,
                 "Ready: one node and nothing to run yet. Push a desired state, or join a peer");
    else
        praise(status);
}

void status_note(struct status *status, const char *text)
{
    size_t used = strlen(status->headline);

    if (status->health == STATUS_OK)
        snprintf(status->headline + used, sizeof status->headline - used, "; %s", text);
}
