/* Says why an instance waits for its data. A message fits VALUE_REASON_MAX if the names are of
 * ordinary length. */
#include <stdio.h>
#include <string.h>

#include "agent/core/data/current.h"
#include "agent/core/data/disks.h"
#include "agent/core/data/replaced.h"
#include "agent/desired/points.h"
#include "proto/base/text.h"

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

/* The same, but rounded up. */
static void format_limit(int64_t seconds, char *text, size_t size)
{
    int64_t unit = 1;

    if (seconds >= 2 * DAY_S)
        unit = DAY_S;
    else if (seconds >= 2 * HOUR_S)
        unit = HOUR_S;
    else if (seconds >= 2 * MINUTE_S)
        unit = MINUTE_S;
    format_age((seconds + unit - 1) / unit * unit, text, size);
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

/* Whether others wait for the node of @claim too, and restore --all would start each of them. It
 * takes only folders that have a current copy. */
static bool is_one_of_all(const struct data *data, const struct data_claim *claim)
{
    bool has_other = false;

    for (size_t i = 0; i < data->claims.count; i++) {
        const struct data_claim *other = &data->claims.items[i];
        uint32_t replica;
        const struct desired_workload *w = data_workload(data, other->instance, &replica);

        if (other == claim || !node_id_equal(other->node, claim->node) || w == NULL ||
            replica >= w->replicas || !data_binds(data, other, w))
            continue;
        if (current_find(data, other).holder == NULL)
            return false;
        has_other = true;
    }
    return has_other;
}

/* Whether the folder of @claim is a server's, whose databases are in the points of some app. */
static bool is_in_points(const struct data *data, const struct data_claim *claim)
{
    const struct desired *desired = data->core->desired;
    uint32_t replica;
    const struct desired_workload *server = data_workload(data, claim->instance, &replica);

    for (size_t i = 0; desired != NULL && server != NULL && i < desired->workload_count; i++)
        if (points_include_server(desired, desired->workloads[i].app, server))
            return true;
    return false;
}

/* Says if the instance of @claim will start from its copy without a command. */
static void add_failover(const struct data *data, const struct data_claim *claim,
                         const struct current_copy *current, struct problem *why)
{
    const struct peer *owner = flock_find(data->flock, claim->node);
    uint32_t replica;
    const struct desired_workload *w = data_workload(data, claim->instance, &replica);

    if (w == NULL || w->backup.failover_s == 0 || owner == NULL || flock_present(owner))
        return;
    if (current->behind_s - current->silent_s <= CURRENT_LOSS_MAX_S)
        text_join(why->what, sizeof why->what, ", ", "and it is set to fail over after %u s",
                  (unsigned)w->backup.failover_s);
    else
        text_join(why->what, sizeof why->what, ", ", "which is too much for a failover");
}

static bool is_off_site_from_disk(const struct data *data, const struct data_claim *claim)
{
    uint32_t replica;

    return storage_of(data_workload(data, claim->instance, &replica)).disk != NULL &&
           data->core->desired->offsite != NULL;
}

/* Adds the newest copy and the command to @why. @condition is "", or ends in a comma. */
static void add_way_out(const struct data *data, const struct data_claim *claim,
                        const char *condition, struct problem *why)
{
    int64_t time;
    const struct peer *peer = data_find_copy(data, claim->folder, &time);
    const struct peer *absent = find_absent_member(data, claim);
    const struct current_copy current = current_find(data, claim);
    bool has_condition = condition[0] != '\0';
    char age[32];

    if (current.is_newest_data) {
        format_limit(current.behind_s, age, sizeof age);
        text_join(why->what, sizeof why->what, "; ", "its copy on %s lacks at most the last %s",
                  current.holder->head.name, age);
        add_failover(data, claim, &current, why);
    } else if (peer != NULL) {
        format_age(data->core->wall - time, age, sizeof age);
        text_join(why->what, sizeof why->what, "; ", "the newest copy is %s old, on %s", age,
                  peer->head.name);
    }
    /* That command takes a backup instead of the current copy, if the backup is newer. */
    if (current.holder != NULL && has_condition && replaced_stops_other(data, "")) {
        advice_set(&why->next, "%s run: {}", condition);
        advice_add_command(&why->next, REPLACED_COMMAND);
    } else if (current.is_newest_data && is_one_of_all(data, claim)) {
        advice_set(&why->next, "%s%s: {}. For all apps: {}", condition,
                   has_condition ? " run" : "Run");
        advice_add_command(&why->next, "agentctl restore %s", find_name(data, claim));
        advice_add_command(&why->next, "agentctl restore --all");
    } else if (current.holder != NULL || peer != NULL) {
        advice_set(&why->next, "%s%s: {}", condition, has_condition ? " run" : "Run");
        advice_add_command(&why->next, "agentctl restore %s", find_name(data, claim));
    } else if (absent != NULL) {
        text_join(why->what, sizeof why->what, "; ", "%s may have a copy, but is not responding",
                  absent->head.name);
        advice_set(&why->next, "Switch it on, and see {}");
        advice_add_command(&why->next, "agentctl data");
    } else if (!has_condition && is_off_site_from_disk(data, claim)) {
        text_join(why->what, sizeof why->what, "; ", "no Pi has a copy");
        advice_set(&why->next, "Once a disk is added, get its off-site backup with: {}");
        advice_add_command(&why->next, "agentctl restore %s", find_name(data, claim));
    } else if (may_have_other_folder(data, claim)) {
        text_join(why->what, sizeof why->what, "; ", "no copy is known");
        advice_set(&why->next, "To look for an older folder, run: {}");
        advice_add_command(&why->next, "agentctl data");
    } else if (data->core->desired != NULL && data->core->desired->offsite != NULL) {
        advice_set(&why->next, "%s%s: {}", condition,
                   has_condition ? " replace it and run" : "Run");
        advice_add_command(&why->next, "agentctl restore --offsite");
    } else if (is_in_points(data, claim)) {
        text_join(why->what, sizeof why->what, "; ", "it has no dump");
        advice_set(&why->next, "%s%s its apps' restore points: {}", condition,
                   has_condition ? " use" : "To use");
        advice_add_command(&why->next, "agentctl restore %s", find_name(data, claim));
    } else {
        text_join(why->what, sizeof why->what, "; ", "no copy is known");
        advice_set(&why->next, "%s%s empty: {}", condition, has_condition ? " begin" : "To begin");
        advice_add_command(&why->next, "agentctl restore %s --empty", find_name(data, claim));
    }
}

/* Only a Pi with another disk can take the data back at once. */
static void add_way_without_disk(const struct data *data, const struct data_claim *claim,
                                 const struct value_disk *disk, struct problem *why)
{
    const char *remedy = disk->state == VALUE_DISK_MISSING ? "Plug it in." : "Plug it in again.";
    char condition[PHRASE_MAX];
    int64_t time;

    if (data_find_copy(data, claim->folder, &time) == NULL &&
        current_find(data, claim).holder == NULL) {
        advice_set(&why->next, "%s If it is lost, begin with: {}", remedy);
        advice_add_command(&why->next, "agentctl disk remove %s", disk->name);
        return;
    }
    snprintf(condition, sizeof condition, "%s If it is lost,", remedy);
    add_way_out(data, claim, condition, why);
}

static void describe_rename(const struct data *data, const struct data_claim *claim,
                            struct problem *why)
{
    const struct data_claim *source = data_find_source(data, claim);
    const char *name = find_name(data, claim);
    char id[DATA_FOLDER_TEXT];

    data_folder_format(claim->folder, id);
    problem_describe(why, "may be %s renamed", source != NULL ? source->instance : "a workload");
    advice_set(&why->next, "Use that data: {}, or begin empty: {}");
    advice_add_command(&why->next, "agentctl restore %s %s", name, id);
    advice_add_command(&why->next, "agentctl restore %s --empty", name);
}

static bool describe_proposal(const struct data *data, const struct data_claim *claim,
                              struct problem *why)
{
    const struct peer *peer = data_find_lagging(data);

    if (peer == NULL || claim->state == DATA_NOTED) {
        problem_describe(why, "waits for %s to take its data folder", claim->node_name);
    } else if (flock_present(peer)) {
        problem_describe(why, "waits for %s to store where its data is", peer->head.name);
    } else {
        problem_describe(why, "waits for %s, which may have data of it", peer->head.name);
        advice_set(&why->next, "If %s is off for good, begin empty: {}", peer->head.name);
        advice_add_command(&why->next, "agentctl restore %s --empty", find_name(data, claim));
    }
    return true;
}

static void describe_doubt(const struct data *data, const struct data_claim *claim,
                           struct problem *why)
{
    const struct peer *absent = find_absent_member(data, claim);

    if (absent == NULL) {
        problem_describe(why, "waits for the other nodes to report where its data is");
        return;
    }
    problem_describe(why, "waits for %s, which may have taken it over and have newer data",
                     absent->head.name);
    advice_set(&why->next, "Switch it on. If it is off for good: {}");
    advice_add_command(&why->next, REPLACED_COMMAND);
}

/* Finds the disk with the folder of @claim, if that does not work. */
static bool find_lost_disk(const struct data *data, const struct data_claim *claim,
                           struct value_disk *disk)
{
    uint32_t replica;
    const struct desired_workload *w = data_workload(data, claim->instance, &replica);

    return w != NULL && disks_find_used(data->flock, claim->node, w->name, disk) &&
           disk->state != VALUE_DISK_SOUND;
}

const struct peer *data_find_moved_disk(const struct data *data, const struct data_claim *claim,
                                        struct value_disk *found)
{
    const struct peer *owner = flock_find(data->flock, claim->node);
    uint32_t replica;
    const struct desired_workload *w = data_workload(data, claim->instance, &replica);
    struct value_disk own;
    bool is_known = w != NULL && disks_find_used(data->flock, claim->node, w->name, &own);
    const char *name = is_known ? own.name : storage_of(w).disk;
    const struct peer *finder =
        name != NULL ? disks_find_plugged(data->flock, name, claim->node) : NULL;
    bool is_out_of_reach = owner == NULL || !flock_present(owner) ||
                           data_flag_of(data, owner, claim) == DATA_FLAG_MISSING;

    if (w == NULL || finder == NULL || !is_out_of_reach ||
        !disks_find_used(data->flock, finder->id, w->name, found) ||
        strcmp(found->name, name) != 0 || data_flag_of(data, finder, claim) != DATA_FLAG_UNUSED)
        return NULL;
    return finder;
}

static bool describe_moved_disk(const struct data *data, const struct data_claim *claim,
                                struct problem *why)
{
    struct value_disk disk;
    const struct peer *finder = data_find_moved_disk(data, claim, &disk);

    if (finder == NULL)
        return false;
    problem_describe(why, "has its data on the disk %s, which is now on %s", disk.name,
                     finder->head.name);
    advice_set(&why->next, "To run it there: {}");
    advice_add_command(&why->next, "agentctl restore %s", find_name(data, claim));
    return true;
}

bool data_find_wait(const struct data *data, const struct data_claim *claim, struct problem *why)
{
    const struct peer *peer = flock_find(data->flock, claim->node);
    const char *node = claim->node_name;
    char condition[PHRASE_MAX] = "";
    struct value_disk disk;

    if (claim->state == DATA_RENAMED) {
        describe_rename(data, claim, why);
        return true;
    }
    if (describe_moved_disk(data, claim, why))
        return true;
    if (peer == NULL) {
        problem_describe(why, "waits for its data, which was on the previous SD card of %s", node);
    } else if (!flock_present(peer) && data->holds_all) {
        problem_describe(why, "has its data on %s, and does not run on a card that was replaced",
                         node);
        return true;
    } else if (!flock_present(peer)) {
        problem_describe(why, "waits for %s, which has its data", node);
        snprintf(condition, sizeof condition, "If %s is off for good,", node);
    } else if (find_lost_disk(data, claim, &disk)) {
        problem_describe(why, "waits for the disk %s of %s, which %s", disk.name, node,
                         value_disk_describe(disk.state));
        if (disk.state != VALUE_DISK_MOUNTING)
            add_way_without_disk(data, claim, &disk, why);
        return true;
    } else {
        switch (data_flag_of(data, peer, claim)) {
        case DATA_FLAG_MISSING:
            problem_describe(why, "waits for its data folder, which is missing on %s", node);
            break;
        case DATA_FLAG_EMPTIED:
            problem_describe(why, "waits for its data: its folder on %s was emptied", node);
            break;
        case DATA_FLAG_HELD:
            if (peer->self && data->holds_all) {
                problem_describe(why, "is stopped, because this card was replaced");
                advice_set(&why->next, "To save its data: {}");
                advice_add_command(&why->next, "sudo agentctl data export %s --to FILE",
                                   find_name(data, claim));
            } else {
                problem_describe(why, "is stopped on %s while its data is copied", node);
            }
            return true;
        default:
            if (replaced_is_possible(data, claim)) {
                describe_doubt(data, claim, why);
                return true;
            }
            return claim->state != DATA_KEPT && describe_proposal(data, claim, why);
        }
    }
    add_way_out(data, claim, condition, why);
    return true;
}

bool data_describe_wait(const struct data *data, const struct data_claim *claim, char *text,
                        size_t size)
{
    char whole[ADVICE_MAX];
    struct problem why;

    if (!data_find_wait(data, claim, &why))
        return false;
    problem_write(&why, whole, sizeof whole);
    /* A cut in the middle would leave a command without its condition. The status has it all. */
    if (strlen(whole) >= size) {
        advice_set(&why.next, "See {}");
        advice_add_command(&why.next, "agentctl status");
    }
    problem_write(&why, text, size);
    return true;
}

void data_describe_left_behind(const struct data *data, const struct data_claim *claim,
                               const char *node, struct problem *why)
{
    const struct data_claim *source =
        claim->state == DATA_RENAMED ? data_find_source(data, claim) : NULL;
    bool is_gone = flock_find(data->flock, claim->node) == NULL;

    problem_describe(why, "%s was started on %s without the files that %s left on %s%s",
                     claim->instance, node, source != NULL ? source->instance : "it",
                     is_gone ? "the previous SD card of " : "", claim->node_name);
    advice_set(&why->next, "See {}, and add \"data: keep\" or \"data: scratch\" to its spec");
    advice_add_command(&why->next, "agentctl data");
}
