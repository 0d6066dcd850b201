/* agentctl add: lists the catalogue, or installs entries of it as one commit. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/desired/versions.h"
#include "agent/desired/yaml/formats.h"
#include "agent/desired/yaml/report.h"
#include "proto/wire/keys.h"
#include "tools/agentctl/apps/catalog/add_for.h"
#include "tools/agentctl/apps/catalog/deliver.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/store/os_store.h"
#include "tools/agentctl/data/offsite/request.h"
#include "tools/agentctl/repository/branch/branch.h"
#include "tools/agentctl/repository/files/secret_file.h"

#define INSTEAD "Run agentctl add at the top of a clone of the cluster's repository, and push that."

static bool is_in_clone(void)
{
    return access("cluster.yaml", F_OK) == 0 && access(".git", F_OK) == 0;
}

static int read_repository(struct addition *a, struct err *err)
{
    int rc;

    if (is_in_clone()) {
        rc = addition_read_clone(&a->before, err);
    } else {
        rc = client_request(a->context, "GET", "/v1/files?rev=branch", NULL, &a->before, NULL, err);
        if (rc == ERR_NOTFOUND)
            err_set(err, rc, "this cluster has no commit yet. Run agentctl bootstrap on a Pi");
    }
    return rc == ERR_NONE ? parse_commit_files(a->before, &a->desired, err) : rc;
}

/* ---- the list ---- */

/* An entry that only names others has the state of the first one that is not simply added. */
/* NOLINTNEXTLINE(misc-no-recursion): as addition_add */
static const char *describe_state(struct addition *a, const json_t *status,
                                  const struct tree_node *entry)
{
    static const char *const names[] = {[ADDITION_ABSENT] = "-",
                                        [ADDITION_CURRENT] = "added",
                                        [ADDITION_OUTDATED] = "outdated",
                                        [ADDITION_OWN] = "yours"};
    const struct tree_node *needed = patch_first(tree_get(entry, "needs"));
    const char *text = names[ADDITION_CURRENT];

    if (catalog_is_app(entry)) {
        enum addition_state state = addition_state_of(a, entry);
        bool has_failed = state == ADDITION_CURRENT && deliver_has_failed(status, entry->key);

        return has_failed ? "failed" : names[state];
    }
    for (; needed != NULL && text == names[ADDITION_CURRENT]; needed = needed->next)
        text = describe_state(a, status, catalog_find(&a->catalog, needed->text));
    return text;
}

static void print_entries(const struct context *context, const json_t *items)
{
    static const char *const columns[] = {"NAME", "STATE", "WHAT IT IS", NULL};
    struct table *table = table_new(context, columns);
    const json_t *item;
    size_t i;

    json_array_foreach(items, i, item)
    {
        table_cell(table, TABLE_PLAIN, "%s", member_string(item, "name"));
        table_cell(table, TABLE_PLAIN, "%s", member_string(item, "state"));
        table_cell(table, TABLE_PLAIN, "%s", member_string(item, "summary"));
    }
    table_print(table);
    printf("\nTo install entries with all that they need: add NAME...\n"
           "To give your app a database: add postgres --for APP\n"
           "To find more apps, in a store: store search [WORD]\n"
           "To back everything up outside the house: add offsite DESTINATION\n");
    if (member_find(items, "state", "outdated") != NULL)
        printf("To see what an update changes: add NAME --update --dry-run\n");
}

static int list_entries(struct addition *a)
{
    json_t *items = json_array(), *status = client_get(a->context, "/v1/status", NULL);
    struct err err;
    bool is_known = read_repository(a, &err) == ERR_NONE;

    if (!is_known)
        fprintf(stderr, "warning: cannot tell what has been added: %s\n", err.text);
    for (size_t i = 0; is_known && i < a->desired->workload_count; i++)
        (void)add_for_load_server(&a->catalog, a->desired->workloads[i].app, NULL);
    for (const struct tree_node *entry = a->catalog.entries.node.first; entry; entry = entry->next)
        json_array_append_new(items, json_pack("{s:s, s:s, s:s}", "name", entry->key, "state",
                                               is_known ? describe_state(a, status, entry) : "?",
                                               "summary", tree_text(entry, "summary")));
    if (a->context->json)
        print_document(a->context, "CatalogList", json_pack("{s:O}", "items", items));
    else
        print_entries(a->context, items);
    json_decref(status);
    json_decref(items);
    return 0;
}

/* ---- adding ---- */

/* NOLINTNEXTLINE(misc-no-recursion): as addition_add */
static int read_name(struct addition *a, const char *name, struct err *err)
{
    const struct tree_node *entry = catalog_find(&a->catalog, name);
    const struct tree_node *needed = patch_first(tree_get(entry, "needs"));
    int rc = ERR_NONE;

    if (entry == NULL)
        return catalog_refuse_name(&a->catalog, name, err);
    if (!catalog_is_app(entry))
        for (; needed != NULL && rc == ERR_NONE; needed = needed->next)
            rc = read_name(a, needed->text, err);
    else if (json_object_set_new(a->named, name, json_true()) != 0)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    a->configured = catalog_is_app(entry) ? entry->key : NULL;
    return rc;
}

static int check_variable(const struct addition *a, const char *name, struct err *err)
{
    if (!format_env_name.check(name))
        return err_set(err, ERR_INVALID, "the name of a variable is not valid; expected %s",
                       format_env_name.expected);
    if (a->configured == NULL)
        return err_set(err, ERR_INVALID, "%.63s must follow the name of one app", name);
    return ERR_NONE;
}

/* Whether the word after the entry @name may be meant as the app to link. */
static bool may_lack_for(const struct addition *a, const char *name)
{
    return tree_get(catalog_find(&a->catalog, name), "link") != NULL &&
           !option_given(a->context, "--for");
}

/* @argv has names, and then KEY=VALUE, which is split in place. */
static int read_words(struct addition *a, int argc, char **argv, struct err *err)
{
    const char *sealed = option_value(a->context, "--seal");
    int i = 0, rc = ERR_NONE;

    for (; i < argc && strchr(argv[i], '=') == NULL && rc == ERR_NONE; i++) {
        if (option_given(a->context, "--update"))
            rc = add_for_load_server(&a->catalog, argv[i], err);
        if (rc == ERR_NONE)
            rc = read_name(a, argv[i], err);
        if (rc == ERR_NOTFOUND && i > 0 && may_lack_for(a, argv[i - 1]))
            text_join(err->text, sizeof err->text, "\n", "If that is your app: add %s --for %.63s",
                      argv[i - 1], argv[i]);
    }
    for (; i < argc && rc == ERR_NONE; i++) {
        char *value = argv[i];
        const char *name = strsep(&value, "=");

        if (value == NULL)
            return err_set(err, ERR_INVALID,
                           "expected all names first, and then KEY=VALUE for the last of them. "
                           "Over ssh, quote a value with spaces twice: \"KEY='two words'\"");
        rc = check_variable(a, name, err);
        if (rc == ERR_NONE && json_object_set_new(a->variables, name, json_string(value)) != 0)
            rc = err_set(err, ERR_INVALID, "the value of %.63s is not UTF-8", name);
    }
    return rc == ERR_NONE && sealed != NULL ? check_variable(a, sealed, err) : rc;
}

static int read_pis(struct addition *a, struct err *err)
{
    const char *keys = option_value(a->context, "--keys");
    const char *node = option_value(a->context, "--node");
    json_t *answer = NULL, *item;
    size_t i;
    int rc = keys != NULL
                 ? secret_read_keys(keys, &answer, err)
                 : client_request(a->context, "GET", "/v1/members", NULL, &answer, NULL, err);
    const json_t *items = keys != NULL ? answer : json_object_get(answer, "items");

    json_array_foreach(items, i, item)
    {
        if (!member_is(item, "role", "witness"))
            json_object_set(a->pis, member_string(item, keys != NULL ? "node" : "name"), item);
    }
    json_decref(answer);
    if (rc == ERR_UNREACHABLE && is_in_clone())
        return err_wrap(err, "add needs the Pis' keys, from --host HOST or --keys FILE");
    if (rc == ERR_NONE && node != NULL && json_object_get(a->pis, node) == NULL)
        return err_set(err, ERR_NOTFOUND, "no Pi is named %.63s: status lists them", node);
    a->has_older_pi = rc == ERR_NONE && keys == NULL && !cluster_knows(a->context, SCHEMA_CURRENT);
    return rc;
}

static int check_may_commit(const struct context *context, struct err *err)
{
    json_t *repository = NULL;
    int rc;

    if (is_in_clone() || option_given(context, "--dry-run"))
        return ERR_NONE;
    branch_take_remote_commits(context);
    rc = apps_get_repository(context, option_given(context, "--key"), INSTEAD, &repository, err);
    json_decref(repository);
    return rc;
}

static int check_pair(const struct addition *a, const char *name, struct err *err)
{
    const struct desired_workload *server = desired_workload(a->desired, name);

    if (json_object_size(a->pis) < 2)
        return err_set(err, ERR_CONFLICT, "a pair needs two Pis");
    if (server != NULL && desired_map_get(&server->node_selector, "covey.dev/node") != NULL)
        return err_set(err, ERR_CONFLICT,
                       "%s may run on only one Pi. First remove its nodeSelector from %s", name,
                       server->file);
    return ERR_NONE;
}

static int add_named(struct addition *a, const char *name, struct err *err)
{
    bool only_changes =
        option_given(a->context, "--update") || option_given(a->context, "--new-password");

    if (only_changes && addition_state_of(a, catalog_find(&a->catalog, name)) == ADDITION_ABSENT)
        return err_set(err, ERR_NOTFOUND, "%s has not been added. To install it: add %s", name,
                       name);
    if (option_given(a->context, "--pair") && check_pair(a, name, err) != ERR_NONE)
        return err->code;
    return addition_add(a, name, err);
}

/* Only the last value would count, and the others would be dropped without a word. */
static int check_given_once(const struct context *context, struct err *err)
{
    static const char *const options[] = {"--for", "--as", "--node", "--seal"};

    for (size_t i = 0; i < sizeof options / sizeof options[0]; i++) {
        size_t cursor = 0, count = 0;

        while (option_next(context, options[i], &cursor) != NULL)
            count++;
        if (count > 1)
            return err_set(err, ERR_INVALID, "add takes %s only once: use one command for each",
                           options[i]);
    }
    return ERR_NONE;
}

static int plan(struct addition *a, int argc, char **argv, struct err *err)
{
    const char *name;
    json_t *unused;
    int rc = read_words(a, argc, argv, err);

    if (rc == ERR_NONE)
        rc = check_given_once(a->context, err);
    if (rc == ERR_NONE)
        rc = check_may_commit(a->context, err);
    if (rc == ERR_NONE)
        rc = read_repository(a, err);
    if (rc == ERR_NONE)
        rc = read_pis(a, err);
    if (option_given(a->context, "--for"))
        return rc; /* add_for_app chooses the servers */
    json_object_foreach(a->named, name, unused)
    {
        if (rc == ERR_NONE)
            rc = add_named(a, name, err);
    }
    if (rc == ERR_NONE && option_given(a->context, "--new-password") && a->logins.size == 0)
        rc = err_set(err, ERR_NOTFOUND, "add has made no password for that entry");
    return rc;
}

/* ---- an app of a store ---- */

static const char *find_given(const struct context *context, const char *const *options)
{
    while (*options != NULL && !option_given(context, *options))
        options++;
    return *options;
}

/* The catalogue comes first, so no store can stand in for one of its entries. */
static bool is_of_store(struct addition *a, const char *name, json_t **stores)
{
    const json_t *store, *entry;
    struct err why;

    if (name == NULL || catalog_find(&a->catalog, name) != NULL || strchr(name, '=') != NULL ||
        a->is_in_clone)
        return false;
    if (option_given(a->context, "--update") &&
        add_for_load_server(&a->catalog, name, NULL) == ERR_NONE &&
        catalog_find(&a->catalog, name) != NULL)
        return false;
    if (store_read_all(a->context, stores, &why) != ERR_NONE || json_array_size(*stores) == 0)
        return false;
    if (store_find_app(*stores, name, &store, &entry, &why) != ERR_NOTFOUND)
        return true;
    /* A misspelled name gets the message that suggests the right one. */
    for (const struct tree_node *own = a->catalog.entries.node.first; own != NULL; own = own->next)
        if (report_suggest(name, (const char *const[]){own->key, NULL}) != NULL)
            return false;
    return true;
}

static int add_from_store(const struct addition *a, const json_t *stores, char **argv)
{
    static const char *const others[] = {"--for",  "--as",           "--scheme",
                                         "--node", "--pair",         "--no-wait",
                                         "--keys", "--new-password", NULL};
    const char *other = option_value(a->context, "--name"), *slash = strchr(argv[0], '/');
    const char *app = other != NULL ? other : slash != NULL ? slash + 1 : argv[0];

    if (find_given(a->context, others) != NULL)
        return usage("add", "takes %s only for the catalogue", find_given(a->context, others));
    if (catalog_find(&a->catalog, app) != NULL)
        return usage("add", "needs --name with another name: the catalogue has %s", app);
    return store_install(a->context, stores, argv[0], argv + 1);
}

static int cmd_add(const struct context *context, int argc, char **argv)
{
    static const char *const of_stores[] = {"--name", "--publish", "--folders", "--set", NULL};
    json_t *stores = NULL;
    struct addition a = {.context = context,
                         .is_in_clone = is_in_clone(),
                         .pis = json_object(),
                         .named = json_object(),
                         .variables = json_object(),
                         .files = json_object(),
                         .apps = json_object()};
    struct err err;
    int status;

    if (keys_start(&err) != ERR_NONE || catalog_load(&a.catalog, &err) != ERR_NONE)
        status = fail(&err);
    else if (text_equals(argv[0], "offsite"))
        status = offsite_request_add(context, argc - 1, argv + 1);
    else if (text_list_has((const char *const *)argv, "offsite") ||
             option_given(context, "--stdin"))
        status = usage("add", "takes offsite only by itself, and --stdin only with it");
    else if (is_of_store(&a, argv[0], &stores))
        status = add_from_store(&a, stores, argv);
    else if (find_given(context, of_stores) != NULL)
        status =
            usage("add", "takes %s only for an app of a store", find_given(context, of_stores));
    else if (argc == 0 && option_given(context, "--update"))
        status = usage("add", "needs the names to update. Without --update it lists them");
    else if (option_given(context, "--for")
                 ? argc == 0
                 : option_given(context, "--as") || option_given(context, "--scheme"))
        status = usage("add", "needs an entry and an app for a link: add postgres --for APP");
    else if (option_given(context, "--pair") && !option_given(context, "--update"))
        status =
            usage("add", "takes --pair only with --update. On two Pis, a new server is a pair");
    else if (argc == 0)
        status = list_entries(&a);
    else if (plan(&a, argc, argv, &err) != ERR_NONE)
        status = fail_with(err.code, "nothing was changed: %s", err.text);
    else if (option_given(context, "--for"))
        status = add_for_app(&a, option_value(context, "--for"), is_in_clone());
    else
        status = deliver_addition(&a, is_in_clone());
    json_decref(stores);
    catalog_free(&a.catalog);
    desired_free(a.desired);
    json_decref(a.before);
    json_decref(a.pis);
    json_decref(a.named);
    json_decref(a.variables);
    json_decref(a.files);
    json_decref(a.apps);
    text_free(&a.notes);
    text_free(&a.logins);
    text_free(&a.trailers);
    return status;
}

static const struct command_option add_options[] = {
    {"--for", "APP", .help = "give this app its own database there, and its URL"},
    {"--as", "KEY", .help = "with --for: the variable that gets the URL"},
    {"--scheme", "NAME", .help = "with --for: how the URL begins, such as postgres"},
    {"--node", "NODE", .help = "run the named entries only on this Pi"},
    {"--seal", "KEY", .help = "read this variable from standard input, and encrypt it"},
    {"--update", .help = "take this Covey's version of entries that you have added"},
    {"--pair", .help = "with --update: turn a single server into a pair"},
    {"--new-password", .help = "replace the passwords that add has printed for them"},
    {"--stdin", .help = "with offsite: read a recovery sheet, or PASSWORD=..."},
    {"--name", "APP", .help = "from a store: install it under this name"},
    {"--publish", "LIST", .help = "from a store: the ports to open, or all, or none"},
    {"--folders", "own", .help = "from a store: keep its media and downloads in its data folder"},
    {"--set", "KEY=VALUE", .help = "from a store: change this setting of the app first"},
    {"--dry-run", .help = "only show what would change"},
    {"--no-wait", .help = "do not wait for the health check"},
    {"--key", "FILE", .help = "the key of an allowed signer, if commits must be signed"},
    {"--keys", "FILE", .help = "in a clone without a Pi: what agentctl secret keys prints"},
    {0},
};

const struct command add_command = {
    .name = "add",
    .arguments = "[ENTRY...] [KEY=VALUE...]",
    .summary = "install a database, monitoring or another entry of the catalogue",
    .help = "Without a name, it lists the catalogue. The entries and those that they need\n"
            "become apps in one commit, with sealed passwords, HTTPS and backups. KEY=VALUE\n"
            "and --seal set variables of the last one; a value that looks like a secret is\n"
            "always sealed. Your settings stay through --update.\n\n"
            "An app of a connected store is added in the same way, by itself: see help store.\n\n"
            "At the top of a clone of the cluster's repository it commits there, and you push.\n"
            "From your PC: ssh covey@pi1.local add ...\n\n"
            "add offsite DESTINATION sets up off-site backups, and prints the recovery sheet\n"
            "that you must keep. Without a destination it prints the sheet again.\n\n"
            "  usb:LABEL               a disk that is plugged into this Pi\n"
            "  sftp:USER@HOST:FOLDER   pipe in a private SSH key without a passphrase\n"
            "  s3:https://HOST/BUCKET  pipe in the lines AWS_ACCESS_KEY_ID=... and\n"
            "                          AWS_SECRET_ACCESS_KEY=...\n",
    .examples = "  agentctl add smartbiz monitoring\n"
                "  agentctl add postgres --for shop\n"
                "  agentctl add offsite usb:BACKUP\n"
                "  echo https://ntfy.sh/my-topic | agentctl add alerts --seal NTFY_URL\n"
                "  agentctl add monitoring --update --dry-run\n",
    .options = add_options,
    .run = cmd_add,
};
