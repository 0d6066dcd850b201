#include "agent/core/work/trial/compare.h"

#include <assert.h>

#include "proto/base/bytes.h"

#define MARGIN 0.10    /* "clearly more often": the share of failures has risen by so much, */
#define Z_SQUARED 12.0 /* and by 3.5 standard errors */
#define CHANCE 0.01    /* or the old version had a run without failures that is this unlikely */
#define OUTAGE 3       /* failures in one reading that can show a change in the old version */
#define RATE_MS 700.0  /* time constant of old_rate */

static double count_all(struct answers a)
{
    return (double)a.good + (double)a.failed;
}

static double failed_share(struct answers a)
{
    return a.failed > 0 ? a.failed / count_all(a) : 0;
}

unsigned compare_percent(struct answers answers)
{
    return (unsigned)(100 * failed_share(answers) + 0.5);
}

/* Whether a version that fails as often as @next would hardly give @count good answers in a row. */
static bool is_unlikely_run(uint32_t count, struct answers next)
{
    double chance = 1;

    for (uint32_t i = 0; i < count && chance > CHANCE; i++)
        chance *= 1 - failed_share(next);
    return chance <= CHANCE;
}

/* The two-proportion z-test with a pooled variance, which is weak if the old answers are few. */
static bool is_clearly_worse(struct answers old, struct answers next)
{
    double before = count_all(old), after = count_all(next);
    double rise = failed_share(next) - failed_share(old);
    double pooled;

    if (before < 1 || rise < MARGIN)
        return false;
    if (old.failed == 0 && is_unlikely_run(old.good, next))
        return true;
    pooled = ((double)old.failed + (double)next.failed) / (before + after);
    return rise * rise >= Z_SQUARED * pooled * (1 - pooled) * (1 / before + 1 / after);
}

static uint32_t to_count(double value)
{
    return value < UINT32_MAX ? (uint32_t)(value + 0.5) : UINT32_MAX;
}

static void remember_answers(struct answers *old, struct answers more)
{
    double good = (double)old->good + more.good, failed = (double)old->failed + more.failed;
    double scale = good + failed > COMPARE_BASELINE ? COMPARE_BASELINE / (good + failed) : 1;

    *old = (struct answers){to_count(good * scale), to_count(failed * scale)};
}

void compare_add_old(struct compare_counts *c, struct answers reading, int64_t ms)
{
    assert(ms >= 0);
    /* If the old version has begun to fail, its earlier answers say nothing about the new one. */
    if (reading.failed >= OUTAGE && is_clearly_worse(c->old, reading))
        c->old = (struct answers){0};
    remember_answers(&c->old, reading);
    c->old_rate = to_count((c->old_rate * RATE_MS + reading.good * 1e6) / (RATE_MS + (double)ms));
}

void compare_promote(struct compare_counts *c)
{
    c->old = (struct answers){0};
    remember_answers(&c->old, c->next);
    c->next = (struct answers){0};
}

/* A client that provokes errors adds failures, but takes no good answers away. A bad version turns
 * good answers into failures; half of the loss that this predicts is enough. */
static bool has_lost_good_answers(const struct compare_counts *c, int64_t ms)
{
    double rise = failed_share(c->next) - failed_share(c->old);

    return c->next.good * 1e6 <= c->old_rate * (1 - rise / 2) * (double)ms;
}

enum compare_verdict compare_versions(const struct compare_counts *c, int64_t ms)
{
    double count = count_all(c->next);

    if (c->old.good == 0) /* nothing is known to have worked */
        return COMPARE_NO_WORSE;
    if (c->next.failed >= COMPARE_FAILED && is_clearly_worse(c->old, c->next) &&
        has_lost_good_answers(c, ms))
        return COMPARE_WORSE;
    if (count >= COMPARE_PLENTY ||
        (count >= COMPARE_ENOUGH && failed_share(c->next) < failed_share(c->old) + MARGIN / 4))
        return COMPARE_NO_WORSE;
    return COMPARE_OPEN;
}

void compare_encode(const struct compare_counts *c, uint32_t key, uint8_t *out)
{
    out = put_uint(out, key, 4);
    out = put_uint(out, c->old.good, 2);
    out = put_uint(out, c->old.failed, 2);
    out = put_uint(out, c->old_rate, 4);
    out = put_uint(out, c->next.good, 4);
    put_uint(out, c->next.failed, 4);
}

bool compare_decode(const uint8_t *value, size_t size, uint32_t key, struct compare_counts *sum)
{
    for (; size >= COMPARE_BYTES; value += COMPARE_BYTES, size -= COMPARE_BYTES) {
        if (get_uint(value, 4) != key)
            continue;
        sum->old.good += (uint32_t)get_uint(value + 4, 2);
        sum->old.failed += (uint32_t)get_uint(value + 6, 2);
        sum->old_rate += (uint32_t)get_uint(value + 8, 4);
        sum->next.good += (uint32_t)get_uint(value + 12, 4);
        sum->next.failed += (uint32_t)get_uint(value + 16, 4);
        return true;
    }
    return false;
}
