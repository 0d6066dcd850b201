/* import_plan: decides what a push of an app does to its manifest and its settings. */
#include <stdio.h>
#include <string.h>

#include "tools/agentctl/apps/push/os_comeback.h"
#include "tools/agentctl/apps/push/os_containers.h"
#include "tools/agentctl/generate/recipes/link_advice.h"
#include "tools/agentctl/generate/settings_file.h"
#include "tools/agentctl/generate/yaml_text.h"
#include "tools/agentctl/repository/progress/verdict.h"

/* What a recipe makes of one version of the app. */
struct version {
    json_t *files;
    struct recipe_plan plan;
    struct text manifest; /* empty: see .why */
    struct err why;
};

struct planner {
    const struct git_repo *repo;
    const char *head;
    struct git_tree *tree; /* of .head; for an app that is deployed, only its own folder */
    const struct import *import;
    struct import_changes *changes;
    struct recipe_platform platform;
    json_t *files;                             /* the manifest and the settings in .head, by path */
    const char *manifest;                      /* "": there is none */
    const struct tree_node *settings;          /* NULL: there are none */
    const struct tree_node *deployed_settings; /* likewise, before a command changes them */
    bool has_data;                             /* the manifest gives the app a data folder */
    struct version old, next;
    struct container_push container; /* its way, and the manifest for another than the language's */
    struct push_comeback comeback;
    struct arena arena;
};

static const char *text_of(const struct text *text)
{
    return text->size > 0 ? text->data : "";
}

static const char *name_host(const struct planner *p)
{
    return p->platform.host[0] != '\0' ? p->platform.host : EXAMPLE_HOST;
}

static int parse_file(struct planner *p, const char *path, const struct tree_document **documents,
                      struct err *err)
{
    return tree_parse(&p->arena, path, member_string(p->files, path),
                      json_string_length(json_object_get(p->files, path)), documents, err);
}

/* NULL also if it is not valid, as it can be in a clone. Such a commit is refused later. */
static const struct tree_node *find_section(const struct tree_node *settings, const char *name)
{
    const struct tree_node *section = tree_get(tree_get(settings, "spec"), name);

    for (const struct tree_node *entry = patch_first(section); entry != NULL; entry = entry->next)
        if (entry->key == NULL ||
            recipe_keys_check_value(name, entry->key, entry, NULL) != ERR_NONE)
            return NULL;
    return section;
}

static int read_cluster(struct planner *p, struct err *err)
{
    const struct tree_document *manifest = NULL, *settings = NULL;
    const char *replacement =
        p->import->settings != NULL ? p->import->settings : p->import->new_settings;
    const struct tree_node *first;
    int rc;

    p->files = json_pack("{s:n, s:n}", p->changes->manifest_path, p->changes->settings_path);
    rc = import_read_files(p->repo, p->head, IMPORT_TOP, p->files, err);
    if (rc == ERR_NONE && parse_file(p, p->changes->settings_path, &settings, NULL) == ERR_NONE)
        p->deployed_settings = settings_find(settings);
    if (rc == ERR_NONE && replacement != NULL &&
        json_object_set_new(p->files, p->changes->settings_path, json_string(replacement)) != 0)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    p->manifest = member_string(p->files, p->changes->manifest_path);
    if (rc == ERR_NONE && p->manifest[0] == '\0')
        rc = push_comeback_begin(&p->comeback, p->repo, p->head, p->import, p->files, err);
    if (rc == ERR_NONE)
        rc = parse_file(p, p->changes->manifest_path, &manifest, err);
    if (rc == ERR_NONE)
        rc = parse_file(p, p->changes->settings_path, &settings, err);
    if (rc != ERR_NONE)
        return rc;
    p->settings = settings_find(settings);
    p->platform.processes = find_section(p->settings, "processes");
    p->platform.source = find_section(p->settings, "source");
    p->platform.has_python_modules = settings_file_names_python_modules(p->settings);
    first = settings_find_target(manifest, "workloads", p->import->name);
    p->has_data =
        first != NULL && strcmp(tree_text(tree_get(first, "spec"), "data"), "scratch") != 0;
    return ERR_NONE;
}

static int read_version(const struct planner *p, const char *tree, const char *folder,
                        struct version *version, struct err *err)
{
    int rc;

    version->files = recipe_list_files();
    json_object_set_new(version->files, IMPORT_TOP, json_null());
    json_object_set_new(version->files, "cluster.yaml", json_null());
    rc = import_read_parts(p->repo, tree, folder, &p->platform, version->files, err);
    if (rc != ERR_NONE ||
        recipe_plan(version->files, &p->platform, &version->plan, &version->why) != ERR_NONE)
        return rc;
    /* An app never gives up its data folder because it has come to look like a static site. */
    if (p->has_data)
        version->plan.scratch = false;
    manifest_write(p->import->name, &version->plan, &version->manifest);
    return version->manifest.failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM)) : rc;
}

static void free_version(struct version *version)
{
    json_decref(version->files);
    recipe_plan_free(&version->plan);
    text_free(&version->manifest);
}

static void print_notes(const struct planner *p)
{
    struct text notes = {0};

    link_advice_complete(text_of(&p->next.plan.notes), p->platform.host, p->import->name,
                         member_string(p->files, p->changes->settings_path), &notes);
    print_prefixed(VERDICT_PREFIX, text_of(notes.failed ? &p->next.plan.notes : &notes));
    text_free(&notes);
}

static int require_recipe(const struct planner *p, struct err *err)
{
    if (p->next.manifest.size > 0)
        return ERR_NONE;
    print_notes(p);
    if (p->container.has_dockerfile)
        return err_set(err, p->next.why.code,
                       "%.300s. To build its Dockerfile instead, run: ssh covey@%s settings %s set "
                       "source.way=dockerfile",
                       p->next.why.text, name_host(p), p->import->name);
    return err_set(err, p->next.why.code,
                   "%.300s. Or write %s yourself in the cluster's repository, with build: "
                   "{source: src, …}",
                   p->next.why.text, p->changes->manifest_path);
}

static void take_manifest(struct planner *p)
{
    struct import_changes *changes = p->changes;
    bool is_changed = strcmp(text_of(&p->next.manifest), p->manifest) != 0;
    const char *notes = text_of(&p->next.plan.notes);
    bool has_news = is_changed || strcmp(notes, text_of(&p->old.plan.notes)) != 0;

    if (has_news && !p->import->is_repeated)
        print_notes(p);
    text_put(&changes->manifest, "%s", text_of(&p->next.manifest));
    if (!is_changed)
        return;
    if (!p->import->is_repeated)
        fprintf(stderr, VERDICT_PREFIX "%s %s (%s)\n", changes->is_first ? "wrote" : "updated",
                changes->manifest_path, p->next.plan.language);
    import_changes_add(changes, changes->manifest_path, changes->manifest.data);
}

/* The file may exist already, with other documents. */
static int begin_settings(struct planner *p, struct err *err)
{
    const char *path = p->changes->settings_path, *text = member_string(p->files, path);

    if (p->settings != NULL || strlen(text) != json_string_length(json_object_get(p->files, path)))
        return err_set(err, ERR_EXISTS,
                       "cannot add the app's settings to %s, which has some already or is not "
                       "UTF-8. Rename or delete that file",
                       path);
    text_put(&p->changes->settings, "%s", text);
    return ERR_NONE;
}

/* NULL: the head is not valid. The caller frees it. */
static struct desired *parse_head(const struct planner *p)
{
    struct desired *desired = NULL;
    size_t count;
    const struct desired_file *files = git_tree_files(p->tree, &count);

    (void)desired_parse(p->head, files, count, &desired, NULL, NULL);
    return desired;
}

static int check_name_is_free(const struct planner *p, struct err *err)
{
    const char *name = p->import->name;
    struct desired *desired = parse_head(p);
    bool is_node = desired != NULL && desired_node(desired, name) != NULL;
    bool is_taken = false;

    for (size_t i = 0; desired != NULL && i < desired->workload_count; i++)
        is_taken = is_taken || strcmp(desired->workloads[i].app, name) == 0;
    desired_free(desired);
    if (json_is_string(json_object_get(p->files, p->changes->manifest_path)))
        return err_set(err, ERR_EXISTS,
                       "%s builds nothing from %s. Choose another name for the app, or give that "
                       "manifest build: {source: src, …}",
                       p->changes->manifest_path, p->changes->source);
    if (is_node)
        return err_set(err, ERR_EXISTS, "%s.local is the name of a Pi. Choose another name", name);
    if (is_taken)
        return err_set(err, ERR_EXISTS,
                       "the cluster has an app %s that is not built from %s. Choose another name, "
                       "or give its manifest build: {source: src, …}",
                       name, p->changes->source);
    return ERR_NONE;
}

static int plan_first(struct planner *p, struct err *err)
{
    struct import_changes *changes = p->changes;
    int rc = check_name_is_free(p, err);

    if (rc == ERR_NONE)
        rc = require_recipe(p, err);
    if (rc != ERR_NONE)
        return rc;
    changes->is_first = true;
    take_manifest(p);
    if (p->settings != NULL || changes->settings.size > 0)
        return ERR_NONE;
    rc = begin_settings(p, err);
    settings_file_write(&changes->settings, p->import->name, p->next.manifest.data, NULL);
    import_changes_add(changes, changes->settings_path, changes->settings.data);
    return rc;
}

/* Whether @command, which may be NULL, contains the shell command @line. */
static bool runs_line(const char *const *command, const char *line)
{
    struct text joined = {0};
    bool found;

    for (; command != NULL && *command != NULL; command++)
        text_put(&joined, "%s ", *command);
    found = strstr(text_of(&joined), line) != NULL;
    text_free(&joined);
    return found;
}

/* Whether the release step that the owner maintains leaves out the Procfile's. A step in other
 * words stands for the Procfile's until that changes. */
static bool omits_release(const struct planner *p)
{
    const char *line = text_of(&p->next.plan.release);
    bool is_changed = strcmp(line, text_of(&p->old.plan.release)) != 0, omits;
    struct desired *desired = line[0] != '\0' ? git_load_desired(p->repo, p->head) : NULL;

    omits = desired != NULL;
    for (size_t i = 0; omits && i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        const char *const *step = w->release.hook.command;

        if (strcmp(w->app, p->import->name) == 0)
            omits = !runs_line(step, line) && !runs_line(w->pre_start.command, line) &&
                    !runs_line(w->command, line) && (is_changed || step == NULL);
    }
    desired_free(desired);
    return omits;
}

/* The setting of the app's first workload that replaces or removes the field at @keys, or NULL. */
static const struct tree_node *find_override(const struct planner *p, const char *const *keys)
{
    const struct tree_node *node =
        tree_get(tree_get(tree_get(p->settings, "spec"), "workloads"), p->import->name);

    while (*keys != NULL && !patch_is_removal(node))
        node = tree_get(node, *keys++);
    return patch_is_empty(node) ? NULL : node;
}

static void warn_of_override(const struct planner *p, const char *const *keys, const char *what,
                             const struct text *old, const struct text *next)
{
    const struct tree_node *setting = find_override(p, keys);

    if (setting != NULL && strcmp(text_of(old), text_of(next)) != 0)
        fprintf(stderr,
                VERDICT_PREFIX "warning: %s:%d: the app's %s has changed, but this setting "
                               "replaces it. The new one is in %s\n",
                p->changes->settings_path, setting->key_line, what, p->changes->manifest_path);
}

static int plan_generated(struct planner *p, struct err *err)
{
    static const char *const release[] = {"lifecycle", "preUpdate", "exec", "command", NULL};
    static const char *const web[] = {"command", NULL}, *const build[] = {"build", "command", NULL};
    const struct tree_node *step = find_override(p, release);
    int rc = require_recipe(p, err);

    if (rc != ERR_NONE)
        return rc;
    if (step != NULL && omits_release(p))
        return err_set(err, ERR_CONFLICT,
                       "%s:%d: because of this setting, the Procfile's release step would not run. "
                       "Remove the setting, or the Procfile's release line",
                       p->changes->settings_path, step->key_line);
    warn_of_override(p, web, "web command", &p->old.plan.web, &p->next.plan.web);
    warn_of_override(p, build, "build", &p->old.plan.script, &p->next.plan.script);
    take_manifest(p);
    return ERR_NONE;
}

/* Lists the lines of @lines that @other lacks, if the manifest has them (@sign -) or not (+). */
static void list_unfollowed(const struct planner *p, char sign, const char *lines,
                            const char *other, struct text *out)
{
    for (; *lines != '\0'; lines = yaml_next_line(lines))
        if (*lines != '#' && !yaml_has_line(other, lines) &&
            yaml_has_line(p->manifest, lines) == (sign == '-'))
            text_put(out, "  %c %.*s\n", sign, (int)strcspn(lines, "\n"), lines);
}

/* The manifest is the owner's, and stays as it is. */
static int plan_kept(struct planner *p, struct err *err)
{
    const char *path = p->changes->manifest_path;
    const char *old = text_of(&p->old.manifest), *next = text_of(&p->next.manifest);
    struct text lines = {0};

    if (old[0] != '\0' && next[0] == '\0')
        fprintf(stderr, VERDICT_PREFIX "warning: %s stays as it is: %s\n", path, p->next.why.text);
    if (old[0] != '\0' && next[0] != '\0') {
        list_unfollowed(p, '-', old, next, &lines);
        list_unfollowed(p, '+', next, old, &lines);
    }
    if (lines.size > 0 || lines.failed)
        fprintf(stderr,
                VERDICT_PREFIX "warning: the app's Procfile or toolchain has changed, but %s is "
                               "yours and stays as it is. These lines would change:\n",
                path);
    print_prefixed(VERDICT_PREFIX, lines.data);
    text_free(&lines);
    if (omits_release(p))
        return err_set(err, ERR_CONFLICT,
                       "the Procfile's release step would not run, because your own manifest of "
                       "%s lacks it. Put the command into its spec.lifecycle.preUpdate, or let "
                       "Covey generate it (docs/reference/settings.md), and push again",
                       p->import->name);
    return ERR_NONE;
}

/* For another way than the language's, this replaces the recipe's version of the app. */
static int choose_way(struct planner *p, struct err *err)
{
    int rc;

    p->container =
        (struct container_push){p->repo,
                                p->head,
                                p->import,
                                p->manifest,
                                member_string(p->files, p->changes->settings_path),
                                p->settings,
                                p->deployed_settings,
                                &p->platform,
                                .recipe = p->next.manifest.size > 0 ? &p->next.plan : NULL};
    p->container.removed_manifest =
        member_string(json_object_get(p->comeback.earlier, "files"), p->changes->manifest_path);
    /* Its owner has taken the manifest over, so nothing may refuse the push. */
    if (p->manifest[0] != '\0' && !generated_has_checksum(p->manifest, strlen(p->manifest))) {
        p->container.way = way_of_manifest(p->manifest);
        return ERR_NONE;
    }
    rc = containers_plan(&p->container, p->changes, err);
    p->changes->has_unused_dockerfile =
        p->container.has_dockerfile && p->container.way == WAY_BY_LANGUAGE;
    if (rc != ERR_NONE || p->container.way == WAY_BY_LANGUAGE)
        return rc;
    free_version(&p->next);
    p->next = (struct version){.manifest = p->container.generated};
    p->next.plan.language = p->container.way == WAY_BY_COMPOSE ? WAY_COMPOSE : WAY_DOCKERFILE;
    return ERR_NONE;
}

static int plan_update(struct planner *p, struct err *err)
{
    bool is_by_language = p->container.way == WAY_BY_LANGUAGE;
    enum generated_state state = generated_state(p->manifest, strlen(p->manifest));
    int rc = read_version(p, p->head, p->changes->source, &p->old, err);

    if (rc != ERR_NONE)
        return rc;
    p->changes->is_unchanged = member_is(p->old.files, IMPORT_TOP, p->changes->tree);
    if (state == GENERATED_EDITED)
        return err_set(err, ERR_CONFLICT,
                       "%s was edited, and generating it again would lose that. Undo the edit and "
                       "make it in %s (docs/reference/settings.md)",
                       p->changes->manifest_path, p->changes->settings_path);
    if (!is_by_language && state == GENERATED_INTACT)
        take_manifest(p);
    if (!is_by_language)
        return ERR_NONE;
    if (state == GENERATED_INTACT)
        return plan_generated(p, err);
    return p->import->is_rollback ? ERR_NONE : plan_kept(p, err);
}

/* A setting of the build names the source too, and may come before the first push. */
static bool is_deployed(const struct planner *p)
{
    bool has_only_settings = p->settings != NULL && p->manifest[0] == '\0';

    return !has_only_settings && git_tree_builds(p->tree, p->changes->source);
}

/* The other apps matter only to a first push, or if one of them builds this app's source. */
static int read_tree(struct planner *p, struct err *err)
{
    int rc = git_read_app(p->repo, p->head, p->import->name, &p->tree, NULL);

    if (rc == ERR_NONE && is_deployed(p))
        return ERR_NONE;
    git_tree_free(p->tree);
    p->tree = NULL;
    return git_read_tree(p->repo, p->head, &p->tree, err);
}

int import_plan(const struct git_repo *repo, const char *head, const struct import *import,
                struct import_changes *changes, struct err *err)
{
    struct planner p = {.repo = repo,
                        .head = head,
                        .import = import,
                        .changes = changes,
                        .platform = import->platform};
    bool brings_code = !import->is_rollback && import->settings == NULL && !import->is_stored;
    int rc;

    *changes = (struct import_changes){.count = 1};
    snprintf(changes->source, IMPORT_PATH_SIZE, "apps/%s/src", import->name);
    generated_path(import->name, changes->manifest_path);
    settings_path(import->name, changes->settings_path);
    snprintf(changes->message, sizeof changes->message, "Deploy %s: %s\n\n" IMPORT_TRAILER ": %s",
             import->name, import->info.subject, import->commit);
    changes->list[0] = (struct git_change){.path = changes->source, .tree = changes->tree};
    rc = read_cluster(&p, err);
    if (rc == ERR_NONE)
        rc = import_drop_submodules(repo, import,
                                    recipe_read_setting(&p.platform, "submodules") != NULL,
                                    changes->tree, err);
    if (rc == ERR_NONE)
        rc = read_version(&p, changes->tree, IMPORT_TOP, &p.next, err);
    if (rc == ERR_NONE && strstr(member_string(p.next.files, "cluster.yaml"), "covey.dev/") != NULL)
        rc = err_set(err, ERR_INVALID,
                     "this is a cluster's repository, not an app: push it to flock.git");
    if (rc == ERR_NONE)
        rc = choose_way(&p, err);
    if (rc == ERR_NONE)
        rc = read_tree(&p, err);
    if (rc == ERR_NONE)
        rc = is_deployed(&p) ? plan_update(&p, err) : plan_first(&p, err);
    if (rc == ERR_NONE && p.container.way == WAY_BY_COMPOSE)
        containers_add_files(changes);
    if (rc == ERR_NONE && changes->is_first)
        rc = push_comeback_finish(&p.comeback, changes, err);
    if (changes->manifest.failed || changes->settings.failed || changes->secret.failed)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE && !changes->is_first && !changes->is_unchanged && brings_code)
        rc = import_add_steps(repo, head, p.tree, import, changes, err);
    git_tree_free(p.tree);
    push_comeback_free(&p.comeback);
    free_version(&p.old);
    free_version(&p.next);
    arena_free(&p.arena);
    json_decref(p.files);
    return rc;
}
