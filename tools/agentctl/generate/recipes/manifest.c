#include "tools/agentctl/generate/recipes/manifest.h"

#include <string.h>

#include "agent/desired/settings/remote_name.h"
#include "agent/desired/settings/settings.h"
#include "proto/base/id.h"
#include "tools/agentctl/generate/recipes/private_files.h"
#include "tools/agentctl/generate/yaml_text.h"

#define HEAD "apiVersion: covey.dev/v1\nkind: "
#define SYSTEM_PATH "/usr/local/bin:/usr/bin:/bin"
#define TEMPORARY_FILES ".covey-tmp" /* with this cache, the shim sets TMPDIR */
/* An app often has files in several languages, so all recipes share this list. */
#define CODE_PATTERNS                                                                              \
    "'*.py', '*.js', '*.mjs', '*.cjs', '*.jsx', '*.ts', '*.tsx', '*.php', '*.rb', '*.sh',\n"       \
    "        '*.html', '*.css', 'package.json', 'package-lock.json', node_modules, .next, .venv"

int manifest_check_reserved(const char *name, struct err *err)
{
    if (strcmp(name, REMOTE_NAME) != 0)
        return ERR_NONE;
    return err_set(err, ERR_INVALID,
                   "%s is no app, but the connection to the Git remote. To end that, use: "
                   "remote disconnect",
                   name);
}

int manifest_check_name(const char *name, struct err *err)
{
    if (name_valid(name) && strlen(name) <= APP_NAME_MAX && strcmp(name, "flock") != 0)
        return manifest_check_reserved(name, err);
    return err_set(err, ERR_INVALID,
                   "\"%.80s\" is not a valid name for an app: use at most %d of a-z, 0-9 and -, "
                   "but not flock",
                   name, APP_NAME_MAX);
}

static void put_lines(struct text *out, int indent, const char *lines)
{
    for (size_t length; lines != NULL && *lines != '\0'; lines += length + (lines[length] != 0)) {
        length = strcspn(lines, "\n");
        text_put(out, "%*s", indent, "");
        private_files_fill_in(out, lines, length);
        text_put(out, "\n");
    }
}

/* @app becomes the shell's $0, unless it is NULL. */
static void put_command(struct text *out, const struct recipe_plan *plan, const char *command,
                        const char *app)
{
    text_put(out, "[");
    for (const struct tree_node *word = plan->wrapper; word != NULL; word = word->next)
        text_put(out, "%s, ", word->text);
    text_put(out, "bash, -c, ");
    manifest_put_string(out, command);
    if (app != NULL)
        text_put(out, ", \"%s\"", app);
    text_put(out, "]");
}

/* What follows the plan's folder in a path. */
static const char *separate(const struct recipe_plan *plan)
{
    return plan->folder[0] != '\0' ? "/" : "";
}

static void put_environment(struct text *out, const struct recipe_plan *plan, const char *type)
{
    if (plan->scratch)
        return;
    text_put(out, "  env:\n    - {name: PATH, value: \"");
    for (const struct tree_node *folder = plan->path; folder != NULL; folder = folder->next)
        text_put(out, "${self:buildDir}/%s%s%s:", plan->folder, separate(plan), folder->text);
    text_put(out, SYSTEM_PATH "\"}\n");
    text_put(out, "    - {name: DYNO, value: %s.1} # tells an app for Heroku that it is deployed\n",
             type);
    for (const char *pair = plan->env.data; pair != NULL && *pair; pair = yaml_next_line(pair)) {
        int length = (int)strcspn(pair, "=");
        const char *value = pair + length + 1;

        text_put(out, "    - {name: %.*s, value: \"%.*s\"}\n", length, pair,
                 (int)strcspn(value, "\n"), value);
    }
}

static void put_writable(struct text *out, const struct recipe_plan *plan)
{
    text_put(out, "    writable: # what it writes beside its code is data\n"
                  "      caches: [");
    for (const struct tree_node *cache = plan->caches; cache != NULL; cache = cache->next) {
        bool is_path = strchr(cache->text, '/') != NULL;

        text_put(out, "'%s%s%s', ", is_path ? plan->folder : "", is_path ? separate(plan) : "",
                 cache->text);
    }
    text_put(out, "'" TEMPORARY_FILES "']\n      code: [" CODE_PATTERNS "]\n");
}

/* A new workload with the command of a removed one waits, because it may be that one renamed
 * (docs/design/data.md, rule 7). Unrelated apps share commands such as "npm start", so the command
 * of an app with data includes its name. */
static void put_process(struct text *out, const char *app, const struct recipe_plan *plan,
                        const char *type, const char *command)
{
    text_put(out, "spec:\n  command: ");
    put_command(out, plan, command, plan->scratch ? NULL : app);
    text_put(out, "\n  workingDir: ${self:buildDir}%s%s%s\n", plan->runs_in_folder ? "/" : "",
             plan->runs_in_folder ? plan->folder : "", plan->scratch ? " # read-only" : "");
    put_environment(out, plan, type);
    if (plan->packages.size > 0)
        text_put(out, "  packages: [%s]\n", plan->packages.data);
}

/* Of two ports, one must be named. */
static const char *name_port(const struct recipe_plan *plan)
{
    return plan->has_proxy ? ", port: http" : "";
}

static void put_service(struct text *out, const struct recipe_plan *plan)
{
    if (plan->has_proxy)
        text_put(out, "  ports: [{name: http}, {name: backend}] # of proxy.sh, and behind it\n");
    else
        text_put(out, "  ports: [{name: http}] # it must listen on $PORT\n");
    if (plan->scratch) {
        text_put(out, "  readinessProbe: {httpGet: {path: /}}\n");
        return;
    }
    text_put(out,
             "  readinessProbe: {httpGet: {path: /%s, acceptClientErrors: true}, "
             "timeoutSeconds: 10}\n",
             name_port(plan));
}

/* Equal builds would share one result, which the caches of another app could then have changed. So
 * the script names its app. A front end's script is an argument, which has a size limit of its own.
 */
static void put_script(struct text *out, const char *app, const struct recipe_plan *plan)
{
    text_put(out, "    command:\n      - sh\n      - -ec\n      - |\n");
    text_put(out, "        # the build of %s\n", app);
    if (plan->front_script.size > 0)
        put_lines(out, 8, "sh -ec \"$1\" # the front end");
    if (plan->folder[0] != '\0')
        text_put(out, "        cd ./%s\n", plan->folder);
    put_lines(out, 8, plan->script.data);
    if (plan->front_script.size > 0)
        text_put(out, "      - sh\n      - |\n");
    put_lines(out, 8, plan->front_script.data);
}

/* What only the first workload has: the data, the release step and the build. */
static void put_first(struct text *out, const char *app, const struct recipe_plan *plan)
{
    if (plan->scratch)
        text_put(out, "  data: scratch\n  replicas: 2\n");
    else
        text_put(out,
                 "  data: onceWritten # what it writes is kept\n"
                 "  backup: {beforeUpdate: true%s} # and copied to another Pi\n"
                 "  updateStrategy: {order: Recreate} # two versions never share $HOME\n",
                 plan->has_0_7 ? ", currentCopy: auto" : "");
    if (plan->release.size > 0) {
        text_put(out, "  lifecycle:\n    preUpdate: {exec: {command: ");
        put_command(out, plan, plan->release.data, NULL);
        text_put(out, "}}\n");
    }
    text_put(out, "  build:\n    source: src # each push of the app replaces this folder\n");
    if (!plan->scratch)
        put_writable(out, plan);
    if (plan->build_packages.size > 0)
        text_put(out, "    packages: [%s]\n", plan->build_packages.data);
    if (plan->inherited.size > 0) /* Only the build of a static site can read its settings. */
        text_put(out, "    inheritEnv: [%s]\n", plan->scratch ? "\"*\"" : plan->inherited.data);
    put_script(out, app, plan);
    put_lines(out, 2, plan->spec);
    put_lines(out, 4, plan->shared_files);
    if (plan->toolchain != NULL || plan->front_toolchain != NULL)
        text_put(out, "  downloads:\n");
    put_lines(out, 4, plan->toolchain);
    put_lines(out, 4, plan->front_toolchain);
}

static void put_documents(const char *name, const struct recipe_plan *plan, struct text *out)
{
    bool has_first = plan->web.size > 0;
    const char *type;
    json_t *command;

    text_put(out, HEAD "Workload\nmetadata: {name: %s}\n", name);
    if (has_first) {
        put_process(out, name, plan, "web", plan->web.data);
        put_service(out, plan);
        put_first(out, name, plan);
    }
    json_object_foreach(plan->workers, type, command)
    {
        if (has_first)
            text_put(out, "---\n" HEAD "Workload\nmetadata: {name: %s-%s}\n", name, type);
        put_process(out, name, plan, type, json_string_value(command));
        if (has_first)
            text_put(out, "  buildFrom: %s\n  dataFrom: %s\n", name, name);
        else
            put_first(out, name, plan);
        has_first = true;
    }
    if (plan->web.size > 0)
        text_put(out,
                 "---\n" HEAD "Route\nmetadata: {name: %s}\nspec:\n  hosts: [%s.local]\n"
                 "  service: {name: %s%s}\n  tls: {issuer: cluster}\n",
                 name, name, name, name_port(plan));
}

void manifest_write(const char *name, const struct recipe_plan *plan, struct text *out)
{
    char settings[DESIRED_PATH_MAX];
    struct text body = {0};

    settings_path(name, settings);
    text_put(&body,
             MANIFEST_HEADER "%s).\n"
                             "# Your settings belong in %s.\n",
             plan->language, settings);
    put_documents(name, plan, &body);
    if (body.failed)
        out->failed = true;
    else
        generated_write(body.data, out);
    text_free(&body);
}
