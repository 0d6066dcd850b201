/* A set of two voters, {0,1}, grows to {0,1,2} (rule 20 of docs/design/leases.md). Any frame may be lost, and nodes
 * adopt the new set at any time. The router's register serves one node at a time (G6), so it is modelled as a vote, R.
 * Agents restart, and node 1 may be revoked, after which it is switched off (G5) and the set becomes {0,2}.
 * With -DWITNESS node 2 only votes. What voters.pml says of time and steps holds here too. */
#define P 2
#define B P
#define R 3
#define OLD 0
#define JOINT 1
#define NEW 2

byte to[4], until[4]; /* the votes; rule 8 keeps them across a restart */
byte fence[3];        /* ticks left in the kernel */
byte stage[3];        /* on the disk */
byte settling;        /* ticks until B has passed since both former voters have adopted the set */
bit revoked;
byte shrinking;       /* ticks, plus one, until rule 11 lets the set {0,2} follow; 0: nobody is revoked */

#define ON(n) (n != 1 || !revoked)
#define FREE(v, c) (ON(v) && (to[v] == 0 || to[v] == (c) + 1))
#define VOTES(v, c) (stage[v] != OLD && FREE(v, c))

inline vote(v, c) { to[v] = c + 1; until[v] = P }
inline extend(c) { fence[c] = P; assert((fence[0] > 0) + (fence[1] > 0) + (fence[2] > 0) == 1) }
inline down(x) { if :: x > 0 -> x-- :: else fi }
inline vote_down(v) { down(until[v]); if :: until[v] == 0 -> to[v] = 0 :: else fi }

#ifdef DROP_RULE_20_JOINT
#define FIRST NEW
#else
#define FIRST JOINT
#endif
#ifdef DROP_RULE_20_WAIT
#define SETTLED true
#else
#define SETTLED (settling == 0)
#endif
#ifdef DROP_RULE_20_MAJORITY
#define THIRD(c) true
#define THIRD_VOTES(c) skip
#else
#define THIRD(c) VOTES(2, c)
#define THIRD_VOTES(c) vote(2, c)
#endif
#ifdef DROP_RULE_20_STORE
#define RESTARTED NEW
#else
#define RESTARTED JOINT
#endif
#ifdef DROP_RULE_20_SWITCH_OFF
#undef ON
#define ON(n) true
#endif
#ifdef WITNESS
#define ASKS(c) (c != 2 && ON(c))
#else
#define ASKS(c) ON(c)
#endif
#ifdef REACH /* "fails" on purpose: a former voter holds the lease in the joint stage without the other */
#define REACHED assert(false)
#else
#define REACHED skip
#endif

#define MAJORITY(c, v, w) \
  :: d_step { ASKS(c) && (stage[c] == NEW || (stage[c] == JOINT && w == 1)) && VOTES(v, c) && VOTES(w, c) -> \
              vote(v, c); vote(w, c); printf("n%d holds by v%d and v%d\n", c, v, w); extend(c) }
#define NODE(c) MAJORITY(c, 0, 1) MAJORITY(c, 0, 2) MAJORITY(c, 1, 2) \
  :: d_step { ON(c) && stage[c] == OLD && (c == 0 || stage[0] != OLD) -> stage[c] = FIRST; \
              if :: c != 2 -> settling = B :: else fi; printf("n%d adopts the set of three\n", c) } \
  :: d_step { stage[c] == JOINT && stage[0] != OLD && stage[1] != OLD && SETTLED -> stage[c] = NEW; \
              printf("n%d leaves the joint stage\n", c) } \
  :: d_step { stage[c] == JOINT -> stage[c] = RESTARTED; printf("n%d restarts\n", c) }
#define FORMER(c) \
  :: d_step { stage[0] == OLD && stage[1] == OLD && FREE(0, c) && FREE(1, c) -> vote(0, c); vote(1, c); \
              printf("n%d holds by the two\n", c); extend(c) } \
  :: d_step { stage[c] == OLD && FREE(c, c) && FREE(R, c) -> vote(c, c); vote(R, c); \
              printf("n%d holds by the router\n", c); extend(c) } \
  :: d_step { stage[c] == JOINT && FREE(c, c) && FREE(R, c) && THIRD(c) -> vote(c, c); vote(R, c); THIRD_VOTES(c); \
              printf("n%d holds by the router and v2\n", c); extend(c); REACHED }

active proctype world() {
  do
  :: d_step { vote_down(0); vote_down(1); vote_down(2); vote_down(R); down(fence[0]); down(fence[1]); down(fence[2]);
              down(settling); if :: shrinking > 1 -> shrinking-- :: else fi; printf("-- tick\n") }
  :: d_step { !revoked && stage[0] != OLD -> revoked = 1; shrinking = B + 1; printf("n1 is revoked\n") }
  :: d_step { shrinking == 1 && stage[2] != OLD -> stage[0] = NEW; stage[2] = NEW; printf("the set becomes {0,2}\n") }
  NODE(0) NODE(1) NODE(2) FORMER(0) FORMER(1)
  od
}
