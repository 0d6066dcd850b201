#include "tools/agentctl/data/offsite/history.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/data/listing.h"
#include "proto/base/text.h"

#define DAY_S 86400
#define MONDAY_DAYS 3 /* 1970 began three days after a Monday */
#define SERIES 3

static bool matches(const struct answer_snapshot *snapshot, const char *host, const char *name)
{
    return (host == NULL || strcmp(snapshot->cluster, host) == 0) &&
           (name == NULL || listing_has_name(snapshot->names, name));
}

struct answer_snapshot snapshot_find(const json_t *snapshots, const char *id, const char *host,
                                     const char *name)
{
    struct answer_snapshot snapshot = {0};

    while (answer_next_snapshot(snapshots, &snapshot))
        if ((id == NULL || strcmp(snapshot.id, id) == 0) && matches(&snapshot, host, name))
            break;
    return snapshot;
}

struct answer_snapshot snapshot_find_long(const json_t *snapshots, const char *id, const char *host)
{
    char start[sizeof "01234567"];

    snprintf(start, sizeof start, "%.8s", id);
    return snapshot_find(snapshots, start, host, NULL);
}

struct answer_snapshot snapshot_find_older(const json_t *snapshots,
                                           const struct answer_snapshot *newer, const char *name)
{
    struct answer_snapshot snapshot = {0};
    bool is_older = false;

    while (answer_next_snapshot(snapshots, &snapshot)) {
        if (is_older && matches(&snapshot, newer->cluster, name))
            break;
        is_older = is_older || snapshot.json == newer->json;
    }
    return snapshot;
}

static bool continues_data(const struct answer_snapshot *newer, const struct answer_snapshot *older)
{
    for (size_t i = 0; i < json_array_size(older->names); i++)
        if (matches(newer, NULL, json_string_value(json_array_get(older->names, i))))
            return true;
    return json_array_size(older->names) == 0;
}

bool history_is_one_line(const json_t *snapshots)
{
    struct answer_snapshot newer = {0};

    for (struct answer_snapshot older = {0}; answer_next_snapshot(snapshots, &older);
         newer = older) {
        if (newer.json == NULL || strcmp(older.cluster, newer.cluster) == 0)
            continue;
        if (snapshot_find_older(snapshots, &newer, NULL).json != NULL ||
            !continues_data(&newer, &older))
            return false;
    }
    return true;
}

/* Sets @periods to the numbers of the day, the week and the month of @snapshot. */
static void find_periods(const struct answer_snapshot *snapshot, int64_t periods[SERIES])
{
    const char *utc = snapshot->utc;

    periods[0] = snapshot->time / DAY_S;
    periods[1] = (periods[0] + MONDAY_DAYS) / 7;
    periods[2] = snapshot->time != 0 ? strtoll(utc, NULL, 10) * 12 + strtoll(utc + 5, NULL, 10) : 0;
}

/* Sets the flag in @kept of each snapshot in the history of @name; NULL: of the node's archive.
 * What a wrong clock has dated in the future is kept, but takes no other snapshot's place. */
static void mark_history(const json_t *snapshots, const char *host, const char *name, int64_t now,
                         bool *kept)
{
    unsigned left[SERIES] = {HISTORY_DAYS, HISTORY_WEEKS, HISTORY_MONTHS};
    int64_t latest[SERIES] = {-1, -1, -1}, periods[SERIES];
    struct answer_snapshot snapshot = {0};

    for (size_t i = 0; answer_next_snapshot(snapshots, &snapshot); i++) {
        if (!matches(&snapshot, host, name))
            continue;
        find_periods(&snapshot, periods);
        kept[i] = kept[i] || snapshot.time >= now - HISTORY_ALL_S;
        for (size_t k = 0; k < SERIES && snapshot.time <= now; k++) {
            if (left[k] == 0 || periods[k] == latest[k])
                continue;
            latest[k] = periods[k];
            left[k]--;
            kept[i] = true;
        }
    }
}

json_t *history_list_expired(const json_t *snapshots, const char *host, int64_t now)
{
    bool *kept = calloc(json_array_size(snapshots) + 1, sizeof *kept);
    json_t *expired = kept != NULL ? json_array() : NULL;
    const json_t *name;
    size_t k;

    if (expired == NULL) {
        free(kept);
        return NULL;
    }
    mark_history(snapshots, host, NULL, now, kept);
    for (struct answer_snapshot s = {0}; answer_next_snapshot(snapshots, &s);) {
        json_array_foreach(s.names, k, name)
        {
            if (snapshot_find(snapshots, NULL, host, json_string_value(name)).json == s.json)
                mark_history(snapshots, host, json_string_value(name), now, kept);
        }
    }
    for (struct answer_snapshot s = {0}; answer_next_snapshot(snapshots, &s);)
        if (!kept[s.next - 1] && matches(&s, host, NULL))
            json_array_append_new(expired, json_string(s.id));
    free(kept);
    return expired;
}
