#include "tools/agentctl/apps/change/regenerate.h"

#include <stdio.h>
#include <string.h>

#include "agent/desired/settings/settings.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/generate/compose/compose.h"
#include "tools/agentctl/generate/compose/way.h"
#include "tools/agentctl/generate/settings_file.h"
#include "tools/agentctl/repository/progress/verdict.h"

static const char *read_file(const json_t *base, const char *path)
{
    return member_string(json_object_get(base, "files"), path);
}

int regenerate_app(const struct context *context, const json_t *base, struct import *import,
                   json_t *files, struct err *err)
{
    const char *commit = member_string(base, "commit");
    struct import_changes changes = {0};
    char pins[DESIRED_PATH_MAX];
    int rc = apps_plan_push(context, commit, commit, import, &changes, err);

    snprintf(pins, sizeof pins, "%s/" COMPOSE_PINS, changes.source);
    if (rc == ERR_NONE && (json_object_set_new(files, changes.manifest_path,
                                               json_string(changes.manifest.data)) != 0 ||
                           (changes.has_new_pins &&
                            json_object_set_new(files, pins, json_string(changes.pins.data)) != 0)))
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE && changes.login.document != NULL)
        rc = import_changes_add_texts(&changes, files, err);
    if (rc == ERR_NONE)
        print_prefixed(VERDICT_PREFIX, changes.notice.data);
    import_changes_free(&changes);
    return rc;
}

/* "": the app has none that may be generated again. */
static const char *read_manifest(const json_t *base, const char *app)
{
    char path[DESIRED_PATH_MAX];
    const char *manifest;

    generated_path(app, path);
    manifest = read_file(base, path);
    return generated_state(manifest, strlen(manifest)) == GENERATED_INTACT ? manifest : "";
}

bool regenerate_is_compose(const json_t *base, const char *app)
{
    return way_of_manifest(read_manifest(base, app)) == WAY_BY_COMPOSE;
}

bool regenerate_has_images(const json_t *base, const char *app)
{
    return way_of_manifest(read_manifest(base, app)) != WAY_BY_LANGUAGE;
}

/* Without a Compose file, a variable changes the manifest only as an argument in a pinned FROM. */
static bool depends_on_variables(const json_t *base, const char *app)
{
    const char *manifest = read_manifest(base, app);
    const struct tree_document *documents = NULL;
    struct arena arena = {0};
    bool depends = way_of_manifest(manifest) == WAY_BY_COMPOSE;

    if (way_of_manifest(manifest) == WAY_BY_DOCKERFILE &&
        tree_parse(&arena, "", manifest, strlen(manifest), &documents, NULL) != ERR_NONE)
        documents = NULL;
    for (const struct tree_document *d = documents; d != NULL && !depends; d = d->next) {
        const struct tree_node *build = tree_get(tree_get(d->root, "spec"), "build");

        depends = tree_get(build, "bases") != NULL && tree_get(build, "inheritEnv") != NULL;
    }
    arena_free(&arena);
    return depends;
}

static uint64_t hash_inputs(const char *settings, const char *app)
{
    const struct tree_document *documents = NULL;
    struct arena arena = {0};
    uint64_t hash = 0;

    if (tree_parse(&arena, "", settings, strlen(settings), &documents, NULL) == ERR_NONE) {
        const struct tree_node *own = settings_find(documents);
        const struct tree_node *route = settings_file_find_route(own, app);

        hash = tree_hash(tree_get(tree_get(own, "spec"), "env"));
        hash = hash64_mix(hash, tree_hash(settings_file_find_field(own, app, "devices")));
        hash = hash64_mix(hash, tree_hash(settings_file_find_field(own, app, "folders")));
        hash = hash64_mix(hash, tree_hash(settings_file_find_field(own, app, "grants")));
        hash = hash64_mix(hash, tree_hash(tree_get(route, "auth")));
        hash = hash64_mix(hash, tree_hash(tree_get(route, "allow")));
        hash = hash64_mix(hash, tree_hash(tree_get(route, "exemptPorts")));
    }
    arena_free(&arena);
    return hash;
}

bool regenerate_has_password(const char *app, const char *settings)
{
    const struct tree_document *documents = NULL;
    struct arena arena = {0};
    bool has_password =
        tree_parse(&arena, "", settings, strlen(settings), &documents, NULL) == ERR_NONE &&
        patch_first(tree_get(settings_file_find_route(settings_find(documents), app), "auth")) !=
            NULL;

    arena_free(&arena);
    return has_password;
}

bool regenerate_has_same_inputs(const char *app, const char *settings, const char *other)
{
    return hash_inputs(settings, app) == hash_inputs(other, app);
}

int regenerate_for_variables(const struct context *context, const json_t *base, json_t *files,
                             struct err *err)
{
    json_t *changed = json_copy(files), *text;
    const char *path;
    int rc = ERR_NONE;

    json_object_foreach(changed, path, text)
    {
        char app[NODE_NAME_MAX + 1], expected[DESIRED_PATH_MAX];
        struct import import = {.name = app, .settings = json_string_value(text)};

        if (rc != ERR_NONE || import.settings == NULL || !desired_app_of_path(path, app))
            continue;
        settings_path(app, expected);
        if (strcmp(path, expected) == 0 && depends_on_variables(base, app) &&
            !regenerate_has_same_inputs(app, import.settings, read_file(base, path)))
            rc = regenerate_app(context, base, &import, files, err);
    }
    json_decref(changed);
    return rc;
}

json_t *regenerate_list_clear_variables(const struct context *context, const json_t *base,
                                        const char *app)
{
    const char *commit = member_string(base, "commit");
    struct import import = {.name = app, .is_repeated = true};
    struct import_changes changes = {0};
    char path[DESIRED_PATH_MAX];
    json_t *names = NULL;
    struct err err;

    settings_path(app, path);
    import.settings = read_file(base, path);
    if (regenerate_is_compose(base, app) &&
        apps_plan_push(context, commit, commit, &import, &changes, &err) == ERR_NONE)
        names = json_incref(changes.clear_variables);
    import_changes_free(&changes);
    return names;
}
