/* The check before a command gives a node up: it cannot be undone, so it is not done while the node
 * is known to run. A terminal is asked; without one only --force goes on. */
#include <stdio.h>

#include "agent/sys/os_clock.h"
#include "tools/agentctl/data/data.h"
#include "tools/agentctl/lib/wait.h"

#define LOOK_MS 100
#define ALIVE_MS 10000    /* a member that stays alive this long answers through other nodes */
#define EVIDENCE_MS 30000 /* the longest wait for the tie-breaker to show whether it runs */

enum evidence { EVIDENCE_NONE, EVIDENCE_PENDING, EVIDENCE_RESPONDS, EVIDENCE_CUT_OFF };

static bool is_overruled(const struct context *context, const char *question)
{
    if (option_given(context, "--force") || confirm(question))
        return true;
    fputs("agentctl: nothing was changed. Add --force to do it anyway\n", stderr);
    return false;
}

static enum evidence report_cut_off(const char *what, bool warns)
{
    if (warns)
        fprintf(stderr,
                "agentctl: the node that is not responding is still running: it answers the router "
                "for %s. Switch it off first, or its virtual IPs and workloads will exist twice\n",
                what);
    return EVIDENCE_CUT_OFF;
}

/* What the virtual IPs and singletons of @status show. One that nobody here holds will soon be
 * taken over, or turn out to be defended. */
static enum evidence ask_router(const json_t *status, bool warns)
{
    enum evidence evidence = EVIDENCE_NONE;
    const json_t *vip, *app;
    size_t i;

    json_array_foreach(json_object_get(status, "vips"), i, vip)
    {
        if (member_true(vip, "defended"))
            return report_cut_off(member_string(vip, "address"), warns);
        if (member_is(vip, "gatewayRegister", "kept") && member_is(vip, "owner", "") &&
            member_is(vip, "foreignMac", "") && !member_true(vip, "pair"))
            evidence = EVIDENCE_PENDING;
    }
    json_array_foreach(json_object_get(status, "apps"), i, app)
    {
        if (member_true(app, "defended"))
            return report_cut_off(member_string(app, "name"), warns);
        if (member_true(app, "challenged"))
            evidence = EVIDENCE_PENDING;
    }
    return evidence;
}

/* A node that was switched off a moment ago is still listed as alive, so only a packet from the
 * last @waited_ms counts. */
static enum evidence weigh(const json_t *status, const char *id, int64_t waited_ms)
{
    const json_t *node = member_find(json_object_get(status, "nodes"), "id", id);
    const json_t *heard = json_object_get(node, "heardMs");

    if (node == NULL || member_true(node, "self") || member_is(node, "state", "left") ||
        member_is(node, "state", "quarantined"))
        return EVIDENCE_NONE;
    if (member_is(node, "state", "dead"))
        return ask_router(status, false);
    return (json_is_integer(heard) && json_integer_value(heard) + LOOK_MS < waited_ms) ||
                   (waited_ms >= ALIVE_MS && member_is(node, "state", "alive"))
               ? EVIDENCE_RESPONDS
               : EVIDENCE_PENDING;
}

/* A router that has fallen silent during one test looks like a node that still runs. */
static bool is_confirmed(const json_t *items)
{
    for (size_t i = 0; i < json_array_size(items); i++) {
        const json_t *item = json_array_get(items, i);

        if (member_true(item, "defended") && !member_true(item, "unconfirmed"))
            return true;
    }
    return false;
}

static bool is_final(const json_t *status, enum evidence evidence)
{
    if (evidence != EVIDENCE_CUT_OFF)
        return evidence != EVIDENCE_PENDING;
    return is_confirmed(json_object_get(status, "vips")) ||
           is_confirmed(json_object_get(status, "apps"));
}

struct inquiry {
    const char *id;
    json_t **status;
    mono_t began;
    enum evidence evidence;
};

/* The last look must begin after EVIDENCE_MS, because weigh counts that time. */
static enum wait_state check_evidence(struct wait *wait, struct err *err)
{
    struct inquiry *inquiry = wait->subject;
    int64_t waited_ms = mono_diff(os_clock_now(), inquiry->began);

    json_decref(*inquiry->status);
    *inquiry->status = client_get(wait->context, "/v1/status", err);
    inquiry->evidence = weigh(*inquiry->status, inquiry->id, waited_ms);
    if (is_final(*inquiry->status, inquiry->evidence) || waited_ms >= EVIDENCE_MS)
        return WAIT_DONE;
    return WAIT_PENDING;
}

/* Waits until it is known whether the member @id runs. *@status is the last one seen, or NULL. */
static enum evidence await_evidence(const struct context *context, const char *id, json_t **status)
{
    struct inquiry inquiry = {id, status, .began = os_clock_now()};
    struct wait wait = {context, &inquiry, MONO_NEVER, .interval_ms = LOOK_MS};

    (void)wait_until(&wait, check_evidence, NULL);
    return inquiry.evidence;
}

/* The member that @wanted names in @nodes; NULL: there is none, which the agent will say. */
static const json_t *find_member(const json_t *nodes, const char *wanted)
{
    const json_t *node;
    size_t i;

    json_array_foreach(json_object_get(nodes, "items"), i, node)
    {
        if (!member_is(node, "state", "revoked") &&
            (member_is(node, "name", wanted) || member_is(node, "id", wanted) ||
             member_is(node, "fingerprint", wanted)))
            return node;
    }
    return NULL;
}

bool confirm_node_is_gone(const struct context *context)
{
    json_t *first = client_get(context, "/v1/status", NULL), *status = NULL;
    const json_t *node;
    bool runs;
    size_t i;

    json_array_foreach(json_object_get(first, "nodes"), i, node)
    {
        if (status == NULL && member_is(node, "state", "dead"))
            (void)await_evidence(context, member_string(node, "id"), &status);
    }
    runs = ask_router(status != NULL ? status : first, true) == EVIDENCE_CUT_OFF;
    json_decref(status);
    json_decref(first);
    return !runs || is_overruled(context, "Go on anyway?");
}

/* Whether the last that @status knows of @item is a process on a Pi that is still on. */
static bool may_outlive_agent(const json_t *status, const struct listing_item *item)
{
    const json_t *node = member_find(json_object_get(status, "nodes"), "id", item->claim.node_id);
    const json_t *app = member_find(json_object_get(status, "apps"), "name", item->workload);
    const json_t *instance;
    size_t i;

    if (!member_true(node, "machineAnswers"))
        return false;
    json_array_foreach(json_object_get(app, "instances"), i, instance)
    {
        if (member_is(instance, "name", item->name) && member_is(instance, "node", item->node))
            return member_integer(instance, "pid") != 0;
    }
    return false;
}

bool confirm_instance_is_gone(const struct context *context, const struct listing_item *item)
{
    json_t *status = client_get(context, "/v1/status", NULL);
    bool may_run = may_outlive_agent(status, item);

    json_decref(status);
    if (!may_run)
        return true;
    fprintf(stderr,
            "agentctl: %s is not responding, but it is on the network, so %s may still run there "
            "and write data that the new folder would lack. Start agentd on %s, or switch that Pi "
            "off first\n",
            item->node, item->name, item->node);
    return is_overruled(context, "Go on anyway?");
}

bool confirm_revocation(const struct context *context, const char *wanted, bool replaces)
{
    json_t *nodes = client_get(context, "/v1/nodes", NULL), *status = NULL;
    const json_t *node = find_member(nodes, wanted);
    const char *name = node != NULL ? member_string(node, "name") : wanted;
    enum evidence evidence = EVIDENCE_NONE;
    bool goes_on = true;

    if (node != NULL && !option_given(context, "--force"))
        evidence = await_evidence(context, member_string(node, "id"), &status);
    if (member_true(json_object_get(status, "self"), "replaced")) {
        fprintf(stderr,
                "agentctl: this card was replaced, and only for that reason does %s not answer it. "
                "Going on makes it a second cluster with the same virtual IPs. To bring it back "
                "instead, see docs/reference/nodes.md\n",
                name);
        goes_on = is_overruled(context, "Go on anyway?");
    } else if (evidence == EVIDENCE_CUT_OFF) {
        (void)ask_router(status, true);
        goes_on = is_overruled(context, "Go on anyway?");
    } else if (evidence == EVIDENCE_RESPONDS && replaces) {
        fprintf(stderr,
                "agentctl: %s is still running and responds. replace is for a node whose card has "
                "failed: check the name, or switch %s off first\n",
                name, name);
        goes_on = is_overruled(context, "Replace it anyway?");
    }
    /* The data of a node that is gone cannot be saved any more, so a script goes on. */
    if (goes_on && !replaces && data_warn_only_on(context, name) > 0 &&
        (evidence == EVIDENCE_RESPONDS || can_confirm()))
        goes_on = is_overruled(context,
                               "The cluster cannot read a revoked node's data. Revoke it anyway?");
    json_decref(status);
    json_decref(nodes);
    return goes_on;
}
