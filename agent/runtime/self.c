#include "agent/runtime/self.h"

#include "agent/sys/os_clock.h"

struct status *self_status(const struct self *self)
{
    struct status *status;

    if (self->node == NULL ||
        node_status(self->node, os_clock_now(), os_clock_wall_ms() / 1000, &status) != ERR_NONE)
        return NULL;
    if (self->notice[0] != '\0')
        status_note(status, self->notice);
    if (self->backup[0] != '\0')
        status_note(status, self->backup);
    return status;
}

struct home self_home(const struct self *self)
{
    const struct desired *desired = self->node != NULL ? node_desired(self->node) : NULL;

    return home_make(desired, &self->address, self->prefix, &self->router);
}

void self_outdated(const struct self *self, struct outdated_members *members)
{
    struct status *status = self_status(self);

    *members = (struct outdated_members){0};
    if (status == NULL && self->node != NULL) /* out of memory: no version is known */
        versions_add_member(members, "", "", SCHEMA_0_1);
    for (size_t i = 0; status != NULL && i < status->node_count; i++) {
        const struct status_node *node = &status->nodes[i];

        if (node->role != VALUE_ROLE_WITNESS && node->name[0] != '\0')
            versions_add_member(members, node->name, node->version, node->schema);
    }
    status_free(status);
}

void self_closed(void *context)
{
    (void)context;
}

/* No path leads to a disk that hangs, and its workers may still be waiting for it. */
struct worker *self_choose_worker(struct self *self, const char *instance, enum disk_work work,
                                  struct worker *usual)
{
    bool uses_disk = self->has_sound_disk && !self->has_hanging_disk &&
                     (instance == NULL || node_is_on_disk(self->node, instance));

    if (!uses_disk || self->stopping)
        return usual;
    if (self->disk_workers[work] == NULL) /* without one, task_start fails */
        (void)worker_create(self->loop, NULL, &self->disk_workers[work], NULL);
    return self->disk_workers[work];
}
