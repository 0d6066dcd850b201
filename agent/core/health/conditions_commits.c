/* The checks of commits that have failed, wait, or differ between the nodes. */
#include <stdio.h>
#include <string.h>

#include "agent/core/health/cause.h"
#include "agent/core/health/conditions_inside.h"
#include "agent/core/health/deploying.h"
#include "proto/base/shorten.h"

static bool has_commit_failed(const struct value_commit *commit)
{
    return commit->state == VALUE_COMMIT_FAILED || commit->state == VALUE_COMMIT_DIVERGED;
}

bool conditions_is_commit_refused(const struct value_commit *commit)
{
    return has_commit_failed(commit) || commit->health == VALUE_HEALTH_BACK;
}

static void explain_failed_push(const struct status *status, const char *commit,
                                struct finding *out)
{
    const struct value_culprit *culprit = &status->culprit;

    out->is_failed_push = true;
    out->is_deploying = deploying_replaces_failures(status);
    if (culprit->workload[0] == '\0' || culprit->stage == VALUE_CULPRIT_FIT) {
        shorten_format(out->cause, sizeof out->cause, "Commit %.10s was %s: %s", commit,
                       cause_was_applied(status) ? "rolled back" : "not applied",
                       cause_of_rollback(status));
        advice_set(&out->next, "Push a fix or a revert. To see each commit's result, run: {}");
        advice_add_command(&out->next, "agentctl history");
        return;
    }
    if (culprit->stage == VALUE_CULPRIT_BUILD)
        shorten_format(out->cause, sizeof out->cause, "%s", cause_of_rollback(status));
    else
        shorten_format(out->cause, sizeof out->cause, "Release %.10s failed: %s", commit,
                       cause_of_rollback(status));
    advice_set(&out->next,
               "Push a fix, or correct the setting if you have changed one. To read the "
               "output, run: {}");
    if (culprit->stage == VALUE_CULPRIT_BUILD)
        advice_add_command(&out->next, "agentctl builds %s", culprit->workload);
    else
        advice_add_command(&out->next, "agentctl logs %s", culprit->workload);
}

/* What runs in place of the failed commit. The node's newest commit may be another app's. */
static const char *find_kept(const struct status *status, const struct value_commit *commit)
{
    const char *app = "";

    for (size_t i = 0; i < status->app_count; i++)
        if (strcmp(status->apps[i].name, status->culprit.workload) == 0)
            app = status->apps[i].app;
    for (size_t i = 0; i < status->revision_count; i++)
        if (strcmp(status->revisions[i].app, app) == 0 && status->revisions[i].revision[0] != '\0')
            return status->revisions[i].revision;
    return commit->commit;
}

bool check_commit_refused(const struct status *status, size_t i, struct finding *out)
{
    const struct status_node *n = &status->nodes[i];
    const struct value_commit *c = &n->commit;
    const char *bad = status->failure != NULL ? status->failure->commit : c->bad;
    const char *cause = cause_of_rollback(status);
    bool has_run = cause_was_applied(status);
    const char *outcome = has_run ? "rolled back" : "not applied";

    if (!status_is_present(n) || !conditions_is_commit_refused(c))
        return false;
    if (c->health == VALUE_HEALTH_BACK)
        snprintf(out->summary, sizeof out->summary, "%.40s %s commit %.10s: %.160s", n->name,
                 has_run ? "rolled back" : "did not apply", bad, cause);
    else
        snprintf(out->summary, sizeof out->summary, "%s has not applied a commit: %.150s", n->name,
                 c->reason);
    if (has_commit_failed(c))
        return describe_finding(out, n->name, "%s: commit %s", n->name, c->reason);
    explain_failed_push(status, bad, out);
    /* The reason says what the rollback took away, unless it is about the next commit. */
    if (out->cause[0] != '\0' && c->reason[0] != '\0' && c->next[0] == '\0')
        shorten_format(out->effect, sizeof out->effect, "%s.", c->reason);
    if (bad[0] != '\0' && strcmp(c->commit, bad) == 0)
        return describe_finding(out, n->name, "Commit %.10s is being rolled back: %s", bad, cause);
    if (status->agreed)
        return describe_finding(
            out, n->name, "Commit %.10s was %s: %s. %.10s %s%s%s; see agentctl history", bad,
            outcome, cause, find_kept(status, c), has_run ? "runs again" : "keeps running",
            c->reason[0] != '\0' ? ". " : "", c->reason);
    describe_finding(out, n->name,
                     "Commit %.10s was %s: %s. The nodes do not apply the same commit yet", bad,
                     outcome, cause);
    cause_append_commits(status, out->headline, sizeof out->headline);
    return true;
}

/* The subject is the commit, so that all nodes that run it share one alert. */
bool check_commit_unhealthy(const struct status *status, size_t i, struct finding *out)
{
    const struct status_node *n = &status->nodes[i];
    bool known = status->failure != NULL && strcmp(status->failure->commit, n->commit.commit) == 0;

    return status_is_present(n) && n->commit.health == VALUE_HEALTH_UNHEALTHY &&
           describe_finding(
               out, n->commit.commit, "%s: the changes of commit %.10s are not ready%s%s", n->name,
               n->commit.commit, known ? ": " : "", known ? status->failure->cause : "");
}

bool check_commit_held(const struct status *status, size_t i, struct finding *out)
{
    const struct status_node *n = &status->nodes[i];

    if (!status_is_present(n) ||
        (n->commit.health != VALUE_HEALTH_HELD && n->commit.next[0] == '\0'))
        return false;
    advice_set(&out->next, "To see why it waits, run: {}");
    advice_add_command(&out->next, "agentctl events");
    return describe_finding(out, n->name, "%s: commit %s", n->name, n->commit.reason);
}

bool check_commits_differ(const struct status *status, size_t i, struct finding *out)
{
    (void)i;
    if (status->agreed && !status->loading)
        return false;
    snprintf(out->summary, sizeof out->summary, "The Pis do not run the same commit");
    advice_set(&out->next, "Wait. If it stays so, run: {}");
    advice_add_command(&out->next, "agentctl events");
    if (status->loading)
        return describe_finding(out, "", "%s has not loaded its commit yet", status->self_name);
    describe_finding(out, "", "The nodes do not apply the same commit yet");
    cause_append_commits(status, out->headline, sizeof out->headline);
    return true;
}

/* Every node reports it, so the subject is the app, and the first report counts. It blocks no push
 * to another one. */
bool check_app_held(const struct status *status, size_t i, struct finding *out)
{
    const struct status_trouble *t = &status->troubles[i];

    for (size_t k = 0; k < i; k++)
        if (strcmp(status->troubles[k].subject, t->subject) == 0)
            return false;
    out->health = STATUS_OK;
    out->is_failed_push = true;
    return describe_problem(out, strchr(t->subject, '/') + 1, "", t->value.what, &t->details);
}
