/* The processes of an app: the lines of its Procfile, and those that its settings add or replace.
 */
#include <ctype.h>
#include <string.h>

#include "agent/desired/settings/patch.h"
#include "proto/base/unicode.h"
#include "tools/agentctl/generate/recipes/recipe_inside.h"
#include "tools/agentctl/generate/yaml_text.h"

#define TYPE_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"

/* Sets @type to the word that @line begins with, as a workload's name has it. Returns its length.
 */
static size_t read_type(const char *line, char type[RECIPE_TYPE_MAX + 1])
{
    size_t length = strspn(line, TYPE_BYTES), i;

    for (i = 0; i < length && i < RECIPE_TYPE_MAX; i++)
        type[i] = (char)(line[i] == '_' ? '-' : tolower((unsigned char)line[i]));
    type[i] = '\0';
    return length;
}

/* piku's types, which a recipe reads or which Covey lacks, and Heroku's interactive one. */
static bool is_other_type(const char *type)
{
    static const char *const others[] = {"wsgi", "static", "php", "preflight", "console", NULL};

    return text_list_has(others, type) || strncmp(type, "cron", 4) == 0;
}

static bool has_type(const struct app *app, const char *type)
{
    if (strcmp(type, "web") == 0)
        return app->web.size > 0;
    if (strcmp(type, "release") == 0)
        return app->plan->release.size > 0;
    return json_object_get(app->plan->workers, type) != NULL;
}

static void warn_of_mistakes(struct app *app, const char *line, int number, const char *type)
{
    if (has_type(app, type))
        text_put(&app->plan->notes,
                 "warning: Procfile:%d: this line replaces an earlier %s line, which does not run. "
                 "Remove one, or %s\n",
                 number, type,
                 strcmp(type, "release") == 0 ? "join them with &&" : "give it another type");
    if (memmem(line, strcspn(line, "\n"), NO_BREAK_SPACE, strlen(NO_BREAK_SPACE)) != NULL)
        text_put(&app->plan->notes,
                 "warning: Procfile:%d: this line has a no-break space (U+00A0), which counts as "
                 "part of a word. Type its spaces again\n",
                 number);
}

static int add_process(struct app *app, const char *line, int number, struct err *err)
{
    struct recipe_plan *plan = app->plan;
    char type[RECIPE_TYPE_MAX + 1];
    size_t length = read_type(line, type);
    const char *colon = line + length + strspn(line + length, " \t");
    const char *command = *colon == ':' ? colon + 1 + strspn(colon + 1, " \t") : "";
    size_t size = strcspn(command, "\n");
    json_t *text = json_stringn(command, size);
    int rc = ERR_NONE;

    warn_of_mistakes(app, line, number, type);
    if (length == 0 || length > RECIPE_TYPE_MAX || size == 0 || text == NULL) {
        rc = err_set(err, ERR_INVALID,
                     "Procfile:%d: expected \"TYPE: COMMAND\" in UTF-8, such as \"web: ./server\"",
                     number);
    } else if (strcmp(type, "web") == 0 || strcmp(type, "release") == 0) {
        struct text *target = type[0] == 'w' ? &app->web : &plan->release;
        text_truncate(target, 0);
        text_append(target, command, size);
        app->names_processes |= target == &app->web;
    } else if (!is_other_type(type)) {
        json_object_set(plan->workers, type, text);
        /* A worker of the settings runs beside the web process that a rule finds. */
        app->names_processes |= tree_get(app->platform->processes, type) == NULL;
    } else if (strchr("ws", type[0]) == NULL && strcmp(type, "php") != 0) {
        text_put(&plan->notes, "warning: Procfile:%d: Covey does not run the type %s\n", number,
                 type);
    }
    json_decref(text);
    if (json_object_size(plan->workers) > RECIPE_PROCESSES_MAX)
        return err_set(err, ERR_LIMIT, "Procfile: more than %d processes", RECIPE_PROCESSES_MAX);
    return rc;
}

int recipe_read_processes(struct app *app, struct err *err)
{
    const char *line = json_string_value(json_object_get(app->files, PROCFILE));
    int rc = ERR_NONE;

    if (line != NULL)
        line += utf8_bom_length(line, strlen(line));
    /* It reads on after a bad line, so that a release step below it is not overlooked. */
    for (int number = 1;
         line != NULL && json_object_size(app->plan->workers) <= RECIPE_PROCESSES_MAX; number++) {
        int line_rc = ERR_NONE;

        line += strspn(line, " \t");
        if (strchr("#\n", *line) == NULL) /* nor the end */
            line_rc = add_process(app, line, number, rc == ERR_NONE ? err : NULL);
        rc = rc != ERR_NONE ? rc : line_rc;
        line = strchr(line, '\n');
        if (line != NULL)
            line++;
    }
    /* An app with only scheduled jobs needs a workload too, whose build and data they use. */
    if (patch_is_removal(tree_get(app->platform->processes, "web")) &&
        json_object_size(app->plan->workers) == 0)
        json_object_set_new(app->plan->workers, "idle", json_string("sleep infinity"));
    return rc;
}

/* ---- the settings ---- */

/* An app has one line of these types, so each replaces the others. */
static bool is_web_type(const char *type)
{
    static const char *const types[] = {"web", "wsgi", "static", "php", NULL};

    return text_list_has(types, type);
}

static bool is_replaced(const struct tree_node *setting, const char *type)
{
    for (; setting != NULL; setting = setting->next) {
        bool both_serve = is_web_type(setting->key) && is_web_type(type);

        if (!patch_is_empty(setting) && (both_serve || strcmp(setting->key, type) == 0))
            return true;
    }
    return false;
}

int recipe_merge_processes(struct app *app, struct err *err)
{
    const struct tree_node *setting = patch_first(app->platform->processes);
    const char *line = json_string_value(json_object_get(app->files, PROCFILE));
    struct text merged = {0};
    int rc = ERR_NONE;

    if (setting == NULL)
        return ERR_NONE;
    app->names_processes = !patch_is_empty(tree_get(app->platform->processes, "web"));
    for (; line != NULL && *line != '\0'; line = yaml_next_line(line)) {
        char type[RECIPE_TYPE_MAX + 1];

        read_type(line + strspn(line, " \t"), type);
        if (!is_replaced(setting, type))
            text_append(&merged, line, strcspn(line, "\n"));
        else if (!is_web_type(type) && strcmp(type, "release") != 0)
            app->names_processes = true;
        text_put(&merged, "\n"); /* the other lines keep their numbers */
    }
    for (; setting != NULL; setting = setting->next)
        if (!tree_is_null(setting))
            text_put(&merged, "%s: %s\n", setting->key, setting->text);
    text_put(&merged, "\n");
    if (merged.failed ||
        json_object_set_new(app->files, PROCFILE, json_string_nocheck(merged.data)) != 0)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    text_free(&merged);
    return rc;
}
