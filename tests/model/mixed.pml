/* The growth of growth.pml beside release 0.2 (rule 21 of docs/design/last-pi.md). Node 0 decides on the sets and node 2
 * is the new voter. Each node begins with either release, and an old one may be upgraded at any time. An old node has no
 * joint stage: for B after it has adopted the set it begins no lease without both former voters, and then any two votes
 * do. Nodes 0 and 2 are not both old, unless -DBOTH_OLD is given. With -DWITNESS node 2 only votes. */
#define P 2
#define B P
#define R 3
#define TWO 0
#define UNAWARE 1 /* an old node has adopted the set of three; an upgrade does not change that */
#define JOINT 2
#define THREE 3

byte to[4], until[4]; /* the votes, and the router's register */
byte fence[3];        /* ticks left in the kernel */
byte stage[3];        /* on the disk */
bit old[3];
byte careful[3];      /* ticks until B has passed since an old node adopted the set */
bit incumbent[3];     /* it held the lease then, and may go on with any two votes */
byte settling;        /* ticks until B has passed since both former voters have adopted the set */

#if defined(DROP_RULE_21_ANSWER)
#define FOLLOWS(c) true
#elif defined(DROP_RULE_21_RECORD) /* the voter goes by the candidate's version */
#define FOLLOWS(c) (!old[c])
#else
#define FOLLOWS(c) (stage[c] != UNAWARE)
#endif
#ifdef DROP_RULE_21_WAIT /* the voter answers as soon as both former voters have adopted the set */
#define GUARDS(v) (stage[v] == JOINT && stage[1] == TWO)
#else
#define GUARDS(v) (stage[v] == JOINT)
#endif
#ifdef WITNESS
#define ASKS(c) (c != 2)
#else
#define ASKS(c) true
#endif
#ifdef REACH_UPGRADED /* "fails" on purpose: node 0 holds the lease again after an upgrade, although node 1 never answers */
#define REACHED_UPGRADED(c) assert(c != 0 || !upgraded || stage[1] != TWO)
bit upgraded;
#define UPGRADED(c) if :: c == 0 -> upgraded = 1 :: else fi
#else
#define REACHED_UPGRADED(c) skip
#define UPGRADED(c) skip
#endif

#define FREE(v, c) (to[v] == 0 || to[v] == (c) + 1)
#define ANSWERS(v, c) (!GUARDS(v) || FOLLOWS(c) || (v != 2 && c != 2))
#define VOTES(v, c) (stage[v] != TWO && ANSWERS(v, c) && FREE(v, c))
#define ANY_TWO(c) (stage[c] == THREE || (stage[c] == UNAWARE && (careful[c] == 0 || incumbent[c])))

inline vote(v, c) { to[v] = c + 1; until[v] = P }
inline extend(c) { fence[c] = P; assert((fence[0] > 0) + (fence[1] > 0) + (fence[2] > 0) == 1) }
inline down(x) { if :: x > 0 -> x-- :: else fi }
inline vote_down(v) { down(until[v]); if :: until[v] == 0 -> to[v] = 0 :: else fi }

#define MAJORITY(c, v, w) \
  :: d_step { ASKS(c) && stage[c] != TWO && (w == 1 || ANY_TWO(c)) && VOTES(v, c) && VOTES(w, c) -> \
              vote(v, c); vote(w, c); printf("n%d holds by v%d and v%d\n", c, v, w); extend(c) }
#define NODE(c) MAJORITY(c, 0, 1) MAJORITY(c, 0, 2) MAJORITY(c, 1, 2) \
  :: d_step { stage[c] == TWO && (c == 0 || stage[0] != TWO) -> \
              if :: old[c] -> stage[c] = UNAWARE; careful[c] = B; incumbent[c] = (fence[c] > 0) \
                 :: else -> stage[c] = JOINT fi; \
              if :: c != 2 -> settling = B :: else fi; printf("n%d adopts the set of three\n", c) } \
  :: d_step { stage[c] == JOINT && stage[0] != TWO && stage[1] != TWO && settling == 0 -> stage[c] = THREE; \
              printf("n%d leaves the joint stage\n", c) } \
  :: d_step { old[c] -> old[c] = 0; printf("n%d is upgraded\n", c) } \
  :: d_step { !old[c] && stage[c] == UNAWARE -> stage[c] = JOINT; careful[c] = 0; incumbent[c] = 0; UPGRADED(c); \
              printf("n%d enters the joint stage late\n", c) }
#define FORMER(c) \
  :: d_step { stage[0] == TWO && stage[1] == TWO && FREE(0, c) && FREE(1, c) -> vote(0, c); vote(1, c); \
              printf("n%d holds by the two\n", c); extend(c) } \
  :: d_step { stage[c] == TWO && FREE(c, c) && FREE(R, c) -> vote(c, c); vote(R, c); \
              printf("n%d holds by the router\n", c); extend(c) } \
  :: d_step { stage[c] == JOINT && FREE(c, c) && FREE(R, c) && VOTES(2, c) -> vote(c, c); vote(R, c); vote(2, c); \
              printf("n%d holds by the router and v2\n", c); extend(c); REACHED_UPGRADED(c) }

active proctype world() {
  if
  :: old[0] = 1
  :: old[2] = 1
#ifdef BOTH_OLD
  :: old[0] = 1; old[2] = 1
#endif
  :: skip
  fi;
  if :: old[1] = 1 :: skip fi;
  do
  :: d_step { vote_down(0); vote_down(1); vote_down(2); vote_down(R); down(fence[0]); down(fence[1]); down(fence[2]);
              down(careful[0]); down(careful[1]); down(careful[2]); down(settling); printf("-- tick\n") }
  NODE(0) NODE(1) NODE(2) FORMER(0) FORMER(1)
  od
}
