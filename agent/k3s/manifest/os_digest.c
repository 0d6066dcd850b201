#include "agent/k3s/manifest/os_digest.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/id.h"

#define DEPTH_MAX 32
#define DELIMITERS " \t\r\n\"',=[]{}" /* characters that end a path in YAML */

struct walk {
    const struct render *render;
    json_t *seen; /* visited paths; many folders include the same components */
    uint64_t digest;
};

/* Joins paths: "apps/web" and "../../base" give "base". Returns false if the result is outside the
 * repository or too long. */
static bool resolve_path(const char *folder, const char *relative, size_t len,
                         char path[RENDER_PATH_MAX])
{
    snprintf(path, RENDER_PATH_MAX, "%s", folder);
    for (size_t at = 0, part; at < len; at += part + 1) {
        size_t used = strlen(path);
        part = strcspn(relative + at, "/");
        part = part < len - at ? part : len - at;
        if (part == 2 && strncmp(relative + at, "..", 2) == 0) {
            char *slash = strrchr(path, '/');
            if (used == 0)
                return false;
            *(slash != NULL ? slash : path) = '\0';
        } else if (part > 0 && (part != 1 || relative[at] != '.')) {
            if (used + part + 2 > RENDER_PATH_MAX)
                return false;
            snprintf(path + used, RENDER_PATH_MAX - used, "%s%.*s", used > 0 ? "/" : "", (int)part,
                     relative + at);
        }
    }
    return true;
}

static void hash_path(struct walk *walk, const char *path, int depth);

/* Hashes the paths in @text, a file in @folder, that are hidden or lead out of the folder. */
static void hash_references(struct walk *walk, const char *folder, const char *text, int depth)
{
    char path[RENDER_PATH_MAX];

    for (size_t len; *(text += strspn(text, DELIMITERS)) != '\0'; text += len) {
        len = strcspn(text, DELIMITERS);
        if ((text[0] == '.' || memmem(text, len, "/.", 2) != NULL) &&
            resolve_path(folder, text, len, path))
            hash_path(walk, path, depth + 1);
    }
}

static void hash_file(struct walk *walk, const char *path, int depth)
{
    const char *slash = strrchr(path, '/'), *name = slash != NULL ? slash + 1 : path;
    size_t size;
    char *text = render_text(walk->render, path, &size), folder[RENDER_PATH_MAX];

    walk->digest = hash64_mix(walk->digest, hash64_string(path));
    if (text == NULL)
        return;
    walk->digest = hash64_mix(walk->digest, hash64(text, size));
    snprintf(folder, sizeof folder, "%.*s", slash != NULL ? (int)(slash - path) : 0, path);
    if (strstr(name, "ustomization") != NULL)
        hash_references(walk, folder, text, depth);
    free(text);
}

/* Hashes a file, or a folder recursively. */
static void hash_path(struct walk *walk, const char *path, int depth)
{
    json_t *names, *name;
    char inner[RENDER_PATH_MAX];
    size_t at;

    if (depth > DEPTH_MAX || json_object_get(walk->seen, path) != NULL)
        return;
    json_object_set_new(walk->seen, path, json_true());
    names = render_list(walk->render, path);
    if (names == NULL)
        hash_file(walk, path, depth);
    json_array_foreach(names, at, name)
    {
        if (render_join(path, name, inner))
            hash_path(walk, inner, depth + 1);
    }
    json_decref(names);
}

uint64_t digest_rendered(const struct render *render, const char *path, const char *overlay)
{
    struct walk walk = {render, json_object(), hash64_string(overlay)};
    const char *at = overlay;

    walk.digest = hash64_mix(walk.digest, hash64_string(path));
    hash_path(&walk, path, 0);
    while ((at = strstr(at, "../tree/")) != NULL) {
        char named[RENDER_PATH_MAX];
        at += strlen("../tree/");
        if (resolve_path("", at, strcspn(at, DELIMITERS), named))
            hash_path(&walk, named, 0);
    }
    json_decref(walk.seen);
    return walk.digest;
}
