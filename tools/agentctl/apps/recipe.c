#include "tools/agentctl/apps/recipe.h"

#include <ctype.h>
#include <regex.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/text.h"
#include "proto/base/unicode.h"
#include "tools/agentctl/apps/embedded.h"

#define GROUPS 10
#define MINORS 100000 /* a version is major * MINORS + minor */
#define PROCFILE "Procfile"
#define TYPE_MAX 20
#define TYPE_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"

struct app {
    const json_t *files;
    const struct recipe_platform *platform;
    struct recipe_plan *plan;
    struct text web; /* of the Procfile */
};

static const struct tree_node *first_of(const struct tree_node *map, const char *key)
{
    const struct tree_node *list = tree_get(map, key);

    return list != NULL ? list->first : NULL;
}

static const char *text_of(const struct tree_node *map, const char *key)
{
    const struct tree_node *node = tree_get(map, key);

    return node != NULL ? node->text : NULL;
}

static const struct tree_node *load_recipe(struct arena *arena, int index, struct err *err)
{
    const struct language_file *file = &language_files[index];
    const struct tree_document *document = NULL;

    return tree_parse(arena, file->name, file->text, strlen(file->text), &document, err) == ERR_NONE
               ? document->root
               : NULL;
}

/* Adds the "files" of the rule or list of rules @node to the keys of @paths. */
static void collect_files(const struct tree_node *rule, json_t *paths)
{
    for (; rule != NULL; rule = rule->next)
        for (const struct tree_node *file = first_of(rule, "files"); file; file = file->next)
            json_object_set_new(paths, file->text, json_null());
}

json_t *recipe_list_files(void)
{
    json_t *paths = json_pack("{s:n}", PROCFILE);
    struct arena arena = {0};

    for (int i = 0; i < language_file_count; i++) {
        const struct tree_node *recipe = load_recipe(&arena, i, NULL);

        collect_files(first_of(recipe, "detect"), paths);
        collect_files(first_of(recipe, "unless"), paths);
        collect_files(first_of(recipe, "version"), paths);
        collect_files(first_of(recipe, "web"), paths);
        for (const struct tree_node *step = first_of(recipe, "build"); step; step = step->next)
            collect_files(step->first, paths);
    }
    arena_free(&arena);
    return paths;
}

/* ---- rules ---- */

static void expand_value(const char *value, const char *path, const char *content,
                         const regmatch_t *groups, struct text *out)
{
    const char *slash = strrchr(path, '/'), *name = slash != NULL ? slash + 1 : path;

    for (const char *at = value; at != NULL && *at != '\0'; at++) {
        if (at[0] != '\\' || at[1] == '\0' || strchr("123456789fd", at[1]) == NULL) {
            text_append(out, at, 1);
        } else if (*++at == 'f') {
            text_append(out, name, strcspn(name, "."));
        } else if (*at == 'd') {
            text_append(out, slash != NULL ? path : ".",
                        slash != NULL ? (size_t)(slash - path) : 1);
        } else if (groups[*at - '0'].rm_so < groups[*at - '0'].rm_eo) {
            const regmatch_t *group = &groups[*at - '0'];
            text_append(out, content + group->rm_so, (size_t)(group->rm_eo - group->rm_so));
        }
    }
}

static bool match_pattern(const char *pattern, const char *content, regmatch_t *groups)
{
    regex_t compiled;
    bool found;

    if (regcomp(&compiled, pattern, REG_EXTENDED | REG_NEWLINE) != 0)
        return false;
    found = regexec(&compiled, content, GROUPS, groups, 0) == 0;
    regfree(&compiled);
    return found;
}

/* If @rule matches, appends its value to @out. */
static bool match_rule(const struct app *app, const struct tree_node *rule, struct text *out)
{
    const char *when = text_of(rule, "when"), *pattern = text_of(rule, "pattern");
    const struct tree_node *file = first_of(rule, "files");
    regmatch_t groups[GROUPS] = {0};
    const char *content = "";

    if (when != NULL && (strcmp(when, "pinned") == 0) != (app->plan->toolchain != NULL))
        return false;
    for (; file != NULL; file = file->next) {
        content = json_string_value(json_object_get(app->files, file->text));
        if (content != NULL && (pattern == NULL || match_pattern(pattern, content, groups)))
            break;
        if (file->next == NULL)
            return false;
    }
    expand_value(text_of(rule, "value"), file != NULL ? file->text : "", content, groups, out);
    return true;
}

static const struct tree_node *match_first(const struct app *app, const struct tree_node *rule,
                                           struct text *out)
{
    while (rule != NULL && !match_rule(app, rule, out))
        rule = rule->next;
    return rule;
}

static void add_words(struct text *list, const char *words)
{
    if (words != NULL)
        text_put(list, "%s%s", list->size > 0 ? ", " : "", words);
}

static void end_line(struct text *text)
{
    if (text->size > 0 && text->data[text->size - 1] != '\n')
        text_put(text, "\n");
}

static void add_packages(struct recipe_plan *plan, const struct tree_node *rule)
{
    add_words(&plan->packages, text_of(rule, "packages"));
    add_words(&plan->build_packages, text_of(rule, "buildPackages"));
}

/* ---- the toolchain ---- */

/* The first number in @text, with its minor part. 0: there is none. */
static int64_t parse_version(const char *text)
{
    char *end;
    unsigned long major = strtoul(text + strcspn(text, "0123456789"), &end, 10);
    unsigned long minor = *end == '.' ? strtoul(end + 1, NULL, 10) : 0;

    return major < MINORS && minor < MINORS ? (int64_t)major * MINORS + (int64_t)minor : 0;
}

static bool has_architectures(const struct app *app, const char *toolchain)
{
    for (size_t i = 0; i < json_array_size(app->platform->architectures); i++) {
        char key[64];

        snprintf(key, sizeof key,
                 " %s:", json_string_value(json_array_get(app->platform->architectures, i)));
        if (strstr(toolchain, key) == NULL)
            return false;
    }
    return true;
}

/* Lower is better: the version itself, then Debian's if it is newer, then the next newer one, and
 * then the next older one. */
static int64_t rank_version(int64_t version, int64_t asked, bool is_debians)
{
    if (version < asked)
        return 2 * (int64_t)MINORS * MINORS - version;
    return version == asked ? 0 : is_debians ? 1 : 1 + version - asked;
}

static void choose_toolchain(struct app *app, const struct tree_node *recipe)
{
    const char *name = tree_text(recipe, "toolchain");
    const char *debian = tree_text(recipe, app->platform->debian >= 13 ? "debian13" : "debian12");
    struct recipe_plan *plan = app->plan;
    int64_t asked = 0, chosen = parse_version(debian);

    for (const struct tree_node *rule = first_of(recipe, "version"); rule; rule = rule->next) {
        struct text value = {0};

        if (match_rule(app, rule, &value) && value.size > 0 && parse_version(value.data) > asked)
            asked = parse_version(value.data);
        text_free(&value);
    }
    for (int i = 0; i < toolchain_file_count && asked > 0; i++) {
        const struct toolchain_file *file = &toolchain_files[i];
        int64_t version = parse_version(file->text); /* its first line names it */

        if (strncmp(file->name, name, strlen(name)) == 0 && has_architectures(app, file->text) &&
            rank_version(version, asked, false) <
                rank_version(chosen, asked, plan->toolchain == NULL)) {
            plan->toolchain = file->text;
            chosen = version;
        }
    }
    if (asked > 0)
        text_put(&plan->notes, "%sit asks for %s %d.%d, and gets %s %d.%d%s\n",
                 chosen < asked ? "warning: " : "", plan->language, (int)(asked / MINORS),
                 (int)(asked % MINORS), plan->toolchain != NULL ? "the pinned" : "Debian's",
                 (int)(chosen / MINORS), (int)(chosen % MINORS),
                 chosen < asked ? ", the newest that Covey knows for these Pis. For another, "
                                  "change spec.downloads in its manifest"
                                : "");
}

/* ---- the processes ---- */

/* piku's types, which a recipe reads or which Covey lacks, and Heroku's interactive one. */
static bool is_other_type(const char *type)
{
    static const char *const others[] = {"wsgi", "static", "php", "preflight", "console", NULL};

    return text_list_has(others, type) || strncmp(type, "cron", 4) == 0;
}

static int add_process(struct app *app, const char *line, int number, struct err *err)
{
    struct recipe_plan *plan = app->plan;
    size_t length = strspn(line, TYPE_BYTES);
    const char *colon = line + length + strspn(line + length, " \t");
    const char *command = *colon == ':' ? colon + 1 + strspn(colon + 1, " \t") : "";
    size_t size = strcspn(command, "\n");
    char type[TYPE_MAX + 1] = "";
    json_t *text = json_stringn(command, size);
    int rc = ERR_NONE;

    for (size_t i = 0; i < length && i < TYPE_MAX; i++)
        type[i] = (char)(line[i] == '_' ? '-' : tolower((unsigned char)line[i]));
    if (length == 0 || length > TYPE_MAX || size == 0 || text == NULL) {
        rc = err_set(err, ERR_INVALID,
                     "Procfile:%d: expected \"TYPE: COMMAND\" in UTF-8, such as \"web: ./server\"",
                     number);
    } else if (strcmp(type, "web") == 0 || strcmp(type, "release") == 0) {
        struct text *target = type[0] == 'w' ? &app->web : &plan->release;
        text_truncate(target, 0);
        text_append(target, command, size);
    } else if (!is_other_type(type)) {
        json_object_set(plan->workers, type, text);
    } else if (strchr("ws", type[0]) == NULL && strcmp(type, "php") != 0) {
        text_put(&plan->notes, "warning: Procfile:%d: Covey does not run the type %s\n", number,
                 type);
    }
    json_decref(text);
    if (json_object_size(plan->workers) > RECIPE_PROCESSES_MAX)
        return err_set(err, ERR_LIMIT, "Procfile: more than %d processes", RECIPE_PROCESSES_MAX);
    return rc;
}

static int read_procfile(struct app *app, struct err *err)
{
    const char *line = json_string_value(json_object_get(app->files, PROCFILE));
    int rc = ERR_NONE;

    if (line != NULL)
        line += utf8_bom_length(line, strlen(line));
    for (int number = 1; line != NULL && rc == ERR_NONE; number++) {
        line += strspn(line, " \t");
        if (strchr("#\n", *line) == NULL) /* nor the end */
            rc = add_process(app, line, number, err);
        line = strchr(line, '\n');
        line += line != NULL;
    }
    return rc;
}

/* Sets the web command, if there is one, and returns the rule that gave it, or NULL. */
static const struct tree_node *choose_web(struct app *app, const struct tree_node *recipe)
{
    bool has_process = app->web.size > 0 || json_object_size(app->plan->workers) > 0;

    for (const struct tree_node *rule = first_of(recipe, "web"); rule != NULL; rule = rule->next)
        if ((!has_process || strcmp(first_of(rule, "files")->text, PROCFILE) == 0) &&
            match_rule(app, rule, &app->plan->web))
            return rule;
    if (app->web.size > 0)
        text_put(&app->plan->web, "%s", app->web.data);
    return NULL;
}

/* False, with the plan unchanged: the recipe cannot tell what to run. */
static bool follow_recipe(struct app *app, const struct tree_node *recipe)
{
    struct recipe_plan *plan = app->plan;
    const struct tree_node *web = choose_web(app, recipe);
    const char *programs = text_of(recipe, "programs");
    bool is_known = plan->web.size > 0 || json_object_size(plan->workers) > 0;

    if (!is_known && programs == NULL)
        return false;
    plan->language = tree_text(recipe, "name");
    plan->path = first_of(recipe, "path");
    plan->env = first_of(recipe, "env");
    plan->scratch = text_of(web, "scratch") != NULL && json_object_size(plan->workers) == 0;
    plan->spec = text_of(web, "spec") != NULL ? text_of(recipe, tree_text(web, "spec")) : NULL;
    if (text_of(recipe, "toolchain") != NULL)
        choose_toolchain(app, recipe);
    if (!is_known)
        text_put(&plan->script, "touch \"$TMPDIR/start\"\n");
    for (const struct tree_node *step = first_of(recipe, "build"); step; step = step->next) {
        add_packages(plan, match_first(app, step->first, &plan->script));
        end_line(&plan->script);
    }
    add_packages(plan, web);
    if (text_of(web, "note") != NULL)
        text_put(&plan->notes, "%s\n", tree_text(web, "note"));
    if (text_of(web, "build") != NULL)
        text_put(&plan->script, "%s\n", tree_text(web, "build"));
    if (plan->script.size == 0)
        text_put(&plan->script, "true # there is nothing to compile\n");
    if (!is_known) {
        text_put(&plan->script,
                 "set -- $(%s)\n[ $# = 1 ] || { echo \"cannot tell what to run: the build made $# "
                 "programs ($*). Add a Procfile with the line web: COMMAND\"; exit 1; }\n"
                 "ln -s \"$1\" .web\n",
                 programs);
        text_put(&plan->web, "./.web");
    }
    return true;
}

static void list_files(struct text *out, const char *before, const struct tree_node *rules)
{
    json_t *paths = json_object(), *unused;
    const char *path;

    collect_files(rules, paths);
    json_object_foreach(paths, path, unused)
    {
        text_put(out, "%s%s", before, path);
        before = ", ";
    }
    json_decref(paths);
}

static int choose_recipe(struct app *app, struct text *sought, struct err *err)
{
    for (int i = 0; i < language_file_count; i++) {
        const struct tree_node *recipe = load_recipe(&app->plan->arena, i, err);
        bool is_detected = match_first(app, first_of(recipe, "detect"), sought) != NULL &&
                           match_first(app, first_of(recipe, "unless"), sought) == NULL;

        if (recipe == NULL)
            return ERR_NOMEM;
        if (text_of(recipe, "unsupported") != NULL && is_detected)
            return err_set(err, ERR_INVALID, "there is no recipe for %s",
                           tree_text(recipe, "name"));
        if (text_of(recipe, "unsupported") != NULL)
            continue;
        if (is_detected && follow_recipe(app, recipe))
            return ERR_NONE;
        text_put(sought, "  %s: ", tree_text(recipe, "name"));
        if (is_detected)
            list_files(sought, "found, but no command in ", first_of(recipe, "web"));
        else
            list_files(sought, "", first_of(recipe, "detect"));
        text_put(sought, "%s\n", is_detected && !tree_get(recipe, "web") ? "no process in it" : "");
    }
    text_put(&app->plan->notes, "It looked for:\n%s", sought->failed ? "" : sought->data);
    return err_set(err, ERR_INVALID,
                   "Covey cannot tell what to run. Commit a file named Procfile with a line such "
                   "as \"web: ./server --port $PORT\"");
}

int recipe_plan(const json_t *files, const struct recipe_platform *platform,
                struct recipe_plan *plan, struct err *err)
{
    struct app app = {.files = files, .platform = platform, .plan = plan};
    struct text sought = {0};
    int rc;

    *plan = (struct recipe_plan){.workers = json_object()};
    rc = read_procfile(&app, err);
    if (rc == ERR_NONE)
        rc = choose_recipe(&app, &sought, err);
    if (plan->workers == NULL || app.web.failed || plan->script.failed || plan->web.failed ||
        plan->release.failed || plan->packages.failed || plan->build_packages.failed)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    text_free(&sought);
    text_free(&app.web);
    return rc;
}

void recipe_plan_free(struct recipe_plan *plan)
{
    struct text *const texts[] = {&plan->script, &plan->packages, &plan->build_packages,
                                  &plan->web,    &plan->release,  &plan->notes};

    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        text_free(texts[i]);
    json_decref(plan->workers);
    arena_free(&plan->arena);
}
