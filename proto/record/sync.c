/* Anti-entropy: peers whose tables differ exchange digests, and then the deltas that each lacks. */
#include <assert.h>
#include <string.h>

#include "proto/base/backoff.h"
#include "proto/record/table.h"

#define DIGEST_DELAY_MS 20 /* a difference may end by itself: pushes are under way */
#define DIGEST_SPREAD_MS 100
#define DIGEST_NEXT_MS 20 /* between digests of one exchange */
#define BACKOFF_MIN_MS 500
#define BACKOFF_MAX_MS 30000
#define JOB_MS 20 /* between batches of deltas */
#define JOBS_PER_BATCH 4
/* A peer that waits too long for its deltas asks another one too. */
#define JOBS_PER_BATCH_LARGE 12
#define BUSY_PACES 8   /* between exchanges while the table keeps changing */
#define JOINING_MS 200 /* after the last new author, until a joining node asks another peer */

bool sync_room(const struct records *r, size_t sends)
{
    return r->out->send_count + sends <= RECORDS_SENDS_MAX;
}

static struct msg *send_to(struct records *r, node_id to)
{
    struct records_send *s = &r->out->sends[r->out->send_count];

    assert(sync_room(r, 1));
    r->out->send_count++;
    s->to = to;
    return &s->msg;
}

uint64_t sync_send_delta(struct records *r, node_id to, const struct author *a, uint64_t from)
{
    struct msg *msg;

    if (a->version <= from)
        return from;
    msg = send_to(r, to);
    delta_fill(a, from, msg);
    if (a == r->self)
        table_sign(r, &msg->delta);
    return msg->delta.to;
}

static void send_head(struct records *r, node_id to, const struct author *a)
{
    struct msg *msg = send_to(r, to);

    if (!delta_head(a, msg))
        r->out->send_count--;
    else if (a == r->self)
        table_sign(r, &msg->delta);
}

/* Jobs */

/* Deltas of @author from @from on, or its head, shall go to @peer. A full queue forgets: the next
 * exchange of digests finds it. */
void sync_job(struct records *r, node_id peer, node_id author, uint64_t from)
{
    if (r->job_count == 0)
        r->job_next = r->now;
    for (size_t i = 0; i < r->job_count; i++) {
        struct job *j = &r->jobs[i];
        if (node_id_equal(j->peer, peer) && node_id_equal(j->author, author)) {
            if (from < j->from)
                j->from = from;
            return;
        }
    }
    if (r->job_count < JOBS_MAX)
        r->jobs[r->job_count++] = (struct job){.peer = peer, .author = author, .from = from};
}

static void jobs_tick(struct records *r)
{
    size_t batch = records_pace_ms(r) > 0 ? JOBS_PER_BATCH_LARGE : JOBS_PER_BATCH;
    size_t done = 0;

    if (r->job_count == 0 || !mono_reached(r->now, r->job_next) || !sync_room(r, batch))
        return;
    for (size_t n = 0; n < batch && done < r->job_count; n++) {
        struct job *j = &r->jobs[done];
        const struct author *a = table_author(r, j->author);
        if (a != NULL && j->from == HEAD_ONLY)
            send_head(r, j->peer, a);
        else if (a != NULL)
            j->from = sync_send_delta(r, j->peer, a, j->from);
        if (a == NULL || j->from >= a->version)
            done++;
    }
    r->job_count -= done;
    memmove(r->jobs, &r->jobs[done], r->job_count * sizeof *r->jobs);
    r->job_next = mono_add(r->now, JOB_MS);
}

/* Digests */

static struct sync *sync_of(struct records *r, node_id peer)
{
    for (size_t i = 0; i < SYNCS_MAX; i++)
        if (node_id_equal(r->syncs[i].peer, peer))
            return &r->syncs[i];
    return NULL;
}

/* Digests shall be exchanged with @peer soon. Too many at once are forgotten: its next probe shows
 * the difference again. */
void sync_request(struct records *r, struct author *peer, bool forced)
{
    struct sync *s = sync_of(r, peer->id);
    int64_t delay = rng_range(&r->rng, DIGEST_DELAY_MS, DIGEST_DELAY_MS + DIGEST_SPREAD_MS);

    if (s != NULL) {
        s->forced = s->forced || forced;
        return;
    }
    s = sync_of(r, NODE_NONE);
    if (s == NULL)
        return;
    *s = (struct sync){.peer = peer->id, .at = mono_add(r->now, delay), .forced = forced};
}

/* A joining node cannot tell the size of its cluster until it has learned of all authors. */
static bool is_joining(const struct records *r)
{
    return !r->agreed && mono_before(r->now, r->joining_until);
}

void sync_introduced(struct records *r)
{
    r->joining_until = mono_add(r->now, JOINING_MS);
}

/* Many peers that were asked at once would all send the same records. */
static bool choose_source(struct records *r, node_id peer)
{
    int64_t pace = records_pace_ms(r);

    if (is_joining(r) ||
        (pace > 0 && !node_id_equal(r->source, peer) && !mono_reached(r->now, r->source_until)))
        return false;
    r->source = peer;
    r->source_until = mono_add(r->now, pace);
    r->sync_due = mono_add(r->now, BUSY_PACES * pace);
    return true;
}

void sync_changed(struct records *r, node_id sender, bool first)
{
    r->changed = r->now;
    if (!first || !node_id_equal(sender, r->source))
        return;
    r->source_until = mono_add(r->now, records_pace_ms(r));
    r->sync_due = r->now; /* this node is catching up */
}

/* While records change, roots differ because pushes are under way, and digests of a large cluster
 * are long. */
static bool is_busy(const struct records *r)
{
    return !mono_reached(r->now, r->sync_due) &&
           (mono_diff(r->now, r->changed) < records_pace_ms(r) || r->pushed < r->self->version);
}

/* Exchanges that bring nothing are repeated ever less often, until one of the tables changes. */
void sync_root_seen(struct records *r, struct author *peer, uint64_t root)
{
    int64_t wait = peer->backoff_ms;

    peer->seen_root = root;
    if (root == r->root) {
        peer->agreed = r->agreed = true;
        peer->backoff_ms = 0;
        /* That is as good as an exchange, so the first pushes after a quiet time cause none. */
        r->sync_due = mono_add(r->now, BUSY_PACES * records_pace_ms(r));
        return;
    }
    if (wait < BACKOFF_MIN_MS || peer->synced_root != hash64_mix(root, r->root))
        wait = BACKOFF_MIN_MS;
    if ((peer->synced.ms == 0 || mono_diff(r->now, peer->synced) >= wait) && !is_busy(r) &&
        choose_source(r, peer->id))
        sync_request(r, peer, false);
}

static void mark_synced(struct records *r, struct author *peer)
{
    uint64_t roots = hash64_mix(peer->seen_root, r->root);
    int64_t last = peer->synced_root == roots ? peer->backoff_ms : 0;

    peer->synced = r->now;
    peer->synced_root = roots;
    peer->backoff_ms = (uint16_t)backoff_next(last, BACKOFF_MIN_MS, BACKOFF_MAX_MS);
}

/* Sends one digest of the authors from @first on, at most up to @last. Returns the author where the
 * next digest starts, NODE_NONE when @last is reached. */
static node_id send_digest(struct records *r, node_id to, node_id first, node_id last, bool reply)
{
    struct msg *msg = send_to(r, to);
    struct msg_digest *d = &msg->digest;
    size_t at = table_lower_bound(r, first);

    msg->type = MSG_DIGEST;
    d->reply = reply;
    d->first = first;
    d->last = last;
    d->count = 0;
    for (; at < r->count && r->authors[at]->id.v <= last.v; at++) {
        if (d->count == MSG_DIGEST_MAX) {
            d->last = (node_id){r->authors[at]->id.v - 1};
            return r->authors[at]->id;
        }
        d->entries[d->count++] = (struct msg_digest_entry){.author = r->authors[at]->id,
                                                           .version = r->authors[at]->version};
    }
    return NODE_NONE;
}

void sync_send_version(struct records *r, node_id to, node_id author, bool reply)
{
    send_digest(r, to, author, author, reply);
}

static void syncs_tick(struct records *r)
{
    for (size_t i = 0; i < SYNCS_MAX; i++) {
        struct sync *s = &r->syncs[i];
        struct author *peer;
        bool started = !node_id_none(s->next);
        if (node_id_none(s->peer) || !mono_reached(r->now, s->at) || !sync_room(r, 1))
            continue;
        peer = table_author(r, s->peer);
        if (peer == NULL ||
            (!started && (is_joining(r) || (!s->forced && peer->seen_root == r->root)))) {
            *s = (struct sync){0};
            continue;
        }
        if (!started) {
            mark_synced(r, peer);
            s->next = (node_id){1};
        }
        s->next = send_digest(r, s->peer, s->next, (node_id){UINT64_MAX}, true);
        s->at = mono_add(r->now, DIGEST_NEXT_MS);
        if (node_id_none(s->next))
            *s = (struct sync){0};
    }
}

/* Whether the next paced push brings all own records that @peer, which has @version, lacks. If it
 * got them sooner, it would spread them as records that the others have missed. */
static bool awaits_push(const struct records *r, const struct author *peer, uint64_t version)
{
    return records_pace_ms(r) > 0 && peer->up && version >= r->pushed;
}

/* The peer's digest: it gets what it lacks, and our digest when it has something for us. */
void sync_digest(struct records *r, struct author *peer, const struct msg_digest *d)
{
    struct sync *own = sync_of(r, peer->id);
    size_t at = table_lower_bound(r, d->first);
    size_t i = 0;
    bool behind = false;
    bool single = node_id_equal(d->first, d->last);
    bool acknowledges = single && !d->reply;

    if (d->reply && !single && own != NULL && node_id_none(own->next)) {
        mark_synced(r, peer); /* its exchange serves ours too */
        *own = (struct sync){0};
    }
    while (i < d->count || (at < r->count && r->authors[at]->id.v <= d->last.v)) {
        const struct author *a = at < r->count ? r->authors[at] : NULL;
        const struct msg_digest_entry *theirs = i < d->count ? &d->entries[i] : NULL;
        if (a != NULL && a->id.v > d->last.v)
            a = NULL;
        if (theirs == NULL || (a != NULL && a->id.v < theirs->author.v)) {
            sync_job(r, peer->id, a->id, 0);
            at++;
        } else if (a == NULL || theirs->author.v < a->id.v) {
            behind = behind || theirs->version > 0;
            i++;
        } else {
            bool is_on_its_way =
                a == r->self && (acknowledges || awaits_push(r, peer, theirs->version));

            if (a == r->self)
                peer->acked = theirs->version;
            if (a->version > theirs->version && !is_on_its_way)
                sync_job(r, peer->id, a->id, theirs->version);
            behind = behind || theirs->version > a->version;
            at++;
            i++;
        }
    }
    if (!d->reply || !behind || !(single || choose_source(r, peer->id)))
        return;
    for (node_id next = d->first; !node_id_none(next) && sync_room(r, 1);)
        next = send_digest(r, peer->id, next, d->last, false);
}

void sync_forget(struct records *r, node_id id)
{
    size_t n = 0;

    for (size_t i = 0; i < r->job_count; i++)
        if (!node_id_equal(r->jobs[i].peer, id) && !node_id_equal(r->jobs[i].author, id))
            r->jobs[n++] = r->jobs[i];
    r->job_count = n;
    for (size_t i = 0; i < SYNCS_MAX; i++)
        if (node_id_equal(r->syncs[i].peer, id))
            r->syncs[i] = (struct sync){0};
}

void sync_tick(struct records *r)
{
    syncs_tick(r);
    jobs_tick(r);
}

mono_t sync_deadline(const struct records *r)
{
    mono_t t = r->job_count > 0 ? r->job_next : MONO_NEVER;

    for (size_t i = 0; i < SYNCS_MAX; i++)
        if (!node_id_none(r->syncs[i].peer))
            t = mono_min(t, r->syncs[i].at);
    return t;
}
