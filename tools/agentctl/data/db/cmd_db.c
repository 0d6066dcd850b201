/* agentctl db: works on what one app has in a server of the catalogue. */
#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "tools/agentctl/data/data.h"
#include "tools/agentctl/data/db/db.h"
#include "tools/agentctl/data/points/undo.h"
#include "tools/agentctl/repository/branch/branch.h"

struct call {
    const struct context *context;
    struct catalog catalog;
    struct link_repository repository;
    struct app_link link;
    const char *verb;
    char *const *arguments; /* after the app's name */
};

static int run_script(const struct call *call, int input)
{
    const struct db_script script = {
        .verb = call->verb, .arguments = call->arguments, .input = input, .output = STDOUT_FILENO};

    return db_run_script(call->context, &call->link, &script);
}

static int run_open(const struct call *call)
{
    return run_script(call, STDIN_FILENO);
}

static int run_export(const struct call *call)
{
    if (isatty(STDOUT_FILENO))
        return usage("db", "export writes a binary dump: add > FILE");
    return run_script(call, -1);
}

/* The point that undoes it is stored before, and settled afterwards. */
static int run_import(const struct call *call)
{
    const struct db_script script = {
        .verb = "import", .operation = "import", .input = STDIN_FILENO, .output = STDOUT_FILENO};
    struct undo_point point;
    struct err err;
    int status;

    if (isatty(STDIN_FILENO))
        return usage(
            "db",
            "import reads the dump from standard input: add < FILE, in PowerShell inside cmd /c");
    if (undo_point_keep_database(call->context, &call->link, "db import", &point, &err) != ERR_NONE)
        return fail(&err);
    status = db_run_script(call->context, &call->link, &script);
    undo_point_settle(call->context, &point, status == 0);
    return status;
}

static int run_remove(const struct call *call)
{
    /* The servers' scripts are in the owners' repositories, and know this operation as "delete". */
    const struct db_script script = {
        .verb = "delete", .operation = "delete", .input = -1, .output = STDOUT_FILENO};

    if (!option_given(call->context, "--yes"))
        return fail_with(ERR_CONFLICT, "this deletes all that %s has in %s. To do that, add --yes",
                         call->link.app, call->link.server);
    data_note_points(call->context, call->link.app);
    return db_run_script(call->context, &call->link, &script);
}

static int run_unlink(const struct call *call)
{
    return db_unlink(call->context, &call->link, &call->repository);
}

static const struct verb {
    const char *name;
    int (*run)(const struct call *call);
    int arguments_max; /* after the app's name */
} verbs[] = {
    {"open", run_open, INT_MAX}, {"export", run_export, 0}, {"import", run_import, 0},
    {"unlink", run_unlink, 0},   {"remove", run_remove, 0},
};

static const struct verb *find_verb(const char *name)
{
    for (size_t i = 0; i < sizeof verbs / sizeof verbs[0]; i++)
        if (strcmp(verbs[i].name, name) == 0)
            return &verbs[i];
    return NULL;
}

/* The entry @name, or with NULL the default one. */
static const struct tree_node *find_entry(const struct catalog *catalog, const char *name)
{
    const struct tree_node *entry = catalog->entries.node.first;

    if (name != NULL)
        return catalog_find(catalog, name);
    while (entry != NULL && tree_get(tree_get(entry, "link"), "default") == NULL)
        entry = entry->next;
    return entry;
}

static int find_link(struct call *call, const char *app, struct err *err)
{
    const char *name = option_value(call->context, "--in");
    const struct tree_node *entry = find_entry(&call->catalog, name);
    struct text refusal = {0};
    int rc;

    if (entry == NULL)
        return catalog_refuse_name(&call->catalog, name, err);
    rc = app_link_describe(entry, app, &call->link, err);
    if (rc != ERR_NONE)
        return rc;
    if (desired_workload(call->repository.desired, call->link.server) == NULL)
        return err_set(err, ERR_NOTFOUND,
                       "%s has nothing in %s. db list shows what there is, and --in ENTRY "
                       "chooses another server",
                       app, entry->key);
    app_link_find_shared(&call->link, call->repository.desired);
    app_link_expand(&call->link, tree_text(tree_get(call->link.spec, "refuses"), call->verb),
                    &refusal);
    if (refusal.size > 0)
        rc = err_set(err, ERR_INVALID, "%s", refusal.data);
    text_free(&refusal);
    return rc;
}

static int cmd_db(const struct context *context, int argc, char **argv)
{
    bool lists = argc == 0 || (argc == 1 && strcmp(argv[0], "list") == 0);
    const struct verb *verb = argc >= 2 ? find_verb(argv[0]) : NULL;
    struct call call = {.context = context, .verb = argv[0]};
    struct link_repository *repository = &call.repository;
    struct err err;
    int status, rc;

    if (lists)
        return db_list(context);
    if (argc == 3 && (strcmp(argv[0], "import") == 0 || strcmp(argv[0], "export") == 0))
        return usage("db", "takes no file's name: write import APP < FILE, or export APP > FILE, "
                           "in PowerShell inside cmd /c");
    if (verb == NULL || argc - 2 > verb->arguments_max)
        return usage("db",
                     "needs list, or else open, export, import, unlink or remove, and then an app");
    if (text_equals(argv[0], "unlink"))
        branch_take_remote_commits(context);
    repository->files = json_object();
    repository->desired = fetch_desired(context, DB_BRANCH_PATH, &repository->before, &err);
    rc = repository->desired != NULL ? catalog_load(&call.catalog, &err) : err.code;
    if (rc == ERR_NONE) {
        call.arguments = argv + 2;
        rc = find_link(&call, argv[1], &err);
    }
    status = rc == ERR_NONE ? verb->run(&call) : fail(&err);
    catalog_free(&call.catalog);
    desired_free(repository->desired);
    json_decref(repository->before);
    json_decref(repository->files);
    return status;
}

static const struct command_option db_options[] = {
    {"--in", "ENTRY", .help = "the server, such as redis or rabbitmq (default: postgres)"},
    {"--yes", .help = "really delete the data, or what --undo would bring back"},
    {"--force", .help = "go on although the other Pi cannot store what is replaced"},
    {"--key", "FILE", .help = "the key of an allowed signer, if commits must be signed"},
    {0},
};

const struct command db_command = {
    .name = "db",
    .arguments = "[list | open|export|import|unlink|remove APP]",
    .summary = "open, export or import one app's database",
    .help = "agentctl add postgres --for APP gives an app its database.\n\n"
            "  list                  the databases of all apps\n"
            "  open APP [-- WORD...] the server's client, with standard input or these words\n"
            "  export APP            write a dump to standard output\n"
            "  import APP            replace the database by the dump on standard input\n"
            "  unlink APP            remove the app's variable and login; the data stays\n"
            "  remove APP --yes      delete the data of an app that is not linked\n\n"
            "agentctl restore APP takes a database back in time, and --undo an import.\n",
    .examples = "  echo 'SELECT count(*) FROM orders' | agentctl db open shop\n"
                "  agentctl db export shop > shop.dump\n",
    .options = db_options,
    .run = cmd_db,
};
