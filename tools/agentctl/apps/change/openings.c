#include "tools/agentctl/apps/change/openings.h"

#include <stdio.h>
#include <string.h>

#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/generate/compose/way.h"
#include "tools/agentctl/generate/recipes/private_files.h"
#include "tools/agentctl/generate/secret_value.h"
#include "tools/agentctl/generate/settings_variables.h"

#define LINK_MODE "120000 "

static bool may_have_openings(const char *manifest)
{
    return generated_state(manifest, strlen(manifest)) == GENERATED_INTACT &&
           (way_of_manifest(manifest) != WAY_BY_LANGUAGE || private_files_lacks_rule(manifest));
}

static int list_served(const struct git_repo *repo, const char *commit, const char *app,
                       const char *manifest, struct text *lines, struct err *err)
{
    char source[IMPORT_PATH_SIZE], tree[COMMIT_TEXT + IMPORT_PATH_SIZE];
    json_t *files = json_object(), *links = json_object(), *entry;
    const char *path;
    int rc;

    snprintf(source, sizeof source, "apps/%s/src", app);
    snprintf(tree, sizeof tree, "%.40s:%s", commit, source);
    rc = import_list_files(repo, tree, files, err);
    json_object_foreach(files, path, entry)
    {
        if (text_starts_with(json_string_value(entry), LINK_MODE) && strchr(path, '\n') == NULL)
            (void)json_object_set_new(links, path, json_null());
        (void)json_string_set(entry, "");
    }
    if (rc == ERR_NONE && json_object_size(links) > 0)
        rc = import_read_files(repo, commit, source, links, err);
    (void)json_object_update(files, links);
    if (rc == ERR_NONE)
        private_files_list_served(manifest, files, lines);
    json_decref(links);
    json_decref(files);
    return rc;
}

/* A file that today's Covey refuses has the openings that were found until then. *@clear: the
 * variables that its manifest needs in clear. */
static int list_for_containers(const struct context *context, const char *commit, const char *app,
                               const char *settings, struct text *lines, json_t **clear,
                               struct err *err)
{
    struct import import = {
        .name = app, .settings = settings, .is_repeated = true, .asks_no_registry = true};
    struct import_changes changes = {0};
    int rc = apps_plan_push(context, commit, commit, &import, &changes, err);

    text_append(lines, changes.openings.data, changes.openings.size);
    *clear = json_incref(changes.clear_variables);
    import_changes_free(&changes);
    return rc == ERR_INVALID || rc == ERR_CONFLICT ? ERR_NONE : rc;
}

static int add_if_plain(void *names, const char *const *keys, const char *name, const char *value)
{
    (void)keys;
    if (secret_value_is_plain(name, value) && json_object_set_new(names, name, json_true()) != 0)
        return ERR_NOMEM;
    return ERR_NONE;
}

static int list_plain_secrets(const char *settings, json_t *clear, json_t *names)
{
    const struct tree_document *documents = NULL;
    struct arena arena = {0};
    const char *name;
    json_t *unused;
    int rc = ERR_NONE;

    if (tree_parse(&arena, "", settings, strlen(settings), &documents, NULL) == ERR_NONE)
        rc = settings_variables_visit(settings_find(documents), add_if_plain, names);
    json_object_foreach(clear, name, unused) json_object_del(names, name);
    arena_free(&arena);
    return rc;
}

int openings_find(const struct context *context, const struct git_repo *repo, const char *commit,
                  const char *app, struct openings *openings, struct err *err)
{
    char manifest_file[DESIRED_PATH_MAX], settings_file[DESIRED_PATH_MAX];
    const char *manifest, *settings;
    json_t *files, *clear = NULL;
    int rc;

    generated_path(app, manifest_file);
    settings_path(app, settings_file);
    files = json_pack("{s:n, s:n}", manifest_file, settings_file);
    rc = import_read_files(repo, commit, IMPORT_TOP, files, err);
    manifest = member_string(files, manifest_file);
    settings = member_string(files, settings_file);
    if (rc == ERR_NONE && may_have_openings(manifest))
        rc = way_of_manifest(manifest) == WAY_BY_LANGUAGE
                 ? list_served(repo, commit, app, manifest, &openings->lines, err)
                 : list_for_containers(context, commit, app, settings, &openings->lines, &clear,
                                       err);
    openings->plain = json_object();
    if (rc == ERR_NONE && (list_plain_secrets(settings, clear, openings->plain) != ERR_NONE ||
                           openings->lines.failed))
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    json_decref(clear);
    json_decref(files);
    return rc;
}

void openings_free(struct openings *openings)
{
    text_free(&openings->lines);
    json_decref(openings->plain);
}

static int plan_push(const struct context *context, const char *head, const char *app,
                     struct closing *closing, struct err *err)
{
    struct import import = {.name = app, .is_stored = true, .is_repeated = true};
    struct import_changes changes = {0};
    int rc = apps_plan_push(context, head, head, &import, &changes, err);

    if (rc == ERR_NONE)
        rc = import_changes_add_texts(&changes, closing->files, err);
    if (rc == ERR_NONE)
        text_append(&closing->notice, changes.notice.data, changes.notice.size);
    import_changes_free(&changes);
    return rc;
}

int openings_close(const struct context *context, const json_t *before, const char *app,
                   struct closing *closing, struct err *err)
{
    const char *head = member_string(before, "commit");
    struct openings openings = {0};
    char path[DESIRED_PATH_MAX];
    struct git_repo repo = {0};
    json_t *repository = NULL;
    int rc;

    generated_path(app, path);
    if (!may_have_openings(member_string(json_object_get(before, "files"), path)))
        return ERR_NONE;
    rc = apps_find_readable_repository(context, &repository, err);
    repo.path = member_string(repository, "path");
    if (rc == ERR_NONE)
        rc = openings_find(context, &repo, head, app, &openings, err);
    text_append(&closing->lines, openings.lines.data, openings.lines.size);
    if (rc == ERR_NONE && openings.lines.size > 0)
        rc = plan_push(context, head, app, closing, err);
    openings_free(&openings);
    json_decref(repository);
    return rc;
}
