#include "agent/data/roots/uv_relocator.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/data/copy/os_relocation.h"
#include "agent/data/roots/plan.h"
#include "agent/data/roots/steps.h"
#include "agent/desired/hardware/storage.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_data_root.h"
#include "proto/base/list.h"
#include "proto/base/shorten.h"
#include "proto/base/trouble_subjects.h"

#define RETRY_MS 60000
#define STEP_MS 100 /* between checks while one is running */

struct relocation {
    struct relocator *relocator;
    char workload[NODE_NAME_MAX + 1];
    char place[NODE_NAME_MAX + sizeof "the disk "]; /* its target, for messages */
    char order[RELOCATION_ORDER_MAX];
    enum root_change change;
    struct relocation_steps steps;
    bool is_working; /* agent-data is */
    bool is_holding;
    struct data_folder *folders; /* of the workload, on this node */
    size_t folder_count;
};

struct failed_relocation {
    struct failed_relocation *next;
    char workload[NODE_NAME_MAX + 1];
    char disk[NODE_NAME_MAX + 1]; /* that it was to have; or "" */
    mono_t retry_at;
};

static void advance(struct relocation *r);

static bool is_instance_of(const char *instance, const char *workload)
{
    return text_starts_with(instance, workload) && instance[strlen(workload)] == '.';
}

/* ---- failures ---- */

static struct failed_relocation **find_failure(struct relocator *relocator, const char *workload)
{
    struct failed_relocation **at = &relocator->failures;

    while (*at != NULL && strcmp((*at)->workload, workload) != 0)
        at = &(*at)->next;
    return at;
}

/* "": the card, or the workload is gone. */
static const char *find_named_disk(const struct relocator *relocator, const char *workload)
{
    const struct desired_workload *w =
        desired_workload(node_desired(relocator->self->node), workload);
    const char *disk = w != NULL && w->data_from == NULL ? storage_of(w).disk : NULL;

    return disk != NULL ? disk : "";
}

/* @what NULL: the relocation has succeeded, or is no longer needed. */
static void set_failure(struct relocator *relocator, const char *workload, const char *what)
{
    struct failed_relocation **at = find_failure(relocator, workload), *failure = *at;
    char subject[RECORD_KEY_MAX];

    if (failure == NULL && what == NULL)
        return;
    snprintf(subject, sizeof subject, TROUBLE_RELOCATION "%s", workload);
    queue_trouble(relocator->disks->queue, subject, what);
    if (what == NULL) {
        *at = failure->next;
        free(failure);
        return;
    }
    if (failure == NULL && (failure = *at = calloc(1, sizeof *failure)) == NULL)
        return;
    snprintf(failure->workload, sizeof failure->workload, "%s", workload);
    snprintf(failure->disk, sizeof failure->disk, "%s", find_named_disk(relocator, workload));
    failure->retry_at = mono_add(os_clock_now(), RETRY_MS);
}

static void forget_withdrawn(struct relocator *relocator)
{
    for (struct failed_relocation *failure = relocator->failures, *next; failure != NULL;
         failure = next) {
        next = failure->next;
        if (strcmp(failure->disk, find_named_disk(relocator, failure->workload)) != 0)
            set_failure(relocator, failure->workload, NULL);
    }
}

/* ---- the steps ---- */

static void set_holds(struct relocation *r, bool on)
{
    for (size_t i = 0; i < r->folder_count && r->is_holding != on; i++) {
        struct node_event event = {.type = NODE_HOLD, .hold.on = on};

        memcpy(event.hold.instance, r->folders[i].instance, sizeof r->folders[i].instance);
        queue_submit(r->relocator->disks->queue, &event);
    }
    r->is_holding = on;
}

static bool has_files(const struct relocation *r)
{
    for (size_t i = 0; i < r->folder_count; i++)
        if (r->folders[i].has_files)
            return true;
    return false;
}

static void free_relocation(struct relocator *relocator)
{
    if (relocator->running != NULL)
        free(relocator->running->folders);
    free(relocator->running);
    relocator->running = NULL;
}

/* The link may have changed although the last step has failed. */
static void finish(struct relocation *r, const struct err *err)
{
    struct relocator *relocator = r->relocator;
    char what[ERR_TEXT_MAX];

    if (err != NULL)
        shorten_format(what, sizeof what, "the data of %s has not moved to %s: %s", r->workload,
                       r->place, err->text);
    else if (r->change == ROOT_IS_COPIED && has_files(r))
        journal_report(relocator->journal, EFFECT_INFO, r->workload,
                       "the data of %s has moved to %s", r->workload, r->place);
    else if (r->change == ROOT_IS_ADOPTED || r->change == ROOT_IS_SWAPPED)
        journal_report(relocator->journal, EFFECT_INFO, r->workload, "%s has data of %s already",
                       r->place, r->workload);
    set_failure(relocator, r->workload, err != NULL ? what : NULL);
    relocator->data->copier->relocating[0] = '\0';
    disks_note_relocation(relocator->disks);
    set_holds(r, false);
    free_relocation(relocator);
    relocator->needs_sweep = relocator->is_due = true;
}

static void on_step(void *context, const struct copy_result *result)
{
    struct relocation *r = context;

    r->is_working = false;
    if (r->relocator->self->stopping) /* the next agent begins it again */
        return;
    if (result->err.code != ERR_NONE) {
        finish(r, &result->err);
        return;
    }
    relocation_advance(&r->steps);
    if (r->steps.step == RELOCATION_DONE)
        finish(r, NULL);
    else
        advance(r);
}

/* The folder number @index among those that are copied; or NULL. */
static const struct data_folder *find_copied(const struct relocation *r, size_t index)
{
    for (size_t i = 0; r->change == ROOT_IS_COPIED && i < r->folder_count; i++)
        if (r->folders[i].exists && index-- == 0)
            return &r->folders[i];
    return NULL;
}

static int copy_next_folder(struct relocation *r, const struct copy_watcher *watcher,
                            struct err *err)
{
    const char *instance = find_copied(r, r->steps.copied)->instance;
    struct copy_request request = {.kind = COPY_STAGED, .live = r->steps.step == RELOCATION_COPY};
    node_id self = r->relocator->self->identity.id;

    snprintf(request.source, sizeof request.source, "instances/%s", instance);
    snprintf(request.name, sizeof request.name, DATA_NEXT_PREFIX "%s", instance);
    return copier_start(r->relocator->data->copier, self, self, &request, watcher, NULL, err);
}

static bool is_stopped(const struct relocation *r)
{
    for (size_t i = 0; i < r->folder_count; i++)
        if (!node_is_stopped(r->relocator->self->node, r->folders[i].instance))
            return false;
    return true;
}

static struct relocation_view look(const struct relocation *r)
{
    return (struct relocation_view){copier_has_transfer(r->relocator->data->copier, r->workload),
                                    is_stopped(r)};
}

/* Goes on until agent-data works, or something must be waited for. */
static void advance(struct relocation *r)
{
    const struct copy_watcher watcher = {.done = on_step, .context = r};
    struct copier *copier = r->relocator->data->copier;
    struct err err;
    int rc;

    if (r->is_working)
        return;
    while (relocation_pass(&r->steps, look(r)))
        set_holds(r, relocation_needs_hold(&r->steps));
    if (relocation_is_waiting(&r->steps))
        return;
    if (r->steps.step == RELOCATION_PREPARE)
        rc = copier_run(copier, "root-prepare", r->order, &watcher, &err);
    else if (r->steps.step == RELOCATION_SWITCH)
        rc = copier_run(copier, "root-switch", r->order, &watcher, &err);
    else
        rc = copy_next_folder(r, &watcher, &err);
    r->is_working = rc == ERR_NONE;
    if (rc != ERR_NONE && rc != ERR_BUSY) /* else the next check tries again */
        finish(r, &err);
}

/* ---- what is due ---- */

/* The first replica is among them even without a folder, so that it makes none meanwhile. */
static struct data_folder *list_folders(const struct node *node, const char *workload,
                                        size_t *count)
{
    bool is_urgent;
    size_t all;
    struct data_folder *found = node_list_folders(node, true, &all, &is_urgent);
    struct data_folder *own = calloc(all + 1, sizeof *own);

    *count = 0;
    if (own != NULL) {
        snprintf(own->instance, sizeof own->instance, "%s.0", workload);
        *count = 1;
    }
    for (size_t i = 0; own != NULL && i < all; i++) {
        if (strcmp(found[i].instance, own->instance) == 0)
            own[0] = found[i];
        else if (is_instance_of(found[i].instance, workload))
            own[(*count)++] = found[i];
    }
    free(found);
    return own;
}

static void describe_place(const struct added_disk *disk, const char *workload,
                           const struct root_link *link, struct root_place *place)
{
    *place = (struct root_place){.is_usable = disk->findings.roots != NULL,
                                 .is_unplugged = disk->value.state == VALUE_DISK_MISSING};
    for (size_t i = 0; disk->findings.roots != NULL && i < disk->findings.root_count; i++) {
        const struct found_root *root = &disk->findings.roots[i];

        if (link != NULL && strcmp(root->name, link->root) == 0) {
            place->has_own_root = true;
            place->own_has_folder = root->has_folder;
        } else if (is_instance_of(root->name, workload) && !place->other_has_folder) {
            place->other_root = root->name;
            place->other_has_folder = root->has_folder;
        }
    }
}

static void describe_data(const struct self *self, const char *workload, struct root_view *view)
{
    size_t count;
    struct data_folder *folders = list_folders(self->node, workload, &count);
    const struct data_claim *claims;

    view->has_folder = folders == NULL;
    for (size_t i = 0; folders != NULL && i < count; i++)
        view->has_folder |= folders[i].exists && !folders[i].is_empty;
    free(folders);
    claims = node_claims(self->node, &count);
    for (size_t i = 0; i < count; i++) {
        const char *instance = claims[i].instance;

        if (!is_instance_of(instance, workload))
            continue;
        view->has_claim |= node_id_equal(claims[i].node, self->identity.id);
        view->has_current_copy |=
            node_current_on(self->node, self->identity.id, instance).folder != 0;
    }
}

static const struct root_link *find_link(const struct disks *disks, const char *workload)
{
    for (size_t i = 0; i < disks->link_count; i++)
        if (strcmp(disks->links[i].workload, workload) == 0)
            return &disks->links[i];
    return NULL;
}

/* @places gets one entry for each disk, in the same order. */
static struct root_plan make_plan(const struct relocator *relocator, const char *workload,
                                  struct root_place places[NODE_DISKS_MAX])
{
    const struct disks *disks = relocator->disks;
    const struct desired_workload *w =
        desired_workload(node_desired(relocator->self->node), workload);
    const char *named = find_named_disk(relocator, workload);
    const struct root_link *link = find_link(disks, workload);
    struct root_view view = {.exists = w != NULL,
                             .wants_disk = named[0] != '\0',
                             .is_pair = w != NULL && w->pair != NULL,
                             .is_linked = link != NULL,
                             .is_declared = link != NULL && disks_is_declared(disks, link->uuid),
                             .places = places,
                             .place_count = disks->count};

    for (size_t i = 0; i < disks->count; i++) {
        const struct added_disk *disk = disks->items[i];

        describe_place(disk, workload, link, &places[i]);
        places[i].is_named = text_equals(named, disk->known.name) &&
                             !node_has_disk_elsewhere(relocator->self->node, named);
        if (link != NULL && strcmp(link->uuid, disk->known.uuid) == 0)
            view.linked = &places[i];
    }
    describe_data(relocator->self, workload, &view);
    return root_plan_make(&view);
}

static void write_order(struct relocation *r, const struct added_disk *disk, const char *other_root)
{
    static const enum relocation_mode modes[] = {[ROOT_IS_COPIED] = RELOCATION_COPIES,
                                                 [ROOT_IS_ADOPTED] = RELOCATION_ADOPTS,
                                                 [ROOT_IS_SWAPPED] = RELOCATION_ONLY_LINKS,
                                                 [ROOT_IS_DROPPED] = RELOCATION_ONLY_LINKS};
    char root[ROOT_NAME_MAX];
    uint64_t random;

    keys_random(&random, sizeof random);
    snprintf(root, sizeof root, "%s.%016" PRIx64, r->workload, random);
    snprintf(r->place, sizeof r->place, "the %s%s", disk != NULL ? "disk " : "SD card",
             disk != NULL ? disk->known.name : "");
    relocation_write_order(r->order, modes[r->change], r->workload,
                           disk != NULL ? disk->known.uuid : NULL,
                           r->change == ROOT_IS_COPIED ? root : other_root);
}

/* A stop in a health check would count against the commit, and a rollback would move all back. */
static bool must_wait(const struct relocation *r)
{
    const struct relocator *relocator = r->relocator;
    json_t *operations = data_machine_operations(&relocator->data->machine);
    bool has_operations = operations == NULL || json_array_size(operations) > 0;

    json_decref(operations);
    return has_operations || copier_runs_hook(relocator->data->copier) ||
           (!is_stopped(r) && node_is_on_trial(relocator->self->node, r->workload));
}

static void begin_if_due(struct relocator *relocator, const char *workload)
{
    const struct failed_relocation *failure = *find_failure(relocator, workload);
    const struct disks *disks = relocator->disks;
    struct root_place places[NODE_DISKS_MAX];
    const struct root_plan plan = make_plan(relocator, workload, places);
    struct relocation *r;

    if (plan.change == ROOT_STAYS) {
        if (failure != NULL && mono_reached(os_clock_now(), failure->retry_at))
            set_failure(relocator, workload, NULL);
        return;
    }
    if (failure != NULL && !mono_reached(os_clock_now(), failure->retry_at))
        return;
    if (find_link(disks, workload) == NULL && disks->link_count >= VALUE_ON_DISKS_MAX) {
        set_failure(relocator, workload, "this Pi has too many workloads on disks for another");
        return;
    }
    relocator->is_due = true;
    r = relocator->running = calloc(1, sizeof *r);
    if (r == NULL)
        return;
    *r = (struct relocation){.relocator = relocator, .change = plan.change};
    snprintf(r->workload, sizeof r->workload, "%s", workload);
    r->folders = list_folders(relocator->self->node, workload, &r->folder_count);
    if (r->folders == NULL || must_wait(r)) {
        free_relocation(relocator);
        return;
    }
    while (find_copied(r, r->steps.folders) != NULL)
        r->steps.folders++;
    write_order(r, plan.target != NULL ? disks->items[plan.target - places] : NULL,
                plan.target != NULL ? plan.target->other_root : NULL);
    memcpy(relocator->data->copier->relocating, r->workload, sizeof r->workload);
    advance(r);
}

static void on_swept(void *context, const struct copy_result *result)
{
    struct relocator *relocator = context;

    (void)result; /* the next sweep tries again */
    relocator->is_sweeping = false;
}

static void start_sweep(struct relocator *relocator)
{
    const struct copy_watcher watcher = {.done = on_swept, .context = relocator};
    struct err err;

    relocator->is_sweeping =
        copier_run(relocator->data->copier, "root-sweep", "", &watcher, &err) == ERR_NONE;
    relocator->needs_sweep = !relocator->is_sweeping;
}

void relocator_open(struct relocator *relocator)
{
    uv_timer_init(relocator->self->loop, &relocator->timer);
    relocator->timer.data = relocator;
    for (size_t i = 0; i < relocator->disks->link_count; i++)
        (void)os_relocation_clear_card(relocator->self->config->state_dir,
                                       relocator->disks->links[i].workload, NULL);
    relocator->needs_sweep = relocator->disks->count > 0;
}

static void go_on(struct relocator *relocator)
{
    const struct node *node = relocator->self->node;
    const struct desired *desired = node_desired(node);
    const struct disks *disks = relocator->disks;

    if (relocator->running != NULL) {
        advance(relocator->running);
        return;
    }
    relocator->is_due = false;
    if (desired == NULL || node_yields(node) || !node_knows_claims(node) || relocator->is_sweeping)
        return;
    forget_withdrawn(relocator);
    if (relocator->needs_sweep) {
        start_sweep(relocator);
        return;
    }
    for (size_t i = 0; i < disks->link_count && relocator->running == NULL; i++)
        begin_if_due(relocator, disks->links[i].workload);
    for (size_t i = 0; i < desired->workload_count && relocator->running == NULL; i++) {
        const struct desired_workload *w = &desired->workloads[i];

        if (storage_of(w).disk != NULL && find_link(disks, w->name) == NULL)
            begin_if_due(relocator, w->name);
    }
}

static void on_timer(uv_timer_t *timer)
{
    relocator_check(timer->data);
}

void relocator_check(struct relocator *relocator)
{
    go_on(relocator);
    if (relocator->disks->count > 0 || relocator_is_busy(relocator))
        uv_timer_start(&relocator->timer, on_timer,
                       relocator->running != NULL ? STEP_MS : WATCH_LOOK_MS, 0);
}

void relocator_close(struct relocator *relocator)
{
    if (uv_handle_get_type((uv_handle_t *)&relocator->timer) == UV_TIMER)
        uv_close((uv_handle_t *)&relocator->timer, NULL);
}

bool relocator_is_busy(const struct relocator *relocator)
{
    return relocator->running != NULL || relocator->is_due || relocator->is_sweeping;
}

void relocator_free(struct relocator *relocator)
{
    free_relocation(relocator);
    list_free((void *)&relocator->failures, offsetof(struct failed_relocation, next));
}
