#include "tools/agentctl/data/offsite/history.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/rfc3339.h"
#include "tools/agentctl/lib/agentctl.h"

#define DAY_S 86400
#define MONDAY_DAYS 3 /* 1970 began three days after a Monday */
#define SERIES 3

static bool matches(const json_t *snapshot, const char *host, const char *name)
{
    return (host == NULL || member_is(snapshot, "cluster", host)) &&
           (name == NULL || listing_has_name(json_object_get(snapshot, "data"), name));
}

const json_t *snapshot_find(const json_t *snapshots, const char *id, const char *host,
                            const char *name)
{
    const json_t *snapshot;
    size_t i;

    json_array_foreach(snapshots, i, snapshot)
    {
        if ((id == NULL || member_is(snapshot, "id", id)) && matches(snapshot, host, name))
            return snapshot;
    }
    return NULL;
}

const json_t *snapshot_find_older(const json_t *snapshots, const json_t *newer, const char *name)
{
    const json_t *snapshot;
    bool is_older = false;
    size_t i;

    json_array_foreach(snapshots, i, snapshot)
    {
        if (is_older && matches(snapshot, member_string(newer, "cluster"), name))
            return snapshot;
        is_older = is_older || snapshot == newer;
    }
    return NULL;
}

static bool continues_data(const json_t *newer, const json_t *older)
{
    const json_t *names = json_object_get(older, "data");

    for (size_t i = 0; i < json_array_size(names); i++)
        if (matches(newer, NULL, json_string_value(json_array_get(names, i))))
            return true;
    return json_array_size(names) == 0;
}

bool history_is_one_line(const json_t *snapshots)
{
    for (size_t i = 1; i < json_array_size(snapshots); i++) {
        const json_t *newer = json_array_get(snapshots, i - 1);
        const json_t *older = json_array_get(snapshots, i);

        if (member_is(older, "cluster", member_string(newer, "cluster")))
            continue;
        if (snapshot_find_older(snapshots, newer, NULL) != NULL || !continues_data(newer, older))
            return false;
    }
    return true;
}

/* Sets @periods to the numbers of the day, the week and the month of @snapshot. Returns its time.
 */
static int64_t read_time(const json_t *snapshot, int64_t periods[SERIES])
{
    const char *text = member_string(snapshot, "time");
    int64_t us = 0;
    bool is_valid = rfc3339_parse(text, strlen(text), &us);

    periods[0] = us / RFC3339_SECOND / DAY_S;
    periods[1] = (periods[0] + MONDAY_DAYS) / 7;
    periods[2] = is_valid ? strtoll(text, NULL, 10) * 12 + strtoll(text + 5, NULL, 10) : 0;
    return us / RFC3339_SECOND;
}

/* Sets the flag in @kept of each snapshot in the history of @name; NULL: of the node's archive.
 * What a wrong clock has dated in the future is kept, but takes no other snapshot's place. */
static void mark_history(const json_t *snapshots, const char *host, const char *name, int64_t now,
                         bool *kept)
{
    unsigned left[SERIES] = {HISTORY_DAYS, HISTORY_WEEKS, HISTORY_MONTHS};
    int64_t latest[SERIES] = {-1, -1, -1}, periods[SERIES];
    const json_t *snapshot;
    size_t i;

    json_array_foreach(snapshots, i, snapshot)
    {
        int64_t time;

        if (!matches(snapshot, host, name))
            continue;
        time = read_time(snapshot, periods);
        kept[i] = kept[i] || time >= now - HISTORY_ALL_S;
        for (size_t k = 0; k < SERIES && time <= now; k++) {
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
    const json_t *snapshot, *name;
    size_t i, k;

    if (expired == NULL) {
        free(kept);
        return NULL;
    }
    mark_history(snapshots, host, NULL, now, kept);
    json_array_foreach(snapshots, i, snapshot)
    {
        json_array_foreach(json_object_get(snapshot, "data"), k, name)
        {
            if (snapshot_find(snapshots, NULL, host, json_string_value(name)) == snapshot)
                mark_history(snapshots, host, json_string_value(name), now, kept);
        }
    }
    json_array_foreach(snapshots, i, snapshot)
    {
        if (!kept[i] && matches(snapshot, host, NULL))
            json_array_append(expired, json_object_get(snapshot, "id"));
    }
    free(kept);
    return expired;
}
