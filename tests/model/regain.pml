/* A holder regains its lease after a stall (rule 19 of docs/design/leases.md). Two voters hear nothing of each
 * other; the gateway names the last writer, a write arrives up to D ticks late, and the gateway may forget. What
 * voters.pml says of time and steps holds here too: an agent is stopped by taking no step.
 *
 * A read carries a lease for `length` ticks, which is 1 or LONG and may grow (lengths.pml). F = 1. */
#ifndef D
#define D 1
#endif
#ifndef LONG
#define LONG 6
#endif
#define F 1
#define FULL (LONG + F)
#define PEER(x) (1 - (x))
#define MAX(a, b) ((a) > (b) -> (a) : (b))
#define MIN(a, b) ((a) < (b) -> (a) : (b))

byte length[2];
byte untold[2];          /* ticks until a length that has grown counts */
byte lease[2], fence[2]; /* ticks left */
byte names, writing[2];  /* the register: 1 + node; 1 + age of a write on its way */
byte age[2];             /* ticks since the last read that carried its lease, at most FULL */
byte wait[2];            /* a challenge: 1 + ticks until it may read */

#define READ(x) (untold[x] > 0 -> 1 : length[x])

/* Node 1 waits as briefly as rule 18 ever allows; node 0 does not know the length of node 1. */
#define RULE_18(x) (x == 0 -> FULL : MAX(length[0], length[1]) + F)
#ifdef DROP_RULE_19_SPAN /* its own length, however long it was away */
#define RULE_19(x) (age[x] < FULL -> length[x] + F : FULL)
#else
#define RULE_19(x) MAX(age[x] + D, length[x] + F)
#endif
#ifdef DROP_RULE_19_READ
#define NAMED(x) (names == (x) + 1 || age[x] < FULL)
#else
#define NAMED(x) (names == (x) + 1)
#endif

inline challenge(x) { wait[x] = 1 + D + MIN(RULE_18(x), RULE_19(x)) }

inline extend(x) {
  lease[x] = MAX(lease[x], READ(x));
  fence[x] = lease[x] + F;
  age[x] = 0;
  wait[x] = 0;
  assert(!(fence[0] > 0 && fence[1] > 0))
}

/* The end of the fence counts as a write: until then the kernel may have sent one. */
inline run_down(x) {
  if :: untold[x] > 0 -> untold[x]-- :: else fi;
  if :: lease[x] > 0 -> lease[x]-- :: else fi;
  if :: age[x] < FULL -> age[x]++ :: else fi;
  if :: wait[x] > 1 -> wait[x]-- :: else fi;
  if :: fence[x] > 0 -> fence[x]--; if :: fence[x] == 0 -> challenge(x) :: else fi :: else fi;
  if :: writing[x] > 0 && writing[x] <= D -> writing[x]++ :: else writing[x] = 0 fi
}

#ifdef DROP_RULE_19_LATE /* a write that was held up by the stall is not noticed */
#define WROTE(x) if :: wait[x] == 0 -> challenge(x) :: else fi
#else
#define WROTE(x) challenge(x)
#endif

#define NODE(x) \
  :: d_step { fence[x] == 0 -> writing[x] = 1; WROTE(x); printf("n%d writes with its fence closed\n", x) } \
  :: d_step { fence[x] > 0 -> writing[x] = 1; printf("n%d answers the gateway, or defends\n", x) } \
  :: d_step { writing[x] > 0 -> names = x + 1; printf("the gateway names n%d\n", x) } \
  :: d_step { lease[x] > 0 && names == x + 1 -> extend(x); printf("n%d reads itself, goes on\n", x) } \
  :: d_step { wait[x] == 1 && NAMED(x) -> extend(x); printf("n%d has waited, reads itself, holds\n", x) }

active proctype world() {
  d_step { length[0] = 1; age[0] = FULL; age[1] = FULL }
  if :: length[1] = 1 :: length[1] = LONG / 2 :: length[1] = LONG fi;
  do
  :: d_step { run_down(0); run_down(1); printf("-- tick: fences %d %d, waits %d %d\n", fence[0], fence[1], wait[0], wait[1]) }
  NODE(0) NODE(1)
  :: d_step { lease[1] > 0 && length[1] == 1 -> length[1] = LONG; untold[1] = 2 * LONG; printf("n1 asks for more from now on\n") }
  :: d_step { names > 0 -> names = 0; printf("the gateway forgets\n") }
  od
}
