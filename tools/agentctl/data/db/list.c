/* agentctl db list. The servers are asked, because a database outlasts its link. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "tools/agentctl/data/db/db.h"

#define ANSWER_MAX 65536
#define VARIABLE_SIZE 128

struct databases { /* the list in both its forms */
    json_t *items;
    struct table *table;     /* NULL with -o json, and before the first row */
    struct desired *applied; /* NULL until a row needs it */
};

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
static void add_items(const struct context *context, const struct tree_node *entry,
                      const struct link_repository *repository, char *lines, struct databases *list)
{
    for (char *size; (size = strsep(&lines, "\n")) != NULL;) {
        const char *app = strsep(&size, "\t"), *unlinked;
        char variable[VARIABLE_SIZE];
        struct app_link link;
        bool is_linked, is_used;

        if (app_link_describe(entry, app, &link, NULL) != ERR_NONE)
            continue;
        is_linked = app_link_find_variable(&link, repository, variable, sizeof variable);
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

/* Whether @w is a server of @entry that has the script. If so, @link leads to it. */
static bool is_server(const struct tree_node *entry, const struct desired_workload *w,
                      struct app_link *link)
{
    const char *owner = app_link_find_owner(entry, w->name);

    if (w->cron || app_link_describe(entry, owner != NULL ? owner : "all", link, NULL) != ERR_NONE)
        return false;
    for (size_t i = 0; strcmp(link->server, w->name) == 0 && i < w->file_count; i++)
        if (strcmp(w->files[i].path, tree_text(link->spec, "script")) == 0)
            return true;
    return false;
}

int db_list(const struct context *context, const struct catalog *catalog,
            const struct link_repository *repository)
{
    struct databases list = {.items = json_array()};
    int status = 0;

    for (const struct tree_node *entry = catalog->entries.node.first; entry; entry = entry->next)
        for (size_t i = 0; i < repository->desired->workload_count; i++) {
            struct text answer = {0};
            struct app_link link;

            if (!is_server(entry, &repository->desired->workloads[i], &link))
                continue;
            if (repository->desired->workloads[i].replicas == 0)
                status = fail_with(ERR_DEGRADED,
                                   "the list lacks what %s holds, because it is switched off. To "
                                   "start it, push \"replicas: 1\" for it",
                                   link.server);
            else if (ask_server(context, &link, &answer) == 0)
                add_items(context, entry, repository, answer.data, &list);
            else
                status = fail_with(ERR_DEGRADED, "the list lacks what %s holds", link.server);
            text_free(&answer);
        }
    if (context->json)
        print_document(context, "DatabaseList", json_pack("{s:O}", "items", list.items));
    else if (list.table != NULL)
        table_print(list.table);
    else if (status == 0)
        printf("No app has a database. To give it one: add postgres --for APP\n");
    json_decref(list.items);
    desired_free(list.applied);
    return status;
}
