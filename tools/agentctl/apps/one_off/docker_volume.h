/* Which volume of an app a volume of Docker or podman was. */
#ifndef COVEY_AGENTCTL_MANAGE_DOCKER_VOLUME_H
#define COVEY_AGENTCTL_MANAGE_DOCKER_VOLUME_H

#include <stdbool.h>

#include "agent/desired/image/container.h"

#define DOCKER_VOLUME_DATA "_data" /* the folder with a volume's files */
#define DOCKER_VOLUME_NAME_MAX (CONTAINER_PATH_MAX + 1)

/* Finds @name among @volumes, which has one on each line. Compose puts the project's name and "_"
 * before a volume's, so the longest one that @name ends in counts too. False: there is none. */
bool docker_volume_match(const char *volumes, const char *name, char found[DOCKER_VOLUME_NAME_MAX]);

#endif
