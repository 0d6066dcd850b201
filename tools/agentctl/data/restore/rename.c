/* Takes the databases along when an app gets another name. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/desired/points.h"
#include "tools/agentctl/data/db/db.h"
#include "tools/agentctl/data/restore/restore.h"

#define SCRATCH "/var/tmp" /* on the card, because a dump may not fit the memory */

/* The import keeps what it replaces, and runs a second time only with --yes. */
static int copy_database(const struct context *context, const struct app_link *from,
                         const struct app_link *to)
{
    int dump = open(SCRATCH, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    const struct db_script export = {.verb = "export", .input = -1, .output = dump};
    char yes[] = "--yes";
    char *const consent[] = {yes, NULL};
    const struct db_script import = {.verb = "import",
                                     .operation = "import",
                                     .arguments = option_given(context, yes) ? consent : NULL,
                                     .input = dump,
                                     .output = STDERR_FILENO};
    struct err err;
    int status;

    if (dump < 0) {
        err_errno(&err, ERR_IO, errno, "create a file in " SCRATCH);
        return fail(&err);
    }
    status = db_run_script(context, from, &export);
    if (status == 0 && lseek(dump, 0, SEEK_SET) == 0)
        status = db_run_script(context, to, &import);
    close(dump);
    return status;
}

static int take_over(const struct context *context, const struct desired *desired,
                     const struct app_link *from, const struct app_link *to)
{
    const struct desired_workload *server = desired_workload(desired, to->server);
    const char *const link[] = {"add", to->entry, "--for", to->app, NULL};
    int status = 0;

    if (server == NULL || !points_include_server(desired, to->app, server))
        status = restore_delegate(context, link, false, NULL);
    if (status == 0)
        status = copy_database(context, from, to);
    if (status == 0 && !context->quiet)
        fprintf(stderr, "%s has what %s had in %s. The original stays until you delete it.\n",
                to->app, from->app, from->entry);
    return status;
}

int restore_databases_of(const struct context *context, const struct desired *desired,
                         const char *former, const char *name, unsigned *count)
{
    struct catalog catalog = {0};
    struct err err;
    int status = catalog_load(&catalog, &err) == ERR_NONE ? 0 : fail(&err);

    for (const struct tree_node *entry = catalog.entries.node.first; entry != NULL && status == 0;
         entry = entry->next) {
        struct app_link from, to;
        bool exists = false;

        if (app_link_describe(entry, former, &from, NULL) != ERR_NONE ||
            app_link_describe(entry, name, &to, NULL) != ERR_NONE ||
            tree_get(from.spec, "dump") == NULL || desired_workload(desired, from.server) == NULL)
            continue;
        status = db_check_exists(context, &from, &exists);
        if (status == 0 && exists)
            status = take_over(context, desired, &from, &to);
        *count += exists;
    }
    catalog_free(&catalog);
    return status;
}
