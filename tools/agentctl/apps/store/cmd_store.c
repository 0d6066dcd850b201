/* agentctl store: connects stores of apps, and searches them. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "agent/desired/image/word_size.h"
#include "agent/desired/parse/store_path.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/change/change.h"
#include "tools/agentctl/apps/store/entry.h"
#include "tools/agentctl/apps/store/os_store.h"

#define CASAOS "https://github.com/IceWhaleTech/CasaOS-AppStore"
#define INSTEAD "Sign this command's commit with --key, on a Pi."
#define URL_MAX 300
#define URL_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._~/:%+[]"
#define SUBJECT_SIZE 160

/* ---- lists ---- */

static json_t *describe_stores(const json_t *stores)
{
    json_t *items = json_array(), *store;
    size_t i;

    json_array_foreach(stores, i, store)
    {
        (void)json_array_append_new(
            items, json_pack("{s:s, s:s, s:s, s:I}", "name", member_string(store, "name"), "url",
                             member_string(store, "url"), "commit", member_string(store, "commit"),
                             "apps", (json_int_t)json_array_size(json_object_get(store, "apps"))));
    }
    return items;
}

static int list_stores(const struct context *context, const json_t *stores)
{
    static const char *const columns[] = {"NAME", "APPS", "COMMIT", "URL", NULL};
    json_t *items = describe_stores(stores), *store;
    struct table *table;
    size_t i;

    if (context->json) {
        print_document(context, "StoreList", json_pack("{s:o}", "items", items));
        return 0;
    }
    table = json_array_size(items) > 0 ? table_new(context, columns) : NULL;
    json_array_foreach(items, i, store)
    {
        table_cell(table, TABLE_PLAIN, "%s", member_string(store, "name"));
        table_cell(table, TABLE_PLAIN, "%lld", member_integer(store, "apps"));
        table_cell(table, TABLE_PLAIN, "%.10s", member_string(store, "commit"));
        table_cell(table, TABLE_PLAIN, "%s", member_string(store, "url"));
    }
    if (json_array_size(items) > 0)
        table_print(table);
    else
        printf("No store is connected. To connect one: store add URL\nThat of CasaOS is " CASAOS
               "\n");
    json_decref(items);
    return 0;
}

/* Whether the entry names the architecture of a Pi. Its images decide, and often have more. */
static bool fits(const json_t *entry, const json_t *members)
{
    const json_t *named = json_object_get(entry, "architectures"), *member;
    size_t i;

    json_array_foreach(json_object_get(members, "items"), i, member)
    {
        const char *own = member_string(member, "architecture");
        const char *wide = word_size_find_architecture(own, 64);
        bool fits_kernel = member_true(member, "has64BitKernel") && listing_has_name(named, wide);

        if (strcmp(own, "armhf") == 0 || strcmp(own, "i386") == 0)
            own = own[0] == 'a' ? "arm" : "386";
        if (!member_is(member, "role", "witness") && (fits_kernel || listing_has_name(named, own)))
            return true;
    }
    return json_array_size(named) == 0;
}

static json_t *find_apps(const struct context *context, const json_t *stores, char *const *words)
{
    json_t *items = json_array(), *members = client_get(context, "/v1/members", NULL), *store, *app;
    size_t i, k;

    json_array_foreach(stores, i, store)
    {
        json_array_foreach(json_object_get(store, "apps"), k, app)
        {
            if (!entry_matches(app, words))
                continue;
            (void)json_array_append_new(
                items, json_pack("{s:s, s:s, s:s, s:s, s:s, s:b}", "name",
                                 member_string(app, "name"), "store", member_string(store, "name"),
                                 "title", member_string(app, "title"), "category",
                                 member_string(app, "category"), "summary",
                                 member_string(app, "summary"), "fits", (int)fits(app, members)));
        }
    }
    json_decref(members);
    return items;
}

static int search(const struct context *context, const json_t *stores, char *const *words)
{
    static const char *const columns[] = {"NAME", "STORE", "FOR YOUR PIS", "WHAT IT IS", NULL};
    json_t *items = find_apps(context, stores, words), *item;
    struct table *table;
    size_t i;

    if (context->json) {
        print_document(context, "StoreAppList",
                       json_pack("{s:o, s:o}", "items", items, "stores", describe_stores(stores)));
        return 0;
    }
    if (json_array_size(items) == 0) {
        json_decref(items);
        if (json_array_size(stores) == 0)
            return list_stores(context, stores);
        printf("No app of a store has all these words.\n");
        return 0;
    }
    table = table_new(context, columns);
    json_array_foreach(items, i, item)
    {
        table_cell(table, TABLE_PLAIN, "%s", member_string(item, "name"));
        table_cell(table, TABLE_PLAIN, "%s", member_string(item, "store"));
        table_cell(table, TABLE_PLAIN, "%s", member_true(item, "fits") ? "listed" : "not listed");
        table_cell(table, TABLE_PLAIN, "%s", member_string(item, "summary"));
    }
    table_print(table);
    printf("\nCovey has tested none of these. To read one: store show NAME. To install it: add "
           "NAME\n");
    json_decref(items);
    return 0;
}

/* ---- changes ---- */

/* The URL is committed, so it must have no login. */
static int check_url(const char *url, struct err *err)
{
    if (text_ends_with(url, ".zip"))
        return err_set(err, ERR_INVALID,
                       "that is an archive. Name the store's Git repository, such as " CASAOS);
    if ((!text_starts_with(url, "https://") && !text_starts_with(url, "http://")) ||
        url[strspn(url, URL_BYTES)] != '\0' || strlen(url) > URL_MAX)
        return err_set(
            err, ERR_INVALID,
            "expected the URL of a public Git repository, without a login, such as " CASAOS);
    return ERR_NONE;
}

/* The last part of @url, up to ".git" or "-appstore". */
static const char *derive_name(const char *url, char name[NODE_NAME_MAX + 1])
{
    static const char *const endings[] = {"-git", "-appstore", NULL};
    size_t end = strlen(url), start, length = 0;

    while (end > 0 && url[end - 1] == '/')
        end--;
    for (start = end; start > 0 && url[start - 1] != '/'; start--)
        continue;
    for (; start < end && length < NODE_NAME_MAX; start++)
        name[length++] =
            isalnum((unsigned char)url[start]) ? (char)tolower((unsigned char)url[start]) : '-';
    name[length] = '\0';
    for (const char *const *ending = endings; *ending != NULL; ending++)
        if (text_ends_with(name, *ending))
            name[strlen(name) - strlen(*ending)] = '\0';
    return name;
}

/* A NULL @text removes the store. No app changes, so there is no health check to wait for. */
static int commit(const struct context *context, const char *name, const char *text,
                  const char *subject, struct err *err)
{
    struct file_change change = {.subject = subject, .app = ""};
    struct desired *desired = branch_read_for_change(context, &change.before, err);
    char path[DESIRED_PATH_MAX];
    json_t *done = NULL;
    int rc = desired != NULL ? ERR_NONE : err->code;

    snprintf(path, sizeof path, STORE_PATH_FOLDER "%s" STORE_PATH_ENDING, name);
    change.files = json_pack("{s:s?}", path, text);
    if (rc == ERR_NONE)
        rc = change_commit(context, &change, &done, err);
    json_decref(done);
    json_decref(change.files);
    json_decref(change.before);
    desired_free(desired);
    return rc;
}

static int check_may_commit(const struct context *context, struct err *err)
{
    json_t *repository = NULL;
    int rc =
        apps_get_repository(context, option_given(context, "--key"), INSTEAD, &repository, err);

    json_decref(repository);
    return rc;
}

static void print_done(const struct context *context, const char *message)
{
    if (context->json)
        print_member(context, "StoreChange", "message", message);
    else
        print_paragraph("%s", message);
}

/* @known is what the branch has of it, or NULL. */
static int fetch_and_commit(const struct context *context, const char *name, const char *url,
                            const json_t *known, struct err *err)
{
    json_t *store = json_pack("{s:s, s:s}", "name", name, "url", url);
    struct text file = {0}, left_out = {0};
    char subject[SUBJECT_SIZE], message[2 * SUBJECT_SIZE];
    int rc = check_url(url, err);
    bool is_same;

    if (rc == ERR_NONE)
        rc = check_may_commit(context, err);
    if (rc == ERR_NONE && !context->quiet)
        fprintf(stderr, "Fetching the store %s\n", name);
    if (rc == ERR_NONE && store_fetch(store, &left_out, err) != ERR_NONE)
        rc = err_wrap(err, "%.100s", url);
    print_prefixed("", left_out.data);
    if (rc == ERR_NONE)
        store_write(store, &file);
    if (file.failed)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (file.size > STORE_FILE_MAX)
        rc = err_set(err, ERR_LIMIT,
                     "the apps of %s take more than %zu KiB. Connect a fork with fewer", name,
                     STORE_FILE_MAX >> 10);
    /* A commit that changes only pictures or translations would add nothing but its id. */
    is_same = json_equal(json_object_get(store, "apps"), json_object_get(known, "apps"));
    snprintf(subject, sizeof subject, "%s the store %s at %.10s", known != NULL ? "Update" : "Add",
             name, member_string(store, "commit"));
    if (rc == ERR_NONE && !is_same)
        rc = commit(context, name, file.data, subject, err);
    snprintf(message, sizeof message, "The store %s has %zu apps. %s", name,
             json_array_size(json_object_get(store, "apps")),
             is_same         ? "None has changed."
             : known != NULL ? "An installed one stays as it is until: add NAME --update"
                             : "To find one: store search WORD");
    if (rc == ERR_NONE)
        print_done(context, message);
    text_free(&file);
    text_free(&left_out);
    json_decref(store);
    return rc;
}

static int add_store(const struct context *context, const json_t *stores, const char *url,
                     struct err *err)
{
    const json_t *known = member_find(stores, "url", url);
    const char *name = option_value(context, "--name");
    char derived[NODE_NAME_MAX + 1];

    if (check_url(url, err) != ERR_NONE)
        return err->code;
    if (known != NULL)
        return fetch_and_commit(context, member_string(known, "name"), url, known, err);
    if (name == NULL)
        name = derive_name(url, derived);
    if (!name_valid(name) || member_find(stores, "name", name) != NULL)
        return err_set(err, ERR_INVALID, "the name \"%.63s\" is %s. Add --name NAME", name,
                       name_valid(name) ? "that of another store" : "not valid");
    return fetch_and_commit(context, name, url, NULL, err);
}

static int remove_store(const struct context *context, const char *name, struct err *err)
{
    char subject[SUBJECT_SIZE];
    int rc = check_may_commit(context, err);

    snprintf(subject, sizeof subject, "Remove the store %s", name);
    if (rc == ERR_NONE)
        rc = commit(context, name, NULL, subject, err);
    if (rc == ERR_NONE)
        print_done(context, "The store is removed. The apps from it keep running.");
    return rc;
}

static int change_store(const struct context *context, const json_t *stores, char **argv)
{
    const json_t *known = member_find(stores, "name", argv[1]);
    struct err err;
    int rc;

    if (strcmp(argv[0], "add") == 0)
        rc = add_store(context, stores, argv[1], &err);
    else if (known == NULL)
        rc = err_set(&err, ERR_NOTFOUND, "there is no store %.63s. See: store list", argv[1]);
    else if (strcmp(argv[0], "update") == 0)
        rc = fetch_and_commit(context, argv[1], member_string(known, "url"), known, &err);
    else
        rc = remove_store(context, argv[1], &err);
    return rc == ERR_NONE ? 0 : fail(&err);
}

static int cmd_store(const struct context *context, int argc, char **argv)
{
    static const char *const changes[] = {"add", "update", "remove", NULL};
    bool lists = argc == 0 || (argc == 1 && strcmp(argv[0], "list") == 0);
    bool searches = text_equals(argv[0], "search"),
         shows = argc == 2 && strcmp(argv[0], "show") == 0;
    json_t *stores = NULL;
    struct err err;
    int status;

    if (!lists && !searches && !shows && (argc != 2 || !text_list_has(changes, argv[0])))
        return usage("store", "needs list, search [WORD...], show APP, add URL, update STORE or "
                              "remove STORE");
    if (store_read_all(context, &stores, &err) != ERR_NONE)
        status = fail(&err);
    else if (lists)
        status = list_stores(context, stores);
    else if (searches)
        status = search(context, stores, argv + 1);
    else if (shows)
        status = store_show(context, stores, argv[1]);
    else
        status = change_store(context, stores, argv);
    json_decref(stores);
    return status;
}

static const struct command_option options[] = {
    {"--name", "NAME", .help = "what to call it; default: the end of its URL", .verb = "add"},
    {"--key", "FILE", .help = "the key of an allowed signer, if commits must be signed"},
    {0},
};

const struct command store_command = {
    .name = "store",
    .arguments = "[list | search [WORD...] | show APP | add URL | update STORE | remove STORE]",
    .summary = "connect a store of apps, and search it",
    .help = "A store is a public Git repository in the format of CasaOS's. add commits the\n"
            "list of its apps to the cluster's repository, and update renews that list.\n"
            "Neither changes an app. To install one: add APP\n\n"
            "Covey has tested no app of a store, and trusts none: it gets a port, a folder,\n"
            "a device or a privilege only from you.\n\n"
            "From your PC: ssh covey@pi1.local store ...\n",
    .examples = "  agentctl store add https://github.com/IceWhaleTech/CasaOS-AppStore\n"
                "  agentctl store search media\n"
                "  agentctl add jellyfin\n",
    .options = options,
    .run = cmd_store,
};
