/* The checks of pairs. */
#include "agent/core/health/conditions_inside.h"

bool check_pair_stopped(const struct status *status, size_t i, struct finding *out)
{
    const struct status_pair *pair = &status->pairs[i];

    if (pair->text[0] == '\0' || (pair->serves && pair->state != PAIR_WAITING))
        return false;
    out->health = STATUS_FAILED;
    return describe_problem(out, pair->name, "", pair->text, &pair->details);
}

bool check_pair_alone(const struct status *status, size_t i, struct finding *out)
{
    const struct status_pair *pair = &status->pairs[i];

    if (!pair->serves || pair->state == PAIR_PAIRED || pair->state == PAIR_WAITING)
        return false;
    if (explain_pair_by_systems(status, pair, out))
        return true;
    if (pair->state == PAIR_COPYING)
        advice_set(&out->next, "Wait for the copy. If it makes no progress, run: {}");
    else if (pair->state == PAIR_ALONE && !advice_is_given(&pair->details.next))
        advice_set(&out->next, "If it gets no standby soon, run: {}");
    if (advice_is_given(&out->next))
        advice_add_command(&out->next, "agentctl logs %s", pair->name);
    return describe_problem(out, pair->name, "", pair->text, &pair->details);
}

bool check_pair_manual(const struct status *status, size_t i, struct finding *out)
{
    const struct status_pair *pair = &status->pairs[i];

    if (pair->state != PAIR_PAIRED || pair->automatic)
        return false;
    out->health = STATUS_OK;
    return describe_problem(out, pair->name, "", pair->text, &pair->details);
}
