#include "agent/core/health/findings.h"

#include <assert.h>
#include <string.h>

static enum finding_rank find_rank(const struct finding *finding)
{
    const struct condition *condition = finding->condition;

    if (finding->health == STATUS_OK && !condition->is_note)
        return RANK_ALERT;
    if (finding->health == STATUS_OK)
        return finding->effect[0] != '\0' ? RANK_RISK : RANK_NOTE;
    if (finding->is_deploying)
        return finding->is_failed_push ? RANK_REPLACED : RANK_DEPLOYING;
    if (condition->is_cause)
        return condition->stops_app ? RANK_STOPPED_APP : RANK_CAUSE;
    if (finding->is_failed_disk)
        return RANK_FAILED_DISK;
    if (strcmp(condition->name, ALERT_NODE_DEAD) == 0)
        return RANK_DEAD_NODE;
    if (condition->explains)
        return RANK_EXPLANATION;
    return finding->health == STATUS_FAILED ? RANK_FAILED : RANK_DEGRADED;
}

static bool goes_before(struct finding_entry a, struct finding_entry b)
{
    return a.rank != b.rank ? a.rank > b.rank : a.health > b.health;
}

/* Equal findings keep the order in which they were found. */
static void insert(struct findings *findings, struct finding_entry entry)
{
    size_t at = findings->count;

    if (entry.health > findings->health)
        findings->health = entry.health;
    while (at > 0 && goes_before(entry, findings->entries[at - 1]))
        at--;
    if (at == FINDINGS_MAX)
        return;
    if (findings->count < FINDINGS_MAX)
        findings->count++;
    memmove(&findings->entries[at + 1], &findings->entries[at],
            (findings->count - 1 - at) * sizeof entry);
    findings->entries[at] = entry;
}

/* Checks item @i of @scope. @scratch is all zero, and is left so. */
static void check_item(struct findings *findings, enum condition_scope scope, size_t i,
                       struct finding *scratch)
{
    const struct status *status = findings->status;
    const struct condition *condition;
    bool is_trouble = scope == CONDITION_TROUBLE;

    for (size_t row = 0; (condition = conditions_get(row)) != NULL; row++) {
        bool is_found;

        if (condition->scope != scope ||
            (is_trouble && !conditions_match_trouble(condition, status->troubles[i].subject)))
            continue;
        is_found = conditions_check(status, condition, i, scratch);
        assert(row <= UINT8_MAX);
        if (is_found)
            insert(findings, (struct finding_entry){.item = (uint32_t)i,
                                                    .row = (uint8_t)row,
                                                    .rank = (uint8_t)find_rank(scratch),
                                                    .health = (uint8_t)scratch->health});
        if (is_found || is_trouble)
            *scratch = (struct finding){0};
        if (is_trouble) /* only the first row that matches it counts */
            return;
    }
}

void findings_list(const struct status *status, struct findings *out)
{
    const size_t counts[CONDITION_SCOPES] = {
        [CONDITION_SECRETS] = 1,
        [CONDITION_PAIR] = status->pair_count,
        [CONDITION_NODE] = status->node_count,
        [CONDITION_VIP] = status->vip_count,
        [CONDITION_DATA] = status->data_count,
        [CONDITION_APP] = status->app_count,
        [CONDITION_INSTANCE] = status->instance_count,
        [CONDITION_DRIFT] = status->drift_count,
        [CONDITION_TROUBLE] = status->trouble_count,
        [CONDITION_CLUSTER] = 1,
    };
    struct finding scratch = {0};

    out->status = status;
    out->health = STATUS_OK;
    out->count = 0;
    for (enum condition_scope scope = 0; scope < CONDITION_SCOPES; scope++)
        for (size_t i = 0; i < counts[scope]; i++)
            check_item(out, scope, i, &scratch);
}

void findings_get(const struct findings *findings, size_t at, struct finding *out)
{
    const struct finding_entry *entry = &findings->entries[at];

    assert(at < findings->count);
    *out = (struct finding){0};
    (void)conditions_check(findings->status, conditions_get(entry->row), entry->item, out);
    assert(find_rank(out) == entry->rank);
}

const char *finding_sentence(const struct finding *finding)
{
    bool has_clause = finding->remedy != NULL && advice_is_clause(finding->remedy);

    return has_clause ? finding->headline : finding->statement;
}
