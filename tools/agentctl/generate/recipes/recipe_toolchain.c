/* Chooses between Debian's toolchain and the pinned ones. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tools/agentctl/generate/recipes/recipe_inside.h"
#include "tools/agentctl/generate/recipes/version_range.h"

#define DIGITS "0123456789"
#define WISHES_MAX 16 /* more than a recipe has rules for the version */
#define RANGE_SIZE 128
#define PACKAGE_SIZE 32

static bool is_of_language(const struct app *app, const struct embedded_file *toolchain)
{
    return text_starts_with(toolchain->name, tree_text(app->recipe, "toolchain"));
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

/* ---- by the ranges that the app asks for ---- */

struct wishes {
    struct wish {
        const char *path;
        char range[RANGE_SIZE];
        char package[PACKAGE_SIZE]; /* that needs the range; "": the app declares it */
    } list[WISHES_MAX];
    size_t count;
    int series; /* how many parts of a version name its series */
};

enum grade { GRADE_IN_RANGE, GRADE_SAME_SERIES, GRADE_TOO_NEW, GRADE_TOO_OLD };

static void read_wishes(const struct app *app, struct wishes *wishes)
{
    const struct tree_node *rule = rule_first(app->recipe, "version");

    wishes->series = strcmp(tree_text(app->recipe, "series"), "major") == 0 ? 1 : 2;
    for (; rule != NULL && wishes->count < WISHES_MAX; rule = rule->next) {
        struct wish *wish = &wishes->list[wishes->count];
        struct text range = {0}, package = {0};
        struct match match;

        if (!rule_matches(app, rule, &match))
            continue;
        rule_expand(tree_text(rule, "value"), &match, &range);
        snprintf(wish->range, sizeof wish->range, "%s", range.size > 0 ? range.data : "*");
        rule_expand(tree_text(rule, "note"), &match, &package);
        snprintf(wish->package, sizeof wish->package, "%s", package.size > 0 ? package.data : "");
        wish->path = match.path;
        if (range.size < sizeof wish->range &&
            version_check_range("0", wish->range, 1) != VERSION_UNREADABLE)
            wishes->count++;
        else
            text_put(&app->plan->notes,
                     "warning: %s: Covey does not understand the version \"%s\". Write a number\n",
                     wish->path, wish->range);
        text_free(&range);
        text_free(&package);
        if (rule_text(rule, "setting") != NULL) /* the owner overrules the app's files */
            break;
    }
}

static enum grade grade_version(const char *version, const struct wishes *wishes)
{
    enum grade worst = GRADE_IN_RANGE;

    for (size_t i = 0; i < wishes->count; i++) {
        const char *range = wishes->list[i].range;
        enum version_fit fit = version_check_range(version, range, VERSION_PARTS);
        enum grade grade = fit == VERSION_TOO_NEW ? GRADE_TOO_NEW : GRADE_TOO_OLD;

        if (version_check_range(version, range, wishes->series) == VERSION_FITS)
            grade = GRADE_SAME_SERIES;
        if (fit != VERSION_FITS && grade > worst)
            worst = grade;
    }
    return worst;
}

/* @has_better: a better toolchain is not published for one of the Pis. */
static void note_choice(struct recipe_plan *plan, const struct wishes *wishes, const char *version,
                        bool has_better)
{
    enum grade grade = grade_version(version, wishes);
    int length = (int)strspn(version, DIGITS ".");

    length -= version[length - 1] == '.';
    text_put(&plan->notes, "%sit asks for %s", grade != GRADE_IN_RANGE ? "warning: " : "",
             plan->language);
    for (size_t i = 0; i < wishes->count; i++) {
        const struct wish *wish = &wishes->list[i];

        text_put(&plan->notes, "%s %s (", i > 0 ? " and" : "", wish->range);
        if (wish->package[0] != '\0')
            text_put(&plan->notes, "for %s in ", wish->package);
        text_put(&plan->notes, "%s)", wish->path);
    }
    text_put(&plan->notes, ", and gets %s %.*s",
             plan->toolchain != NULL ? "the pinned" : "Debian's", length, version);
    if (has_better)
        text_put(&plan->notes, ". The version that it asks for needs a 64-bit OS on every Pi");
    else if (grade != GRADE_IN_RANGE)
        text_put(&plan->notes, ", the closest that Covey has (docs/reference/languages.md)");
    text_put(&plan->notes, "\n");
}

/* Debian's comes first: it gets security updates, and piwheels has wheels only for its Python. Then
 * come the pinned ones from old to new. If all are too old, the newest is taken. */
void recipe_choose_toolchain(struct app *app)
{
    const char *debian =
        tree_text(app->recipe, app->platform->debian >= 13 ? "debian13" : "debian12");
    struct wishes wishes = {0};
    const char *chosen = debian;
    enum grade best, best_anywhere;

    read_wishes(app, &wishes);
    best = best_anywhere = grade_version(debian, &wishes);
    for (int i = 0; i < toolchain_file_count; i++) {
        const struct embedded_file *file = &toolchain_files[i];
        const char *version = file->text + strcspn(file->text, DIGITS); /* in its first line */
        enum grade grade = grade_version(version, &wishes);

        if (!is_of_language(app, file))
            continue;
        if (grade < best_anywhere)
            best_anywhere = grade;
        if (has_architectures(app, file->text) && (grade < best || best == GRADE_TOO_OLD)) {
            app->plan->toolchain = file->text;
            chosen = version;
            best = grade;
        }
    }
    if (wishes.count > 0)
        note_choice(app->plan, &wishes, chosen, best_anywhere < best);
}
