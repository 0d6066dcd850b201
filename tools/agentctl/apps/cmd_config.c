/* agentctl config: changes the variables and secrets of an app, as a commit. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/yaml/formats.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/change/change.h"
#include "tools/agentctl/apps/change/config_import.h"
#include "tools/agentctl/apps/change/first_push.h"
#include "tools/agentctl/apps/change/regenerate.h"
#include "tools/agentctl/apps/change/variable_seal.h"
#include "tools/agentctl/generate/recipes/manifest.h"
#include "tools/agentctl/generate/settings_file.h"
#include "tools/agentctl/repository/files/secret_file.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define SECRET_KEY "value"
#define INSTEAD "Change the app's env in a clone of the cluster's repository, and push that."

struct settings {
    const char *app;
    json_t *before;          /* the answer to GET /v1/files */
    struct desired *desired; /* of those files */
    json_t *files;           /* the changes */
    json_t *secrets;         /* the files of sealed variables; null: it is removed if it exists */
    json_t *values;          /* of the variables that they set, by name; null: it is removed */
};

static bool is_own(const struct settings *s, const struct desired_workload *w)
{
    return strcmp(w->app, s->app) == 0;
}

bool apps_has_workloads(const struct desired *desired, const char *app)
{
    for (size_t i = 0; desired != NULL && i < desired->workload_count; i++)
        if (strcmp(desired->workloads[i].app, app) == 0)
            return true;
    return false;
}

json_t *apps_list_variables(const json_t *before, const struct desired *desired, const char *app)
{
    const struct tree_document *documents = NULL;
    const struct tree_node *env = NULL;
    json_t *variables = json_object();
    char path[DESIRED_PATH_MAX];
    struct arena arena = {0};
    bool is_compose = regenerate_is_compose(before, app);
    const char *settings;

    settings_path(app, path);
    settings = member_string(json_object_get(before, "files"), path);
    if (tree_parse(&arena, path, settings, strlen(settings), &documents, NULL) == ERR_NONE)
        env = tree_get(tree_get(settings_find(documents), "spec"), "env");
    for (const struct tree_node *item = patch_first(env); item != NULL; item = item->next)
        json_object_set_new(variables, tree_text(item, "name"),
                            json_string(tree_text(item, "value")));
    arena_free(&arena);
    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];

        /* A container's variables are derived from those. */
        for (size_t k = 0; strcmp(w->app, app) == 0 && !is_compose && k < w->env.count; k++)
            json_object_set_new(variables, w->env.pairs[k].name,
                                json_string(w->env.pairs[k].value));
    }
    return variables;
}

static int read_settings(const struct context *context, struct settings *s, bool may_begin,
                         struct err *err)
{
    s->desired = branch_read_for_change(context, &s->before, err);
    if (s->desired == NULL && err->code != ERR_NOTFOUND)
        return err->code;
    return first_push_check_app(s->before, s->desired, s->app, may_begin, err);
}

static void print_own(const struct settings *s, const char *purpose)
{
    json_t *variables = apps_list_variables(s->before, s->desired, s->app), *value;
    const char *name;

    printf("# %s, for its %s\n", s->app, purpose);
    json_object_foreach(variables, name, value) printf("%s=%s\n", name, json_string_value(value));
    json_decref(variables);
}

/* Leaves out the variables that @shown, which may be NULL, has with the same value. */
static void print_workload(const struct desired_workload *w, const json_t *shown)
{
    bool has_heading = shown == NULL;

    if (has_heading)
        printf("# %s, in %s\n", w->name, w->file);
    for (size_t i = 0; i < w->env.count; i++) {
        const char *name = w->env.pairs[i].name, *value = w->env.pairs[i].value;

        if (text_equals(json_string_value(json_object_get(shown, name)), value))
            continue;
        if (!has_heading)
            printf("# %s also gets, in %s\n", w->name, w->file);
        has_heading = true;
        printf("%s=%s\n", name, value);
    }
}

static void print_settings(const struct settings *s)
{
    bool is_compose = regenerate_is_compose(s->before, s->app);
    json_t *shown = is_compose ? apps_list_variables(s->before, s->desired, s->app) : NULL;

    if (!apps_has_workloads(s->desired, s->app))
        print_own(s, "first push");
    else if (is_compose)
        print_own(s, "Compose file");
    for (size_t i = 0; i < s->desired->workload_count; i++)
        if (is_own(s, &s->desired->workloads[i]))
            print_workload(&s->desired->workloads[i], shown);
    json_decref(shown);
}

static json_t *describe_workload(const struct desired_workload *w)
{
    json_t *variables = json_object();

    for (size_t i = 0; i < w->env.count; i++)
        json_object_set_new(variables, w->env.pairs[i].name, json_string(w->env.pairs[i].value));
    return json_pack("{s:s, s:s, s:o}", "name", w->name, "file", w->file, "variables", variables);
}

static void remove_differing(json_t *variables, const json_t *others)
{
    const char *name;
    json_t *value;
    void *next;

    json_object_foreach_safe(variables, next, name, value)
    {
        if (!json_equal(value, json_object_get(others, name)))
            json_object_del(variables, name);
    }
}

/* Its "variables" are those that all workloads share, or that wait for the first push. */
static void print_variable_list(const struct context *context, const struct settings *s)
{
    json_t *shared = apps_list_variables(s->before, s->desired, s->app), *workloads = json_array();

    for (size_t i = 0; i < s->desired->workload_count; i++) {
        json_t *workload;

        if (!is_own(s, &s->desired->workloads[i]))
            continue;
        workload = describe_workload(&s->desired->workloads[i]);
        if (!regenerate_is_compose(s->before, s->app))
            remove_differing(shared, json_object_get(workload, "variables"));
        json_array_append_new(workloads, workload);
    }
    print_document(
        context, "VariableList",
        json_pack("{s:s, s:o, s:o}", "app", s->app, "variables", shared, "workloads", workloads));
}

/* Edits the manifest of @w, or its app's settings if that is generated or @w is NULL. */
static int edit_file(struct settings *s, const struct desired_workload *w, const char *name,
                     const char *value, struct err *err)
{
    const char *generated = w != NULL ? apps_find_generated(s->before, w) : "", *old;
    char path[DESIRED_PATH_MAX];
    struct text text = {0};
    bool is_changed;
    int rc = ERR_NONE;

    if (generated != NULL)
        settings_path(s->app, path);
    else
        snprintf(path, sizeof path, "%s", w->file);
    is_changed = json_object_get(s->files, path) != NULL;
    old = member_string(is_changed ? s->files : json_object_get(s->before, "files"), path);
    text_put(&text, "%s", old);
    if (generated != NULL)
        rc = apps_prepare_settings(s->before, s->app, generated, &text, err);
    if (rc == ERR_NONE && generated != NULL)
        rc = settings_file_set_variable(
            &text, path, w != NULL && w->container != NULL ? "" : generated, name, value, err);
    else if (rc == ERR_NONE)
        rc = manifest_set_variable(&text, path, name, value, err);
    if (rc == ERR_NONE &&
        (text.failed || (strcmp(text.data, old) != 0 &&
                         json_object_set_new(s->files, path, json_string(text.data)) != 0)))
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    text_free(&text);
    return rc;
}

static int edit_files(struct settings *s, const char *name, const char *value, struct err *err)
{
    int rc = ERR_NONE;

    if (!apps_has_workloads(s->desired, s->app))
        return edit_file(s, NULL, name, value, err);
    /* The settings come last, because an edit for another workload in their file would undo the
     * removal of a generated variable. */
    for (int generated = 0; generated <= 1; generated++)
        for (size_t i = 0; i < s->desired->workload_count && rc == ERR_NONE; i++) {
            const struct desired_workload *w = &s->desired->workloads[i];

            if (is_own(s, w) && (apps_find_generated(s->before, w) != NULL) == generated)
                rc = edit_file(s, w, name, value, err);
        }
    return rc;
}

int apps_edit_variable(json_t *before, struct desired *desired, json_t *files, const char *app,
                       const char *name, const char *value, struct err *err)
{
    struct settings s = {.app = app, .before = before, .desired = desired, .files = files};

    return edit_files(&s, name, value, err);
}

/* Each sealed variable is a secret of its own, because nothing here can open one to add a value.
 * The hash keeps apart the names that differ only in case or after the cut. */
void apps_name_secret(const char *app, const char *variable, char name[NODE_NAME_MAX + 1],
                      char path[DESIRED_PATH_MAX])
{
    snprintf(name, NODE_NAME_MAX + 1, "%.20s-%.33s-%08x", app, variable,
             (unsigned)hash64_mix(hash64_string(app), hash64_string(variable)));
    for (char *at = name; *at != '\0'; at++)
        *at = (char)(*at == '_' ? '-' : tolower((unsigned char)*at));
    snprintf(path, DESIRED_PATH_MAX, "apps/%.63s/secret-%.200s.yaml", app, name);
}

/* @verb is set, unset or seal; @word is NAME, or NAME=VALUE for set, and is split in place. */
static int change_setting(const struct context *context, struct settings *s, const char *verb,
                          char *word, struct err *err)
{
    char secret[NODE_NAME_MAX + 1], path[DESIRED_PATH_MAX], reference[NODE_NAME_MAX + 32];
    char *rest = word, *document = NULL;
    const char *name = strsep(&rest, "="), *value = rest;
    int rc = ERR_NONE;

    if (!format_env_name.check(name))
        return err_set(err, ERR_INVALID, "the name of a variable is not valid; expected %s",
                       format_env_name.expected);
    if ((value != NULL) != (strcmp(verb, "set") == 0))
        return err_set(err, ERR_INVALID, "%s",
                       value == NULL ? "set needs NAME=VALUE. Over ssh, quote a value with spaces "
                                       "twice: \"GREETING='good morning'\""
                                     : "give only the name; seal reads the value from standard "
                                       "input, where other users of the Pi cannot see it");
    if (value != NULL && (strstr(value, "$HOME") != NULL || strstr(value, "${HOME}") != NULL))
        fprintf(stderr,
                VERDICT_PREFIX "warning: $HOME is not expanded in %s. For the app's data folder, "
                               "write ${self:home}\n",
                name);
    if (value != NULL && strcmp(name, "HOME") == 0 && strstr(value, "${self:home}") == NULL)
        fprintf(stderr, VERDICT_PREFIX "warning: Covey keeps and copies only what the app writes "
                                       "below ${self:home}, and this HOME is elsewhere\n");
    if (value != NULL && text_ends_with(value, "\r"))
        fprintf(stderr,
                VERDICT_PREFIX "warning: the value of %s ends with a carriage return (CR), which "
                               "counts as part of it. If it comes from a file with Windows line "
                               "ends, save that with LF and set the value again\n",
                name);
    apps_name_secret(s->app, name, secret, path);
    if (strcmp(verb, "seal") == 0) {
        rc = secret_seal_input(context, secret, SECRET_KEY, &document, err);
        json_object_set_new(s->secrets, path, json_string(document));
        snprintf(reference, sizeof reference, "${secret:%s/" SECRET_KEY "}", secret);
        value = reference;
        free(document);
    } else if (value == NULL || strstr(value, secret) == NULL) {
        json_object_set_new(s->secrets, path, json_null());
    }
    json_object_set_new(s->values, name, value != NULL ? json_string_nocheck(value) : json_null());
    return rc;
}

/* Fills the files of the struct settings @editor with its values and secrets, on top of @base. */
static int edit_settings(void *editor, json_t *base, struct err *err)
{
    const struct settings *wanted = editor;
    struct settings s = {.app = wanted->app, .before = base, .files = wanted->files};
    const char *name;
    json_t *value;
    int rc = ERR_NONE;

    if (base == wanted->before && wanted->desired != NULL)
        s.desired = desired_share(wanted->desired);
    else
        rc = parse_commit_files(base, &s.desired, err);
    if (rc == ERR_NONE && apps_has_workloads(wanted->desired, s.app) &&
        !apps_has_workloads(s.desired, s.app))
        rc = err_set(err, ERR_CONFLICT, "%s has just been removed, so nothing was changed", s.app);
    json_object_clear(s.files);
    json_object_foreach(wanted->secrets, name, value)
    {
        if (!json_is_null(value) || json_object_get(json_object_get(base, "files"), name) != NULL)
            json_object_set(s.files, name, value);
    }
    json_object_foreach(wanted->values, name, value)
    {
        if (rc == ERR_NONE)
            rc = edit_files(&s, name, json_string_value(value), err);
    }
    desired_free(s.desired);
    return rc;
}

static int import_variables(const struct context *context, const struct settings *s,
                            struct err *err)
{
    json_t *present = apps_list_variables(s->before, s->desired, s->app);
    json_t *clear = regenerate_list_clear_variables(context, s->before, s->app);
    const struct config_import import = {s->app, present, clear, s->values, s->secrets};
    int rc = config_import_read(context, &import, err);

    json_decref(clear);
    json_decref(present);
    return rc;
}

static int change_settings(const struct context *context, struct settings *s, int argc, char **argv)
{
    struct file_change change = {.before = s->before,
                                 .files = s->files,
                                 .app = s->app,
                                 .is_setting = true,
                                 .edit = edit_settings,
                                 .editor = s};
    const struct variable_seal seal = {context, s->app, s->before, s->desired};
    bool seals_secrets = strcmp(argv[0], "set") == 0 && !option_given(context, "--plain");
    json_t *repository = NULL;
    struct text subject = {0};
    struct err err;
    int status = 0, rc = apps_get_repository(context, option_given(context, "--key"), INSTEAD,
                                             &repository, &err);

    text_put(&subject, "Configure %s: %s", s->app, argv[0]);
    if (rc == ERR_NONE && strcmp(argv[0], "import") == 0)
        rc = import_variables(context, s, &err);
    for (int i = 1; i < argc && rc == ERR_NONE; i++) {
        rc = change_setting(context, s, argv[0], argv[i], &err);
        text_put(&subject, " %s", argv[i]); /* now only its name */
    }
    if (rc == ERR_NONE && subject.failed)
        rc = err_set(&err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE && seals_secrets)
        rc = variable_seal_values(&seal, s->values, s->secrets, &err);
    if (rc == ERR_NONE)
        rc = edit_settings(s, s->before, &err);
    change.subject = subject.data;
    status = rc == ERR_NONE ? change_deploy(context, &change) : fail(&err);
    if (status == 0)
        first_push_print_note(s->desired, s->app);
    if (status == 0 && strcmp(argv[0], "import") == 0 && apps_has_workloads(s->desired, s->app))
        fprintf(stderr, VERDICT_PREFIX "to take this back: rollback %s --settings\n", s->app);
    if (rc == ERR_NONE && status == err_exit_status(ERR_DEGRADED))
        fprintf(stderr,
                VERDICT_PREFIX "the change stays in the settings, so the next push or setting of "
                               "%s has it too. To take it back: config %s set, or unset\n",
                s->app, s->app);
    text_free(&subject);
    json_decref(repository);
    return status;
}

static int cmd_config(const struct context *context, int argc, char **argv)
{
    bool adds = (argc >= 3 && strcmp(argv[1], "set") == 0) ||
                (argc == 3 && strcmp(argv[1], "seal") == 0) ||
                (argc == 2 && strcmp(argv[1], "import") == 0);
    bool removes = argc >= 3 && strcmp(argv[1], "unset") == 0;
    struct settings s = {0};
    struct err err;
    int status = 0;

    if (!(argc == 1 || adds || removes) || !name_valid(argv[0]))
        return usage("config", "needs an app, and then nothing, set NAME=VALUE..., unset NAME..., "
                               "seal NAME, or import");
    if (option_given(context, "--plain") && !text_equals(argv[1], "set"))
        return usage("config", "takes --plain only with set");
    s.app = argv[0];
    s.files = json_object();
    s.secrets = json_object();
    s.values = json_object();
    if (read_settings(context, &s, adds, &err) != ERR_NONE)
        status = fail(&err);
    else if (argc == 1 && context->json)
        print_variable_list(context, &s);
    else if (argc == 1)
        print_settings(&s);
    else
        status = change_settings(context, &s, argc - 1, argv + 1);
    desired_free(s.desired);
    json_decref(s.before);
    json_decref(s.files);
    json_decref(s.secrets);
    json_decref(s.values);
    return status;
}

static const struct command_option config_options[] = {
    {"--plain", .help = "with set: seal no value, even if it looks like a secret"},
    {"--no-wait", .help = "do not wait for the health check"},
    {"--key", "FILE", .help = "the key of an allowed signer, if commits must be signed"},
    {0},
};

const struct command config_command = {
    .name = "config",
    .arguments = "APP [set NAME=VALUE... | unset NAME... | seal NAME | import]",
    .summary = "show or change the variables and secrets of an app",
    .help = "Each change is a commit to spec.env of all workloads in apps/APP, and is rolled\n"
            "back if they fail with it; the next change or push tries it again. set encrypts\n"
            "a value that looks like a secret, such as DB_PASSWORD; any other is plain text in\n"
            "Git. seal reads a value from standard input and always encrypts it for the nodes.\n"
            "import does that for each variable of the .env file on standard input. All of\n"
            "this also works before the app's first push.\n\n"
            "From your PC: ssh covey@pi1.local config APP ...\n",
    .examples = "  agentctl config shop set LOG_LEVEL=debug\n"
                "  openssl rand -hex 32 | agentctl config shop seal SECRET_KEY\n"
                "  cat .env | agentctl config shop import\n"
                "  agentctl config shop -o json\n",
    .options = config_options,
    .run = cmd_config,
};
