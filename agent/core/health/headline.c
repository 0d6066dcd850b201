#include "agent/core/health/headline.h"

#include <stdio.h>
#include <string.h>

#include "agent/core/health/findings.h"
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

static const struct condition *find_condition(const struct findings *findings, size_t at)
{
    return conditions_get(findings->entries[at].row);
}

/* The index of the worst finding that the first one may explain; 0: there is none. */
static size_t find_consequence(const struct findings *findings)
{
    const struct finding_entry *entries = findings->entries;
    size_t worst = 0;

    for (size_t at = 1; at < findings->count && entries[at].health != STATUS_OK; at++) {
        const struct condition *condition = find_condition(findings, at);
        /* That a dead Pi's replicas are missing goes without saying, unless an app is down. That a
         * commit waits for it does not. */
        bool is_obvious = entries[0].rank == RANK_DEAD_NODE && entries[at].health < STATUS_FAILED &&
                          condition->follow_up && condition->scope != CONDITION_NODE;

        if (entries[at].row != entries[0].row && !is_obvious &&
            (worst == 0 || entries[at].health > entries[worst].health))
            worst = at;
    }
    return worst;
}

/* "pi1 is not responding. notes.0 waits for pi1, …". The second part stands alone if it names the
 * first, or if its command would be cut off. */
static void describe_problems(const struct findings *findings, char headline[STATUS_HEADLINE_MAX])
{
    size_t at = find_condition(findings, 0)->explains ? find_consequence(findings) : 0;
    struct finding finding;

    findings_get(findings, 0, &finding);
    memcpy(headline, finding.headline, STATUS_HEADLINE_MAX);
    if (at == 0)
        return;
    findings_get(findings, at, &finding);
    if (strstr(finding.headline, headline) != NULL ||
        strlen(headline) + sizeof ". " + strlen(finding.headline) > STATUS_HEADLINE_MAX)
        headline[0] = '\0';
    text_join(headline, STATUS_HEADLINE_MAX, ". ", "%s", finding.headline);
}

/* Appends the first note to the headline, and counts the others. Nodes often have the same trouble,
 * such as a certificate's. */
static void append_notes(const struct findings *findings, char headline[STATUS_HEADLINE_MAX])
{
    struct finding note;
    size_t count = 0;

    for (size_t at = 0; at < findings->count; at++) {
        const char *what;

        if (!find_condition(findings, at)->is_note)
            continue;
        findings_get(findings, at, &note);
        what = note.trouble != NULL ? note.trouble->value.what : note.headline;
        if (strstr(headline, what) == NULL && count++ == 0)
            text_join(headline, STATUS_HEADLINE_MAX, "; ", "but %.400s", note.headline);
    }
    if (count > 1)
        text_join(headline, STATUS_HEADLINE_MAX, " ", "(and %zu more)", count - 1);
}

/* Such a finding ends in the command to type, and most notes follow from it. */
static bool has_cause(const struct findings *findings)
{
    for (size_t at = 0; at < findings->count; at++)
        if (find_condition(findings, at)->is_cause)
            return true;
    return false;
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

void headline_evaluate(struct status *status)
{
    /* That is no problem, so it changes neither the health nor the exit status. */
    const struct status_push *probation = status_find_push(status, PUSH_CHECKING);
    struct findings findings;
    bool has_note;

    status->agreed = is_commit_agreed(status);
    findings_list(status, &findings);
    status->health = findings.health;
    has_note = findings.count > 0 && findings.entries[0].rank >= RANK_NOTE;
    if (status->health != STATUS_OK)
        describe_problems(&findings, status->headline);
    else if (status->node_count == 1 && status->app_count == 0)
        snprintf(status->headline, sizeof status->headline,
                 "Ready: one node and nothing to run yet. Push a repository, or add another node");
    else
        describe_healthy(status, has_note || probation != NULL);
    if (probation != NULL && status->health == STATUS_OK)
        text_join(status->headline, sizeof status->headline, "; ",
                  "but commit %.10s has not passed its health check yet", probation->commit);
    if (!has_cause(&findings))
        append_notes(&findings, status->headline);
}

void status_note(struct status *status, const char *text)
{
    size_t used = strlen(status->headline);

    text_join(status->notes, sizeof status->notes, "; ", "%s", text);
    if (status->health == STATUS_OK)
        snprintf(status->headline + used, sizeof status->headline - used, "; %s", text);
}
