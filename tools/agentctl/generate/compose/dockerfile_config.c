/* What a Dockerfile says about the image that it builds. A push must know that before the build. */
#include <string.h>

#include "agent/supervisor/image/dockerfile/plan.h"
#include "tools/agentctl/generate/compose/inside.h"

/* A command such as "config" must still work for an app whose Dockerfile an older Covey took. */
static void report_faults(struct compose *c, const char *path, const struct dockerfile_plan *plan)
{
    bool is_judged = c->input->occasion == COMPOSE_PUSH || plan->result == NULL;

    for (const struct dockerfile_fault *f = plan->faults; f != NULL; f = f->next) {
        const struct entry place = {.file = path, .line = f->line != 0 ? f->line : 1};

        if (f->is_open_network)
            protections_refuse(c, &place, "a RUN with --network=none", f->text);
        else if (is_judged)
            compose_refuse(c, &place, "%s", f->text);
    }
}

static void put_words(const json_t *words, struct text *line)
{
    for (size_t i = 0; i < json_array_size(words); i++)
        text_put(line, " %s", json_string_value(json_array_get(words, i)));
}

static json_t *describe_result(const struct dockerfile_plan *plan)
{
    const struct dockerfile_stage *stage = plan->result;
    struct text command = {0};
    json_t *config;

    text_put(&command, " ");
    put_words(json_object_get(stage->config, "Entrypoint"), &command);
    put_words(json_object_get(stage->config, "Cmd"), &command);
    config = json_pack("{s:o, s:O, s:O, s:o, s:O*, s:O*}", "Base",
                       json_string_nocheck(stage->image), "Env", stage->variables, "Arguments",
                       plan->declared, "Command", json_string_nocheck(command.data), "ExposedPorts",
                       json_object_get(stage->config, "ExposedPorts"), "Healthcheck",
                       json_object_get(stage->config, "Healthcheck"));
    text_free(&command);
    return config;
}

/* A new list that has each name once. */
static json_t *list_bases(const struct dockerfile_plan *plan)
{
    json_t *names = json_array(), *seen = json_object();
    char whole[IMAGE_NAME_MAX];
    struct image_name name;

    for (const struct dockerfile_stage *s = plan->stages; s != NULL; s = s->next) {
        bool has_base = s->parent == NULL && strcmp(s->image, DOCKERFILE_SCRATCH) != 0 &&
                        image_name_parse(s->image, &name, NULL) == ERR_NONE;

        if (has_base && json_object_get(seen, image_name_format(&name, whole)) == NULL) {
            (void)json_object_set_new(seen, whole, json_true());
            (void)json_array_append_new(names, json_string(whole));
        }
    }
    json_decref(seen);
    return names;
}

json_t *dockerfile_list_bases(const struct compose *c, const char *path, const char *target,
                              const json_t *arguments)
{
    const struct dockerfile_input input = {c->input->read(c->input->context, path), target,
                                           .arguments = arguments};
    struct dockerfile_plan plan = {0};
    struct err err;
    bool is_read = input.text != NULL && dockerfile_plan(&input, &plan, &err) == ERR_NONE;
    json_t *names = is_read ? list_bases(&plan) : NULL;

    dockerfile_plan_free(&plan);
    return names;
}

json_t *dockerfile_read_config(struct compose *c, const char *path, const char *target,
                               const json_t *arguments)
{
    const struct dockerfile_input input = {c->input->read(c->input->context, path), target,
                                           .arguments = arguments};
    const struct entry place = {.file = path, .line = 1};
    struct dockerfile_plan plan;
    json_t *config = NULL;
    struct err err;

    if (input.text == NULL) {
        compose_refuse(c, &place, "it is not text, or is above 1 MiB. Save it as UTF-8");
        return NULL;
    }
    if (dockerfile_plan(&input, &plan, &err) == ERR_NONE) {
        report_faults(c, path, &plan);
        config = plan.result != NULL ? describe_result(&plan) : NULL;
        c->lacks_memory |= plan.result != NULL && config == NULL;
    } else {
        compose_refuse(c, &place, "%s", err.text);
    }
    dockerfile_plan_free(&plan);
    return config;
}

const json_t *dockerfile_describe_base(const struct compose *c, const json_t *config)
{
    const char *base = json_string_value(json_object_get(config, "Base"));
    const json_t *description;
    struct image_name name;
    struct err err;

    if (base == NULL || strcmp(base, DOCKERFILE_SCRATCH) == 0 ||
        image_name_parse(base, &name, &err) != ERR_NONE ||
        c->input->describe(c->input->context, &name, &description, &err) != ERR_NONE)
        return NULL;
    return json_object_get(description, "config");
}

void dockerfile_inherit_check(struct compose *c)
{
    struct service *s = c->current;
    const struct tree_node *deployed = compare_find_deployed(c, s);
    bool had_check = tree_get(tree_get(deployed, "readinessProbe"), "exec") != NULL;
    /* A command such as "config" must need no registry, and must not add a check that can fail. */
    bool is_due = protections_are_due(c) || deployed == NULL || had_check;
    json_t *check = NULL;

    if (is_due && s->config != NULL && json_object_get(s->config, "Healthcheck") == NULL)
        check = json_object_get(dockerfile_describe_base(c, s->config), "Healthcheck");
    if (check != NULL)
        c->lacks_memory |= json_object_set(s->config, "Healthcheck", check) != 0;
}
