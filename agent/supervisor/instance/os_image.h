/* What the start of an image adds to a shim's specification (docs/design/images.md). */
#ifndef COVEY_INSTANCE_OS_IMAGE_H
#define COVEY_INSTANCE_OS_IMAGE_H

#include "agent/supervisor/instance/instance_spec.h"

/* Completes @spec, which has its user, folders, sandbox and overlay. Errors: ERR_IO, ERR_LIMIT,
 * ERR_NOMEM, ERR_DENIED. */
int os_image_complete_spec(const struct instance_keeper *keeper, const struct effect_start *effect,
                           struct instance_spec *spec, struct err *err);

struct image_network {
    const struct desired_container
        *owner; /* whose network it is; NULL: the app has no containers */
    uint32_t address;
    uint32_t localhost_is; /* see struct namespace_order */
    bool is_server;        /* else it joins the network of another process, if that runs */
};

/* An image does not start without one of these two. Errors: ERR_IO, ERR_LIMIT, ERR_NOMEM. */
int os_image_add_network(const struct instance_keeper *keeper, const struct effect_start *effect,
                         const struct image_network *network, struct instance_spec *spec,
                         struct err *err);
int os_image_add_host_network(const struct effect_start *effect, uint32_t range,
                              struct instance_spec *spec, struct err *err);

/* Where the layers of @workload are in its data folder (agent/supervisor/overlay/rules.h). */
const char *os_image_format_place(const struct desired_workload *workload,
                                  char place[INSTANCE_PLACE_MAX]);

/* Appends the mounts of @workload, as agent-image takes them. */
void os_image_list_mounts(const struct desired_workload *workload, struct text *lines);

#endif
