/* What runs in k3s, as the node says that applies it: it stands among the workloads. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/status_parts.h"
#include "proto/record/value_codec.h"

#define KEY "k3s/"

struct gather {
    const struct work *work;
    struct status *status;
    size_t room;
    bool succeeded; /* what a server has said that is away, another one says now */
};

/* "Deployment/smartbiz/postgres"; the namespace may be "". */
static bool take_name(struct status_object *object, const char *name)
{
    const char *space = strchr(name, '/'), *last = space != NULL ? strchr(space + 1, '/') : NULL;

    if (last == NULL)
        return false;
    snprintf(object->kind, sizeof object->kind, "%.*s", (int)(space - name), name);
    snprintf(object->space, sizeof object->space, "%.*s", (int)(last - space - 1), space + 1);
    snprintf(object->name, sizeof object->name, "%s", last + 1);
    return true;
}

/* The file or the folder that it comes from; "" where its name is not in the commit. */
static const char *file_of(const struct desired *desired, const struct status_object *object)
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

static bool gather_one(void *context, const struct record_view *view)
{
    struct gather *gather = context;
    struct status *status = gather->status;
    const struct peer *peer = flock_find(gather->work->flock, view->author);
    const struct suspension *suspended;
    struct status_object *out = &status->objects[status->object_count];
    struct status_app *app = &status->apps[status->app_count];

    if (status->object_count >= gather->room || peer == NULL ||
        value_object_decode(view->value, view->value_len, &out->value) != ERR_NONE ||
        !take_name(out, view->key + strlen(KEY)))
        return true;
    if (!peer->self && !flock_present(peer)) {
        if (gather->succeeded)
            return true;
        out->value.ready = 0;
        out->value.state = VALUE_WAITING;
        snprintf(out->value.why, sizeof out->value.why, "%s, the server of k3s, is away",
                 peer->head.name);
    }
    suspended = commits_suspended(gather->work->commits, out->value.app);
    *app = (struct status_app){.name = out->name,
                               .app = out->value.app,
                               .kind = out->kind,
                               .file = file_of(gather->work->core->desired, out),
                               .desired = out->value.wanted,
                               .ready = out->value.ready,
                               .off = out->value.wanted == 0 && out->value.state == VALUE_READY,
                               .pending = out->value.why[0] != '\0' ? out->value.why : NULL,
                               .suspended = suspended != NULL ? &suspended->value : NULL,
                               .object = out};
    status->object_count++;
    status->app_count++;
    return true;
}

static int by_name(const void *a, const void *b)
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

void status_fill_k3s(const struct work *work, struct status *status, size_t room)
{
    struct gather gather = {.work = work,
                            .status = status,
                            .room = room,
                            .succeeded = commits_applier(work->flock) != NULL};
    struct value_k3s k3s;
    bool applied = false;

    records_each(work->flock->records, NODE_NONE, KEY, gather_one, &gather);
    if (status->object_count > 0)
        qsort(status->apps, status->app_count, sizeof *status->apps, by_name);
    for (size_t i = 0; i < work->flock->peer_count; i++)
        applied = applied || (commits_peer_k3s(work->flock, &work->flock->peers[i], &k3s) &&
                              k3s.state != VALUE_K3S_AWAY);
    if (applied) /* they wait no more */
        status->foreign_count = 0;
}
