#include "agent/cluster/persist/os_saved.h"

#include <errno.h>
#include <fcntl.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_clock.h"

#define MAGIC 0x434f5659u /* "COVY" */
#define PATH_SIZE 4096

/* The size that struct node_saved has with 128 promises and 64 holdings, as in release 0041352.
 * Both releases read each other's records up to that size, so an upgrade and a rollback keep the
 * leases. The file has the first SLOT_SIZE bytes of both slots, and then the rest of each. */
#define LAYOUT                                                                                     \
    (sizeof(struct node_saved) - (LEASES_PROMISES_MAX - 128) * sizeof(struct lease_promise) -      \
     (LEASES_MAX - 64) * sizeof(struct lease_holding))
#define SLOT_SIZE (sizeof(struct head) + LAYOUT)
#define REST_SIZE (sizeof(struct slot) - SLOT_SIZE)

struct head {
    uint32_t magic;
    uint32_t layout; /* LAYOUT: another release may have another */
    uint64_t number;
    char boot_id[OS_BOOT_ID_TEXT];
    uint32_t size;     /* of the packed record behind */
    uint64_t checksum; /* of that, and of the head with 0 here */
};

/* The packed record is the structure without the places of its lists that are not in use: it is
 * written 20 times a second by who holds a lease. */
struct slot {
    struct head head;
    uint8_t packed[sizeof(struct node_saved)];
};

struct os_saved {
    int fd;
    uint64_t number;  /* of the slot written last */
    struct slot slot; /* zeroed once, so that padding is not left to chance */
};

static uint64_t checksum(const struct slot *slot)
{
    struct head head;

    memcpy(&head, &slot->head, sizeof head);
    head.checksum = 0;
    return hash64_mix(hash64(&head, sizeof head), hash64(slot->packed, head.size));
}

/* The parts of a record, in the order in which they are packed. */
enum { PARTS = 5 };

struct part {
    size_t offset;
    size_t size;
};

static bool list_parts(const struct node_saved *saved, struct part parts[PARTS])
{
    const struct leases_record *leases = &saved->leases;

    if (leases->promise_count > LEASES_PROMISES_MAX || leases->holding_count > LEASES_MAX ||
        saved->address_count > NODE_SAVED_ADDRESSES_MAX)
        return false;
    parts[0] = (struct part){0, offsetof(struct node_saved, leases.promises)};
    parts[1] = (struct part){offsetof(struct node_saved, address_count), sizeof(uint32_t)};
    parts[2] = (struct part){offsetof(struct node_saved, leases.promises),
                             leases->promise_count * sizeof leases->promises[0]};
    parts[3] = (struct part){offsetof(struct node_saved, leases.holdings),
                             leases->holding_count * sizeof leases->holdings[0]};
    parts[4] = (struct part){offsetof(struct node_saved, addresses),
                             saved->address_count * sizeof saved->addresses[0]};
    return true;
}

static bool pack(const struct node_saved *saved, struct slot *slot)
{
    struct part parts[PARTS];

    slot->head.size = 0;
    if (!list_parts(saved, parts))
        return false;
    for (int i = 0; i < PARTS; i++) {
        memcpy(slot->packed + slot->head.size, (const uint8_t *)saved + parts[i].offset,
               parts[i].size);
        slot->head.size += (uint32_t)parts[i].size;
    }
    return true;
}

static bool unpack(const struct slot *slot, struct node_saved *saved)
{
    struct part parts[PARTS];
    size_t at = 0;

    memset(saved, 0, sizeof *saved);
    for (int i = 0; i < PARTS; i++) {
        /* The first two parts say how long the others are. */
        if (!list_parts(saved, parts) || slot->head.size - at < parts[i].size)
            return false;
        memcpy((uint8_t *)saved + parts[i].offset, slot->packed + at, parts[i].size);
        at += parts[i].size;
    }
    return at == slot->head.size;
}

static bool read_slot(int fd, size_t which, const char *boot_id, struct slot *slot,
                      struct node_saved *saved)
{
    const struct head *head = &slot->head;
    ssize_t n;

    memset(slot, 0, sizeof *slot);
    n = pread(fd, slot, SLOT_SIZE, (off_t)(which * SLOT_SIZE));
    if (n == (ssize_t)SLOT_SIZE && head->size > LAYOUT)
        n += pread(fd, (uint8_t *)slot + SLOT_SIZE, REST_SIZE,
                   (off_t)(2 * SLOT_SIZE + which * REST_SIZE));
    return n >= (ssize_t)sizeof *head && head->magic == MAGIC && head->layout == LAYOUT &&
           head->size <= sizeof slot->packed && n >= (ssize_t)(sizeof *head + head->size) &&
           head->checksum == checksum(slot) &&
           memcmp(head->boot_id, boot_id, OS_BOOT_ID_TEXT) == 0 && unpack(slot, saved);
}

int os_saved_open(const char *run_dir, struct os_saved **out, struct node_saved *saved, bool *found,
                  struct err *err)
{
    char path[PATH_SIZE];
    char boot_id[OS_BOOT_ID_TEXT] = "";
    struct node_saved candidate;
    struct os_saved *file;
    int rc = os_clock_boot_id(boot_id, err);

    if (rc != ERR_NONE)
        return rc;
    if (snprintf(path, sizeof path, "%s/leases", run_dir) >= (int)sizeof path)
        return err_set(err, ERR_LIMIT, "run_dir %.100s… is too long", run_dir);
    file = calloc(1, sizeof *file);
    if (file == NULL)
        return err_set(err, ERR_NOMEM, "open %s: %s", path, err_text(ERR_NOMEM));
    file->fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (file->fd < 0) {
        rc = err_errno(err, ERR_IO, errno, "open %s", path);
        free(file);
        return rc;
    }
    *found = false;
    for (size_t which = 0; which < 2; which++) {
        if (!read_slot(file->fd, which, boot_id, &file->slot, &candidate) ||
            (*found && file->slot.head.number < file->number))
            continue;
        *found = true;
        *saved = candidate;
        file->number = file->slot.head.number;
    }
    memset(&file->slot, 0, sizeof file->slot);
    memcpy(file->slot.head.boot_id, boot_id, sizeof boot_id);
    *out = file;
    return ERR_NONE;
}

/* Returns 0 or an errno. */
static int write_at(int fd, const void *bytes, size_t size, size_t at)
{
    ssize_t n;

    do
        n = pwrite(fd, bytes, size, (off_t)at);
    while (n < 0 && errno == EINTR);
    return n == (ssize_t)size ? 0 : n < 0 ? errno : ENOSPC;
}

int os_saved_write(struct os_saved *file, const struct node_saved *saved, struct err *err)
{
    struct slot *slot = &file->slot;
    size_t which = (size_t)((file->number + 1) % 2);
    size_t size;
    int errnum = 0;

    if (!pack(saved, slot))
        return err_set(err, ERR_IO, "the record of leases names more of them than there can be");
    size = sizeof slot->head + slot->head.size;
    slot->head.magic = MAGIC;
    slot->head.layout = LAYOUT;
    slot->head.number = file->number + 1;
    slot->head.checksum = checksum(slot);
    if (size > SLOT_SIZE)
        errnum = write_at(file->fd, (uint8_t *)slot + SLOT_SIZE, size - SLOT_SIZE,
                          2 * SLOT_SIZE + which * REST_SIZE);
    if (errnum == 0)
        errnum = write_at(file->fd, slot, size < SLOT_SIZE ? size : SLOT_SIZE, which * SLOT_SIZE);
    if (errnum != 0)
        return err_errno(err, ERR_IO, errnum, "write the file \"leases\" in the runtime folder");
    file->number = slot->head.number;
    return ERR_NONE;
}

void os_saved_close(struct os_saved *file)
{
    if (file == NULL)
        return;
    close(file->fd);
    free(file);
}
