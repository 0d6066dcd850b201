#include "agent/desired/settings/recipe_keys.h"

#include <string.h>

#include "agent/desired/yaml/report.h"
#include "proto/base/id.h"
#include "proto/base/text.h"

/* A folder's name gets into shell commands. */
#define FOLDER_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_./-"

#define CONTAINER_KEYS "way", "composeFile", "dockerfile", "profiles", "skip", "web"
#define KEYS_OF_0_8 "without", "data", "leaveData", "logins"

const char *const recipe_sections[] = {"processes", "source", NULL};

static const char *const source_keys[] = {"folder",    "frontEnd", "version",    "install",
                                          "build",     "proxy",    "submodules", CONTAINER_KEYS,
                                          KEYS_OF_0_8, NULL};
const char *const recipe_container_keys[] = {CONTAINER_KEYS, NULL};
const char *const recipe_keys_of_0_8[] = {KEYS_OF_0_8, NULL};

int recipe_keys_check_name(const char *section, const char *name, struct err *err)
{
    char known[ERR_TEXT_MAX / 2] = "";

    if (strcmp(section, "processes") == 0) {
        if (name_valid(name) && strlen(name) <= RECIPE_TYPE_MAX)
            return ERR_NONE;
        return err_set(err, ERR_USAGE,
                       "expected processes.web, processes.release or another type of at most %d of "
                       "a-z, 0-9 and -",
                       RECIPE_TYPE_MAX);
    }
    if (text_list_has(source_keys, name))
        return ERR_NONE;
    if (report_suggest(name, source_keys) != NULL)
        return err_set(err, ERR_USAGE, "there is no setting source.%.63s; did you mean source.%s?",
                       name, report_suggest(name, source_keys));
    for (size_t i = 0; source_keys[i] != NULL; i++)
        text_join(known, sizeof known, ", ", "%s", source_keys[i]);
    return err_set(err, ERR_USAGE, "there is no setting source.%.63s. The fields of source are: %s",
                   name, known);
}

static bool is_folder(const char *text)
{
    size_t length = strlen(text);
    bool is_plain = length < RECIPE_FOLDER_MAX && strspn(text, FOLDER_BYTES) == length;
    bool stays_inside = text[0] != '/' && strstr(text, "..") == NULL;

    return is_plain && stays_inside && !text_starts_with(text, "./") && !text_ends_with(text, "/");
}

/* What source.@name must be, if @text is not that; else NULL. */
static const char *check_source(const char *name, const char *text)
{
    static const char *const ways[] = {"compose", "dockerfile", "language", NULL};

    if (strcmp(name, "folder") == 0 || strcmp(name, "frontEnd") == 0)
        return is_folder(text) ? NULL : "a folder of the app such as apps/web, or . for its top";
    if (strcmp(name, "way") == 0)
        return text_list_has(ways, text) ? NULL : "compose, dockerfile or language";
    if (strcmp(name, "dockerfile") == 0)
        return is_folder(text) ? NULL : "a file of the app, such as docker/Dockerfile";
    if (strcmp(name, "proxy") == 0 || strcmp(name, "logins") == 0)
        return strcmp(text, "true") == 0 ? NULL : "true";
    if (strcmp(name, "submodules") == 0)
        return strcmp(text, "skip") == 0 ? NULL : "skip";
    return NULL;
}

int recipe_keys_check_value(const char *section, const char *name, const struct tree_node *value,
                            struct err *err)
{
    const char *expected = NULL;

    if (tree_is_null(value))
        return ERR_NONE;
    if (value->kind != TREE_SCALAR || value->text[0] == '\0' || strpbrk(value->text, "\r\n"))
        expected = "one line of text";
    else if (strcmp(section, "source") == 0)
        expected = check_source(name, value->text);
    if (expected == NULL)
        return ERR_NONE;
    return err_set(err, ERR_USAGE, "%s.%.63s: expected %s", section, name, expected);
}
