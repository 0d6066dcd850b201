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

/* ---- the newest push has failed ---- */

static const char *describe_cause(const struct status_failed_push *push)
{
    const char *cause = push->cause.detail.cause;

    return cause[0] != '\0' ? cause : "its changes were not ready in time";
}

static void advise_on_failure(const struct status_failed_push *push, struct finding *out)
{
    const char *workload = push->cause.workload;
    bool is_build = push->cause.code == CAUSE_BUILD;

    if (workload[0] == '\0' || push->cause.code == CAUSE_NO_FIT) {
        shorten_format(out->statement, sizeof out->statement, "Commit %.10s was %s: %s",
                       push->commit, status_failed_push_outcome(push), describe_cause(push));
        advice_set(&out->next, "Push a fix or a revert. To see each commit's result, run: {}");
        advice_add_command(&out->next, "agentctl history");
        return;
    }
    if (is_build)
        shorten_format(out->statement, sizeof out->statement, "%s", describe_cause(push));
    else
        shorten_format(out->statement, sizeof out->statement, "Release %.10s failed: %s",
                       push->commit, describe_cause(push));
    advice_set(&out->next,
               "Push a fix, or correct the setting or the image if you have changed one. To read "
               "the output, run: {}");
    if (is_build)
        advice_add_command(&out->next, "agentctl builds %s", workload);
    else
        advice_add_command(&out->next, "agentctl logs %s", workload);
}

/* What runs in place of the failed release. The newest commit of @node may be another app's. */
static void describe_kept(const struct status *status, const struct status_node *node,
                          char text[FINDING_SUMMARY_MAX])
{
    const struct status_failed_push *push = &status->failed_push;
    const char *verb = push->was_applied ? "runs again" : "keeps running";
    bool has_workload = false; /* the revision before an app's first push has only its settings */
    bool is_on = false;

    for (size_t i = 0; i < status->app_count; i++) {
        if (strcmp(status->apps[i].app, push->app) != 0)
            continue;
        has_workload = true;
        is_on = is_on || !status->apps[i].off;
    }
    if (!name_valid(push->app))
        snprintf(text, FINDING_SUMMARY_MAX, "%.10s %s", node->commit.commit, verb);
    else if (has_workload && !is_on)
        snprintf(text, FINDING_SUMMARY_MAX, "%s stays stopped", push->app);
    else if (has_workload && push->runs[0] != '\0')
        snprintf(text, FINDING_SUMMARY_MAX, "%.10s %s", push->runs, verb);
    else
        snprintf(text, FINDING_SUMMARY_MAX, "%s does not run", push->app);
}

static bool describe_failed_push(const struct status *status, const struct status_node *n,
                                 struct finding *out)
{
    const struct status_failed_push *push = &status->failed_push;
    const char *cause = describe_cause(push), *outcome = status_failed_push_outcome(push);
    const char *undone = push->undone;
    char kept[FINDING_SUMMARY_MAX];

    out->is_failed_push = true;
    out->is_deploying = deploying_replaces_failures(status);
    advise_on_failure(push, out);
    snprintf(out->summary, sizeof out->summary, "%.40s %s commit %.10s: %.160s", n->name,
             push->was_applied ? "rolled back" : "did not apply", push->commit, cause);
    if (undone[0] != '\0')
        shorten_format(out->effect, sizeof out->effect, "%s.", undone);
    if (strcmp(n->commit.commit, push->commit) == 0)
        return describe_finding(out, n->name, "Commit %.10s is being rolled back: %s", push->commit,
                                cause);
    describe_kept(status, n, kept);
    if (status->agreed)
        return describe_finding(
            out, n->name, "Commit %.10s was %s: %s. %s%s%s; see agentctl history", push->commit,
            outcome, cause, kept, undone[0] != '\0' ? ". " : "", undone);
    describe_finding(out, n->name,
                     "Commit %.10s was %s: %s. The nodes do not apply the same commit yet",
                     push->commit, outcome, cause);
    cause_append_commits(status, out->headline, sizeof out->headline);
    return true;
}

/* A push fails on all nodes, but its alert has the label of each. */
bool check_commit_refused(const struct status *status, size_t i, struct finding *out)
{
    const struct status_node *n = &status->nodes[i];

    if (!status_is_present(n) || n->role == VALUE_ROLE_WITNESS)
        return false;
    if (!has_commit_failed(&n->commit))
        return status->failed_push.commit != NULL && describe_failed_push(status, n, out);
    snprintf(out->summary, sizeof out->summary, "%s has not applied a commit: %.150s", n->name,
             n->commit.reason);
    return describe_finding(out, n->name, "%s: commit %s", n->name, n->commit.reason);
}

/* ---- commits that have not come through on a node ---- */

/* Why a release of @commit is not ready, or "". */
static const char *find_cause(const struct status *status, const char *commit)
{
    for (size_t i = 0; i < status->revision_count; i++)
        for (size_t k = 0; k < status->revisions[i].count; k++) {
            const struct status_candidate *candidate = &status->revisions[i].candidates[k];

            if (!candidate->is_open && candidate->cause[0] != '\0' &&
                strcmp(candidate->commit, commit) == 0)
                return candidate->cause;
        }
    return "";
}

/* The subject is the commit, so that all nodes that run it share one alert. */
bool check_commit_unhealthy(const struct status *status, size_t i, struct finding *out)
{
    const struct status_node *n = &status->nodes[i];
    const char *cause;

    if (!status_is_present(n) || n->unhealthy[0] == '\0')
        return false;
    cause = find_cause(status, n->unhealthy);
    return describe_finding(out, n->unhealthy, "%s: the changes of commit %.10s are not ready%s%s",
                            n->name, n->unhealthy, cause[0] != '\0' ? ": " : "", cause);
}

bool check_commit_held(const struct status *status, size_t i, struct finding *out)
{
    const struct status_node *n = &status->nodes[i];
    bool is_at_gate = n->holdup.why != VALUE_HOLDUP_NONE && n->holdup.why != VALUE_HOLDUP_REFUSED;

    if (!status_is_present(n) || !is_at_gate)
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
