/* A set of three voters, {0,1,2}, shrinks to {0,1} because node 2 is revoked and switched off (G5). Any frame may be
 * lost, nodes adopt the new set at any time, and agents restart. The router was tested while there were three voters, so
 * its register is a vote, R, as in growth.pml. With -DWITNESS node 2 only votes. */
#define P 2
#define B P
#define R 3

byte to[4], until[4]; /* the votes; rule 8 keeps them across a restart */
byte fence[3];        /* ticks left in the kernel */
bit adopted[3];       /* on the disk: the set of two */
byte waiting[2];      /* ticks until rule 15 allows a solo lease */
bit revoked;

#ifdef DROP_G5_SWITCH_OFF
#define ON(n) true
#else
#define ON(n) (n != 2 || !revoked)
#endif
#ifdef DROP_RULE_15_NEW_SET
#define AFTER_ADOPTION 0
#else
#define AFTER_ADOPTION B
#endif
#ifdef DROP_RULE_15_RESTART
#define AFTER_RESTART 0
#else
#define AFTER_RESTART B /* without the state file; with it a restart changes nothing here */
#endif
#ifdef DROP_RULE_18_TESTED /* the router answers the probes of both */
#define ROUTER(c) true
#else
#define ROUTER(c) FREE(R, c)
#endif
#ifdef WITNESS
#define ASKS(c) (c != 2)
#else
#define ASKS(c) ON(c)
#endif
#ifdef REACH /* "fails" on purpose: a node holds the lease while the other has not heard of the new set */
#define REACHED(c) assert(adopted[1 - c])
#else
#define REACHED(c) skip
#endif

#define FREE(v, c) (ON(v) && (to[v] == 0 || to[v] == (c) + 1))
#define VOTES(v, c) (adopted[v] == adopted[c] && FREE(v, c))

inline vote(v, c) { to[v] = c + 1; until[v] = P }
inline extend(c) { fence[c] = P; assert((fence[0] > 0) + (fence[1] > 0) + (fence[2] > 0) == 1) }
inline down(x) { if :: x > 0 -> x-- :: else fi }
inline vote_down(v) { down(until[v]); if :: until[v] == 0 -> to[v] = 0 :: else fi }

#define MAJORITY(c, v, w) \
  :: d_step { ASKS(c) && VOTES(v, c) && VOTES(w, c) -> vote(v, c); vote(w, c); \
              printf("n%d holds by v%d and v%d\n", c, v, w); extend(c) }
#define NODE(c) MAJORITY(c, 0, 1) MAJORITY(c, 0, 2) MAJORITY(c, 1, 2)
#define REMAINING(c) \
  :: d_step { revoked && !adopted[c] -> adopted[c] = 1; waiting[c] = AFTER_ADOPTION; \
              printf("n%d adopts the set of two\n", c) } \
  :: d_step { adopted[c] -> waiting[c] = AFTER_RESTART; printf("n%d restarts\n", c) } \
  :: d_step { adopted[c] && waiting[c] == 0 && FREE(c, c) && ROUTER(c) -> vote(c, c); vote(R, c); \
              printf("n%d holds by the router\n", c); extend(c); REACHED(c) }

active proctype world() {
  do
  :: d_step { vote_down(0); vote_down(1); vote_down(2); vote_down(R); down(fence[0]); down(fence[1]); down(fence[2]);
              down(waiting[0]); down(waiting[1]); printf("-- tick\n") }
  :: d_step { !revoked -> revoked = 1; printf("n2 is revoked\n") }
  NODE(0) NODE(1) NODE(2) REMAINING(0) REMAINING(1)
  od
}
