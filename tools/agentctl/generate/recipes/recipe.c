#include "tools/agentctl/generate/recipes/recipe.h"

#include <string.h>

#include "tools/agentctl/generate/recipes/recipe_inside.h"

#define ONLY_PROGRAM "./.web" /* a link to the only program that the build has made */

static const struct tree_node *load_recipe(struct arena *arena, const struct embedded_file *file,
                                           struct err *err)
{
    const struct tree_document *document = NULL;

    return tree_parse(arena, file->name, file->text, strlen(file->text), &document, err) == ERR_NONE
               ? document->root
               : NULL;
}

/* Adds the "files" of all rules in and after @node to @paths: either the globs or the others. */
/* NOLINTNEXTLINE(misc-no-recursion): TREE_DEPTH_MAX bounds it */
static void collect_files(const struct tree_node *node, bool globs, json_t *paths)
{
    for (; node != NULL; node = node->next) {
        for (const struct tree_node *file = rule_first(node, "files"); file; file = file->next) {
            bool is_read = rule_text(node, "pattern") != NULL ||
                           json_is_true(json_object_get(paths, file->text));

            if ((strchr(file->text, '*') != NULL) == globs)
                json_object_set_new(paths, file->text, globs ? json_boolean(is_read) : json_null());
        }
        collect_files(node->first, globs, paths);
    }
}

static json_t *collect_all_files(bool globs)
{
    json_t *paths = json_object();
    struct arena arena = {0};

    for (int i = 0; i < language_file_count; i++)
        collect_files(load_recipe(&arena, &language_files[i], NULL), globs, paths);
    collect_files(load_recipe(&arena, language_common_files, NULL), globs, paths);
    arena_free(&arena);
    return paths;
}

json_t *recipe_list_files(void)
{
    return collect_all_files(false);
}

json_t *recipe_list_globs(void)
{
    return collect_all_files(true);
}

/* ---- the effects of rules ---- */

static bool has_word(const char *list, const char *word, size_t length)
{
    for (size_t size; list != NULL && *list != '\0'; list += size + strspn(list + size, ", ")) {
        size = strcspn(list, ", ");
        if (size == length && strncmp(list, word, length) == 0)
            return true;
    }
    return false;
}

void recipe_add_words(struct text *list, const char *words)
{
    for (size_t length; words != NULL && *words != '\0';
         words += length + strspn(words + length, ", ")) {
        length = strcspn(words, ", ");
        if (!has_word(list->data, words, length))
            text_put(list, "%s%.*s", list->size > 0 ? ", " : "", (int)length, words);
    }
}

static void add_lines(struct text *text, const char *value, const struct match *match)
{
    rule_expand(value, match, text);
    if (text->size > 0 && text->data[text->size - 1] != '\n')
        text_put(text, "\n");
}

/* agent-build sets that variable if it has brought the dependencies of an earlier build. */
static void add_installation(struct text *script, const char *lines, const struct match *match)
{
    bool is_one_line = lines != NULL && strchr(lines, '\n') == NULL;

    if (lines == NULL)
        return;
    text_put(script, "%s",
             is_one_line ? "[ \"$BUILD_REUSED\" ] || " : "if [ -z \"$BUILD_REUSED\" ]; then\n");
    add_lines(script, lines, match);
    if (!is_one_line)
        text_put(script, "fi\n");
}

static void add_variables(struct recipe_plan *plan, const struct tree_node *map)
{
    for (const struct tree_node *pair = rule_first(map, "env"); pair != NULL; pair = pair->next)
        text_put(&plan->env, "%s\n", pair->text);
    recipe_add_words(&plan->inherited, tree_text(map, "inheritEnv"));
}

/* Where only some Pis have 32 bits, the owner can keep the app off them. */
static int require_64_bits(struct app *app, const char *reason, struct err *err)
{
    size_t count = rule_count_32_bit_nodes(app->platform);

    if (count == 0)
        return ERR_NONE;
    if (count == json_array_size(app->platform->architectures))
        return err_set(err, ERR_INVALID,
                       "these Pis have a 32-bit OS, and %s. It runs on the 64-bit Raspberry Pi OS "
                       "(docs/reference/languages.md)",
                       reason);
    text_put(&app->plan->notes,
             "warning: the build fails on a Pi with a 32-bit OS, because %s. A nodeSelector in the "
             "app's settings keeps it off such a Pi (docs/reference/languages.md)\n",
             reason);
    return ERR_NONE;
}

/* Carries out all of @rule, which may be NULL, but its value. */
static int apply_rule(struct app *app, const struct tree_node *rule, const struct match *match,
                      struct err *err)
{
    const struct tree_node *spec = rule_find_named(app, tree_text(rule, "spec"));
    const char *refusal = rule_text(rule, "refuse");
    struct recipe_plan *plan = app->plan;
    struct text reason = {0};
    int rc = ERR_NONE;

    recipe_add_words(&plan->packages, tree_text(rule, "packages"));
    recipe_add_words(&plan->build_packages, tree_text(rule, "buildPackages"));
    add_variables(plan, rule);
    add_installation(&plan->script, rule_text(rule, "install"), match);
    add_lines(&plan->script, rule_text(rule, "build"), match);
    add_lines(&plan->notes, rule_text(rule, "note"), match);
    if (spec != NULL) {
        plan->spec = spec->text;
        plan->shared_files = rule_text(app->common, "apache-files");
    }
    if (rule_text(rule, "proxy") != NULL)
        plan->has_proxy = true;
    if (rule_text(rule, "scratch") != NULL)
        plan->scratch = json_object_size(plan->workers) == 0;
    rule_expand(refusal != NULL ? refusal : rule_text(rule, "needs64"), match, &reason);
    if (reason.failed)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    else if (refusal != NULL)
        rc = err_set(err, ERR_INVALID, "%s", reason.data);
    else if (reason.size > 0)
        rc = require_64_bits(app, reason.data, err);
    text_free(&reason);
    return rc;
}

int recipe_apply_matching(struct app *app, const struct tree_node *rule, struct err *err)
{
    struct match match;
    int rc = ERR_NONE;

    for (; rule != NULL && rc == ERR_NONE; rule = rule->next)
        if (rule_matches(app, rule, &match))
            rc = apply_rule(app, rule, &match, err);
    return rc;
}

/* ---- the recipe ---- */

/* The rule that gives the web command, or NULL. */
static const struct tree_node *choose_web(const struct app *app, struct match *match)
{
    for (const struct tree_node *rule = rule_first(app->recipe, "web"); rule; rule = rule->next)
        if (rule_matches(app, rule, match) &&
            (!app->names_processes || strcmp(match->path, PROCFILE) == 0))
            return rule;
    return NULL;
}

static int follow_web(struct app *app, const struct tree_node *rule, const struct match *match,
                      struct err *err)
{
    bool is_worker = rule_text(rule, "worker") != NULL;
    int rc = ERR_NONE;

    if (rule == NULL && app->web.size > 0)
        text_put(&app->plan->web, "%s", app->web.data);
    for (; rule != NULL && rc == ERR_NONE; rule = rule_find_named(app, tree_text(rule, "then"))) {
        rule_expand(rule_text(rule, "value"), match, &app->plan->web);
        rc = apply_rule(app, rule, match, err);
    }
    if (rc != ERR_NONE || !is_worker)
        return rc;
    if (json_object_size(app->plan->workers) == 0 &&
        json_object_set_new(app->plan->workers, "worker", json_string(app->plan->web.data)) != 0)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    text_truncate(&app->plan->web, 0);
    return ERR_NONE;
}

static int follow_steps(struct app *app, struct err *err)
{
    const struct tree_node *step = rule_first(app->recipe, "build");
    int rc = ERR_NONE;

    for (; step != NULL && rc == ERR_NONE; step = step->next) {
        struct match match;
        const struct tree_node *rule = rule_match_first(app, step->first, &match);

        add_lines(&app->plan->script, rule_text(rule, "value"), &match);
        rc = apply_rule(app, rule, &match, err);
    }
    return rc;
}

static void link_only_program(struct recipe_plan *plan, const char *programs)
{
    text_put(&plan->script,
             "set -- $(%s)\n[ $# = 1 ] || { echo \"cannot tell what to run: the build made $# "
             "programs ($*)\"; exit 1; }\nln -s \"$1\" .web\n",
             programs);
}

/* ERR_NOTFOUND, without a message and with the plan unchanged: it cannot tell what to run. */
static int follow_recipe(struct app *app, struct err *err)
{
    const struct tree_node *recipe = app->recipe;
    struct recipe_plan *plan = app->plan;
    struct match match;
    const struct tree_node *web = choose_web(app, &match);
    const char *programs = rule_text(recipe, "programs");
    bool is_known = web != NULL || app->web.size > 0 || json_object_size(plan->workers) > 0;
    const char *procfile = json_string_value(json_object_get(app->files, PROCFILE));
    bool runs_only_program = programs != NULL && web == NULL && !app->names_processes;
    bool names_only_program =
        programs != NULL && procfile != NULL && strstr(procfile, ONLY_PROGRAM) != NULL;
    bool needs_only_program = runs_only_program || names_only_program;
    /* When a setting replaces the web process, a job or "run" may still name that program. */
    bool keeps_only_program = programs != NULL && tree_get(app->platform->processes, "web") != NULL;
    int rc;

    if (!is_known && !runs_only_program)
        return ERR_NOTFOUND;
    plan->language = tree_text(recipe, "name");
    plan->path = rule_first(recipe, "path");
    plan->caches = rule_first(recipe, "caches");
    plan->wrapper = rule_first(recipe, "wrapper");
    add_variables(plan, recipe);
    if (rule_text(recipe, "toolchain") != NULL)
        recipe_choose_toolchain(app);
    if (needs_only_program || keeps_only_program)
        text_put(&plan->script, "touch \"$TMPDIR/start\"\n");
    rc = follow_steps(app, err);
    if (rc == ERR_NONE)
        rc = follow_web(app, web, &match, err);
    if (rc == ERR_NONE)
        rc = recipe_apply_matching(app, rule_first(recipe, "rules"), err);
    if (rc == ERR_NONE)
        rc = recipe_apply_matching(app, rule_first(app->common, "rules"), err);
    if (plan->script.size == 0)
        text_put(&plan->script, "true # there is nothing to compile\n");
    if (needs_only_program)
        link_only_program(plan, programs);
    else if (keeps_only_program)
        text_put(&plan->script, "set -- $(%s)\n[ $# != 1 ] || ln -s \"$1\" .web\n", programs);
    if (runs_only_program)
        text_put(&plan->web, ONLY_PROGRAM);
    return rc;
}

static void list_files(struct text *out, const char *before, const struct tree_node *rule)
{
    struct text paths = {0};

    for (; rule != NULL; rule = rule->next)
        for (const struct tree_node *file = rule_first(rule, "files"); file; file = file->next)
            recipe_add_words(&paths, file->text);
    if (paths.size > 0)
        text_put(out, "%s%s", before, paths.data);
    text_free(&paths);
}

static int choose_recipe(struct app *app, struct text *sought, struct err *err)
{
    bool has_language = false;
    int rc;

    for (int i = 0; i < language_file_count; i++) {
        const struct tree_node *recipe = load_recipe(&app->plan->arena, &language_files[i], err);
        struct match match;
        bool is_detected;

        if (recipe == NULL)
            return ERR_NOMEM;
        app->recipe = recipe;
        is_detected = rule_match_first(app, rule_first(recipe, "detect"), &match) != NULL &&
                      rule_match_first(app, rule_first(recipe, "unless"), &match) == NULL;
        if (rule_text(recipe, "unsupported") != NULL && is_detected)
            return err_set(err, ERR_INVALID, "there is no recipe for %s",
                           tree_text(recipe, "name"));
        if (rule_text(recipe, "unsupported") != NULL)
            continue;
        rc = is_detected ? follow_recipe(app, err) : ERR_NOTFOUND;
        if (rc != ERR_NOTFOUND)
            return rc;
        if (has_language && !is_detected)
            continue;
        if (!has_language && is_detected) /* the other languages are of no interest then */
            text_truncate(sought, 0);
        has_language = is_detected;
        text_put(sought, "  %s: ", tree_text(recipe, "name"));
        if (is_detected)
            list_files(sought, "found, but no command in ", rule_first(recipe, "web"));
        else
            list_files(sought, "", rule_first(recipe, "detect"));
        text_put(sought, "%s\n", is_detected && !tree_get(recipe, "web") ? "no process in it" : "");
    }
    app->plan->is_unclear = true;
    rc = recipe_apply_matching(app, rule_first(app->common, "unclear"), err);
    if (rc != ERR_NONE)
        return rc;
    if (!has_language)
        text_put(sought, "  Containers: compose.yaml, docker-compose.yml, Dockerfile\n");
    text_put(&app->plan->notes, "It looked for:\n%s", sought->failed ? "" : sought->data);
    return err_set(err, ERR_INVALID,
                   "Covey cannot tell what to run. Commit a Procfile with the line \"web: "
                   "COMMAND\", or name the command as above and push again");
}

static int prepare_app(struct app *app, struct err *err)
{
    int rc;

    if (app->files == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    app->common = load_recipe(&app->plan->arena, language_common_files, err);
    rc = app->common != NULL ? recipe_decode_files(app, err) : ERR_NOMEM;
    return rc == ERR_NONE ? recipe_merge_processes(app, err) : rc;
}

static bool lacks_memory(const struct recipe_plan *plan)
{
    return plan->workers == NULL || plan->script.failed || plan->web.failed ||
           plan->release.failed || plan->packages.failed || plan->build_packages.failed ||
           plan->env.failed || plan->inherited.failed || plan->front_script.failed;
}

int recipe_plan_folder(json_t *files, const struct recipe_platform *platform, bool is_front_end,
                       struct recipe_plan *plan, struct err *err)
{
    struct app app = {.files = json_copy(files),
                      .is_front_end = is_front_end,
                      .platform = platform,
                      .plan = plan};
    struct text sought = {0};
    int rc;

    *plan = (struct recipe_plan){.has_0_7 = platform->has_0_7, .workers = json_object()};
    rc = prepare_app(&app, err);
    if (rc == ERR_NONE)
        rc = recipe_read_processes(&app, err);
    if (rc == ERR_NONE)
        rc = recipe_apply_matching(&app, rule_first(app.common, "mistakes"), err);
    if (rc == ERR_NONE)
        rc = choose_recipe(&app, &sought, err);
    if (app.web.failed || lacks_memory(plan))
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    text_free(&sought);
    text_free(&app.web);
    json_decref(app.files);
    return rc;
}

/* The rule "proxy" has what comes before the web command. A server with a configuration of its own
 * listens where it should. */
static int add_proxy(struct app *app, struct err *err)
{
    const struct tree_node *rule;
    const struct match none = {.glob = "", .path = "", .text = ""};
    struct recipe_plan *plan = app->plan;
    struct text command = {0};

    plan->has_proxy = plan->has_proxy && plan->web.size > 0 && plan->spec == NULL;
    if (!plan->has_proxy)
        return ERR_NONE;
    app->common = load_recipe(&plan->arena, language_common_files, err); /* .spec borrows from it */
    rule = tree_get(app->common, "proxy");
    if (rule == NULL)
        return ERR_NOMEM;
    text_put(&command, "%s %s", tree_text(rule, "value"), plan->web.data);
    text_free(&plan->web);
    plan->web = command;
    return apply_rule(app, rule, &none, err);
}

static int plan_app(const json_t *files, const struct recipe_platform *platform,
                    const struct recipe_plan *layout, struct recipe_plan *plan, struct err *err)
{
    struct recipe_plan search = {0}; /* outlasts a replaced @plan */
    struct app top = {.originals = (json_t *)files, .platform = platform, .plan = &search};
    int rc = recipe_plan_folder(top.originals, platform, false, plan, err);

    if (rc == ERR_NOMEM)
        return rc;
    top.files = json_copy(top.originals);
    if (prepare_app(&top, NULL) == ERR_NONE)
        rc = recipe_plan_parts(&top, layout, rc, plan, err);
    top.plan = plan;
    if (rc == ERR_NONE)
        rc = add_proxy(&top, err);
    else if (rc == ERR_INVALID)
        (void)recipe_apply_matching(&top, rule_first(top.common, "refused"), NULL);
    if (rc == ERR_NOMEM || lacks_memory(plan))
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    json_decref(top.files);
    recipe_plan_free(&search);
    return rc;
}

int recipe_plan(const json_t *files, const struct recipe_platform *platform,
                struct recipe_plan *plan, struct err *err)
{
    struct recipe_platform plain = *platform;
    struct recipe_plan layout = {0};
    bool has_layout;
    int rc;

    /* With a command from the settings, every folder would look like the app's program. */
    plain.processes = NULL;
    has_layout = platform->processes != NULL &&
                 plan_app(files, &plain, NULL, &layout, NULL) == ERR_NONE && layout.runs_in_folder;
    rc = plan_app(files, platform, has_layout ? &layout : NULL, plan, err);
    recipe_plan_free(&layout);
    return rc;
}

void recipe_explain_failure(json_t *logs, struct text *notes)
{
    const struct recipe_platform platform = {0};
    struct recipe_plan plan = {0};
    struct app app = {.files = logs, .platform = &platform, .plan = &plan};
    const struct tree_node *step = NULL;
    struct match match;

    app.common = load_recipe(&plan.arena, language_failure_files, NULL);
    if (rule_match_first(&app, rule_first(app.common, "detect"), &match) != NULL)
        step = rule_first(app.common, "failures");
    for (; step != NULL; step = step->next) {
        add_lines(notes, rule_text(rule_match_first(&app, step->first, &match), "note"), &match);
    }
    recipe_plan_free(&plan);
}

void recipe_plan_free(struct recipe_plan *plan)
{
    struct text *const texts[] = {&plan->script, &plan->packages,  &plan->build_packages,
                                  &plan->web,    &plan->release,   &plan->notes,
                                  &plan->env,    &plan->inherited, &plan->front_script};

    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        text_free(texts[i]);
    json_decref(plan->workers);
    arena_free(&plan->arena);
}
