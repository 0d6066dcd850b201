/* What a container asks of its network (docs/design/container-networks.md). */
#ifndef COVEY_DESIRED_IMAGE_NETWORK_H
#define COVEY_DESIRED_IMAGE_NETWORK_H

#include "agent/desired/image/container.h"

#define CONTAINER_NO_NETWORK "none"  /* the name of a network that connects nobody */
#define CONTAINER_NETWORKS_MAX 16    /* of one container; also its sysctls and options for DNS */
#define CONTAINER_NAME_SERVERS_MAX 3 /* the C library's resolver takes no more */

extern const struct schema_format format_name_server, format_resolver_word, format_sysctl;

/* The container whose network @container has, which is usually itself. */
const struct desired_container *
container_find_network_owner(const struct desired_container *container);

/* Whether two containers of one group may connect to each other. */
bool container_reaches(const struct desired_container *a, const struct desired_container *b);

#endif
