/* Users of workloads: one number each, without an entry in /etc/passwd. */
#ifndef COVEY_PROCESS_OS_USERS_H
#define COVEY_PROCESS_OS_USERS_H

#include <sys/types.h>

#include "agent/desired/desired.h"
#include "proto/base/err.h"
#include "proto/base/id.h"

/* Above every range that Debian and systemd give away (people, system users, DynamicUser,
 * subordinate and container ids), below 2^31, which old programs take for negative. */
#define OS_USERS_FIRST 2000000000u
#define OS_USERS_COUNT 65536u
#define OS_USERS_NAME_MAX INSTANCE_MAX
/* The user who unpacks images. A name that begins so gets an id block
 * (agent/sys/namespaces/id_block.h). */
#define OS_USERS_PULLER "covey.image"

/* The user of @workload: what <state_dir>/users says or, for a new one, a number that no other has,
 * which is written there. Nodes come to the same number unless two names collide. Errors: ERR_IO,
 * ERR_NOSPACE, ERR_FULL. */
int os_users_get(const char *state_dir, const char *workload, uid_t *uid, struct err *err);

/* The name for the own user of @workload, which it has in common with its dataFrom. */
void os_users_name_workload(const struct desired_workload *workload, char name[OS_USERS_NAME_MAX]);

/* The name for the user of the builds of @app, or of downloads if that is NULL. */
void os_users_name_builder(const char *app, bool builds_image, char name[OS_USERS_NAME_MAX]);

struct os_user {
    char name[OS_USERS_NAME_MAX];
    uid_t uid;
};

struct os_users {
    struct os_user *items;
    size_t count;
};

/* Reads all that have a number. Free .items, also after an error. Errors: ERR_IO, ERR_NOMEM. */
int os_users_read(const char *state_dir, struct os_users *users, struct err *err);
uid_t os_users_find(const struct os_users *users, const char *name); /* 0: it has none yet */

#endif
