/* Pushes of own changes, and adverts of what other nodes may have missed.
 *
 * An author sends each change to every peer itself, so a record crosses the network once for each
 * reader. In a small cluster the peers acknowledge it. In a large one they do not, and pushes are
 * paced, so that changes in quick succession share a datagram. */
#include "proto/record/table.h"

#define REPEAT_MS 200      /* until own changes are told again to peers that did not acknowledge, */
#define REPEAT_MAX_MS 3500 /* then after intervals that grow by half, up to this one */
#define PACE_NODE_MS 10    /* between two pushes, for each node */
#define PACE_MAX_MS 2500
#define BATCH_MS 2    /* between the batches of a paced push, so that socket buffers drain */
#define ADVERT_MS 100 /* between rounds of an advert */
#define ADVERT_ROUNDS_LOSSY 4
#define ADVERT_FANOUT 3
#define LOSSY_PCT 8 /* of round trips: several peers are likely to miss each push */
#define GAP_MS 200  /* between requests for a gap in one author's records */

int64_t records_pace_ms(const struct records *r)
{
    int64_t ms = (int64_t)r->count * PACE_NODE_MS;

    if (r->count <= RECORDS_EAGER_MAX)
        return 0;
    return ms < PACE_MAX_MS ? ms : PACE_MAX_MS;
}

/* ---- adverts ---- */

/* An advert is a digest of one author. Whichever side is behind then gets a delta. */
static void add_advert(struct records *r, node_id author, uint8_t rounds)
{
    struct advert *slot = &r->adverts[0];

    for (size_t i = 0; i < ADVERTS_MAX && !node_id_equal(slot->author, author); i++)
        if (node_id_equal(r->adverts[i].author, author) || r->adverts[i].rounds < slot->rounds)
            slot = &r->adverts[i];
    *slot = (struct advert){.author = author, .rounds = rounds};
    if (mono_is_never(r->advert_next))
        r->advert_next = r->now;
}

void push_received(struct records *r, struct author *peer, struct author *a,
                   const struct msg_delta *d, uint64_t before)
{
    bool gap = peer != NULL && a->version < d->from;

    if (records_pace_ms(r) == 0) {
        if (peer != NULL && a == peer && d->to > 0 && sync_room(r, 1))
            sync_send_version(r, a->id, a->id, false); /* the acknowledgement */
        else if (gap)
            sync_request(r, peer, true);
        return;
    }
    if (gap && mono_reached(r->now, a->gap_next) && sync_room(r, 1)) {
        a->gap_next = mono_add(r->now, GAP_MS);
        sync_send_version(r, peer->id, a->id, true);
    }
    /* What a node learns while it catches up is no news to the others. */
    if (a->version == before || !r->agreed)
        return;
    /* The author's push may not have reached others either: it was lost, or the author does not
     * know all members yet. */
    if (r->loss_pct >= LOSSY_PCT)
        add_advert(r, a->id, ADVERT_ROUNDS_LOSSY);
    else if (a != peer || before == 0)
        add_advert(r, a->id, 1);
}

static size_t pick_peers(struct records *r, size_t max, struct author **picked)
{
    size_t start = rng_index(&r->rng, r->count);
    size_t n = 0;

    for (size_t tries = 0; tries < 8 * max && n < max; tries++) {
        struct author *a = r->authors[rng_below(&r->rng, r->count)];
        bool usable = a->up;
        for (size_t k = 0; k < n; k++)
            usable = usable && picked[k] != a;
        if (usable)
            picked[n++] = a;
    }
    for (size_t i = 0; i < r->count && n == 0; i++)
        if (r->authors[(start + i) % r->count]->up)
            picked[n++] = r->authors[(start + i) % r->count];
    return n;
}

static void send_adverts(struct records *r)
{
    struct author *to[ADVERT_FANOUT];
    bool left = false;

    if (!mono_reached(r->now, r->advert_next))
        return;
    for (size_t i = 0; i < ADVERTS_MAX; i++) {
        struct advert *advert = &r->adverts[i];
        if (advert->rounds > 0 && table_author(r, advert->author) == NULL)
            advert->rounds = 0; /* it was revoked */
        if (advert->rounds > 0 && sync_room(r, ADVERT_FANOUT)) {
            size_t n = pick_peers(r, ADVERT_FANOUT, to);
            for (size_t k = 0; k < n; k++)
                sync_send_version(r, to[k]->id, advert->author, true);
            advert->rounds--;
        }
        left = left || advert->rounds > 0;
    }
    r->advert_next = left ? mono_add(r->now, ADVERT_MS) : MONO_NEVER;
}

/* ---- own changes ---- */

static void repeat_push(struct records *r)
{
    bool missing = false;

    if (!mono_reached(r->now, r->repeat_at))
        return;
    for (size_t i = 0; i < r->count && records_pace_ms(r) == 0; i++) {
        const struct author *peer = r->authors[i];
        if (!peer->up || peer->acked >= r->self->version)
            continue;
        sync_job(r, peer->id, r->config.self, peer->acked);
        missing = true;
    }
    r->repeat_ms += r->repeat_ms / 2;
    r->repeat_at =
        missing && r->repeat_ms <= REPEAT_MAX_MS ? mono_add(r->now, r->repeat_ms) : MONO_NEVER;
}

static void begin_push(struct records *r)
{
    for (size_t i = 0; i < r->count; i++)
        if (r->authors[i]->told < r->pushed)
            r->authors[i]->told = r->pushed;
    r->pushed = r->self->version;
    r->push_next = mono_add(r->now, records_pace_ms(r));
    r->batch_next = r->now;
    r->repeat_ms = REPEAT_MS;
    r->repeat_at = records_pace_ms(r) == 0 ? mono_add(r->now, REPEAT_MS) : MONO_NEVER;
}

static void send_batch(struct records *r)
{
    for (size_t i = 0; i < r->count; i++) {
        struct author *peer = r->authors[i];
        while (peer->up && peer->told < r->pushed) {
            if (!sync_room(r, 1)) {
                r->batch_next = mono_add(r->now, records_pace_ms(r) > 0 ? BATCH_MS : 0);
                return;
            }
            peer->told = sync_send_delta(r, peer->id, r->self, peer->told);
        }
    }
    r->batch_next = MONO_NEVER;
}

static mono_t next_push(const struct records *r)
{
    if (!mono_is_never(r->batch_next))
        return r->batch_next;
    return r->pushed < r->self->version ? mono_max(r->push_next, r->now) : MONO_NEVER;
}

void push_tick(struct records *r)
{
    if (mono_reached(r->now, next_push(r))) {
        if (mono_is_never(r->batch_next))
            begin_push(r);
        send_batch(r);
    }
    repeat_push(r);
    send_adverts(r);
}

mono_t push_deadline(const struct records *r)
{
    return mono_min(next_push(r), mono_min(r->repeat_at, r->advert_next));
}
