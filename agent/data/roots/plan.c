#include "agent/data/roots/plan.h"

#include <assert.h>

/* A disk with a root that another node has made, or this one before it had a new card. */
static const struct root_place *find_other_root(const struct root_view *view)
{
    const struct root_place *found = NULL;

    for (const struct root_place *p = view->places; p < view->places + view->place_count; p++)
        if (p->is_usable && p->other_root != NULL && (found == NULL || p->other_has_folder))
            found = p;
    return found;
}

/* A pair's folder is valid only with the mark on its own card, so it follows no disk. */
static enum root_change judge_other_root(const struct root_view *view,
                                         const struct root_place *other)
{
    const struct root_place *own = view->linked;

    if (other == NULL || !view->wants_disk || view->is_pair || view->has_folder)
        return ROOT_STAYS;
    if (!view->is_linked)
        return view->has_current_copy ? ROOT_STAYS : ROOT_IS_ADOPTED;
    if (own != NULL && own->is_usable)
        return other->other_has_folder && !own->own_has_folder ? ROOT_IS_SWAPPED : ROOT_STAYS;
    /* The node of the claim would start on the other root's folder, which may be an older one. */
    return own != NULL && own->is_unplugged && !view->has_claim ? ROOT_IS_SWAPPED : ROOT_STAYS;
}

/* Without the named disk, a root stays on the one that it has. */
static const struct root_place *choose_disk(const struct root_view *view)
{
    const struct root_place *first = NULL;

    for (const struct root_place *p = view->places; p < view->places + view->place_count; p++) {
        /* A node that only has copies leaves them off the disk with the original. */
        bool is_taken = view->is_linked && p->other_root != NULL && !view->has_folder;

        if (p->is_usable && p->is_named && !is_taken)
            return p;
        if (p->is_usable && first == NULL)
            first = p;
    }
    return view->is_linked ? view->linked : first;
}

static bool awaits_named_disk(const struct root_view *view)
{
    for (const struct root_place *p = view->places; p < view->places + view->place_count; p++)
        if (p->is_named && !p->is_usable)
            return true;
    return false;
}

struct root_plan root_plan_make(const struct root_view *view)
{
    const struct root_place *own = view->linked, *other = find_other_root(view), *target;
    bool has_usable_disk = own != NULL && own->is_usable;
    enum root_change change;

    assert(view->is_linked || own == NULL);
    /* Nothing is deleted by this: a root that returns is found again. */
    if (view->is_linked && (!view->is_declared || (has_usable_disk && !own->has_own_root)))
        return (struct root_plan){.change = ROOT_IS_DROPPED};
    change = judge_other_root(view, other);
    if (change != ROOT_STAYS)
        return (struct root_plan){change, other};
    if (!view->exists || (view->is_linked && !has_usable_disk))
        return (struct root_plan){.change = ROOT_STAYS};
    if (view->wants_disk && awaits_named_disk(view))
        return (struct root_plan){.change = ROOT_STAYS};
    target = view->wants_disk ? choose_disk(view) : NULL;
    return (struct root_plan){target != own ? ROOT_IS_COPIED : ROOT_STAYS, target};
}
