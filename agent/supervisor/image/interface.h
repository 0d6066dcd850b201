/* What agent-image, agent-layers and the programs that start them agree on. Their usage has the
 * command lines. */
#ifndef COVEY_IMAGE_INTERFACE_H
#define COVEY_IMAGE_INTERFACE_H

#include <stdint.h>

#define IMAGE_PROGRAM "agent-image"
#define IMAGE_LAYERS_PROGRAM "agent-layers"

/* The image's variables have this before their names, so that none of them, such as LD_PRELOAD,
 * affects a program outside the image. */
#define IMAGE_VARIABLE_PREFIX "IMAGE_ENV_"

#define IMAGE_LOGIN_VARIABLE "COVEY_IMAGE_LOGIN"     /* USER:PASSWORD for the registry */
#define IMAGE_LOGINS_VARIABLE "COVEY_IMAGE_LOGINS"   /* lines of "REGISTRY USER:PASSWORD" */
#define IMAGE_ROOT_VARIABLE "COVEY_IMAGE_ROOT"       /* for a command that runs beside the image */
#define IMAGE_MOUNTS_VARIABLE "COVEY_IMAGE_MOUNTS"   /* likewise, for container_mount_next */
#define IMAGE_FILES_VARIABLE "COVEY_IMAGE_FILES"     /* likewise, the folder with its spec.files */
#define IMAGE_VOLUMES_VARIABLE "COVEY_IMAGE_VOLUMES" /* likewise, its app's, one on each line */
#define IMAGE_CONFIG_DIR "/run/config"               /* where an image has its spec.files */

/* The words in the argument ROLES of "network" (agent/network/container/os_holder.h). */
#define IMAGE_ROLE_SERVER " server"
#define IMAGE_ROLE_MANAGED " managed"
#define IMAGE_ROLE_RENEWS " renews"
#define IMAGE_ROLE_AWAITS " awaits"
#define IMAGE_ROLE_CONFINED " confined"

/* The words in the option --modes of "run", each for a field of the container. */
#define IMAGE_MODE_INIT " init"
#define IMAGE_MODE_TERMINAL " terminal"
#define IMAGE_MODE_OPEN_INPUT " open-input"
#define IMAGE_MODE_ONLY_ENTRYPOINT " only-entrypoint"
#define IMAGE_MODE_ONLY_CMD " only-cmd"
#define IMAGE_MODES_MAX 64 /* bytes of them all */

#define IMAGE_CONTEXT "context"           /* the sources, in the working directory of a build */
#define IMAGE_BUILD_ACCOUNT "covey-build" /* in a build's /etc/passwd; its home is the cache */

/* In the $HOME of a build, buildah has the files of a layer at its id between these two. */
#define IMAGE_BUILT_BEFORE "store/overlay/"
#define IMAGE_BUILT_AFTER "/diff"

/* What a pull leaves in its folder, and a build in its $HOME, beside STACK_LIST. */
#define IMAGE_ROOTFS "rootfs"      /* the top folder of its stack */
#define IMAGE_CONFIG "config.json" /* as the registry has it */
#define IMAGE_VOLUMES "volumes"    /* those that it declares, one on each line */
/* "NAME:UID:GID" on each line. The first is the user that the image runs as, without a name. */
#define IMAGE_USERS "users"
#define IMAGE_BYTES_MAX (UINT64_C(16) << 30) /* on the card */
#define IMAGE_USER_LINE_MAX 128
#define IMAGE_USERS_TEXT_MAX 65536
#define IMAGE_CONFIG_MAX ((size_t)4 << 20)
#define IMAGE_VOLUMES_TEXT_MAX 8192

/* The verbs that ask a registry print this and a message if they fail. Their exit status is then
 * the enum err_code. */
#define IMAGE_ERROR_PREFIX "error: "

#endif
