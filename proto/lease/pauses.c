/* Remembers how long each voter was silent although its agent kept running, so that the next such
 * pause costs no lease (docs/design/pauses.md). Safety does not depend on it. */
#include "proto/lease/internal.h"

#define PAUSE_MIN_MS 300 /* beyond two heartbeats; a shorter silence is ordinary loss */
#define PAUSE_MEMORY_MS (INT64_C(2) * 60 * 60 * 1000)
#define PAUSE_SIMILAR 4 /* a pause that is this many times shorter still renews the memory */

static uint32_t recall(const struct pause_memory *memory, mono_t now)
{
    return mono_before(now, memory->until) ? memory->length : 0;
}

static void remember(struct pause_memory *memory, mono_t now, uint32_t length)
{
    uint32_t known = recall(memory, now);

    if (length * PAUSE_SIMILAR < known)
        return;
    memory->length = length > known ? length : known;
    memory->until = mono_add(now, PAUSE_MEMORY_MS);
}

/* Only a datagram tells of a restart, and a renewal is one. So a silence counts from here on. */
void pauses_renewed(struct leases *l, mono_t now, int voter, uint32_t term)
{
    struct pauses *pauses;

    if (voter < 0)
        return;
    pauses = &l->pauses[voter];
    pauses->shortest = 2 * timing_heartbeat(term) + PAUSE_MIN_MS;
    pauses->expected_until = mono_add(now, pauses->shortest);
    if (pauses->pending == 0)
        return;
    remember(&pauses->longest, now, pauses->pending);
    if (pauses->pending < l->term_max)
        remember(&pauses->within_lease, now, pauses->pending);
    pauses->pending = 0;
}

void pauses_expect_nothing(struct leases *l, int voter)
{
    if (voter >= 0)
        l->pauses[voter].expected_until = MONO_ZERO;
}

/* The renewals may end with the lease. That does not explain a silence that has begun before. */
void pauses_given_up(struct leases *l, mono_t now)
{
    for (int i = 0; i < l->set.count; i++)
        if (mono_before(now, l->pauses[i].expected_until))
            pauses_expect_nothing(l, i);
}

void pauses_heard(struct leases *l, mono_t now, int voter)
{
    struct pauses *pauses;
    int64_t silence;
    bool was_expected;

    if (voter < 0)
        return;
    pauses = &l->pauses[voter];
    silence = mono_diff(now, pauses->heard);
    was_expected = mono_before(pauses->heard, pauses->expected_until);
    pauses->heard = now;
    if (was_expected && silence >= pauses->shortest && silence <= LEASE_PAUSE_MAX)
        pauses->pending = (uint32_t)silence;
}

uint32_t pauses_of_majority(const struct leases *l, mono_t now)
{
    unsigned majority = voter_set_majority(&l->set);
    uint32_t best = UINT32_MAX;

    for (int i = 0; i < l->set.count; i++) {
        uint32_t candidate = recall(&l->pauses[i].within_lease, now);
        unsigned answering = 0;

        for (int j = 0; j < l->set.count; j++)
            answering += recall(&l->pauses[j].within_lease, now) <= candidate;
        if (answering >= majority && candidate < best)
            best = candidate;
    }
    return best != UINT32_MAX ? best : 0;
}

uint32_t leases_longest_pause(const struct leases *l, mono_t now, node_id node)
{
    int voter = lease_voter_index(l, node);

    return voter >= 0 ? recall(&l->pauses[voter].longest, now) : 0;
}
