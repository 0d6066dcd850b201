/* Finds and checks an app's Settings while a commit is read. */
#include <stdio.h>
#include <string.h>

#include "agent/desired/parse/files.h"
#include "agent/desired/settings/recipe_keys.h"
#include "agent/desired/settings/settings.h"

/* An error in the YAML is reported when the file's own turn comes. */
static const struct tree_document *parse_file(struct build *build, const struct desired_file *file,
                                              struct arena *trees)
{
    const struct tree_document *documents = NULL;
    int rc = file != NULL ? tree_parse(trees, file->path, file->data, file->size, &documents, NULL)
                          : ERR_NOTFOUND;

    if (rc == ERR_NOMEM)
        report_no_memory(&build->report);
    return rc == ERR_NONE ? documents : NULL;
}

static const struct desired_file *find_generated(const struct build *build, const char *app)
{
    char path[DESIRED_PATH_MAX];
    const struct desired_file *file;

    generated_path(app, path);
    file = files_find(build, path);
    return file != NULL && generated_has_checksum(file->data, file->size) ? file : NULL;
}

const struct tree_node *app_settings_find(struct build *build, const char *app, struct arena *trees)
{
    char path[DESIRED_PATH_MAX];

    settings_path(app, path);
    return settings_find(parse_file(build, files_find(build, path), trees));
}

struct app_settings app_settings_load(struct build *build, const struct desired_file *file,
                                      struct arena *trees)
{
    enum generated_state state = generated_state(file->data, file->size);
    const char *name = files_base_name(file->path);
    char app[NODE_NAME_MAX + 1], path[DESIRED_PATH_MAX];

    snprintf(app, sizeof app, "%.*s", (int)strcspn(name, "."), name);
    if (state == GENERATED_NO || find_generated(build, app) != file)
        return (struct app_settings){0};
    settings_path(app, path);
    if (state == GENERATED_EDITED)
        note_add(
            build, true, file->path, NULL, "",
            "this file was edited, but Covey generates it. Undo the edit and make it in %s "
            "(docs/reference/settings.md). To maintain the whole file yourself, delete its first "
            "line",
            path);
    return (struct app_settings){.file = build_text(build, build->arena, "%s", path),
                                 .root = app_settings_find(build, app, trees)};
}

/* Whether @node is a map or has no value. If not, that is reported. */
static bool check_map(const struct object *object, const struct tree_node *node)
{
    if (patch_is_empty(node) || node->kind == TREE_MAP)
        return true;
    report_add(&object->build->report, ERR_INVALID, object->file, node->key_line,
               "%.63s: expected indented lines of the form \"name: value\"", node->key);
    return false;
}

static void check_keys(const struct object *object, const struct tree_node *map,
                       const char *const *known, const char *advice)
{
    if (!check_map(object, map))
        return;
    for (const struct tree_node *field = patch_first(map); field != NULL; field = field->next)
        if (!text_list_has(known, field->key))
            report_add(&object->build->report, ERR_INVALID, object->file, field->key_line,
                       "%.63s: no such field; %s", field->key, advice);
}

/* A process may leave the Procfile and return, so its settings do not hold up a push. */
static void report_unused(const struct object *object, const char *section,
                          const struct tree_node *entry, const struct tree_document *generated)
{
    bool may_return = strcmp(section, "workloads") == 0 &&
                      text_starts_with(entry->key, object->app) &&
                      entry->key[strlen(object->app)] == '-';
    char names[REPORT_LINE / 2] = "", message[REPORT_LINE];

    for (; generated != NULL; generated = generated->next)
        if (strcmp(settings_section(generated->root), section) == 0)
            text_join(names, sizeof names, ", ", "%s", settings_name_of(generated->root));
    snprintf(message, sizeof message,
             "spec.%s.%.63s has no effect: rename or remove it. The generated %s are: %s", section,
             entry->key, section, names[0] != '\0' ? names : "none");
    if (may_return)
        note_line(object->build, object->file, entry->key_line, "%s", message);
    else
        report_add(&object->build->report, ERR_INVALID, object->file, entry->key_line, "%s",
                   message);
}

static void check_section(const struct object *object, const char *section,
                          const struct desired_file *manifest, struct arena *trees)
{
    const struct tree_node *entries = tree_get(tree_get(object->root, "spec"), section);
    const struct tree_document *generated = NULL; /* parsed only if an entry needs it */

    if (!check_map(object, entries) || manifest == NULL) /* the first push checks them */
        return;
    for (const struct tree_node *entry = patch_first(entries); entry != NULL; entry = entry->next) {
        if (patch_is_empty(entry))
            continue;
        if (generated == NULL)
            generated = parse_file(object->build, manifest, trees);
        if (settings_find_target(generated, section, entry->key) == NULL)
            report_unused(object, section, entry, generated);
        else if (entry->count > SCHEMA_FIELDS_MAX)
            report_add(&object->build->report, ERR_LIMIT, object->file, entry->key_line,
                       "%.63s: more than %d fields", entry->key, SCHEMA_FIELDS_MAX);
        else if (!patch_is_removal(entry))
            check_map(object, entry);
    }
}

static void check_job(const struct object *object, const struct tree_node *job)
{
    bool is_complete = tree_get(job, "schedule") != NULL && tree_get(job, "command") != NULL;

    if (tree_is_null(job) || !check_map(object, job))
        return;
    if (!is_complete)
        report_add(&object->build->report, ERR_INVALID, object->file, job->key_line,
                   "a job needs both jobs.%.63s.schedule and jobs.%.63s.command", job->key,
                   job->key);
    else if (job->count > SCHEMA_FIELDS_MAX)
        report_add(&object->build->report, ERR_LIMIT, object->file, job->key_line,
                   "%.63s: more than %d fields", job->key, SCHEMA_FIELDS_MAX);
}

/* @manifest is NULL before the first push. */
static void check_jobs(const struct object *object, const struct desired_file *manifest,
                       struct arena *trees)
{
    const struct tree_node *spec = tree_get(object->root, "spec"), *jobs = tree_get(spec, "jobs");
    const struct tree_node *first;

    if (jobs == NULL)
        return;
    object_uses(object, "spec.jobs", SCHEMA_0_6);
    if (!check_map(object, jobs) || jobs->count == 0)
        return;
    first =
        settings_find_target(parse_file(object->build, manifest, trees), "workloads", object->app);
    if (jobs->count > SETTINGS_JOBS_MAX)
        object_error(object, "spec.jobs", "an app has at most %d jobs", SETTINGS_JOBS_MAX);
    if ((manifest != NULL && first == NULL) ||
        patch_is_removal(tree_get(tree_get(spec, "workloads"), object->app)))
        object_error(object, "spec.jobs",
                     "jobs run as the workload %s does, and there is none. Write a CronWorkload",
                     object->app);
    for (const struct tree_node *job = jobs->first; job != NULL; job = job->next)
        check_job(object, job);
}

static void check_stopped(const struct object *object)
{
    static const char *const values[] = {"true", "false", NULL};
    const struct tree_node *spec = tree_get(object->root, "spec");

    if (tree_get(spec, "stopped") == NULL)
        return;
    object_uses(object, "spec.stopped", SCHEMA_0_6);
    if (!text_list_has(values, tree_text(spec, "stopped")))
        object_error(object, "spec.stopped", "expected true or false");
}

static void check_recipe_section(const struct object *object, const char *section)
{
    const struct tree_node *entries = tree_get(tree_get(object->root, "spec"), section);
    struct err why;

    if (entries == NULL)
        return;
    object_uses(object, "spec.processes or spec.source", SCHEMA_0_6);
    if (!check_map(object, entries))
        return;
    for (size_t i = 0; strcmp(section, "source") == 0 && recipe_container_keys[i] != NULL; i++)
        if (tree_get(entries, recipe_container_keys[i]) != NULL)
            object_uses(object, "a setting for a Compose file or a Dockerfile", SCHEMA_0_7);
    for (size_t i = 0; strcmp(section, "source") == 0 && recipe_keys_of_0_8[i] != NULL; i++)
        if (tree_get(entries, recipe_keys_of_0_8[i]) != NULL)
            object_uses(object, "source.without, source.data, source.leaveData or source.logins",
                        SCHEMA_0_8);
    for (const struct tree_node *entry = entries->first; entry != NULL; entry = entry->next)
        if (recipe_keys_check_name(section, entry->key, &why) != ERR_NONE ||
            recipe_keys_check_value(section, entry->key, entry, &why) != ERR_NONE)
            report_add(&object->build->report, ERR_INVALID, object->file, entry->key_line, "%s",
                       why.text);
}

static bool has_entries(const struct tree_node *spec, const char *section)
{
    const struct tree_node *entry = patch_first(tree_get(spec, section));

    while (entry != NULL && patch_is_empty(entry))
        entry = entry->next;
    return entry != NULL;
}

/* An app may get settings and sealed variables before its first push. Any other file in its folder
 * means that they were written for a manifest that is gone. */
static bool awaits_first_push(const struct object *object)
{
    const struct tree_node *spec = tree_get(object->root, "spec");
    const struct build *build = object->build;
    char app[NODE_NAME_MAX + 1];
    size_t secrets = 0;

    for (size_t i = 0; i < build->source_count; i++) {
        const char *path = build->sources[i]->path;

        if (!desired_app_of_path(path, app) || strcmp(app, object->app) != 0 ||
            strcmp(path, object->file) == 0)
            continue;
        if (!text_starts_with(files_skip_app(path), "secret-"))
            return false;
        secrets++;
    }
    /* Release 0.5 accepts only plain variables there. */
    if (secrets > 0 || tree_get(spec, "env") == NULL || has_entries(spec, "workloads") ||
        has_entries(spec, "routes"))
        object_uses(object, "a setting before the app's first push", SCHEMA_0_6);
    return true;
}

static void check_document(const struct object *object, struct arena *trees)
{
    static const char *const top[] = {"apiVersion", "kind", "metadata", "spec", NULL};
    static const char *const sections[] = {"env",       "workloads", "routes",  "jobs",
                                           "processes", "source",    "stopped", NULL};
    struct build *build = object->build;
    const struct desired_file *manifest = find_generated(build, object->app);
    const struct tree_node *first;
    char path[DESIRED_PATH_MAX];

    settings_path(object->app, path);
    first = settings_find(parse_file(build, files_find(build, path), trees));
    if (strcmp(object->file, path) != 0 || first == NULL || first->line != object->root->line) {
        object_error(object, "kind", "an app has one Settings document, which belongs in %s", path);
        return;
    }
    if (manifest == NULL && !awaits_first_push(object)) {
        generated_path(object->app, path);
        object_error(object, "kind",
                     "Settings change only a generated manifest, and %s is missing or lacks "
                     "Covey's first line. Restore "
                     "that file, or move the settings into your own manifest and delete this "
                     "document",
                     path);
        return;
    }
    check_keys(object, object->root, top, "settings belong below spec");
    check_keys(object, tree_get(object->root, "spec"), sections,
               "expected env, workloads, routes, jobs, processes, source or stopped. The fields of "
               "a Workload belong below "
               "workloads.NAME, and those of a Route below routes.NAME");
    check_section(object, "workloads", manifest, trees);
    check_section(object, "routes", manifest, trees);
    check_jobs(object, manifest, trees);
    check_stopped(object);
    for (size_t i = 0; recipe_sections[i] != NULL; i++)
        check_recipe_section(object, recipe_sections[i]);
}

int app_settings_check(const struct object *object)
{
    unsigned known = object->build->report.count;
    struct arena trees = {0};

    check_document(object, &trees);
    arena_free(&trees);
    return report_failed(&object->build->report, known) ? ERR_INVALID : 0;
}
