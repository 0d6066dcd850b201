/* What the start of an image adds to a shim's specification (docs/design/images.md). */
#ifndef COVEY_INSTANCE_OS_IMAGE_H
#define COVEY_INSTANCE_OS_IMAGE_H

#include "agent/supervisor/instance/instance_spec.h"

/* Completes @spec, which has its user, folders, sandbox and overlay. Errors: ERR_IO, ERR_LIMIT,
 * ERR_NOMEM, ERR_DENIED. */
int os_image_complete_spec(const struct instance_keeper *keeper, const struct effect_start *effect,
                           struct instance_spec *spec, struct err *err);

/* The address, in host order, that an image with the user @uid and the data @folder has for its
 * localhost. Its jobs and one-off commands have the same. @container may be NULL. */
uint32_t os_image_find_loopback(uint32_t uid, const char *folder,
                                const struct desired_container *container);

/* Where the layers of @workload are in its data folder (agent/supervisor/overlay/rules.h). */
const char *os_image_format_place(const struct desired_workload *workload,
                                  char place[INSTANCE_PLACE_MAX]);

/* Appends the mounts of @workload, as agent-image takes them. */
void os_image_list_mounts(const struct desired_workload *workload, struct text *lines);

#endif
