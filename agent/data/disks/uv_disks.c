#include "agent/data/disks/uv_disks.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/node_troubles.h"
#include "agent/desired/hardware/storage.h"
#include "agent/runtime/task.h"
#include "agent/runtime/uv_job.h"
#include "proto/base/shorten.h"
#include "proto/base/trouble_subjects.h"

#define LIST_PROBES 5     /* between listings of a disk's data roots */
#define FREE_STEPS 100    /* its free space is published when it has changed by this part */
#define FULL_PART 20      /* with less than this part free, it is nearly full */
#define TYPE_LINE "type " /* agent-disk's last word after a mount */

const struct added_disk *disks_find_uuid(const struct disks *disks, const char *uuid)
{
    for (size_t i = 0; i < disks->count; i++)
        if (strcmp(disks->items[i]->known.uuid, uuid) == 0)
            return disks->items[i];
    return NULL;
}

bool disks_is_declared(const struct disks *disks, const char *uuid)
{
    const struct desired_map declared = storage_list_disks(node_desired(disks->self->node));

    for (size_t i = 0; i < declared.count; i++)
        if (strcmp(declared.pairs[i].value, uuid) == 0)
            return true;
    return false;
}

static bool has_links(const struct added_disk *disk)
{
    for (size_t i = 0; i < disk->all->link_count; i++)
        if (strcmp(disk->all->links[i].uuid, disk->known.uuid) == 0)
            return true;
    return false;
}

/* ---- telling the node ---- */

static void publish(struct disks *disks)
{
    struct node_event event = {.type = NODE_DISKS};
    struct value_on_disks *used = &event.disks.used;

    disks->self->has_sound_disk = disks->self->has_hanging_disk = false;
    for (size_t i = 0; i < disks->count; i++) {
        const struct value_disk *value = &disks->items[i]->value;

        event.disks.disks.disks[event.disks.disks.count++] = *value;
        disks->self->has_sound_disk |= value->can_hold_data && value->state == VALUE_DISK_SOUND;
        disks->self->has_hanging_disk |= value->state == VALUE_DISK_HANGS;
    }
    for (size_t i = 0; i < disks->link_count && i < VALUE_ON_DISKS_MAX; i++) {
        const struct added_disk *disk = disks_find_uuid(disks, disks->links[i].uuid);

        used->items[used->count++] =
            (struct value_on_disk){value_disks_hash(disks->links[i].workload),
                                   disk != NULL ? value_disks_hash(disk->known.name) : 0};
    }
    queue_submit(disks->queue, &event);
}

static void describe_failure(const struct added_disk *disk, struct problem *problem)
{
    const char *name = disk->known.name;

    problem_describe(problem, "the disk %s %s", name, value_disk_describe(disk->value.state));
    if (disk->value.state == VALUE_DISK_UNMOUNTABLE)
        text_join(problem->what, sizeof problem->what, ": ", "%s", disk->failure);
    if (disk->value.state == VALUE_DISK_MISSING)
        advice_set(&problem->next, "Plug it in. If it is gone for good, run: {}");
    else
        advice_set(&problem->next, "Check its power and cable, and plug it in again. If it has "
                                   "failed for good, run: {}");
    advice_add_command(&problem->next, "agentctl disk remove %s", name);
}

/* An empty @problem ends the trouble. */
static void report(const struct added_disk *disk, const char *prefix, const struct problem *problem)
{
    char subject[RECORD_KEY_MAX];

    snprintf(subject, sizeof subject, "%s%s", prefix, disk->known.name);
    if (problem->what[0] != '\0' || node_has_trouble(disk->all->self->node, subject))
        queue_problem(disk->all->queue, subject, problem);
}

static void report_troubles(const struct added_disk *disk)
{
    const struct value_disk *value = &disk->value;
    bool has_moved = value->state == VALUE_DISK_MISSING &&
                     node_has_disk_elsewhere(disk->all->self->node, value->name);
    bool is_failing = value->state != VALUE_DISK_SOUND && value->state != VALUE_DISK_MOUNTING;
    bool is_full = value->state == VALUE_DISK_SOUND && has_links(disk) &&
                   value->free_mib < value->size_mib / FULL_PART;
    struct problem failure = {0}, lack = {0};

    if (disk->is_declared && is_failing && !has_moved)
        describe_failure(disk, &failure);
    if (disk->is_declared && is_full)
        problem_describe(&lack, "the disk %s is nearly full", value->name);
    report(disk, TROUBLE_DISK, &failure);
    report(disk, TROUBLE_DISK_SPACE, &lack);
}

static bool is_linked(const struct added_disk *disk, const struct found_root *root)
{
    for (size_t i = 0; i < disk->all->link_count; i++)
        if (strcmp(disk->all->links[i].root, root->name) == 0)
            return true;
    return false;
}

/* A disk that was removed and is added again may have writes that its app lacks. */
static void report_unused_root(const struct added_disk *disk)
{
    const struct found_root *unused = NULL;
    struct problem problem = {0};

    for (size_t i = 0; i < disk->findings.root_count; i++) {
        const struct found_root *root = &disk->findings.roots[i];

        if (!is_linked(disk, root) && (unused == NULL || root->has_folder))
            unused = root;
    }
    if (unused != NULL)
        problem_describe(&problem,
                         DISKS_FOLDER "/%s/" DISK_DATA_FOLDER "/%s has %s that no app uses",
                         disk->known.name, unused->name, unused->has_folder ? "data" : "copies");
    report(disk, TROUBLE_UNUSED_DATA, &problem);
}

static void forget_roots(struct added_disk *disk)
{
    free(disk->findings.roots);
    disk->findings.roots = NULL;
    disk->findings.root_count = 0;
}

/* The way to its data opens before the node hears that it works, and closes before it hears of a
 * failure. */
static void follow_watcher(struct added_disk *disk)
{
    struct disks *disks = disk->all;
    struct value_disk *value = &disk->value;
    bool has_new_state = disk->watcher.state != value->state;
    int64_t change_mib = (int64_t)disk->findings.free_mib - value->free_mib;

    if (!has_new_state && value->size_mib == disk->findings.size_mib &&
        llabs(change_mib) <= value->size_mib / FREE_STEPS)
        return;
    value->state = disk->watcher.state;
    value->size_mib = disk->findings.size_mib;
    value->free_mib = disk->findings.free_mib;
    value->can_hold_data = os_disks_can_hold_data(disk->known.type);
    memcpy(value->type, disk->known.type, sizeof value->type);
    if (value->state != VALUE_DISK_SOUND)
        forget_roots(disk);
    os_disks_set_open(disks->self->config->run_dir, &disk->known, value->state == VALUE_DISK_SOUND);
    publish(disks);
    if (has_new_state)
        disks->changed(disks->context);
}

/* ---- the helper ---- */

static void on_helper_line(void *context, const char *line)
{
    struct added_disk *disk = context;

    if (text_starts_with(line, TYPE_LINE))
        snprintf(disk->known.type, sizeof disk->known.type, "%s", line + strlen(TYPE_LINE));
    else
        shorten_line(disk->failure, sizeof disk->failure, line);
}

static void on_helper_done(void *context, const struct uv_job_result *result)
{
    struct added_disk *disk = context;
    bool has_succeeded = result->status == 0 && result->signal == 0;

    disk->helper = NULL;
    if (has_succeeded && disk->watcher.helper == WATCH_MOUNT) {
        disk->is_stored = false; /* its type is known now */
        journal_report(disk->all->journal, EFFECT_INFO, "node",
                       "the disk %s is mounted at " DISKS_FOLDER "/%s", disk->known.name,
                       disk->known.name);
    }
    watch_end_helper(&disk->watcher, has_succeeded);
    follow_watcher(disk);
}

static void start_helper(struct added_disk *disk, enum watch_action action)
{
    char device[sizeof DISK_DEVICES + DISK_UUID_MAX];
    char place[sizeof DISKS_FOLDER + sizeof disk->known.name];
    const char *const mount[] = {disk->all->program, "mount", device, place, NULL};
    const char *const unmount[] = {disk->all->program, "unmount", place, NULL};
    const struct uv_job_spec spec = {.args = action == WATCH_MOUNT ? mount : unmount,
                                     .line = on_helper_line,
                                     .done = on_helper_done,
                                     .context = disk};
    struct err err;

    snprintf(device, sizeof device, DISK_DEVICES "/%s", disk->known.uuid);
    snprintf(place, sizeof place, DISKS_FOLDER "/%s", disk->known.name);
    if (uv_job_start(disk->all->self->loop, &spec, &disk->helper, &err) == ERR_NONE)
        return;
    shorten_format(disk->failure, sizeof disk->failure, "start agent-disk: %s", err.text);
    watch_end_helper(&disk->watcher, false);
}

/* ---- probes ---- */

struct probe {
    struct added_disk *disk;
    const char *state_dir;
    struct known_disk known;
    bool lists_roots, is_stored;
    unsigned relocations; /* of struct disks, when it began */
    struct disk_findings findings;
};

static void run_probe(void *value, struct store *store)
{
    struct probe *probe = value;

    (void)store;
    if (!probe->is_stored) /* else the next probe tries again */
        probe->is_stored = os_disks_store(probe->state_dir, &probe->known, NULL) == ERR_NONE;
    os_disks_probe(&probe->known, probe->lists_roots, &probe->findings);
}

static void on_probed(void *value)
{
    struct probe *probe = value;
    struct added_disk *disk = probe->disk;
    struct disk_findings *found = &probe->findings;

    if (!watch_end_probe(&disk->watcher, found->is_writable) || disk->all->self->stopping) {
        free(found->roots);
        return;
    }
    disk->is_stored = probe->is_stored;
    if (found->roots == NULL || probe->relocations != disk->all->relocations) {
        free(found->roots);
        found->roots = disk->findings.roots;
        found->root_count = disk->findings.root_count;
    } else {
        forget_roots(disk);
    }
    disk->findings = *found;
    follow_watcher(disk);
}

static void start_probe(struct added_disk *disk)
{
    struct self *self = disk->all->self;
    const struct probe probe = {disk,
                                self->config->state_dir,
                                disk->known,
                                .lists_roots = disk->findings.roots == NULL ||
                                               ++disk->probes % LIST_PROBES == 0,
                                .is_stored = disk->is_stored,
                                .relocations = disk->all->relocations};

    if (disk->worker == NULL) /* without one, task_start fails */
        (void)worker_create(self->loop, NULL, &disk->worker, NULL);
    if (task_start(disk->worker, run_probe, on_probed, &probe, sizeof probe, NULL) != ERR_NONE)
        disk->watcher.is_probing = false;
}

/* ---- looks ---- */

static void look_at(struct added_disk *disk)
{
    const struct desired *desired = node_desired(disk->all->self->node);
    const struct desired_map declared = storage_list_disks(desired);
    struct watch_view view = {0};
    enum watch_action action;

    if (desired != NULL)
        disk->is_declared =
            text_equals(desired_map_get(&declared, disk->known.name), disk->known.uuid);
    view.is_declared = disk->is_declared;
    (void)os_disks_look(&disk->known, &view);
    disk->is_mounted = view.is_mounted;
    action = watch_look(&disk->watcher, &view);
    follow_watcher(disk);
    if (action == WATCH_PROBE)
        start_probe(disk);
    else if (action != WATCH_NOTHING)
        start_helper(disk, action);
    report_troubles(disk);
    report_unused_root(disk);
}

static struct added_disk *add_disk(struct disks *disks, const struct known_disk *known)
{
    struct added_disk *disk = disks->count < NODE_DISKS_MAX ? calloc(1, sizeof *disk) : NULL;

    if (disk == NULL)
        return NULL;
    *disk = (struct added_disk){.all = disks, .known = *known, .is_declared = true};
    memcpy(disk->value.name, known->name, sizeof disk->value.name);
    memcpy(disk->value.type, known->type, sizeof disk->value.type);
    disk->value.can_hold_data = os_disks_can_hold_data(known->type);
    return disks->items[disks->count++] = disk;
}

/* A disk that has another name or UUID now gets its place when the old entry has gone. */
static bool is_known(const struct disks *disks, const struct desired_pair *declared)
{
    for (size_t i = 0; i < disks->count; i++)
        if (strcmp(disks->items[i]->known.name, declared->name) == 0)
            return true;
    return disks_find_uuid(disks, declared->value) != NULL;
}

static void find_new_disks(struct disks *disks)
{
    const struct desired_map declared = storage_list_disks(node_desired(disks->self->node));

    for (const struct desired_pair *d = declared.pairs; d < declared.pairs + declared.count; d++) {
        struct known_disk known = {0};

        if (is_known(disks, d) || os_disks_find_device(d->value) == 0)
            continue;
        snprintf(known.uuid, sizeof known.uuid, "%s", d->value);
        snprintf(known.name, sizeof known.name, "%s", d->name);
        (void)add_disk(disks, &known);
    }
}

static void free_disk(void *disk)
{
    forget_roots(disk);
    free(disk);
}

static void close_disk(struct added_disk *disk)
{
    uv_job_close(disk->helper, 0); /* a check of the file system is not interrupted */
    if (disk->worker != NULL)
        worker_stop(disk->worker, free_disk, disk);
    else
        free_disk(disk);
}

static bool is_done_with(const struct added_disk *disk)
{
    bool has_moved = node_has_disk_elsewhere(disk->all->self->node, disk->known.name);
    bool is_idle = !disk->is_mounted && disk->helper == NULL && !disk->watcher.is_probing;

    return is_idle && disk->value.state == VALUE_DISK_MISSING &&
           (!disk->is_declared || (has_moved && !has_links(disk)));
}

static void on_timer(uv_timer_t *timer)
{
    struct disks *disks = timer->data;

    find_new_disks(disks);
    for (size_t i = disks->count; i-- > 0;) {
        struct added_disk *disk = disks->items[i];

        look_at(disk);
        if (!is_done_with(disk))
            continue;
        os_disks_forget(disks->self->config->state_dir, &disk->known);
        disks->items[i] = disks->items[--disks->count];
        close_disk(disk);
        publish(disks);
    }
}

/* ---- the daemon ---- */

static void load_links(struct disks *disks)
{
    struct root_link *links;
    size_t count;

    if (os_disks_list_links(disks->self->config->state_dir, &links, &count) != ERR_NONE)
        return;
    free(disks->links);
    disks->links = links;
    disks->link_count = count;
}

/* The workloads on a disk that has worked until this agent's start must keep running. */
static void resume_disk(struct added_disk *disk)
{
    const char *run_dir = disk->all->self->config->run_dir;
    struct watch_view view = {0};
    bool is_read_only = os_disks_look(&disk->known, &view);
    bool has_own_mount = view.device != 0 && view.mounted == view.device;

    if (has_own_mount && os_disks_is_open(run_dir, &disk->known))
        disk->watcher.state = VALUE_DISK_SOUND;
    else if (has_own_mount && is_read_only)
        disk->watcher.state = VALUE_DISK_READ_ONLY;
    else if (view.device != 0)
        disk->watcher.state = VALUE_DISK_MOUNTING;
    disk->value.state = disk->watcher.state;
    disk->is_stored = true;
    os_disks_set_open(run_dir, &disk->known, disk->value.state == VALUE_DISK_SOUND);
}

void disks_open(struct disks *disks)
{
    struct known_disk known[NODE_DISKS_MAX];
    size_t count = os_disks_load(disks->self->config->state_dir, known);

    uv_timer_init(disks->self->loop, &disks->timer);
    disks->timer.data = disks;
    load_links(disks);
    for (size_t i = 0; i < count; i++)
        if (add_disk(disks, &known[i]) != NULL)
            resume_disk(disks->items[disks->count - 1]);
    if (disks->count > 0 || disks->link_count > 0)
        publish(disks);
    disks_check(disks);
}

void disks_check(struct disks *disks)
{
    bool is_needed =
        disks->count > 0 || storage_list_disks(node_desired(disks->self->node)).count > 0;

    if (!is_needed)
        uv_timer_stop(&disks->timer);
    else if (!uv_is_active((uv_handle_t *)&disks->timer))
        uv_timer_start(&disks->timer, on_timer, 0, WATCH_LOOK_MS);
}

void disks_note_relocation(struct disks *disks)
{
    disks->relocations++;
    for (size_t i = 0; i < disks->count; i++)
        forget_roots(disks->items[i]);
    load_links(disks);
    publish(disks);
    disks->changed(disks->context);
}

void disks_close(struct disks *disks)
{
    if (uv_handle_get_type((uv_handle_t *)&disks->timer) == UV_TIMER)
        uv_close((uv_handle_t *)&disks->timer, NULL);
    while (disks->count > 0)
        close_disk(disks->items[--disks->count]);
    free(disks->links);
    disks->links = NULL;
    disks->link_count = 0;
}
