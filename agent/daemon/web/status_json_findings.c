/* The findings, the summary, the troubles and the installations in the status. */
#include "agent/core/health/findings.h"
#include "agent/core/health/summary.h"
#include "agent/daemon/web/status_json.h"

void status_json_add_commands(const struct advice *advice, json_t *item)
{
    for (size_t i = 0; i < ADVICE_COMMANDS && advice->commands[i][0] != '\0'; i++) {
        const char *command = advice->commands[i];

        if (json_object_get(item, "commands") == NULL)
            json_object_set_new(item, "commands", json_array());
        json_array_append_new(json_object_get(item, "commands"),
                              json_pack("{s:o, s:s}", "command", status_json_text(command), "login",
                                        access_login_name(advice_find_login(command))));
    }
}

json_t *status_json_troubles(const struct status *status, const struct summary *summary)
{
    json_t *items = json_array();

    for (size_t i = 0; items != NULL && i < status->trouble_count; i++) {
        const struct status_trouble *t = &status->troubles[i];
        json_t *item = json_pack(
            "{s:o, s:o, s:o, s:o, s:s*}", "node", status_json_text(t->node_name), "subject",
            status_json_text(t->subject), "what", status_json_text(t->value.what), "since",
            status_json_time(t->value.since), "code", problem_code_name(t->details.code));

        status_json_add_commands(&t->details.next, item);
        if (summary_covers(summary, t))
            json_object_set_new(item, "inSummary", json_true());
        json_array_append_new(items, item);
    }
    return items;
}

json_t *status_json_installs(const struct status *status)
{
    json_t *items = json_array();

    for (size_t i = 0; items != NULL && i < status->install_count; i++) {
        const struct status_install *install = &status->installs[i];

        json_array_append_new(items, json_pack("{s:s, s:s, s:o}", "commit", install->commit, "node",
                                               install->node_name, "packageStep",
                                               status_json_text(install->step)));
    }
    return items;
}

static const char *name_severity(const struct finding_entry *entry)
{
    if (entry->rank == RANK_ALERT)
        return "info";
    if (entry->rank == RANK_REPLACED || entry->rank == RANK_DEPLOYING)
        return "deploying";
    return entry->health == STATUS_OK ? "warning" : status_health_name(entry->health);
}

static json_t *next_json(const struct advice *advice, const char *ssh_node)
{
    char next[ADVICE_MAX] = "";

    if (!advice_is_clause(advice))
        advice_append(advice, ssh_node, "", next, sizeof next);
    return status_json_text(next);
}

json_t *status_json_findings(const struct status *status)
{
    json_t *items = json_array();
    struct findings findings;
    struct finding finding;

    findings_list(status, &findings);
    for (size_t at = 0; items != NULL && at < findings.count; at++) {
        json_t *item;

        findings_get(&findings, at, &finding);
        item = json_pack("{s:s, s:o, s:s, s:o, s:o, s:o, s:o, s:o}", "code",
                         finding.condition->name, "subject", status_json_text(finding.subject),
                         "severity", name_severity(&findings.entries[at]), "message",
                         status_json_text(finding_sentence(&finding)), "effect",
                         status_json_text(finding.effect), "since", status_json_time(finding.since),
                         "next", next_json(&finding.next, NULL), "nextOverSsh",
                         next_json(&finding.next, status->self_name));
        status_json_add_commands(&finding.next, item);
        json_array_append_new(items, item);
    }
    return items;
}

json_t *status_json_summary(const struct status *status, const struct summary *summary)
{
    char next[ADVICE_MAX];
    json_t *item;

    summary_write_next(summary, NULL, next);
    item =
        json_pack("{s:s, s:o, s:o, s:o, s:o}", "state", summary_state_name(summary->state), "cause",
                  status_json_text(summary->cause), "affected", status_json_text(summary->affected),
                  "next", status_json_text(next), "also", status_json_text(summary->also));
    if (summary->code != NULL) {
        json_object_set_new(item, "code", json_string(summary->code));
        json_object_set_new(item, "subject", status_json_text(summary->subject));
    }
    for (size_t i = 0; i < SUMMARY_STEPS; i++)
        status_json_add_commands(&summary->next[i], item);
    summary_write_next(summary, status->self_name, next);
    if (next[0] != '\0')
        json_object_set_new(item, "nextOverSsh", status_json_text(next));
    return item;
}
