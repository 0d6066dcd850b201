/* Watches whether devices are there. It looks once a second, because a device's link, its folders
 * and its group all come at different times. Loop thread only. */
#ifndef COVEY_PREREQUISITES_UV_DEVICES_H
#define COVEY_PREREQUISITES_UV_DEVICES_H

#include "agent/core/effect.h"
#include "agent/core/post.h"

struct uv_loop_s;
struct uv_devices;

/* Watches the devices among @needed, which is copied, in place of those that *@devices has
 * watched. Posts NODE_PREREQUISITE for each at once and after each change. *@devices is NULL while
 * there is none. Errors: ERR_NOMEM. */
int uv_devices_watch(struct uv_loop_s *loop, const struct effect_prerequisites *needed,
                     struct post post, struct uv_devices **devices, struct err *err);

void uv_devices_close(struct uv_devices *devices); /* NULL is allowed; also from within a post */

#endif
