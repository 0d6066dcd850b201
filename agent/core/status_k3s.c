/* Adds the objects in k3s to the status as workloads, from the records of the node that applies
 * them. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/status_parts.h"

#define KEY "k3s/"

/* Splits a name such as "Deployment/smartbiz/postgres". The namespace may be empty. */
static bool parse_object_name(struct status_object *object, const char *name)
{
    const char *first = strchr(name, '/'), *second = first != NULL ? strchr(first + 1, '/') : NULL;

    if (second == NULL)
        return false;
    snprintf(object->kind, sizeof object->kind, "%.*s", (int)(first - name), name);
    snprintf(object->space, sizeof object->space, "%.*s", (int)(second - first - 1), first + 1);
    snprintf(object->name, sizeof object->name, "%s", second + 1);
    return true;
}

/* The file or folder that defines @object, or "" if the commit does not name it. */
static const char *find_source_file(const struct desired *desired,
                                    const struct status_object *object)
{
    char folder[NODE_NAME_MAX + 8];

    snprintf(folder, sizeof folder, "apps/%s", object->value.app);
    for (size_t i = 0; i < desired->foreign_count; i++) {
        const struct desired_foreign *f = &desired->foreign[i];
        if ((strcmp(f->kind, object->kind) == 0 && strcmp(f->name, object->name) == 0) ||
            strcmp(f->name, folder) == 0)
            return f->file;
    }
    return "";
}

/* @has_applier: a live node applies to k3s, so a dead server's records are stale. */
static void add_object(const struct work *work, const struct record_view *view, bool has_applier,
                       struct status *status)
{
    const struct peer *peer = flock_find(work->flock, view->author);
    const struct suspension *suspended;
    struct status_object *out = &status->objects[status->object_count];
    struct status_app *app = &status->apps[status->app_count];

    if (peer == NULL ||
        value_object_decode(view->value, view->value_len, &out->value) != ERR_NONE ||
        !parse_object_name(out, view->key + strlen(KEY)))
        return;
    if (!peer->self && !flock_present(peer)) {
        if (has_applier)
            return;
        out->value.ready = 0;
        out->value.state = VALUE_WAITING;
        snprintf(out->value.why, sizeof out->value.why, "the k3s server %s is not responding",
                 peer->head.name);
    }
    suspended = commits_suspended(work->commits, out->value.app);
    *app = (struct status_app){.name = out->name,
                               .app = out->value.app,
                               .kind = out->kind,
                               .file = find_source_file(work->core->desired, out),
                               .desired = out->value.wanted,
                               .ready = out->value.ready,
                               .off = out->value.wanted == 0 && out->value.state == VALUE_READY,
                               .pending = out->value.why[0] != '\0' ? out->value.why : NULL,
                               .suspended = suspended != NULL ? &suspended->value : NULL,
                               .object = out};
    status->object_count++;
    status->app_count++;
}

static int compare_apps(const void *a, const void *b)
{
    const struct status_app *x = a;
    const struct status_app *y = b;
    int order = strcmp(x->name, y->name);

    return order != 0 ? order : strcmp(x->kind, y->kind);
}

size_t status_count_k3s(const struct work *work)
{
    return records_count(work->flock->records, NODE_NONE, KEY);
}

void status_fill_k3s(const struct work *work, struct status *status)
{
    struct records_walk walk = records_walk(work->flock->records, NODE_NONE, KEY);
    bool has_applier = commits_applier(work->flock) != NULL;
    struct value_k3s k3s;
    bool applied = false;

    while (records_next(&walk))
        add_object(work, &walk.record, has_applier, status);
    if (status->object_count > 0)
        qsort(status->apps, status->app_count, sizeof *status->apps, compare_apps);
    for (size_t i = 0; i < work->flock->peer_count; i++)
        applied = applied || (commits_peer_k3s(work->flock, &work->flock->peers[i], &k3s) &&
                              k3s.state != VALUE_K3S_AWAY);
    if (applied) /* the manifests no longer wait for k3s */
        status->foreign_count = 0;
}
