#include "agent/core/health/alerts.h"

#include <string.h>

#include "agent/core/health/findings.h"
#include "proto/base/encoding.h"

/* Copies whole UTF-8 characters only. A text that was cut inside one is not valid in JSON. */
static void copy_utf8(char *to, size_t size, const char *from)
{
    size_t len = strnlen(from, size - 1), used = 0, step;

    while (used < len && (step = utf8_sequence(from + used, len - used)) > 0)
        used += step;
    memcpy(to, from, used);
    to[used] = '\0';
}

static struct alert *find_alert(struct alerts *alerts, const struct finding *finding)
{
    for (size_t i = 0; i < alerts->count; i++)
        if (alerts->list[i].condition == finding->condition &&
            strcmp(alerts->list[i].subject, finding->subject) == 0)
            return &alerts->list[i];
    return NULL;
}

/* @wall is in Unix seconds. */
static void record_finding(struct alerts *alerts, const struct finding *finding, int64_t wall)
{
    struct alert *alert = find_alert(alerts, finding);

    if (alert == NULL) {
        if (alerts->count == ALERTS_MAX)
            return;
        alert = &alerts->list[alerts->count++];
        *alert = (struct alert){.condition = finding->condition, .first = alerts->updated};
        alert->since = finding->since > 0 && finding->since < wall ? finding->since : wall;
        memcpy(alert->subject, finding->subject, sizeof alert->subject);
        alert->names = next_step_find_names(finding);
    }
    alert->last = alerts->updated;
    copy_utf8(alert->summary, sizeof alert->summary,
              finding->summary[0] != '\0' ? finding->summary : finding->headline);
}

static void remove_ended(struct alerts *alerts)
{
    size_t count = 0;

    for (size_t i = 0; i < alerts->count; i++) {
        const struct alert *alert = &alerts->list[i];
        if (mono_diff(alerts->updated, alert->last) <=
            (alert->condition->intermittent ? ALERTS_INTERMITTENT_HOLD_MS : ALERTS_HOLD_MS))
            alerts->list[count++] = *alert;
    }
    alerts->count = count;
}

static void fire_due(struct alerts *alerts)
{
    bool node_dead = false;

    for (size_t i = 0; i < alerts->count; i++)
        node_dead = node_dead || strcmp(alerts->list[i].condition->name, ALERT_NODE_DEAD) == 0;
    for (size_t i = 0; i < alerts->count; i++) {
        struct alert *alert = &alerts->list[i];
        if (node_dead && alert->condition->follow_up && !alert->fires)
            alert->first = alerts->updated;
        else if (mono_diff(alert->last, alert->first) >= (int64_t)alert->condition->delay_s * 1000)
            alert->fires = true;
    }
}

void alerts_update(struct alerts *alerts, const struct status *status, mono_t now)
{
    struct findings findings;
    struct finding finding;

    alerts->updated = now;
    findings_list(status, &findings);
    for (size_t at = 0; at < findings.count; at++) {
        findings_get(&findings, at, &finding);
        record_finding(alerts, &finding, status->now);
    }
    remove_ended(alerts);
    fire_due(alerts);
}

bool alerts_is_active(const struct alerts *alerts, const struct alert *alert)
{
    return alert->condition->intermittent || mono_diff(alerts->updated, alert->last) == 0;
}
