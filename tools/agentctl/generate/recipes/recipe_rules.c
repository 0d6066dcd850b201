/* The conditions of a recipe's rules. Only the recipes, which are compiled in, nest them. */
#include <string.h>

#include "tools/agentctl/generate/recipes/recipe_inside.h"

const struct tree_node *rule_first(const struct tree_node *map, const char *key)
{
    const struct tree_node *list = tree_get(map, key);

    return list != NULL ? list->first : NULL;
}

const char *rule_text(const struct tree_node *map, const char *key)
{
    const struct tree_node *node = tree_get(map, key);

    return node != NULL ? node->text : NULL;
}

const struct tree_node *rule_find_named(const struct app *app, const char *name)
{
    const struct tree_node *own = tree_get(app->recipe, name);

    return own != NULL ? own : tree_get(app->common, name);
}

size_t rule_count_32_bit_nodes(const struct recipe_platform *platform)
{
    size_t count = 0;

    for (size_t i = 0; i < json_array_size(platform->architectures); i++) {
        const char *name = json_string_value(json_array_get(platform->architectures, i));

        count += text_equals(name, "armhf") || text_equals(name, "i386");
    }
    return count;
}

/* ---- values ---- */

/* The path from the glob's first wildcard on, without its ending and with dots for slashes. */
static void put_module(const struct match *match, struct text *out)
{
    const char *wildcard = strchr(match->glob, '*');
    const char *at = match->path + (wildcard != NULL ? wildcard - match->glob : 0);

    for (; *at != '\0' && *at != '.' && !text_starts_with(at, "/__init__."); at++)
        text_append(out, *at == '/' ? "." : at, 1);
}

static void put_escape(char letter, const struct match *match, struct text *out)
{
    const char *slash = strrchr(match->path, '/');
    const char *name = slash != NULL ? slash + 1 : match->path;

    if (letter == 'p') {
        text_put(out, "%s", match->path);
    } else if (letter == 'f') {
        text_append(out, name, strcspn(name, "."));
    } else if (letter == 'm') {
        put_module(match, out);
    } else if (letter == 'd' && slash == NULL) {
        text_put(out, ".");
    } else if (letter == 'd') {
        text_append(out, match->path, (size_t)(slash - match->path));
    } else {
        const regmatch_t *group = &match->groups[letter - '0'];

        if (group->rm_so < group->rm_eo)
            text_append(out, match->text + group->rm_so, (size_t)(group->rm_eo - group->rm_so));
    }
}

void rule_expand(const char *value, const struct match *match, struct text *out)
{
    for (const char *at = value; at != NULL && *at != '\0'; at++)
        if (at[0] == '\\' && at[1] != '\0' && strchr("123456789pfmd", at[1]) != NULL)
            put_escape(*++at, match, out);
        else
            text_append(out, at, 1);
}

/* ---- conditions ---- */

/* The string at @key, such as "scripts.start"; "" for another value; NULL if there is none. */
static const char *find_json_value(struct arena *arena, const char *content, const char *key)
{
    json_t *document = json_loads(content, JSON_DECODE_INT_AS_REAL, NULL);
    const json_t *value = document;
    const char *text = NULL;

    for (size_t length; *key != '\0'; key += length + (key[length] == '.')) {
        length = strcspn(key, ".");
        value = json_object_getn(value, key, length);
    }
    if (json_is_string(value))
        text = arena_text(arena, json_string_value(value), json_string_length(value));
    else if (value != NULL)
        text = "";
    json_decref(document);
    return text;
}

static bool is_excepted(const struct app *app, const struct tree_node *rule, const char *path)
{
    const struct tree_node *list = rule_find_named(app, tree_text(rule, "except"));

    for (const struct tree_node *glob = list != NULL ? list->first : NULL; glob; glob = glob->next)
        if (recipe_matches_glob(glob->text, path))
            return true;
    return false;
}

static bool find_file(const struct app *app, const struct tree_node *rule, const regex_t *pattern,
                      struct match *match)
{
    const char *key = rule_text(rule, "key"), *path;
    const json_t *content;

    for (const struct tree_node *glob = rule_first(rule, "files"); glob; glob = glob->next)
        json_object_foreach(app->files, path, content)
        {
            const char *text = json_string_value(content);

            if (text == NULL || !recipe_matches_glob(glob->text, path) ||
                is_excepted(app, rule, path))
                continue;
            if (key != NULL)
                text = find_json_value(&app->plan->arena, text, key);
            *match = (struct match){.glob = glob->text, .path = path, .text = text};
            if (text != NULL &&
                (pattern == NULL || regexec(pattern, text, RULE_GROUPS, match->groups, 0) == 0))
                return true;
        }
    return false;
}

static bool find_line(const struct app *app, const struct tree_node *rule, const char *pattern,
                      int flags, struct match *match)
{
    regex_t compiled;
    bool found;

    /* Most rules find no file, and compiling their pattern takes longer than that search. */
    if (!find_file(app, rule, NULL, match) ||
        regcomp(&compiled, pattern, REG_EXTENDED | REG_NEWLINE | flags) != 0)
        return false;
    found = find_file(app, rule, &compiled, match);
    regfree(&compiled);
    return found;
}

/* Tries the recipe's "dependencies", with @names in place of the \1 in their patterns. */
static bool find_dependency(const struct app *app, const char *names, struct match *match)
{
    const struct match wanted = {
        .glob = "", .path = "", .text = names, .groups[1].rm_eo = (regoff_t)strlen(names)};
    const struct tree_node *rule = rule_first(app->recipe, "dependencies");
    bool found = false;

    for (; rule != NULL && !found; rule = rule->next) {
        struct text pattern = {0};

        rule_expand(tree_text(rule, "pattern"), &wanted, &pattern);
        found = !pattern.failed && find_line(app, rule, pattern.data, REG_ICASE, match);
        text_free(&pattern);
    }
    return found;
}

static bool is_the_case(const struct app *app, const char *when)
{
    if (strcmp(when, "32-bit") == 0)
        return rule_count_32_bit_nodes(app->platform) > 0;
    if (strcmp(when, "front-end") == 0)
        return app->is_front_end;
    if (strcmp(when, "python-modules") == 0)
        return app->platform->has_python_modules;
    if (strcmp(when, "processes") == 0)
        return app->names_processes;
    return (strcmp(when, "pinned") == 0) == (app->plan->toolchain != NULL);
}

const char *recipe_read_setting(const struct recipe_platform *platform, const char *name)
{
    const struct tree_node *value = tree_get(platform->source, name);

    return value != NULL && !tree_is_null(value) ? value->text : NULL;
}

static bool find_setting(const struct app *app, const char *name, struct match *match)
{
    const char *value = recipe_read_setting(app->platform, name);

    if (value == NULL)
        return false;
    match->path = "settings";
    match->text = value;
    match->groups[1].rm_eo = (regoff_t)strlen(value);
    return true;
}

static bool matches_files(const struct app *app, const struct tree_node *rule, struct match *match)
{
    if (rule_text(rule, "setting") != NULL)
        return find_setting(app, tree_text(rule, "setting"), match);
    if (rule_text(rule, "uses") != NULL)
        return find_dependency(app, tree_text(rule, "uses"), match);
    if (rule_text(rule, "pattern") != NULL)
        return find_line(app, rule, tree_text(rule, "pattern"), 0, match);
    return rule_first(rule, "files") == NULL || find_file(app, rule, NULL, match);
}

/* NOLINTNEXTLINE(misc-no-recursion): see the top of the file */
bool rule_matches(const struct app *app, const struct tree_node *rule, struct match *match)
{
    const char *when = rule_text(rule, "when");
    struct match other;

    if (rule->kind == TREE_SCALAR) {
        const struct tree_node *list = rule_find_named(app, rule->text);

        return list != NULL && rule_match_first(app, list->first, match) != NULL;
    }
    *match = (struct match){.glob = "", .path = "", .text = ""};
    if ((when != NULL && !is_the_case(app, when)) || !matches_files(app, rule, match))
        return false;
    /* The first file that is found gives the values. */
    for (const struct tree_node *also = rule_first(rule, "all"); also != NULL; also = also->next)
        if (!rule_matches(app, also, match->path[0] == '\0' ? match : &other))
            return false;
    return rule_match_first(app, rule_first(rule, "unless"), &other) == NULL;
}

/* NOLINTNEXTLINE(misc-no-recursion): see the top of the file */
const struct tree_node *rule_match_first(const struct app *app, const struct tree_node *rule,
                                         struct match *match)
{
    while (rule != NULL && !rule_matches(app, rule, match))
        rule = rule->next;
    return rule;
}
