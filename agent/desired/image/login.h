/* The cluster's logins for registries. Each is a SealedSecret whose name begins with the prefix. It
 * names its registry itself, so no name that is made to look alike gets its password. Pure. */
#ifndef COVEY_DESIRED_IMAGE_LOGIN_H
#define COVEY_DESIRED_IMAGE_LOGIN_H

#include "agent/desired/image/name.h"

#define LOGIN_APP "registry-logins"
#define LOGIN_SECRET_PREFIX "registry-login-"
#define LOGIN_REGISTRY_KEY                                                                         \
    "registry" /* beside IMAGE_LOGIN_KEY; as login_format_registry has it                          \
                */
#define LOGIN_REGISTRY_MAX (sizeof "http://" + IMAGE_PART_MAX)

/* Writes "ghcr.io" or "http://nas:5000", and returns @text. */
const char *login_format_registry(const struct image_name *image, char text[LOGIN_REGISTRY_MAX]);

#endif
