/* agentctl vip: the virtual addresses, and handing one over. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_clock.h"
#include "proto/base/text.h"
#include "tools/agentctl/lib/agentctl.h"
#include "tools/agentctl/lib/wait.h"

#define MOVE_POLL_MS 20
#define MOVE_AGAIN_MS 3000 /* well above the time that a hand-over is given (proto/lease) */

/* "pi2 (for pi1)": voters that have refused this node. */
static void put_refusals(struct table *table, const json_t *vip)
{
    char text[160] = "";
    const json_t *vote;
    size_t i;

    json_array_foreach(json_object_get(vip, "votes"), i, vote)
    {
        if (!member_is(vote, "refusedFor", ""))
            text_join(text, sizeof text, ", ", "%s (for %s)", member_string(vote, "voter"),
                      member_string(vote, "refusedFor"));
    }
    table_cell(table, TABLE_PLAIN, "%s", text);
}

/* How two Pis that reach the gateway and not each other are kept apart. */
static void print_isolation(const json_t *items)
{
    const json_t *vip;
    size_t i;

    json_array_foreach(items, i, vip)
    {
        const char *word = member_string(vip, "gatewayRegister");
        if (strcmp(word, "lost") == 0)
            print_paragraph(
                "\nThe router cannot act as tie-breaker: if the two Pis reach it but not "
                "each other, both may hold a virtual IP. To prevent that, run a witness "
                "(role: witness) on a third machine.");
        else if (strcmp(word, "untested") == 0)
            print_paragraph(
                "\nThe router has not been tested as tie-breaker yet: if the two Pis reach it "
                "but not each other, both may hold a virtual IP. The test runs when a "
                "virtual IP is held and both Pis respond.");
        else if (strcmp(word, "none") == 0)
            print_paragraph(
                "\nNo router responds and there is no witness: if one of the two Pis fails, "
                "its virtual IPs do not fail over. Run a witness, or set a default route.");
        if (word[0] != '\0')
            return;
    }
}

void show_vips(const struct context *context, const json_t *document)
{
    static const char *const columns[] = {"NAME",  "ADDRESS", "OWNER",   "EPOCH",  "LEASE",
                                          "SINCE", "BEFORE",  "REFUSED", "REASON", NULL};
    struct table *table = table_new(context, columns);
    size_t i;
    const json_t *vip;

    json_array_foreach(json_object_get(document, "items"), i, vip)
    {
        const json_t *left = json_object_get(vip, "leaseLeftMs");
        const char *owner = member_string(vip, "owner");

        table_cell(table, TABLE_PLAIN, "%s", member_string(vip, "name"));
        table_cell(table, TABLE_PLAIN, "%s", member_string(vip, "address"));
        table_cell(table, owner[0] != '\0' ? TABLE_GOOD : TABLE_BAD, "%s",
                   owner[0] != '\0' ? owner : "nobody");
        table_cell(table, TABLE_PLAIN, "%s", member_string(vip, "epoch"));
        if (json_is_integer(left))
            table_cell(table, TABLE_PLAIN, "%s%lld ms", member_true(vip, "here") ? "" : "<",
                       (long long)json_integer_value(left));
        else
            table_cell(table, TABLE_PLAIN, "-");
        table_age(table, json_object_get(vip, "since"));
        table_cell(table, TABLE_PLAIN, "%s", member_string(vip, "before"));
        put_refusals(table, vip);
        table_cell(table,
                   json_is_string(json_object_get(vip, "foreignMac")) ? TABLE_BAD : TABLE_PLAIN,
                   "%s", member_string(vip, "reason"));
    }
    table_print(table);
    print_isolation(json_object_get(document, "items"));
}

static bool owned_by(const json_t *document, const char *address, const char *node)
{
    const json_t *vip = member_find(json_object_get(document, "items"), "address", address);

    return vip != NULL && member_is(vip, "owner", node);
}

static int ask(const struct context *context, const char *vip, const char *node, json_t **answer,
               struct err *err)
{
    json_t *body = json_pack("{s:s, s:s}", "vip", vip, "to", node);

    return client_post(context, "/v1/vips/move", body, answer, err);
}

struct move {
    const char *address, *node;
    mono_t again;
    struct err why; /* the last request was refused */
};

static enum wait_state check_owner(struct wait *wait, struct err *err)
{
    struct move *move = wait->subject;
    json_t *document = client_get(wait->context, "/v1/vips", err);
    bool there = owned_by(document, move->address, move->node);

    if (document == NULL)
        return WAIT_FAILED;
    json_decref(document);
    if (there)
        return WAIT_DONE;
    if (mono_reached(os_clock_now(), move->again)) {
        move->why.code = ask(wait->context, move->address, move->node, NULL, &move->why);
        move->again = wait_deadline(MOVE_AGAIN_MS);
    }
    return wait_pending(err, "%s did not take %s within %ld s: %s", move->node, move->address,
                        wait->context->timeout_s,
                        move->why.code != ERR_NONE ? move->why.text
                                                   : "see agentctl vip and agentctl events");
}

/* Until the flock says so, at most the time that the context gives. A hand-over whose invited node
 * was busy or cut off comes to nothing, so it is asked for again; that it cannot be at this moment,
 * since the node does not answer, say, may pass. */
static int wait_for_owner(const struct context *context, const char *address, const char *node)
{
    struct move move = {address, node, .again = wait_deadline(MOVE_AGAIN_MS)};
    struct wait wait = {context, &move, wait_deadline(context->timeout_s * 1000LL),
                        .interval_ms = MOVE_POLL_MS};
    struct err err;

    return wait_until(&wait, check_owner, &err) == ERR_NONE ? 0 : fail(&err);
}

static int move(const struct context *context, const char *vip, const char *node)
{
    json_t *answer = NULL;
    struct err err;
    int status;

    if (ask(context, vip, node, &answer, &err) != ERR_NONE)
        return fail(&err);
    status = wait_for_owner(context, member_string(answer, "address"), node);
    if (status == 0 && context->json)
        print_json(context, answer);
    else if (status == 0 && !context->quiet)
        printf("%s is held by %s\n", member_string(answer, "address"), node);
    if (status == 0 && member_string(answer, "warning")[0] != '\0')
        fprintf(stderr, "agentctl: %s\n", member_string(answer, "warning"));
    json_decref(answer);
    return status;
}

static int cmd_vip(const struct context *context, int argc, char **argv)
{
    if (argc == 0 || (argc == 1 && strcmp(argv[0], "status") == 0))
        return show(context, "/v1/vips", show_vips);
    if (strcmp(argv[0], "move") != 0)
        return usage("vip", "does not understand \"%s\"", argv[0]);
    if (argc != 3)
        return usage("vip", "move needs a virtual IP (or its name) and a node");
    return move(context, argv[1], argv[2]);
}

const struct command vip_command = {
    .name = "vip",
    .arguments = "[-w] | move ADDRESS NODE",
    .summary = "list or move virtual IPs: owner, epoch, lease, last move",
    .help = "move hands the virtual IP (given by address or by the name of its VirtualIP)\n"
            "over to NODE, wherever it is held, and waits until NODE holds it. It may move\n"
            "back after a node has restarted, unless cluster.yaml has stickyVirtualIPs: true.\n",
    .examples = "  agentctl vip\n"
                "  agentctl vip move 192.168.1.210 pi2\n"
                "  agentctl vip move front pi2\n",
    .watch = WATCH_REPEAT,
    .run = cmd_vip,
};
