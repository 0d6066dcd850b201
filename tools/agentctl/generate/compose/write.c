/* The manifest of the services, or the reasons why there is none. */
#include <string.h>

#include "agent/desired/reference.h"
#include "agent/desired/settings/settings.h"
#include "tools/agentctl/generate/compose/inside.h"
#include "tools/agentctl/generate/image_config.h"
#include "tools/agentctl/generate/recipes/manifest.h"
#include "tools/agentctl/generate/yaml_json.h"

#define HEAD "apiVersion: covey.dev/v1\nkind: "

/* ---- references ---- */

static bool is_in_config(const struct compose *c, const char *reference, size_t length)
{
    const json_t *value;
    const char *name;

    json_object_foreach(c->input->variables, name, value)
    {
        if (memmem(json_string_value(value), json_string_length(value), reference, length) != NULL)
            return true;
    }
    return false;
}

/* Whoever can push must not be able to name another app's secret or service. */
/* NOLINTNEXTLINE(misc-no-recursion): a spec has a few levels */
static void check_references(struct compose *c, json_t *value)
{
    const char *text = json_string_value(value), *key;
    struct reference r = {0};
    json_t *child;
    size_t i;
    int found;

    json_object_foreach(value, key, child) check_references(c, child);
    json_array_foreach(value, i, child) check_references(c, child);
    while (text != NULL && (found = reference_next(text, r.end, &r, NULL)) != 0) {
        if (found == 1 && is_in_config(c, text + r.begin, r.end - r.begin))
            continue;
        compose_refuse(c, c->current->entry,
                       "Covey would take \"%.30s\" for a reference, and only the "
                       "app's config may have those",
                       text + r.begin);
        return;
    }
}

/* ---- the manifest ---- */

static void put_workload(const struct compose *c, const struct service *s, struct text *body)
{
    static const char *const first[] = {"image", "build", NULL};
    json_t *spec = json_object();

    for (const char *const *key = first; *key != NULL; key++)
        (void)json_object_set(spec, *key, json_object_get(s->spec, *key));
    (void)json_object_update_missing(spec, s->spec);
    text_put(body, HEAD "Workload\nmetadata: {name: %s}\nspec:\n", s->workload);
    yaml_put_members(body, 2, spec);
    if (s == c->main && c->input->choose_word_size != NULL)
        image_put_word_size(body, c->input->choose_word_size(c->input->context));
    if (s == c->main)
        image_put_data_fields(body, c->input->has_0_7);
    else
        text_put(body, "  dataFrom: %s # all services are copied, moved and restored together\n",
                 c->main->workload);
    json_decref(spec);
}

static void write_manifest(const struct compose *c, const char *way)
{
    const char *app = c->input->app;
    char settings[DESIRED_PATH_MAX];
    struct text body = {0};

    settings_path(app, settings);
    text_put(&body, MANIFEST_HEADER "%s).\n# Your settings belong in %s.\n", way, settings);
    text_put(&body, "%s", c->allowance.size > 0 ? c->allowance.data : "");
    earlier_put_comment(c, &body);
    put_workload(c, c->main, &body);
    for (const struct service *s = c->services; s < c->services + c->service_count; s++) {
        if (s == c->main)
            continue;
        text_put(&body, "---\n");
        put_workload(c, s, &body);
    }
    if (c->main->web_port != 0)
        image_put_route(&body, app, app, IMAGE_WEB_PORT);
    text_append(&body, c->routes.data, c->routes.size);
    if (body.failed || c->routes.failed)
        c->output->manifest.failed = true;
    else
        generated_write(body.data, &c->output->manifest);
    text_free(&body);
}

/* ---- messages ---- */

static void note_passed_over(struct compose *c)
{
    struct text keys = {0};
    const json_t *unused;
    const char *key;

    json_object_foreach(c->passed_over, key, unused)
        text_put(&keys, "%s%s", keys.size > 0 ? ", " : "", key);
    if (keys.size > 0)
        compose_note(c, NULL, "these have no effect here: %s", keys.data);
    text_free(&keys);
}

static int refuse(struct compose *c, struct err *err)
{
    struct text *notes = &c->output->notes;

    text_truncate(notes, 0);
    text_put(notes, "%s", c->faults.size > 0 ? c->faults.data : "");
    if (c->fault_count > COMPOSE_FAULTS_MAX)
        text_put(notes, "and %zu more\n", c->fault_count - COMPOSE_FAULTS_MAX);
    without_put_offer(c, notes);
    skip_put_offer(c, notes);
    return err_set(err, ERR_INVALID, "%.200s cannot run as it is: see the lines above",
                   c->file[0] != '\0' ? c->file : "the app");
}

int write_result(struct compose *c, const char *way, struct err *err)
{
    for (size_t i = 0; i < c->service_count; i++) {
        c->current = &c->services[i];
        check_references(c, c->current->spec);
    }
    c->current = NULL;
    if (c->fault_count == 0 && json_object_size(c->needed_in_clear) > 0)
        environment_report(c); /* a file's name has needed them */
    if (c->fault_count > 0 && !c->lacks_memory)
        return refuse(c, err);
    note_passed_over(c);
    if (!c->lacks_memory)
        write_manifest(c, way);
    if (c->lacks_memory || c->output->manifest.failed || c->output->notes.failed ||
        c->output->password_reason.failed)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return ERR_NONE;
}
