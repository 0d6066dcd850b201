/* A reset starts an image as Docker starts a new container: only its volumes keep their files. Each
 * value of spec.resetRevision has a *label*. When the value changes, the rest of the layer is moved
 * to OVERLAY_REPLACED/LABEL, with the previous label. It returns from there with that value. */
#ifndef COVEY_OVERLAY_OS_RESET_H
#define COVEY_OVERLAY_OS_RESET_H

#include "agent/supervisor/overlay/spec.h"
#include "proto/base/err.h"

#define RESET_LABEL_MAX sizeof "reset-0123456789abcdef"

const char *os_reset_format_label(const struct overlay_spec *spec, char label[RESET_LABEL_MAX]);

bool os_reset_is_done(const struct overlay_spec *spec, int layer);

/* Resets @layer, which is in the folder @home and is not mounted, if @spec asks for that. A layer
 * that comes from a copy stays as it is, so a restore brings back all files. Blocks. Errors:
 * ERR_IO, ERR_NOSPACE, ERR_NOMEM, ERR_LIMIT. */
int os_reset_layer(const struct overlay_spec *spec, int home, int layer, struct err *err);

#endif
