#include "tools/agentctl/apps/manifest.h"

#include <string.h>

#include "proto/base/id.h"

#define HEAD "apiVersion: covey.dev/v1\nkind: "
#define SYSTEM_PATH "/usr/local/bin:/usr/bin:/bin"

int manifest_check_name(const char *name, struct err *err)
{
    if (name_valid(name) && strlen(name) <= APP_NAME_MAX && strcmp(name, "flock") != 0)
        return ERR_NONE;
    return err_set(err, ERR_INVALID,
                   "\"%.80s\" is not a valid name for an app: use at most %d of a-z, 0-9 and -, "
                   "but not flock",
                   name, APP_NAME_MAX);
}

static void put_lines(struct text *out, int indent, const char *lines)
{
    for (size_t length; lines != NULL && *lines != '\0'; lines += length + (lines[length] != 0)) {
        length = strcspn(lines, "\n");
        text_put(out, "%*s%.*s\n", indent, "", (int)length, lines);
    }
}

static void put_command(struct text *out, const char *command)
{
    text_put(out, "[bash, -c, ");
    manifest_put_string(out, command);
    text_put(out, "]");
}

static void put_environment(struct text *out, const struct recipe_plan *plan, const char *type)
{
    if (plan->scratch)
        return;
    text_put(out, "  env:\n    - {name: PATH, value: \"");
    for (const struct tree_node *folder = plan->path; folder != NULL; folder = folder->next)
        text_put(out, "${self:buildDir}/%s:", folder->text);
    text_put(out, SYSTEM_PATH "\"}\n");
    text_put(out, "    - {name: DYNO, value: %s.1} # tells an app for Heroku that it is deployed\n",
             type);
    for (const struct tree_node *pair = plan->env; pair != NULL; pair = pair->next) {
        int length = (int)strcspn(pair->text, "=");

        text_put(out, "    - {name: %.*s, value: \"%s\"}\n", length, pair->text,
                 pair->text + length + 1);
    }
}

static void put_process(struct text *out, const struct recipe_plan *plan, const char *type,
                        const char *command)
{
    text_put(out, "spec:\n  command: ");
    put_command(out, command);
    text_put(out, "\n  workingDir: ${self:buildDir} # read-only\n");
    put_environment(out, plan, type);
    if (plan->packages.size > 0)
        text_put(out, "  packages: [%s]\n", plan->packages.data);
}

static void put_service(struct text *out, const struct recipe_plan *plan)
{
    text_put(out, "  ports: [{name: http}] # it must listen on $PORT\n");
    if (plan->scratch) {
        text_put(out, "  readinessProbe: {httpGet: {path: /}}\n");
        return;
    }
    text_put(out,
             "  readinessProbe: {httpGet: {path: /, acceptClientErrors: true}, "
             "timeoutSeconds: 10}\n"
             "  updateStrategy: {order: StartFirst} # two versions share $HOME for a moment\n");
}

/* What only the first workload has: the data, the release step and the build. */
static void put_first(struct text *out, const struct recipe_plan *plan)
{
    if (plan->scratch)
        text_put(out, "  data: scratch\n  replicas: 2\n");
    else
        text_put(out, "  data: %s # what it writes to $HOME is kept. For backups, add backup: {}\n",
                 json_object_size(plan->workers) > (plan->web.size == 0) ? "keep" : "auto");
    if (plan->release.size > 0) {
        text_put(out, "  lifecycle:\n    preUpdate: {exec: {command: ");
        put_command(out, plan->release.data);
        text_put(out, "}}\n");
    }
    text_put(out, "  build:\n    source: src # each push of the app replaces this folder\n");
    if (plan->build_packages.size > 0)
        text_put(out, "    packages: [%s]\n", plan->build_packages.data);
    text_put(out, "    command:\n      - sh\n      - -ec\n      - |\n");
    put_lines(out, 8, plan->script.data);
    put_lines(out, 2, plan->spec);
    if (plan->toolchain != NULL)
        text_put(out, "  downloads:\n");
    put_lines(out, 4, plan->toolchain);
}

void manifest_write(const char *name, const struct recipe_plan *plan, struct text *out)
{
    bool has_first = plan->web.size > 0;
    const char *type;
    json_t *command;

    text_put(out,
             "# Written by Covey (%s). It follows the app's Procfile until you edit more than\n"
             "# env here; Covey never overwrites your edits. agentctl explain describes each "
             "field.\n" HEAD "Workload\nmetadata: {name: %s}\n",
             plan->language, name);
    if (has_first) {
        put_process(out, plan, "web", plan->web.data);
        put_service(out, plan);
        put_first(out, plan);
    }
    json_object_foreach(plan->workers, type, command)
    {
        if (has_first)
            text_put(out, "---\n" HEAD "Workload\nmetadata: {name: %s-%s}\n", name, type);
        put_process(out, plan, type, json_string_value(command));
        if (has_first)
            text_put(out, "  buildFrom: %s\n  dataFrom: %s\n", name, name);
        else
            put_first(out, plan);
        has_first = true;
    }
    if (plan->web.size > 0)
        text_put(out,
                 "---\n" HEAD "Route\nmetadata: {name: %s}\nspec:\n  hosts: [%s.local]\n"
                 "  service: {name: %s}\n  tls: {issuer: cluster}\n",
                 name, name, name);
}
