/* Says why an instance waits for its data. A message fits VALUE_REASON_MAX if the names are of
 * ordinary length. */
#include <stdio.h>
#include <string.h>

#include "agent/core/data/data.h"

#define MINUTE_S INT64_C(60)
#define HOUR_S (60 * MINUTE_S)
#define DAY_S (24 * HOUR_S)
#define PHRASE_MAX 160

/* The name to use in a command: the workload's, unless it has several replicas. */
static const char *find_name(const struct data *data, const struct data_claim *claim)
{
    uint32_t replica;
    const struct desired_workload *w = data_workload(data, claim->instance, &replica);

    return w != NULL && w->replicas == 1 && replica == 0 ? w->name : claim->instance;
}

static void format_age(int64_t seconds, char *text, size_t size)
{
    if (seconds < 2 * MINUTE_S)
        snprintf(text, size, "%d s", seconds > 0 ? (int)seconds : 0);
    else if (seconds < 2 * HOUR_S)
        snprintf(text, size, "%d min", (int)(seconds / MINUTE_S));
    else if (seconds < 2 * DAY_S)
        snprintf(text, size, "%d h", (int)(seconds / HOUR_S));
    else
        snprintf(text, size, "%lld days", (long long)(seconds / DAY_S));
}

/* An operation sets a folder aside, which no record reports, or leaves an unused one. */
static bool may_have_other_folder(const struct data *data, const struct data_claim *claim)
{
    for (size_t i = 0; i < data->flock->peer_count; i++)
        if (data_flag_of(data, &data->flock->peers[i], claim) == DATA_FLAG_UNUSED)
            return true;
    return claim->epoch > 0;
}

/* An absent member, other than the folder's own node, that may have a copy; or NULL. Its records do
 * not tell, because they may be outdated, or lost in a restart of this node. */
static const struct peer *find_absent_member(const struct data *data,
                                             const struct data_claim *claim)
{
    for (size_t i = 0; i < data->flock->peer_count; i++) {
        const struct peer *peer = &data->flock->peers[i];

        if (!flock_present(peer) && peer->head.role != VALUE_ROLE_WITNESS &&
            !node_id_equal(peer->id, claim->node))
            return peer;
    }
    return NULL;
}

/* Appends the newest copy and the command to @text. @remedy is "" or a condition that ends in a
 * comma. */
static void append_way_out(const struct data *data, const struct data_claim *claim,
                           const char *remedy, char *text, size_t size)
{
    size_t used = strlen(text);
    int64_t time;
    const struct peer *peer = data_find_copy(data, claim->folder, &time);
    const struct peer *absent = find_absent_member(data, claim);
    char age[32];

    if (peer == NULL && absent != NULL) {
        snprintf(text + used, size - used,
                 "; %s may have a copy, but is not responding. Switch it on, and see agentctl data",
                 absent->head.name);
        return;
    }
    if (peer == NULL && may_have_other_folder(data, claim)) {
        snprintf(text + used, size - used,
                 "; no copy is known. To look for an older folder, run: agentctl data");
        return;
    }
    if (peer == NULL && data->core->desired != NULL && data->core->desired->offsite != NULL) {
        snprintf(text + used, size - used, ". %s%s: sudo agentctl offsite restore", remedy,
                 remedy[0] != '\0' ? " replace it and run" : "Run");
        return;
    }
    if (peer == NULL) {
        snprintf(text + used, size - used, "; no copy is known. %s%s empty: agentctl data new %s",
                 remedy, remedy[0] != '\0' ? " begin" : "To begin", find_name(data, claim));
        return;
    }
    format_age(data->core->wall - time, age, sizeof age);
    snprintf(text + used, size - used,
             "; the newest copy is %s old, on %s. %s%s: agentctl data restore %s", age,
             peer->head.name, remedy, remedy[0] != '\0' ? " run" : "Run", find_name(data, claim));
}

static void describe_rename(const struct data *data, const struct data_claim *claim, char *text,
                            size_t size)
{
    const struct data_claim *source = data_find_source(data, claim);
    const char *name = find_name(data, claim);
    char id[DATA_FOLDER_TEXT];

    data_folder_format(claim->folder, id);
    snprintf(text, size,
             "may be %s renamed. Use that data: agentctl data restore %s %s, or begin empty: "
             "agentctl data new %s",
             source != NULL ? source->instance : "a workload", name, id, name);
}

static bool describe_proposal(const struct data *data, const struct data_claim *claim, char *text,
                              size_t size)
{
    const struct peer *peer = data_find_lagging(data);

    if (peer == NULL || claim->state == DATA_NOTED)
        snprintf(text, size, "waits for %s to take its data folder", claim->node_name);
    else if (flock_present(peer))
        snprintf(text, size, "waits for %s to store where its data is", peer->head.name);
    else
        snprintf(text, size,
                 "waits for %s, which may have data of it. If %s is off for good, begin empty: "
                 "agentctl data new %s",
                 peer->head.name, peer->head.name, find_name(data, claim));
    return true;
}

bool data_describe_wait(const struct data *data, const struct data_claim *claim, char *text,
                        size_t size)
{
    const struct peer *peer = flock_find(data->flock, claim->node);
    const char *node = claim->node_name;
    char remedy[PHRASE_MAX] = "";

    if (claim->state == DATA_RENAMED) {
        describe_rename(data, claim, text, size);
        return true;
    }
    if (peer == NULL) {
        snprintf(text, size, "waits for its data, which was on the previous SD card of %s", node);
    } else if (!flock_present(peer) && data->holds_all) {
        snprintf(text, size, "has its data on %s, and does not run on a card that was replaced",
                 node);
        return true;
    } else if (!flock_present(peer)) {
        snprintf(text, size, "waits for %s, which has its data", node);
        snprintf(remedy, sizeof remedy, "If %s is off for good,", node);
    } else {
        switch (data_flag_of(data, peer, claim)) {
        case DATA_FLAG_MISSING:
            snprintf(text, size, "waits for its data folder, which is missing on %s", node);
            break;
        case DATA_FLAG_EMPTIED:
            snprintf(text, size, "waits for its data: its folder on %s was emptied", node);
            break;
        case DATA_FLAG_HELD:
            if (peer->self && data->holds_all)
                snprintf(text, size,
                         "is stopped, because this card was replaced. To save its data: sudo "
                         "agentctl data export %s --to FILE",
                         find_name(data, claim));
            else
                snprintf(text, size, "is stopped on %s while its data is copied", node);
            return true;
        default:
            return claim->state != DATA_KEPT && describe_proposal(data, claim, text, size);
        }
    }
    append_way_out(data, claim, remedy, text, size);
    return true;
}

void data_describe_left_behind(const struct data *data, const struct data_claim *claim,
                               const char *node, char *text, size_t size)
{
    const struct data_claim *source =
        claim->state == DATA_RENAMED ? data_find_source(data, claim) : NULL;
    bool is_gone = flock_find(data->flock, claim->node) == NULL;

    snprintf(text, size,
             "%s was started on %s without the files that %s left on %s%s. See agentctl data, and "
             "add \"data: keep\" or \"data: scratch\" to its spec",
             claim->instance, node, source != NULL ? source->instance : "it",
             is_gone ? "the previous SD card of " : "", claim->node_name);
}
