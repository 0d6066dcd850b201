/* agentctl data for k3s' datastore and volumes. A job on the node that has the data does the work
 * (tools/agentctl/k3s); this file chooses that node and the copy, and shows the job's progress. */
#include <stdio.h>
#include <string.h>

#include "agent/k3s/storage/os_storage.h"
#include "tools/agentctl/data/data.h"

static int run_job(const struct context *context, const char *node, const char *verb,
                   const char *name, const struct listing_entry *entry, struct err *err)
{
    char done[ERR_TEXT_MAX];
    int rc = data_await_k3s_job(context, node, verb, name, entry, done, err);

    if (rc == ERR_NONE && context->json)
        print_member(context, "DataOperation", "message", done);
    else if (rc == ERR_NONE && !context->quiet)
        printf("%s.\n", done);
    return rc;
}

/* The K3s document's only server. */
static int find_server(const struct context *context, char node[NODE_NAME_MAX + 1], struct err *err)
{
    json_t *status = NULL;
    const json_t *member;
    size_t i, count = 0;
    int rc = client_request(context, "GET", "/v1/status", NULL, &status, NULL, err);

    json_array_foreach(json_object_get(status, "k3s"), i, member)
    {
        if (member_is(member, "role", "server") && count++ == 0)
            snprintf(node, NODE_NAME_MAX + 1, "%s", member_string(member, "node"));
    }
    json_decref(status);
    if (rc == ERR_NONE && count == 0)
        rc = err_set(err, ERR_NOTFOUND,
                     "no member is the server of a K3s document. If its SD card failed: sudo "
                     "agentctl node replace NODE");
    else if (rc == ERR_NONE && count > 1)
        rc = err_set(err, ERR_CONFLICT,
                     "k3s has several servers, which use etcd. Only the SQLite datastore of a "
                     "single server is copied");
    return rc;
}

int data_k3s(const struct context *context, const struct listing *list, const char *verb,
             const char *name, const char *id, struct err *err)
{
    const struct listing_item *item = choose_item(list, name, err);
    const char *wanted = option_value(context, "--node");
    bool datastore = strcmp(name, K3S_DATASTORE_NAME) == 0, restore = strcmp(verb, "restore") == 0;
    const struct source_query query = {list, item, id, .use = SOURCE_TO_RESTORE};
    struct restore_choice choice = {0};
    const struct listing_entry *entry;
    char node[NODE_NAME_MAX + 1];

    if (option_given(context, "--from") ||
        (!restore && strcmp(verb, "backup") != 0 && !(datastore && strcmp(verb, "new") == 0)))
        return err_set(
            err, ERR_CONFLICT,
            "%s belongs to k3s, so it can only be copied, restored from a copy, and exported",
            name);
    if (item == NULL && (restore || strcmp(verb, "new") != 0))
        return err->code;
    if (restore && source_choose_own(&query, &choice, err) != ERR_NONE)
        return err->code;
    data_warn_of_choice(&choice);
    entry = choice.source.origin;
    /* A new card has the name of the one that the copy came from. */
    snprintf(node, sizeof node, "%s",
             wanted != NULL                                  ? wanted
             : item != NULL && item->state == LISTING_IN_USE ? item->node
             : entry == NULL                                 ? ""
             : entry->kind == LISTING_ASIDE                  ? entry->node
                                                             : entry->from);
    if (datastore && find_server(context, node, err) != ERR_NONE)
        return err->code;
    if (node[0] == '\0')
        return err_set(err, ERR_NOTFOUND, "%s was not found on any reachable Pi", name);
    if (!option_given(context, "--dry-run"))
        return run_job(context, node, verb, name, entry, err);
    if (!context->quiet)
        fprintf(context->json ? stderr : stdout, "%s would start on %s from %s. " DATA_DRY_RUN "\n",
                name, node, entry != NULL ? entry->id : "an empty folder");
    return ERR_NONE;
}

int data_k3s_remove(const struct context *context, const struct listing_entry *entry,
                    struct err *err)
{
    struct context quiet = *context;

    quiet.quiet = true;
    quiet.json = false;
    return run_job(&quiet, entry->node, "remove", entry->name, entry, err);
}

void data_k3s_delete_node(const struct context *context, const json_t *status, const char *node)
{
    const json_t *member, *server = NULL;
    /* Of a node that an interrupted command has revoked, that is no longer known. */
    bool runs_k3s = member_find(json_object_get(status, "nodes"), "name", node) == NULL;
    char done[ERR_TEXT_MAX];
    struct err err;
    size_t i;

    json_array_foreach(json_object_get(status, "k3s"), i, member)
    {
        if (member_is(member, "node", node))
            runs_k3s = true;
        else if (member_is(member, "role", "server") && !member_true(server, "good"))
            server = member;
    }
    if (!runs_k3s || server == NULL) /* an only server gets its password back with its datastore */
        return;
    if (data_await_k3s_job(context, member_string(server, "node"), "delete-node", node, NULL, done,
                           &err) == ERR_NONE)
        fprintf(stderr, "%s.\n", harmless(done));
    else
        fprintf(stderr, "k3s refuses the new card until you run: kubectl delete node %s (%s)\n",
                node, harmless(err.text));
}
