/* Whose turn it is to take replicas away: rolling replacement over the flock.
 *
 * Of a workload with R replicas and maxUnavailable U no node takes a ready replica away while fewer
 * than R - U others are ready. Nodes agree without a leader: who wants to replace says so first
 * (its record "turn/WORKLOAD" names the wish and the replicas), and every node that runs some says
 * in its own which wishes of others it has seen. A replica elsewhere counts as ready only if its
 * node says so, has seen this wish, and has no wish of its own about that replica that goes first
 * (the smaller node id) or whose turn has come. So of two wishes at least one knows the other
 * before either acts, and the one that knows counts the other's replicas as away: what Ricart and
 * Agrawala (1981) do with messages, done with records. A node that is not present counts for
 * nothing; its replicas are placed elsewhere after the hold-down. What is not ready is replaced
 * without a turn, for nobody counts on it.
 *
 * Lists of seen wishes cost the cube of the number of nodes. So in a larger cluster a wish is
 * numbered by a logical clock, and the smaller number goes first (Lamport 1978). A node's entry for
 * itself in its list is its clock: its later wishes get greater numbers, which answers all wishes
 * up to that one. A restart sets a clock back, so a number begins with a series: a hash of the
 * present members and their boot numbers. A clock answers only wishes of its series, and a waiting
 * wish gets a new number when the series changes. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/commit/gates/gates.h"
#include "agent/core/work/turns.h"

#define SEEN_ALL_NODES 5 /* up to so many nodes, the list of seen wishes follows each of them */
#define SEEN_AHEAD 9 /* wishes that a larger cluster's node lists beyond those that may be next */
#define COUNT_MASK 0x7fffffffU /* of a wish's number; the other bits are its series */
#define CLOCKED 0x80000000U    /* in a series that all nodes share */

struct turn {
    char workload[INSTANCE_MAX];
    struct value_turn value; /* as it is to be published */
    bool published;
    mono_t entered_at;
};

/* What a look at one workload needs. */
struct look {
    struct work *work;
    const struct desired_workload *workload;
    struct turn *turn;
    uint64_t series; /* of this node's next number */
    struct place_node *nodes;
    int *owner; /* of each replica: index into nodes, or -1 */
};

static struct turn *find_turn(const struct work *work, const char *workload)
{
    for (size_t i = 0; i < work->turn_count; i++)
        if (strcmp(work->turns[i].workload, workload) == 0)
            return &work->turns[i];
    return NULL;
}

static struct turn *add_turn(struct work *work, const char *workload)
{
    struct turn *grown = realloc(work->turns, (work->turn_count + 1) * sizeof *grown);

    if (grown == NULL) {
        work->outbox->no_memory = true;
        return NULL;
    }
    work->turns = grown;
    grown += work->turn_count++;
    *grown = (struct turn){.published = false};
    snprintf(grown->workload, sizeof grown->workload, "%s", workload);
    return grown;
}

static bool record_of(const struct work *work, const struct peer *peer, const char *workload,
                      struct value_turn *value)
{
    char key[RECORD_KEY_MAX];

    snprintf(key, sizeof key, "turn/%.100s", workload);
    return !peer->self && flock_present(peer) &&
           flock_read(work->flock, peer->id, key, &value_turn_codec, value);
}

static bool names(const struct value_turn *value, uint32_t replica)
{
    for (uint8_t i = 0; i < value->count; i++)
        if (value->replicas[i] == replica)
            return true;
    return false;
}

static uint64_t current_series(const struct work *work)
{
    const struct flock *flock = work->flock;
    uint64_t own = (uint64_t)work->core->config.boot << 32, hash = 0;
    size_t present = 0;

    for (size_t i = 0; i < flock->peer_count; i++) {
        const struct peer *peer = &flock->peers[i];
        if (!flock_present(peer))
            continue;
        hash = hash64_mix(hash ^ peer->id.v, records_version(flock->records, peer->id) >> 32);
        present++;
    }
    return present > SEEN_ALL_NODES ? hash << 32 | CLOCKED : own;
}

static bool same_series(uint64_t a, uint64_t b)
{
    return (a | COUNT_MASK) == (b | COUNT_MASK);
}

/* Whether @value, the record of @author, answers @wish. */
static bool has_seen(const struct value_turn *value, node_id author, struct value_seen wish)
{
    bool clocked = (wish.number & CLOCKED) != 0;

    for (uint8_t i = 0; i < value->seen_count; i++) {
        uint64_t number = value->seen[i].number;
        if (node_id_equal(value->seen[i].node, clocked ? author : wish.node))
            return clocked ? same_series(number, wish.number) && number >= wish.number
                           : number == wish.number;
    }
    return false;
}

static bool goes_first(struct value_seen a, struct value_seen b)
{
    if ((a.number & CLOCKED) != 0 && same_series(a.number, b.number) && a.number != b.number)
        return a.number < b.number;
    return a.node.v < b.node.v;
}

static struct value_seen own_wish(const struct look *look)
{
    return (struct value_seen){look->work->core->config.self, look->turn->value.number};
}

/* ---- what counts as ready ---- */

static bool ready_here(const struct look *look, uint32_t replica)
{
    const struct instance *instance =
        instance_find_replica(look->work, look->workload->name, replica);

    return instance != NULL && placement_is_here(instance->placement) &&
           instance->process->machine.state == SUPERVISE_READY && !instance->process->stranded;
}

static bool ready_there(const struct look *look, const struct peer *peer, uint32_t replica)
{
    struct value_turn theirs;
    struct value_instance value;

    return peer != NULL && record_of(look->work, peer, look->workload->name, &theirs) &&
           has_seen(&theirs, peer->id, own_wish(look)) &&
           instance_read_replica(look->work, peer->id, look->workload, replica, &value) &&
           value.state == VALUE_READY;
}

/* Marks the replicas that this node or another takes away, or will do so first. False: they are
 * too many already. */
static bool mark_taken(const struct look *look, bool taken[DESIRED_REPLICAS_MAX])
{
    const struct work *work = look->work;
    uint32_t count = 0;

    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];
        struct value_turn turn;
        if (peer->self)
            turn = look->turn->value;
        else if (!record_of(work, peer, look->workload->name, &turn) ||
                 (!turn.inside &&
                  goes_first(own_wish(look), (struct value_seen){peer->id, turn.number})))
            continue;
        for (uint8_t k = 0; k < turn.count; k++) {
            if (turn.replicas[k] >= look->workload->replicas || taken[turn.replicas[k]])
                continue;
            taken[turn.replicas[k]] = true;
            if (++count > look->workload->max_unavailable)
                return false;
        }
    }
    return true;
}

/* The commit brings this replica to a node that keeps it back until others have tried it: it is
 * nowhere yet, and nobody counts on it. */
static bool held_back(const struct look *look, const struct peer *peer, uint32_t replica)
{
    char key[RECORD_KEY_MAX];

    snprintf(key, sizeof key, "instance/%.100s.%u", look->workload->name, (unsigned)replica);
    return peer != NULL && flock_present(peer) &&
           canary_delays(look->work->commits, peer, look->workload) &&
           !flock_has_record(look->work->flock, peer->id, key);
}

/* Its turn has come: enough others are ready. */
static bool may_enter(const struct look *look, const bool taken[DESIRED_REPLICAS_MAX])
{
    const struct desired_workload *w = look->workload;
    uint32_t needed = w->replicas - w->max_unavailable;
    uint32_t ready = 0;

    assert(w->replicas > w->max_unavailable); /* else there are no turns */
    for (uint32_t r = 0; r < w->replicas && ready < needed; r++) {
        const struct peer *peer;
        node_id owner;
        if (taken[r] || look->owner[r] < 0)
            continue;
        owner = look->nodes[look->owner[r]].id;
        peer = flock_find(look->work->flock, owner);
        if (node_id_equal(owner, look->work->core->config.self))
            ready += ready_here(look, r);
        else if (ready_there(look, peer, r) || held_back(look, peer, r))
            ready++;
    }
    return ready >= needed;
}

/* ---- this node's wishes ---- */

/* Waiting for a turn, being handed over, or replaced and not ready again. */
static bool is_open(const struct work *work, const struct turn *turn, uint32_t replica)
{
    const struct instance *instance = instance_find_replica(work, turn->workload, replica);
    const struct supervise *machine;

    if (instance == NULL || !placement_is_here(instance->placement))
        return false;
    machine = &instance->process->machine;
    return instance->placement != PLACEMENT_HERE ||
           (turn->value.inside && machine->wanted && machine->state != SUPERVISE_READY &&
            machine->state != SUPERVISE_COMPLETED);
}

static void close_turn(const struct look *look)
{
    struct turn *turn = look->turn;
    bool valid = turn->value.inside || same_series(turn->value.number, look->series);

    for (uint8_t i = 0; i < turn->value.count && valid; i++)
        if (is_open(look->work, turn, turn->value.replicas[i]))
            return;
    turn->value.number = 0;
    turn->value.inside = false;
    turn->value.count = 0;
}

static void open_turn(struct look *look)
{
    const struct desired_workload *w = look->workload;
    struct work *work = look->work;
    struct value_turn *value;

    if (look->turn == NULL)
        look->turn = add_turn(work, w->name);
    if (look->turn == NULL)
        return;
    value = &look->turn->value;
    assert(value->number == 0 && value->count == 0 && !value->inside);
    for (uint32_t r = 0; r < w->replicas && value->count < w->max_unavailable &&
                         value->count < VALUE_TURN_REPLICAS_MAX;
         r++) {
        const struct instance *instance = instance_find_replica(work, w->name, r);
        if (instance != NULL && instance->placement == PLACEMENT_WAITING)
            value->replicas[value->count++] = (uint16_t)r;
    }
    if (value->count > 0)
        value->number = look->series | (++work->turn_clock & COUNT_MASK);
}

/* ---- what it says of others ---- */

/* Every change of the list goes to all nodes, so a list that followed each of many wishes would
 * cost the cube of their number. Only the first wishes can have their turn; the list stays as it is
 * while it has those. An entry of a wish that is over means nothing. */
static bool is_list_sufficient(const struct look *look, const struct value_seen *seen,
                               uint8_t count)
{
    for (uint8_t i = 0; i < count && i < look->workload->max_unavailable; i++)
        if (!has_seen(&look->turn->value, look->work->core->config.self, seen[i]))
            return false;
    return count > 0;
}

/* @changed: the record is about to be published anyway. */
static void see_others(struct look *look, bool changed)
{
    struct work *work = look->work;
    struct value_seen seen[VALUE_TURN_SEEN_MAX];
    bool large = work->flock->peer_count > SEEN_ALL_NODES;
    uint32_t max = look->workload->max_unavailable + SEEN_AHEAD;
    uint8_t count = 0;

    if (!large || max > VALUE_TURN_SEEN_MAX)
        max = VALUE_TURN_SEEN_MAX;
    for (size_t i = 0; i < work->flock->peer_count && count < max; i++) {
        struct value_turn theirs;
        if (record_of(work, &work->flock->peers[i], look->workload->name, &theirs) &&
            theirs.number != 0)
            seen[count++] = (struct value_seen){work->flock->peers[i].id, theirs.number};
    }
    if (look->turn == NULL && count > 0)
        look->turn = add_turn(work, look->workload->name);
    if (look->turn == NULL || (large && !changed && is_list_sufficient(look, seen, count)))
        return;
    memcpy(look->turn->value.seen, seen, count * sizeof *seen);
    look->turn->value.seen_count = count;
}

/* Publishes the clock in place of a list. It stays as it is while it answers the first wishes.
 * @changed: as above. */
static void show_clock(struct look *look, bool changed)
{
    struct work *work = look->work;
    node_id self = work->core->config.self;
    uint32_t wishes = 0, answered = 0, highest = 0;
    struct value_turn *value;

    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];
        struct value_turn theirs;
        if (!record_of(work, peer, look->workload->name, &theirs) ||
            !same_series(theirs.number, look->series))
            continue;
        wishes++;
        if ((theirs.number & COUNT_MASK) > highest)
            highest = theirs.number & COUNT_MASK;
        answered += look->turn != NULL && has_seen(&look->turn->value, self,
                                                   (struct value_seen){peer->id, theirs.number});
        if (!changed && answered >= look->workload->max_unavailable)
            return;
    }
    if (look->turn == NULL && wishes > 0)
        look->turn = add_turn(work, look->workload->name);
    if (look->turn == NULL || (!changed && wishes > 0 && answered == wishes))
        return;
    if (highest > work->turn_clock)
        work->turn_clock = highest;
    value = &look->turn->value;
    value->seen[0] = (struct value_seen){self, look->series | work->turn_clock};
    value->seen_count = wishes > 0 || value->number != 0;
}

static void publish(struct work *work, struct turn *turn)
{
    bool empty = turn->value.number == 0 && turn->value.seen_count == 0;
    char key[RECORD_KEY_MAX];

    /* Peers count replicas as away only by a numbered wish that names them. */
    assert((turn->value.number == 0) == (turn->value.count == 0));
    assert(!turn->value.inside || turn->value.number != 0);
    snprintf(key, sizeof key, "turn/%.100s", turn->workload);
    if (empty && turn->published)
        flock_unpublish(work->flock, key);
    if (!empty)
        flock_publish_value(work->flock, key, &value_turn_codec, &turn->value);
    turn->published = !empty;
}

/* Whether replicas of @w are here, and whether one of them waits for its turn. */
static bool runs_here(const struct work *work, const struct desired_workload *w, bool *waits)
{
    bool here = false;

    *waits = false;
    for (size_t i = 0; i < work->instance_count; i++)
        if (work->instances[i]->workload == w) {
            here = here || placement_is_here(work->instances[i]->placement);
            *waits = *waits || work->instances[i]->placement == PLACEMENT_WAITING;
        }
    return here;
}

/* With this node's replicas, no more than maxUnavailable are taken away. */
static void check_taken(const struct look *look, const bool taken[DESIRED_REPLICAS_MAX])
{
    uint32_t count = 0;

    for (uint32_t r = 0; r < look->workload->replicas; r++) {
        assert(taken[r] || !names(&look->turn->value, r));
        count += taken[r];
    }
    assert(count <= look->workload->max_unavailable);
}

static int enter(struct look *look)
{
    struct work *work = look->work;
    bool taken[DESIRED_REPLICAS_MAX] = {0};
    int rc;

    if (!mark_taken(look, taken))
        return ERR_NONE;
    rc = placement_owners(work, look->workload, &look->nodes, &look->owner);
    if (rc == ERR_NONE && may_enter(look, taken)) {
        check_taken(look, taken);
        look->turn->value.inside = true;
        look->turn->entered_at = work->core->now;
        concern_mark(work, look->workload);
    }
    free(look->nodes);
    free(look->owner);
    return rc;
}

static void update_workload(struct work *work, const struct desired_workload *w)
{
    struct look look = {.work = work, .workload = w, .turn = find_turn(work, w->name)};
    uint64_t number = look.turn != NULL ? look.turn->value.number : 0;
    bool waits, changed;

    if (!runs_here(work, w, &waits) && look.turn == NULL)
        return;
    look.series = current_series(work);
    if (look.turn != NULL && look.turn->value.number != 0)
        close_turn(&look);
    if ((look.turn == NULL || look.turn->value.number == 0) && waits)
        open_turn(&look);
    changed = look.turn != NULL && look.turn->value.number != number;
    if ((look.series & CLOCKED) != 0)
        show_clock(&look, changed);
    else
        see_others(&look, changed);
    if (look.turn == NULL)
        return;
    if (look.turn->value.number != 0 && !look.turn->value.inside && enter(&look) != ERR_NONE)
        work->outbox->no_memory = true;
    publish(work, look.turn);
}

/* Of a workload that is gone, or that needs no turns any more. */
static void drop_strangers(struct work *work)
{
    for (size_t i = 0; i < work->turn_count; i++) {
        struct turn *turn = &work->turns[i];
        const struct desired_workload *w = desired_workload(work->core->desired, turn->workload);
        if (w != NULL && turn_needed(w))
            continue;
        turn->value = (struct value_turn){.number = 0};
        publish(work, turn);
        *turn = work->turns[--work->turn_count];
        i--;
    }
}

bool turn_needed(const struct desired_workload *w)
{
    return !w->cron && !w->singleton && w->replicas > w->max_unavailable;
}

bool turn_come(const struct work *work, const struct instance *instance)
{
    const struct turn *turn = find_turn(work, instance->workload->name);
    const char *dot = strrchr(instance->name, '.');

    return turn != NULL && turn->value.inside && dot != NULL &&
           names(&turn->value, (uint32_t)strtoul(dot + 1, NULL, 10));
}

bool turn_awaited(const struct work *work, const struct peer *peer,
                  const struct desired_workload *w)
{
    struct value_turn theirs;

    return turn_needed(w) && record_of(work, peer, w->name, &theirs) && theirs.number != 0 &&
           !theirs.inside;
}

bool turns_peer_waits(const struct work *work, const struct peer *peer, const struct group *group)
{
    for (size_t i = 0; i < work->core->desired->workload_count; i++) {
        const struct desired_workload *w = &work->core->desired->workloads[i];
        bool waits = turn_awaited(work, peer, w) || prerequisites_peer_delays(work, peer, w);

        if (waits && commits_find_trial(work->commits, w) == group)
            return true;
    }
    return false;
}

/* Whether a changed replica is down here. It may have been replaced without a turn. */
static bool has_unready_replica(const struct work *work, const struct group *group)
{
    for (size_t i = 0; i < work->instance_count; i++) {
        const struct instance *instance = work->instances[i];
        if (placement_is_here(instance->placement) && turn_needed(instance->workload) &&
            instance->process->machine.permitted && !process_counts(instance->process) &&
            commits_find_trial(work->commits, instance->workload) == group)
            return true;
    }
    return false;
}

bool turns_restart_timeout(const struct work *work, const struct group *group)
{
    bool waits = false, has_turn = false;

    for (size_t i = 0; i < work->turn_count; i++) {
        const struct turn *turn = &work->turns[i];
        const struct desired_workload *w = desired_workload(work->core->desired, turn->workload);
        if (turn->value.number == 0 || w == NULL || commits_find_trial(work->commits, w) != group)
            continue;
        if (turn->value.inside && turn->entered_at.ms == work->core->now.ms)
            return true;
        waits = waits || !turn->value.inside;
        has_turn = has_turn || turn->value.inside;
    }
    return waits && !has_turn && !has_unready_replica(work, group);
}

void turns_update(struct work *work, const struct concern *concern)
{
    for (size_t i = 0; i < work->core->desired->workload_count; i++) {
        const struct desired_workload *w = &work->core->desired->workloads[i];

        if (turn_needed(w) && concern_has_app(concern, w->app))
            update_workload(work, w);
    }
    drop_strangers(work);
}
