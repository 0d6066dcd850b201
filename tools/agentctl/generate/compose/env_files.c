/* The files with variables: the project's .env, that of an included file, and env_file. */
#include <string.h>

#include "agent/desired/image/words.h"
#include "agent/desired/reference.h"
#include "tools/agentctl/generate/compose/inside.h"
#include "tools/agentctl/repository/files/env_file.h"

/* @asker names @path, or is NULL. */
static void parse(struct compose *c, const struct entry *asker, const char *path,
                  const struct env_file_project *project, json_t *values)
{
    const char *text = c->input->read(c->input->context, path);
    struct text warnings = {0};
    struct text *notes = values == c->pushed ? &c->output->env_file_notes : &c->output->notes;
    struct err err;

    if (text == NULL)
        compose_refuse(c, asker, "the push has no file %.200s of at most 1 MiB", path);
    else if (env_file_parse_in_project(path, text, project, values, &warnings, &err) != ERR_NONE)
        compose_refuse(c, NULL, "%s", err.text);
    if (warnings.size > 0 && (notes->size == 0 || strstr(notes->data, warnings.data) == NULL))
        text_put(notes, "%s", warnings.data);
    text_free(&warnings);
}

/* A new object with all that a file can name. @scope is that of an entry. */
static json_t *list_visible(const struct compose *c, const json_t *scope)
{
    json_t *visible = interpolate_list_all(c);

    (void)json_object_update_missing(visible, c->built_in);
    (void)json_object_update_missing(visible, (json_t *)scope);
    return visible;
}

/* ---- the project's ---- */

static bool is_sealed(const char *value)
{
    struct reference reference;

    return reference_next(value, 0, &reference, NULL) != 0;
}

/* The values of the file will be sealed, so none may have a reference of the config. */
void env_files_read_pushed(struct compose *c)
{
    const char *path = path_resolve(c, c->folder, ".env"), *name;
    json_t *visible, *named, *value;

    c->built_in = json_pack("{s:s}", "PWD", COMPOSE_PWD);
    if (path == NULL || !path_is_file(c->input, path) || !c->input->reads_env_file)
        return;
    visible = json_copy(c->built_in);
    named = json_object();
    json_object_foreach(c->input->variables, name, value)
    {
        if (!is_sealed(json_string_value(value)))
            (void)json_object_set(visible, name, value);
    }
    c->pushed = json_object();
    parse(c, NULL, path, &(struct env_file_project){visible, named, .is_raw = false}, c->pushed);
    json_decref(visible);
    json_decref(named);
}

static void add_to_scope(struct compose *c, const struct entry *item, const char *path,
                         json_t *values)
{
    json_t *visible = list_visible(c, item->scope);

    if (path != NULL && text_equals(path_below(path, c->folder), ".env"))
        path = ""; /* the app's config takes its place */
    if (path == NULL)
        compose_refuse(c, item, "its env_file is outside the app");
    else if (path[0] != '\0')
        parse(c, item, path, &(struct env_file_project){visible, c->used, .is_raw = false}, values);
    json_decref(visible);
}

const json_t *env_files_read_included(struct compose *c, const struct entry *item,
                                      const char *folder)
{
    const struct entry *named = entry_get(item, "env_file");
    bool is_list = named != NULL && named->kind == TREE_LIST;
    const char *usual = path_resolve(c, folder, ".env");
    json_t *values = json_object();

    c->lacks_memory |= json_array_append_new(c->scopes, values) != 0;
    if (c->lacks_memory)
        return NULL;
    if (named == NULL && usual != NULL && path_is_file(c->input, usual))
        add_to_scope(c, item, usual, values);
    for (const struct entry *file = is_list ? named->first : named; file != NULL;
         file = is_list ? file->next : NULL) {
        const char *written = entry_clear_text(c, file);

        if (written != NULL && strcmp(written, "/dev/null") != 0)
            add_to_scope(c, file, path_resolve(c, file->folder, written), values);
    }
    if (named == NULL && json_object_size(values) > 0 &&
        earlier_keeps(c, item, compose_format(c, "%s is not read", usual),
                      "To have it read, name it as the env_file of this entry"))
        (void)json_object_clear(values);
    (void)json_object_update(values, (json_t *)item->scope);
    return values;
}

/* ---- a service's ---- */

/* Covey 0.7 has kept an unknown $NAME, and has preferred the file's variables to the config's. */
static void keep_earlier_values(struct compose *c, const struct entry *item, const char *path,
                                json_t *earlier, json_t *values)
{
    const char *text = c->input->read(c->input->context, path), *name;
    json_t *before = interpolate_list_all(c), *after, *value;
    struct text warnings = {0};
    struct err err;

    (void)json_object_update_missing(before, earlier);
    after = json_copy(before);
    if (text != NULL && env_file_parse(path, text, after, &warnings, &err) == ERR_NONE) {
        json_object_foreach(after, name, value)
        {
            bool differs = value != json_object_get(before, name) &&
                           !json_equal(value, json_object_get(values, name));

            if (differs &&
                earlier_keeps(c, item, compose_format(c, "%s keeps its value of %.60s", path, name),
                              "Write the value that you want there in single quotes"))
                (void)json_object_set(values, name, value);
        }
    }
    text_free(&warnings);
    json_decref(before);
    json_decref(after);
}

static void take_file(struct compose *c, const struct entry *item, const char *path, bool is_raw,
                      json_t *own, json_t *values)
{
    json_t *visible = list_visible(c, NULL), *earlier = json_copy(values);

    (void)json_object_update_missing(visible, own);
    parse(c, item, path, &(struct env_file_project){visible, c->used, is_raw}, values);
    if (!is_raw && earlier_applies(c))
        keep_earlier_values(c, item, path, earlier, values);
    json_decref(visible);
    json_decref(earlier);
}

/* The app's config takes the place of .env, and of any such file that Git does not have. */
static void read_env_file(struct compose *c, const struct entry *item, json_t *own, json_t *values)
{
    const struct entry *required = entry_get(item, "required");
    const struct entry *named = item->kind == TREE_MAP ? entry_get(item, "path") : item;
    const char *written = entry_clear_text(c, named);
    const char *format = entry_clear_text(c, entry_get(item, "format"));
    const char *path = written != NULL ? path_resolve(c, item->folder, written) : NULL;
    bool is_own = path != NULL && text_equals(path_below(path, c->folder), ".env");
    bool is_pushed = path != NULL && path_is_file(c->input, path);
    bool is_raw = text_equals(format, "raw");
    json_t *all;

    if (named == NULL)
        compose_refuse(c, item, "an env_file needs a path");
    if (format != NULL && format[0] != '\0' && !is_raw)
        compose_refuse(c, entry_get(item, "format"), "expected raw");
    if (written == NULL)
        return;
    if (is_pushed && !is_own) {
        take_file(c, item, path, is_raw, own, values);
        return;
    }
    if (is_raw)
        (void)without_ask(c, item, "env_file.format",
                          compose_format(c,
                                         "the app's config takes the place of %.100s, so that "
                                         "cannot be read in the format raw",
                                         written),
                          "the service gets the values as the app's config has them");
    all = interpolate_list_all(c);
    (void)json_object_update(values, all);
    json_decref(all);
    if ((required == NULL || entry_is_true(required)) && !is_pushed)
        c->missing_env = path != NULL ? path : written;
    if (!is_own)
        compose_note(c, item,
                     "the push has no %.100s, so it gets all variables of the app's config",
                     written);
}

/* For the comparison of two items. */
static const char *name_file(struct compose *c, const struct entry *item)
{
    const struct entry *named = item->kind == TREE_MAP ? entry_get(item, "path") : item;

    return named != NULL && named->text != NULL ? path_resolve(c, item->folder, named->text) : NULL;
}

/* A file that is named twice counts at its first place. */
void env_files_read_service(struct compose *c, json_t *own, json_t *values)
{
    json_t *read = json_object();

    for (const struct entry *item = entry_first(entry_get(c->current->entry, "env_file"));
         item != NULL; item = item->next) {
        const char *path = name_file(c, item);

        if (path != NULL && json_object_get(read, path) != NULL)
            continue;
        (void)json_object_set_new_nocheck(read, path, json_true());
        read_env_file(c, item, own, values);
    }
    json_decref(read);
}

/* ---- the .env in a container and in a build ---- */

/* agentd changes the quotes of a sealed value, which only it knows (quoteSecrets). */
const char *env_files_write(struct compose *c)
{
    json_t *all = interpolate_list_all(c), *value;
    struct text lines = {0};
    const char *name, *text;

    (void)json_object_update(c->used, all);
    json_object_foreach(all, name, value)
    {
        text_put(&lines, "%s=", name);
        words_quote(json_string_value(value), &lines);
        text_put(&lines, "\n");
    }
    text = compose_format(c, "%s", lines.size > 0 ? lines.data : "\n");
    c->lacks_memory |= lines.failed;
    text_free(&lines);
    json_decref(all);
    return text;
}

static bool has_line(const char *text, const char *const *lines)
{
    char line[DESIRED_PATH_MAX];

    while (text != NULL && text_next_line(&text, line, sizeof line))
        if (text_list_has(lines, line))
            return true;
    return false;
}

void env_files_check_build(struct compose *c, const char *context, const char *dockerfile)
{
    static const char *const exclusions[] = {".env",  "/.env", "**/.env", ".env*",
                                             "*.env", ".*",    NULL};
    const char *path = path_resolve(c, c->folder, ".env");
    const char *ignore_file = path_resolve(c, context, ".dockerignore");
    const char *text = c->input->read(c->input->context, dockerfile);
    bool may_copy =
        text != NULL && (strcasestr(text, "COPY ") != NULL || strcasestr(text, "ADD ") != NULL);

    if (c->pushed == NULL || path_below(path, context) == NULL || !may_copy || ignore_file == NULL)
        return;
    if (!has_line(c->input->read(c->input->context, ignore_file), exclusions))
        c->builds_with_env = c->current->name;
}
