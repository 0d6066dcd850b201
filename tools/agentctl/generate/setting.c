#include "tools/agentctl/generate/setting.h"

#include <stdio.h>
#include <string.h>

#include "agent/desired/cron.h"
#include "agent/desired/hardware/storage.h"
#include "agent/desired/kinds.h"
#include "agent/desired/settings/settings.h"
#include "tools/agentctl/generate/recipes/manifest.h"
#include "tools/agentctl/generate/yaml_text.h"

#define PLACE "value" /* stands for a file in the messages of the YAML readers */

static const char *const sections[] = {"workloads", "routes", "jobs", NULL};

/* ---- keys ---- */

static const struct schema_table *find_section(const char *name)
{
    static const struct schema_table *const tables[] = {&kind_workload_table, &kind_route_table,
                                                        &kind_cron_table};

    for (size_t i = 0; sections[i] != NULL; i++)
        if (strcmp(sections[i], name) == 0)
            return tables[i];
    return NULL;
}

static const struct schema_field *find_field(const struct schema_table *table, const char *name)
{
    const struct schema_field *field;

    for (size_t i = 0; (field = schema_field(table, i)) != NULL; i++)
        if (strcmp(field->name, name) == 0)
            return field;
    return NULL;
}

/* An entry of the settings has its object's metadata beside the fields of its spec. */
static const struct schema_field *find_member(const struct schema_field *object, const char *name)
{
    bool is_entry = find_section(object->name) != NULL;

    if (is_entry && strcmp(name, "metadata") == 0)
        return find_field(kinds[KIND_WORKLOAD].table, name);
    return find_field(object->table, name);
}

static int suggest(const struct setting *s, const char *prefix, const char *key, struct err *err)
{
    return err_set(err, ERR_USAGE, "there is no setting %.100s; did you mean %s%s?", s->key, prefix,
                   key);
}

/* @parent is the last field of the key that exists. @is_short: the key names no section. */
static int refuse_key(const struct setting *s, const struct schema_field *parent, bool is_short,
                      struct err *err)
{
    const char *const *words = &s->keys[SETTING_FIELD];
    const struct schema_table *const of_app[] = {&kind_workload_table, &kind_route_table, NULL};
    const struct schema_table *const of_section[] = {find_section(s->keys[SETTING_SECTION]), NULL};
    const char *section = is_short && words[1] != NULL ? report_suggest(words[0], sections) : NULL;
    bool is_first_wrong = find_section(parent->name) != NULL;
    char nearest[SETTING_KEY_MAX], prefix[SETTING_KEY_MAX] = "", known[SETTING_KEY_MAX] = "";
    const struct schema_field *field;

    if (parent->type == SCHEMA_LIST)
        return err_set(err, ERR_USAGE,
                       "%s is a list, which is set as a whole: \"%s='[{%s: ...}]'\"", parent->name,
                       parent->name, schema_field(parent->table, 0)->name);
    if (is_first_wrong && section != NULL)
        return suggest(s, section, strchr(strstr(s->key, words[0]), '.'), err);
    if (is_first_wrong && is_short && setting_translate(words[0]) != NULL)
        return suggest(s, "", setting_translate(words[0]), err);
    if (!is_short)
        snprintf(prefix, sizeof prefix, "%s.%s.", s->keys[SETTING_SECTION],
                 s->keys[SETTING_OBJECT]);
    if (setting_find_nearest(is_short ? of_app : of_section, words, nearest))
        return suggest(s, prefix, nearest, err);
    if (is_first_wrong)
        return err_set(err, ERR_USAGE, "there is no setting %.100s. See: help settings", s->key);
    if (parent->type != SCHEMA_OBJECT)
        return err_set(err, ERR_USAGE, "there is no setting %.100s: %s has no fields", s->key,
                       parent->name);
    for (size_t i = 0; (field = schema_field(parent->table, i)) != NULL; i++)
        text_join(known, sizeof known, ", ", "%s", field->name);
    return err_set(err, ERR_USAGE, "there is no setting %.100s. The fields of %s are: %s", s->key,
                   parent->name, known);
}

/* The name of a label may have dots, so all words from @at on are one key. */
static void enter_map(struct setting *s, size_t at)
{
    for (size_t i = at + 1; s->keys[i] != NULL; i++)
        s->words[s->keys[i] - s->words - 1] = '.';
    s->keys[at + 1] = NULL;
    s->field =
        (struct schema_field){.name = s->keys[at], .type = SCHEMA_TEXT, .format = s->field.format};
}

static int follow_fields(struct setting *s, bool is_short, struct err *err)
{
    const char *section = s->keys[SETTING_SECTION];

    s->field = (struct schema_field){
        .name = section, .type = SCHEMA_OBJECT, .table = find_section(section)};
    for (size_t at = SETTING_FIELD; s->keys[at] != NULL; at++) {
        const struct schema_field *field =
            s->field.type == SCHEMA_OBJECT ? find_member(&s->field, s->keys[at]) : NULL;

        if (s->field.type == SCHEMA_MAP)
            enter_map(s, at);
        else if (field == NULL)
            return refuse_key(s, &s->field, is_short, err);
        else
            s->field = *field;
    }
    return ERR_NONE;
}

/* Returns the number of words, or 0 if there are too many or one is empty. */
static size_t split_key(struct setting *s, const char **words)
{
    const char *key = text_starts_with(s->key, "spec.") ? s->key + strlen("spec.") : s->key;
    size_t count = 0;

    if (snprintf(s->words, sizeof s->words, "%s", key) >= (int)sizeof s->words)
        return 0;
    for (char *rest = s->words; rest != NULL; count++) {
        if (count == SETTING_DEPTH_MAX - SETTING_FIELD)
            return 0;
        words[count] = strsep(&rest, ".");
        if (words[count][0] == '\0')
            return 0;
    }
    return count;
}

bool setting_is_for_recipe(const struct setting *s)
{
    return text_list_has(recipe_sections, s->keys[SETTING_SECTION]);
}

static int parse_recipe_key(struct setting *s, const char *const *words, size_t count,
                            struct err *err)
{
    if (count != 2)
        return err_set(
            err, ERR_USAGE,
            "there is no setting %.100s; expected one like processes.web or source.build", s->key);
    s->keys[SETTING_SECTION] = words[0];
    s->keys[SETTING_OBJECT] = words[1];
    s->field = (struct schema_field){.name = words[1], .type = SCHEMA_TEXT};
    return recipe_keys_check_name(words[0], words[1], err);
}

int setting_parse_key(struct setting *s, const char *app, const char *key, struct err *err)
{
    const char *words[SETTING_DEPTH_MAX] = {NULL};
    size_t count, at = SETTING_SECTION;
    bool is_short;

    *s = (struct setting){.key = key, .keys = {"spec"}};
    count = split_key(s, words);
    if (count == 0)
        return err_set(err, ERR_USAGE, "\"%.100s\" is no key; expected one like backup.schedule",
                       key);
    if (strcmp(words[0], "env") == 0)
        return err_set(err, ERR_USAGE, "for a variable, write: config %s set NAME=VALUE", app);
    if (count == 1 && strcmp(words[0], "stopped") == 0) {
        s->keys[at] = words[0];
        s->field = (struct schema_field){.name = words[0], .type = SCHEMA_BOOLEAN};
        return ERR_NONE;
    }
    if (text_list_has(recipe_sections, words[0]))
        return parse_recipe_key(s, words, count, err);
    is_short = find_section(words[0]) == NULL;
    if (is_short) {
        s->keys[at++] = find_field(&kind_route_table, words[0]) != NULL ? "routes" : "workloads";
        s->keys[at++] = app;
    } else if (count == 1 || !name_valid(words[1])) {
        return err_set(err, ERR_USAGE, "expected %s.NAME.FIELD, with a NAME of a-z, 0-9 and -",
                       words[0]);
    }
    memcpy(&s->keys[at], words, count * sizeof *words);
    return follow_fields(s, is_short, err);
}

/* ---- values ---- */

static void put_word(struct text *yaml, const char *word)
{
    struct tree_node node = {.kind = TREE_SCALAR, .text = word, .plain = true};

    node.plain = !tree_is_null(&node);
    yaml_put_flow(yaml, &node);
}

/* "a,b", or "a b" unless a word @may_have_spaces. */
static void put_list(struct text *yaml, const char *value, bool may_have_spaces)
{
    struct text copy = {0};
    const char *separator = "";

    text_put(&copy, "%s", value);
    text_put(yaml, "[");
    for (char *rest = copy.data, *word;
         (word = strsep(&rest, may_have_spaces ? "," : ", ")) != NULL;) {
        word += strspn(word, " ");
        if (word[0] == '\0')
            continue;
        text_put(yaml, "%s", separator);
        put_word(yaml, word);
        separator = ", ";
    }
    text_put(yaml, "]");
    yaml->failed = yaml->failed || copy.failed;
    text_free(&copy);
}

static void put_typed(struct text *yaml, const struct setting *setting, const char *app,
                      const char *value)
{
    const struct schema_field *field = &setting->field;
    bool is_nested =
        field->type == SCHEMA_OBJECT || field->type == SCHEMA_LIST || field->type == SCHEMA_MAP;
    bool is_command = field->type == SCHEMA_TEXTS && strcmp(field->name, "command") == 0;
    /* A line for the shell can begin with a test in brackets. */
    bool is_yaml_list = field->type == SCHEMA_TEXTS && value[0] == '[' &&
                        (!is_command || text_ends_with(value, "]"));

    if (is_nested || is_yaml_list || strcmp(value, "null") == 0) {
        text_put(yaml, "%s", value);
    } else if (is_command) { /* as a line of a Procfile */
        text_put(yaml, "[%s, -c, ", setting->is_for_image ? "sh" : "bash");
        manifest_put_string(yaml, value);
        text_put(yaml, ", \"%s\"]", app);
    } else if (field->type == SCHEMA_TEXTS) {
        put_list(yaml, value, field->format == &format_host_folder);
    } else {
        put_word(yaml, value);
    }
}

/* Reads @node as the parser of a commit would. @path is that of the field's parent. */
static int check_by_schema(const struct schema_field *field, const struct tree_node *node,
                           const char *path, struct patcher *patcher, struct err *err)
{
    struct schema_field fields[] = {*field, {0}};
    const struct schema_table table = {.size = field->offset + sizeof(struct schema_list),
                                       .fields = fields};
    struct patch_parent map = {.node = {.kind = TREE_MAP, .line = 1}};
    struct report report = {0};
    struct schema_reader reader = {.arena = &patcher->arena, .report = &report, .file = PLACE};
    void *target = arena_alloc(&patcher->arena, table.size);
    struct err found;

    snprintf(reader.path, sizeof reader.path, "%s", path);
    patch_append(patcher, &map, field->name, node);
    if (target == NULL || patcher->failed)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    (void)schema_read(&reader, &map.node, &table, target);
    if (report_finish(&report, NULL, &found) == ERR_NONE)
        return ERR_NONE;
    return err_set(err, ERR_USAGE, "%s", found.text + strcspn(found.text, " ") + 1);
}

/* A schedule that has kept a space was quoted well enough. */
static int refuse_schedule(const char *key, const char *schedule, const struct err *why,
                           struct err *err)
{
    if (strchr(schedule, ' ') != NULL)
        return err_set(err, ERR_USAGE, "%s: %.200s", key, why->text);
    return err_set(err, ERR_USAGE, "%s: %.200s. Over ssh, quote it twice: \"%s='0 3 * * *'\"", key,
                   why->text, key);
}

/* A map is merged with the generated one, so it may lack required fields. So may the entry that
 * removes one of a list, which only the check of the whole commit understands. */
/* NOLINTNEXTLINE(misc-no-recursion): the depth of the schema bounds it */
static int check_value(const struct schema_field *field, const struct tree_node *node,
                       const char *path, struct patcher *patcher, struct err *err)
{
    char inner[SCHEMA_PATH_MAX] = "";
    struct cron_schedule schedule;
    struct err why;
    int rc = ERR_NONE;

    if (tree_is_null(node) || tree_get(node->first, PATCH_REMOVE) != NULL)
        return ERR_NONE;
    snprintf(inner, sizeof inner, "%s%s%s", path, path[0] != '\0' ? "." : "", field->name);
    if (strcmp(field->name, "schedule") == 0 && node->kind == TREE_SCALAR &&
        cron_parse(node->text, &schedule, &why) != ERR_NONE)
        return refuse_schedule(inner, node->text, &why, err);
    if (field->type != SCHEMA_OBJECT || node->kind != TREE_MAP)
        return check_by_schema(field, node, path, patcher, err);
    for (const struct tree_node *child = node->first; child && rc == ERR_NONE; child = child->next)
        rc = find_member(field, child->key) != NULL
                 ? check_value(find_member(field, child->key), child, inner, patcher, err)
                 : err_set(err, ERR_USAGE, "there is no setting %s.%.63s", inner, child->key);
    return rc;
}

int setting_parse_value(const struct setting *s, const char *app, const char *value,
                        struct text *yaml, struct err *err)
{
    const struct tree_document *parsed = NULL;
    const char *dot = strrchr(s->key, '.');
    char path[SCHEMA_PATH_MAX];
    struct patcher patcher = {0};
    struct text typed = {0};
    bool is_valid;
    int rc;

    if (value[0] == '\0')
        return err_set(err, ERR_USAGE,
                       "%.100s has no value. To remove it: settings %s unset %.100s", s->key, app,
                       s->key);
    snprintf(path, sizeof path, "%.*s", dot != NULL ? (int)(dot - s->key) : 0, s->key);
    put_typed(&typed, s, app, value);
    is_valid =
        !typed.failed &&
        tree_parse(&patcher.arena, PLACE, typed.data, typed.size, &parsed, NULL) == ERR_NONE &&
        parsed != NULL && parsed->next == NULL && parsed->problem[0] == '\0' &&
        !patch_is_empty(parsed->root);
    if (is_valid && setting_is_for_recipe(s))
        rc = recipe_keys_check_value(s->keys[SETTING_SECTION], s->field.name, parsed->root, err);
    else if (is_valid)
        rc = check_value(&s->field, parsed->root, path, &patcher, err);
    else
        rc = err_set(err, ERR_USAGE,
                     "the value of %.100s is not valid: expected UTF-8 text, [a, b] or {name: "
                     "value}. Over ssh, quote a value with spaces twice: \"KEY='[a, b]'\"",
                     s->key);
    if (is_valid && rc == ERR_NONE)
        yaml_put_flow(yaml, parsed->root);
    if (yaml->failed)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    text_free(&typed);
    arena_free(&patcher.arena);
    return rc;
}

/* ---- limited keys ---- */

static bool is_confined_probe(const char *const *fields)
{
    static const char *const probes[] = {"readinessProbe", "livenessProbe", "startupProbe", NULL};
    static const char *const of_request[] = {"path", "acceptClientErrors", NULL};
    static const char *const times[] = {"initialDelaySeconds", "periodSeconds",    "timeoutSeconds",
                                        "successThreshold",    "failureThreshold", NULL};

    if (!text_list_has(probes, fields[0]) || fields[1] == NULL)
        return false;
    if (strcmp(fields[1], "httpGet") == 0)
        return fields[2] != NULL && text_list_has(of_request, fields[2]);
    return text_list_has(times, fields[1]);
}

/* Whatever is not listed is refused, so a new field is. Limits and replicas are the owner's,
 * because the apps share the Pis. A workload's command counts for the app's links, and a job's does
 * not. */
bool setting_is_confined(const struct setting *s, const char *yaml)
{
    static const char *const of_job[] = {"schedule", "command", "timeZone", "suspend", NULL};
    const char *section = s->keys[SETTING_SECTION], *const *fields = &s->keys[SETTING_FIELD];

    if (yaml != NULL && strstr(yaml, "${") != NULL) /* it can name any app's secret */
        return false;
    if (strcmp(section, "stopped") == 0)
        return true;
    if (strcmp(section, "jobs") == 0)
        return fields[0] != NULL ? text_list_has(of_job, fields[0]) : yaml == NULL;
    return strcmp(section, "workloads") == 0 && fields[0] != NULL && is_confined_probe(fields);
}

/* ---- the list ---- */

struct setting_walk {
    setting_visitor *visit;
    void *context;
    struct text key, value;
};

/* NOLINTNEXTLINE(misc-no-recursion): TREE_DEPTH_MAX bounds it */
static void list_node(const struct tree_node *node, struct setting_walk *walk)
{
    struct text *key = &walk->key;
    size_t size = key->size;

    if (patch_is_empty(node))
        return;
    if (node->kind != TREE_MAP || node->first == NULL) {
        text_truncate(&walk->value, 0);
        if (node->kind == TREE_SCALAR)
            text_put(&walk->value, "%s", node->text);
        else
            yaml_put_flow(&walk->value, node);
        walk->visit(walk->context, size > 0 ? key->data : "",
                    walk->value.size > 0 ? walk->value.data : "");
        return;
    }
    for (const struct tree_node *child = node->first; child != NULL; child = child->next) {
        text_put(key, "%s%s", size > 0 ? "." : "", child->key);
        list_node(child, walk);
        text_truncate(key, size);
    }
}

static void list_recipe_sections(const struct tree_node *spec, struct setting_walk *walk)
{
    for (size_t i = 0; recipe_sections[i] != NULL; i++) {
        text_truncate(&walk->key, 0);
        text_put(&walk->key, "%s", recipe_sections[i]);
        list_node(tree_get(spec, recipe_sections[i]), walk);
    }
}

static void list_spec(const struct tree_node *spec, const char *app, struct setting_walk *walk)
{
    text_put(&walk->key, "stopped");
    list_node(tree_get(spec, "stopped"), walk);
    list_recipe_sections(spec, walk);
    for (size_t i = 0; sections[i] != NULL; i++)
        for (const struct tree_node *entry = patch_first(tree_get(spec, sections[i]));
             entry != NULL; entry = entry->next) {
            bool is_short = strcmp(sections[i], "jobs") != 0 && text_equals(entry->key, app) &&
                            entry->first != NULL && tree_get(entry, "metadata") == NULL &&
                            tree_get(entry, "env") == NULL;

            text_truncate(&walk->key, 0);
            if (!is_short)
                text_put(&walk->key, "%s.%s", sections[i], entry->key != NULL ? entry->key : "");
            list_node(entry, walk);
        }
}

int setting_each(const char *file, const char *app, setting_visitor *visit, void *context,
                 struct err *err)
{
    struct setting_walk walk = {.visit = visit, .context = context};
    const struct tree_document *documents = NULL;
    struct arena arena = {0};
    int rc = tree_parse(&arena, "settings.yaml", file, strlen(file), &documents, err);

    if (rc == ERR_NONE)
        list_spec(tree_get(settings_find(documents), "spec"), app, &walk);
    if (walk.key.failed || walk.value.failed)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    text_free(&walk.key);
    text_free(&walk.value);
    arena_free(&arena);
    return rc;
}

static void put_line(void *lines, const char *key, const char *value)
{
    text_put(lines, "%s=%s\n", key, value);
}

int setting_list(const char *file, const char *app, struct text *lines, struct err *err)
{
    int rc = setting_each(file, app, put_line, lines, err);

    return lines->failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM)) : rc;
}

bool setting_agree_for_recipe(const char *file, const char *other)
{
    const char *const files[] = {file, other};
    struct text lines[2] = {{0}};
    struct arena arena = {0};
    bool agree;

    for (size_t i = 0; i < 2; i++) {
        struct setting_walk walk = {.visit = put_line, .context = &lines[i]};
        const struct tree_document *documents = NULL;

        if (tree_parse(&arena, PLACE, files[i], strlen(files[i]), &documents, NULL) == ERR_NONE)
            list_recipe_sections(tree_get(settings_find(documents), "spec"), &walk);
        text_free(&walk.key);
        text_free(&walk.value);
    }
    agree = lines[0].size == lines[1].size &&
            (lines[0].size == 0 || strcmp(lines[0].data, lines[1].data) == 0);
    text_free(&lines[0]);
    text_free(&lines[1]);
    arena_free(&arena);
    return agree;
}
