#include "tools/agentctl/nodes/new_key.h"

#include <stdio.h>

#include "tools/agentctl/lib/wait.h"

#define RESTART_WAIT_MS 60000
#define RESTART_POLL_MS 100

static enum wait_state check_restart(struct wait *wait, struct err *err)
{
    json_t *answer = client_get(wait->context, "/v1/upgrade", NULL);
    enum wait_state state = WAIT_DONE;

    if (answer == NULL || member_is(answer, "state", "trial")) {
        state = wait_pending(err, "agentd has not restarted");
    } else if (!member_is(answer, "state", "done")) {
        err_set(err, ERR_IO, "%s", member_string(answer, "failure"));
        state = WAIT_FAILED;
    }
    json_decref(answer);
    return state;
}

static int await_restart(const struct context *context, struct err *err)
{
    struct wait wait = {context, NULL, wait_deadline(RESTART_WAIT_MS), RESTART_POLL_MS,
                        .pauses_first = true};

    return wait_until(&wait, check_restart, err);
}

int new_key_activate(const struct context *context, struct err *err)
{
    if (client_post(context, "/v1/upgrade", json_object(), NULL, err) == ERR_NONE &&
        await_restart(context, err) == ERR_NONE)
        return ERR_NONE;
    return err_wrap(err, "the new cluster key is stored, but not in use. Run sudo systemctl "
                         "restart agentd, and repeat this command");
}

static bool has_responding_holder(const json_t *nodes)
{
    const json_t *node;
    size_t i;

    json_array_foreach(json_object_get(nodes, "items"), i, node)
    {
        if (member_true(node, "holder") &&
            (member_true(node, "self") || member_is(node, "member", "alive")))
            return true;
    }
    return false;
}

static void print_next_steps(const json_t *nodes, const char *lost)
{
    const json_t *node;
    size_t i;

    fprintf(stderr, "The cluster key was lost with %s, so this node has created a new one.\n",
            lost);
    json_array_foreach(json_object_get(nodes, "items"), i, node)
    {
        const char *name = member_string(node, "name");

        if (member_is(node, "state", "admitted") && !member_true(node, "self") &&
            !member_is(node, "name", lost))
            fprintf(stderr,
                    "%s is cut off until you run here: sudo agentctl token create | ssh %s sudo "
                    "agentctl join --new-key -\n",
                    name, name);
    }
}

int new_key_create_if_lost(const struct context *context, const char *node, bool replaces,
                           bool *revoked, struct err *err)
{
    json_t *nodes = client_get(context, "/v1/nodes", err), *answer = NULL;
    int force = option_given(context, "--force");
    int rc = ERR_NONE;

    if (nodes == NULL)
        return err->code;
    if (!has_responding_holder(nodes)) {
        json_t *body = json_pack("{s:s, s:b, s:b, s:b}", "node", node, "force", force, "revoke", 1,
                                 "replace", (int)replaces);

        rc = client_post(context, "/v1/keys/replace", body, &answer, err);
        if (rc == ERR_NONE)
            rc = new_key_activate(context, err);
        if (rc == ERR_NONE)
            print_next_steps(nodes, member_string(answer, "node"));
    }
    *revoked = member_true(answer, "revoked");
    json_decref(answer);
    json_decref(nodes);
    return rc;
}
