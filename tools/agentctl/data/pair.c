/* The switchover and the promotion of a pair, and the table of pairs. */
#include <stdio.h>
#include <string.h>

#include "tools/agentctl/data/data.h"
#include "tools/agentctl/lib/wait.h"

#define POLL_MS 100
#define CHANGE_S 180 /* unless --timeout is given: longer than most programs take to stop */

void data_print_pairs(const struct context *context, const json_t *pairs)
{
    static const char *const columns[] = {"PAIR", "STATE", "PRIMARY", "STANDBY", "ADDRESS", NULL};
    static const char *const names[] = {"primary", "standby", "address"};
    char line[2 * ERR_TEXT_MAX];
    struct table *table;
    const json_t *pair;
    size_t i;

    if (json_array_size(pairs) == 0)
        return;
    table = table_new(context, columns);
    json_array_foreach(pairs, i, pair)
    {
        bool stopped = member_is(pair, "state", "waiting") || member_is(pair, "state", "split");

        table_cell(table, TABLE_PLAIN, "%s", member_string(pair, "name"));
        table_cell(table,
                   member_is(pair, "state", "paired") ? TABLE_GOOD
                   : stopped                          ? TABLE_BAD
                                                      : TABLE_WARNING,
                   "%s", member_string(pair, "state"));
        for (size_t k = 0; k < sizeof names / sizeof names[0]; k++)
            table_cell(table, TABLE_PLAIN, "%s",
                       member_is(pair, names[k], "") ? "-" : member_string(pair, names[k]));
    }
    putchar('\n');
    table_print(table);
    json_array_foreach(pairs, i, pair)
    {
        snprintf(line, sizeof line, "%s", member_string(pair, "message"));
        if (line[0] != '\0')
            printf("  %s\n", harmless(line));
    }
}

/* Returns the status of the pair @name, which the caller frees; or NULL and @err. */
static json_t *fetch_pair(const struct context *context, const char *name, struct err *err)
{
    json_t *status = NULL, *found;

    if (client_request(context, "GET", "/v1/status", NULL, &status, NULL, err) != ERR_NONE)
        return NULL;
    found = json_incref((json_t *)member_find(json_object_get(status, "pairs"), "name", name));
    json_decref(status);
    if (found == NULL)
        err_set(err, ERR_NOTFOUND, "%s is not a pair. agentctl status lists the pairs", name);
    return found;
}

/* A primary that has lost its standby continues alone, and forgets a switchover to @node. */
static bool has_given_up(const json_t *before, const json_t *pair, const char *node)
{
    bool is_alone = member_is(pair, "state", "alone") || member_is(pair, "state", "copying");

    return member_is(before, "state", "paired") && is_alone && member_true(pair, "serving") &&
           !member_is(pair, "primary", node);
}

struct change {
    const json_t *before;
    const char *node;
    long wait_s;
};

static enum wait_state check_primary(struct wait *wait, struct err *err)
{
    const struct change *change = wait->subject;
    const char *name = member_string(change->before, "name"), *node = change->node;
    json_t *pair = fetch_pair(wait->context, name, err);
    bool is_later = member_integer(pair, "term") > member_integer(change->before, "term");
    enum wait_state state = WAIT_DONE;

    if (pair == NULL) /* a workload without spec.pair is no longer listed */
        return err->code == ERR_NOTFOUND ? WAIT_DONE : WAIT_PENDING;
    if (has_given_up(change->before, pair, node)) {
        err_set(err, ERR_CONFLICT, "%s could not take over. %.300s. See agentctl status", node,
                member_string(pair, "message"));
        state = WAIT_FAILED;
    } else if (!member_is(pair, "primary", node) || !member_true(pair, "serving") || !is_later) {
        state = wait_pending(err, "%s has not become the primary of %s in %ld s. %.300s", node,
                             name, change->wait_s, member_string(pair, "message"));
    }
    json_decref(pair);
    return state;
}

/* Waits until @node serves in a later term than that of @before, and prints that. */
static int await_primary(const struct context *context, const json_t *before, const char *node,
                         struct err *err)
{
    struct change change = {before, node, wait_timeout_s(context, CHANGE_S)};
    struct wait wait = {context, &change, wait_deadline(change.wait_s * 1000LL), POLL_MS,
                        .pauses_first = true};
    int rc = wait_until(&wait, check_primary, err);

    if (rc == ERR_NONE && context->json)
        print_member(context, "DataPair", "primary", node);
    else if (rc == ERR_NONE && !context->quiet)
        printf("The primary of %s is on %s now.\n", member_string(before, "name"), node);
    return rc;
}

bool data_pair_is_whole(const struct context *context, const char *name)
{
    json_t *pair = fetch_pair(context, name, NULL);
    bool is_whole = member_is(pair, "state", "paired");

    json_decref(pair);
    return is_whole;
}

int data_switch_over(const struct context *context, const char *name, struct err *err)
{
    json_t *pair = fetch_pair(context, name, err);
    const char *primary =
        member_string(pair, member_is(pair, "primary", "") ? "standby" : "primary");
    int rc;

    if (pair == NULL)
        return err->code;
    rc = client_post(
        context, "/v1/data/switchover",
        json_pack("{s:s, s:s*}", "name", name, "node", primary[0] != '\0' ? primary : NULL), NULL,
        err);
    if (rc == ERR_NONE)
        rc = await_primary(context, pair, member_string(pair, "standby"), err);
    json_decref(pair);
    return rc;
}

static int describe_promotion(const struct context *context, const char *name, const char *node)
{
    if (!context->quiet)
        fprintf(context->json ? stderr : stdout,
                "%s would start on its folder on %s, without what only another Pi has.\n", name,
                node != NULL && node[0] != '\0' ? node : "this Pi");
    return 0;
}

/* An app with files waits like a pair, if the other Pi may have newer data. */
static int promote_folder(const struct context *context, const char *name, const char *node)
{
    json_t *answer = NULL;
    struct err err;

    if (client_post(context, "/v1/data/promote",
                    json_pack("{s:s, s:s*}", "name", name, "node", node), &answer,
                    &err) != ERR_NONE)
        return fail(&err);
    if (context->json)
        print_member(context, "DataPair", "primary", member_string(answer, "node"));
    else if (!context->quiet)
        printf("%s starts on its folder on %s. If the other Pi returns, its folder is kept too.\n",
               name, member_string(answer, "node"));
    data_note_left_folder(context, &(struct left_folder){name, member_string(answer, "node"),
                                                         .by = "start without the other Pi",
                                                         .of = "the folder that was left"});
    json_decref(answer);
    return 0;
}

/* The node of the only copy that is present, or else of the primary. */
static const char *find_leading_node(const json_t *pair)
{
    return member_string(pair, member_is(pair, "primary", "") ? "standby" : "primary");
}

static int promote_copy(const struct context *context, const json_t *pair, const char *node)
{
    json_t *body = json_pack("{s:s, s:s*}", "name", member_string(pair, "name"), "node",
                             node[0] != '\0' ? node : NULL);
    struct err err;
    int rc = client_post(context, "/v1/data/promote", body, NULL, &err);

    if (rc == ERR_NONE)
        rc = await_primary(context, pair, node, &err);
    return rc == ERR_NONE ? 0 : fail(&err);
}

/* Whether the instance of the status's data @folder waits for an absent Pi, and is no pair. */
static bool is_folder_in_doubt(const json_t *status, const json_t *folder)
{
    const char *instance = member_string(folder, "instance");
    char workload[NODE_NAME_MAX + 1];

    snprintf(workload, sizeof workload, "%.*s", (int)strcspn(instance, "."), instance);
    return member_true(folder, "mayBeReplaced") &&
           member_find(json_object_get(status, "pairs"), "name", workload) == NULL;
}

bool data_report_doubts(const struct context *context)
{
    json_t *status = client_get(context, "/v1/status", NULL);
    const json_t *folder;
    bool is_found = false;
    size_t i;

    json_array_foreach(json_object_get(status, "data"), i, folder)
    {
        is_found = is_found || is_folder_in_doubt(status, folder);
    }
    if (is_found)
        fputs("Apps that have their data on this Pi still wait, because another Pi may have newer "
              "data. If that Pi is off for good: agentctl restore --all --accept-loss\n",
              stderr);
    json_decref(status);
    return is_found;
}

int data_promote_waiting(const struct context *context, bool is_dry)
{
    struct context each = *context; /* the caller prints the only JSON document */
    json_t *status = NULL;
    const json_t *item;
    struct err err;
    int result = 0, rc;
    size_t i;

    each.quiet = context->quiet || context->json;
    each.json = false;
    if (client_request(context, "GET", "/v1/status", NULL, &status, NULL, &err) != ERR_NONE)
        return fail(&err);
    json_array_foreach(json_object_get(status, "data"), i, item)
    {
        if (!is_folder_in_doubt(status, item))
            continue;
        rc = (is_dry ? describe_promotion : promote_folder)(&each, member_string(item, "instance"),
                                                            member_string(item, "node"));
        result = rc != 0 ? rc : result;
    }
    json_array_foreach(json_object_get(status, "pairs"), i, item)
    {
        bool lacks_copy = member_is(item, "primary", "") || member_is(item, "standby", "");

        if (!member_is(item, "state", "waiting") || !lacks_copy)
            continue;
        rc = is_dry
                 ? describe_promotion(&each, member_string(item, "name"), find_leading_node(item))
                 : promote_copy(&each, item, find_leading_node(item));
        result = rc != 0 ? rc : result;
    }
    json_decref(status);
    return result;
}

static int end_dry_run(const struct context *context, const char *name, const char *node)
{
    (void)describe_promotion(context, name, node);
    if (context->json)
        print_document(context, "Restore", json_pack("{s:b}", "dryRun", true));
    else if (!context->quiet)
        puts(DATA_DRY_RUN);
    return 0;
}

int data_promote(const struct context *context, const char *name, const char *chosen, bool is_dry)
{
    struct err err;
    json_t *pair;
    int status;

    if (!is_dry && !confirm_node_is_gone(context))
        return err_exit_status(ERR_CONFLICT);
    pair = fetch_pair(context, name, &err);
    if (pair == NULL && err.code != ERR_NOTFOUND)
        return fail(&err);
    if (pair == NULL)
        return (is_dry ? end_dry_run : promote_folder)(context, name, chosen);
    if (chosen == NULL && member_is(pair, "state", "split")) {
        json_decref(pair);
        return usage("restore", "needs --node here, to say which copy is to be used");
    }
    /* Choosing a primary that cannot start would only set the standby's good folder aside. */
    if (chosen == NULL && !member_is(pair, "primary", "") && !member_is(pair, "standby", "") &&
        member_is(pair, "state", "starting") && !member_true(pair, "serving")) {
        err_set(&err, ERR_CONFLICT,
                "%s is the primary already: %.200s. To use the standby's folder instead: agentctl "
                "restore %s --accept-loss --node %s",
                member_string(pair, "primary"), member_string(pair, "message"), name,
                member_string(pair, "standby"));
        json_decref(pair);
        return fail(&err);
    }
    chosen = chosen != NULL ? chosen : find_leading_node(pair);
    status = is_dry ? end_dry_run(context, name, chosen) : promote_copy(context, pair, chosen);
    json_decref(pair);
    return status;
}
