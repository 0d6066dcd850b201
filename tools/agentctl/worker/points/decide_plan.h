/* Decides what the restore of a point or a time takes from where, or why it refuses. Pure. */
#ifndef COVEY_AGENTCTL_POINTS_DECIDE_PLAN_H
#define COVEY_AGENTCTL_POINTS_DECIDE_PLAN_H

#include "tools/agentctl/data/job_order.h"
#include "tools/agentctl/data/points/timeline.h"
#include "tools/agentctl/data/source.h"

enum part_fate {
    PART_UNWANTED,  /* by --only or --file */
    PART_NO_TARGET, /* the app that is filled lacks it */
    PART_NOT_IN_POINT,
    PART_STAYS_EMPTY, /* it had no files then, and has none now */
    PART_RESTORED,
};

struct decision {
    /* The facts. */
    const struct job_order *order;
    const char *from_app, *app;        /* the second gets the data of the first */
    const struct timeline *from, *own; /* of these two */
    const char *absent;                /* a Pi that does not answer, or NULL */

    /* By plan_decide_point. */
    struct point point;
    const char *file; /* the one path that is restored, or NULL */

    /* By plan_decide_parts. The arrays go by the parts of .from. */
    struct restore_sources sources; /* the caller frees them */
    struct restore_request request;
    struct restore_plan chosen;
    enum part_fate fates[PARTS_MAX];
};

/* The three steps, in their order. Before the second, each part of which plan_may_replay is true
 * needs its spans. Errors: ERR_USAGE, ERR_NOTFOUND, and those of source_refuse_unsound. */
int plan_decide_point(struct decision *d, struct err *err);
int plan_decide_parts(struct decision *d, struct err *err);
/* Errors: ERR_CONFLICT (the owner has to choose or to confirm). */
int plan_check_consent(const struct decision *d, struct err *err);

bool plan_may_replay(const struct decision *d, size_t index);
bool plan_restores_any(const struct decision *d);

/* The part of .own that corresponds to the part @index of .from, or NULL. */
const struct part *plan_find_target(const struct decision *d, size_t index);

/* Another folder that the server of that part had then or later, if its log archive is taken. */
const struct listing_entry *plan_find_other_past(const struct decision *d, size_t index);

/* Writes the same restore with another point, or with NULL at @time. Returns @text. */
const char *plan_format_command(const struct decision *d, const char *point, int64_t time,
                                char text[SOURCE_COMMAND_TEXT]);

/* Whether @word is in @list, which has commas between its words. */
bool plan_list_has(const char *list, const char *word);

static inline bool plan_fills_other(const struct decision *d)
{
    return d->from != d->own;
}

#endif
