/* The images that each workload has run last. They stay, so that a rollback needs no registry. */
#ifndef COVEY_BUILDS_HELPER_OS_RECENT_IMAGES_H
#define COVEY_BUILDS_HELPER_OS_RECENT_IMAGES_H

#include "proto/base/err.h"
#include "proto/base/text.h"

#define RECENT_IMAGES_MAX 3 /* for one workload, with the present one */

/* @running has ",WORKLOAD=ID" for each workload with an image. This records them, forgets all other
 * workloads, and appends ",ID" for each recent image to @recent. Errors: ERR_IO, ERR_NOMEM. */
int recent_images_update(const char *state_dir, const char *running, struct text *recent,
                         struct err *err);

#endif
