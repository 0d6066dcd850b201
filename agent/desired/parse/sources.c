#include "agent/desired/parse/sources.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/parse/files.h"
#include "agent/desired/roots.h"
#include "proto/base/array.h"

static bool is_within(const char *path, const char *folder)
{
    return path_is_within(path_normalize(path), path_normalize(folder));
}

/* Appends the parts of @path to @folder, following "." and "..". */
static const char *append_parts(char folder[DESIRED_PATH_MAX], const char *path)
{
    size_t used = strlen(folder);

    for (size_t len; *path != '\0'; path += len + (path[len] == '/')) {
        len = strcspn(path, "/");
        if (len == 0 || (len == 1 && path[0] == '.'))
            continue;
        if (len == 2 && path[0] == '.' && path[1] == '.') {
            const char *slash = strrchr(folder, '/');

            if (used == 0)
                return "is outside the repository";
            used = slash != NULL ? (size_t)(slash - folder) : 0;
            folder[used] = '\0';
        } else if (used + len + 2 > DESIRED_PATH_MAX) {
            return "is too long";
        } else {
            if (used > 0)
                folder[used++] = '/';
            memcpy(folder + used, path, len);
            used += len;
            folder[used] = '\0';
        }
    }
    return NULL;
}

const char *sources_resolve(const char *file, const char *written, char folder[DESIRED_PATH_MAX],
                            char marker[DESIRED_PATH_MAX])
{
    const char *objection, *inside;
    int len;

    for (const char *at = written; *at != '\0'; at++)
        if ((unsigned char)*at < ' ' || *at == '\\')
            return "has a backslash or a control character; separate folders with /";
    snprintf(folder, DESIRED_PATH_MAX, "%.*s",
             written[0] == '/' ? 0 : (int)(files_base_name(file) - file) - 1, file);
    objection = append_parts(folder, written);
    if (objection != NULL)
        return objection;
    if (is_within(file, folder))
        return "contains this manifest; move the sources to a folder of their own, such as src";
    inside = files_skip_app(folder);
    if (is_within(folder, "apps") && inside == NULL)
        return "is the folder of an app; name a subfolder of it, or a folder outside apps/";
    if (inside != NULL && is_within(inside, "files"))
        return "is below files/, which is for spec.files; move the sources to a folder such as src";
    len = snprintf(marker, DESIRED_PATH_MAX, "%.*s/%s/", (int)(files_skip_app(file) - file), file,
                   folder);
    return len < 0 || len >= DESIRED_PATH_MAX ? "is too long" : NULL;
}

bool sources_is_in_default(const char *path, char app[NODE_NAME_MAX + 1])
{
    return desired_app_of_path(path, app) &&
           text_starts_with(path + strlen("apps/") + strlen(app), "/" SOURCES_DEFAULT "/");
}

bool sources_is_marker(const char *path)
{
    const char *inside = files_skip_app(path);

    return inside != NULL && inside[0] == '/';
}

bool sources_contain(const struct sources *sources, const char *path)
{
    for (size_t i = 0; i < sources->count; i++)
        if (is_within(path, sources->items[i].folder))
            return true;
    return false;
}

bool sources_is_built(const struct sources *sources, const char *path)
{
    for (size_t i = 0; i < sources->count; i++)
        if (sources->items[i].is_built && is_within(path, sources->items[i].folder))
            return true;
    return false;
}

bool sources_is_unclaimed(const struct sources *sources, const char *folder)
{
    return text_equals(files_skip_app(folder), SOURCES_DEFAULT) &&
           !sources_contain(sources, folder);
}

bool sources_may_name(const struct sources *sources, const char *path)
{
    return files_skip_app(path) != NULL && strlen(path) < DESIRED_PATH_MAX && desired_wants(path) &&
           (text_ends_with(path, ".yaml") || text_ends_with(path, ".yml")) &&
           !sources_contain(sources, path);
}

static int add_source(struct sources *sources, const char *file, const char *written, bool is_built,
                      struct err *err)
{
    char folder[DESIRED_PATH_MAX], marker[DESIRED_PATH_MAX];
    struct source *grown, *source;

    if (sources_resolve(file, written, folder, marker) != NULL)
        return ERR_NONE;
    for (size_t i = 0; i < sources->count; i++)
        if (strcmp(sources->items[i].marker, marker) == 0) {
            sources->items[i].is_built |= is_built;
            return ERR_NONE;
        }
    if (sources->count == SOURCES_MAX)
        return err_set(err, ERR_LIMIT, "%s: more than %d source folders in the repository", file,
                       SOURCES_MAX);
    grown = array_grow(sources->items, sources->count, &sources->room, sizeof *grown);
    if (grown == NULL)
        return err_set(err, ERR_NOMEM, "read %s: %s", file, err_text(ERR_NOMEM));
    sources->items = grown;
    source = &grown[sources->count];
    *source =
        (struct source){.folder = strdup(folder), .marker = strdup(marker), .is_built = is_built};
    if (source->folder != NULL && source->marker != NULL) {
        sources->count++;
        return ERR_NONE;
    }
    free(source->folder);
    free(source->marker);
    return err_set(err, ERR_NOMEM, "read %s: %s", file, err_text(ERR_NOMEM));
}

int sources_add_pushed(struct sources *sources, const char *folder, struct err *err)
{
    char app[DESIRED_PATH_MAX]; /* "apps/APP/", in the place of a manifest's path */

    snprintf(app, sizeof app, "%.*s", (int)(files_skip_app(folder) - folder), folder);
    return add_source(sources, app, SOURCES_DEFAULT, false, err);
}

/* The source folder of a workload's @spec as it is written; NULL: it has no build. */
static const char *find_written(const struct tree_node *spec)
{
    const struct tree_node *build = tree_get(spec, "build");
    const struct tree_node *source = tree_get(build, "source");

    if (build == NULL || build->kind != TREE_MAP)
        return NULL;
    return source != NULL && source->kind == TREE_SCALAR && !tree_is_null(source) ? source->text
                                                                                  : SOURCES_DEFAULT;
}

static int scan_spec(struct sources *sources, const char *file, const struct tree_node *spec,
                     struct err *err)
{
    const char *written = find_written(spec);
    const char *project = tree_text(tree_get(spec, "container"), "source");
    int rc = written != NULL ? add_source(sources, file, written, true, err) : ERR_NONE;

    return rc == ERR_NONE && project[0] != '\0' ? add_source(sources, file, project, true, err)
                                                : rc;
}

/* An app's settings have a spec for each of its workloads. */
static int scan_document(struct sources *sources, const char *file, const struct tree_node *root,
                         struct err *err)
{
    const struct tree_node *spec = tree_get(root, "spec");
    const struct tree_node *workloads = tree_get(spec, "workloads");
    int rc = ERR_NONE;

    if (strcmp(tree_text(root, "apiVersion"), KIND_API_VERSION) != 0)
        return ERR_NONE;
    if (workloads == NULL || workloads->kind != TREE_MAP)
        return scan_spec(sources, file, spec, err);
    for (const struct tree_node *w = workloads->first; w != NULL && rc == ERR_NONE; w = w->next)
        rc = scan_spec(sources, file, w, err);
    return rc;
}

/* Spares most manifests a second parse. */
static bool mentions_build(const struct desired_file *file)
{
    return files_mentions(file, "build") || files_mentions(file, "container");
}

int sources_scan(struct sources *sources, const struct desired_file *file, struct err *err)
{
    const struct tree_document *document = NULL;
    struct arena trees = {0};
    struct err why;
    int rc;

    if (!sources_may_name(sources, file->path) || file->size > DESIRED_FILE_MAX ||
        !files_mentions(file, "covey") || !mentions_build(file) || !files_document(file))
        return ERR_NONE;
    rc = tree_parse(&trees, file->path, file->data, file->size, &document, &why);
    if (rc == ERR_NOMEM) {
        err_set(err, rc, "%s", why.text);
    } else if (rc != ERR_NONE) {
        if (sources->unreadable.code == ERR_NONE)
            sources->unreadable = why;
        document = NULL;
        rc = ERR_NONE;
    }
    for (; rc == ERR_NONE && document != NULL; document = document->next)
        rc = scan_document(sources, file->path, document->root, err);
    arena_free(&trees);
    return rc;
}

void sources_free(struct sources *sources)
{
    for (size_t i = 0; i < sources->count; i++) {
        free(sources->items[i].folder);
        free(sources->items[i].marker);
    }
    free(sources->items);
    *sources = (struct sources){0};
}
