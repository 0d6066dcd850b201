#include "agent/deploy/builds/peers/maker.h"

/* Of any two Pis, exactly one goes first. */
static bool goes_first(const struct maker_question *q)
{
    return q->has_steps != q->asker_has_steps ? q->has_steps : q->has_lower_id;
}

enum maker_answer maker_answer(const struct maker_question *q)
{
    bool would_be_faster = q->has_steps && !q->asker_has_steps;

    switch (q->state) {
    case MAKER_HAS_IMAGE:
        return MAKER_SENDS;
    case MAKER_WORKING:
        return MAKER_WAIT;
    case MAKER_ASKING:
        return goes_first(q) ? MAKER_WAIT : MAKER_LACKS;
    case MAKER_IDLE:
        break;
    }
    return would_be_faster && q->asker_is_patient ? MAKER_WAIT : MAKER_LACKS;
}
