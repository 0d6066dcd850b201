/* Decides whether the requests of a new version fail clearly more often than the old version's did.
 * Pure. docs/design/updates.md has the rules. */
#ifndef COVEY_CORE_WORK_COMPARE_H
#define COVEY_CORE_WORK_COMPARE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define COMPARE_BASELINE 100 /* answers of the old version that are remembered */
#define COMPARE_FAILED 10    /* fewer failures than this prove nothing */
#define COMPARE_ENOUGH 20    /* so many answers end the comparison if they are no worse, */
#define COMPARE_PLENTY 500   /* and so many in any case */
#define COMPARE_BYTES 20     /* of one comparison in the record "requests" */

struct answers { /* those that blame the client, such as 404 and 501, are in neither count */
    uint32_t good, failed;
};

struct compare_counts {  /* of one workload, at one reverse proxy or at all of them */
    struct answers old;  /* the latest answers of the old version */
    uint32_t old_rate;   /* its good answers in 1,000 seconds, at the pace of the last moments */
    struct answers next; /* the answers since then */
};

enum compare_verdict { COMPARE_OPEN, COMPARE_NO_WORSE, COMPARE_WORSE };

/* Adds the answers that the old version has given in the last @ms to @c. */
void compare_add_old(struct compare_counts *c, struct answers reading, int64_t ms);

/* The next version has become good: its answers so far are the old ones from now on. */
void compare_promote(struct compare_counts *c);

/* @ms is the time in which c->next was counted. */
enum compare_verdict compare_versions(const struct compare_counts *c, int64_t ms);

unsigned compare_percent(struct answers answers); /* that have failed; 0 without any */

/* Writes COMPARE_BYTES. @key identifies the workload and its new version. */
void compare_encode(const struct compare_counts *c, uint32_t key, uint8_t *out);

/* Adds the comparison with @key in a record value to @sum. False: it has none. Any input is safe.
 */
bool compare_decode(const uint8_t *value, size_t size, uint32_t key, struct compare_counts *sum);

#endif
