/* The mounts of c->current in its manifest, to which mounts.c adds what the file asks for. */
#ifndef COVEY_AGENTCTL_COMPOSE_MOUNT_LIST_H
#define COVEY_AGENTCTL_COMPOSE_MOUNT_LIST_H

#include "tools/agentctl/generate/compose/inside.h"

struct wish { /* one mount, as the file asks for it */
    const struct entry *entry;
    const char *path;
    bool is_read_only;
    const char *options; /* of a tmpfs, or NULL */
    const char *subpath; /* of a volume, or NULL */
    bool has_no_copy;
    struct data_mount data; /* without its path and its entry */
};

/* For the forms that Covey 0.7 has mounted writable. */
bool mount_list_takes_read_only(struct compose *c, const struct wish *wish);

/* The last mount at a path counts, and an outer path comes before an inner one. Returns it. */
json_t *mount_list_add(struct compose *c, const struct wish *wish, enum container_mount_type type,
                       const char *source, uint64_t revision);

void mount_list_add_unnamed(struct compose *c, struct wish *wish);

/* Mounts the place that the owner has given to wish->data.name, or else @usual. @pushed is the path
 * of the pushed files that belong there, or NULL. */
void mount_list_add_place(struct compose *c, struct wish *wish, const char *usual,
                          const char *pushed);

/* Sets wish->path from @target. */
bool mount_list_read_target(struct compose *c, struct wish *wish, const char *target);

/* The setting source.data can give a service a place at a path for which the file has no name. */
void mount_list_add_chosen(struct compose *c);

#endif
