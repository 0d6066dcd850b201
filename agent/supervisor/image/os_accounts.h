/* The users of an image, whose open top folder is @root. */
#ifndef COVEY_IMAGE_OS_ACCOUNTS_H
#define COVEY_IMAGE_OS_ACCOUNTS_H

#include "agent/supervisor/image/bundle.h"

/* As bundle_find_user, with the image's own files. */
int accounts_find_user(int root, const char *wanted, struct bundle_user *user, struct err *err);
/* Likewise, as bundle_add_groups. */
int accounts_add_groups(int root, const char *wanted, struct bundle_user *user, struct err *err);

/* Writes IMAGE_USERS for an image that runs as @wanted. Errors: ERR_IO, ERR_NOSPACE. */
int accounts_write_users(int root, const char *wanted, struct err *err);

#endif
