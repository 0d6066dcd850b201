/* Reads spec.dataFrom, by which a workload runs on the data folder of another one of its app. The
 * folder keeps one owner and one claim, so backups, moves and restores need no other rule. */
#include <string.h>

#include "agent/desired/parse/build.h"
#include "agent/desired/results.h"

#define FIELD "spec.dataFrom"

/* The field of @spec that only the owner of a folder may set, or NULL. */
static const char *find_owner_field(const struct kind_workload *spec)
{
    if (spec->data != DESIRED_DATA_UNSET)
        return "spec.data";
    if (spec->backup != NULL)
        return "spec.backup";
    if (spec->disk != NULL)
        return "spec.disk";
    if (spec->user != NULL)
        return "spec.user";
    if (spec->node_selector.count > 0)
        return "spec.nodeSelector";
    if (spec->pair != NULL)
        return "spec.pair";
    return spec->singleton ? "spec.singleton" : NULL;
}

int workload_read_sharing(const struct object *object, const struct kind_workload *spec,
                          struct workload_item *item)
{
    const char *field = find_owner_field(spec);

    if (spec->data_from == NULL)
        return 0;
    if (field != NULL)
        return object_error(object, field,
                            "with dataFrom, the workload %s decides this: move the line there",
                            spec->data_from);
    if (spec->replicas > 1)
        return object_error(object, "spec.replicas", "with dataFrom there is at most one replica");
    item->workload.data_from = spec->data_from;
    item->workload.data = DESIRED_DATA_SCRATCH; /* it has no claim of its own */
    item->data_from_line = tree_line(object->root, FIELD);
    return needs_add(object, &item->needs, FIELD, "Workload", spec->data_from, NULL, false);
}

/* A data folder has one set of owners, and without containers holds the changes to one image. */
static bool has_same_image(const struct desired_workload *a, const struct desired_workload *b)
{
    if (a->image == NULL || b->image == NULL)
        return a->image == b->image;
    return a->image->inputs == b->image->inputs;
}

static const char *find_objection(const struct desired_workload *w,
                                  const struct desired_workload *owner)
{
    if (strcmp(owner->app, w->app) != 0)
        return "belongs to another app; put both into one folder below apps/";
    if (owner->data_from != NULL)
        return "has dataFrom itself; name the workload that owns the folder";
    if ((w->spec->container != NULL) != (owner->spec->container != NULL))
        return "and this one must both have spec.container, or neither";
    if (w->spec->container == NULL && !has_same_image(w, owner))
        return "has another image than this one; to share it, write imageFrom";
    if (owner->pair != NULL)
        return "is a pair, whose folders are replaced when its standby follows";
    if (owner->replicas > 1)
        return "has several replicas, each with a folder of its own";
    if (owner->data == DESIRED_DATA_SCRATCH)
        return "has data: scratch, and a shared folder is always kept; remove that line";
    return NULL;
}

/* Until such an owner has files, the others follow its placement instead of a claim. */
static bool can_move_with_others(const struct desired_workload *owner)
{
    return owner->spec->data == DESIRED_DATA_ONCE_WRITTEN && !owner->singleton;
}

static int link_owner(struct build *build, struct workload_item *item)
{
    struct desired_workload *w = &item->workload;
    struct workload_item *owner = build->workload_items;
    const char *objection;

    while (owner != NULL && strcmp(owner->workload.name, w->data_from) != 0)
        owner = owner->next;
    /* Without an owner, what graph_finish has found is a document for k3s. */
    objection = owner != NULL ? find_objection(w, &owner->workload)
                              : "is not one of Covey's; expected apiVersion: " KIND_API_VERSION;
    if (objection != NULL)
        return report_add(&build->report, ERR_INVALID, w->file, item->data_from_line,
                          FIELD ": the workload %s %s", w->data_from, objection);
    if (!can_move_with_others(&owner->workload))
        owner->workload.data = DESIRED_DATA_KEEP;
    w->node_selector = owner->workload.node_selector;
    w->user = owner->workload.user;
    if (w->user != NULL)
        w->generation = hash64_mix(w->generation, hash64_string(w->user));
    /* Its shim must stop it too before another node starts from the current copy. */
    w->shares_lease =
        owner->workload.backup.failover_s > 0 && owner->workload.replicas > 0 && !w->cron;
    if (w->shares_lease)
        w->generation = hash64_mix(w->generation, hash64_string("lease"));
    return 0;
}

int sharing_finish(struct build *build)
{
    int rc = 0;

    for (struct workload_item *item = build->workload_items; item != NULL; item = item->next)
        if (item->workload.data_from != NULL && link_owner(build, item) != 0)
            rc = ERR_INVALID;
    return rc;
}
