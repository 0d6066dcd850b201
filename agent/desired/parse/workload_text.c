/* Texts of a workload that hold references: environment, arguments, files. */
#include <string.h>

#include "agent/desired/parse/build.h"
#include "agent/desired/reference.h"
#include "agent/desired/yaml/formats.h"

/* What ${var:NAME} stands for; NULL and a report where there is no such variable. */
static const char *variable(const struct object *object, const struct kind_workload *spec,
                            const char *path, const char *name)
{
    const struct desired_map *maps[] = {&spec->variables, &object->build->desired->spec->variables};
    const char *value = desired_map_get(maps[0], name);
    const char **names;
    const char *close = NULL;
    size_t n = 0;

    if (value == NULL)
        value = desired_map_get(maps[1], name);
    if (value != NULL)
        return value;
    names =
        arena_array(&object->build->scratch, maps[0]->count + maps[1]->count + 1, sizeof *names);
    for (size_t m = 0; names != NULL && m < 2; m++)
        for (size_t i = 0; i < maps[m]->count; i++)
            names[n++] = maps[m]->pairs[i].name;
    if (names != NULL)
        close = report_suggest(name, names);
    if (close != NULL)
        object_error(object, path, "there is no variable %s; did you mean %s?", name, close);
    else
        object_error(object, path,
                     "there is no variable %s: set it in spec.variables here or in cluster.yaml",
                     name);
    return NULL;
}

int workload_fill_variables(const struct object *object, const struct kind_workload *spec,
                            const char *path, const char *text, size_t max, const char **out)
{
    struct build *build = object->build;
    struct text filled = {0};
    struct reference r = {0};
    const char *value = "";
    size_t copied = 0;
    int rc = 0;

    *out = text;
    /* A reference that is written wrong is found by whoever reads them. */
    while (value != NULL && filled.size <= max && reference_next(text, r.end, &r, NULL) == 1) {
        if (r.kind != REFERENCE_VARIABLE || (value = variable(object, spec, path, r.key)) == NULL)
            continue;
        text_put(&filled, "%.*s%s", (int)(r.begin - copied), text + copied, value);
        copied = r.end;
    }
    if (value == NULL)
        rc = ERR_INVALID;
    else if (filled.failed)
        rc = report_no_memory(&build->report);
    else if (copied > 0 && filled.size + strlen(text + copied) > max)
        rc = object_error(object, path, "with variables expanded it has more than %zu bytes", max);
    else if (copied > 0)
        *out = build_text(build, build->arena, "%s%s", filled.data, text + copied);
    text_free(&filled);
    return rc;
}

static int note_reference(const struct object *object, const struct kind_workload *spec,
                          struct workload_item *item, const char *path, enum place place,
                          const struct reference *r)
{
    switch (r->kind) {
    case REFERENCE_SERVICE:
        return needs_add(object, &item->needs, path, "Workload", r->name, r->key, false);
    case REFERENCE_SECRET:
        if (place == PLACE_ARGS)
            return object_error(object, path,
                                "every user on the node can read arguments: put the secret in an "
                                "environment variable or a file");
        return needs_add(object, &item->needs, path, "SealedSecret", r->name, r->key, false);
    case REFERENCE_FILE:
        if (!workload_has_file(object, spec, r->key))
            return object_error(object, path, "the workload has no file \"%s\" in spec.files",
                                r->key);
        return 0;
    case REFERENCE_VARIABLE: /* those of the document are filled in: this one came by a value */
        return object_error(object, path,
                            "the variable %s is used in the value of another variable", r->key);
    default:
        return 0;
    }
}

/* Kubernetes fills in "$(NAME)" of a variable that the container has; here it stays as it is. */
static int check_kubernetes(const struct object *object, const struct kind_workload *spec,
                            const char *path, const char *text)
{
    const struct kind_env *env = spec->env.items;

    for (const char *at = strstr(text, "$("); at != NULL; at = strstr(at + 2, "$("))
        for (size_t i = 0; i < spec->env.count; i++) {
            size_t len = strlen(env[i].name);
            if (strncmp(at + 2, env[i].name, len) == 0 && at[2 + len] == ')')
                return note_add(object->build, false, object->file, object->root, path,
                                "%s: \"$(%s)\" is passed to the program unexpanded, unlike in "
                                "Kubernetes: use ${var:NAME} and spec.variables, or a shell",
                                path, env[i].name);
        }
    return 0;
}

int workload_text(const struct object *object, const struct kind_workload *spec,
                  struct workload_item *item, const char *path, enum place place, const char *text,
                  const char **out)
{
    size_t max = place == PLACE_FILE ? DESIRED_CONTENT_MAX : DESIRED_ENV_VALUE_MAX - 1;
    struct reference reference;
    struct err err;
    size_t from = 0;
    bool has_any;
    int found;
    int rc = workload_fill_variables(object, spec, path, text, max, out);

    if (rc == 0 && place != PLACE_FILE)
        rc = check_kubernetes(object, spec, path, *out);
    if (rc == 0 && place != PLACE_FILE)
        rc = workload_check_placeholders(object, spec, path, *out, &has_any);
    if (rc != 0)
        return rc;
    while ((found = reference_next(*out, from, &reference, &err)) == 1) {
        from = reference.end;
        item->workload.references = true;
        rc = note_reference(object, spec, item, path, place, &reference);
        if (rc != 0)
            return rc;
    }
    return found == 0 ? 0 : object_error(object, path, "%s", err.text);
}
