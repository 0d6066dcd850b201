/* Moves a virtual IP to another Pi and back, and looks where the network then delivers it. The
 * move is that of "agentctl vip move", so the leases rule out a second holder. */
#include <string.h>

#include "agent/sys/os_clock.h"
#include "tools/agentctl/status/doctor/os_doctor_echo.h"
#include "tools/agentctl/status/doctor/os_doctor_inside.h"
#include "tools/agentctl/status/doctor/trials.h"

#define MOVE "address-move"
#define FIRST_APP "welcome" /* of bootstrap: a page that holds no connection */
#define FILTER_FIX                                                                                 \
    "turn off AP isolation, the guest network, and any ARP or broadcast filter of the router"

struct move {
    const char *address, *home, *guest; /* NULL: there is none */
};

/* One of the two who look for the address: the router, or the Pi that does not hold it. */
struct observer {
    const char *check, *trial;
    bool has_answered_before;
    struct doctor_finding finding;
};

/* A pair's address follows its primary, and cannot be moved alone. */
static struct move choose_move(const json_t *status)
{
    const json_t *nodes = json_object_get(status, "nodes"), *item;
    struct move move = {0};
    size_t i;

    json_array_foreach(json_object_get(status, "vips"), i, item)
    {
        const char *owner = member_string(item, "owner");

        if (move.address == NULL && !member_true(item, "pair") &&
            trial_can_use(member_find(nodes, "name", owner)))
            move = (struct move){.address = member_string(item, "address"), .home = owner};
    }
    json_array_foreach(nodes, i, item)
    {
        if (move.home != NULL && move.guest == NULL && trial_can_use(item) &&
            !member_is(item, "name", move.home))
            move.guest = member_string(item, "name");
    }
    return move;
}

bool trial_address_interrupts(const struct trials *t)
{
    bool has_apps = json_array_size(json_object_get(t->status, "k3s")) > 0;
    const json_t *workload;
    size_t i;

    json_array_foreach(json_object_get(t->status, "apps"), i, workload)
    {
        has_apps = has_apps || !member_is(workload, "name", FIRST_APP);
    }
    return has_apps && choose_move(t->status).guest != NULL;
}

/* ---- looking for the address ---- */

static bool is_router(const struct observer *observer)
{
    return strcmp(observer->trial, DOCTOR_TRIAL_ROUTER) == 0;
}

static void note_silence(struct observer *o, const char *holder, const char *other)
{
    struct doctor_finding *f = &o->finding;

    if (!is_router(o)) {
        doctor_seen(f, "%s did not reach the address on %s within %d s", other, holder,
                    DOCTOR_ECHO_S);
        doctor_wrong(f, DOCTOR_BAD, "The network does not deliver the virtual IP to %s", holder);
        doctor_fix(f, FILTER_FIX);
    } else if (o->has_answered_before) {
        doctor_seen(f, "%d s after the move, the router's packets still did not reach %s",
                    DOCTOR_ECHO_S, holder);
        doctor_wrong(f, DOCTOR_BAD,
                     "The router misses the announcements of a move, so clients behind it lose "
                     "the apps after a failover");
        doctor_fix(f, FILTER_FIX ", and remove a static ARP entry for the virtual IP");
    } else {
        doctor_seen(f, "the router answers no pings from the virtual IP, even before a move");
        doctor_wrong(f, DOCTOR_SKIPPED, "Whether the router follows a move was not tried");
        doctor_fix(f, "let the router answer pings from your network. Then " TRIAL_AGAIN);
    }
}

/* The first failure stays. */
static void observe(const struct trials *t, struct observer *o, const char *address,
                    const char *holder, const char *other)
{
    struct err err;
    json_t *result;

    if (o->finding.result != DOCTOR_OK)
        return;
    result = trial_run_job(t, is_router(o) ? holder : other, o->trial, address, &err);
    if (result == NULL) {
        doctor_seen(&o->finding, "%s", err.text);
        doctor_wrong(&o->finding, DOCTOR_SKIPPED, "This was not tried");
        doctor_fix(&o->finding, "see agentctl status. Then " TRIAL_AGAIN);
    } else if (member_true(result, "answered")) {
        o->has_answered_before = true;
    } else {
        note_silence(o, holder, other);
    }
    json_decref(result);
}

/* ---- moving it ---- */

static int move_to(const struct trials *t, const char *address, const char *node, struct err *err)
{
    const char *const words[] = {"vip", "move", address, node, NULL};

    return trial_run_command(t, words, false, NULL, err);
}

static bool is_at_home(const struct trials *t, const struct move *move)
{
    json_t *vips = client_get(t->context, "/v1/vips", NULL);
    const json_t *vip = member_find(json_object_get(vips, "items"), "address", move->address);
    bool is_there = member_is(vip, "owner", move->home);

    json_decref(vips);
    return is_there;
}

/* False: it has not gone both ways, and @f says why. */
static bool move_and_return(const struct trials *t, const struct move *move,
                            struct observer observers[2], struct doctor_finding *f)
{
    const mono_t began = os_clock_now();
    struct err err;
    bool has_moved = move_to(t, move->address, move->guest, &err) == ERR_NONE;

    if (has_moved) {
        doctor_seen(f, "%s took the address from %s within %lld ms, and gave it back", move->guest,
                    move->home, (long long)mono_diff(os_clock_now(), began));
    } else {
        doctor_seen(f, "%s", err.text);
        doctor_wrong(f, DOCTOR_BAD, "%s cannot take the virtual IP, so it will not fail over",
                     move->guest);
        doctor_fix(f, "see agentctl events, and the check \"fence\" of %s", move->guest);
    }
    for (size_t i = 0; has_moved && i < 2; i++)
        observe(t, &observers[i], move->address, move->guest, move->home);
    if (!is_at_home(t, move) && move_to(t, move->address, move->home, &err) != ERR_NONE) {
        doctor_seen(f, "%s", err.text);
        doctor_wrong(f, DOCTOR_BAD, "The virtual IP has not returned to %s", move->home);
        doctor_fix(f, "see agentctl status. Then: agentctl vip move %s %s", move->address,
                   move->home);
        return false;
    }
    for (size_t i = 0; has_moved && i < 2; i++)
        observe(t, &observers[i], move->address, move->home, move->guest);
    return has_moved;
}

static void try_move(const struct trials *t, const struct move *move)
{
    struct observer observers[2] = {{.check = "address-router", .trial = DOCTOR_TRIAL_ROUTER},
                                    {.check = "address-peer", .trial = DOCTOR_TRIAL_ADDRESS}};
    const struct observer *peer = &observers[1];
    struct doctor_finding finding = {0};
    bool has_moved = false;

    trial_say(t, "Moving the virtual IP from %s to %s and back", move->home, move->guest);
    doctor_seen(&observers[0].finding, "the router followed both moves");
    doctor_seen(&observers[1].finding, "each Pi reached the address on the other");
    /* This also gives the router an entry that the move must replace. */
    for (size_t i = 0; i < 2; i++)
        observe(t, &observers[i], move->address, move->home, move->guest);
    if (peer->finding.result == DOCTOR_OK && !trial_is_interrupted()) {
        has_moved = move_and_return(t, move, observers, &finding);
        trial_add(t, MOVE, NULL, &finding);
    } else {
        trial_skip(t, MOVE, NULL, "the other Pi was not seen to reach the address before the move",
                   "correct what \"address-peer\" reports. Then " TRIAL_AGAIN);
    }
    /* An observer has passed only if it has seen both moves. */
    for (size_t i = 0; i < 2; i++)
        if (has_moved || observers[i].finding.result != DOCTOR_OK)
            trial_add(t, observers[i].check, NULL, &observers[i].finding);
}

void trial_address(const struct trials *t)
{
    /* The earlier trials took seconds, in which the address may have moved or an app come. */
    json_t *status = client_get(t->context, "/v1/status", NULL);
    const struct trials now = {t->context, status, t->items, t->may_interrupt};
    const struct move move = choose_move(status);

    if (move.address == NULL || trial_is_interrupted())
        trial_skip(t, MOVE, NULL, "no Pi holds a virtual IP",
                   "run agentctl bootstrap on a new cluster, or else see agentctl status");
    else if (move.guest == NULL)
        trial_skip(t, MOVE, NULL, "no other Pi can take the virtual IP",
                   "switch a second Pi on, or add one. Then " TRIAL_AGAIN);
    else if (trial_address_interrupts(&now) && !t->may_interrupt)
        trial_skip(t, MOVE, NULL, "a move would end the open connections to your apps",
                   "at a quiet time, run doctor --try --yes");
    else
        try_move(t, &move);
    json_decref(status);
}
