/* A primary and a standby, by the rules R1 to R8 and R12 of docs/design/pair.md.
 *
 * Checked: whoever acknowledges a commit has every commit that was acknowledged before; a copy that
 * has them all is replaced only by one that has them all; two copies are never both marked sole.
 * At any step: an agent or a server dies (both: a power cut), a card is replaced, a message is lost,
 * repeated or late without bound, the lease ends or goes to either node. A commit needs no lease.
 * Assumed: the lease has one holder at a time, clocks run at one rate, a stored mark is kept.
 *
 * -DDROP_... drops a part of a rule, -DOVERLAP the lease's guarantee, and -DREACH asks whether the
 * roles can change twice. Each must have a counterexample. */
#ifndef G
#define G 2 /* ticks for which a right lasts */
#endif
#ifndef TERMS
#define TERMS 3
#endif
#define o (1 - n)

mtype = { NONE, STANDBY, PRIMARY, SOLE, OFF, FOLLOWS, WAITS, FREE };

/* On the card. */
mtype role[2];
byte term[2];
bit partner[2]; /* the mark names the other node's present copy */
bit has[2];     /* the folder has every acknowledged commit */

mtype server[2] = OFF; /* WAITS: each commit waits for the partner; FREE: for nobody */
bit named[2];          /* WAITS: the name that it waits for is that of the other's present copy */

/* In the agent's memory. A standby's or primary's question is 1 on its way, 2 when answered. */
bit holds[2], won[2], promoting[2], level[2], unbroken[2];
byte right[2], silence[2];
byte s_stage[2], s_left[2], s_term[2];
byte p_stage[2];
bit p_held[2], p_other[2]; /* it was asked under the present lease; another copy has answered */

inline lease_ends(n)
{
    holds[n] = 0;
#ifndef DROP_R4_UNBROKEN
    unbroken[n] = 0; p_held[n] = 0
#endif
}

inline forget_answers(n) { p_stage[n] = 0; p_held[n] = 0; p_other[n] = 0; unbroken[n] = 0 }

inline forget(n)
{
    won[n] = 0; promoting[n] = 0; level[n] = 0; right[n] = 0; silence[n] = 0;
    s_stage[n] = 0; s_left[n] = 0; s_term[n] = 0;
    forget_answers(n)
}

inline new_copy(n) { partner[o] = 0; level[o] = 0; named[o] = 0 }

inline go_alone(n) { assert(role[o] != SOLE); role[n] = SOLE; partner[n] = 0; forget(n) }

#define IS_PRIMARY(n) (role[n] == PRIMARY || role[n] == SOLE)
#define ANSWERS(n) (role[n] == STANDBY && !promoting[n])
#define STREAMS (server[o] == FOLLOWS && named[n])
#define less(x) x = (x > 0 -> x - 1 : 0)

proctype node(byte n)
{
end: do
    /* Faults. */
    :: d_step { server[n] != OFF -> server[n] = OFF; named[n] = 0; level[n] = 0 }
    :: d_step { forget(n); holds[n] = 0;
#ifndef DROP_R4_START
                silence[n] = (role[n] == PRIMARY -> G : 0)
#endif
       }
    :: d_step { role[n] != NONE -> forget(n); holds[n] = 0; server[n] = OFF; named[n] = 0;
                role[n] = NONE; term[n] = 0; partner[n] = 0; has[n] = 0; new_copy(n) }
#ifdef OVERLAP
    :: d_step { !holds[n] -> holds[n] = 1 }
#else
    :: d_step { !holds[n] && !holds[o] -> holds[n] = 1 }
#endif
    :: d_step { holds[n] -> lease_ends(n) }

    /* R1: commits and starts. */
    :: d_step { server[n] == WAITS && STREAMS -> assert(has[n]); has[o] = 1 }
    :: d_step { server[n] == FREE -> assert(has[n]); has[o] = 0 }
#ifdef DROP_R1_RESTART
    :: d_step { server[n] == OFF && IS_PRIMARY(n) -> server[n] = FREE }
#else
    :: d_step { server[n] == OFF && role[n] == SOLE -> server[n] = FREE }
#endif
    :: d_step { server[n] != OFF && role[n] == SOLE -> server[n] = FREE; named[n] = 0; level[n] = 0 }

    /* R2: the standby's right. */
    :: d_step { ANSWERS(n) -> s_stage[n] = 1; s_left[n] = G; s_term[n] = term[n] }
#ifdef DROP_R5_MARK
    :: d_step { (partner[n] || level[n]) && s_stage[o] == 1 && s_term[o] == term[n] -> silence[n] = G; s_stage[o] = 2 }
#else
    :: d_step { partner[n] && s_stage[o] == 1 && s_term[o] == term[n] -> silence[n] = G; s_stage[o] = 2 }
#endif
#ifdef DROP_R2_SEND_TIME
    :: d_step { s_stage[n] == 2 -> right[n] = G }
#else
    :: d_step { s_stage[n] == 2 && s_left[n] > right[n] -> right[n] = s_left[n] }
#endif

    /* R3: promotion. The mark is stored some time after the decision. */
    :: d_step { ANSWERS(n) && right[n] > 0 && holds[n] -> won[n] = 1 }
    :: d_step { ANSWERS(n) && won[n] && holds[n] && term[n] < TERMS -> promoting[n] = 1 }
    :: d_step { promoting[n] -> term[n]++; go_alone(n);
#ifdef REACH
                assert(term[n] < 3)
#endif
       }
#ifdef DROP_R3_MARK
    :: d_step { promoting[n] && server[n] == FOLLOWS -> server[n] = FREE }
#endif

    /* R4 and R8: the primary goes on alone. */
    :: d_step { IS_PRIMARY(n) -> p_stage[n] = 1; p_held[n] = holds[n]; p_other[n] = 0 }
#ifdef DROP_R3_SILENT
    :: d_step { role[n] == STANDBY && p_stage[o] == 1 && term[o] == term[n] -> p_stage[o] = 2; p_other[o] = !partner[o]; won[n] = 0 }
#else
    :: d_step { ANSWERS(n) && p_stage[o] == 1 && term[o] == term[n] -> p_stage[o] = 2; p_other[o] = !partner[o];
#ifndef DROP_R12_HEARD
                won[n] = 0
#endif
       }
#endif
    :: d_step { p_stage[n] == 2 && p_held[n] -> unbroken[n] = 1 }
#ifdef DROP_R4_WAIT
    :: d_step { role[n] == PRIMARY && unbroken[n] && holds[n] -> go_alone(n) }
#else
    :: d_step { role[n] == PRIMARY && unbroken[n] && holds[n] && silence[n] == 0 -> go_alone(n) }
#endif
    :: d_step { role[n] == PRIMARY && p_stage[n] == 2 && p_other[n] -> go_alone(n) }

    /* R5: pairing. */
    :: d_step { server[n] == FREE && role[n] == SOLE && role[o] == STANDBY && term[o] == term[n] ->
                server[n] = WAITS; named[n] = 1 }
#ifdef DROP_R5_BARRIER
    :: d_step { server[n] == WAITS && role[n] == SOLE && named[n] -> level[n] = 1 }
#else
    :: d_step { server[n] == WAITS && role[n] == SOLE && STREAMS -> has[o] = has[n]; level[n] = 1 }
#endif
    :: d_step { level[n] -> role[n] = PRIMARY; partner[n] = 1; level[n] = 0;
#ifndef DROP_R8_FRESH
                forget_answers(n)
#endif
       }

    /* R6: a copy follows a primary of a later term, and a new card only a sole one. */
    :: d_step { server[n] == OFF && term[o] > term[n] &&
#ifdef DROP_R6_NEW_CARD
                IS_PRIMARY(o) ->
#else
                (role[n] == NONE -> role[o] == SOLE : IS_PRIMARY(o)) ->
#endif
                assert(role[n] != SOLE);
                forget(n); role[n] = STANDBY; partner[n] = 0; term[n] = term[o]; new_copy(n) }

    /* R7: each run of a standby is a new copy, since its hook may replace the folder. */
    :: d_step { server[n] == OFF && ANSWERS(n) && IS_PRIMARY(o) && term[o] == term[n] && server[o] != OFF ->
                assert(has[o] || !has[n]); has[n] = 0; server[n] = FOLLOWS;
#ifndef DROP_R7_RIGHT
                forget(n);
#endif
#ifndef DROP_R7_COPY_ID
                new_copy(n)
#endif
       }
    :: d_step { server[n] == OFF && ANSWERS(n) -> forget(n); new_copy(n) }
    od
}

init
{
    d_step { role[0] = SOLE; has[0] = 1; term[0] = 1; role[1] = NONE }
    atomic { run node(0); run node(1) }
end: do
    :: d_step { less(silence[0]); less(silence[1]); less(s_left[0]); less(s_left[1]);
#ifndef DROP_R2_EXPIRY
                less(right[0]); less(right[1])
#endif
       }
    od
}
