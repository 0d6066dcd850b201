#include "agent/core/history.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/health/deploying.h"
#include "agent/core/health/outage.h"
#include "proto/base/array.h"
#include "proto/base/text.h"

#define TITLE "covey history 1 "
#define COUNT_BITS 5 /* of each of the three numbers in a value of HISTORY_AVAILABILITY */
#define COUNT_MAX 31u

static int compare_series(const void *a, const void *b)
{
    const struct history_series *x = a, *y = b;

    return x->metric != y->metric ? x->metric - y->metric : strcmp(x->subject, y->subject);
}

static void make_key(struct history_series *key, enum history_metric metric, const char *subject)
{
    key->metric = (uint8_t)metric;
    snprintf(key->subject, sizeof key->subject, "%s", subject);
}

const struct history_series *history_find(const struct history *history, enum history_metric metric,
                                          const char *subject)
{
    struct history_series key;

    if (history == NULL || history->count == 0)
        return NULL;
    make_key(&key, metric, subject);
    return bsearch(&key, history->series, history->count, sizeof key, compare_series);
}

static size_t get_slot_index(int64_t slot)
{
    return (size_t)(slot % HISTORY_SLOTS);
}

uint16_t history_value(const struct history *history, const struct history_series *series,
                       size_t age)
{
    return series == NULL || age >= HISTORY_SLOTS || (int64_t)age > history->slot
               ? HISTORY_NONE
               : series->values[get_slot_index(history->slot - (int64_t)age)];
}

/* ---- sampling ---- */

/* Returns the series, inserted in sorted order if it is new. NULL: the limit is reached or memory
 * ran out. */
static struct history_series *find_or_add_series(struct history *history,
                                                 enum history_metric metric, const char *subject)
{
    struct history_series *known = (struct history_series *)history_find(history, metric, subject);
    struct history_series key = {0};
    size_t at = history->count;
    struct history_series *grown;

    if (known != NULL || history->count >= HISTORY_SERIES_MAX)
        return known;
    grown = array_grow(history->series, history->count, &history->capacity, sizeof *grown);
    if (grown == NULL)
        return NULL;
    history->series = grown;
    make_key(&key, metric, subject);
    memset(key.values, 0xff, sizeof key.values);
    for (; at > 0 && compare_series(&history->series[at - 1], &key) > 0; at--)
        ;
    memmove(&history->series[at + 1], &history->series[at], (history->count++ - at) * sizeof key);
    history->series[at] = key;
    return &history->series[at];
}

static bool is_empty(const struct history_series *series)
{
    for (size_t i = 0; i < HISTORY_SLOTS; i++)
        if (series->values[i] != HISTORY_NONE)
            return false;
    return true;
}

/* Makes @slot the current slot and drops expired values. Returns false while the clock is set back
 * by less than a day: sampling pauses until it has caught up. */
static bool advance_slot(struct history *history, int64_t slot)
{
    int64_t passed = slot - history->slot;
    size_t count = 0;

    if (passed <= 0 && passed > -HISTORY_SLOTS)
        return passed == 0;
    if (passed < 0 || passed > HISTORY_SLOTS)
        passed = HISTORY_SLOTS;
    history->slot = slot;
    for (size_t i = 0; i < history->count; i++) {
        for (int64_t k = 0; k < passed; k++)
            history->series[i].values[get_slot_index(slot - k)] = HISTORY_NONE;
        if (!is_empty(&history->series[i]))
            history->series[count++] = history->series[i];
    }
    history->count = count;
    return true;
}

static void record_maximum(struct history *history, enum history_metric metric, const char *subject,
                           uint32_t value)
{
    struct history_series *series = find_or_add_series(history, metric, subject);
    uint16_t *now = series != NULL ? &series->values[get_slot_index(history->slot)] : NULL;

    if (value >= HISTORY_NONE)
        value = HISTORY_NONE - 1;
    if (now == NULL)
        return;
    if (*now == HISTORY_NONE || *now < value)
        *now = (uint16_t)value;
    if (series->recent_count == HISTORY_RECENT)
        memmove(series->recent, series->recent + 1,
                --series->recent_count * sizeof *series->recent);
    series->recent[series->recent_count++] = (uint16_t)value;
}

static void record_load(struct history *history, const struct status_node *node)
{
    const struct {
        enum history_metric metric;
        uint8_t value;
    } all[] = {{HISTORY_CPU, node->load.cpu_pct},
               {HISTORY_MEMORY, node->load.memory_pct},
               {HISTORY_DISK, node->load.disk_pct},
               {HISTORY_TEMPERATURE, node->load.temperature}};

    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++)
        if (all[i].value != VALUE_LOAD_NONE)
            record_maximum(history, all[i].metric, node->name, all[i].value);
}

/* Adds @increase to the current slot. @now is a counter or an address holder, saved for the next
 * comparison. The first sample of a series counts as no change. */
static void record_change(struct history *history, enum history_metric metric, const char *subject,
                          uint64_t now, uint64_t increase)
{
    struct history_series *series = find_or_add_series(history, metric, subject);
    uint16_t *value = series != NULL ? &series->values[get_slot_index(history->slot)] : NULL;

    if (series == NULL)
        return;
    if (*value == HISTORY_NONE)
        *value = 0;
    if (series->previous != 0 && increase < (uint64_t)(HISTORY_NONE - 1 - *value))
        *value = (uint16_t)(*value + increase);
    series->previous = now;
}

static void record_restarts(struct history *history, const struct status *status)
{
    for (size_t i = 0; i < status->app_count; i++) {
        const struct status_app *app = &status->apps[i];
        const struct history_series *series = history_find(history, HISTORY_RESTARTS, app->name);
        uint64_t restarts = 1; /* from 1, because 0 means unknown */
        for (size_t k = 0; k < app->count; k++)
            restarts += status->instances[app->first + k].value.restarts;
        if (app->count > 0)
            record_change(
                history, HISTORY_RESTARTS, app->name, restarts,
                series != NULL && restarts > series->previous ? restarts - series->previous : 0);
    }
}

struct availability history_availability(uint16_t value)
{
    if (value == HISTORY_NONE)
        return (struct availability){0};
    return (struct availability){value & COUNT_MAX, value >> COUNT_BITS & COUNT_MAX,
                                 value >> 2 * COUNT_BITS & COUNT_MAX};
}

/* STARTING: it is down while its new version starts, and its clients wait. */
enum sample { UP = 1, DEGRADED, STARTING, DOWN };

static enum sample judge_workload(const struct status *status, const struct status_app *workload)
{
    enum outage outage = outage_find(status, workload);

    if (outage_is_total(outage))
        return deploying_is_starting(status, workload) ? STARTING : DOWN;
    return outage != OUTAGE_NONE || workload->ready < workload->desired ? DEGRADED : UP;
}

/* The series of the app of @workload. NULL: the workload should not run, or there is no room. */
static struct history_series *find_availability(struct history *history,
                                                const struct status_app *workload)
{
    bool has_valid_name = workload->app[0] != '\0' && strpbrk(workload->app, " \n") == NULL;

    if (workload->desired == 0 || !has_valid_name)
        return NULL;
    return find_or_add_series(history, HISTORY_AVAILABILITY, workload->app);
}

void history_watch(struct history *history, const struct status *status)
{
    for (size_t i = 0; i < status->app_count; i++) {
        const struct status_app *workload = &status->apps[i];
        struct history_series *series = find_availability(history, workload);

        if (series == NULL || deploying_find(status, workload->app) != NULL)
            continue;
        series->was_starting = false;
        /* A new app can be ready before a node has taken its address. */
        if (judge_workload(status, workload) == DOWN &&
            (outage_is_down(status, workload) || !is_empty(series)))
            series->was_down = true;
    }
}

static void count_sample(uint16_t *value, uint64_t sample)
{
    struct availability a = history_availability(*value);

    if (a.samples < COUNT_MAX)
        *value = (uint16_t)((a.samples + 1) + ((a.down + (sample == DOWN)) << COUNT_BITS) +
                            ((a.degraded + (sample == DEGRADED)) << 2 * COUNT_BITS));
}

/* Counts one sample for each app, in the state of its worst workload. The time until an app is up
 * for the first time is no outage, nor is a start of a new version that only one sample sees. */
static void record_availability(struct history *history, const struct status *status)
{
    for (size_t i = 0; i < status->app_count; i++) {
        uint64_t state = judge_workload(status, &status->apps[i]);
        struct history_series *series = find_availability(history, &status->apps[i]);

        if (series != NULL && series->previous < state)
            series->previous = state;
    }
    for (size_t i = 0; i < history->count; i++) {
        struct history_series *series = &history->series[i];
        bool is_starting = series->previous == STARTING, is_excused;

        if (series->metric != HISTORY_AVAILABILITY)
            continue;
        is_excused = (series->previous >= STARTING && is_empty(series)) ||
                     (is_starting && !series->was_starting);
        if (series->previous != 0 && (series->was_down || !is_excused))
            count_sample(&series->values[get_slot_index(history->slot)],
                         series->was_down || is_starting ? DOWN : series->previous);
        series->was_starting = is_starting;
        series->previous = 0;
        series->was_down = false;
    }
}

void history_record(struct history *history, const struct status *status)
{
    if (status->now <= 0 || !advance_slot(history, status->now / HISTORY_SLOT_S))
        return;
    for (size_t i = 0; i < status->node_count; i++) {
        const struct status_node *node = &status->nodes[i];
        if (node->state != STATUS_ALIVE)
            continue;
        record_load(history, node);
        if (node->rtt_ms >= 0)
            record_maximum(history, HISTORY_RTT, node->name, (uint32_t)node->rtt_ms);
    }
    for (size_t i = 0; i < status->path_count; i++)
        if (strcmp(status->paths[i].to, status->self_name) == 0)
            record_maximum(history, HISTORY_LOSS, status->paths[i].from,
                           status->paths[i].hears ? status->paths[i].loss_pct : 100);
    record_restarts(history, status);
    record_availability(history, status);
    for (size_t i = 0; i < status->vip_count; i++) {
        const struct status_vip *vip = &status->vips[i];
        const struct history_series *series = history_find(history, HISTORY_MOVES, vip->name);
        if (vip->owner.v != 0)
            record_change(history, HISTORY_MOVES, vip->name, vip->owner.v,
                          series != NULL && series->previous != vip->owner.v);
    }
}

static void fill_series(struct history *history, struct history_series *own,
                        const struct history *seen, const struct history_series *other)
{
    for (int64_t slot = history->slot; slot > history->slot - HISTORY_SLOTS && slot >= 0; slot--) {
        uint16_t *value = &own->values[get_slot_index(slot)];
        bool has_slot = slot <= seen->slot && slot > seen->slot - HISTORY_SLOTS;
        uint16_t theirs = has_slot ? other->values[get_slot_index(slot)] : HISTORY_NONE;

        if (history_availability(theirs).samples > history_availability(*value).samples)
            *value = theirs;
    }
    /* An outage since the peer's last sample is not in its values yet. */
    own->was_down = own->was_down || other->previous == DOWN;
}

void history_fill_availability(struct history *history, const struct history *seen)
{
    for (size_t i = 0; i < seen->count; i++) {
        const struct history_series *other = &seen->series[i];
        struct history_series *own = NULL;

        if (other->metric == HISTORY_AVAILABILITY)
            own = find_or_add_series(history, HISTORY_AVAILABILITY, other->subject);
        if (own != NULL)
            fill_series(history, own, seen, other);
    }
}

/* ---- the file: one line per series, values in hexadecimal, newest slot last ---- */

static char *encode(const struct history *history, bool is_for_peer)
{
    struct text text = {0};

    text_put(&text, TITLE "%" PRId64 "\n", history->slot);
    for (size_t i = 0; i < history->count; i++) {
        const struct history_series *series = &history->series[i];
        uint64_t previous = is_for_peer && series->was_down ? DOWN : series->previous;

        if (is_for_peer && series->metric != HISTORY_AVAILABILITY)
            continue;
        text_put(&text, "%u %s %" PRIx64, (unsigned)series->metric, series->subject, previous);
        for (size_t age = HISTORY_SLOTS; age-- > 0;) {
            uint16_t value = history_value(history, series, age);
            text_put(&text, value == HISTORY_NONE ? " -" : " %x", (unsigned)value);
        }
        text_put(&text, "\n");
    }
    return text_take(&text);
}

char *history_encode(const struct history *history)
{
    return encode(history, false);
}

char *history_encode_availability(const struct history *history)
{
    return encode(history, true);
}

static bool read_number(const char **text, uint64_t max, uint64_t *value)
{
    char *end;

    if (**text == ' ')
        (*text)++;
    if (**text == '\0' || strchr("0123456789abcdef", **text) == NULL)
        return false;
    errno = 0;
    *value = strtoull(*text, &end, 16);
    *text = end;
    return errno == 0 && *value <= max;
}

static bool read_line(struct history *history, const char **text)
{
    char subject[INSTANCE_MAX];
    struct history_series *series;
    uint64_t metric, value;
    size_t len;

    if (!read_number(text, HISTORY_METRICS - 1, &metric) || *(*text)++ != ' ')
        return false;
    len = strcspn(*text, " \n");
    if (len == 0 || len >= sizeof subject)
        return false;
    snprintf(subject, sizeof subject, "%.*s", (int)len, *text);
    *text += len;
    series = find_or_add_series(history, (enum history_metric)metric, subject);
    if (series == NULL || !read_number(text, UINT64_MAX, &series->previous))
        return false;
    for (size_t age = HISTORY_SLOTS; age-- > 0;) {
        uint16_t *at =
            &series->values[get_slot_index(history->slot + HISTORY_SLOTS - (int64_t)age)];
        if (strncmp(*text, " -", 2) == 0) {
            *text += 2;
            continue;
        }
        if (!read_number(text, HISTORY_NONE - 1, &value))
            return false;
        *at = (uint16_t)value;
    }
    return *(*text)++ == '\n';
}

int history_decode(struct history *history, const char *text)
{
    char *end = NULL;
    bool valid = strncmp(text, TITLE, strlen(TITLE)) == 0;

    *history = (struct history){0};
    if (valid) {
        history->slot = strtoll(text + strlen(TITLE), &end, 10);
        valid = history->slot >= 0 && history->slot < INT64_MAX / 2 && *end == '\n';
        text = end + 1;
    }
    while (valid && *text != '\0')
        valid = read_line(history, &text);
    if (valid)
        return ERR_NONE;
    history_free(history);
    return ERR_CORRUPT;
}

void history_free(struct history *history)
{
    free(history->series);
    *history = (struct history){0};
}
