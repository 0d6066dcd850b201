#include "agent/core/health/summary.h"

#include <stdio.h>

#include "agent/core/health/deploying.h"
#include "proto/base/advice.h"
#include "proto/base/shorten.h"
#include "proto/base/text.h"

/* ---- the affected apps ---- */

enum harm {
    HARM_UNKNOWN,
    HARM_DOWN,
    HARM_PARTIAL,
    HARM_STARTING,
    HARM_OUTDATED,
    HARM_ABSENT,
    HARM_NONE,
};

/* Processes outlive their agent, so a replica that was ready on a Pi that is on may still serve. */
static bool may_still_serve(const struct status *status, const struct status_app *workload)
{
    for (size_t i = workload->first; i < workload->first + workload->count; i++) {
        const struct status_instance *instance = &status->instances[i];

        for (size_t k = 0; instance->value.state == VALUE_READY && k < status->node_count; k++)
            if (status->nodes[k].machine_answers &&
                node_id_equal(status->nodes[k].id, instance->node))
                return true;
    }
    return false;
}

/* The copy of a pair can be ready and yet admit no client, while it waits for the other one. */
static bool is_down(const struct status *status, const struct status_app *workload)
{
    for (size_t i = 0; i < status->pair_count; i++)
        if (strcmp(status->pairs[i].name, workload->name) == 0 && !status->pairs[i].serves)
            return true;
    return workload->ready == 0;
}

static enum harm find_harm(const struct status *status, const struct status_revision *revision,
                           enum summary_state state)
{
    bool has_failed = revision->count > 0 && revision->candidates[0].has_failed;
    enum harm harm = HARM_NONE;

    if (has_failed && revision->is_app)
        harm = revision->revision[0] != '\0' ? HARM_OUTDATED : HARM_ABSENT;
    for (size_t i = 0; i < status->app_count; i++) {
        const struct status_app *workload = &status->apps[i];

        if (workload->ready >= workload->desired || strcmp(workload->app, revision->app) != 0)
            continue;
        if (state == SUMMARY_DEPLOYING)
            return HARM_STARTING;
        if (is_down(status, workload))
            return may_still_serve(status, workload) ? HARM_UNKNOWN : HARM_DOWN;
        harm = HARM_PARTIAL;
    }
    return harm;
}

/* Adds a sentence such as "notes, shop are down." */
static void add_harmed(const struct status *status, enum harm harm, struct summary *out)
{
    static const struct {
        const char *one, *several;
    } phrases[] = {
        [HARM_UNKNOWN] = {"may be down", "may be down"},
        [HARM_DOWN] = {"is down", "are down"},
        [HARM_PARTIAL] = {"runs with fewer replicas", "run with fewer replicas"},
        [HARM_STARTING] = {"is starting", "are starting"},
        [HARM_OUTDATED] = {"still runs its previous release", "still run their previous releases"},
        [HARM_ABSENT] = {"is not deployed", "are not deployed"},
    };
    char names[STATUS_HEADLINE_MAX] = "";
    size_t count = 0;

    for (size_t i = 0; i < status->revision_count; i++)
        if (find_harm(status, &status->revisions[i], out->state) == harm &&
            count++ < SUMMARY_NAMES_SHOWN)
            text_join(names, sizeof names, ", ", "%s", status->revisions[i].app);
    if (count > SUMMARY_NAMES_SHOWN)
        text_join(names, sizeof names, " and ", "%zu more", count - SUMMARY_NAMES_SHOWN);
    if (count > 0)
        text_join(out->affected, sizeof out->affected, " ", "%s %s.", names,
                  count == 1 ? phrases[harm].one : phrases[harm].several);
}

/* Adds @effect of a dead Pi, without the words in which it names that Pi again. */
static void add_effect(const struct finding *effect, struct summary *out)
{
    static const char repetition[] = " is not responding, and ";
    const char *text = effect->headline, *after_node = text + strcspn(text, " ");

    if (text_starts_with(after_node, repetition))
        text = after_node + strlen(repetition);
    text_join(out->affected, sizeof out->affected, " ", "%s.", text);
}

/* An earlier failed push is no effect of another cause. @effect, which may be NULL, follows the
 * apps that it explains. */
static void describe_affected(const struct status *status, bool is_failed_push,
                              const struct finding *effect, struct summary *out)
{
    bool are_all_ready = status->app_count > 0;
    enum harm last = is_failed_push ? HARM_ABSENT : HARM_STARTING;

    for (enum harm harm = HARM_UNKNOWN; harm <= last; harm++) {
        add_harmed(status, harm, out);
        if (effect != NULL && harm == (effect->health == STATUS_FAILED ? HARM_DOWN : HARM_PARTIAL))
            add_effect(effect, out);
    }
    for (size_t i = 0; out->state != SUMMARY_DEPLOYING && i < status->vip_count; i++)
        if (status->vips[i].owner.v == 0)
            text_join(out->affected, sizeof out->affected, " ",
                      "Nothing answers at the virtual IP %s.", status->vips[i].name);
    for (size_t i = 0; i < status->app_count; i++)
        are_all_ready = are_all_ready && status->apps[i].ready >= status->apps[i].desired &&
                        status->apps[i].blocked_route == NULL;
    if (out->affected[0] == '\0' && are_all_ready)
        snprintf(out->affected, sizeof out->affected, "No app is down.");
}

/* ---- the cause and the next step ---- */

struct survey {                /* a finding without a condition is none */
    struct finding cause;      /* the most important */
    struct finding other;      /* the most important one that says something else */
    struct finding router;     /* that the router is silent */
    enum status_health health; /* apart from what a deployment explains */
};

enum importance {
    IMPORTANCE_NONE, /* only an alert, or no problem */
    IMPORTANCE_NOTE,
    IMPORTANCE_NOTE_WITH_EFFECT, /* other notes may follow from it */
    IMPORTANCE_DEGRADED,
    IMPORTANCE_FAILED,
    IMPORTANCE_EXPLANATION,
    IMPORTANCE_CAUSE,
};

static enum importance rank(const struct finding *finding)
{
    if (finding->condition == NULL || finding->is_deploying)
        return IMPORTANCE_NONE;
    if (finding->health == STATUS_OK && !finding->condition->is_note)
        return IMPORTANCE_NONE;
    if (finding->health == STATUS_OK)
        return finding->effect[0] != '\0' ? IMPORTANCE_NOTE_WITH_EFFECT : IMPORTANCE_NOTE;
    if (finding->condition->is_cause)
        return IMPORTANCE_CAUSE;
    if (finding->condition->explains)
        return IMPORTANCE_EXPLANATION;
    return finding->health == STATUS_FAILED ? IMPORTANCE_FAILED : IMPORTANCE_DEGRADED;
}

static void find_cause(void *context, const struct finding *finding)
{
    struct survey *survey = context;

    if (!finding->is_deploying && finding->health > survey->health)
        survey->health = finding->health;
    if (rank(finding) > rank(&survey->cause))
        survey->cause = *finding;
}

static bool is_named(const struct finding *finding, const char *name)
{
    return strcmp(finding->condition->name, name) == 0;
}

static bool repeats_cause(const struct finding *finding, const struct finding *cause)
{
    if (finding->condition == cause->condition) /* nodes often have the same trouble */
        return !cause->condition->explains || strcmp(finding->subject, cause->subject) == 0;
    if (finding->is_failed_push && cause->is_failed_push)
        return true;
    if (is_named(cause, "TieBreakerSilent") &&
        (is_named(finding, "PairNoFailover") || is_named(finding, "SingletonNoFailover")))
        return true;
    if (finding->trouble != NULL && cause->trouble != NULL && rank(cause) >= IMPORTANCE_EXPLANATION)
        return strcmp(finding->trouble->node_name, cause->trouble->node_name) == 0;
    /* The affected apps have a line of their own. */
    return finding->condition->follow_up && !finding->condition->is_note &&
           finding->cause[0] == '\0';
}

static void find_other(void *context, const struct finding *finding)
{
    struct survey *survey = context;

    if (rank(finding) > rank(&survey->other) && !repeats_cause(finding, &survey->cause))
        survey->other = *finding;
    if (is_named(finding, "TieBreakerSilent"))
        survey->router = *finding;
}

static const char *state_problem(const struct finding *finding)
{
    return finding->cause[0] != '\0' ? finding->cause : finding->headline;
}

/* Ends the headline of @finding before its sentence with a command. Returns the rest, or NULL. */
static const char *split_remedy(struct finding *finding)
{
    const char *remedy = advice_find_sentence(finding->headline);

    if (remedy == NULL || remedy == finding->headline)
        return NULL;
    finding->headline[(size_t)(remedy - finding->headline) - strlen(". ")] = '\0';
    return remedy;
}

/* Copies the advice of a trouble's condition, with real names for its placeholders. */
static void fill_advice(const char *advice, const struct status_trouble *trouble,
                        struct summary *out)
{
    const char *slash = strrchr(trouble->subject, '/');
    bool has_name = slash != NULL && strcmp(trouble->subject, "backup/k3s-overdue") != 0;

    while (*advice != '\0') {
        size_t length = 1;

        if (text_starts_with(advice, "that Pi")) {
            length = strlen("that Pi");
            text_join(out->next, sizeof out->next, "", "%s", trouble->node_name);
        } else if (has_name &&
                   (text_starts_with(advice, "APP ") || text_starts_with(advice, "NAME"))) {
            length = strcspn(advice, " .");
            text_join(out->next, sizeof out->next, "", "%s", slash + 1);
        } else {
            text_join(out->next, sizeof out->next, "", "%c", *advice);
        }
        advice += length;
    }
}

static void describe_cause(struct finding *cause, struct summary *out)
{
    const char *next = cause->next[0] != '\0' ? cause->next : split_remedy(cause);
    bool is_said = cause->condition->has_remedy || advice_find_sentence(cause->headline) != NULL;

    snprintf(out->cause, sizeof out->cause, "%s", state_problem(cause));
    if (cause->effect[0] != '\0')
        text_join(out->affected, sizeof out->affected, " ", "%s", cause->effect);
    if (next != NULL)
        snprintf(out->next, sizeof out->next, "%s", next);
    else if (!is_said && cause->trouble != NULL)
        fill_advice(cause->condition->next, cause->trouble, out);
    else if (!is_said)
        snprintf(out->next, sizeof out->next, "%s", cause->condition->next);
}

/* Data that waits for a dead Pi is no second problem, and has the way out if the Pi stays dead. */
static void describe_problems(const struct status *status, struct survey *survey,
                              struct summary *out)
{
    struct finding *other = &survey->other;
    bool is_effect = is_named(&survey->cause, ALERT_NODE_DEAD) && other->condition != NULL &&
                     other->condition->has_remedy && other->health != STATUS_OK;
    const char *remedy = is_effect ? split_remedy(other) : NULL;

    describe_affected(status, survey->cause.is_failed_push, is_effect ? other : NULL, out);
    describe_cause(&survey->cause, out);
    if (is_named(&survey->cause, ALERT_NODE_DEAD) && survey->router.condition != NULL)
        shorten_format(out->also, sizeof out->also,
                       "%s, so nothing fails over. Check the router too", survey->router.cause);
    else if (!is_effect)
        snprintf(out->also, sizeof out->also, "%s", state_problem(other));
    if (remedy != NULL)
        text_join(out->next, sizeof out->next, " ", "%s", remedy);
}

static void describe_deployment(const struct status_revision *revision, struct summary *out)
{
    const struct status_candidate *candidate = &revision->candidates[0];
    const char *what = revision->is_app ? revision->app : "a change of the cluster";

    if (candidate->cause[0] != '\0') /* it begins with the commit */
        shorten_format(out->cause, sizeof out->cause, "Deploying %s: commit %s", what,
                       candidate->cause);
    else
        shorten_format(out->cause, sizeof out->cause,
                       "Deploying %s: release %.10s is being started and checked", what,
                       candidate->commit);
    snprintf(out->next, sizeof out->next, "Wait. To follow it, run: agentctl events -f");
}

/* A Pi is suspect for some seconds before it counts as dead. One lost packet can cause that too, so
 * it is no condition: it raises no alert, and changes no exit status. */
static void describe_without_finding(const struct status *status, struct summary *out)
{
    for (size_t i = 0; i < status->node_count; i++) {
        const char *name = status->nodes[i].name;

        if (status->nodes[i].state != STATUS_SUSPECT)
            continue;
        out->state = SUMMARY_WARNING;
        shorten_format(out->cause, sizeof out->cause, "%s has just stopped answering", name);
        shorten_format(out->affected, sizeof out->affected, "Apps on %s may be down.", name);
        snprintf(out->next, sizeof out->next, "Wait a few seconds, and run: agentctl status");
        return;
    }
    memcpy(out->cause, status->headline, sizeof out->cause);
}

void summary_make(const struct status *status, struct summary *out)
{
    static const enum summary_state states[] = {[STATUS_OK] = SUMMARY_WARNING,
                                                [STATUS_DEGRADED] = SUMMARY_DEGRADED,
                                                [STATUS_FAILED] = SUMMARY_FAILED};
    const struct status_revision *deploying = deploying_find(status, NULL);
    struct survey survey = {0};

    *out = (struct summary){.state = SUMMARY_OK};
    conditions_check(status, find_cause, &survey);
    if (deploying != NULL && survey.health == STATUS_OK) {
        out->state = SUMMARY_DEPLOYING;
        describe_affected(status, false, NULL, out);
        describe_deployment(deploying, out);
        snprintf(out->also, sizeof out->also, "%s", state_problem(&survey.cause));
    } else if (survey.cause.condition != NULL) {
        out->state = states[survey.health];
        conditions_check(status, find_other, &survey);
        describe_problems(status, &survey, out);
    } else {
        describe_without_finding(status, out);
        return;
    }
    if (status->health == STATUS_OK && status->notes[0] != '\0')
        text_join(out->also, sizeof out->also, "; ", "%s", status->notes);
}

const char *summary_state_name(enum summary_state state)
{
    static const char *const names[] = {[SUMMARY_OK] = "ok",
                                        [SUMMARY_DEPLOYING] = "deploying",
                                        [SUMMARY_WARNING] = "warning",
                                        [SUMMARY_DEGRADED] = "degraded",
                                        [SUMMARY_FAILED] = "failed"};

    return names[state];
}
