#include "tools/agentctl/apps/change/config_import.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/desired.h"
#include "agent/desired/yaml/formats.h"
#include "proto/base/encoding.h"
#include "proto/base/text.h"
#include "proto/wire/keys.h"
#include "tools/agentctl/generate/secret_value.h"
#include "tools/agentctl/repository/files/secret_file.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define FOLDER "apps/%.63s/secret-"
#define NAME_START "%.40s-dotenv-"

/* A .env file was written for another computer. NULL: the variable is taken. */
static const char *find_objection(const char *name, const struct config_import *import)
{
    static const char *const own[] = {"HOME", "HOST", "METRICS_PORT", "PATH", "PORT", NULL};

    if (import->clear == NULL && (text_list_has(own, name) || text_starts_with(name, "PORT_")))
        return "Covey sets it";
    if (strstr(member_string(import->present, name), "${service:") != NULL)
        return "it leads to a server of this cluster. To replace it, unset it first";
    return NULL;
}

static int check_variable(const char *name, const json_t *value, struct err *err)
{
    const char *text = json_string_value(value);
    size_t size = json_string_length(value);

    if (!format_env_name.check(name))
        return err_set(err, ERR_INVALID, "%.63s cannot be the name of a variable; expected %s",
                       name, format_env_name.expected);
    for (size_t at = 0, step; at < size; at += step) {
        step = utf8_sequence(text + at, size - at);
        if (step == 0)
            return err_set(err, ERR_INVALID,
                           "the value of %s is not UTF-8. Save the file as UTF-8, and not as ANSI",
                           name);
    }
    return ERR_NONE;
}

static int choose_variables(json_t *all, const struct config_import *import, struct err *err)
{
    const char *name;
    json_t *value;
    void *next;

    json_object_foreach_safe(all, next, name, value)
    {
        const char *objection = find_objection(name, import);

        if (check_variable(name, value, err) != ERR_NONE)
            return err->code;
        if (objection == NULL)
            continue;
        fprintf(stderr, VERDICT_PREFIX "%s is left out, because %s\n", name, objection);
        json_object_del(all, name);
    }
    if (json_object_size(all) == 0)
        return err_set(err, ERR_INVALID, "the file has no other variable, so nothing was changed");
    return ERR_NONE;
}

/* Each has a new name: an earlier one may still have other variables, and a build runs again only
 * if the text of a variable changes. */
void config_import_name_secret(const char *app, char name[NODE_NAME_MAX + 1],
                               char path[DESIRED_PATH_MAX])
{
    uint32_t unique;

    (void)keys_start(NULL); /* the sealing reports its failure */
    keys_random(&unique, sizeof unique);
    snprintf(name, NODE_NAME_MAX + 1, NAME_START "%08x", app, (unsigned)unique);
    snprintf(path, DESIRED_PATH_MAX, FOLDER "%s.yaml", app, name);
}

bool config_import_is_named_in(const char *value, const char *app)
{
    char start[2 * NODE_NAME_MAX];

    snprintf(start, sizeof start, "${secret:" NAME_START, app);
    return strstr(value, start) != NULL;
}

int config_import_seal(const struct context *context, const char *app, json_t *imported,
                       json_t *values, json_t *secrets, struct err *err)
{
    char secret[NODE_NAME_MAX + 1], path[DESIRED_PATH_MAX], *document = NULL;
    json_t *sealed = json_object(), *value;
    const char *name;
    int rc = ERR_NONE;

    config_import_name_secret(app, secret, path);
    json_object_foreach(imported, name, value)
    {
        /* ${NAME:-default} in a Compose file must see that a value is empty. */
        bool is_empty = json_string_length(value) == 0;
        json_t *text = is_empty ? json_string("") : json_sprintf("${secret:%s/%s}", secret, name);

        if (json_object_set_new(values, name, text) != 0 ||
            (!is_empty && json_object_set(sealed, name, value) != 0))
            rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    }
    if (rc == ERR_NONE && json_object_size(sealed) > 0)
        rc = secret_seal_values(context, secret, sealed, &document, err);
    if (document != NULL && json_object_set_new(secrets, path, json_string(document)) != 0)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    free(document);
    json_decref(sealed);
    return rc;
}

int config_import_keep_clear(const char *name, const char *value, struct err *err)
{
    int rc = secret_value_check_clear(name, value, err);

    if (rc == ERR_NONE)
        fprintf(stderr,
                VERDICT_PREFIX "%s is not sealed, because it names an image, a port or a path\n",
                name);
    return rc;
}

/* Moves the variables of @imported that are among @clear to @values. */
static int move_clear(json_t *imported, const json_t *clear, json_t *values, struct err *err)
{
    const char *name;
    json_t *value;
    void *next;

    json_object_foreach_safe(imported, next, name, value)
    {
        if (json_object_get(clear, name) == NULL)
            continue;
        if (config_import_keep_clear(name, json_string_value(value), err) != ERR_NONE)
            return err->code;
        json_object_set(values, name, value);
        json_object_del(imported, name);
    }
    return ERR_NONE;
}

int config_import_read(const struct context *context, const struct config_import *import,
                       struct err *err)
{
    json_t *imported = json_object();
    int rc = secret_read_env_file("-", imported, err);

    if (rc == ERR_NONE)
        rc = choose_variables(imported, import, err);
    if (rc == ERR_NONE)
        rc = move_clear(imported, import->clear, import->values, err);
    if (rc == ERR_NONE)
        rc = config_import_seal(context, import->app, imported, import->values, import->secrets,
                                err);
    json_decref(imported);
    return rc;
}

/* Whether one of @texts, other than the file @own and those in @replaced, contains @secret. */
static bool is_named(json_t *texts, const json_t *replaced, const char *own, const char *secret)
{
    const char *path;
    json_t *text;

    json_object_foreach(texts, path, text)
    {
        bool counts = strcmp(path, own) != 0 && json_object_get(replaced, path) == NULL;

        if (counts && json_is_string(text) && strstr(json_string_value(text), secret) != NULL)
            return true;
    }
    return false;
}

static void remove_unused(const json_t *base, const char *app, json_t *files)
{
    json_t *texts = json_object_get(base, "files"), *text;
    char start[DESIRED_PATH_MAX], secret[NODE_NAME_MAX + 1];
    int folder = snprintf(start, sizeof start, FOLDER, app);
    const char *path;

    snprintf(start, sizeof start, FOLDER NAME_START, app, app);
    json_object_foreach(texts, path, text)
    {
        if (!text_starts_with(path, start))
            continue;
        snprintf(secret, sizeof secret, "%.*s", (int)strcspn(path + folder, "."), path + folder);
        if (!is_named(texts, files, path, secret) && !is_named(files, NULL, path, secret))
            json_object_set_new(files, path, json_null());
    }
}

void config_import_remove_unused(const json_t *base, json_t *files)
{
    json_t *changed = json_copy(files), *text;
    char app[NODE_NAME_MAX + 1];
    const char *path;

    json_object_foreach(changed, path, text)
    {
        if (json_is_string(text) && desired_app_of_path(path, app))
            remove_unused(base, app, files);
    }
    json_decref(changed);
}
