/* agentctl add and store show, for an app of a store. */
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/desired/image/words.h"
#include "agent/desired/yaml/formats.h"
#include "proto/base/unicode.h"
#include "proto/wire/keys.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/compose/os_deployment.h"
#include "tools/agentctl/apps/store/adapt.h"
#include "tools/agentctl/apps/store/os_store.h"
#include "tools/agentctl/generate/recipes/manifest.h"
#include "tools/agentctl/generate/settings_file.h"
#include "tools/agentctl/repository/files/secret_file.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define ZONES "/zoneinfo/"
#define VALUE_MAX 65536 /* bytes of the variable of --seal */
#define NAME_SIZE 256

struct install {
    const struct context *context;
    const char *name; /* as it was typed */
    struct adapt_input input;
    struct adaptation adaptation;
    struct deployment deployment;
    const struct tree_node *origin; /* of the deployed file, or NULL */
    json_t *given;                  /* the variables of the command line */
    struct text command;            /* that names the entry and the app again */
    struct text env, advice;
    char zone[PATH_MAX];
    struct arena arena;
};

/* The path of the link is the only place that has the name of the zone on every Debian. */
static const char *find_zone(char path[PATH_MAX])
{
    ssize_t length = readlink("/etc/localtime", path, PATH_MAX - 1);

    path[length > 0 ? length : 0] = '\0';
    return strstr(path, ZONES) != NULL ? strstr(path, ZONES) + strlen(ZONES) : "UTC";
}

static const struct tree_node *parse(struct arena *arena, const char *text)
{
    const struct tree_document *documents = NULL;

    (void)tree_parse(arena, "", text, strlen(text), &documents, NULL);
    return documents != NULL ? documents->root : NULL;
}

/* ---- what the owner has said ---- */

static int read_sealed(const char *name, json_t *given, struct err *err)
{
    char *text = NULL;
    size_t length = 0, size;
    int rc = secret_file_read_text("-", VALUE_MAX, &text, &length, NULL, err);

    for (size = length; size > 0 && text[size - 1] == '\n'; size--)
        continue;
    if (rc == ERR_NONE &&
        (size == 0 || json_object_set_new(given, name, json_stringn(text, size)) != 0))
        rc = err_set(err, ERR_INVALID, "standard input has no text for %.63s", name);
    secret_free(text, length);
    return rc;
}

static int read_variables(struct install *in, char **words, struct err *err)
{
    const char *sealed = option_value(in->context, "--seal"), *name;
    json_t *value;

    for (; *words != NULL; words++) {
        char *text = *words;

        name = strsep(&text, "=");
        if (text == NULL)
            return err_set(err, ERR_INVALID,
                           "an app of a store is added by itself: expected KEY=VALUE after it");
        if (json_object_set_new(in->given, name, json_string(text)) != 0)
            return err_set(err, ERR_INVALID, "the value of %.63s is not UTF-8", name);
    }
    if (sealed != NULL && read_sealed(sealed, in->given, err) != ERR_NONE)
        return err->code;
    json_object_foreach(in->given, name, value)
    {
        if (!format_env_name.check(name))
            return err_set(err, ERR_INVALID, "the name of a variable is not valid; expected %s",
                           format_env_name.expected);
        if (json_object_get(in->input.variables, name) != NULL)
            return err_set(err, ERR_EXISTS,
                           "the app has %.63s. To change it: config %s set %.63s=...", name,
                           in->deployment.app, name);
    }
    (void)json_object_update(in->input.variables, in->given);
    return ERR_NONE;
}

/* The variables of the config, without those that the deployed file sets itself. */
static json_t *list_config(struct install *in)
{
    const struct tree_document *documents = NULL;
    const char *text = deployment_read_settings(&in->deployment);
    json_t *variables = json_object();

    (void)tree_parse(&in->arena, "", text, strlen(text), &documents, NULL);
    for (const struct tree_node *item =
             patch_first(tree_get(tree_get(settings_find(documents), "spec"), "env"));
         item != NULL; item = item->next)
        if (tree_get(item, PATCH_REMOVE) == NULL)
            (void)json_object_set_new(variables, tree_text(item, "name"), json_true());
    return variables;
}

/* A store's author must not get the data or the settings of another app. */
static int check_app(struct install *in, struct err *err)
{
    const struct deployment *d = &in->deployment;
    bool is_same =
        text_equals(tree_text(in->origin, "url"), member_string(in->input.store, "url")) &&
        member_is(in->input.entry, "name", tree_text(in->origin, "app"));
    struct text leftovers = {0};
    int rc;

    if (d->deployed.size > 0 && !is_same)
        return err_set(err, ERR_EXISTS, "the cluster has another app %s. Add --name NAME", d->app);
    if (d->deployed.size > 0 && !option_given(in->context, "--update"))
        return err_set(err, ERR_EXISTS,
                       "%s has been added. To take the store's present version: %s --update",
                       d->app, in->command.data);
    if (d->deployed.size == 0 && option_given(in->context, "--update"))
        return err_set(err, ERR_NOTFOUND, "%s has not been added. To install it: %s", d->app,
                       in->command.data);
    rc = deployment_find_leftovers(d, &leftovers, err);
    if (rc == ERR_NONE && leftovers.size > 0)
        rc =
            err_set(err, ERR_EXISTS,
                    "a removed app %s has left its data, which may need the passwords that it had. "
                    "To bring it back: rollback %s. To delete that data: data remove %s. Or add "
                    "--name NAME",
                    d->app, d->app, d->app);
    text_free(&leftovers);
    return rc;
}

/* An update keeps the earlier answers, so it opens no port that the store has added. */
static int read_answers(struct install *in, struct err *err)
{
    const char *publish = option_value(in->context, "--publish"), *needed = in->adaptation.needed;
    const char *folders = option_value(in->context, "--folders");

    if (folders != NULL && strcmp(folders, "own") != 0 && strcmp(folders, "shared") != 0)
        return err_set(err, ERR_INVALID, "--folders takes own or shared");
    in->input.publish = publish != NULL ? publish : tree_text(in->origin, "published");
    in->input.has_own_folders =
        text_equals(folders != NULL ? folders : tree_text(in->origin, "folders"), "own");
    in->input.deployed = in->deployment.deployed.size > 0 ? in->deployment.deployed.data : "";
    if (adapt_entry(&in->input, &in->adaptation, err) != ERR_NONE)
        return err->code;
    if (needed[0] != '\0')
        return err_set(err, ERR_INVALID, "%s needs a value for %s. To give one: %s %.*s=VALUE",
                       in->deployment.app, needed, in->command.data, (int)strcspn(needed, ","),
                       needed);
    return ERR_NONE;
}

static int check_ports(const struct install *in, struct err *err)
{
    const struct adaptation *a = &in->adaptation;
    const char *list = option_value(in->context, "--publish");
    bool is_unreachable = strcmp(a->web, "none") == 0 && a->closed[0] != '\0';
    char number[NAME_SIZE];

    if (list == NULL && in->origin == NULL && is_unreachable)
        return err_set(err, ERR_INVALID,
                       "%s has no page that Covey can serve, only ports. To open them to the home "
                       "network, without a password of Covey's: %s --publish %s. To leave them "
                       "closed, write --publish none",
                       in->deployment.app, in->command.data, a->closed);
    if (list == NULL || strcmp(list, "all") == 0 || strcmp(list, "none") == 0)
        return ERR_NONE;
    for (size_t length; *list != '\0'; list += length + (list[length] == ',')) {
        length = strcspn(list, ",");
        snprintf(number, sizeof number, "%.*s", (int)length, list);
        if (!adapt_list_has(a->published, number))
            return err_set(err, ERR_INVALID, "%s has no port %.20s to publish. It has: %s%s%s",
                           in->deployment.app, number, a->published,
                           a->published[0] != '\0' && a->closed[0] != '\0' ? "," : "",
                           a->published[0] == '\0' && a->closed[0] == '\0' ? "none" : a->closed);
    }
    return ERR_NONE;
}

/* ---- its settings and variables ---- */

static int set_source(struct text *file, const char *path, const char *key, const char *value,
                      struct err *err)
{
    const char *const keys[] = {"spec", "source", key, NULL};
    struct text quoted = {0};
    int rc;

    manifest_put_string(&quoted, value);
    rc = quoted.failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
                       : settings_file_set(file, path, keys, quoted.data, err);
    text_free(&quoted);
    return rc;
}

/* What the owner has set stays. */
static int edit_settings(const void *editor, struct text *file, const char *path, struct err *err)
{
    const struct install *in = editor;
    const struct tree_document *documents = NULL;
    const struct tree_node *source;
    const char *web, *optional = in->adaptation.without;
    struct text without = {0};
    struct arena arena = {0};
    int rc =
        tree_parse(&arena, path, file->size > 0 ? file->data : "", file->size, &documents, err);

    if (rc == ERR_NONE && settings_find(documents) == NULL)
        settings_file_write(file, in->deployment.app, "", NULL);
    source = tree_get(tree_get(settings_find(documents), "spec"), "source");
    web = tree_text(source, "web");
    if (rc == ERR_NONE && strcmp(web, in->adaptation.web) != 0 &&
        (web[0] == '\0' || strcmp(web, tree_text(in->origin, "web")) == 0))
        rc = set_source(file, path, "web", in->adaptation.web, err);
    text_put(&without, "%s", tree_text(source, "without"));
    for (size_t length; *optional != '\0'; optional += length + (optional[length] == ',')) {
        char item[NAME_SIZE];

        length = strcspn(optional, ",");
        snprintf(item, sizeof item, "%.*s", (int)length, optional);
        if (!adapt_list_has(tree_text(source, "without"), item))
            text_put(&without, "%s%s", without.size > 0 ? "," : "", item);
    }
    if (rc == ERR_NONE && without.size > strlen(tree_text(source, "without")))
        rc = set_source(file, path, "without", without.data, err);
    text_free(&without);
    arena_free(&arena);
    return rc;
}

static void put_variables(struct text *env, json_t *values)
{
    const char *name;
    json_t *value;

    json_object_foreach(values, name, value)
    {
        text_put(env, "%s=", name);
        words_quote(json_string_value(value), env);
        text_put(env, "\n");
    }
}

/* ---- what it says ---- */

/* The mark keeps a line of the store from passing for one of Covey's. */
static void put_tips(const json_t *entry, struct text *lines)
{
    const char *tips = member_string(entry, "tips");

    if (tips[0] != '\0')
        text_put(lines, "the store says of it, for CasaOS:\n");
    for (size_t length; *tips != '\0'; tips += length + (tips[length] == '\n')) {
        length = strcspn(tips, "\n");
        if (length > 0)
            text_put(lines, "  | %.*s\n", (int)length, tips);
    }
}

static void put_secrets(const struct install *in, struct text *lines)
{
    const struct adaptation *a = &in->adaptation;
    const char *app = in->deployment.app, *name;
    json_t *value;

    if (json_object_size(a->secrets) > 0)
        text_put(lines,
                 "its passwords and keys are new, and not those that the store names. To "
                 "read one: run %s printenv NAME\n",
                 app);
    json_object_foreach(a->secrets, name, value)
    {
        if (adapt_list_has(a->logins, name))
            text_put(lines, "  %s is %s\n", name, json_string_value(value));
    }
    if (a->kept[0] != '\0')
        text_put(lines, "warning: these keep the value that everybody can read in the store: %s\n",
                 a->kept);
    if (a->empty[0] != '\0')
        text_put(lines,
                 "it takes these variables, which are empty: %s. To set one: config %s set "
                 "NAME=VALUE\n",
                 a->empty, app);
}

static void write_notice(const struct install *in, struct text *lines)
{
    const struct adaptation *a = &in->adaptation;
    const char *path = member_string(in->input.entry, "path");

    if (in->origin == NULL)
        put_tips(in->input.entry, lines);
    put_secrets(in, lines);
    if (a->closed[0] != '\0')
        text_put(lines,
                 "these ports of it stay closed: %s. To open some: %s --update --publish %s%s%s\n",
                 a->closed, in->command.data, a->published, a->published[0] != '\0' ? "," : "",
                 a->closed);
    if (strcmp(a->web, "none") != 0 && path[0] == '/' && path[1] != '\0' && !strchr(path, ' '))
        text_put(lines, "its page begins at https://%s.local%s\n", in->deployment.app, path);
}

static void write_advice(const struct install *in, struct text *lines)
{
    if (in->adaptation.has_shared_folders && !in->input.has_own_folders)
        text_put(lines,
                 "to keep what it has in /DATA with its other data instead, on the SD card and "
                 "in its backups: %s --folders own\n",
                 in->command.data);
    text_put(
        lines,
        "to read its file: store show %s. To give a setting in the same command: --set KEY=VALUE\n",
        in->name);
}

/* ---- the commands ---- */

static int open_entry(struct install *in, const json_t *stores, struct err *err)
{
    int rc = store_find_app(stores, in->name, &in->input.store, &in->input.entry, err);

    in->input.zone = find_zone(in->zone);
    in->input.random = keys_random;
    return rc == ERR_NONE ? keys_start(err) : rc;
}

/* What a form needs to ask its questions. */
static json_t *describe_choices(const struct install *in)
{
    const struct adaptation *a = &in->adaptation;

    return json_pack("{s:s, s:s, s:s, s:b}", "ports", a->closed, "needs", a->needed, "takes",
                     a->empty, "sharesFolders", (int)a->has_shared_folders);
}

static void close_entry(struct install *in)
{
    adaptation_free(&in->adaptation);
    json_decref(in->deployment.entry);
    deployment_close(&in->deployment);
    json_decref(in->input.variables);
    json_decref(in->given);
    if (in->env.data != NULL)
        keys_wipe(in->env.data, in->env.size);
    text_free(&in->env);
    text_free(&in->advice);
    text_free(&in->command);
    arena_free(&in->arena);
}

static int prepare(struct install *in, char **words, struct err *err)
{
    const char *other = option_value(in->context, "--name");
    const char *app = other != NULL ? other : member_string(in->input.entry, "name");
    struct deployment *d = &in->deployment;
    int rc = deployment_open(d, in->context, app, !option_given(in->context, "--dry-run"), err);

    if (other == NULL && (rc == ERR_EXISTS || rc == ERR_INVALID))
        text_join(err->text, sizeof err->text, ". ", "Add --name NAME");
    if (rc != ERR_NONE)
        return rc;
    text_put(&in->command, "add %s%s%s", in->name, other != NULL ? " --name " : "",
             other != NULL ? other : "");
    if (in->command.failed)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (d->deployed.size > 0)
        in->origin = tree_get(parse(&in->arena, d->deployed.data), ADAPT_ORIGIN);
    in->input.variables = list_config(in);
    rc = check_app(in, err);
    if (rc == ERR_NONE)
        rc = read_variables(in, words, err);
    if (rc == ERR_NONE)
        rc = read_answers(in, err);
    return rc == ERR_NONE ? check_ports(in, err) : rc;
}

static int deploy(struct install *in)
{
    struct deployment *d = &in->deployment;
    const json_t *store = in->input.store;
    char subject[NAME_SIZE];

    fprintf(stderr,
            VERDICT_PREFIX "%s comes from the store %s, %s at %.10s. Covey has not tested it\n",
            d->app, member_string(store, "name"), member_string(store, "url"),
            member_string(store, "commit"));
    snprintf(subject, sizeof subject, "%.40s %.40s from the store %.63s",
             member_string(in->input.entry, "name"), member_string(in->input.entry, "version"),
             member_string(store, "name"));
    put_variables(&in->env, in->given);
    put_variables(&in->env, in->adaptation.secrets);
    write_notice(in, &d->notice);
    write_advice(in, &in->advice);
    if (in->env.failed || in->advice.failed || d->notice.failed)
        return fail_with(ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    d->compose = in->adaptation.compose.data;
    d->env = in->env.data;
    d->has_made_env = true;
    d->subject = utf8_repair(subject);
    d->advice = in->advice.data;
    d->edit_settings = edit_settings;
    d->editor = in;
    return deployment_run(d);
}

int store_install(const struct context *context, const json_t *stores, const char *name,
                  char **words)
{
    struct install in = {context, name, .deployment = {.context = context, .app = name},
                         .given = json_object()};
    struct err err;
    int status, rc = open_entry(&in, stores, &err);

    if (rc == ERR_NONE)
        rc = prepare(&in, words, &err);
    in.deployment.entry = describe_choices(&in);
    status = rc == ERR_NONE ? deploy(&in) : deployment_refuse(&in.deployment, &err);
    close_entry(&in);
    return status;
}

static void print_entry(const struct install *in)
{
    const json_t *entry = in->input.entry, *store = in->input.store;
    struct text tips = {0};
    unsigned number = 0;

    printf("%s %s: %s\nFrom the store %s, %s at %.10s. Covey has not tested it.\n",
           member_string(entry, "title"), member_string(entry, "version"),
           member_string(entry, "summary"), member_string(store, "name"),
           member_string(store, "url"), member_string(store, "commit"));
    put_tips(entry, &tips);
    printf("%s\nIts compose.yaml:\n", tips.size > 0 ? tips.data : "");
    text_free(&tips);
    for (const char *at = in->adaptation.compose.data; *at != '\0'; at += strcspn(at, "\n") + 1)
        printf("%4u  %.*s\n", ++number, (int)strcspn(at, "\n"), at);
}

int store_show(const struct context *context, const json_t *stores, const char *name)
{
    struct install in = {context, name, .input = {.publish = "", .deployed = ""}};
    struct err err;
    int rc = open_entry(&in, stores, &err);

    if (rc == ERR_NONE)
        rc = adapt_entry(&in.input, &in.adaptation, &err);
    if (rc == ERR_NONE && context->json) {
        json_t *document = json_deep_copy(in.input.entry);

        (void)json_object_update_new(document, describe_choices(&in));
        (void)json_object_update_new(
            document,
            json_pack("{s:s, s:s, s:s}", "store", member_string(in.input.store, "name"), "url",
                      member_string(in.input.store, "url"), "compose", in.adaptation.compose.data));
        print_document(context, "StoreApp", document);
    } else if (rc == ERR_NONE) {
        print_entry(&in);
    }
    close_entry(&in);
    return rc == ERR_NONE ? 0 : fail(&err);
}
