/* What is wrong now, as one list with the most important first. The first line of the status, the
 * summary, the alerts, the page and agentctl doctor are all written from it. Pure. */
#ifndef COVEY_CORE_HEALTH_FINDINGS_H
#define COVEY_CORE_HEALTH_FINDINGS_H

#include "agent/core/health/conditions.h"

#define FINDINGS_MAX 1024 /* of more, the least important are left out */

enum finding_rank {
    RANK_ALERT, /* it only raises an alert, and leaves the status at "All good" */
    RANK_NOTE,
    RANK_RISK,      /* a note with an effect, from which other notes may follow */
    RANK_REPLACED,  /* a failed push whose successor is being deployed */
    RANK_DEPLOYING, /* a deployment in progress explains it */
    RANK_DEGRADED,
    RANK_FAILED,
    /* These explain the findings below them. */
    RANK_EXPLANATION,
    RANK_STOPPED_APP,
    RANK_DEAD_NODE,
    RANK_FAILED_DISK,
    RANK_CAUSE,
};

/* A finding has some kilobytes of text, so the list keeps only what it needs to write that again.
 */
struct findings {
    const struct status *status; /* borrowed; it must not change */
    enum status_health health;   /* the worst */
    size_t count;
    struct finding_entry {
        uint32_t item;  /* of the condition's scope */
        uint8_t row;    /* of conditions_get */
        uint8_t rank;   /* enum finding_rank */
        uint8_t health; /* enum status_health */
    } entries[FINDINGS_MAX];
};

void findings_list(const struct status *status, struct findings *out);
void findings_get(const struct findings *findings, size_t at, struct finding *out);

/* The statement of @finding, with its remedy if that cannot stand alone. */
const char *finding_sentence(const struct finding *finding);

#endif
