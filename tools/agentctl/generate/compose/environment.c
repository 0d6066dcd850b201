/* A service's variables, and what the app's config must have for them. */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "agent/desired/reference.h"
#include "tools/agentctl/generate/compose/inside.h"
#include "tools/agentctl/generate/secret_value.h"
#include "tools/agentctl/repository/files/env_file.h"

#define WORD_VARIABLE "COVEY_WORD_"
#define SAFE_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_./:@,+-"

/* ---- one service ---- */

/* The file's own values win over those of the config, which then reach no service. */
static void note_used(struct compose *c, json_t *values)
{
    const char *name;
    json_t *value;

    json_object_foreach(values, name, value)
    {
        if (text_equals(interpolate_find(c, name), json_string_value(value)))
            (void)json_object_set_new(c->used, name, json_true());
    }
}

static void add_variable(struct compose *c, const char *name, const char *value)
{
    json_t *variable = json_pack("{s:s, s:s}", "name", name, "value", value);

    if (variable == NULL)
        compose_refuse(c, c->current->entry, "the value of %.60s is not UTF-8", name);
    else if (!format_image_variable.check(name))
        compose_refuse(c, c->current->entry, "\"%.60s\" cannot be the name of a variable", name);
    else if (strlen(value) >= DESIRED_ENV_VALUE_MAX)
        compose_refuse(c, c->current->entry, "the value of %s has more than %d bytes", name,
                       DESIRED_ENV_VALUE_MAX - 1);
    (void)json_array_append_new(compose_array(c->current->spec, "env"), variable);
}

/* Some makers' examples list hundreds of variables, nearly all without a value. */
static void drop_empty(struct compose *c, json_t *values)
{
    const char *name;
    json_t *value;
    void *next;

    json_object_foreach_safe(values, next, name, value)
    {
        if (json_string_length(value) == 0)
            (void)json_object_del(values, name);
    }
    compose_note(c, c->current->entry,
                 "it gets no empty variables, because the limit for all is %d", DESIRED_ENV_MAX);
}

const char *environment_read_value(struct compose *c, const struct entry *pair)
{
    const char *text = entry_text(c, pair), *converted;

    if (pair->kind == TREE_SCALAR && pair->text == NULL)
        return interpolate_pass_on(c, pair);
    if (text == NULL || !pair->is_plain)
        return text;
    converted = value_convert_plain(c, text);
    if (text_equals(converted, text) ||
        earlier_keeps(c, pair,
                      compose_format(c, "%.60s keeps its value as it is written", pair->key),
                      "Put the value that you want in quotes"))
        return text;
    if (strcasecmp(converted, text) != 0)
        compose_note(
            c, pair,
            "warning: YAML takes this for a number or a date, so the service gets %.40s, as "
            "with Docker. To keep it as it is written, put it in quotes",
            converted);
    return converted;
}

/* A name without any value removes what an env_file has said. */
static void remove_unset(struct compose *c, const json_t *own, json_t *values)
{
    for (const struct entry *pair = entry_first(entry_get(c->current->entry, "environment"));
         pair != NULL && pair->key != NULL; pair = pair->next) {
        bool is_removed =
            json_object_get(own, pair->key) == NULL && json_object_get(values, pair->key) != NULL;

        if (is_removed &&
            !earlier_keeps(c, pair,
                           compose_format(c, "%.60s has the value of the env_file", pair->key),
                           "Remove this line"))
            (void)json_object_del(values, pair->key);
    }
}

void environment_read(struct compose *c)
{
    const struct entry *service = c->current->entry;
    json_t *own = json_object(), *values = json_object(), *value;
    const char *name;

    for (const struct entry *pair = entry_first(entry_get(service, "environment"));
         pair != NULL && pair->key != NULL; pair = pair->next) {
        const char *text = environment_read_value(c, pair);

        if (text != NULL)
            (void)json_object_set_new(own, pair->key, json_string_nocheck(text));
    }
    env_files_read_service(c, own, values);
    remove_unset(c, own, values);
    (void)json_object_update(values, own);
    json_decref(own);
    if (entry_get(service, "env_file") != NULL)
        note_used(c, values);
    if (json_object_size(values) > DESIRED_ENV_MAX)
        drop_empty(c, values);
    json_object_foreach(values, name, value) add_variable(c, name, json_string_value(value));
    if (json_object_size(values) > DESIRED_ENV_MAX)
        compose_refuse(c, service, "it has %zu variables, and the limit is %d",
                       json_object_size(values), DESIRED_ENV_MAX);
    json_decref(values);
}

json_t *environment_make_word(struct compose *c, const char *word, bool is_split)
{
    struct reference reference;
    const char *name;

    if (reference_next(word, 0, &reference, NULL) == 0)
        return json_string(word);
    name = compose_format(c, WORD_VARIABLE "%zu",
                          json_array_size(json_object_get(c->current->spec, "env")));
    add_variable(c, name, word);
    return json_sprintf("%s%s)", is_split ? IMAGE_VARIABLE_WORDS : IMAGE_VARIABLE_WORD, name);
}

/* ---- the whole app ---- */

const char *environment_find_example(struct compose *c, const char *folder)
{
    static const char *const names[] = {".env.example", ".env.sample", ".env.template",
                                        ".env.dist",    "example.env", "sample.env",
                                        "env.example",  "env.sample",  NULL};

    for (const char *const *name = names; *name != NULL; name++) {
        const char *path = path_resolve(c, folder, *name);

        if (path != NULL && path_is_file(c->input, path))
            return path;
    }
    return NULL;
}

static json_t *read_example(const struct compose *c, const char *path)
{
    const char *text = path != NULL ? c->input->read(c->input->context, path) : NULL;
    json_t *values = json_object();
    struct text warnings = {0};
    struct err err;

    if (text != NULL)
        (void)env_file_parse(path, text, values, &warnings, &err);
    text_free(&warnings);
    return values;
}

static const char *join_names(struct compose *c, json_t *names, const char *separator,
                              const json_t *examples)
{
    struct text list = {0};
    const json_t *unused;
    const char *name, *joined;

    json_object_foreach(names, name, unused)
    {
        const char *value = json_string_value(json_object_get(examples, name));
        bool is_safe = value != NULL && strspn(value, SAFE_BYTES) == strlen(value);

        text_put(&list, "%s%s", list.size > 0 ? separator : "", name);
        if (examples != NULL)
            text_put(&list, "=%s", is_safe ? value : "VALUE");
    }
    joined = compose_format(c, "%s", list.size > 0 ? list.data : "");
    text_free(&list);
    return joined;
}

static bool has_any(json_t *names, const json_t *among)
{
    const json_t *unused;
    const char *name;

    json_object_foreach(names, name, unused)
    {
        if (json_object_get(among, name) != NULL)
            return true;
    }
    return false;
}

/* Whether config set would seal one of @names. It does not know the files of a refused push. */
static bool has_secret_name(json_t *names)
{
    const json_t *unused;
    const char *name;

    json_object_foreach(names, name, unused)
    {
        if (secret_value_is_plain(name, "VALUE"))
            return true;
    }
    return false;
}

/* A database that has started once with an empty password keeps it. So an app that plainly expects
 * a .env does not start without any variable. */
static void check_config(struct compose *c)
{
    const char *config = compose_format(c, "ssh covey@%s config %s", c->input->host, c->input->app);
    const char *example = environment_find_example(c, c->folder);
    json_t *examples = read_example(c, example);
    bool has_none = json_object_size(c->input->variables) + json_object_size(c->pushed) == 0;
    bool lacks_first_secret = c->input->previous == NULL && has_secret_name(c->unset);
    bool expects_some = c->missing_env != NULL || has_any(c->unset, examples) ||
                        c->lacks_required || lacks_first_secret;

    if (has_none && expects_some)
        compose_refuse(c, NULL,
                       "its variables come from the app's config, which is empty. Fill in "
                       "%s%s, keep that out of Git, and run: cat .env | %s import",
                       example != NULL ? compose_format(c, "a copy of %s as ", example) : "",
                       ".env", config);
    else if (json_object_size(c->unset) > 0 && json_object_size(c->needed_in_clear) == 0)
        compose_note(c, NULL,
                     "warning: these variables have no value, and count as empty: %s. To "
                     "set one, run: %s set NAME=VALUE, or seal NAME",
                     join_names(c, c->unset, ", ", NULL), config);
    if (json_object_size(c->needed_in_clear) > 0)
        compose_refuse(c, NULL,
                       "images, ports and paths need their variables set, and not sealed. "
                       "%s: %s set %s%s",
                       has_none && expects_some ? "After the import, run" : "Run", config,
                       has_secret_name(c->needed_in_clear) ? "--plain " : "",
                       join_names(c, c->needed_in_clear, " ", examples));
    json_decref(examples);
}

void environment_report(struct compose *c)
{
    struct compose_output *output = c->output;
    const char *name;
    json_t *value;

    check_config(c);
    json_object_foreach(c->pushed, name, value)
    {
        if (json_object_get(c->used, name) == NULL)
            continue;
        snprintf(output->env_file, sizeof output->env_file, "%s",
                 path_resolve(c, c->folder, ".env"));
        if (json_object_get(c->input->variables, name) == NULL &&
            json_object_get(output->clear, name) == NULL)
            (void)json_object_set(output->private, name, value);
    }
    if (output->env_file[0] != '\0' && c->builds_with_env != NULL)
        text_put(&output->env_file_notes,
                 "warning: unlike with Docker, the build of %s does not get %s. Pass what it needs "
                 "in build.args, or commit that under another name. If it needs nothing, add .env "
                 "to .dockerignore\n",
                 c->builds_with_env, output->env_file);
    if (json_object_get(c->used, COMPOSE_NAME_VARIABLE) != NULL &&
        interpolate_find(c, COMPOSE_NAME_VARIABLE) == NULL)
        (void)earlier_keeps(c, NULL, COMPOSE_NAME_VARIABLE " has no value",
                            "To give it one, set it in the app's config");
    json_object_foreach(c->input->variables, name, value)
    {
        if (json_object_get(c->used, name) == NULL)
            text_put(&output->unused, "%s%s", output->unused.size > 0 ? ", " : "", name);
    }
}
