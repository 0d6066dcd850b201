/* What the files recipe*.c share. */
#ifndef COVEY_AGENTCTL_MANIFEST_RECIPE_INSIDE_H
#define COVEY_AGENTCTL_MANIFEST_RECIPE_INSIDE_H

#include <regex.h>

#include "tools/agentctl/generate/embedded.h"
#include "tools/agentctl/generate/recipes/recipe.h"

#define PROCFILE "Procfile"
#define RULE_GROUPS 10

struct app {
    json_t *files;     /* in UTF-8 */
    json_t *originals; /* the same as they were pushed */
    bool is_front_end; /* of another program */
    const struct recipe_platform *platform;
    const struct tree_node *recipe, *common;
    struct recipe_plan *plan;
    struct text web;      /* of the Procfile */
    bool names_processes; /* the Procfile or the settings say what runs, so no rule guesses it */
};

/* What a rule has found. It borrows from the app. */
struct match {
    const char *glob, *path, *text;
    regmatch_t groups[RULE_GROUPS];
};

/* ---- recipe.c ---- */

/* recipe_plan for one folder alone, without the proxy that the plan may ask for. */
int recipe_plan_folder(json_t *files, const struct recipe_platform *platform, bool is_front_end,
                       struct recipe_plan *plan, struct err *err);

/* Carries out each of @rule and its successors that matches. Errors: ERR_INVALID, ERR_NOMEM. */
int recipe_apply_matching(struct app *app, const struct tree_node *rule, struct err *err);

/* Adds those of the comma-separated @words, which may be NULL, that @list lacks. */
void recipe_add_words(struct text *list, const char *words);

/* ---- recipe_processes.c ---- */

/* Writes the processes of the settings into the app's copy of its Procfile. Errors: ERR_NOMEM. */
int recipe_merge_processes(struct app *app, struct err *err);

/* Takes the commands from that copy. Errors: ERR_INVALID, ERR_LIMIT. */
int recipe_read_processes(struct app *app, struct err *err);

/* ---- recipe_parts.c ---- */

/* Completes or replaces @plan, which recipe_plan_folder has made of the @top with the result @rc,
 * if the app has parts in folders. Returns the new result. @layout is the plan without the
 * processes of the settings, whose folders are kept; or NULL. */
int recipe_plan_parts(const struct app *top, const struct recipe_plan *layout, int rc,
                      struct recipe_plan *plan, struct err *err);

/* ---- recipe_rules.c ---- */

/* The first entry of the list @key, and the text of @key. NULL: @map lacks it, or is NULL. */
const struct tree_node *rule_first(const struct tree_node *map, const char *key);
const char *rule_text(const struct tree_node *map, const char *key);

/* The top-level key @name of the recipe, or else of common.yaml; or NULL. */
const struct tree_node *rule_find_named(const struct app *app, const char *name);

bool rule_matches(const struct app *app, const struct tree_node *rule, struct match *match);

/* The first of @rule and its successors that matches, or NULL. */
const struct tree_node *rule_match_first(const struct app *app, const struct tree_node *rule,
                                         struct match *match);

/* Appends @value, which may be NULL, with \1, \f and their like filled in. */
void rule_expand(const char *value, const struct match *match, struct text *out);

size_t rule_count_32_bit_nodes(const struct recipe_platform *platform);

/* ---- recipe_files.c ---- */

/* Converts the app's files from Windows' encodings, and makes the build do the same. Errors:
 * ERR_INVALID, ERR_NOMEM. */
int recipe_decode_files(struct app *app, struct err *err);

/* ---- recipe_toolchain.c ---- */

/* Sets the plan's toolchain, and notes the choice. */
void recipe_choose_toolchain(struct app *app);

#endif
