/* agentctl db list. The servers are asked, because a database outlasts its link. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "agent/data/listing.h"
#include "agent/sys/os_file.h"
#include "tools/agentctl/data/answers.h"
#include "tools/agentctl/data/db/db.h"
#include "tools/agentctl/lib/commit_files.h"

#define ANSWER_MAX 65536
#define VARIABLE_SIZE 128

struct databases { /* the list in both its forms */
    json_t *items;
    struct table *table;     /* NULL with -o json, and before the first row */
    struct desired *applied; /* NULL until a row needs it */
    /* The agent reads the branch while the servers are asked. */
    struct client_call branch_call;
    bool has_awaited_branch;
    struct link_repository branch;
    struct err branch_err;
};

/* False: see .branch_err. */
static bool await_branch(const struct context *context, struct databases *list)
{
    struct link_repository *branch = &list->branch;

    if (list->has_awaited_branch)
        return branch->desired != NULL;
    list->has_awaited_branch = true;
    branch->desired = commit_files_end(&list->branch_call, &branch->before, &list->branch_err);
    /* If the servers took long, the agent has closed that connection as idle. */
    if (branch->before == NULL)
        branch->desired =
            fetch_desired(context, DB_BRANCH_PATH, &branch->before, &list->branch_err);
    return branch->desired != NULL;
}

static void free_databases(struct databases *list)
{
    json_decref(list->items);
    desired_free(list->applied);
    desired_free(list->branch.desired);
    json_decref(list->branch.before);
}

static void add_row(const struct context *context, const struct app_link *link, const char *size,
                    const char *variable, struct databases *list)
{
    static const char *const columns[] = {"APP", "IN", "SIZE", "VARIABLE", NULL};

    if (list->table == NULL)
        list->table = table_new(context, columns);
    table_cell(list->table, TABLE_PLAIN, "%s", link->app);
    table_cell(list->table, TABLE_PLAIN, "%s", link->entry);
    table_cell(list->table, TABLE_PLAIN, "%s", size != NULL && size[0] != '\0' ? size : "-");
    table_cell(list->table, TABLE_PLAIN, "%s", variable);
}

/* Each of the @lines has an app, and may have a tab and a size. They are split in place. */
static void add_items(const struct context *context, const struct tree_node *entry, char *lines,
                      struct databases *list)
{
    for (char *size; (size = strsep(&lines, "\n")) != NULL;) {
        const char *app = strsep(&size, "\t"), *unlinked;
        char variable[VARIABLE_SIZE];
        struct app_link link;
        bool is_linked, is_used;

        if (app_link_describe(entry, app, &link, NULL) != ERR_NONE)
            continue;
        is_linked = app_link_find_variable(&link, &list->branch, variable, sizeof variable);
        if (list->applied == NULL && (!is_linked || context->json)) /* no other row shows it */
            list->applied = fetch_desired(context, "/v1/files", NULL, NULL);
        is_used = app_link_find_user(&link, list->applied) != NULL;
        unlinked = is_used ? "removed, but still in use" : "not linked";
        if (!context->json)
            add_row(context, &link, size, is_linked ? variable : unlinked, list);
        json_array_append_new(list->items,
                              json_pack("{s:s, s:s, s:s, s:s?, s:s?, s:b}", "app", app, "entry",
                                        entry->key, "server", link.server, "size", size, "variable",
                                        is_linked ? variable : NULL, "inUse", is_used));
    }
}

static int ask_server(const struct context *context, const struct app_link *link,
                      struct text *answer)
{
    const struct db_script script = {
        .verb = "list", .input = -1, .output = memfd_create("list", MFD_CLOEXEC)};
    struct err err;
    int status;

    if (script.output < 0)
        return fail_with(ERR_IO, "cannot create a file in memory: %s", strerror(errno));
    status = db_run_script(context, link, &script);
    (void)lseek(script.output, 0, SEEK_SET);
    if (status == 0 && os_fd_read(script.output, "the list", ANSWER_MAX, answer, &err) != ERR_NONE)
        status = fail(&err);
    close(script.output);
    return status;
}

int db_check_exists(const struct context *context, const struct app_link *link, bool *exists)
{
    struct text answer = {0};
    int status = link->has_own_server ? 0 : ask_server(context, link, &answer);
    char *lines = answer.data;

    *exists = link->has_own_server;
    for (char *line; (line = strsep(&lines, "\n")) != NULL;)
        *exists = *exists || strcmp(strsep(&line, "\t"), link->app) == 0;
    text_free(&answer);
    return status;
}

/* Whether @w is a server of @entry that may have the script. If so, @link leads to it. */
static bool is_server(const struct tree_node *entry, const struct answer_object *w,
                      struct app_link *link)
{
    const char *owner = app_link_find_owner(entry, w->name);

    if (app_link_describe(entry, owner != NULL ? owner : "all", link, NULL) != ERR_NONE ||
        strcmp(link->server, w->name) != 0)
        return false;
    return w->files == NULL || listing_has_name(w->files, tree_text(link->spec, "script"));
}

/* Appends what the servers of @entry say to @lines. Returns the exit status. */
static int ask_servers(const struct context *context, const struct tree_node *entry,
                       const json_t *workloads, struct text *lines)
{
    int status = 0;

    for (struct answer_object w = {0}; answer_next_object(workloads, &w);) {
        struct text answer = {0};
        struct app_link link;

        if (!is_server(entry, &w, &link))
            continue;
        if (w.is_off)
            status = fail_with(ERR_DEGRADED,
                               "the list lacks what %s holds, because it is switched off. To "
                               "start it, push \"replicas: 1\" for it",
                               link.server);
        else if (ask_server(context, &link, &answer) != 0)
            status = fail_with(ERR_DEGRADED, "the list lacks what %s holds", link.server);
        else if (answer.size > 0)
            text_put(lines, "%s\n", answer.data);
        text_free(&answer);
    }
    return status;
}

static void print_list(const struct context *context, struct databases *list, bool is_whole)
{
    if (context->json)
        print_document(context, "DatabaseList", json_pack("{s:O}", "items", list->items));
    else if (list->table != NULL)
        table_print(list->table);
    else if (is_whole)
        printf("No app has a database. To give it one: add postgres --for APP\n");
}

static int list_databases(const struct context *context, const struct catalog *catalog,
                          const json_t *workloads)
{
    struct databases list = {.items = json_array()};
    int status = 0;

    client_begin_get(context, DB_BRANCH_PATH, &list.branch_call);
    for (const struct tree_node *entry = catalog->entries.node.first; entry; entry = entry->next) {
        struct text lines = {0};
        int asked = ask_servers(context, entry, workloads, &lines);

        status = asked != 0 ? asked : status;
        if (lines.failed)
            status = fail_with(ERR_NOMEM, "%s", err_text(ERR_NOMEM));
        else if (lines.size > 0 && await_branch(context, &list))
            add_items(context, entry, lines.data, &list);
        text_free(&lines);
    }
    if (await_branch(context, &list))
        print_list(context, &list, status == 0);
    else
        status = fail(&list.branch_err);
    free_databases(&list);
    return status;
}

int db_list(const struct context *context)
{
    struct catalog catalog = {0};
    struct err err;
    json_t *workloads = client_get(context, "/v1/objects?kind=Workload", &err);
    int status;

    if (workloads != NULL && catalog_load(&catalog, &err) == ERR_NONE)
        status = list_databases(context, &catalog, workloads);
    else
        status = fail(&err);
    catalog_free(&catalog);
    json_decref(workloads);
    return status;
}
