/* The switchover and the promotion of a pair, and the table of pairs. */
#include <stdio.h>
#include <string.h>

#include "tools/agentctl/data/data.h"
#include "tools/agentctl/lib/wait.h"

#define POLL_MS 100
#define CHANGE_S 180 /* unless --timeout is given: longer than most programs take to stop */

static void add_pair(struct table *table, const struct answer_pair *pair)
{
    const char *const cells[] = {pair->primary, pair->standby, pair->address};
    bool is_stopped = pair->state == ANSWER_PAIR_WAITING || pair->state == ANSWER_PAIR_SPLIT;

    table_cell(table, TABLE_PLAIN, "%s", pair->name);
    if (pair->state == ANSWER_PAIR_PAIRED)
        table_cell(table, TABLE_GOOD, "%s", pair->state_name);
    else
        table_cell(table, is_stopped ? TABLE_BAD : TABLE_WARNING, "%s", pair->state_name);
    for (size_t i = 0; i < sizeof cells / sizeof cells[0]; i++)
        table_cell(table, TABLE_PLAIN, "%s", cells[i][0] != '\0' ? cells[i] : "-");
}

void data_print_pairs(const struct context *context, const json_t *document, const char *name)
{
    static const char *const columns[] = {"PAIR", "STATE", "PRIMARY", "STANDBY", "ADDRESS", NULL};
    char line[2 * ERR_TEXT_MAX];
    struct table *table = NULL;

    for (struct answer_pair pair = {0}; answer_next_pair(document, &pair);) {
        if (name != NULL && strcmp(pair.name, name) != 0)
            continue;
        if (table == NULL)
            table = table_new(context, columns);
        add_pair(table, &pair);
    }
    if (table == NULL)
        return;
    putchar('\n');
    table_print(table);
    for (struct answer_pair pair = {0}; answer_next_pair(document, &pair);) {
        snprintf(line, sizeof line, "%s", pair.message);
        if (line[0] != '\0' && (name == NULL || strcmp(pair.name, name) == 0))
            printf("  %s\n", harmless(line));
    }
}

/* The caller releases the .json of the pair @name. Errors: ERR_NOTFOUND, and those of a request. */
static int fetch_pair(const struct context *context, const char *name, struct answer_pair *pair,
                      struct err *err)
{
    json_t *status = NULL;
    int rc = client_request(context, "GET", "/v1/status", NULL, &status, NULL, err);

    *pair = answer_find_pair(status, name);
    json_incref(pair->json);
    json_decref(status);
    if (rc == ERR_NONE && pair->json == NULL)
        return err_set(err, ERR_NOTFOUND, "%s is not a pair. agentctl status lists the pairs",
                       name);
    return rc;
}

/* A primary that has lost its standby continues alone, and forgets a switchover to @node. */
static bool has_given_up(const struct answer_pair *before, const struct answer_pair *pair,
                         const char *node)
{
    bool is_alone = pair->state == ANSWER_PAIR_ALONE || pair->state == ANSWER_PAIR_COPYING;

    return before->state == ANSWER_PAIR_PAIRED && is_alone && pair->is_serving &&
           strcmp(pair->primary, node) != 0;
}

struct change {
    const struct answer_pair *before;
    const char *node;
    long wait_s;
};

static enum wait_state check_primary(struct wait *wait, struct err *err)
{
    const struct change *change = wait->subject;
    const char *name = change->before->name, *node = change->node;
    enum wait_state state = WAIT_DONE;
    struct answer_pair pair;
    int rc = fetch_pair(wait->context, name, &pair, err);

    if (rc != ERR_NONE) /* a workload without spec.pair is no longer listed */
        return rc == ERR_NOTFOUND ? WAIT_DONE : WAIT_PENDING;
    if (has_given_up(change->before, &pair, node)) {
        err_set(err, ERR_CONFLICT, "%s could not take over. %.300s. See agentctl status", node,
                pair.message);
        state = WAIT_FAILED;
    } else if (strcmp(pair.primary, node) != 0 || !pair.is_serving ||
               pair.term <= change->before->term) {
        state = wait_pending(err, "%s has not become the primary of %s in %ld s. %.300s", node,
                             name, change->wait_s, pair.message);
    }
    json_decref(pair.json);
    return state;
}

/* Sends @path to @asked, which may be "". Then waits until @node serves in a later term than that
 * of @before, and prints that. */
static int change_primary(const struct context *context, const struct answer_pair *before,
                          const char *path, const char *asked, const char *node, struct err *err)
{
    struct change change = {before, node, wait_timeout_s(context, CHANGE_S)};
    struct wait wait = {context, &change, wait_deadline(change.wait_s * 1000LL), POLL_MS,
                        .pauses_first = true};
    json_t *body =
        json_pack("{s:s, s:s*}", "name", before->name, "node", asked[0] != '\0' ? asked : NULL);
    int rc = client_post(context, path, body, NULL, err);

    if (rc == ERR_NONE)
        rc = wait_until(&wait, check_primary, err);
    if (rc == ERR_NONE && context->json)
        print_member(context, "DataPair", "primary", node);
    else if (rc == ERR_NONE && !context->quiet)
        printf("The primary of %s is on %s now.\n", before->name, node);
    return rc;
}

bool data_pair_is_whole(const struct context *context, const char *name)
{
    struct answer_pair pair;

    (void)fetch_pair(context, name, &pair, NULL); /* else it has no state */
    json_decref(pair.json);
    return pair.state == ANSWER_PAIR_PAIRED;
}

/* The node of the only copy that is present, or else of the primary. */
static const char *find_leading_node(const struct answer_pair *pair)
{
    return pair->primary[0] != '\0' ? pair->primary : pair->standby;
}

int data_switch_over(const struct context *context, const char *name, struct err *err)
{
    struct answer_pair pair;
    int rc = fetch_pair(context, name, &pair, err);

    if (rc == ERR_NONE)
        rc = change_primary(context, &pair, "/v1/data/switchover", find_leading_node(&pair),
                            pair.standby, err);
    json_decref(pair.json);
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

/* The agent answers before it has stored the claim. */
static enum wait_state check_claim(struct wait *wait, struct err *err)
{
    json_t *status = client_get(wait->context, "/v1/status", err);
    bool is_in_doubt = false;

    for (struct answer_folder folder = {0}; answer_next_folder(status, &folder);)
        if (item_has_name(&(struct listing_item){.name = folder.instance}, wait->subject))
            is_in_doubt = is_in_doubt || folder.may_be_replaced;
    json_decref(status);
    return is_in_doubt ? WAIT_PENDING : WAIT_DONE;
}

/* An app with files waits like a pair, if the other Pi may have newer data. */
static int promote_folder(const struct context *context, const char *name, const char *node)
{
    struct wait wait = {context, (void *)name, wait_deadline(DATA_SETTLE_MS),
                        .interval_ms = POLL_MS};
    json_t *answer = NULL;
    struct err err;

    if (client_post(context, "/v1/data/promote",
                    json_pack("{s:s, s:s*}", "name", name, "node", node), &answer,
                    &err) != ERR_NONE)
        return fail(&err);
    if (context->json)
        print_member(context, "DataPair", "primary", answer_read_node(answer));
    else if (!context->quiet)
        printf("%s starts on its folder on %s. If the other Pi returns, its folder is kept too.\n",
               name, answer_read_node(answer));
    (void)wait_until(&wait, check_claim, &err);
    data_note_left_folder(context, &(struct left_folder){name, answer_read_node(answer),
                                                         .by = "start without the other Pi",
                                                         .of = "the folder that was left"});
    json_decref(answer);
    return 0;
}

/* The other Pi sets its folder aside, at once or when it returns. */
static int promote_copy(const struct context *context, const struct answer_pair *pair,
                        const char *node)
{
    const char *other = strcmp(pair->primary, node) == 0 ? pair->standby : pair->primary;
    struct left_folder left = {pair->name, node, .by = "start without the other Pi",
                               .of = "the folder that was left"};
    struct listing list = {0};
    struct err err;
    int rc = client_get_data(context, "/v1/data?all=1", &list, &err);

    if (listing_has_name(list.nodes, other) && strcmp(other, node) != 0) {
        left.left_on = other;
        left.before = choose_item(&list, pair->name, NULL);
    }
    if (rc == ERR_NONE)
        rc = change_primary(context, pair, "/v1/data/promote", node, node, &err);
    if (rc == ERR_NONE)
        data_note_left_folder(context, &left);
    listing_free(&list);
    return rc == ERR_NONE ? 0 : fail(&err);
}

/* Whether the instance of @folder waits for an absent Pi, and is no pair. */
static bool is_folder_in_doubt(const json_t *status, const struct answer_folder *folder)
{
    char workload[NODE_NAME_MAX + 1];

    snprintf(workload, sizeof workload, "%.*s", (int)strcspn(folder->instance, "."),
             folder->instance);
    return folder->may_be_replaced && answer_find_pair(status, workload).json == NULL;
}

bool data_report_doubts(const struct context *context)
{
    json_t *status = client_get(context, "/v1/status", NULL);
    bool is_found = false;

    for (struct answer_folder folder = {0}; answer_next_folder(status, &folder);)
        is_found = is_found || is_folder_in_doubt(status, &folder);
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
    struct err err;
    int result = 0, rc;

    each.quiet = context->quiet || context->json;
    each.json = false;
    if (client_request(context, "GET", "/v1/status", NULL, &status, NULL, &err) != ERR_NONE)
        return fail(&err);
    for (struct answer_folder folder = {0}; answer_next_folder(status, &folder);) {
        if (!is_folder_in_doubt(status, &folder))
            continue;
        rc = (is_dry ? describe_promotion : promote_folder)(&each, folder.instance, folder.node);
        result = rc != 0 ? rc : result;
    }
    for (struct answer_pair pair = {0}; answer_next_pair(status, &pair);) {
        bool lacks_copy = pair.primary[0] == '\0' || pair.standby[0] == '\0';

        if (pair.state != ANSWER_PAIR_WAITING || !lacks_copy)
            continue;
        rc = is_dry ? describe_promotion(&each, pair.name, find_leading_node(&pair))
                    : promote_copy(&each, &pair, find_leading_node(&pair));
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

static int promote_pair(const struct context *context, const struct answer_pair *pair,
                        const char *chosen, bool is_dry)
{
    bool has_both = pair->primary[0] != '\0' && pair->standby[0] != '\0';

    if (chosen == NULL && pair->state == ANSWER_PAIR_SPLIT)
        return usage("restore", "needs --node here, to say which copy is to be used");
    /* Choosing a primary that cannot start would only set the standby's good folder aside. */
    if (chosen == NULL && has_both && pair->state == ANSWER_PAIR_STARTING && !pair->is_serving)
        return fail_with(ERR_CONFLICT,
                         "%s is the primary already: %.200s. To use the standby's folder instead: "
                         "agentctl restore %s --accept-loss --node %s",
                         pair->primary, pair->message, pair->name, pair->standby);
    chosen = chosen != NULL ? chosen : find_leading_node(pair);
    return is_dry ? end_dry_run(context, pair->name, chosen) : promote_copy(context, pair, chosen);
}

int data_promote(const struct context *context, const char *name, const char *chosen, bool is_dry)
{
    struct answer_pair pair;
    struct err err;
    int status, rc;

    if (!is_dry && !confirm_node_is_gone(context))
        return err_exit_status(ERR_CONFLICT);
    rc = fetch_pair(context, name, &pair, &err);
    if (rc == ERR_NOTFOUND)
        return (is_dry ? end_dry_run : promote_folder)(context, name, chosen);
    status = rc == ERR_NONE ? promote_pair(context, &pair, chosen, is_dry) : fail(&err);
    json_decref(pair.json);
    return status;
}
