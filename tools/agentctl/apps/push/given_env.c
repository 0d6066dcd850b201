#include "tools/agentctl/apps/push/given_env.h"

#include <string.h>

#include "tools/agentctl/apps/change/config_import.h"
#include "tools/agentctl/repository/files/env_file.h"

/* A secret of an import is never written twice, so the one that the agent has is the branch's. */
static bool is_stored_as(const struct import *import, const char *stored, const char *value)
{
    json_t *answer = NULL;
    struct err err;
    bool is_equal;

    if (strcmp(stored, value) == 0)
        return true;
    if (!config_import_is_named_in(stored, import->name))
        return false;
    is_equal = client_post(import->context, "/v1/secrets/compare",
                           json_pack("{s:s, s:s}", "text", stored, "value", value), &answer,
                           &err) == ERR_NONE &&
               member_true(answer, "equal");
    json_decref(answer);
    return is_equal;
}

void given_env_take_changed(const struct import *import, json_t *variables, json_t *changed)
{
    json_t *given = json_object(), *named = json_object(), *visible = json_copy(variables), *value;
    const struct env_file_project project = {visible, named, .is_raw = false};
    struct text warnings = {0};
    const char *name;
    struct err err;

    /* One value may be made of another, so the second reading sees none that the file replaces. */
    (void)env_file_parse_in_project(".env", import->given_env, &project, given, &warnings, &err);
    json_object_foreach(given, name, value)
    {
        if (!json_equal(value, json_object_get(visible, name)))
            (void)json_object_del(visible, name);
    }
    (void)json_object_clear(given);
    (void)env_file_parse_in_project(".env", import->given_env, &project, given, &warnings, &err);
    json_object_foreach(given, name, value)
    {
        const char *stored = json_string_value(json_object_get(variables, name));

        if (stored != NULL && !is_stored_as(import, stored, json_string_value(value))) {
            (void)json_object_set(changed, name, value);
            (void)json_object_del(variables, name);
        }
    }
    text_free(&warnings);
    json_decref(visible);
    json_decref(named);
    json_decref(given);
}
