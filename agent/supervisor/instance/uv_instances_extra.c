/* Shims that somebody else starts while this agent lives: the node is to know what runs here. */
#include "agent/supervisor/instance/uv_instances_inside.h"

#include <stdio.h>

#define LOOK_MS 200 /* after a folder was made: its shim starts the workload meanwhile */

static void look_later(struct uv_instances *instances);

static void found(void *context, enum os_shim_found kind, const struct shim_record *record)
{
    struct uv_instances *instances = context;

    if (kind != OS_SHIM_FOUND_ALIVE || uv_instances_run(instances, record->instance) != NULL)
        return;
    if (record->pid == 0)
        look_later(instances); /* not yet, or never: then its shim ends */
    else
        uv_instances_found(instances, kind, record);
}

void instance_extras_look(struct uv_instances *instances)
{
    unsigned damaged;

    (void)os_shim_scan(&instances->where, found, instances, &damaged, NULL);
}

static void on_extra(uv_timer_t *timer)
{
    instance_extras_look(timer->data);
}

static void look_later(struct uv_instances *instances)
{
    uv_timer_start(&instances->extra, on_extra, LOOK_MS, 0);
}

static void on_folder(uv_fs_event_t *event, const char *name, int events, int status)
{
    bool is_own = name != NULL && uv_instances_run(event->data, name) != NULL;

    (void)events;
    if (status == 0 && !is_own)
        look_later(event->data);
}

void uv_instances_extras(struct uv_instances *instances, bool on)
{
    char path[PATH_SIZE];

    if (instances == NULL)
        return;
    snprintf(path, sizeof path, "%.3800s/" OS_SHIM_FOLDER, instances->config.run_dir);
    if (on)
        (void)uv_fs_event_start(&instances->folder, on_folder, path, 0);
    else
        (void)uv_fs_event_stop(&instances->folder);
}

void instance_extras_begin(struct uv_instances *instances)
{
    uv_fs_event_init(instances->loop, &instances->folder);
    uv_timer_init(instances->loop, &instances->extra);
    instances->folder.data = instances;
    instances->extra.data = instances;
    instances->handles += 2;
    uv_instances_extras(instances, true);
}
