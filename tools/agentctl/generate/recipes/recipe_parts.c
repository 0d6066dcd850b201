/* An app whose back end and front end are in different folders. Each is planned as if its folder
 * were the app, and the front end's plan is then added to that of the back end. */
#include <stdio.h>
#include <string.h>

#include "agent/desired/settings/patch.h"
#include "tools/agentctl/generate/recipes/recipe_inside.h"

#define TOP "."

/* The files below @folder, as if it were the top. NULL: out of memory. */
static json_t *view_folder(json_t *files, const char *folder)
{
    size_t length = strlen(folder);
    json_t *view, *content;
    const char *path;

    if (strcmp(folder, TOP) == 0)
        return json_copy(files);
    view = json_object();
    json_object_foreach(files, path, content)
    {
        if (strncmp(path, folder, length) == 0 && path[length] == '/')
            json_object_set(view, path + length + 1, content);
    }
    return view;
}

/* Sets @folder to that of the first file which the rules @name find. False: there is none. */
static bool find_folder(const struct app *top, const char *name, char folder[RECIPE_FOLDER_MAX])
{
    struct match match;

    if (rule_match_first(top, rule_first(top->common, name), &match) == NULL)
        return false;
    return snprintf(folder, RECIPE_FOLDER_MAX, "%.*s", (int)strcspn(match.path, "/"), match.path) <
           RECIPE_FOLDER_MAX;
}

static bool holds(const struct app *top, const char *name)
{
    struct match match;

    return rule_match_first(top, rule_first(top->common, name), &match) != NULL;
}

/* ---- the back end ---- */

/* A Procfile at the top replaces that of @folder, and its commands run at the top. */
static bool plan_back_end(const struct app *top, const char *folder, struct recipe_plan *plan)
{
    json_t *view = view_folder(top->originals, folder);
    json_t *procfile = json_object_get(top->files, PROCFILE);
    bool runs_at_top = json_is_string(json_object_get(top->originals, PROCFILE));
    bool is_program;

    if (runs_at_top)
        json_object_set(view, PROCFILE, procfile);
    is_program = recipe_plan_folder(view, top->platform, false, plan, NULL) == ERR_NONE &&
                 !plan->scratch &&
                 (!runs_at_top || strstr(json_string_value(procfile), folder) != NULL);
    snprintf(plan->folder, sizeof plan->folder, "%s", folder);
    plan->runs_in_folder = !runs_at_top;
    json_decref(view);
    return is_program;
}

/* Plans the only folder beside @front that the rules @name find and that has a program. False:
 * there is none or there are several, and @plan needs no freeing. */
static bool choose_back_end(const struct app *top, const char *name, const char *front,
                            struct recipe_plan *plan)
{
    struct app rest = *top;
    char folder[RECIPE_FOLDER_MAX];
    size_t count = 0;

    rest.files = json_copy(top->files);
    for (int i = 0; i < RECIPE_FOLDERS_MAX && find_folder(&rest, name, folder); i++) {
        struct recipe_plan other = {0};
        const json_t *content;
        const char *path;
        void *next;

        if (strcmp(folder, front) != 0 && plan_back_end(top, folder, &other) && count++ == 0)
            *plan = other;
        else
            recipe_plan_free(&other);
        json_object_foreach_safe(rest.files, next, path, content)
        {
            if (text_starts_with(path, folder) && path[strlen(folder)] == '/')
                json_object_del(rest.files, path);
        }
    }
    json_decref(rest.files);
    if (count > 1)
        recipe_plan_free(plan);
    return count == 1;
}

/* ---- the front end ---- */

/* Both name their download alike if they have one language, and the back end's then serves both. */
static void add_toolchain(struct recipe_plan *plan, const struct recipe_plan *front)
{
    if (plan->toolchain == NULL || strcmp(plan->language, front->language) != 0)
        plan->front_toolchain = front->toolchain;
}

static bool is_served_by_program(const struct app *top, const char *folder)
{
    return holds(top, "serves-front-end") ||
           (strcmp(folder, TOP) == 0 && holds(top, "only-assets"));
}

static int merge_front_end(const struct app *top, const char *folder,
                           const struct recipe_plan *front, struct recipe_plan *plan,
                           struct err *err)
{
    struct app app = *top;

    app.plan = plan;
    snprintf(plan->front_folder, sizeof plan->front_folder, "%s", folder);
    text_put(&plan->front_script, "cd ./%s\n%s", folder, front->script.data);
    recipe_add_words(&plan->build_packages, front->packages.data);
    recipe_add_words(&plan->build_packages, front->build_packages.data);
    recipe_add_words(&plan->inherited, front->inherited.data);
    add_toolchain(plan, front);
    text_put(&plan->notes, "the front end in the folder \"%s\" is part of this app\n%s", folder,
             front->notes.size > 0 ? front->notes.data : "");
    if (is_served_by_program(top, folder))
        return ERR_NONE;
    text_put(&plan->env, "FRONT_SITE=${self:buildDir}/%s/.site\n", folder);
    return recipe_apply_matching(&app, rule_first(top->common, "front-end-rules"), err);
}

static int add_front_end(const struct app *top, const char *folder, struct recipe_plan *plan,
                         struct err *err)
{
    json_t *view = view_folder(top->originals, folder);
    struct recipe_plan front;
    struct err why = {.text = "it needs a server of its own"};
    bool can_serve =
        plan->web.size > 0 && (plan->spec == NULL || is_served_by_program(top, folder));
    struct recipe_platform platform = *top->platform;
    int rc;

    platform.processes = platform.source = NULL; /* they are for the program */
    json_object_del(view, PROCFILE);
    rc = recipe_plan_folder(view, &platform, true, &front, &why);
    if (rc == ERR_NONE && front.scratch && can_serve) {
        rc = merge_front_end(top, folder, &front, plan, err);
    } else if (rc != ERR_NOMEM) {
        text_put(
            &plan->notes,
            "warning: the front end in the folder \"%s\" is left out, because %s. To run it as "
            "an app of its own: git subtree push --prefix %s covey@PI:APP-front.git main\n",
            folder, can_serve ? why.text : "the back end cannot share its host name", folder);
        rc = ERR_NONE;
    } else {
        rc = err_set(err, rc, "%s", why.text);
    }
    recipe_plan_free(&front);
    json_decref(view);
    return rc;
}

/* ---- the app ---- */

/* Finds the program, which replaces @plan if it is in a folder, and sets @front to the folder of
 * its front end, or to "". */
static int find_parts(const struct app *top, int rc, struct recipe_plan *plan,
                      char front[RECIPE_FOLDER_MAX])
{
    bool is_site = rc == ERR_NONE && plan->scratch;
    bool has_front = find_folder(top, is_site ? "built-front-ends" : "front-ends", front);
    bool lacks_program = rc == ERR_NONE ? holds(top, "only-starts-a-folder")
                                        : rc == ERR_INVALID && (plan->is_unclear || has_front);
    struct recipe_plan back;

    if (is_site && holds(top, "node-build") &&
        choose_back_end(top, "named-back-ends", front, &back)) {
        if (!has_front)
            snprintf(front, RECIPE_FOLDER_MAX, TOP);
    } else if (is_site || !lacks_program || !choose_back_end(top, "back-ends", front, &back)) {
        bool is_server = rc == ERR_NONE && !is_site && plan->web.size > 0;

        if (!is_server || !has_front || !holds(top, "unbuilt-front-end"))
            snprintf(front, RECIPE_FOLDER_MAX, "%s",
                     is_server && holds(top, "front-end-at-top") ? TOP : "");
        return rc;
    }
    recipe_plan_free(plan);
    *plan = back;
    return ERR_NONE;
}

static int plan_named_folder(const struct app *top, const char *folder, struct recipe_plan *plan,
                             struct err *err)
{
    json_t *view = view_folder(top->originals, folder);
    int rc;

    recipe_plan_free(plan);
    rc = recipe_plan_folder(view, top->platform, false, plan, err);
    plan->runs_in_folder = strcmp(folder, TOP) != 0;
    if (plan->runs_in_folder)
        snprintf(plan->folder, sizeof plan->folder, "%s", folder);
    json_decref(view);
    return rc;
}

int recipe_plan_parts(const struct app *top, const struct recipe_plan *layout, int rc,
                      struct recipe_plan *plan, struct err *err)
{
    const char *folder = recipe_read_setting(top->platform, "folder");
    const char *front = recipe_read_setting(top->platform, "frontEnd");
    char found[RECIPE_FOLDER_MAX] = "";

    if (folder != NULL) {
        rc = plan_named_folder(top, folder, plan, err);
        if (plan->scratch || !find_folder(top, "front-ends", found) || strcmp(found, folder) == 0)
            found[0] = '\0';
    } else if (layout != NULL) {
        rc = plan_named_folder(top, layout->folder, plan, err);
        memcpy(found, layout->front_folder, sizeof found);
    } else if (!holds(top, "has-no-parts")) {
        rc = find_parts(top, rc, plan, found);
    }
    if (plan->folder[0] != '\0')
        text_put(&plan->notes, "the program is in the folder \"%s\"\n", plan->folder);
    if (front == NULL)
        front = patch_is_removal(tree_get(top->platform->source, "frontEnd")) ? "" : found;
    return rc == ERR_NONE && front[0] != '\0' ? add_front_end(top, front, plan, err) : rc;
}
