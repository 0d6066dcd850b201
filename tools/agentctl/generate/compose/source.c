/* Where a service's image comes from: its Dockerfile, another service's, or a registry. */
#include <string.h>

#include "tools/agentctl/generate/compose/inside.h"

#define SOURCES "src" /* the app's files, beside its manifest */

/* ---- build ---- */

/* An argument without a value takes the app's variable, if there is one. */
static json_t *read_arguments(struct compose *c, const struct entry *args, json_t *build)
{
    json_t *values = json_object();

    for (const struct entry *pair = entry_first(args); pair != NULL && pair->key != NULL;
         pair = pair->next) {
        const char *value = environment_read_value(c, pair);

        if (value == NULL)
            continue;
        (void)json_object_set_new(values, pair->key, json_string(value));
        (void)json_array_append_new(compose_array(build, "env"),
                                    json_pack("{s:s, s:s}", "name", pair->key, "value", value));
    }
    return values;
}

json_t *source_begin_build(struct compose *c, const char *context, const char *dockerfile)
{
    json_t *build = compose_object(c->current->spec, "build");

    (void)json_object_set_new(build, "source",
                              json_sprintf(SOURCES "%s%s", context[0] != '\0' ? "/" : "", context));
    (void)json_object_set_new(build, "dockerfile", json_string(path_below(dockerfile, context)));
    ignore_file_read(c, context, dockerfile, build);
    return build;
}

static void take_build(struct compose *c, const struct entry *entry, const char *context,
                       const char *dockerfile)
{
    const char *target = entry_clear_text(c, entry_get(entry, "target"));
    json_t *build = source_begin_build(c, context, dockerfile);
    json_t *arguments = read_arguments(c, entry_get(entry, "args"), build);

    if (target != NULL && target[0] == '\0')
        target = NULL;
    if (target != NULL)
        (void)json_object_set_new(build, "target", json_string(target));
    env_files_check_build(c, context, dockerfile);
    c->current->config = dockerfile_read_config(c, dockerfile, target, arguments);
    c->current->bases = dockerfile_list_bases(c, dockerfile, target, arguments);
    json_decref(arguments);
}

/* With Docker, the build copies a .env that is not in Git, and the program may read it. */
static void note_missing_env(struct compose *c, const char *context)
{
    const struct entry *service = c->current->entry;
    const char *example = environment_find_example(c, context);
    bool gets_variables =
        entry_get(service, "env_file") != NULL || entry_get(service, "environment") != NULL;

    if (example != NULL && !gets_variables &&
        !path_is_file(c->input, path_resolve(c, context, ".env")))
        compose_note(c, service,
                     "warning: it gets no variables. If it needs those of %.100s, add \"env_file: "
                     ".env\" to it, and run: cat .env | ssh covey@%s config %s import",
                     example, c->input->host, c->input->app);
}

static const char *find_dockerfile(struct compose *c, const struct entry *entry,
                                   const char *context)
{
    const char *written = entry_clear_text(c, entry_get(entry, "dockerfile"));
    const char *path = path_resolve(c, context, written != NULL ? written : "Dockerfile");

    return path != NULL ? path_find_file(c->input, path) : NULL;
}

void source_read_build(struct compose *c)
{
    const struct entry *entry = entry_get(c->current->entry, "build");
    const struct entry *image = entry_get(c->current->entry, "image");
    const struct entry *named = entry_get(entry, "context");
    const char *written = named != NULL ? entry_clear_text(c, named) : ".", *context, *dockerfile;

    if (entry == NULL || written == NULL)
        return;
    context = path_resolve(c, (named != NULL ? named : entry)->folder, written);
    dockerfile = context != NULL ? find_dockerfile(c, entry, context) : NULL;
    if (dockerfile != NULL && path_below(dockerfile, context) != NULL) {
        take_build(c, entry, context, dockerfile);
        note_missing_env(c, context);
        c->current->context = context;
        c->current->tag = image != NULL ? image->text : NULL;
    } else if (dockerfile != NULL) {
        compose_refuse(c, entry, "%.100s must be inside the build's context", dockerfile);
    } else if (image != NULL) {
        compose_note(c, entry, "the push has no such Dockerfile, so its image is pulled");
    } else if (entry_get(entry, "dockerfile_inline") == NULL) { /* keys.c refuses that */
        compose_refuse(c, entry, "the push has no Dockerfile in %.100s", written);
    }
}

/* ---- image ---- */

static bool describe(struct compose *c, const struct entry *entry, const char *image,
                     const json_t **description)
{
    struct image_name name;
    struct err err;

    if (image_name_parse(image, &name, &err) == ERR_NONE &&
        c->input->describe(c->input->context, &name, description, &err) == ERR_NONE)
        return true;
    compose_refuse(c, entry, "%s", err.text);
    return false;
}

static bool has_tag(const struct service *s, const char *image)
{
    const struct entry *tag = entry_first(entry_get(entry_get(s->entry, "build"), "tags"));

    while (tag != NULL && !text_equals(tag->text, image))
        tag = tag->next;
    return text_equals(s->tag, image) || (tag != NULL && s->context != NULL);
}

static const struct service *find_builder(const struct compose *c, const char *image)
{
    for (const struct service *s = c->services; s < c->services + c->service_count; s++)
        if (has_tag(s, image))
            return s;
    return NULL;
}

void source_read_image(struct compose *c)
{
    struct service *s = c->current;
    const struct entry *entry = entry_get(s->entry, "image");
    const struct service *builder;
    const json_t *description;
    const char *image;

    if (json_object_get(s->spec, "build") != NULL) {
        if (c->asks_registries)
            dockerfile_inherit_check(c);
        return;
    }
    if (entry == NULL && entry_get(s->entry, "build") == NULL)
        compose_refuse(c, s->entry, "a service needs an image or a build");
    image = entry_clear_text(c, entry);
    if (image == NULL)
        return;
    builder = find_builder(c, image);
    if (builder != NULL) { /* equal builds are made once */
        (void)json_object_set(s->spec, "build", json_object_get(builder->spec, "build"));
        s->config = json_incref(builder->config);
    } else if (c->asks_registries && describe(c, entry, image, &description)) {
        (void)json_object_set(s->spec, "image", json_object_get(description, "image"));
        s->config = json_incref(json_object_get(description, "config"));
    }
}
