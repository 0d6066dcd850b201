/* Loads and stores the marks of pairs for the node. */
#include <stdio.h>
#include <string.h>

#include "agent/data/folders/os_folders.h"
#include "agent/data/folders/os_marks.h"
#include "agent/data/folders/uv_folders.h"
#include "agent/runtime/task.h"
#include "agent/sys/os_disk_probe.h"
#include "proto/base/shorten.h"

struct mark_write {
    struct folders *folders;
    struct effect_pair_mark effect;
    struct data_folder folder; /* after it was set aside */
    int rc;
    struct err err;
};

void folders_load_mark(struct folders *folders, const char *instance)
{
    struct node_event event = {.type = NODE_PAIR, .pair.type = NODE_PAIR_LOADED};

    snprintf(event.pair.instance, sizeof event.pair.instance, "%.*s", DATA_INSTANCE_MAX - 1,
             instance);
    event.pair.mark = os_marks_load(folders->self->config->state_dir, instance);
    queue_submit(folders->queue, &event);
}

static void run_write(void *value, struct store *store)
{
    struct mark_write *write = value;
    const struct effect_pair_mark *effect = &write->effect;
    const char *dir = write->folders->self->config->state_dir;

    (void)store;
    if (effect->is_test) {
        const char *failure = os_disk_failure(os_disk_probe(dir, DISK_PROBE_TEMPORARY));

        if (failure != NULL)
            write->rc = err_set(&write->err, ERR_IO, "the disk %s", failure);
        return;
    }
    if (effect->set_aside) {
        write->rc =
            os_folders_install(dir, effect->instance, NULL, effect->mark.folder, &write->err);
        os_folders_scan(dir, effect->instance, &write->folder);
    }
    if (write->rc == ERR_NONE)
        write->rc = os_marks_save(dir, effect->instance, &effect->mark, &write->err);
}

static void on_written(void *value)
{
    const struct mark_write *write = value;
    struct node_event event = {.type = NODE_PAIR,
                               .pair = {.type = NODE_PAIR_STORED, .code = write->rc}};

    if (write->effect.is_test)
        event.pair.type = NODE_PAIR_TESTED;
    if (write->folder.instance[0] != '\0')
        queue_submit(write->folders->queue,
                     &(struct node_event){.type = NODE_FOLDER, .folder = write->folder});
    memcpy(event.pair.instance, write->effect.instance, sizeof event.pair.instance);
    if (write->rc != ERR_NONE)
        shorten_format(event.pair.text, sizeof event.pair.text, "cannot store its role: %s",
                       write->err.text);
    queue_submit(write->folders->queue, &event);
}

void folders_store_mark(struct folders *folders, const struct effect_pair_mark *effect)
{
    struct mark_write write = {.folders = folders, .effect = *effect};
    struct worker *worker =
        effect->set_aside ? folders_choose_worker(folders, effect->instance) : *folders->worker;

    write.rc = task_start(worker, run_write, on_written, &write, sizeof write, &write.err);
    if (write.rc != ERR_NONE)
        on_written(&write);
}
