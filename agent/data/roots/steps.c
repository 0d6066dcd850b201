#include "agent/data/roots/steps.h"

#include <assert.h>

static bool is_copying(const struct relocation_steps *steps)
{
    return steps->step == RELOCATION_COPY || steps->step == RELOCATION_COPY_AGAIN;
}

bool relocation_is_waiting(const struct relocation_steps *steps)
{
    return steps->step == RELOCATION_AWAIT_TRANSFERS || steps->step == RELOCATION_STOP;
}

bool relocation_needs_hold(const struct relocation_steps *steps)
{
    return steps->step >= RELOCATION_STOP && steps->step < RELOCATION_DONE;
}

bool relocation_pass(struct relocation_steps *steps, struct relocation_view view)
{
    bool is_over = is_copying(steps) && steps->copied == steps->folders;

    if (steps->step == RELOCATION_AWAIT_TRANSFERS)
        is_over = !view.has_transfer;
    else if (steps->step == RELOCATION_STOP)
        is_over = view.is_stopped;
    if (is_over) {
        steps->step++;
        steps->copied = 0;
    }
    return is_over;
}

void relocation_advance(struct relocation_steps *steps)
{
    assert(!relocation_is_waiting(steps) && steps->step != RELOCATION_DONE);
    if (is_copying(steps))
        steps->copied++;
    else
        steps->step++;
    assert(steps->copied <= steps->folders);
}
