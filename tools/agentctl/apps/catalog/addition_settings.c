/* What the owner chooses for an entry goes into its settings.yaml, which no update changes. */
#include <stdio.h>
#include <string.h>

#include "tools/agentctl/apps/catalog/addition.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/change/removed_app.h"
#include "tools/agentctl/apps/change/variable_seal.h"
#include "tools/agentctl/generate/recipes/manifest.h"
#include "tools/agentctl/generate/settings_file.h"
#include "tools/agentctl/generate/yaml_text.h"
#include "tools/agentctl/repository/progress/verdict.h"

/* Of a value that is put into a quoted string, where these bytes mean only themselves. */
#define SAFE_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789@.:/_+-"

static const char *read_manifest(const struct addition *a, const char *app)
{
    char path[DESIRED_PATH_MAX];
    const char *text;

    generated_path(app, path);
    text = addition_read(a, path);
    return text != NULL ? text : "";
}

static int write_text(struct addition *a, const char *path, const struct text *text,
                      struct err *err)
{
    if (text->failed)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return addition_write(a, path, text->data, err);
}

int addition_set(struct addition *a, const char *app, const char *const *keys, const char *value,
                 struct err *err)
{
    char path[DESIRED_PATH_MAX];
    struct text file = {0};
    const char *old;
    int rc;

    settings_path(app, path);
    old = addition_read(a, path);
    text_put(&file, "%s", old != NULL ? old : "");
    rc = apps_prepare_settings(a->before, app, read_manifest(a, app), &file, err);
    if (rc == ERR_NONE)
        rc = settings_file_set(&file, path, keys, value, err);
    if (rc == ERR_NONE)
        rc = write_text(a, path, &file, err);
    text_free(&file);
    return rc;
}

static bool is_given(const struct addition *a, const struct tree_node *entry, const char *word)
{
    if (word[0] == '-')
        return addition_option(a, entry, word) != NULL;
    if (!text_equals(a->configured, entry->key))
        return false;
    return member_string(a->variables, word)[0] != '\0' ||
           text_equals(option_value(a->context, "--seal"), word);
}

static int check_required(const struct addition *a, const struct tree_node *entry, struct err *err)
{
    const struct tree_node *choice = patch_first(tree_get(entry, "requires"));

    for (; choice != NULL; choice = choice->next) {
        const struct tree_node *word = choice->first;
        char missing[128] = "";

        for (; word != NULL && !is_given(a, entry, word->text); word = word->next)
            text_join(missing, sizeof missing, " or ", "%s", word->text);
        if (word == NULL)
            return err_set(err, ERR_INVALID, "%s needs %s. %s", entry->key, missing,
                           tree_text(entry, "usage"));
    }
    return ERR_NONE;
}

/* Appends @form with the value of each $(NAME) in it. Those variables are then used up. */
static int fill_in(struct addition *a, const char *form, struct text *out, struct err *err)
{
    json_t *values = json_copy(a->variables);
    const char *mark;
    int rc = ERR_NONE;

    while (rc == ERR_NONE && (mark = strstr(form, "$(")) != NULL) {
        const char *start = mark + strlen("$("), *value;
        char name[NODE_NAME_MAX + 1];

        snprintf(name, sizeof name, "%.*s", (int)strcspn(start, ")"), start);
        value = member_string(values, name);
        if (value[0] == '\0' || value[strspn(value, SAFE_BYTES)] != '\0')
            rc = err_set(err, ERR_INVALID,
                         "expected %s=VALUE, with only letters, digits and @ . : / _ + -", name);
        text_put(out, "%.*s%s", (int)(mark - form), form, value);
        json_object_del(a->variables, name);
        form = start + strlen(name) + strlen(")");
    }
    text_put(out, "%s", form);
    json_decref(values);
    return rc;
}

static int write_first_settings(struct addition *a, const struct tree_node *entry, struct err *err)
{
    struct text form = {0}, file = {0};
    char path[DESIRED_PATH_MAX];
    int rc;

    settings_path(entry->key, path);
    settings_file_write(&form, entry->key, read_manifest(a, entry->key),
                        tree_get(entry, "settings"));
    rc = form.failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
                     : fill_in(a, form.data, &file, err);
    if (rc == ERR_NONE)
        rc = write_text(a, path, &file, err);
    text_free(&form);
    text_free(&file);
    return rc;
}

int addition_set_variable(struct addition *a, const char *app, const char *name, const char *value,
                          struct err *err)
{
    static const char *const keys[] = {"spec", "env", NULL};
    struct text list = {0};
    int rc;

    manifest_put_variable(&list, 0, name, value);
    rc = list.failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
                     : addition_set(a, app, keys, list.data, err);
    text_free(&list);
    return rc;
}

/* The secret is the one that agentctl config would make, so that command can replace it. */
static int seal_variable(struct addition *a, const char *app, const char *name, struct err *err)
{
    char secret[NODE_NAME_MAX + 1], path[DESIRED_PATH_MAX], reference[NODE_NAME_MAX + 32];
    json_t *values = option_given(a->context, "--dry-run") ? json_pack("{s:s}", "value", "unused")
                                                           : json_pack("{s:n}", "value");
    int rc;

    apps_name_secret(app, name, secret, path);
    snprintf(reference, sizeof reference, "${secret:%s/value}", secret);
    rc = addition_seal(a, app, secret, values, err);
    json_decref(values);
    return rc == ERR_NONE ? addition_set_variable(a, app, name, reference, err) : rc;
}

static int set_variables(struct addition *a, const char *app, struct err *err)
{
    const char *sealed = option_value(a->context, "--seal"), *name;
    const struct variable_seal seal = {a->context, app, a->before, a->desired};
    json_t *value;
    int rc = variable_seal_values(&seal, a->variables, a->files, err);

    json_object_foreach(a->variables, name, value)
    {
        if (rc == ERR_NONE)
            rc = addition_set_variable(a, app, name, json_string_value(value), err);
    }
    return rc == ERR_NONE && sealed != NULL ? seal_variable(a, app, sealed, err) : rc;
}

static int select_node(struct addition *a, const char *app, const char *node, struct err *err)
{
    const char *manifest = read_manifest(a, app);
    const struct tree_document *documents = NULL;
    char selector[NODE_NAME_MAX + 32];
    int rc =
        tree_parse(&a->catalog.patcher.arena, app, manifest, strlen(manifest), &documents, err);

    snprintf(selector, sizeof selector, "{covey.dev/node: \"%.63s\"}", node);
    for (; rc == ERR_NONE && documents != NULL; documents = documents->next) {
        const struct tree_node *root = documents->root;
        const char *const keys[] = {"spec", "workloads", settings_name_of(root), "nodeSelector",
                                    NULL};
        bool follows_another = tree_get(tree_get(root, "spec"), "dataFrom") != NULL;

        if (strcmp(settings_section(root), "workloads") == 0 && !follows_another)
            rc = addition_set(a, app, keys, selector, err);
    }
    return rc;
}

/* An app that has been added may have data, which does not follow a new nodeSelector. */
static int check_same_node(const struct addition *a, const char *app, const char *node,
                           struct err *err)
{
    for (size_t i = 0; i < a->desired->workload_count; i++) {
        const struct desired_workload *w = &a->desired->workloads[i];

        if (strcmp(w->app, app) == 0 && desired_selects(w, node, NULL) &&
            !desired_selects(w, "", NULL))
            return ERR_NONE;
    }
    return err_set(err, ERR_CONFLICT,
                   "%s has been added already, and --node does not move it. Set its nodeSelector "
                   "in apps/%s/settings.yaml, and run agentctl data move %s NODE",
                   app, app, app);
}

/* Adds @field to the spec of cluster.yaml. A value that the owner has written stays. */
static int set_cluster_field(struct addition *a, const struct tree_node *field, struct err *err)
{
    const char *old = addition_read(a, "cluster.yaml"), *at;
    const struct tree_document *documents = NULL;
    const struct tree_node *spec = NULL;
    struct text file = {0};
    int rc;

    if (old != NULL && tree_parse(&a->catalog.patcher.arena, "cluster.yaml", old, strlen(old),
                                  &documents, NULL) == ERR_NONE)
        spec = documents != NULL ? tree_get(documents->root, "spec") : NULL;
    if (strcmp(tree_text(spec, field->key), field->text) == 0)
        return ERR_NONE;
    if (spec == NULL || tree_get(spec, field->key) != NULL || !yaml_is_block_map(old, spec)) {
        text_put(&a->notes, "warning: cluster.yaml stays as it is. To use %s, write %s: %s there\n",
                 field->text, field->key, field->text);
        return ERR_NONE;
    }
    at = yaml_find_line(old, spec->key_line + 1);
    text_append(&file, old, (size_t)(at - old));
    yaml_put_entry(&file, yaml_indent_of(yaml_find_line(old, spec->first->key_line)), field->key,
                   field);
    text_put(&file, "%s", at);
    rc = write_text(a, "cluster.yaml", &file, err);
    text_free(&file);
    return rc;
}

/* It is said at once, because it may be the reason if the commit is refused. */
static int restore_protections(struct addition *a, const char *app, struct err *err)
{
    struct removed_app removed = {app, .since = "", .desired = a->desired};
    struct text file = {0}, lines = {0};
    char path[DESIRED_PATH_MAX];
    int rc = a->is_in_clone ? addition_read_removed(app, &removed.earlier, err)
                            : removed_app_fetch(a->context, app, &removed.earlier, err);

    settings_path(app, path);
    text_put(&file, "%s", addition_read(a, path));
    if (rc == ERR_NONE)
        rc = removed_app_restore(&removed, &file, err);
    if (rc == ERR_NONE)
        rc = removed_app_finish(&removed, read_manifest(a, app), &file, a->files, &lines, err);
    if (rc == ERR_NONE)
        rc = write_text(a, path, &file, err);
    if (rc == ERR_NONE)
        print_prefixed(VERDICT_PREFIX, lines.data);
    text_free(&lines);
    text_free(&file);
    json_decref(removed.earlier);
    return rc;
}

static int configure_new(struct addition *a, const struct tree_node *entry, const char *node,
                         struct err *err)
{
    const struct tree_node *field = patch_first(tree_get(entry, "cluster"));
    int rc = check_required(a, entry, err);

    if (rc == ERR_NONE)
        rc = write_first_settings(a, entry, err);
    if (rc == ERR_NONE)
        rc = restore_protections(a, entry->key, err);
    if (rc == ERR_NONE && node != NULL)
        rc = select_node(a, entry->key, node, err);
    for (; field != NULL && rc == ERR_NONE; field = field->next)
        rc = set_cluster_field(a, field, err);
    return rc;
}

int addition_configure(struct addition *a, const struct tree_node *entry, bool is_new,
                       struct err *err)
{
    const char *node = addition_option(a, entry, "--node"), *app = entry->key;
    int rc = ERR_NONE;

    if (is_new)
        rc = configure_new(a, entry, node, err);
    else if (node != NULL)
        rc = check_same_node(a, app, node, err);
    if (rc != ERR_NONE || !text_equals(a->configured, app))
        return rc;
    if (!is_new && tree_get(entry, "settings") != NULL && json_object_size(a->variables) > 0)
        return err_set(err, ERR_CONFLICT,
                       "%s has been added already, and has these values in apps/%s/settings.yaml. "
                       "Change them there, or repeat the command without them",
                       app, app);
    return set_variables(a, app, err);
}
