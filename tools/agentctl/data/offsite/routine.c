#include "tools/agentctl/data/offsite/routine.h"

#include <stddef.h>

static int perform(const struct routine *routine, enum routine_step step, struct err *err)
{
    return routine->perform(routine->context, step, err);
}

static int repair(const struct routine *routine, struct err *err)
{
    int rc = perform(routine, ROUTINE_MEND, err);

    if (rc == ERR_NONE)
        rc = perform(routine, ROUTINE_SAVE_AGAIN, err);
    return rc == ERR_NONE ? rc : err_wrap(err, "the repair has failed");
}

/* *@is_whole is false while a snapshot may lack files. It could then push out a good one. */
static int save_and_maintain(const struct routine *routine, bool *is_whole, struct err *err)
{
    int rc = perform(routine, ROUTINE_SAVE, err);

    if (rc == ERR_NONE && routine->is_weekly && !routine->wants_repair)
        rc = perform(routine, ROUTINE_CHECK, err);
    if (rc == ERR_CORRUPT || (rc == ERR_NONE && routine->wants_repair)) {
        *is_whole = false;
        rc = repair(routine, err);
    }
    if (rc == ERR_NONE && !*is_whole) {
        rc = perform(routine, ROUTINE_ASSESS, err);
        *is_whole = rc == ERR_NONE;
        rc = rc == ERR_CORRUPT ? ERR_NONE : rc;
    }
    if (rc == ERR_NONE && routine->is_weekly && *is_whole)
        rc = perform(routine, ROUTINE_THIN, err);
    return rc == ERR_NONE && routine->is_weekly ? perform(routine, ROUTINE_FINISH, err) : rc;
}

int routine_run(const struct routine *routine, struct err *err)
{
    bool is_whole = !routine->was_damaged;
    int rc = save_and_maintain(routine, &is_whole, err);
    struct err ignored;

    /* The next attempt uses the room. This one reports the full disk in either case. */
    if (rc == ERR_NOSPACE && (is_whole || perform(routine, ROUTINE_ASSESS, &ignored) == ERR_NONE))
        (void)perform(routine, ROUTINE_FREE, &ignored);
    return rc;
}
