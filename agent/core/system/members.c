#include "agent/core/system/members.h"

#include <assert.h>
#include <string.h>

bool members_is_through(const struct value_system *value)
{
    return value->phase == SYSTEM_IDLE || value->phase == SYSTEM_DONE;
}

const struct system_member *members_find_self(const struct system_view *view)
{
    size_t i = 0;

    while (!view->members[i].self)
        i++;
    assert(i < view->count);
    return &view->members[i];
}

/* Covey 0.7 must come to the same digest. */
uint64_t members_digest(const struct system_view *view)
{
    uint64_t digest = 0;

    for (size_t i = 0; i < view->count; i++)
        digest = hash64_mix(hash64_mix(digest, view->members[i].id.v), 1);
    return digest;
}

bool members_has_joined(const struct system_member *member, const struct value_system *own)
{
    const struct value_system *other = &member->record;

    return other->number == own->number && other->members == own->members &&
           other->last == own->last;
}

const struct system_member *members_find_absent(const struct system_view *view)
{
    for (size_t i = 0; i < view->count; i++)
        if (!view->members[i].is_present)
            return &view->members[i];
    return NULL;
}

const struct system_member *members_find_missing(const struct value_system *own,
                                                 const struct system_view *view)
{
    for (size_t i = 0; i < view->count; i++) {
        const struct system_member *member = &view->members[i];
        bool is_unknown = !member->self && !members_has_joined(member, own);
        bool is_needed =
            !members_is_through(own) || (!member->self && !members_is_through(&member->record));

        if (is_unknown || (is_needed && !member->is_present))
            return member;
    }
    return NULL;
}

bool members_are_all_through(const struct value_system *own, const struct system_view *view)
{
    for (size_t i = 0; i < view->count; i++) {
        const struct system_member *member = &view->members[i];

        if (!member->self &&
            !(members_has_joined(member, own) && members_is_through(&member->record)))
            return false;
    }
    return members_is_through(own);
}

static bool comes_before(const struct system_member *a, const struct system_member *b,
                         uint64_t last)
{
    int order = strcmp(a->name, b->name);

    if (a->id.v == last || b->id.v == last)
        return b->id.v == last;
    return order != 0 ? order < 0 : a->id.v < b->id.v;
}

bool members_is_next(const struct value_system *own, const struct system_view *view)
{
    const struct system_member *self = members_find_self(view);

    for (size_t i = 0; i < view->count; i++) {
        const struct system_member *member = &view->members[i];

        if (member->self || members_is_through(&member->record))
            continue;
        if (member->record.phase != SYSTEM_WAITING || comes_before(member, self, own->last))
            return false;
    }
    return true;
}

bool members_has_heir(const struct system_view *view)
{
    for (size_t i = 0; i < view->count; i++) {
        const struct system_member *member = &view->members[i];

        if (!member->self && !member->is_witness && member->is_present && !member->is_draining)
            return true;
    }
    return false;
}

const struct system_member *members_find_other_worker(const struct system_view *view)
{
    for (size_t i = 0; i < view->count; i++)
        if (!view->members[i].self && !view->members[i].is_witness)
            return &view->members[i];
    return NULL;
}

bool members_needs_drain(const struct system_view *view)
{
    return !members_find_self(view)->is_witness && members_find_other_worker(view) != NULL;
}
