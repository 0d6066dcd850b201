/* Exchanges claims through the records. Every node publishes digests in its record "data". One
 * node, the relay, publishes all claims, and the others only those that the relay lacks. So a
 * hundred nodes hold the table once and not a hundred times. */
#include <stdio.h>
#include <string.h>

#include "agent/core/data/data.h"
#include "agent/desired/versions.h"

#define SUMMARY_KEY "data"
#define PAGE_KEY "claims/"
#define COPIES_KEY "copies"
#define PAGE_CLAIMS 16 /* one instance name in so many begins a page */

_Static_assert(NODE_HELD_APPS_MAX <= VALUE_DATA_FLAGS_MAX, "the summary has room for all holds");

/* Witnesses store claims too, but have no folders, so nobody waits for them. */
static bool is_other_worker(const struct peer *peer)
{
    return !peer->self && peer->head.role != VALUE_ROLE_WITNESS;
}

static bool read_summary(const struct data *data, const struct peer *peer, struct value_data *out)
{
    return flock_read(data->flock, peer->id, SUMMARY_KEY, &value_data_codec, out);
}

static uint64_t digest_members(const struct data *data)
{
    uint64_t digest = 0;

    for (size_t i = 0; i < data->flock->peer_count; i++)
        if (data->flock->peers[i].head.role != VALUE_ROLE_WITNESS)
            digest = hash64_mix(digest, data->flock->peers[i].id.v);
    return digest;
}

/* ---- receiving ---- */

/* Merges into @claims those that @author publishes; with NODE_NONE, those of all nodes. */
static void merge_pages(const struct data *data, node_id author, struct claims *claims)
{
    struct records_walk walk = records_walk(data->flock->records, author, PAGE_KEY);

    while (records_next(&walk))
        if (claims_merge_page(claims, walk.record.value, walk.record.value_len) == ERR_NOMEM)
            data->outbox->no_memory = true;
}

/* Decides whether this node has heard enough to trust its table. */
static void check_progress(struct data *data)
{
    int64_t waited = mono_diff(data->core->now, data->core->config.now);
    uint64_t members = digest_members(data);
    bool all_agree = true, caught_up = true, must_hear = false;

    for (size_t i = 0; i < data->flock->peer_count; i++) {
        const struct peer *peer = &data->flock->peers[i];
        struct value_data summary;
        bool has_summary, agrees;

        if (!is_other_worker(peer))
            continue;
        has_summary = read_summary(data, peer, &summary);
        agrees = flock_present(peer) && has_summary && summary.known == data->known;
        data->synced = data->synced || (agrees && summary.synced);
        all_agree = all_agree && agrees && summary.members == members;
        must_hear = true; /* a new card must not guess */
        if (!agrees && waited < (flock_present(peer) ? DATA_PRESENT_WAIT_MS : DATA_ABSENT_WAIT_MS))
            caught_up = false;
    }
    data->synced = data->synced || all_agree;
    data->caught_up = data->caught_up || (caught_up && (data->synced || !must_hear));
}

void data_receive(struct data *data)
{
    data->flock->data_changed = false;
    if (data->flock->claims_changed) {
        data->flock->claims_changed = false;
        merge_pages(data, NODE_NONE, &data->claims);
        data->known = claims_digest(&data->claims);
    }
    /* The stored members are admitted before the first desired state arrives. Until then, this
     * node only seems to be alone. */
    if ((!data->synced || !data->caught_up) && data->core->desired != NULL)
        check_progress(data);
    data->changed = data->unpublished = true;
}

bool data_peer_agrees(const struct data *data, const struct peer *peer)
{
    struct value_data summary;

    return flock_present(peer) && read_summary(data, peer, &summary) &&
           summary.known == data->known;
}

const struct peer *data_find_lagging(const struct data *data)
{
    uint64_t members = digest_members(data);
    const struct peer *lagging = NULL;

    for (size_t i = 0; i < data->flock->peer_count; i++) {
        const struct peer *peer = &data->flock->peers[i];
        struct value_data summary;

        if (!is_other_worker(peer) || (read_summary(data, peer, &summary) &&
                                       summary.stored == data->known && summary.members == members))
            continue;
        if (!flock_present(peer))
            return peer; /* the likely cause */
        lagging = peer;
    }
    return lagging == NULL && data->stored != data->known ? flock_self(data->flock) : lagging;
}

/* ---- publishing ---- */

static enum data_flag find_own_flag(const struct data *data, const struct data_claim *claim)
{
    struct data_folder folder = data_folder_of(data, claim->instance);
    enum data_flag flag;

    if (claim->state == DATA_RELEASED || claim->state == DATA_RENAMED)
        return DATA_FLAG_NONE;
    if (!data_is_own(data, claim))
        return folder.has_files ? DATA_FLAG_UNUSED : DATA_FLAG_NONE;
    if (data_is_held(data, claim->instance))
        return DATA_FLAG_HELD;
    flag = data_folder_check(&folder, claim->folder);
    /* Its identity is being written. */
    return claim->state == DATA_PROPOSED_RUNNING && folder.exists && folder.id == 0 ? DATA_FLAG_NONE
                                                                                    : flag;
}

static enum data_flag find_peer_flag(const struct data *data, const struct peer *peer,
                                     uint32_t hash)
{
    struct value_data summary;

    if (!read_summary(data, peer, &summary))
        return DATA_FLAG_NONE;
    for (size_t i = 0; i < summary.count; i++)
        if (summary.flags[i].instance == hash)
            return (enum data_flag)summary.flags[i].flag;
    return DATA_FLAG_NONE;
}

enum data_flag data_flag_of(const struct data *data, const struct peer *peer,
                            const struct data_claim *claim)
{
    return peer->self ? find_own_flag(data, claim)
                      : find_peer_flag(data, peer, data_instance_hash(claim->instance));
}

bool data_peer_holds_app(const struct data *data, const struct peer *peer, const char *app)
{
    return find_peer_flag(data, peer, data_instance_hash(app)) == DATA_FLAG_HELD;
}

/* Whether a node may be waiting for all to agree on the members (check_progress,
 * data_find_lagging). */
static bool are_members_awaited(const struct data *data)
{
    for (size_t i = 0; i < data->claims.count; i++)
        if (data->claims.items[i].state != DATA_KEPT &&
            data->claims.items[i].state != DATA_RELEASED)
            return true;
    return !data->synced;
}

/* Whether @summary differs from the published one only in its members. */
static bool is_same_but_members(const struct data *data, const struct value_data *summary)
{
    struct value_data old;
    bool same = read_summary(data, flock_self(data->flock), &old) && old.known == summary->known &&
                old.stored == summary->stored && old.synced == summary->synced &&
                old.count == summary->count;

    for (size_t i = 0; same && i < old.count; i++)
        same = old.flags[i].instance == summary->flags[i].instance &&
               old.flags[i].flag == summary->flags[i].flag;
    return same;
}

static void publish_summary(struct data *data)
{
    struct value_data summary = {.known = data->known,
                                 .stored = data->stored,
                                 .members = digest_members(data),
                                 .synced = data->synced};

    /* A returning node starts apps once it has the summary, so the holds must arrive with it. */
    for (size_t i = 0; i < data->held_app_count; i++) {
        summary.flags[summary.count].instance = (uint32_t)data->held_apps[i];
        summary.flags[summary.count++].flag = DATA_FLAG_HELD;
    }
    for (size_t i = 0; i < data->claims.count && summary.count < VALUE_DATA_FLAGS_MAX; i++) {
        enum data_flag flag = find_own_flag(data, &data->claims.items[i]);

        if (flag == DATA_FLAG_NONE)
            continue;
        summary.flags[summary.count].instance = data_instance_hash(data->claims.items[i].instance);
        summary.flags[summary.count++].flag = (uint8_t)flag;
    }
    /* Otherwise each join would make every node send a record to every other. */
    if (is_same_but_members(data, &summary) && !are_members_awaited(data))
        return;
    flock_publish_value(data->flock, SUMMARY_KEY, &value_data_codec, &summary);
}

/* Fills @news with the claims that this node must publish. The relay is the present, synced member
 * with the lowest id. A node that hears nobody publishes nothing. */
static void collect_news(const struct data *data, struct claims *news)
{
    struct claims relayed = {0};
    bool is_relay = false, has_listener = false;

    for (size_t i = 0; i < data->flock->peer_count; i++) {
        const struct peer *peer = &data->flock->peers[i];
        struct value_data summary;

        is_relay = is_relay || (peer->self && data->synced);
        if (peer->self || !flock_present(peer))
            continue;
        has_listener = true;
        if (is_relay || !read_summary(data, peer, &summary) || !summary.synced)
            continue;
        if (summary.known == data->known)
            return;
        merge_pages(data, peer->id, &relayed);
        break;
    }
    for (size_t i = 0; has_listener && i < data->claims.count; i++) {
        const struct data_claim *claim = &data->claims.items[i];
        const struct data_claim *known = claims_find(&relayed, claim->instance);

        if ((known == NULL || claims_is_newer(claim, known)) &&
            claims_merge(news, claim) == ERR_NOMEM)
            data->outbox->no_memory = true;
    }
    claims_free(&relayed);
}

/* How many claims from @at on may share a page. Pages begin at names that their hash selects, so a
 * new claim changes its own page and does not shift all later ones. */
static size_t count_page(const struct claims *news, size_t at)
{
    size_t end = news->count > VALUE_CLAIMS_MAX ? at + 1 : news->count;

    while (end < news->count && data_instance_hash(news->items[end].instance) % PAGE_CLAIMS != 0)
        end++;
    return end - at;
}

/* @firsts has the first claim of each current page. */
static void unpublish_stale_pages(struct data *data, const struct claims *firsts)
{
    const struct records_walk start =
        records_walk(data->flock->records, data->core->config.self, PAGE_KEY);
    char key[RECORD_KEY_MAX];

    for (struct records_walk walk = start; !data->outbox->no_memory && records_next(&walk);) {
        if (claims_find(firsts, walk.record.key + strlen(PAGE_KEY)) != NULL)
            continue;
        snprintf(key, sizeof key, "%s", walk.record.key);
        flock_unpublish(data->flock, key);
        walk = start; /* the table has changed */
    }
}

void data_publish(struct data *data)
{
    struct claims news = {0};
    uint8_t bytes[RECORD_VALUE_MAX];
    char key[RECORD_KEY_MAX];
    size_t pages = 0, len, taken;

    collect_news(data, &news);
    for (size_t at = 0; at < news.count; at += taken) {
        if (value_claims_encode(&news.items[at], count_page(&news, at), bytes, sizeof bytes, &len,
                                &taken) != ERR_NONE)
            break;
        snprintf(key, sizeof key, PAGE_KEY "%s", news.items[at].instance);
        flock_publish(data->flock, key, bytes, len);
        news.items[pages++] = news.items[at];
    }
    news.count = pages;
    unpublish_stale_pages(data, &news);
    claims_free(&news);
    publish_summary(data);
}

/* ---- copies ---- */

void data_publish_copies(struct data *data, const struct value_copies *copies)
{
    if (copies->count == 0)
        flock_unpublish(data->flock, COPIES_KEY);
    else
        flock_publish_value(data->flock, COPIES_KEY, &value_copies_codec, copies);
}

bool data_copies_are_partial(const struct data *data, node_id member)
{
    struct value_copies value;

    return flock_read(data->flock, member, COPIES_KEY, &value_copies_codec, &value) &&
           value.count == VALUE_COPIES_MAX;
}

int64_t data_newest_copy(const struct data *data, node_id member, uint64_t folder)
{
    struct value_copies value;

    if (!flock_read(data->flock, member, COPIES_KEY, &value_copies_codec, &value))
        return 0;
    for (size_t i = 0; i < value.count; i++)
        if (value.copies[i].folder == folder)
            return value.copies[i].time;
    return 0;
}

const struct peer *data_find_copy(const struct data *data, uint64_t folder, int64_t *time)
{
    const struct peer *newest = NULL;

    *time = 0;
    for (size_t i = 0; i < data->flock->peer_count; i++) {
        const struct peer *peer = &data->flock->peers[i];
        int64_t own = flock_present(peer) ? data_newest_copy(data, peer->id, folder) : 0;

        if (own > *time) {
            *time = own;
            newest = peer;
        }
    }
    return newest;
}
