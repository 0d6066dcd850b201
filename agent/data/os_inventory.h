/* Lists and deletes the data on this node's disk. Every call blocks. */
#ifndef COVEY_DATA_OS_INVENTORY_H
#define COVEY_DATA_OS_INVENTORY_H

#include <jansson.h>

#include "agent/data/copy/os_copies.h"

/* Measuring ends after this time. Folders that are not finished are marked "partial". */
#define INVENTORY_MEASURE_MS 2000

struct inventory_order {
    /* Unless it is "", the list has the restore points of that app, and each copy's label. The
     * label POINTS_REPLACED is in every list. */
    const char *points;
    /* Its keys are the instances whose folders are measured only if they are small; or NULL. */
    const json_t *unmeasured;
    /* A folder that was set aside does not change, so it is measured once. This is what the last
     * list has left here, or NULL. It is released and replaced. */
    json_t **asides;
};

/* Returns the "entries" of listing.h, or NULL and @err. */
json_t *os_inventory_list(const char *state_dir, const struct inventory_order *order,
                          struct err *err);

/* Adds "file" (listing.h) to each of the @entries of @name that has the file @path. */
void os_inventory_find(const char *state_dir, json_t *entries, const char *name, const char *path);

/* Deletes the entry whose "path" is @path. A folder is only renamed, to be staged as @staged, so
 * that a power cut leaves no partial folder in the list. Errors: ERR_INVALID, ERR_NOTFOUND,
 * ERR_BUSY, ERR_IO. */
int os_inventory_delete(const char *state_dir, const char *path, const char *staged,
                        struct err *err);

/* Removes the staged directories of operations that were interrupted. */
void os_inventory_sweep(const char *state_dir);

#endif
