/* Adds the data folders to the status, with what is wrong with each. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/data/disks.h"
#include "agent/core/data/replaced.h"
#include "agent/core/data/systems.h"
#include "agent/core/status_parts.h"
#include "agent/core/work/current/current.h"

/* The record of @instance on the first present node other than @except where its process lives. */
static const struct status_instance *find_running(const struct status *status, const char *instance,
                                                  node_id except)
{
    for (size_t i = 0; i < status->instance_count; i++) {
        const struct status_instance *found = &status->instances[i];

        if (found->node_alive && found->value.pid != 0 && !node_id_equal(found->node, except) &&
            strcmp(found->name, instance) == 0)
            return found;
    }
    return NULL;
}

static const struct peer *find_unused(const struct data *data, const struct data_claim *claim)
{
    assert(data->flock->peers != NULL); /* this node is always among them */
    for (size_t i = 0; i < data->flock->peer_count; i++)
        if (data_flag_of(data, &data->flock->peers[i], claim) == DATA_FLAG_UNUSED)
            return &data->flock->peers[i];
    return NULL;
}

static bool is_selected(const struct peer *peer, const struct desired_workload *w)
{
    const struct place_node node = {.name = peer->head.name, .labels = peer->labels};

    return place_eligible(w, &node);
}

bool status_lacks_records(const struct peer *peer)
{
    return !flock_present(peer) && peer->commit.commit[0] == '\0' &&
           peer->head.role != VALUE_ROLE_WITNESS;
}

static bool has_only_local_copies(const struct data *data, const struct data_claim *claim)
{
    for (size_t i = 0; i < data->flock->peer_count; i++) {
        const struct peer *peer = &data->flock->peers[i];

        if (!node_id_equal(peer->id, claim->node) &&
            (status_lacks_records(peer) || data_newest_copy(data, peer->id, claim->folder) > 0))
            return false;
    }
    return data_newest_copy(data, claim->node, claim->folder) > 0;
}

/* What is known of the folder on @unused, as a clause or "". */
static const char *compare_unused(const struct data *data, const struct data_claim *claim,
                                  const struct peer *unused)
{
    const struct value_current copy = current_read_copy(data, claim->node, claim->instance);
    const struct value_folder former = current_read_folder(data, unused->id, claim->instance);
    /* With an interval, the record is still from the time when that folder was in use. */
    bool is_final = former.interval_s == 0 && former.copied != 0;

    if (!copy.is_used)
        return "";
    if (is_final && node_id_equal(copy.origin, unused->id) && former.copied == copy.fingerprint)
        return ", from which every write was copied";
    return ", which may have writes that the copy lacked";
}

/* A member that is off may have a disk. */
static bool has_only_one_disk(const struct data *data, const struct data_claim *claim,
                              const struct desired_workload *w)
{
    for (size_t i = 0; i < data->flock->peer_count; i++) {
        const struct peer *peer = &data->flock->peers[i];

        if (!node_id_equal(peer->id, claim->node) &&
            (status_lacks_records(peer) || disks_have_place(data->flock, peer->id, w)))
            return false;
    }
    return storage_of(w).disk != NULL;
}

static void describe_one_disk(const struct data *data, const struct desired_workload *w,
                              struct status_data *out)
{
    if (data->core->desired->offsite != NULL || w->backup.suspend)
        return;
    out->problem = STATUS_DATA_ONE_DISK;
    problem_describe(&out->details,
                     "%s and its restore points are only on the disk %s of %s, and would be lost "
                     "with it",
                     out->claim->instance, out->disk, out->claim->node_name);
    advice_set(&out->details.next, "Give another Pi a disk with {}, or run: {}");
    advice_add_command(&out->details.next, "agentctl disk add LABEL");
    advice_add_command(&out->details.next, "agentctl add offsite DESTINATION");
}

static void describe_without_disk(const struct data *data, const struct desired_workload *w,
                                  struct status_data *out)
{
    const struct flock *flock = data->flock;

    out->problem = STATUS_DATA_MISPLACED;
    problem_describe(&out->details, "%s stays with its data on %s, which lacks the disk for it",
                     out->claim->instance, out->claim->node_name);
    for (const struct peer *peer = flock->peers; peer < flock->peers + flock->peer_count; peer++)
        if (flock_present(peer) && is_selected(peer, w) && disks_suit(flock, peer->id, w)) {
            advice_set(&out->details.next, "To move both: {}");
            advice_add_command(&out->details.next, "agentctl data move %s %s", out->claim->instance,
                               peer->head.name);
            return;
        }
    advice_set(&out->details.next, "Plug one in, and run: {}");
    advice_add_command(&out->details.next, "agentctl disk add LABEL");
}

static void describe_unused(const struct data *data, const struct peer *unused,
                            struct status_data *out)
{
    const struct data_claim *claim = out->claim;

    out->problem = STATUS_DATA_UNUSED;
    problem_describe(&out->details, "%s uses its folder on %s, and %s has another one%s",
                     claim->instance, claim->node_name, unused->head.name,
                     compare_unused(data, claim, unused));
    advice_set(&out->details.next, "Both are kept: {} lists them for you to choose");
    advice_add_command(&out->details.next, "agentctl data");
}

static void describe_kept(const struct data *data, const struct status *status,
                          const struct desired_workload *w, struct status_data *out)
{
    const struct data_claim *claim = out->claim;
    const struct peer *unused = find_unused(data, claim);
    const struct peer *holder = flock_find(data->flock, claim->node);
    enum data_flag flag = holder != NULL ? data_flag_of(data, holder, claim) : DATA_FLAG_NONE;
    struct problem wait;

    if (find_running(status, claim->instance, NODE_NONE) == NULL &&
        data_find_wait(data, claim, &wait)) {
        problem_describe(&out->details, "%s %s", claim->instance, wait.what);
        out->details.next = wait.next;
        out->problem = holder != NULL && flock_present(holder) && flag == DATA_FLAG_HELD
                           ? STATUS_DATA_HELD
                           : STATUS_DATA_WAITS;
    } else if (claim->state == DATA_KEPT &&
               (flag == DATA_FLAG_MISSING || flag == DATA_FLAG_EMPTIED)) {
        out->problem = STATUS_DATA_GONE;
        problem_describe(
            &out->details,
            "%s still runs, but its data folder on %s %s, so it will not be started again",
            claim->instance, claim->node_name,
            flag == DATA_FLAG_MISSING ? "is missing" : "was emptied");
        advice_set(&out->details.next, "See {}");
        advice_add_command(&out->details.next, "agentctl data");
    } else if (unused != NULL) {
        describe_unused(data, unused, out);
    } else if (holder != NULL && flock_present(holder) && !disks_suit(data->flock, holder->id, w)) {
        describe_without_disk(data, w, out);
    } else if (holder != NULL && !is_selected(holder, w)) {
        out->problem = STATUS_DATA_MISPLACED;
        problem_describe(&out->details, "%s stays with its data on %s, which its manifest excludes",
                         claim->instance, claim->node_name);
        advice_set(&out->details.next, "To move both: {}");
        advice_add_command(&out->details.next, "agentctl data move %s NODE", claim->instance);
    } else if (out->disk[0] != '\0' && has_only_one_disk(data, claim, w)) {
        describe_one_disk(data, w, out);
    } else if (w->backup.schedule != NULL && has_only_local_copies(data, claim)) {
        out->problem = STATUS_DATA_SAME_CARD;
        problem_describe(&out->details, "The copies of %s are only on %s, the same %s as the data",
                         claim->instance, claim->node_name,
                         out->disk[0] != '\0' ? "disk" : "SD card");
        advice_set(&out->details.next, "Keep one elsewhere: {}");
        advice_add_command(&out->details.next, "sudo agentctl data export %s --to data.tar.gz",
                           claim->instance);
    }
}

static void describe_unset(const struct data *data, const struct status *status,
                           const struct desired_workload *w, struct status_data *out)
{
    const struct data_claim *claim = out->claim;
    const struct peer *holder = flock_find(data->flock, claim->node);
    bool is_lost = claim->state == DATA_RENAMED ||
                   (holder != NULL && data_flag_of(data, holder, claim) == DATA_FLAG_MISSING);
    const struct status_instance *running =
        find_running(status, claim->instance, is_lost ? NODE_NONE : claim->node);
    const struct peer *unused = find_unused(data, claim);

    if (running != NULL) {
        out->problem = STATUS_DATA_LEFT_BEHIND;
        data_describe_left_behind(data, claim, running->node_name, &out->details);
    } else if (unused != NULL) {
        struct data_claim other = *claim;

        other.node = unused->id;
        memcpy(other.node_name, unused->head.name, sizeof other.node_name);
        out->problem = STATUS_DATA_LEFT_BEHIND;
        data_describe_left_behind(data, &other, claim->node_name, &out->details);
    } else if (claim->state == DATA_NOTED) {
        out->problem = STATUS_DATA_UNSET;
        problem_describe(
            &out->details,
            "%s has files on %s and no data setting, so it may be started without them", w->name,
            claim->node_name);
        advice_set(&out->details.next,
                   "Add \"data: keep\" or \"data: scratch\" to its spec in %.100s", w->file);
    }
}

/* A stop does not choose between two folders. The second one of a pair is its standby's. */
static void describe_stopped(const struct data *data, const struct desired_workload *w,
                             struct status_data *out)
{
    const struct peer *unused = find_unused(data, out->claim);

    if (unused != NULL && w->pair == NULL)
        describe_unused(data, unused, out);
}

/* Removing a workload does not choose between its folders, and a rename takes only one of them. */
static void describe_orphan(const struct data *data, struct status_data *out)
{
    const struct data_claim *claim = out->claim;
    const struct peer *unused = claim->state == DATA_KEPT ? find_unused(data, claim) : NULL;

    out->problem = STATUS_DATA_ORPHAN;
    out->has_two_folders = unused != NULL;
    if (unused != NULL) {
        problem_describe(&out->details,
                         "%s was removed with its folder on %s, and %s has another one%s",
                         claim->instance, claim->node_name, unused->head.name,
                         compare_unused(data, claim, unused));
        advice_set(&out->details.next, "Both are kept: {} lists them");
        advice_add_command(&out->details.next, "agentctl data list %s", claim->instance);
        return;
    }
    problem_describe(&out->details, "%s has a data folder on %s, and its workload was removed",
                     claim->instance, claim->node_name);
    advice_set(&out->details.next, "The folder stays until {}");
    advice_add_command(&out->details.next, "agentctl data remove %s", claim->instance);
}

/* Whether @app runs nowhere, and has the folder of @w by dataFrom. */
static bool waits_with(const struct status *status, const struct status_app *app,
                       const struct desired_workload *w)
{
    const struct desired_workload *own = desired_workload(status->desired, app->name);

    return app->pending != NULL && own != NULL && own->data_from != NULL &&
           strcmp(own->data_from, w->name) == 0;
}

/* Marks the instance as kept, and gives the users of its folder the present reason for a wait. The
 * reason of the last placement has the age that the copy had then. */
static void update_app(struct status *status, const struct desired_workload *w,
                       const struct status_data *item)
{
    bool is_down = item->problem == STATUS_DATA_WAITS || item->problem == STATUS_DATA_HELD;

    for (size_t i = 0; i < status->instance_count; i++) {
        struct status_instance *instance = &status->instances[i];

        if (strcmp(instance->name, item->claim->instance) != 0)
            continue;
        instance->kept = node_id_equal(instance->node, item->claim->node);
        instance->moves = item->moves;
    }
    for (size_t i = 0; is_down && i < status->app_count; i++)
        if (strcmp(status->apps[i].name, w->name) == 0 || waits_with(status, &status->apps[i], w))
            status->apps[i].pending = item->text;
}

static void describe_current(const struct work *work, struct status_data *out)
{
    const struct desired_workload *w = current_workload(work, out->claim);
    struct current_copy copy;

    if (w == NULL)
        return;
    copy = current_find(work->data, out->claim);
    out->moves = current_is_moving(work, out->claim);
    out->current =
        (struct status_current){.is_wanted = true,
                                .node_name = copy.holder != NULL ? copy.holder->head.name : NULL,
                                .time = copy.complete_at,
                                .behind_s = copy.behind_s,
                                .is_late = current_is_late(work, out->claim, &copy),
                                .is_newest_data = copy.is_newest_data,
                                .is_restored = current_is_restored(work->data, out->claim),
                                .stays = w->backup.stays};
}

static void describe_system(const struct data *data, struct status_data *out)
{
    const struct peer *upgrader = systems_find_upgrade(data->flock, out->claim->instance);

    out->system = systems_of_folder(data, out->claim);
    out->upgraded_by = upgrader != NULL ? upgrader->head.name : NULL;
}

/* A node into which it is plugged comes before one that has had it. */
static struct status_added_disk find_added_disk(const struct flock *flock, const char *name)
{
    const struct peer *plugged = disks_find_plugged(flock, name, NODE_NONE);
    struct status_added_disk found = {.value.state = VALUE_DISK_MISSING};

    for (const struct peer *peer = flock->peers; peer < flock->peers + flock->peer_count; peer++)
        if ((plugged == NULL || peer == plugged) &&
            disks_find(flock, peer->id, name, &found.value)) {
            found.node_name = peer->head.name;
            found.is_node_present = flock_present(peer);
            if (!flock_read(flock, peer->id, VALUE_ON_DISKS_KEY, &value_on_disks_codec,
                            &found.used))
                found.used.count = 0;
            break;
        }
    snprintf(found.value.name, sizeof found.value.name, "%s", name);
    return found;
}

static int fill_disks(const struct work *work, struct status *status)
{
    const struct desired_map disks = storage_list_disks(work->core->desired);

    if (disks.count == 0)
        return ERR_NONE;
    status->disks = calloc(disks.count, sizeof *status->disks);
    if (status->disks == NULL)
        return ERR_NOMEM;
    for (size_t i = 0; i < disks.count; i++)
        status->disks[status->disk_count++] = find_added_disk(work->flock, disks.pairs[i].name);
    return ERR_NONE;
}

int status_fill_data(const struct work *work, struct status *status)
{
    const struct data *data = work->data;

    status->data = calloc(data->claims.count + 1, sizeof *status->data);
    if (status->data == NULL)
        return ERR_NOMEM;
    for (size_t i = 0; i < data->claims.count; i++) {
        const struct data_claim *claim = &data->claims.items[i];
        struct status_data *out = &status->data[status->data_count];
        uint32_t replica;
        const struct desired_workload *w = data_workload(data, claim->instance, &replica);
        const struct peer *finder;
        struct value_disk disk;

        if (claim->state == DATA_RELEASED || (w == NULL && claim->state == DATA_RENAMED))
            continue;
        status->data_count++;
        out->claim = claim;
        out->kept = data_binds(data, claim, w);
        out->has_backups = out->kept && w != NULL && current_makes_backups(data, claim, w);
        out->may_be_replaced = out->kept && w != NULL && replaced_is_possible(data, claim);
        if (w != NULL && w->data_format != NULL)
            describe_system(data, out);
        describe_current(work, out);
        if (w != NULL && disks_find_used(work->flock, claim->node, w->name, &disk))
            memcpy(out->disk, disk.name, sizeof out->disk);
        finder = data_find_moved_disk(data, claim, &disk);
        out->found_on = finder != NULL ? finder->head.name : NULL;
        if (w == NULL) {
            describe_orphan(data, out);
        } else if (replica < w->replicas && out->kept) {
            describe_kept(data, status, w, out);
            update_app(status, w, out);
        } else if (replica < w->replicas && w->data == DESIRED_DATA_UNSET) {
            describe_unset(data, status, w, out);
        } else if (claim->state == DATA_KEPT) {
            describe_stopped(data, w, out);
        }
        problem_write(&out->details, out->text, sizeof out->text);
    }
    return fill_disks(work, status);
}
