/* Shared by pair.c, pair_primary.c and pair_standby.c alone. */
#ifndef COVEY_CORE_PAIR_INSIDE_H
#define COVEY_CORE_PAIR_INSIDE_H

#include "agent/core/machine/pair.h"

struct pair_step {
    mono_t now;
    const struct pair_view *view;
    struct rng *rng;
    struct pair_out *out;
    uint8_t flags; /* of this side's messages: enum msg_pair_flag */
};

/* Whether @time has come. If not, the machine is woken then. So a condition calls it last, when
 * nothing else is missing. */
bool pair_is_due(struct pair *m, const struct pair_step *s, mono_t time);
/* Whether the peer has lately sent a message. */
bool pair_is_present(struct pair *m, const struct pair_step *s);
/* The same, and it did so after this side's mark was stored. Only that counts for the rules. */
bool pair_hears(struct pair *m, const struct pair_step *s);
/* Whether the peer's latest message shows it in @role, in this side's term. */
bool pair_peer_is(const struct pair *m, enum pair_role role);
/* Whether the claim or the peer shows that another node is the primary of a later term. */
bool pair_is_superseded(struct pair *m, const struct pair_step *s);
void pair_store(struct pair *m, const struct pair_step *s, struct pair_mark mark, bool set_aside);
uint64_t pair_new_copy(const struct pair_step *s);

/* Each sets .wants, .state and the flags for its role. */
void pair_decide_primary(struct pair *m, struct pair_step *s);
void pair_decide_standby(struct pair *m, struct pair_step *s);

void pair_take_hook_result(struct pair *m, const struct pair_step *s, int code);
void pair_kill_hook(struct pair *m, const struct pair_step *s);

#endif
