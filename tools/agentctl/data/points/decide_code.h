/* Decides which release runs on the data that a restore brings back. Pure. */
#ifndef COVEY_AGENTCTL_POINTS_DECIDE_CODE_H
#define COVEY_AGENTCTL_POINTS_DECIDE_CODE_H

#include "tools/agentctl/data/points/releases.h"

struct code_facts {
    const struct answer_release *then, *now, *head; /* .head is the branch's. Each may be NULL */
    bool is_snapshot;                               /* that is not fetched yet */
    bool fills_other, has_step;
    bool is_one_file, is_left_out; /* by --file, and by that or --only */
    bool keeps_code;
};

enum code_kind {
    CODE_NOT_FETCHED,
    CODE_UNKNOWN,
    CODE_OF_OTHER_APP,
    CODE_SAME,
    CODE_STAYS,   /* although it is newer than the data */
    CODE_REFUSED, /* the same, but a release step may have changed the data, and the owner must say
                   */
    CODE_GOES_BACK,
};

struct code_choice {
    enum code_kind kind;
    bool forgets_steps; /* of the releases after .then */
    bool withdraws;     /* the branch has a failed push, which the status would go on reporting */
    /* A plain rollback to that code may have failed on the newer data. Its verdict says nothing
     * about the restored data, so the restore makes a commit of its own. */
    bool retries;
};

struct code_choice code_decide(const struct code_facts *facts);

#endif
