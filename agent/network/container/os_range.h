/* The range from which the containers of this Pi have their addresses. It stays until a reboot. */
#ifndef COVEY_CONTAINER_OS_RANGE_H
#define COVEY_CONTAINER_OS_RANGE_H

#include <limits.h>
#include <stdint.h>

#include "proto/base/err.h"

/* Writes the path of CONTAINER_NETWORKS, and makes that folder. Errors: ERR_IO, ERR_LIMIT. */
int os_range_make_folder(const char *run_dir, char folder[PATH_MAX], struct err *err);

/* The first call chooses one that no route of the Pi overlaps. Errors: those, and ERR_FULL. */
int os_range_get(const char *run_dir, uint32_t *range, struct err *err);

#endif
