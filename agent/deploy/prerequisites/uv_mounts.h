/* Watches whether something is mounted on given paths. It sleeps until the kernel's table changes,
 * and never touches the paths, so a dead disk or NFS server cannot block it. Loop thread only. */
#ifndef COVEY_PREREQUISITES_UV_MOUNTS_H
#define COVEY_PREREQUISITES_UV_MOUNTS_H

#include "agent/core/effect.h"
#include "agent/core/post.h"

struct uv_loop_s;
struct uv_mounts;

/* Watches the mounts among @needed, which is copied. Posts NODE_PREREQUISITE for each at once and
 * after each change. *@mounts is NULL if there is none. Errors: ERR_NOMEM, ERR_IO. */
int uv_mounts_create(struct uv_loop_s *loop, const struct effect_prerequisites *needed,
                     struct post post, struct uv_mounts **mounts, struct err *err);

void uv_mounts_close(struct uv_mounts *mounts); /* NULL is allowed; also from within a post */

#endif
