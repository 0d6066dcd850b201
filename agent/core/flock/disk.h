/* Decides when the disk of the state directory is probed, and whether it has failed. Pure.
 * docs/design/cards.md has the rules. */
#ifndef COVEY_CORE_FLOCK_DISK_H
#define COVEY_CORE_FLOCK_DISK_H

#include "proto/base/advice.h"
#include "proto/base/mono.h"

#define DISK_LOOK_MS 1000
#define DISK_READ_LOOKS 5 /* between probes that reach the device */
/* A hang is counted in looks and not in time, so a pause of the agent or the machine is none. */
#define DISK_HANG_LOOKS 13 /* in which a probe waited and the device finished nothing */
#define DISK_BLIND_HANG_LOOKS                                                                      \
    120                        /* the same without counters, when the device may just be busy      \
                                */
#define DISK_SUSPECT_LOOKS 3   /* in which a process waited and the device finished no write */
#define DISK_WRITE_MS 3600000  /* between probes that write: 24 blocks a day */
#define DISK_EARLY_WRITES 4    /* of those may be brought forward */
#define DISK_TRUST_MS 10000    /* a disk is unsteady for so long after its first failure, */
#define DISK_RELAPSE_MS 600000 /* and for so long after its second; this doubles */
#define DISK_RELAPSE_MAX_MS 86400000
#define DISK_FORGET_MS 604800000 /* a week without a failure, after which the next is a first */

enum disk_test { DISK_TEST_NONE, DISK_TEST_OPEN, DISK_TEST_READ, DISK_TEST_WRITE };

struct disk_activity {
    bool is_known;          /* the kernel has counters for the device */
    uint64_t reads, writes; /* requests that it has finished */
    bool has_waiters;       /* some process waits for some disk */
};

struct disk_health { /* all zero at first */
    /* PROBLEM_GENERAL while it is sound; else a failure, or PROBLEM_DISK_UNSTEADY. */
    uint8_t problem;
    enum disk_test running;
    struct disk_activity activity; /* at the last look */
    unsigned looks, stalled_looks, suspect_looks;
    mono_t write_at;
    unsigned failures;
    mono_t trusted_at; /* the end of the last time that it was unsteady */
};

/* Call every DISK_LOOK_MS. Returns the probe to begin, whose end is for disk_take_result. */
enum disk_test disk_look(struct disk_health *disk, mono_t now,
                         const struct disk_activity *activity);

/* @failure: PROBLEM_GENERAL if the probe has passed, or has only found the disk full. */
void disk_take_result(struct disk_health *disk, mono_t now, enum problem_code failure);

/* Describes the disk of the directory @dir. @out is all zero if that is sound. */
void disk_describe(const struct disk_health *disk, const char *dir, struct problem *out);

#endif
