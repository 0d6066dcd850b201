#include "proto/record/value_progress.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/encoding.h"
#include "proto/wire/msg.h"

#define HEX_DIGITS "0123456789abcdef"
#define ID_BYTES ((COMMIT_TEXT - 1) / 2)
#define NODE_COMMITS 5 /* head, passed, applied, bad and next */
#define APP_COMMITS 3  /* good, revision and commit */
#define COMMITS (NODE_COMMITS + APP_COMMITS * VALUE_OPEN_APPS)

/* The most that .commit and .revisions add to a record: commits, two texts and the numbers. */
#define NODE_BYTES (NODE_COMMITS * (ID_BYTES + 8) + 2 * (VALUE_REASON_MAX + 1) + 24)

/* The record as it is sent. A commit is its position in .commits, counted from 1; 0: none. */
struct sent {
    uint8_t commit_count;
    struct sent_commit {
        uint8_t id[ID_BYTES];
        uint32_t place;
    } commits[COMMITS];
    uint8_t app_count;
    struct sent_app {
        char name[NODE_NAME_MAX + 1];
        uint8_t good, revision, commit, state;
        bool proven, is_retry;
        uint64_t group; /* XOR the group that .commit makes, so that it is nearly always 0 */
    } apps[VALUE_OPEN_APPS];
    uint8_t head, passed, applied, bad, next, state, health;
    int64_t applied_at;
    char subject[VALUE_REASON_MAX], reason[VALUE_REASON_MAX];
    uint64_t digest;
    bool is_partial;
};

static const struct field sent_fields[] = {
    {FIELD_ARRAY(sent, commits, commit_count), .kind = FIELD_LIST, .extensible = true},
    {FIELD(sent, commits[0].id)},
    {FIELD(sent, commits[0].place)},
    {FIELD_ARRAY(sent, apps, app_count), .kind = FIELD_LIST},
    {FIELD(sent, apps[0].name), .form = TEXT_EXACT, .min = 1},
    {FIELD(sent, apps[0].good)},
    {FIELD(sent, apps[0].revision), .min = 1},
    {FIELD(sent, apps[0].commit)},
    {FIELD(sent, apps[0].state), .min = CANDIDATE_WAITING, .max = CANDIDATE_UNHEALTHY},
    {FIELD(sent, apps[0].proven), .optional = true},
    {FIELD(sent, apps[0].is_retry), .optional = true},
    {FIELD(sent, apps[0].group), .optional = true},
    {FIELD(sent, head)},
    {FIELD(sent, passed)},
    {FIELD(sent, applied)},
    {FIELD(sent, state), .max = VALUE_COMMIT_DIVERGED},
    {FIELD(sent, health), .max = VALUE_HEALTH_HELD},
    {FIELD(sent, applied_at), .min = INT64_MIN},
    {FIELD(sent, subject)},
    {FIELD(sent, bad), .optional = true},
    {FIELD(sent, next), .optional = true},
    {FIELD(sent, reason), .optional = true},
    {FIELD(sent, digest), .optional = true},
    {FIELD(sent, is_partial), .optional = true},
};

#define NO_POSITION UINT8_MAX /* of a text that is no commit */
static_assert(COMMITS < NO_POSITION, "a position has one byte");

static bool has_valid_positions(const void *value)
{
    const struct sent *sent = value;
    const uint8_t of_node[NODE_COMMITS] = {sent->head, sent->passed, sent->applied, sent->bad,
                                           sent->next};
    uint8_t last = sent->commit_count;

    for (size_t i = 0; i < NODE_COMMITS; i++)
        if (of_node[i] > last)
            return false;
    for (const struct sent_app *app = sent->apps; app < sent->apps + sent->app_count; app++)
        if (app->good > last || app->revision > last || app->commit > last)
            return false;
    return true;
}

/* ---- encoding ---- */

static bool parse_id(const char *commit, uint8_t id[ID_BYTES])
{
    if (strspn(commit, HEX_DIGITS) != COMMIT_TEXT - 1)
        return false;
    for (size_t i = 0; i < ID_BYTES; i++)
        id[i] = (uint8_t)(hex_digit(commit[2 * i]) * 16 + hex_digit(commit[2 * i + 1]));
    return true;
}

/* Returns the position of @commit. @place is NULL if the reader gets no place with it. */
static uint8_t add_commit(struct sent *sent, const char *commit, const uint32_t *place)
{
    struct sent_commit wanted = {.place = place != NULL ? *place : 0};

    if (commit[0] == '\0')
        return 0;
    if (!parse_id(commit, wanted.id))
        return NO_POSITION;
    for (uint8_t i = 0; i < sent->commit_count; i++) {
        bool has_place = place == NULL || sent->commits[i].place == *place;

        if (has_place && memcmp(sent->commits[i].id, wanted.id, ID_BYTES) == 0)
            return (uint8_t)(i + 1);
    }
    assert(sent->commit_count < COMMITS);
    sent->commits[sent->commit_count] = wanted;
    return ++sent->commit_count;
}

static void add_apps(struct sent *sent, const struct value_progress *v)
{
    assert(v->count <= VALUE_OPEN_APPS);
    for (const struct open_app *app = v->apps; app < v->apps + v->count; app++) {
        const struct candidate *c = &app->candidate;
        struct sent_app *to = &sent->apps[sent->app_count++];

        memcpy(to->name, app->name, sizeof to->name);
        to->good = add_commit(sent, app->good, &app->good_place);
        to->revision = add_commit(sent, c->revision, &c->revision_place);
        to->commit = add_commit(sent, c->commit, &c->place);
        to->state = c->state;
        to->proven = c->proven;
        to->is_retry = c->is_retry;
        to->group = c->group ^ hash64_string(c->commit);
    }
}

int value_progress_encode(const struct value_progress *v, uint8_t *out, size_t cap, size_t *len)
{
    struct sent sent = {.state = v->commit.state,
                        .health = v->commit.health,
                        .applied_at = v->commit.applied,
                        .digest = v->revisions.digest,
                        .is_partial = v->revisions.is_partial};

    add_apps(&sent, v);
    sent.head = add_commit(&sent, v->revisions.head, &v->revisions.head_place);
    sent.passed = add_commit(&sent, v->revisions.passed, &v->revisions.passed_place);
    sent.applied = add_commit(&sent, v->commit.commit, NULL);
    sent.bad = add_commit(&sent, v->commit.bad, NULL);
    sent.next = add_commit(&sent, v->commit.next, NULL);
    memcpy(sent.subject, v->commit.subject, sizeof sent.subject);
    memcpy(sent.reason, v->commit.reason, sizeof sent.reason);
    return fields_encode(FIELDS(sent_fields), has_valid_positions, &sent, out, cap, len);
}

/* ---- decoding ---- */

/* Writes the commit at @position into the cleared @commit, and returns its place. */
static uint32_t take_commit(const struct sent *sent, uint8_t position, char commit[COMMIT_TEXT])
{
    const struct sent_commit *from;

    if (position == 0)
        return 0;
    from = &sent->commits[position - 1];
    for (size_t i = 0; i < ID_BYTES; i++) {
        commit[2 * i] = HEX_DIGITS[from->id[i] / 16];
        commit[2 * i + 1] = HEX_DIGITS[from->id[i] % 16];
    }
    return from->place;
}

static void take_app(const struct sent *sent, const struct sent_app *from, struct open_app *app)
{
    struct candidate *c = &app->candidate;

    memcpy(app->name, from->name, sizeof app->name);
    app->good_place = take_commit(sent, from->good, app->good);
    c->revision_place = take_commit(sent, from->revision, c->revision);
    c->place = take_commit(sent, from->commit, c->commit);
    c->state = from->state;
    c->proven = from->proven;
    c->is_retry = from->is_retry;
    c->group = from->group ^ hash64_string(c->commit);
}

int value_progress_decode(const uint8_t *data, size_t len, struct value_progress *v)
{
    struct sent sent;
    int rc = fields_decode(FIELDS(sent_fields), has_valid_positions, data, len, &sent, sizeof sent);

    memset(v, 0, sizeof *v);
    if (rc != ERR_NONE)
        return rc;
    for (; v->count < sent.app_count; v->count++)
        take_app(&sent, &sent.apps[v->count], &v->apps[v->count]);

    v->revisions.head_place = take_commit(&sent, sent.head, v->revisions.head);
    v->revisions.passed_place = take_commit(&sent, sent.passed, v->revisions.passed);
    v->revisions.digest = sent.digest;
    v->revisions.is_partial = sent.is_partial;

    (void)take_commit(&sent, sent.applied, v->commit.commit);
    (void)take_commit(&sent, sent.bad, v->commit.bad);
    (void)take_commit(&sent, sent.next, v->commit.next);
    v->commit.state = sent.state;
    v->commit.health = sent.health;
    v->commit.applied = sent.applied_at;
    memcpy(v->commit.subject, sent.subject, sizeof sent.subject);
    memcpy(v->commit.reason, sent.reason, sizeof sent.reason);
    return ERR_NONE;
}

/* ---- open apps ---- */

/* Whether the record can say all of @app. The table checks the candidate's state. */
static bool has_only_candidate(const struct value_revision *app)
{
    const struct candidate *c = &app->candidates[0];
    bool has_failure = app->culprit != 0 || app->inputs != 0 || app->cause[0] != '\0';
    /* A place is sent with its commit, which an app that 0.4 has held back may lack. */
    bool has_lone_place = c->commit[0] == '\0' || (app->good[0] == '\0' && app->good_place != 0);

    if (app->count != 1 || c->untried != 0)
        return false;
    return !has_failure && !has_lone_place;
}

static bool apps_fit(const struct value_progress *v)
{
    struct sent sent = {0};
    uint8_t room[RECORD_VALUE_MAX - NODE_BYTES];
    size_t len;

    add_apps(&sent, v);
    return fields_encode(FIELDS(sent_fields), has_valid_positions, &sent, room, sizeof room,
                         &len) == ERR_NONE;
}

bool value_progress_add(struct value_progress *v, const char *name,
                        const struct value_revision *app)
{
    struct open_app open = {.good_place = app->good_place, .candidate = app->candidates[0]};

    if (v->count == VALUE_OPEN_APPS || !has_only_candidate(app))
        return false;
    snprintf(open.name, sizeof open.name, "%s", name);
    memcpy(open.good, app->good, sizeof open.good);
    v->apps[v->count++] = open;
    if (apps_fit(v))
        return true;
    v->count--;
    return false;
}

const struct open_app *open_app_find(const struct open_app *apps, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(apps[i].name, name) == 0)
            return &apps[i];
    return NULL;
}

struct value_revision open_app_expand(const struct open_app *app)
{
    struct value_revision value = {
        .good_place = app->good_place, .count = 1, .candidates = {app->candidate}};

    memcpy(value.good, app->good, sizeof value.good);
    return value;
}
