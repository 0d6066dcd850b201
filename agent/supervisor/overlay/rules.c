#include "agent/supervisor/overlay/rules.h"

#include <assert.h>
#include <string.h>

const char *overlay_layer_name(size_t layer)
{
    assert(layer < OVERLAY_LAYERS);
    return layer == 0 ? OVERLAY_MAIN : OVERLAY_SECOND;
}

size_t overlay_measure_place(const char *path)
{
    size_t start = strlen(OVERLAY_CONTAINERS "/");
    const char *end =
        strncmp(path, OVERLAY_CONTAINERS "/", start) == 0 ? strchr(path + start, '/') : NULL;

    return end != NULL ? (size_t)(end + 1 - path) : 0;
}

const char *overlay_split_path(const char *path, size_t *layer)
{
    size_t length;

    path += overlay_measure_place(path);
    length = strcspn(path, "/");
    for (size_t i = 0; i < OVERLAY_LAYERS; i++) {
        const char *name = overlay_layer_name(i);

        if (strlen(name) == length && memcmp(name, path, length) == 0) {
            *layer = i;
            return path + length + (path[length] == '/');
        }
    }
    return NULL;
}

/* ---- patterns ---- */

/* Matches the first name of @path by the first name of @pattern. fnmatch would add the locale's
 * tables to the static agent-shim. */
static bool matches_name(const char *pattern, const char *path)
{
    const char *end = pattern + strcspn(pattern, "/ ");
    const char *after_star = NULL, *retry = path;

    while (*path != '\0' && *path != '/') {
        if (pattern < end && *pattern == '*') {
            after_star = ++pattern;
            retry = path;
        } else if (pattern < end && (*pattern == '?' || *pattern == *path)) {
            pattern++;
            path++;
        } else if (after_star != NULL) {
            pattern = after_star;
            path = ++retry;
        } else {
            return false;
        }
    }
    return pattern + strspn(pattern, "*") == end;
}

static const char *skip_name(const char *path)
{
    const char *slash = strchr(path, '/');

    return slash != NULL ? slash + 1 : NULL;
}

static bool matches_from_top(const char *pattern, const char *path)
{
    for (; path != NULL && matches_name(pattern, path); path = skip_name(path)) {
        pattern += strcspn(pattern, "/ ");
        if (*pattern++ != '/')
            return true;
    }
    return false;
}

static bool matches_pattern(const char *pattern, const char *path)
{
    if (pattern[strcspn(pattern, "/ ")] == '/')
        return matches_from_top(pattern + (pattern[0] == '/'), path);
    while (path != NULL && !matches_name(pattern, path))
        path = skip_name(path);
    return path != NULL;
}

bool overlay_matches(const char *patterns, const char *path)
{
    for (const char *at = patterns; *at != '\0'; at += strspn(at, " ")) {
        if (matches_pattern(at, path))
            return true;
        at += strcspn(at, " ");
    }
    return false;
}

bool overlay_is_data_path(const char *path)
{
    return overlay_matches("/data /instance /storage /uploads", path);
}

/* ---- files ---- */

enum overlay_action overlay_judge_file(const struct overlay_file *file)
{
    /* The kernel also copies a file to the layer for a chmod, or when it is opened for writing. */
    bool is_unchanged = file->equals_base && !file->is_marked && !file->has_log;
    bool yields = (file->is_code || file->hides_directory) && !file->is_database && !file->has_log;
    /* The owner has stopped tracking a file that the program uses, which must not start empty. */
    bool is_untracked_data =
        file->is_removed && !yields && (file->is_database || file->is_rewritten);

    assert(!(file->equals_build && file->hides_directory));
    if (file->is_cache || (is_unchanged && !is_untracked_data))
        return OVERLAY_DROP;
    if (file->is_reset && !file->is_database && !file->has_log)
        return OVERLAY_DROP;
    /* The owner has committed a copy of the file. A rollback must not take the file along. */
    if (file->equals_build && yields)
        return file->is_pushed ? OVERLAY_SAVE : OVERLAY_DROP;
    if (file->equals_build)
        return OVERLAY_MARK;
    if (!file->is_pushed)
        return OVERLAY_KEEP;
    return yields ? OVERLAY_SET_ASIDE : OVERLAY_OVERRIDE;
}

/* ---- packages ---- */

/* The last name in the first @length bytes of @path. */
static const char *find_last_name(const char *path, size_t length)
{
    const char *slash = memrchr(path, '/', length);

    return slash != NULL ? slash + 1 : path;
}

static bool ends_with_name(const char *path, size_t length, const char *name)
{
    const char *last = find_last_name(path, length);

    return (size_t)(path + length - last) == strlen(name) && memcmp(last, name, strlen(name)) == 0;
}

static bool holds_packages(const char *path, size_t length)
{
    const char *last = find_last_name(path, length);
    bool is_npm_scope = last > path && last[0] == '@' &&
                        ends_with_name(path, (size_t)(last - 1 - path), "node_modules");

    return is_npm_scope || ends_with_name(path, length, "node_modules") ||
           ends_with_name(path, length, "site-packages");
}

bool overlay_holds_packages(const char *path)
{
    return holds_packages(path, strlen(path));
}

bool overlay_is_package(const char *path)
{
    const char *name = find_last_name(path, strlen(path));
    /* node_modules/.bin and .cache belong to all packages. */
    bool is_shared = name[0] == '.' || overlay_holds_packages(path);

    return name > path && !is_shared && holds_packages(path, (size_t)(name - 1 - path));
}

enum overlay_package_action overlay_judge_package(const struct overlay_package *package)
{
    bool is_own_version = package->hides_pushed || package->is_added;
    /* It has replaced the package of a build before the base, to which this may be a rollback. */
    bool has_returned = package->hides_pushed && package->is_added;

    assert(!package->is_added || (package->is_in_build && package->is_pushed));
    if (!is_own_version)
        return OVERLAY_PACKAGE_BY_FILE;
    if (!package->is_in_build || !package->is_pushed || has_returned)
        return OVERLAY_PACKAGE_KEEP;
    /* The program must not start without its database, even if that mixes two versions. */
    return package->has_database ? OVERLAY_PACKAGE_BY_FILE : OVERLAY_PACKAGE_SET_ASIDE;
}

/* ---- layers ---- */

static bool find_use(const enum overlay_use uses[OVERLAY_LAYERS], enum overlay_use use,
                     size_t *layer)
{
    for (size_t i = 0; i < OVERLAY_LAYERS; i++) {
        if (uses[i] == use) {
            *layer = i;
            return true;
        }
    }
    return false;
}

enum overlay_step overlay_choose_step(const enum overlay_use uses[OVERLAY_LAYERS], size_t *layer)
{
    *layer = 0;
    if (find_use(uses, OVERLAY_SAME, layer))
        return OVERLAY_JOIN;
    if (find_use(uses, OVERLAY_CLOSING, layer))
        return OVERLAY_WAIT;
    if (find_use(uses, OVERLAY_OTHER_WITH_DATA, layer))
        return OVERLAY_BLOCKED;
    if (!find_use(uses, OVERLAY_OTHER, layer))
        return OVERLAY_MOUNT_ALONE;
    return find_use(uses, OVERLAY_FREE, layer) ? OVERLAY_MOUNT_BESIDE : OVERLAY_BLOCKED;
}
