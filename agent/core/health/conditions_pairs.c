/* The checks of pairs. */
#include "agent/core/health/conditions_inside.h"
#include "proto/base/shorten.h"

bool check_pair_stopped(const struct status *status, size_t i, struct finding *out)
{
    const struct status_pair *pair = &status->pairs[i];

    if (pair->text[0] == '\0' || (pair->serves && pair->state != PAIR_WAITING))
        return false;
    out->health = STATUS_FAILED;
    return describe_finding(out, pair->name, "%s", pair->text);
}

bool check_pair_alone(const struct status *status, size_t i, struct finding *out)
{
    const struct status_pair *pair = &status->pairs[i];

    if (!pair->serves || pair->state == PAIR_PAIRED || pair->state == PAIR_WAITING)
        return false;
    if (pair->state == PAIR_COPYING)
        shorten_format(out->next, sizeof out->next,
                       "Wait for the copy. If it makes no progress, run: agentctl logs %s",
                       pair->name);
    else if (pair->state == PAIR_ALONE)
        shorten_format(out->next, sizeof out->next,
                       "If it gets no standby soon, run: agentctl logs %s", pair->name);
    return describe_finding(out, pair->name, "%s", pair->text);
}

bool check_pair_manual(const struct status *status, size_t i, struct finding *out)
{
    const struct status_pair *pair = &status->pairs[i];

    if (pair->state != PAIR_PAIRED || pair->automatic)
        return false;
    out->health = STATUS_OK;
    return describe_finding(out, pair->name, "%s", pair->text);
}
