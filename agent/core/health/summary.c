#include "agent/core/health/summary.h"

#include <stdio.h>

#include "agent/core/health/deploying.h"
#include "agent/core/health/findings.h"
#include "agent/core/health/outage.h"
#include "proto/base/advice.h"
#include "proto/base/shorten.h"
#include "proto/base/text.h"

#define DEPLOYING "Deploying "

/* ---- the affected apps ---- */

/* The worst comes first. */
enum harm {
    HARM_UNKNOWN,
    HARM_DOWN,
    HARM_UNREACHABLE,
    HARM_NO_DISK,
    HARM_NO_DATABASE,
    HARM_NO_ROOM,
    HARM_NO_WRITES,
    HARM_SERVER_NO_WRITES,
    HARM_PART_DOWN,
    HARM_PARTIAL,
    HARM_STARTING,
    HARM_OUTDATED,
    HARM_STOPPED,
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
                !problem_is_disk_failure(status->nodes[k].disk_problem) &&
                node_id_equal(status->nodes[k].id, instance->node))
                return true;
    }
    return false;
}

static enum harm find_workload_harm(const struct status *status, const struct status_app *workload,
                                    enum summary_state state)
{
    bool lacks_replicas = workload->ready < workload->desired;

    if (state == SUMMARY_DEPLOYING)
        return lacks_replicas ? HARM_STARTING : HARM_NONE;
    switch (outage_find(status, workload)) {
    case OUTAGE_DOWN:
        return may_still_serve(status, workload) ? HARM_UNKNOWN : HARM_DOWN;
    case OUTAGE_NO_ADDRESS:
        return HARM_UNREACHABLE;
    case OUTAGE_NO_DATABASE:
        return HARM_NO_DATABASE;
    case OUTAGE_NO_DISK:
        return HARM_NO_DISK;
    case OUTAGE_NO_ROOM:
        return HARM_NO_ROOM;
    case OUTAGE_NO_WRITES:
        return HARM_NO_WRITES;
    case OUTAGE_SERVER_NO_WRITES:
        return HARM_SERVER_NO_WRITES;
    case OUTAGE_NONE:
        break;
    }
    return lacks_replicas ? HARM_PARTIAL : HARM_NONE;
}

/* Whether the app's first workload runs, which has its name. It does not need a worker for that. */
static bool still_serves(const struct status *status, const char *app)
{
    for (const struct status_app *w = status->apps; w < status->apps + status->app_count; w++)
        if (strcmp(w->name, app) == 0 && strcmp(w->app, app) == 0)
            return w->desired > 0 && !outage_is_down(status, w);
    return false;
}

static enum harm find_harm(const struct status *status, const struct status_revision *revision,
                           enum summary_state state)
{
    bool has_failed = revision->count > 0 && revision->candidates[0].has_failed;
    bool has_workload = false; /* a revision without one has only settings */
    bool is_on = false;
    enum harm harm = HARM_NONE;

    for (size_t i = 0; i < status->app_count; i++) {
        enum harm own;

        if (strcmp(status->apps[i].app, revision->app) != 0)
            continue;
        has_workload = true;
        is_on = is_on || !status->apps[i].off;
        own = find_workload_harm(status, &status->apps[i], state);
        if (own == HARM_DOWN && still_serves(status, revision->app))
            own = HARM_PART_DOWN;
        if (own < harm)
            harm = own;
    }
    if (harm != HARM_NONE || !has_failed || !revision->is_app)
        return harm;
    if (!has_workload || revision->revision[0] == '\0')
        return HARM_ABSENT;
    return is_on ? HARM_OUTDATED : HARM_STOPPED;
}

struct names {
    char text[STATUS_HEADLINE_MAX]; /* the first SUMMARY_NAMES_SHOWN of them */
    size_t count;
};

static void add_name(struct names *names, const char *name)
{
    if (names->count++ < SUMMARY_NAMES_SHOWN)
        text_join(names->text, sizeof names->text, ", ", "%s", name);
}

/* Adds a sentence such as "notes, shop are down.", unless there are no @names. */
static void add_sentence(struct names *names, const char *one, const char *several,
                         struct summary *out)
{
    if (names->count > SUMMARY_NAMES_SHOWN)
        text_join(names->text, sizeof names->text, " and ", "%zu more",
                  names->count - SUMMARY_NAMES_SHOWN);
    if (names->count > 0)
        text_join(out->affected, sizeof out->affected, " ", "%s %s.", names->text,
                  names->count == 1 ? one : several);
}

static void add_harmed(struct names *names, enum harm harm, struct summary *out)
{
    static const struct {
        const char *one, *several;
    } phrases[] = {
        [HARM_UNKNOWN] = {"may be down", "may be down"},
        [HARM_DOWN] = {"is down", "are down"},
        [HARM_UNREACHABLE] = {"is unreachable", "are unreachable"},
        [HARM_NO_DISK] = {"is on the failed card and cannot save",
                          "are on the failed card and cannot save"},
        [HARM_NO_DATABASE] = {"runs without its database", "run without their databases"},
        [HARM_NO_ROOM] = {"has its data on a full disk", "have their data on a full disk"},
        [HARM_NO_WRITES] = {"takes no writes", "take no writes"},
        [HARM_SERVER_NO_WRITES] = {"cannot write to its database or broker",
                                   "cannot write to their database or broker"},
        [HARM_PART_DOWN] = {"runs, but a part of it is down", "run, but parts of them are down"},
        [HARM_PARTIAL] = {"runs with fewer replicas", "run with fewer replicas"},
        [HARM_STARTING] = {"is starting", "are starting"},
        [HARM_OUTDATED] = {"still runs its previous release", "still run their previous releases"},
        [HARM_STOPPED] = {"stays stopped", "stay stopped"},
        [HARM_ABSENT] = {"is not deployed", "are not deployed"},
    };

    add_sentence(names, phrases[harm].one, phrases[harm].several, out);
}

/* The next step has the command for @effect alone, which must not pass for all that waits. */
static void add_other_waiting(const struct status *status, const struct finding *effect,
                              struct summary *out)
{
    struct names names = {0};

    for (size_t i = 0; i < status->data_count; i++) {
        const char *instance = status->data[i].claim->instance;

        if (status->data[i].problem == STATUS_DATA_WAITS && strcmp(instance, effect->subject) != 0)
            add_name(&names, instance);
    }
    add_sentence(&names, "waits for its data too", "wait for their data too", out);
}

/* An earlier failed push is no effect of another cause. @effect, which may be NULL, follows the
 * apps that it explains. */
static void describe_affected(const struct status *status, bool is_failed_push,
                              const struct finding *effect, struct summary *out)
{
    bool are_all_ready = status->app_count > 0;
    enum harm last = is_failed_push ? HARM_ABSENT : HARM_STARTING;
    struct names harmed[HARM_NONE + 1] = {0};

    for (size_t i = 0; i < status->revision_count; i++) {
        const struct status_revision *revision = &status->revisions[i];

        add_name(&harmed[find_harm(status, revision, out->state)], revision->app);
    }
    for (enum harm harm = HARM_UNKNOWN; harm <= last; harm++) {
        add_harmed(&harmed[harm], harm, out);
        if (effect != NULL &&
            harm == (effect->health == STATUS_FAILED ? HARM_DOWN : HARM_PARTIAL)) {
            text_join(out->affected, sizeof out->affected, " ", "%s.", finding_sentence(effect));
            add_other_waiting(status, effect, out);
        }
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

struct survey {            /* a finding without a condition is none */
    struct finding cause;  /* the first in the list */
    struct finding effect; /* the first about the data of a dead Pi */
    struct finding risk;   /* the first note with an effect, which may explain the others */
    struct finding room;   /* what takes the room on the disk that the cause is about */
    struct finding other;  /* the first that says something else */
    enum finding_rank cause_rank;
    enum status_health health; /* apart from what a deployment explains */
};

static bool is_named(const struct finding *finding, const char *name)
{
    return strcmp(finding->condition->name, name) == 0;
}

static bool repeats_cause(const struct finding *finding, const struct survey *survey)
{
    const struct finding *cause = &survey->cause;

    if (finding->condition == cause->condition) /* nodes often have the same trouble */
        return !cause->condition->explains || strcmp(finding->subject, cause->subject) == 0;
    if (finding->is_failed_push && cause->is_failed_push)
        return true;
    if (is_named(cause, "TieBreakerSilent") &&
        (is_named(finding, "PairNoFailover") || is_named(finding, "SingletonNoFailover")))
        return true;
    /* What follows from the different systems has the same next step. */
    if (is_named(finding, "SystemsDiffer"))
        return strcmp(finding->next.commands[0], cause->next.commands[0]) == 0;
    if (finding->trouble != NULL && cause->trouble != NULL &&
        survey->cause_rank >= RANK_EXPLANATION)
        return strcmp(finding->trouble->node_name, cause->trouble->node_name) == 0;
    /* The affected apps have a line of their own. */
    return finding->condition->follow_up && !finding->condition->is_note && !finding->is_crash;
}

/* Data that waits for a dead Pi is no second problem, and has the way out if the Pi stays dead. */
static bool is_effect(const struct finding *finding, const struct finding *cause)
{
    enum condition_scope scope = finding->condition->scope;
    bool is_about_data = scope == CONDITION_PAIR || scope == CONDITION_DATA;
    bool is_pi_lost = is_named(cause, ALERT_NODE_DEAD) || cause->is_failed_disk;

    return is_pi_lost && is_about_data && finding->health != STATUS_OK;
}

static bool lists_room_for(const struct finding *finding, const struct finding *cause)
{
    return finding->lists_room && cause->trouble != NULL && cause->trouble != finding->trouble &&
           strcmp(finding->trouble->node_name, cause->trouble->node_name) == 0;
}

/* A finding competes only with those of its own kind, so that no kind hides another. */
static void add_to_survey(struct survey *survey, const struct finding *finding,
                          enum finding_rank rank)
{
    struct finding *kind = &survey->other;

    if (survey->cause.condition == NULL) {
        kind = &survey->cause;
        survey->cause_rank = rank;
    } else if (repeats_cause(finding, survey)) {
        kind = lists_room_for(finding, &survey->cause) ? &survey->room : NULL;
    } else if (is_effect(finding, &survey->cause)) {
        kind = &survey->effect;
    } else if (rank == RANK_RISK) {
        kind = &survey->risk;
    } else if (rank == RANK_NOTE && survey->risk.condition != NULL) {
        kind = NULL; /* it may follow from the risk */
    }
    if (kind != NULL && kind->condition == NULL)
        *kind = *finding;
    if (finding->health > survey->health)
        survey->health = finding->health;
}

static void take_survey(const struct status *status, struct survey *survey)
{
    struct findings findings;
    struct finding finding;

    findings_list(status, &findings);
    for (size_t at = 0; at < findings.count; at++) {
        enum finding_rank rank = findings.entries[at].rank;

        if (rank == RANK_ALERT || rank == RANK_REPLACED || rank == RANK_DEPLOYING)
            continue;
        findings_get(&findings, at, &finding);
        add_to_survey(survey, &finding, rank);
    }
}

/* Notes the trouble of @finding, if the summary has all that it says. */
static void cover(const struct finding *finding, struct summary *out)
{
    const struct status_trouble *trouble = finding->trouble;

    if (trouble == NULL || out->covered_count == SUMMARY_COVERED_MAX)
        return;
    if (finding->lists_room || finding->condition->stops_app ||
        trouble->details.code == PROBLEM_DISK_FULL)
        out->covered[out->covered_count++] = trouble;
}

static void add_other(const struct finding *finding, const char *ssh_node, struct summary *out)
{
    if (finding->condition == NULL)
        return;
    cover(finding, out);
    text_join(out->also, sizeof out->also, "; ", "%s", finding->statement);
    if (finding->remedy != NULL)
        advice_append(finding->remedy, ssh_node, ". ", out->also, sizeof out->also);
}

/* Each needs a choice of its own, and the summary has only the first finding of a kind. */
static void add_other_second_folders(const struct status *status, const struct survey *survey,
                                     struct summary *out)
{
    const struct finding *named = &survey->cause;
    struct names names = {0};

    if (!is_named(named, "DataFolderUnused"))
        named = &survey->other;
    if (named->condition == NULL || !is_named(named, "DataFolderUnused"))
        return;
    for (const struct status_data *d = status->data; d < status->data + status->data_count; d++)
        if ((d->problem == STATUS_DATA_UNUSED || d->has_two_folders) &&
            strcmp(d->claim->instance, named->subject) != 0)
            add_name(&names, d->claim->instance);
    add_sentence(&names, "has a second folder too", "have a second folder too", out);
}

static void describe_cause(const struct finding *cause, struct summary *out)
{
    out->next[0] = cause->next;
    out->code = cause->condition->name;
    memcpy(out->subject, cause->subject, sizeof out->subject);
    snprintf(out->cause, sizeof out->cause, "%s", finding_sentence(cause));
    if (cause->effect[0] != '\0')
        text_join(out->affected, sizeof out->affected, " ", "%s", cause->effect);
}

static void describe_problems(const struct status *status, const struct survey *survey,
                              const char *ssh_node, struct summary *out)
{
    const struct finding *effect = survey->effect.condition != NULL ? &survey->effect : NULL;

    describe_affected(status, survey->cause.is_failed_push, effect, out);
    describe_cause(&survey->cause, out);
    add_other_second_folders(status, survey, out);
    cover(&survey->cause, out);
    cover(&survey->room, out);
    shorten_format(out->also, sizeof out->also, "%s", survey->room.statement);
    add_other(&survey->other, ssh_node, out);
    add_other(&survey->risk, ssh_node, out);
    if (effect != NULL && effect->remedy != NULL)
        out->next[1] = *effect->remedy;
}

static void describe_deployment(const struct status_revision *revision, struct summary *out)
{
    const struct status_candidate *candidate = &revision->candidates[0];
    const char *what = revision->is_app ? revision->app : "a change of the cluster";

    if (candidate->cause[0] != '\0') /* it begins with the commit */
        shorten_format(out->cause, sizeof out->cause, DEPLOYING "%s: commit %s", what,
                       candidate->cause);
    else
        shorten_format(out->cause, sizeof out->cause,
                       DEPLOYING "%s: release %.10s is being started and checked", what,
                       candidate->commit);
    out->state_length = strlen(DEPLOYING);
    out->next[0] = (struct advice){"Wait. To follow it, run: {}", {"agentctl events -f"}};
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
        out->next[0] = (struct advice){"Wait a few seconds, and run: {}", {"agentctl status"}};
        return;
    }
    memcpy(out->cause, status->headline, sizeof out->cause);
}

void summary_make(const struct status *status, const char *ssh_node, struct summary *out)
{
    static const enum summary_state states[] = {[STATUS_OK] = SUMMARY_WARNING,
                                                [STATUS_DEGRADED] = SUMMARY_DEGRADED,
                                                [STATUS_FAILED] = SUMMARY_FAILED};
    const struct status_revision *deploying = deploying_find(status, NULL);
    struct survey survey = {0};

    *out = (struct summary){.state = SUMMARY_OK};
    take_survey(status, &survey);
    if (deploying != NULL && survey.health == STATUS_OK) {
        out->state = SUMMARY_DEPLOYING;
        describe_affected(status, false, NULL, out);
        describe_deployment(deploying, out);
        add_other(&survey.cause, ssh_node, out);
    } else if (survey.cause.condition != NULL) {
        out->state = states[survey.health];
        describe_problems(status, &survey, ssh_node, out);
    } else {
        describe_without_finding(status, out);
        return;
    }
    if (status->health == STATUS_OK && status->notes[0] != '\0')
        text_join(out->also, sizeof out->also, "; ", "%s", status->notes);
}

bool summary_covers(const struct summary *summary, const struct status_trouble *trouble)
{
    for (size_t i = 0; i < summary->covered_count; i++)
        if (summary->covered[i] == trouble)
            return true;
    return false;
}

void summary_write_next(const struct summary *summary, const char *ssh_node, char text[ADVICE_MAX])
{
    text[0] = '\0';
    for (size_t i = 0; i < SUMMARY_STEPS; i++)
        if (!advice_is_clause(&summary->next[i]))
            advice_append(&summary->next[i], ssh_node, " ", text, ADVICE_MAX);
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
