/* Connects the replicated records to the node: publishes its own and handles those of peers. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/flock/flock.h"
#include "proto/base/array.h"
#include "proto/base/filler.h"
#include "proto/base/text.h"
#include "proto/record/fields.h"
#include "proto/record/value_finding.h"

/* ---- news ---- */

void flock_queue_news(struct flock *flock, node_id author, const char *key)
{
    struct flock_news *news =
        array_grow(flock->news, flock->news_count, &flock->news_capacity, sizeof *news);

    assert(strlen(key) < sizeof news->key);
    if (news == NULL) {
        flock->outbox->no_memory = true;
        return;
    }
    flock->news = news;
    news = &news[flock->news_count++];
    news->author = author;
    snprintf(news->key, sizeof news->key, "%s", key);
}

bool flock_next(struct flock *flock, struct flock_news *news)
{
    assert(flock->news_next <= flock->news_count);
    if (flock->news_next == flock->news_count) {
        flock->news_next = flock->news_count = 0;
        return false;
    }
    *news = flock->news[flock->news_next++];
    return true;
}

/* ---- handling records ---- */

/* The effect gets its own copy of @head, because the peer list may be reallocated in this step. */
static void persist_peer(struct flock *flock, node_id id, const struct value_head *head)
{
    struct value_head *copy = outbox_alloc(flock->outbox, sizeof *copy);

    if (copy == NULL)
        return;
    *copy = *head;
    outbox_add(flock->outbox, EFFECT_KEEP_PEER)->peer =
        (struct effect_peer){.id = id, .head = copy};
}

static bool is_same_head(const struct value_head *a, const struct value_head *b)
{
    return memcmp(a->public_key, b->public_key, sizeof a->public_key) == 0 &&
           strcmp(a->name, b->name) == 0 && a->role == b->role && a->serial == b->serial &&
           memcmp(a->admission, b->admission, sizeof a->admission) == 0 &&
           addr_equal(&a->addr, &b->addr) && strcmp(a->version, b->version) == 0;
}

void flock_set_head(struct flock *flock, struct peer *peer, const struct value_head *head)
{
    struct membership_event admit = {
        .type = MEMBERSHIP_ADMIT, .from = peer->id, .addr = head->addr};
    bool same = is_same_head(&peer->head, head);

    if (peer->head.addr.family != 0 && !addr_equal(&peer->head.addr, &head->addr))
        flock->moved_until = mono_add(flock->core->now, FLOCK_MOVED_MS);
    peer->head = *head;
    if (peer->self || same)
        return;
    flock_labels(flock);
    flock->members_changed = true;
    flock->records_changed = true;
    flock_members_step(flock, &admit);
    persist_peer(flock, admit.from, head);
}

bool flock_is_for_work(const char *key)
{
    return text_starts_with(key, "instance/") || strcmp(key, "outdated") == 0 ||
           text_starts_with(key, "turn/") || text_starts_with(key, "pair/") ||
           text_starts_with(key, "cron/") || text_starts_with(key, FILLER_KEY);
}

/* Records that affect placement. */
static bool is_for_placement(const char *key)
{
    return text_starts_with(key, "unsealed/") || text_starts_with(key, DEBIAN_KEY) ||
           strcmp(key, VALUE_FINDING_KEY FLOCK_DISK) == 0 || strcmp(key, VALUE_DISKS_KEY) == 0;
}

/* Records of k3s Services and Ingresses. A change only sets a flag here too. */
static bool is_for_services(const char *key)
{
    return strcmp(key, "lb") == 0 || text_starts_with(key, "lb/") ||
           text_starts_with(key, "hosts/");
}

static bool is_for_data(const char *key)
{
    return strcmp(key, "data") == 0 || text_starts_with(key, "claims/");
}

static void handle_record(struct flock *flock, const struct record_view *record)
{
    struct peer *peer = flock_add(flock, record->author);
    struct value_head head;
    struct value_node machine;
    struct value_keys keys;

    if (peer == NULL)
        return;
    if (record->key_len == 0) {
        flock->records_changed = true; /* its boot number may be new */
        if (value_head_decode(record->value, record->value_len, &head) == ERR_NONE)
            flock_set_head(flock, peer, &head);
    } else if (strcmp(record->key, "node") == 0) {
        if (value_node_decode(record->value, record->value_len, &machine) != ERR_NONE)
            return;
        flock->members_changed =
            flock->members_changed || machine.facts.draining != peer->facts.draining;
        peer->facts = machine.facts;
        flock->data_changed = true; /* its version is current now */
        flock_queue_news(flock, peer->id, record->key);
    } else if (strcmp(record->key, "keys") == 0) {
        if (value_keys_decode(record->value, record->value_len, &keys) != ERR_NONE)
            return;
        if (keys.holder != peer->keys.holder || peer->keys.epoch == 0)
            flock_queue_news(flock, peer->id, record->key);
        peer->keys = keys;
    } else if (flock_is_progress_key(record->key)) {
        flock_read_progress(flock, peer->id);
        flock_queue_news(flock, peer->id, record->key);
    } else if (is_for_placement(record->key)) {
        flock->members_changed = true;
    } else if (is_for_data(record->key)) {
        flock->data_changed = true;
        flock->claims_changed = flock->claims_changed || strcmp(record->key, "data") != 0;
    } else if (is_for_services(record->key)) {
        flock->services_changed = true;
    } else {
        flock->k3s_reported = flock->k3s_reported || strcmp(record->key, "k3s") == 0;
        flock_queue_news(flock, peer->id, record->key);
    }
}

struct change { /* a copy, because the next call into the record table invalidates its output */
    uint8_t type;
    node_id author;
    node_id peer;
    uint64_t version;
    char key[RECORD_KEY_MAX];
};

/* Rereads all records of @author, which has restarted. */
static void reread_records(struct flock *flock, node_id author)
{
    char(*keys)[RECORD_KEY_MAX] = malloc(RECORDS_PER_AUTHOR_MAX * sizeof *keys);
    struct records_walk walk = records_walk(flock->records, author, "");
    struct peer *peer = flock_find(flock, author);
    struct record_view view;
    size_t count = 0;

    if (peer != NULL && !peer->self)
        peer->reset_at = flock->core->now;
    if (keys == NULL) {
        flock->outbox->no_memory = true;
        return;
    }
    while (count < RECORDS_PER_AUTHOR_MAX && records_next(&walk))
        snprintf(keys[count++], RECORD_KEY_MAX, "%s", walk.record.key);
    for (size_t i = 0; i < count; i++) /* each may change the table */
        if (records_get(flock->records, author, keys[i], &view) == ERR_NONE)
            handle_record(flock, &view);
    free(keys);
    flock_read_progress(flock, author);
    flock->data_changed = true;
    flock->services_changed = true;
    flock->records_changed = true;
}

void flock_forget(struct flock *flock, node_id id)
{
    struct peer *peer = flock_find(flock, id);

    if (peer == NULL || peer->self)
        return;
    free(peer->open_apps);
    memmove(peer, peer + 1, (size_t)(&flock->peers[flock->peer_count] - (peer + 1)) * sizeof *peer);
    flock->peer_count--;
    flock->members_changed = true;
    flock->records_changed = true;
}

static void apply_change(struct flock *flock, const struct change *change)
{
    struct record_view view;
    uint32_t boot = (uint32_t)(change->version >> 32);

    switch (change->type) {
    case RECORDS_SET:
        if (records_get(flock->records, change->author, change->key, &view) == ERR_NONE)
            handle_record(flock, &view);
        break;
    case RECORDS_ADMITTED:
        flock_add(flock, change->author);
        break;
    case RECORDS_RESET:
        reread_records(flock, change->author);
        break;
    case RECORDS_DELETED:
        if (flock_is_progress_key(change->key))
            flock_read_progress(flock, change->author);
        flock->data_changed = flock->data_changed || is_for_data(change->key);
        flock->members_changed = flock->members_changed || is_for_placement(change->key);
        flock->services_changed = flock->services_changed || is_for_services(change->key);
        flock_queue_news(flock, change->author, change->key);
        break;
    case RECORDS_REFUSED:
        outbox_event(
            flock->outbox, EFFECT_WARNING, "records",
            "a record of %s (%.64s) was refused: the table is full. Run fewer instances on "
            "that node",
            flock_name(flock, change->author), change->key);
        break;
    case RECORDS_FORGED:
        outbox_event(flock->outbox, EFFECT_WARNING, "records",
                     "%s sent a record of %s (%.64s) with an invalid signature; dropped",
                     flock_name(flock, change->peer), flock_name(flock, change->author),
                     change->key);
        break;
    case RECORDS_FUTURE:
        outbox_add(flock->outbox, EFFECT_RAISE_BOOT)->boot = boot + 1;
        outbox_event(flock->outbox, EFFECT_WARNING, "node",
                     "%s has newer records of this node (start %u): this node's state was restored "
                     "from an old copy, or a clone of its SD card is running",
                     flock_name(flock, change->peer), (unsigned)boot);
        break;
    default:
        break;
    }
}

void flock_records_step(struct flock *flock, const struct records_event *event)
{
    struct records_out *out = &flock->records_out;
    struct change changes[RECORDS_CHANGES_MAX];
    size_t count;

    records_step(flock->records, flock->core->now, event, out);
    for (size_t i = 0; i < out->send_count; i++)
        outbox_send(flock->outbox,
                    &(struct effect_send){.to = out->sends[i].to,
                                          .stream = flock_streams(flock, out->sends[i].to),
                                          .msg = out->sends[i].msg});
    count = out->change_count;
    assert(count <= RECORDS_CHANGES_MAX);
    for (size_t i = 0; i < count; i++) {
        const struct records_change *from = &out->changes[i];
        changes[i] = (struct change){.type = from->type,
                                     .author = from->author,
                                     .peer = from->peer,
                                     .version = from->version};
        assert(from->key == NULL || from->key_len < sizeof changes[i].key);
        if (from->key != NULL)
            memcpy(changes[i].key, from->key, from->key_len);
    }
    for (size_t i = 0; i < count; i++)
        apply_change(flock, &changes[i]);
}

bool flock_has_record(const struct flock *flock, node_id author, const char *key)
{
    struct record_view view;

    return records_get(flock->records, author, key, &view) == ERR_NONE;
}

bool flock_read(const struct flock *flock, node_id author, const char *key,
                const struct value_codec *codec, void *value)
{
    struct record_view view;

    if (records_get(flock->records, author, key, &view) == ERR_NONE &&
        fields_decode(codec->fields, codec->rule, view.value, view.value_len, value, codec->size) ==
            ERR_NONE)
        return true;
    memset(value, 0, codec->size);
    return false;
}

void flock_publish(struct flock *flock, const char *key, const uint8_t *value, size_t len)
{
    uint64_t root = records_root(flock->records);
    int rc = records_set(flock->records, key, value, len);

    flock->published += records_root(flock->records) != root && flock_is_for_work(key);
    if (rc == ERR_NOMEM)
        flock->outbox->no_memory = true;
    else if (rc != ERR_NONE)
        outbox_event(flock->outbox, EFFECT_ERROR, "records",
                     "the record %.100s cannot be published: %s", key, err_text(rc));
}

bool flock_publish_value(struct flock *flock, const char *key, const struct value_codec *codec,
                         const void *value)
{
    uint8_t bytes[RECORD_VALUE_MAX];
    size_t len;

    if (fields_encode(codec->fields, codec->rule, value, bytes, sizeof bytes, &len) != ERR_NONE)
        return false;
    flock_publish(flock, key, bytes, len);
    return true;
}

void flock_unpublish(struct flock *flock, const char *key)
{
    flock->published += flock_is_for_work(key);
    if (records_delete(flock->records, key) == ERR_NOMEM)
        flock->outbox->no_memory = true;
}
