/* agentctl data for k3s' datastore and volumes. A job on the node that has the data does the work
 * (tools/agentctl/k3s); this file chooses that node and the copy, and shows the job's progress. */
#include <stdio.h>
#include <string.h>

#include "agent/k3s/storage/os_storage.h"
#include "agent/sys/os_clock.h"
#include "tools/agentctl/data/data.h"

#define MESSAGE_MAX 512 /* bytes of a job's message */
#define POLL_MS 250
#define QUIET_POLLS 8 /* before the user is told that another job is running */

static int poll_job(const struct context *context, const json_t *body, json_t **job,
                    struct err *err)
{
    if (*job != NULL)
        os_clock_sleep(POLL_MS);
    json_decref(*job);
    *job = NULL;
    return client_request(context, "POST", "/v1/k3s/job", body, job, NULL, err);
}

static void show_progress(const struct context *context, const char *text, char shown[ERR_TEXT_MAX])
{
    if (context->quiet || text[0] == '\0' || strncmp(text, shown, ERR_TEXT_MAX - 1) == 0)
        return;
    snprintf(shown, ERR_TEXT_MAX, "%s", text);
    fprintf(stderr, "%s\n", harmless(shown));
}

/* Writes the message of a successful job to @done. */
static int await_job(const struct context *context, const char *node, const char *verb,
                     const char *name, const struct listing_entry *entry, char done[MESSAGE_MAX],
                     struct err *err)
{
    json_t *body = json_pack("{s:s, s:s, s:s}", "node", node, "verb", verb, "name", name);
    char shown[ERR_TEXT_MAX] = "";
    json_t *job = NULL;
    json_int_t number;
    int rc;

    if (entry != NULL)
        json_object_set_new(body, "copy", json_sprintf("%s@%s", entry->id, entry->node));
    rc = poll_job(context, body, &job, err);
    for (int polls = 0; rc == ERR_NONE && member_is(job, "state", "busy"); polls++) {
        if (polls == QUIET_POLLS)
            show_progress(context, "Waiting for another copy or restore on that Pi", shown);
        rc = poll_job(context, body, &job, err);
    }
    number = json_integer_value(json_object_get(job, "number"));
    json_object_del(body, "verb");
    while (rc == ERR_NONE && member_is(job, "state", "running")) {
        show_progress(context, member_string(job, "message"), shown);
        rc = poll_job(context, body, &job, err);
        if (rc == ERR_NONE && json_integer_value(json_object_get(job, "number")) != number)
            rc = err_set(err, ERR_UNREACHABLE,
                         "%s no longer has the result of the job: see agentctl events", node);
    }
    if (rc == ERR_NONE && !member_is(job, "state", "done"))
        rc = err_set(err, ERR_IO, "%s: %s", name, member_string(job, "message"));
    snprintf(done, MESSAGE_MAX, "%s", member_string(job, "message"));
    json_decref(job);
    json_decref(body);
    return rc;
}

static int run_job(const struct context *context, const char *node, const char *verb,
                   const char *name, const struct listing_entry *entry, struct err *err)
{
    char done[MESSAGE_MAX];
    int rc = await_job(context, node, verb, name, entry, done, err);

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

const struct listing_entry *data_k3s_copy(const struct listing_item *item, const char *id,
                                          struct err *err)
{
    const struct listing_entry *newest = NULL;
    const char *name = item->name;

    if (id != NULL)
        return choose_entry(item, id, err);
    for (const struct listing_entry *copy = item->copies; copy != NULL; copy = copy->next) {
        if (strcmp(copy->folder, item->copies->folder) != 0) {
            err_set(err, ERR_CONFLICT,
                    "%s has copies of an earlier folder, so name the one that you mean. The newest "
                    "of the earlier folder is %s; agentctl data list %s shows all",
                    name, copy->id, name);
            return NULL;
        }
        if (newest == NULL && !copy->damaged)
            newest = copy;
    }
    if (newest == NULL)
        err_set(err, ERR_NOTFOUND, "no reachable Pi has an undamaged copy of %s", name);
    return newest;
}

int data_k3s(const struct context *context, const struct listing *list, const char *verb,
             const char *name, const char *id, struct err *err)
{
    const struct listing_item *item = choose_item(list, name, err);
    const char *wanted = option_value(context, "--node");
    bool datastore = strcmp(name, K3S_DATASTORE_NAME) == 0, restore = strcmp(verb, "restore") == 0;
    const struct listing_entry *entry = NULL;
    char node[NODE_NAME_MAX + 1];

    if (option_given(context, "--from") ||
        (!restore && strcmp(verb, "backup") != 0 && !(datastore && strcmp(verb, "new") == 0)))
        return err_set(
            err, ERR_CONFLICT,
            "%s belongs to k3s, so it can only be copied, restored from a copy, and exported",
            name);
    if (item == NULL && (restore || strcmp(verb, "new") != 0))
        return err->code;
    if (restore)
        entry = data_k3s_copy(item, id, err);
    if (restore && (entry == NULL || (id == NULL && !choose_is_default(item, entry, err))))
        return err->code;
    data_warn_failed(entry);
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
    return run_job(context, node, verb, name, entry, err);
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
    char done[MESSAGE_MAX];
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
    if (await_job(context, member_string(server, "node"), "delete-node", node, NULL, done, &err) ==
        ERR_NONE)
        fprintf(stderr, "%s.\n", harmless(done));
    else
        fprintf(stderr, "k3s refuses the new card until you run: kubectl delete node %s (%s)\n",
                node, harmless(err.text));
}
