#include "agent/cluster/persist/facts.h"

#include <assert.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/text.h"
#include "proto/record/value_codec.h"
#include "proto/wire/codec_io.h"

/* These facts are stored as they are in memory, so their layout is a format: that of release 0.3
 * on ARM and amd64, which align 64-bit numbers at 8 bytes. Store a new fact with an encoder. */
#define LIES_AT(type, member, offset)                                                              \
    _Static_assert(offsetof(struct type, member) == (offset), #type)
LIES_AT(rollout_marks, before, 451);
LIES_AT(value_failure, commit, 25);
LIES_AT(value_failure, cause, 258);
LIES_AT(suspension, value.stamp, 72);
LIES_AT(suspension, value.reason, 193);
LIES_AT(suspension, active, 360);
_Static_assert(sizeof(struct value_failure) == 424 && sizeof(struct suspension) == 368, "sizes");
_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "stored numbers are little-endian");

static int load_suspension(struct known *known, const char *app, const struct store_meta *meta)
{
    struct suspension *to = &known->suspended[known->suspended_count];

    (void)app; /* the value contains the name */
    if (known->suspended_count == SUSPEND_MAX)
        return ERR_FULL;
    if (meta->size != sizeof *to) /* written by another release; set again if still needed */
        return ERR_VERSION;
    memcpy(to, meta->value, sizeof *to);
    known->suspended_count++;
    return ERR_NONE;
}

static int load_standing(struct known *known, const char *name, const struct store_meta *meta)
{
    struct value_standing value;

    if (value_standing_decode(meta->value, meta->size, &value) != ERR_NONE)
        return ERR_INVALID;
    return standings_merge(&known->standings, name, &value);
}

static int load_revision(struct known *known, const char *name, const struct store_meta *meta)
{
    struct value_revision value;
    struct app *app;

    if (fields_decode(value_revision_codec.fields, NULL, meta->value, meta->size, &value,
                      sizeof value) != ERR_NONE)
        return ERR_INVALID;
    app = revisions_add(&known->revisions, name);
    if (app == NULL)
        return known->revisions.no_memory ? ERR_NOMEM : ERR_INVALID;
    app->value = value;
    return ERR_NONE;
}

static int encode_revision(const void *value, uint8_t *bytes, size_t *len)
{
    const struct app *app = value;

    return fields_encode(value_revision_codec.fields, NULL, &app->value, bytes, RECORD_VALUE_MAX,
                         len);
}

static int load_app_release(struct known *known, const char *name, const struct store_meta *meta)
{
    struct value_app_release value;

    (void)name; /* the value contains it */
    if (fields_decode(value_app_release_codec.fields, NULL, meta->value, meta->size, &value,
                      sizeof value) != ERR_NONE)
        return ERR_INVALID;
    return release_log_add(&known->app_releases, &value) != NULL ? ERR_NONE : ERR_NOMEM;
}

static int encode_app_release(const void *value, uint8_t *bytes, size_t *len)
{
    const struct stored_app_release *release = value;

    *len = 0;
    if (release->value.result == APP_RELEASE_OPEN)
        return ERR_NONE;
    return fields_encode(value_app_release_codec.fields, NULL, &release->value, bytes,
                         RECORD_VALUE_MAX, len);
}

static int load_head(struct known *known, const char *name, const struct store_meta *meta)
{
    struct value_revisions value;
    int rc = fields_decode(value_revisions_codec.fields, NULL, meta->value, meta->size, &value,
                           sizeof value);

    (void)name;
    if (rc == ERR_NONE)
        known->revisions.summary = value;
    return rc;
}

static int encode_head(const void *value, uint8_t *bytes, size_t *len)
{
    return fields_encode(value_revisions_codec.fields, NULL, value, bytes, RECORD_VALUE_MAX, len);
}

static int load_pool(struct known *known, const char *name, const struct store_meta *meta)
{
    struct value_pool value;

    if (!pool_name_valid(name) || value_pool_decode(meta->value, meta->size, &value) != ERR_NONE)
        return ERR_INVALID;
    return pool_merge(&known->pool, name, &value);
}

static int encode_pool(const void *value, uint8_t *bytes, size_t *len)
{
    const struct pool_entry *entry = value;

    return value_pool_encode(&entry->value, bytes, RECORD_VALUE_MAX, len);
}

static int load_cron(struct known *known, const char *workload, const struct store_meta *meta)
{
    struct node_cron *grown = realloc(known->crons, (known->cron_count + 1) * sizeof *known->crons);
    struct node_cron *to;

    if (grown == NULL)
        return ERR_NOMEM;
    known->crons = grown;
    to = &grown[known->cron_count];
    if (value_cron_decode(meta->value, meta->size, &to->value) != ERR_NONE)
        return ERR_INVALID;
    snprintf(to->workload, sizeof to->workload, "%s", workload);
    known->cron_count++;
    return ERR_NONE;
}

static int encode_cron(const void *value, uint8_t *bytes, size_t *len)
{
    const struct effect_cron *cron = value;

    *len = 0;
    if (cron->value.accepted.tick == 0 && cron->value.count == 0)
        return ERR_NONE; /* an empty value deletes the key */
    return value_cron_encode(&cron->value, bytes, RECORD_VALUE_MAX, len);
}

static int load_release(struct known *known, const char *workload, const struct store_meta *meta)
{
    struct node_release one = {0}, *all;

    if (!name_valid(workload) ||
        value_release_decode(meta->value, meta->size, &one.value) != ERR_NONE)
        return ERR_INVALID;
    snprintf(one.workload, sizeof one.workload, "%s", workload);
    all = realloc(known->releases, (known->release_count + 1) * sizeof *all);
    if (all == NULL)
        return ERR_NOMEM;
    all[known->release_count++] = one;
    known->releases = all;
    return ERR_NONE;
}

static int encode_release(const void *value, uint8_t *bytes, size_t *len)
{
    const struct node_release *release = value;

    *len = 0;
    if (release->value.count == 0)
        return ERR_NONE;
    return value_release_encode(&release->value, bytes, RECORD_VALUE_MAX, len);
}

static int load_copy_before(struct known *known, const char *instance,
                            const struct store_meta *meta)
{
    struct node_copy_before one = {0}, *all;

    if (fields_decode(value_copy_before_codec.fields, NULL, meta->value, meta->size, &one.value,
                      sizeof one.value) != ERR_NONE)
        return ERR_INVALID;
    snprintf(one.instance, sizeof one.instance, "%s", instance);
    all = realloc(known->copies_before, (known->copy_before_count + 1) * sizeof *all);
    if (all == NULL)
        return ERR_NOMEM;
    all[known->copy_before_count++] = one;
    known->copies_before = all;
    return ERR_NONE;
}

static int encode_copy_before(const void *value, uint8_t *bytes, size_t *len)
{
    const struct node_copy_before *one = value;

    *len = 0;
    if (one->value.good == 0)
        return ERR_NONE;
    return fields_encode(value_copy_before_codec.fields, NULL, &one->value, bytes, RECORD_VALUE_MAX,
                         len);
}

static int load_version(struct known *known, const char *id, const struct store_meta *meta)
{
    struct peer_version *grown =
        realloc(known->versions, (known->version_count + 1) * sizeof *known->versions);
    struct peer_version *to;

    if (grown == NULL)
        return ERR_NOMEM;
    known->versions = grown;
    to = &grown[known->version_count];
    if (meta->size >= sizeof to->version || !text_valid((const char *)meta->value, meta->size))
        return ERR_INVALID;
    snprintf(to->id, sizeof to->id, "%s", id);
    memcpy(to->version, meta->value, meta->size + 1);
    known->version_count++;
    return ERR_NONE;
}

static int encode_version(const void *value, uint8_t *bytes, size_t *len)
{
    const struct peer_version *peer = value;

    *len = strlen(peer->version);
    memcpy(bytes, peer->version, *len);
    return ERR_NONE;
}

static const struct {
    const char *key; /* in the store; for a list, the prefix of each name */
    size_t size;     /* of a value in memory */
    size_t known;    /* offset in struct known, if load is NULL */
    size_t name;     /* for a list, the offset of the name in a value */
    bool whole;      /* a write replaces the whole list */
    /* Decodes a stored value. Errors other than ERR_NOMEM skip the value. NULL: copy the bytes. */
    int (*load)(struct known *known, const char *name, const struct store_meta *meta);
    /* Encodes into at most RECORD_VALUE_MAX bytes; length 0 deletes the key. NULL: copy the
     * bytes. */
    int (*encode)(const void *value, uint8_t *bytes, size_t *len);
} facts[FACTS] = {
    [FACT_DRAIN] = {"node/drain", sizeof(bool), .known = offsetof(struct known, drain)},
    [FACT_REGISTER] = {"vip/register", sizeof(bool),
                       .known = offsetof(struct known, register_kept)},
    [FACT_ROUTER] = {"vip/router", VALUE_MAC, .known = offsetof(struct known, router)},
    [FACT_MARKS] = {"rollout/marks", offsetof(struct rollout_marks, before) + COMMIT_TEXT,
                    .known = offsetof(struct known, marks)},
    [FACT_FAILURE] = {"rollout/failure", sizeof(struct value_failure),
                      .known = offsetof(struct known, marks.failure)},
    [FACT_SUSPEND] = {"suspend/", sizeof(struct suspension),
                      .name = offsetof(struct suspension, app), .load = load_suspension},
    [FACT_POOL] = {"pool/", sizeof(struct pool_entry), .name = offsetof(struct pool_entry, name),
                   .whole = true, .load = load_pool, .encode = encode_pool},
    [FACT_CRON] = {"cron/", sizeof(struct effect_cron),
                   .name = offsetof(struct effect_cron, workload), .load = load_cron,
                   .encode = encode_cron},
    [FACT_RELEASE] = {"release/", sizeof(struct node_release),
                      .name = offsetof(struct node_release, workload), .load = load_release,
                      .encode = encode_release},
    [FACT_VERSION] = {"version/", sizeof(struct peer_version),
                      .name = offsetof(struct peer_version, id), .load = load_version,
                      .encode = encode_version},
    [FACT_STANDING] = {"standing/", sizeof(struct standing),
                       .name = offsetof(struct standing, name), .load = load_standing},
    [FACT_REVISION] = {"revision/", sizeof(struct app), .name = offsetof(struct app, name),
                       .whole = true, .load = load_revision, .encode = encode_revision},
    [FACT_APP_RELEASE] = {"app-release/", sizeof(struct stored_app_release),
                          .name = offsetof(struct stored_app_release, name),
                          .load = load_app_release, .encode = encode_app_release},
    [FACT_HEAD] = {"rollout/head", sizeof(struct value_revisions), .load = load_head,
                   .encode = encode_head},
    [FACT_COPY_BEFORE] = {"copy-before/", sizeof(struct node_copy_before),
                          .name = offsetof(struct node_copy_before, instance),
                          .load = load_copy_before, .encode = encode_copy_before},
};

size_t fact_size(enum fact fact)
{
    return facts[fact].size;
}

static bool is_list(enum fact fact)
{
    return text_ends_with(facts[fact].key, "/");
}

static int load_fact(struct store *store, enum fact fact, struct known *known, struct err *err)
{
    struct store_meta *list = NULL;
    size_t count = 0;
    int rc = store_meta_list(store, facts[fact].key, &list, &count, err);

    for (size_t i = 0; i < count && rc == ERR_NONE; i++) {
        if (facts[fact].load == NULL) {
            if (list[i].size <= facts[fact].size) /* an older release may have written less */
                memcpy((char *)known + facts[fact].known, list[i].value, list[i].size);
        } else if (facts[fact].load(known, list[i].key + strlen(facts[fact].key), &list[i]) ==
                   ERR_NOMEM) {
            rc = err_set(err, ERR_NOMEM, "read %s: %s", list[i].key, err_text(ERR_NOMEM));
        }
    }
    free(list);
    return rc;
}

int facts_load(struct store *store, struct known *known, struct err *err)
{
    int rc = ERR_NONE;

    for (enum fact fact = 0; fact < FACTS && rc == ERR_NONE; fact++)
        rc = load_fact(store, fact, known, err);
    return rc;
}

static const char *name_of(enum fact fact, const void *values, size_t i)
{
    return is_list(fact) ? (const char *)values + i * facts[fact].size + facts[fact].name : "";
}

const char *fact_subject(enum fact fact, const void *value)
{
    bool is_written_singly = fact == FACT_CRON || fact == FACT_RELEASE ||
                             fact == FACT_COPY_BEFORE || fact == FACT_APP_RELEASE;

    return is_written_singly ? name_of(fact, value, 0) : "";
}

/* Deletes the names in @list that are not among @values. */
static int delete_unlisted(struct store *store, enum fact fact, const struct store_meta *list,
                           size_t stored, const void *values, size_t count, struct err *err)
{
    int rc = ERR_NONE;

    for (size_t i = 0; i < stored && rc == ERR_NONE; i++) {
        const char *name = list[i].key + strlen(facts[fact].key);
        size_t at = 0;
        while (at < count && strcmp(name_of(fact, values, at), name) != 0)
            at++;
        if (at == count)
            rc = store_meta_set(store, list[i].key, NULL, 0, err);
    }
    return rc;
}

static bool is_stored(const struct store_meta *list, size_t stored, const char *key,
                      const void *value, size_t size)
{
    const struct store_meta *meta = store_meta_find(list, stored, key);

    return meta != NULL && value != NULL && meta->size == size &&
           memcmp(meta->value, value, size) == 0;
}

int fact_write(struct store *store, enum fact fact, const void *values, size_t count,
               struct err *err)
{
    struct store_meta *list = NULL;
    size_t stored = 0;
    int rc =
        facts[fact].whole ? store_meta_list(store, facts[fact].key, &list, &stored, err) : ERR_NONE;

    if (rc == ERR_NONE)
        rc = delete_unlisted(store, fact, list, stored, values, count, err);
    assert(is_list(fact) || count == 1);
    for (size_t i = 0; i < count && rc == ERR_NONE; i++) {
        const void *value = (const char *)values + i * facts[fact].size;
        size_t len = facts[fact].size;
        uint8_t encoded[RECORD_VALUE_MAX];
        char key[STORE_KEY_MAX];
        snprintf(key, sizeof key, "%s%s", facts[fact].key, name_of(fact, values, i));
        if (facts[fact].encode != NULL) {
            rc = facts[fact].encode(value, encoded, &len);
            value = len > 0 ? encoded : NULL;
        }
        if (rc != ERR_NONE)
            rc = err_set(err, rc, "store %s: %s", key, err_text(rc));
        else if (!is_stored(list, stored, key, value, len))
            rc = store_meta_set(store, key, value, len, err);
    }
    free(list);
    return rc;
}
