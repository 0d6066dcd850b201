#include "agent/core/data/disks.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/shorten.h"

/* ---- the records ---- */

void disks_publish(struct flock *flock, const struct node_event_disks *event)
{
    if (event->disks.count > 0)
        flock_publish_value(flock, VALUE_DISKS_KEY, &value_disks_codec, &event->disks);
    else
        flock_unpublish(flock, VALUE_DISKS_KEY);
    if (event->used.count > 0)
        flock_publish_value(flock, VALUE_ON_DISKS_KEY, &value_on_disks_codec, &event->used);
    else
        flock_unpublish(flock, VALUE_ON_DISKS_KEY);
    flock->members_changed = flock->records_changed = true;
}

static struct value_disks read_disks(const struct flock *flock, node_id member)
{
    struct value_disks all;

    return flock_read(flock, member, VALUE_DISKS_KEY, &value_disks_codec, &all)
               ? all
               : (struct value_disks){0};
}

static bool find_disk(const struct flock *flock, node_id member, uint32_t hash,
                      struct value_disk *disk)
{
    const struct value_disks all = read_disks(flock, member);

    for (size_t i = 0; i < all.count; i++)
        if (value_disks_hash(all.disks[i].name) == hash) {
            *disk = all.disks[i];
            return true;
        }
    *disk = (struct value_disk){.state = VALUE_DISK_MISSING};
    return false;
}

bool disks_find(const struct flock *flock, node_id member, const char *name,
                struct value_disk *disk)
{
    return find_disk(flock, member, value_disks_hash(name), disk);
}

const struct peer *disks_find_plugged(const struct flock *flock, const char *name, node_id except)
{
    for (const struct peer *peer = flock->peers; peer < flock->peers + flock->peer_count; peer++) {
        struct value_disk disk;

        if (!node_id_equal(peer->id, except) && flock_present(peer) &&
            disks_find(flock, peer->id, name, &disk) && disk.state != VALUE_DISK_MISSING)
            return peer;
    }
    return NULL;
}

bool disks_find_used(const struct flock *flock, node_id member, const char *name,
                     struct value_disk *disk)
{
    struct value_on_disks used;

    if (!flock_read(flock, member, VALUE_ON_DISKS_KEY, &value_on_disks_codec, &used))
        return false;
    for (size_t i = 0; i < used.count; i++)
        if (used.items[i].workload == value_disks_hash(name)) {
            (void)find_disk(flock, member, used.items[i].disk, disk);
            return true;
        }
    return false;
}

/* ---- placement ---- */

static bool is_still_there(const struct flock *flock, node_id member, const struct value_disk *disk)
{
    return disk->state != VALUE_DISK_MISSING ||
           disks_find_plugged(flock, disk->name, member) == NULL;
}

bool disks_have_place(const struct flock *flock, node_id member, const struct desired_workload *w)
{
    struct value_disks all;

    if (storage_of(w).disk == NULL)
        return true;
    all = read_disks(flock, member);
    for (size_t i = 0; i < all.count; i++)
        if (all.disks[i].can_hold_data && is_still_there(flock, member, &all.disks[i]))
            return true;
    return false;
}

bool disks_can_store(const struct flock *flock, node_id member, const struct desired_workload *w)
{
    struct value_disk disk;

    if (w != NULL && disks_find_used(flock, member, w->name, &disk))
        return disk.state == VALUE_DISK_SOUND;
    return storage_of(w).disk == NULL;
}

bool disks_suit(const struct flock *flock, node_id member, const struct desired_workload *w)
{
    const struct desired_storage storage = storage_of(w);

    for (size_t i = 0; i < storage.granted_count; i++) {
        const char *name = storage.granted[i].disk;
        struct value_disk disk;

        if (name[0] != '\0' &&
            !(disks_find(flock, member, name, &disk) && is_still_there(flock, member, &disk)))
            return false;
    }
    return disks_have_place(flock, member, w);
}

void disks_exclude_nodes(const struct flock *flock, const struct desired_workload *w, bool has_data,
                         struct place_node *nodes, size_t count)
{
    const char *name = storage_of(w).disk;
    bool has_one_place = w->replicas == 1 && w->pair == NULL && w->apart_from == NULL;
    const struct place_node *named = NULL;

    for (size_t i = 0; i < count; i++) {
        struct value_disk disk;

        nodes[i].lacks_disk = !disks_suit(flock, nodes[i].id, w);
        if (name != NULL && nodes[i].usable && place_eligible(w, &nodes[i]) &&
            disks_find(flock, nodes[i].id, name, &disk) && disk.state == VALUE_DISK_SOUND)
            named = &nodes[i];
    }
    for (size_t i = 0; named != NULL && has_one_place && !has_data && i < count; i++)
        nodes[i].kept_off = &nodes[i] != named;
}

/* ---- starts ---- */

static bool refuse(const struct flock *flock, const char *name, uint8_t state, char *reason,
                   size_t size)
{
    const struct peer *other = disks_find_plugged(flock, name, flock->core->config.self);

    if (state == VALUE_DISK_MISSING && other != NULL)
        shorten_format(reason, size, "its disk %s is now on %s", name, other->head.name);
    else
        shorten_format(reason, size, "its disk %s %s", name, value_disk_describe(state));
    return false;
}

bool disks_allow_run(const struct flock *flock, const struct desired_workload *w, char *reason,
                     size_t size)
{
    const struct desired_storage storage = storage_of(w);
    node_id self = flock->core->config.self;
    struct value_disk disk;

    /* Its data stays on a disk until it has moved, whatever the manifest says by now. */
    if (disks_find_used(flock, self, w->data_from != NULL ? w->data_from : w->name, &disk) &&
        disk.state != VALUE_DISK_SOUND)
        return refuse(flock, disk.name, disk.state, reason, size);
    for (size_t i = 0; i < storage.folder_count; i++) {
        const struct host_folder *folder = &storage.folders[i];
        bool may_read_only = !folder->is_writable;

        if (folder->disk[0] == '\0')
            continue;
        (void)disks_find(flock, self, folder->disk, &disk);
        if (disk.state != VALUE_DISK_SOUND &&
            !(disk.state == VALUE_DISK_READ_ONLY && may_read_only))
            return refuse(flock, folder->disk, disk.state, reason, size);
    }
    return true;
}
