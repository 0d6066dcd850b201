#include "agent/core/health/headline.h"

#include <stdio.h>
#include <string.h>

#include "agent/core/health/conditions.h"
#include "agent/desired/rank.h"
#include "proto/base/text.h"

/* Witnesses apply no commits, so they do not count. */
static bool is_commit_agreed(const struct status *status)
{
    const char *commit = NULL;

    for (size_t i = 0; i < status->node_count; i++) {
        const struct status_node *n = &status->nodes[i];
        if (!status_is_present(n) || n->role == VALUE_ROLE_WITNESS)
            continue;
        if (commit != NULL && strcmp(commit, n->commit.commit) != 0)
            return false;
        commit = n->commit.commit;
    }
    return true;
}

struct survey {
    struct status *status;
    bool has_note, has_cause;
    bool has_lost_node, has_wider_cause;   /* than one that stops single apps */
    char explanation[STATUS_HEADLINE_MAX]; /* the first finding that explains others, or "" */
    size_t notes;                          /* that are not in the headline otherwise */
};

static void keep_worst(void *context, const struct finding *finding)
{
    struct survey *survey = context;
    struct status *status = survey->status;

    survey->has_note = survey->has_note || finding->condition->is_note;
    survey->has_cause = survey->has_cause || finding->condition->is_cause;
    survey->has_wider_cause |= finding->condition->is_cause && !finding->condition->stops_app;
    survey->has_lost_node |=
        finding->is_failed_disk || strcmp(finding->condition->name, ALERT_NODE_DEAD) == 0;
    if (finding->is_failed_disk || (finding->condition->explains && survey->explanation[0] == '\0'))
        memcpy(survey->explanation, finding->headline, sizeof survey->explanation);
    if (finding->health < status->health ||
        (finding->health == status->health && !finding->condition->is_cause))
        return;
    status->health = finding->health;
    memcpy(status->headline, finding->headline, sizeof status->headline);
}

/* "pi1 is not responding. notes.0 waits for pi1, …", unless that would cut off the command. */
static void begin_with_explanation(struct survey *survey)
{
    char *headline = survey->status->headline, *both = survey->explanation;
    bool fits = strlen(both) + sizeof ". " + strlen(headline) <= STATUS_HEADLINE_MAX;
    bool is_cause_first = survey->has_lost_node ? survey->has_wider_cause : survey->has_cause;

    if (both[0] == '\0' || is_cause_first || !fits || strstr(headline, both) != NULL)
        return;
    text_join(both, STATUS_HEADLINE_MAX, ". ", "%s", headline);
    memcpy(headline, both, STATUS_HEADLINE_MAX);
}

/* Appends the first note to the headline, and counts the others. Nodes often have the same trouble,
 * such as a certificate's. */
static void append_note(void *context, const struct finding *finding)
{
    struct survey *survey = context;
    char *headline = survey->status->headline;
    size_t used = strlen(headline);
    const char *what = finding->trouble != NULL ? finding->trouble->value.what : finding->headline;

    if (finding->condition->is_note && strstr(headline, what) == NULL && survey->notes++ == 0)
        snprintf(headline + used, STATUS_HEADLINE_MAX - used, "; but %.400s", finding->headline);
}

static void append_notes(struct survey *survey)
{
    char *headline = survey->status->headline;
    size_t used;

    conditions_check(survey->status, append_note, survey);
    used = strlen(headline);
    if (survey->notes > 1)
        snprintf(headline + used, STATUS_HEADLINE_MAX - used, " (and %zu more)", survey->notes - 1);
}

#define COUNTS_TEXT 64

/* Adds to a list such as " (1 off, 2 untried)". */
static void put_count(char text[COUNTS_TEXT], size_t count, const char *what)
{
    size_t used = strlen(text), at = used > 0 ? used - 1 : 0;

    if (count > 0)
        snprintf(text + at, COUNTS_TEXT - at, "%s%zu %s)", used > 0 ? ", " : " (", count, what);
}

/* "All good: 2 nodes, 3 workloads (1 off), 1 virtual IP". @noted: a "but" will follow. */
static void describe_healthy(struct status *status, bool noted)
{
    char off_text[COUNTS_TEXT] = "";
    size_t off = 0, suspended = 0, untried = 0;

    for (size_t i = 0; i < status->app_count; i++) {
        off += status->apps[i].off;
        suspended += status->apps[i].suspended != NULL;
        untried += status->apps[i].untried;
    }
    put_count(off_text, off, "off");
    put_count(off_text, suspended, "suspended");
    put_count(off_text, untried, "untried");
    snprintf(status->headline, sizeof status->headline,
             "%s: %zu node%s, %s%zu workload%s%s, %zu virtual IP%s", noted ? "Running" : "All good",
             status->node_count, status->node_count == 1 ? "" : "s",
             status->object_count >= DESIRED_REPORTED_MAX ? "at least " : "", status->app_count,
             status->app_count == 1 ? "" : "s", off_text, status->vip_count,
             status->vip_count == 1 ? "" : "s");
}

/* The commit that a node has on probation, or NULL. That is no problem, so it changes neither the
 * health nor the exit status. */
static const char *find_probation(const struct status *status)
{
    for (size_t i = 0; i < status->node_count; i++) {
        const struct value_commit *commit = &status->nodes[i].commit;

        if (status_is_present(&status->nodes[i]) &&
            (commit->health == VALUE_HEALTH_TRYING || commit->health == VALUE_HEALTH_READY))
            return commit->commit;
    }
    return NULL;
}

void headline_evaluate(struct status *status)
{
    const char *probation = find_probation(status);
    struct survey survey = {.status = status};

    status->agreed = is_commit_agreed(status);
    status->health = STATUS_OK;
    conditions_check(status, keep_worst, &survey);
    begin_with_explanation(&survey);
    if (status->health == STATUS_OK && status->node_count == 1 && status->app_count == 0)
        snprintf(status->headline, sizeof status->headline,
                 "Ready: one node and nothing to run yet. Push a repository, or add another node");
    else if (status->health == STATUS_OK)
        describe_healthy(status, survey.has_note || probation != NULL);
    if (probation != NULL && status->health == STATUS_OK)
        text_join(status->headline, sizeof status->headline, "; ",
                  "but commit %.10s has not passed its health check yet", probation);
    if (!survey.has_cause) /* it ends in the command to type, and most notes follow from it */
        append_notes(&survey);
}

void status_note(struct status *status, const char *text)
{
    size_t used = strlen(status->headline);

    text_join(status->notes, sizeof status->notes, "; ", "%s", text);
    if (status->health == STATUS_OK)
        snprintf(status->headline + used, sizeof status->headline - used, "; %s", text);
}
