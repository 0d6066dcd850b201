/* An app that has only a Dockerfile. It is one image, which gets all variables of the app's config,
 * as an app of agentctl image does. */
#include <stdlib.h>
#include <string.h>

#include "agent/desired/yaml/formats.h"
#include "tools/agentctl/generate/compose/inside.h"
#include "tools/agentctl/generate/image_config.h"

#define USUAL_PORT 8080 /* for $PORT, if nothing names one */

static const char *read_member(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));

    return text != NULL ? text : "";
}

/* A number after "--port" or a host, as in "gunicorn -b 0.0.0.0:5000". 0: there is none. */
static uint16_t find_in_command(const char *command)
{
    static const char *const marks[] = {"--port", "0.0.0.0:", "[::]:", " -p "};

    for (size_t i = 0; i < sizeof marks / sizeof marks[0]; i++) {
        const char *at = strstr(command, marks[i]);
        unsigned long number;

        if (at == NULL)
            continue;
        at += strlen(marks[i]);
        number = strtoul(at + strspn(at, "=\", "), NULL, 10);
        if (number > 0 && number <= UINT16_MAX)
            return (uint16_t)number;
    }
    return 0;
}

/* 0: it serves no pages. */
static uint16_t guess_port(struct compose *c, const json_t *config)
{
    uint16_t port = image_choose_web_port(config);
    struct image_port named;

    if (json_object_size(json_object_get(config, "ExposedPorts")) > 0)
        return port;
    port = find_in_command(read_member(config, "Command"));
    if (port == 0 && image_port_parse(read_member(json_object_get(config, "Env"), "PORT"), &named))
        port = named.number;
    if (port == 0)
        port = image_choose_web_port(dockerfile_describe_base(c, config)); /* as nginx has one */
    return port != 0 || c->input->is_worker ? port : USUAL_PORT;
}

static void choose_port(struct compose *c, struct service *s)
{
    if (compose_read_setting(c->input, "web") != NULL) {
        ports_choose_web(c);
    } else if ((s->web_port = guess_port(c, s->config)) != 0) {
        compose_note(c, NULL, "%s.local leads to its port %u. For another, or for none, run: %s",
                     c->input->app, (unsigned)s->web_port, compose_suggest(c, "source.web=PORT"));
    } else {
        compose_note(c, NULL, "it seems to serve no web pages. If it does, run: %s",
                     compose_suggest(c, "source.web=PORT"));
    }
    if (s->web_port != 0 && json_object_get(json_object_get(s->config, "Env"), "PORT") == NULL)
        (void)json_object_set_new(s->spec, "env",
                                  json_pack("[{s:s, s:o}]", "name", "PORT", "value",
                                            json_sprintf("%u", (unsigned)s->web_port)));
}

static void read_dockerfile(struct compose *c, struct service *s, const char *path)
{
    const char *folder = compose_read_setting(c->input, "folder"), *name;
    const char *context = path_resolve(c, "", folder != NULL ? folder : ".");
    const json_t *unused;
    json_t *build;

    if (!path_is_file(c->input, path) || context == NULL || path_below(path, context) == NULL) {
        compose_refuse(c, NULL, "the push has no %.200s with a FROM, in the app's folder", path);
        return;
    }
    s->config = dockerfile_read_config(c, path, NULL, NULL);
    if (s->config == NULL)
        return;
    build = source_begin_build(c, context, path);
    json_object_foreach(json_object_get(s->config, "Arguments"), name, unused)
    {
        if (format_env_name.check(name))
            (void)json_array_append_new(compose_array(build, "inheritEnv"), json_string(name));
    }
    s->bases = dockerfile_list_bases(c, path, NULL, c->input->variables);
    bases_pin(c);
    choose_port(c, s);
    dockerfile_inherit_check(c);
    process_read(c);
    process_read_health(c);
    page_probe_write(c);
}

int compose_plan_dockerfile(const struct compose_input *input, struct compose_output *output,
                            struct err *err)
{
    struct compose *c = malloc(sizeof *c);
    char path[DESIRED_PATH_MAX];
    int rc;

    *output = (struct compose_output){0};
    if (c == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    compose_begin(c, input, output);
    c->file = compose_find_dockerfile(input, path) ? path : "Dockerfile";
    c->current = &c->services[c->service_count++];
    *c->current = (struct service){input->app, input->app, .spec = json_object()};
    read_dockerfile(c, c->current, c->file);
    c->main = c->current;
    allowance_apply(c);
    rc = write_result(c, WAY_DOCKERFILE, err);
    compose_end(c);
    free(c);
    return rc;
}
