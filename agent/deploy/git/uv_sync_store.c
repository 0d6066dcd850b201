/* The store worker's part of taking a commit on: the commit, and the inventory of its objects. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "agent/deploy/git/uv_sync_inside.h"

static int compare_places(const void *left, const void *right)
{
    const struct store_object *a = left, *b = right;
    int order = strcmp(a->file, b->file);

    if (order == 0)
        order = (a->line > b->line) - (a->line < b->line);
    if (order == 0)
        order = strcmp(a->kind, b->kind);
    return order != 0 ? order : strcmp(a->name, b->name);
}

/* The store's key is the file and the line, but one line of a settings file can stand for several
 * objects: its "env" goes to every workload of the app. The later ones get the next lines. */
static void separate_places(struct store_object *objects, size_t count)
{
    qsort(objects, count, sizeof *objects, compare_places);
    for (size_t i = 1; i < count; i++) {
        const struct store_object *previous = &objects[i - 1];

        if (strcmp(objects[i].file, previous->file) == 0 && objects[i].line <= previous->line)
            objects[i].line = previous->line + 1;
    }
}

static size_t inventory(const struct desired *desired, struct store_object *objects)
{
    size_t n = 0;

    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        if (w->apart_from != NULL) /* it has no document of its own */
            continue;
        objects[n++] = (struct store_object){.kind = w->cron ? "CronWorkload" : "Workload",
                                             .app = w->app,
                                             .name = w->name,
                                             .file = w->file,
                                             .line = w->line,
                                             .generation = w->generation,
                                             .digest = w->digest};
    }
    for (size_t i = 0; i < desired->vip_count; i++) {
        const struct desired_vip *v = &desired->vips[i];
        if (v->pair) /* likewise */
            continue;
        objects[n++] = (struct store_object){
            .kind = "VirtualIP", .app = v->app, .name = v->name, .file = v->file, .line = v->line};
    }
    for (size_t i = 0; i < desired->route_count; i++) {
        const struct desired_route *r = &desired->routes[i];
        objects[n++] = (struct store_object){
            .kind = "Route", .app = r->app, .name = r->name, .file = r->file, .line = r->line};
    }
    for (size_t i = 0; i < desired->k3s_count; i++) {
        const struct desired_k3s *k = &desired->k3s[i];
        objects[n++] = (struct store_object){.kind = "K3s",
                                             .app = k->app,
                                             .name = k->name,
                                             .file = k->file,
                                             .line = k->line,
                                             .generation = k->generation,
                                             .digest = k->generation};
    }
    for (size_t i = 0; i < desired->secret_count; i++) {
        const struct desired_secret *s = &desired->secrets[i];
        objects[n++] = (struct store_object){.kind = "SealedSecret",
                                             .app = s->app,
                                             .name = s->name,
                                             .file = s->file,
                                             .line = s->line,
                                             .digest = s->digest};
    }
    for (size_t i = 0; i < desired->foreign_count; i++) {
        const struct desired_foreign *f = &desired->foreign[i];
        objects[n++] = (struct store_object){.kind = f->kind,
                                             .app = "",
                                             .name = f->name,
                                             .file = f->file,
                                             .line = f->line,
                                             .digest = f->digest};
    }
    separate_places(objects, n);
    return n;
}

static void store_applied_commit(struct uv_sync *sync, struct store *store)
{
    const struct desired *desired = sync->store.desired;
    size_t room = desired->workload_count + desired->vip_count + desired->route_count +
                  desired->k3s_count + desired->secret_count + desired->foreign_count + 1;
    struct store_object *objects = calloc(room, sizeof *objects);
    int rc = ERR_NOMEM;

    sync->store.commit.applied_at = (int64_t)time(NULL);
    if (objects == NULL)
        err_set(&sync->err, rc, "store the commit: %s", err_text(rc));
    else
        rc = store_apply_commit(store, &sync->store.commit, objects, inventory(desired, objects),
                                &sync->err);
    free(objects);
    sync->outcome = rc == ERR_NONE ? OUTCOME_STORED : OUTCOME_BLOCKED;
}

void uv_sync_run_store(struct worker_job *job, struct store *store)
{
    struct uv_sync *sync = (struct uv_sync *)job;
    struct store_commit commit = {.applied_at = (int64_t)time(NULL)};
    struct err ignored;

    if (sync->phase == PHASE_STORE) {
        store_applied_commit(sync, store);
    } else if (sync->outcome == OUTCOME_LOADED) {
        sync->loaded.must_store = store_applied(store, &commit, NULL) != ERR_NONE ||
                                  strcmp(commit.commit, sync->commit) != 0;
        sync->loaded.applied = sync->loaded.must_store ? 0 : commit.applied_at;
    } else { /* a commit at fault is remembered, best effort */
        snprintf(commit.commit, sizeof commit.commit, "%s", sync->commit);
        snprintf(commit.parent, sizeof commit.parent, "%s", sync->info.parent);
        snprintf(commit.subject, sizeof commit.subject, "%s", sync->info.subject);
        store_fail_commit(store, &commit, sync->err.text, &ignored);
    }
}
