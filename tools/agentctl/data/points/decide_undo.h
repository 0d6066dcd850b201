/* Finds what an undo takes back: the last thing that has replaced any part of the app, and never an
 * earlier one in its place. Pure. */
#ifndef COVEY_AGENTCTL_POINTS_DECIDE_UNDO_H
#define COVEY_AGENTCTL_POINTS_DECIDE_UNDO_H

#include "tools/agentctl/data/label.h"
#include "tools/agentctl/data/points/timeline.h"

enum undo_kind {
    UNDO_NOTHING,    /* no restore or import is known */
    UNDO_SUPERSEDED, /* the files were moved or replaced since, and no point has that */
    UNDO_POINT,      /* the label's point is restored, or with .database only that part of it */
    UNDO_EXCHANGE,   /* the server of .database has the one from before */
    UNDO_PAIR,       /* the pair that the label names gets .folder */
};

struct undo_choice {
    enum undo_kind kind;
    struct point_label label; /* an import may have none */
    char what[LABEL_ID_TEXT]; /* such as "restore" or "db import" */
    int64_t time;
    const struct part *database;
    /* Of the folders that have gone out of use after the label, the one that was changed last. */
    const struct listing_entry *later;
    bool is_of_pair;
    /* The one that the pair had before; NULL: no Pi that answers has it. */
    const struct listing_entry *folder;
};

/* The parts of @timeline must have their .imported. Pairs are none of them, and are in @list. */
struct undo_choice undo_decide(const struct timeline *timeline, const struct listing *list);

/* Whether @choice would replace the database @part, or finds nothing, although the last restore of
 * that database's whole server, @of_server, was later. */
bool undo_passes_over(const struct undo_choice *choice, const struct part *part,
                      const struct undo_choice *of_server);

#endif
