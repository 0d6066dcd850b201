#include "proto/lease/voters.h"

#include <assert.h>

#include "proto/lease/lease.h"

bool voter_set_has(const struct voter_set *set, node_id node)
{
    for (int i = 0; i < set->count; i++)
        if (node_id_equal(set->voters[i], node))
            return true;
    return false;
}

bool voter_set_valid(const struct voter_set *set)
{
    if (set->number == 0 || set->count < 1 || set->count > MSG_VOTERS_MAX)
        return false;
    for (int i = 0; i < set->count; i++) {
        struct voter_set before = {.count = (uint8_t)i};
        for (int j = 0; j < i; j++)
            before.voters[j] = set->voters[j];
        if (node_id_none(set->voters[i]) || voter_set_has(&before, set->voters[i]))
            return false;
    }
    return true;
}

unsigned voter_set_majority(const struct voter_set *set)
{
    return set->count / 2u + 1;
}

bool voters_adopt(const struct voter_set *mine, const struct voter_set *seen)
{
    return voter_set_valid(seen) && seen->number > mine->number;
}

void voters_init(struct voters *v, const struct voters_state *state)
{
    v->state = *state;
    v->settled = MONO_NEVER;
    v->due = MONO_NEVER;
    v->joint_end = MONO_NEVER;
}

bool voters_joint(const struct voters_state *state)
{
    return state->current.count == 3 && state->previous.number == state->current.number;
}

void voters_enter(const struct voter_set *mine, struct voters_state *next)
{
    const struct voter_set *set = &next->current;
    bool shrinks = mine->number + 1 == set->number && mine->count > set->count;

    assert(voters_adopt(mine, set));
    if (set->count == 3 && set->number > 1 && !shrinks)
        next->previous.number = set->number;
}

bool voters_leave_joint(struct voters *v, mono_t now, bool both_adopted, struct voters_state *next)
{
    if (!voters_joint(&v->state))
        return false;
    if (both_adopted && mono_is_never(v->joint_end))
        v->joint_end = mono_add(now, LEASE_SILENCE_BOOT);
    if (!mono_reached(now, v->joint_end))
        return false;
    v->joint_end = MONO_NEVER;
    *next = v->state;
    next->previous.number--;
    return true;
}

static const struct voters_node *find(const struct voters_node *nodes, unsigned count, node_id id)
{
    for (unsigned i = 0; i < count; i++)
        if (node_id_equal(nodes[i].id, id))
            return &nodes[i];
    return NULL;
}

/* Somebody else has decided so far, or this node's memory is lost: all members must say that they
 * have this set. Then nobody has a newer one, and nobody an older. */
static bool all_have_it(const struct voters_node *nodes, unsigned count, uint32_t number)
{
    for (unsigned i = 0; i < count; i++)
        if (nodes[i].silent || nodes[i].adopted != number)
            return false;
    return true;
}

/* Whether no lease under the number of the former set can begin any more. Who was revoked will
 * never adopt the present one, and counts as one that is behind: but where no member is behind,
 * only machines that people have declared gone could still make a lease, and waiting for those
 * would be for ever. In a set of two one member alone may hold solo. */
static bool former_set_is_over(const struct voters_state *s, const struct voters_node *nodes,
                               unsigned count)
{
    unsigned members = 0;
    unsigned revoked = 0;

    if (s->current.number == 1)
        return true; /* there was no set before */
    if (s->previous.count == 0)
        return all_have_it(nodes, count, s->current.number);
    for (int i = 0; i < s->previous.count; i++) {
        const struct voters_node *node = find(nodes, count, s->previous.voters[i]);
        if (node == NULL)
            revoked++;
        else if (node->adopted < s->current.number)
            members++;
    }
    return members == 0 ||
           (s->previous.count > 2 && members + revoked < voter_set_majority(&s->previous));
}

/* The first admitted nodes: five if there are as many, else three, two or one. */
static void wish(const struct voters_node *nodes, unsigned count, struct voter_set *set)
{
    unsigned n = count >= 5 ? 5 : count >= 3 ? 3 : count;

    set->count = (uint8_t)n;
    for (unsigned i = 0; i < n; i++)
        set->voters[i] = nodes[i].id;
}

static node_id first_missing(const struct voter_set *from, const struct voter_set *in)
{
    for (int i = 0; i < from->count; i++)
        if (!voter_set_has(in, from->voters[i]))
            return from->voters[i];
    return NODE_NONE;
}

/* One step from @set towards @goal; false if they are the same. Where one voter replaces another,
 * the new one comes first while the set is small, so that it never shrinks to two on the way. */
static bool one_step(const struct voter_set *set, const struct voter_set *goal,
                     struct voter_set *next)
{
    node_id add = first_missing(goal, set);
    node_id drop = first_missing(set, goal);
    bool adds = !node_id_none(add) && set->count < MSG_VOTERS_MAX;

    if ((node_id_none(add) && node_id_none(drop)) || set->number == UINT32_MAX)
        return false;
    *next = *set;
    next->number++;
    if (adds && (node_id_none(drop) || set->count <= 3)) {
        next->voters[next->count++] = add;
        return true;
    }
    next->count = 0;
    for (int i = 0; i < set->count; i++)
        if (!node_id_equal(set->voters[i], drop))
            next->voters[next->count++] = set->voters[i];
    assert(next->count > 0 && next->count + 1 == set->count); /* one at a time: rule 11 */
    return true;
}

bool voters_next(struct voters *v, mono_t now, const struct voters_node *nodes, unsigned count,
                 struct voters_state *next)
{
    struct voter_set goal = {0};

    v->due = MONO_NEVER;
    if (mono_is_never(v->settled)) {
        if (!former_set_is_over(&v->state, nodes, count))
            return false;
        v->settled = now;
    }
    wish(nodes, count, &goal);
    if (goal.count == 0)
        return false;
    next->previous = v->state.current;
    if (!one_step(&v->state.current, &goal, &next->current))
        return false;
    if (v->state.current.number > 1 && mono_diff(now, v->settled) < LEASE_SILENCE_BOOT) {
        v->due = mono_add(v->settled, LEASE_SILENCE_BOOT);
        return false;
    }
    return true;
}

mono_t voters_deadline(const struct voters *v)
{
    return mono_min(v->due, v->joint_end);
}
