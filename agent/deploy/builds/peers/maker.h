/* Which Pi pulls or builds an image. Before a Pi makes one, it asks each present peer, and it goes
 * ahead only if all have answered MAKER_LACKS in one round. A wrong outcome, as across a broken
 * network, only means that two Pis make it. Pure. */
#ifndef COVEY_BUILDS_PEERS_MAKER_H
#define COVEY_BUILDS_PEERS_MAKER_H

#include <stdbool.h>

/* For so long, a Pi waits for one that has the earlier steps of a build, and has not yet begun. */
#define MAKER_PATIENCE_MS 20000

enum maker_state { MAKER_IDLE, MAKER_ASKING, MAKER_WORKING, MAKER_HAS_IMAGE };

struct maker_question {
    enum maker_state state; /* of the Pi that is asked, as are the next two */
    bool has_steps;         /* of earlier builds of that workload */
    bool has_lower_id;
    bool asker_has_steps;
    bool asker_is_patient;
};

enum maker_answer {
    MAKER_SENDS,
    MAKER_WAIT,
    MAKER_LACKS, /* a Pi that answers so while it is asking must ask for another round */
};

enum maker_answer maker_answer(const struct maker_question *question);

#endif
