/* The order of the steps of a restore, which replaces the parts of a stopped app, all or none.
 * Pure: tools/agentctl/worker/points/restore.c performs the steps, and tests/sim/sim_restore.c
 * models them.
 *
 * A restore may end at any point, by a power cut or a cancellation, and is then resumed from its
 * journal. That is safe because:
 *
 * - Nothing is replaced before the app has stopped and its present data is stored as a point.
 * - The journal is stored before each step that replaces something, and announces that step.
 * - The databases come first, because the dumps of that point can undo their loads. From the first
 *   change of the files on, the restore is finished instead.
 * - The app runs again only when all parts are restored, or all are as before. Only the owner can
 *   overrule that, and nothing is replaced afterwards.
 *
 * A folder that is replaced alone needs none of this, because its operation takes effect in one
 * step and sets the present folder aside. Such a restore writes nothing to the card of its job. */
#ifndef COVEY_DATA_RESTORE_MACHINE_H
#define COVEY_DATA_RESTORE_MACHINE_H

#include <stdbool.h>
#include <stddef.h>

enum restore_step {
    RESTORE_FETCH,     /* plan, and fetch the dumps; the app still runs */
    RESTORE_HOLD,      /* stop the app, and whoever else writes to its databases, on all nodes */
    RESTORE_KEEP,      /* store the present data as a point on this node */
    RESTORE_SHARE,     /* store that point on another node too, if one is on */
    RESTORE_LOAD,      /* replace the database .part */
    RESTORE_INSTALL,   /* replace the folder .part, which is set aside */
    RESTORE_PATCH,     /* replace one file */
    RESTORE_RECORD,    /* note in that point that the restore has taken effect */
    RESTORE_ROLL_BACK, /* give the data the code that ran with it */
    RESTORE_CONFIRM,   /* ask the nodes whether the app has been stopped ever since RESTORE_HOLD */
    RESTORE_INSPECT,   /* find out what a step that has failed or was interrupted has left */
    RESTORE_PUT_BACK,  /* load the database .part from that point */
    RESTORE_RELEASE,   /* remove the journal, and then let the app run */
    RESTORE_DONE,
    RESTORE_WAIT, /* the job ends and the app stays stopped, until its node resumes the restore */
};

enum restore_outcome {
    RESTORE_SUCCEEDED,
    RESTORE_FAILED,    /* the step may have taken effect */
    RESTORE_REFUSED,   /* it has failed, and has changed nothing */
    RESTORE_REPLACED,  /* only of RESTORE_INSPECT: the first folder has been replaced */
    RESTORE_OVERRULED, /* only of RESTORE_CONFIRM: the owner has let the app run */
};

enum restore_result {
    RESTORE_OPEN,
    RESTORE_UNCHANGED,  /* every part is as before */
    RESTORE_COMPLETE,   /* every part is restored */
    RESTORE_UNFINISHED, /* it was overruled, so the parts may be from different times */
};

struct restore_parts {
    size_t databases, folders;
    bool has_file; /* one path of a folder, and then nothing else */
    bool is_alone; /* one folder of which no point can be made: it is lost, a pair's, or on a failed
                    * card. If its operation fails, the result stays RESTORE_OPEN */
};

struct restore_journal {
    size_t begun;     /* how many databases may have changed */
    bool installs;    /* the first folder may have changed */
    bool forward;     /* files have changed, or are about to: there is no way back */
    size_t installed; /* how many folders are known to be replaced */
};

struct restore {
    enum restore_step step; /* the one to perform now */
    size_t part;            /* the index of its database or folder */
    struct restore_parts parts;
    struct restore_journal journal;
    enum restore_result result; /* known from RESTORE_RELEASE on */
    bool is_kept;               /* the point that undoes the restore is stored */
    bool is_settling;           /* a step has failed, or the restore was resumed */
};

/* The caller sets .parts during RESTORE_FETCH. Without any, as in a dry run, the restore ends. */
struct restore restore_begin(void);

/* Goes on after a power cut, a cancellation or RESTORE_WAIT. @journal is NULL if there is none. */
struct restore restore_resume(struct restore_parts parts, const struct restore_journal *journal);

/* Whether a stored @journal can be one of @parts. No other may be resumed. */
bool restore_journal_fits(struct restore_parts parts, const struct restore_journal *journal);

/* Whether .journal must be stored before the step. If that fails, the step is RESTORE_REFUSED. */
bool restore_needs_journal(const struct restore *restore);

/* Whether RESTORE_INSPECT must ask the node of the first folder if that has been replaced. */
bool restore_is_in_doubt(const struct restore *restore);

/* Goes on after the current step has ended. */
void restore_advance(struct restore *restore, enum restore_outcome outcome);

bool restore_has_ended(const struct restore *restore); /* RESTORE_DONE or RESTORE_WAIT */

#endif
