/* Paths among the pushed files. */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "tools/agentctl/generate/compose/inside.h"

#define SYMBOLIC_LINK_MODE "120000"

const char *path_resolve(struct compose *c, const char *folder, const char *path)
{
    char resolved[DESIRED_PATH_MAX];
    bool is_below_pwd = strcmp(path, COMPOSE_PWD) == 0 || path_below(path, COMPOSE_PWD) != NULL;
    size_t used =
        (size_t)snprintf(resolved, sizeof resolved, "%s", is_below_pwd ? c->folder : folder);

    if (is_below_pwd)
        path += strlen(COMPOSE_PWD) + strspn(path + strlen(COMPOSE_PWD), "/");
    if (path[0] == '/' || path[0] == '~' || used >= sizeof resolved)
        return NULL;
    /* A file that was written on Windows may have backslashes. */
    for (size_t length; *path != '\0'; path += length + (path[length] != '\0')) {
        const char *slash = strrchr(resolved, '/');
        bool goes_up;

        length = strcspn(path, "/\\");
        goes_up = length == 2 && text_starts_with(path, "..");
        if (length == 0 || (length == 1 && path[0] == '.'))
            continue;
        if (goes_up ? used == 0 : used + length + 2 > sizeof resolved)
            return NULL;
        if (goes_up)
            resolved[used = slash != NULL ? (size_t)(slash - resolved) : 0] = '\0';
        else
            used +=
                (size_t)sprintf(resolved + used, "%s%.*s", used > 0 ? "/" : "", (int)length, path);
    }
    return compose_format(c, "%s", resolved);
}

const char *path_folder(struct compose *c, const char *path)
{
    const char *slash = strrchr(path, '/');

    return compose_format(c, "%.*s", slash != NULL ? (int)(slash - path) : 0, path);
}

const char *path_below(const char *path, const char *folder)
{
    if (folder[0] == '\0')
        return path;
    return text_starts_with(path, folder) && path[strlen(folder)] == '/' ? path + strlen(folder) + 1
                                                                         : NULL;
}

bool path_is_file(const struct compose_input *input, const char *path)
{
    return json_object_get(input->listing, path) != NULL;
}

bool path_is_link(const struct compose_input *input, const char *path)
{
    const char *mode = json_string_value(json_object_get(input->listing, path));

    return mode != NULL && text_starts_with(mode, SYMBOLIC_LINK_MODE);
}

const char *path_find_file(const struct compose_input *input, const char *path)
{
    const char *file, *found = NULL;
    const json_t *unused;

    json_object_foreach(input->listing, file, unused)
    {
        if (strcmp(file, path) == 0 || (found == NULL && strcasecmp(file, path) == 0))
            found = file;
    }
    return found;
}

/* The cluster's copy gains the pins, and loses the .env, so neither counts. */
uint64_t path_hash(const struct compose *c, const char *path)
{
    const json_t *content;
    const char *file;
    uint64_t hash = 0;

    json_object_foreach(c->input->listing, file, content)
    {
        bool counts =
            strcmp(file, COMPOSE_PINS) != 0 && !text_equals(path_below(file, c->folder), ".env");

        if (counts && (strcmp(file, path) == 0 || path_below(file, path) != NULL))
            hash += hash64_mix(hash64_string(file), hash64_string(json_string_value(content)));
    }
    return hash;
}

static bool find_first(const struct compose_input *input, const char *const *names,
                       char path[DESIRED_PATH_MAX])
{
    const char *folder = compose_read_setting(input, "folder");
    bool is_top = folder == NULL || strcmp(folder, ".") == 0;
    const char *similar = NULL;

    for (; *names != NULL; names++) {
        snprintf(path, DESIRED_PATH_MAX, "%s%s%s", is_top ? "" : folder, is_top ? "" : "/", *names);
        if (path_is_file(input, path))
            return true;
        if (similar == NULL)
            similar = path_find_file(input, path);
    }
    if (similar != NULL)
        snprintf(path, DESIRED_PATH_MAX, "%s", similar);
    return similar != NULL;
}

bool compose_find_file(const struct compose_input *input, char path[DESIRED_PATH_MAX])
{
    static const char *const names[] = {"compose.yaml", "compose.yml", "docker-compose.yml",
                                        "docker-compose.yaml", NULL};
    const char *chosen = compose_read_setting(input, "composeFile");

    if (chosen == NULL)
        return find_first(input, names, path);
    snprintf(path, DESIRED_PATH_MAX, "%.*s", (int)strcspn(chosen, ","), chosen);
    return true;
}

bool compose_find_dockerfile(const struct compose_input *input, char path[DESIRED_PATH_MAX])
{
    static const char *const names[] = {"Dockerfile", "Containerfile", NULL};
    const char *chosen = compose_read_setting(input, "dockerfile");

    if (chosen == NULL)
        return find_first(input, names, path);
    snprintf(path, DESIRED_PATH_MAX, "%s", chosen);
    return true;
}
