/* The options of agentctl image add, update and set. The web port belongs to the generated
 * manifest, and all others to the app's settings. */
#include <stdlib.h>
#include <string.h>

#include "agent/desired/image/fields.h"
#include "agent/desired/kinds.h"
#include "agent/desired/yaml/formats.h"
#include "tools/agentctl/apps/image/image.h"
#include "tools/agentctl/generate/recipes/manifest.h"
#include "tools/agentctl/generate/settings_file.h"

int image_apply_web_port(const struct context *context, struct image_release *release,
                         struct err *err)
{
    const char *value = option_value(context, "--port");
    struct image_port port;

    if (value == NULL)
        return ERR_NONE;
    release->web_port = 0;
    if (strcmp(value, "none") == 0)
        return ERR_NONE;
    if (strpbrk(value, ":/") != NULL || !image_port_parse(value, &port))
        return err_set(err, ERR_USAGE,
                       "--port takes the number on which the image serves HTTP, or none. To open "
                       "a port to the network, use --publish");
    release->web_port = port.number;
    return image_release_add_port(release, port, err);
}

/* ---- settings ---- */

struct editor {
    const struct image_settings *target;
    char path[DESIRED_PATH_MAX];
    struct text *file;
};

/* Sets the workload's @field, and frees @yaml. */
static int set_field(const struct editor *editor, const char *field, struct text *yaml,
                     struct err *err)
{
    const char *const keys[] = {"spec", "workloads", editor->target->app, field, NULL};
    int rc = yaml->failed ? err_set(err, ERR_USAGE, "the value for %s must be UTF-8", field)
                          : settings_file_set(editor->file, editor->path, keys, yaml->data, err);

    text_free(yaml);
    return rc;
}

static int set_word(const struct editor *editor, const char *field, const char *word,
                    struct err *err)
{
    struct text yaml = {0};

    text_put(&yaml, "%s", word);
    return set_field(editor, field, &yaml, err);
}

static void put_item(struct text *list, const char *item)
{
    text_put(list, "%s", list->size > 0 ? ", " : "[");
    manifest_put_string(list, item);
}

static int set_volumes(const struct context *context, const struct editor *editor, struct err *err)
{
    const struct desired_workload *w = editor->target->workload;
    const char *const *known = w != NULL ? w->spec->volumes : NULL;
    struct text list = {0};
    const char *path;

    for (size_t i = 0; known != NULL && known[i] != NULL; i++)
        put_item(&list, known[i]);
    for (size_t at = 0; (path = option_next(context, "--volume", &at)) != NULL;) {
        if (!schema_accepts(&format_volume, path)) {
            text_free(&list);
            return err_set(err, ERR_USAGE,
                           "--volume takes only %s, without a slash at its end. Covey keeps it "
                           "in the app's data folder",
                           format_volume.expected);
        }
        if (!text_list_has(known, path))
            put_item(&list, path);
    }
    text_put(&list, "]");
    return set_field(editor, "volumes", &list, err);
}

static int parse_port(const char *option, const char *value, struct image_port *port,
                      struct err *err)
{
    if (image_port_parse_published(value, port))
        return ERR_NONE;
    return err_set(err, ERR_USAGE,
                   "%s does not understand \"%.40s\"; expected 53, 53/udp or 2222:22", option,
                   value);
}

/* Whether one of the values of @option names the outer side of the port @text. */
static bool is_named_by(const struct context *context, const char *option, const char *text)
{
    struct image_port port, named;
    const char *value;

    for (size_t at = 0; (value = option_next(context, option, &at)) != NULL;)
        if (image_port_parse_published(text, &port) && image_port_parse_published(value, &named) &&
            named.published == port.published && named.udp == port.udp)
            return true;
    return false;
}

static int check_unpublished(const struct desired_workload *w, const char *value, struct err *err)
{
    struct image_port port;

    if (parse_port("--unpublish", value, &port, err) != ERR_NONE)
        return err->code;
    for (size_t i = 0; w != NULL && i < w->port_count; i++)
        if (w->ports[i].published == port.published && w->ports[i].udp == port.udp)
            return ERR_NONE;
    return err_set(err, ERR_USAGE, "the app has not published %s. See: image list", value);
}

static int set_published_ports(const struct context *context, const struct editor *editor,
                               struct err *err)
{
    const struct desired_workload *w = editor->target->workload;
    const char *const *known = w != NULL ? w->spec->published_ports : NULL, *value;
    struct text list = {0};
    struct image_port port;
    int rc = ERR_NONE;

    for (size_t at = 0; rc == ERR_NONE && (value = option_next(context, "--unpublish", &at));)
        rc = check_unpublished(w, value, err);
    for (; known != NULL && *known != NULL; known++)
        if (!is_named_by(context, "--unpublish", *known) &&
            !is_named_by(context, "--publish", *known))
            put_item(&list, *known);
    for (size_t at = 0; rc == ERR_NONE && (value = option_next(context, "--publish", &at));) {
        rc = parse_port("--publish", value, &port, err);
        put_item(&list, value);
    }
    text_put(&list, "%s", list.size > 0 ? "]" : "[]");
    if (rc == ERR_NONE)
        return set_field(editor, "publishedPorts", &list, err);
    text_free(&list);
    return rc;
}

static int set_arguments(const struct editor *editor, struct err *err)
{
    struct text list = {0};

    for (char *const *word = editor->target->arguments; *word != NULL; word++)
        put_item(&list, *word);
    text_put(&list, "%s", list.size > 0 ? "]" : "[]");
    return set_field(editor, "args", &list, err);
}

int image_read_variables(const struct context *context, json_t *variables, struct err *err)
{
    const char *assignment;
    int rc = ERR_NONE;

    for (size_t at = 0; rc == ERR_NONE && (assignment = option_next(context, "--env", &at));) {
        char *name = strdup(assignment), *value = name;

        (void)strsep(&value, "=");
        if (name != NULL && (value == NULL || !format_env_name.check(name)))
            rc = err_set(err, ERR_USAGE, "--env takes NAME=VALUE");
        else if (name == NULL ||
                 json_object_set_new(variables, name, json_string_nocheck(value)) != 0)
            rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
        free(name);
    }
    return rc;
}

static int set_user(const struct editor *editor, const char *user, struct err *err)
{
    struct text yaml = {0};

    if (!schema_accepts(&format_image_user, user))
        return err_set(err, ERR_USAGE, "--user takes %s", format_image_user.expected);
    manifest_put_string(&yaml, user);
    return set_field(editor, "imageUser", &yaml, err);
}

static int set_node(const struct editor *editor, const char *node, struct err *err)
{
    struct text yaml = {0};

    text_put(&yaml, "{covey.dev/node: ");
    manifest_put_string(&yaml, node);
    text_put(&yaml, "}");
    return set_field(editor, "nodeSelector", &yaml, err);
}

/* Replicas cannot share files, so none of their files counts as data. */
static int set_replicas(const struct context *context, const struct editor *editor,
                        const char *replicas, struct err *err)
{
    uint64_t count;
    int rc;

    if (!schema_number(replicas, &count) || count < 1 || count > DESIRED_REPLICAS_MAX)
        return err_set(err, ERR_USAGE, "--replicas takes a number from 1 to %d",
                       DESIRED_REPLICAS_MAX);
    if (count > 1 && option_given(context, "--volume"))
        return err_set(err, ERR_USAGE,
                       "--replicas is for an image that keeps no data, and --volume is for one "
                       "that does: leave one of them out");
    rc = set_word(editor, "replicas", replicas, err);
    return rc == ERR_NONE && count > 1 ? set_word(editor, "data", "scratch", err) : rc;
}

int image_apply_setting_options(const struct context *context, const struct image_settings *target,
                                struct text *file, struct err *err)
{
    struct editor editor = {target, .file = file};
    const char *name;
    json_t *value;
    int rc = ERR_NONE;

    settings_path(target->app, editor.path);
    json_object_foreach(target->variables, name, value)
    {
        if (rc == ERR_NONE)
            rc = settings_file_set_variable(file, editor.path, target->generated, name,
                                            json_string_value(value), err);
    }
    if (rc == ERR_NONE &&
        (option_given(context, "--publish") || option_given(context, "--unpublish")))
        rc = set_published_ports(context, &editor, err);
    if (rc == ERR_NONE && option_given(context, "--volume"))
        rc = set_volumes(context, &editor, err);
    if (rc == ERR_NONE && option_given(context, "--user"))
        rc = set_user(&editor, option_value(context, "--user"), err);
    if (rc == ERR_NONE && option_given(context, "--node"))
        rc = set_node(&editor, option_value(context, "--node"), err);
    if (rc == ERR_NONE && option_given(context, "--replicas"))
        rc = set_replicas(context, &editor, option_value(context, "--replicas"), err);
    if (rc == ERR_NONE && target->arguments != NULL)
        rc = set_arguments(&editor, err);
    return rc;
}

bool image_has_setting_option(const struct context *context)
{
    static const char *const others[] = {"--no-wait", "--key", "--all", NULL};
    const struct command_line *line = context->line;

    for (size_t i = 0; i < line->option_count; i++)
        if (!line->options[i].global && !text_list_has(others, line->options[i].option->name))
            return true;
    return false;
}
