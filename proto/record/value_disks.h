/* The record "disks": the disks of cluster.yaml that its author has, or has had last. And the
 * record "on-disks": the workloads whose data and copies it keeps on those. docs/design/disks.md */
#ifndef COVEY_RECORD_HARDWARE_VALUE_DISKS_H
#define COVEY_RECORD_HARDWARE_VALUE_DISKS_H

#include "proto/base/disk_paths.h"
#include "proto/record/value.h"

#define VALUE_DISKS_KEY "disks"
#define VALUE_ON_DISKS_KEY "on-disks"
#define VALUE_ON_DISKS_MAX 80 /* workloads on the disks of one node */
#define VALUE_DISK_TYPE_MAX 12

/* Add states at the end. A node takes one that it does not know as unusable. */
enum value_disk_state {
    VALUE_DISK_MISSING,
    VALUE_DISK_MOUNTING,
    VALUE_DISK_UNMOUNTABLE,
    VALUE_DISK_HANGS,
    VALUE_DISK_READ_ONLY,
    VALUE_DISK_SOUND,
};

struct value_disk {
    char name[NODE_NAME_MAX + 1];
    uint8_t state;                  /* enum value_disk_state */
    char type[VALUE_DISK_TYPE_MAX]; /* of its file system; "": it has not been mounted yet */
    bool can_hold_data;             /* that type has owners, links and extended attributes */
    uint32_t size_mib, free_mib;
};

struct value_disks {
    uint8_t count;
    struct value_disk disks[NODE_DISKS_MAX];
};

static const struct field value_disks_fields[] = {
    {FIELD_ARRAY(value_disks, disks, count), .kind = FIELD_LIST, .extensible = true},
    {FIELD(value_disks, disks[0].name), .form = TEXT_NAME},
    {FIELD(value_disks, disks[0].state)},
    {FIELD(value_disks, disks[0].type)},
    {FIELD(value_disks, disks[0].can_hold_data)},
    {FIELD(value_disks, disks[0].size_mib)},
    {FIELD(value_disks, disks[0].free_mib)},
};
static const struct value_codec value_disks_codec = CODEC_OF(value_disks, NULL);

struct value_on_disk {
    uint32_t workload, disk; /* value_disks_hash of their names */
};

struct value_on_disks {
    uint8_t count;
    struct value_on_disk items[VALUE_ON_DISKS_MAX];
};

static const struct field value_on_disks_fields[] = {
    {FIELD_ARRAY(value_on_disks, items, count), .kind = FIELD_PACKED, .extensible = true},
    {FIELD(value_on_disks, items[0].workload)},
    {FIELD(value_on_disks, items[0].disk)},
};
static const struct value_codec value_on_disks_codec = CODEC_OF(value_on_disks, NULL);

static inline uint32_t value_disks_hash(const char *name)
{
    return (uint32_t)hash64_string(name);
}

/* What follows "the disk NAME of pi1". */
static inline const char *value_disk_describe(uint8_t state)
{
    static const char *const phrases[] = {[VALUE_DISK_MISSING] = "is unplugged",
                                          [VALUE_DISK_MOUNTING] = "is being checked and mounted",
                                          [VALUE_DISK_UNMOUNTABLE] = "cannot be mounted",
                                          [VALUE_DISK_HANGS] = "does not answer",
                                          [VALUE_DISK_READ_ONLY] = "is read-only",
                                          [VALUE_DISK_SOUND] = "works"};

    return state <= VALUE_DISK_SOUND ? phrases[state] : "cannot be used";
}

#endif
