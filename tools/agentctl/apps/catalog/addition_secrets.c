/* The passwords of an entry. They reach Git only sealed, and are printed at most once. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tools/agentctl/apps/catalog/addition.h"
#include "tools/agentctl/repository/files/login_secret.h"
#include "tools/agentctl/repository/files/secret_file.h"

static void format_path(const char *app, const char *name, char path[DESIRED_PATH_MAX])
{
    snprintf(path, DESIRED_PATH_MAX, "apps/%.63s/secret-%.63s.yaml", app, name);
}

int addition_seal(struct addition *a, const char *app, const char *name, json_t *values,
                  struct err *err)
{
    char path[DESIRED_PATH_MAX], *document = NULL;
    int rc = secret_seal_values(a->context, name, values, &document, err);

    format_path(app, name, path);
    if (rc == ERR_NONE)
        rc = addition_write(a, path, document, err);
    free(document);
    return rc;
}

static int generate_secret(struct addition *a, const char *app, const struct tree_node *secret,
                           struct err *err)
{
    const char *key = tree_text(secret, "key"), *user = tree_text(secret, "user");
    char password[LOGIN_PASSWORD_SIZE];
    json_t *values = NULL;
    int rc = ERR_NONE;

    login_make_password(password);
    if (strcmp(key, "htpasswd") == 0)
        rc = login_make_htpasswd(user, password, &values, err);
    else
        values = json_pack("{s:s}", key, password);
    if (rc == ERR_NONE)
        rc = addition_seal(a, app, tree_text(secret, "name"), values, err);
    if (rc == ERR_NONE && user[0] != '\0')
        text_put(&a->logins, "log in to %s as %s with the password %s\n", app, user, password);
    json_decref(values);
    return rc;
}

/* The commit itself has the earlier password of an app that comes back. */
static bool has_secret(const struct addition *a, const char *app, const char *name)
{
    char path[DESIRED_PATH_MAX];

    format_path(app, name, path);
    return desired_secret(a->desired, name) != NULL || json_object_get(a->files, path) != NULL;
}

int addition_generate_secrets(struct addition *a, const struct catalog_parts *parts, bool renews,
                              struct err *err)
{
    int rc = ERR_NONE;

    for (size_t i = 0; i < parts->count; i++) {
        const struct tree_node *secret = patch_first(tree_get(parts->list[i], "secrets"));

        for (; secret != NULL && rc == ERR_NONE; secret = secret->next) {
            bool exists = has_secret(a, parts->list[0]->key, tree_text(secret, "name"));
            bool is_login = tree_get(secret, "user") != NULL;

            if (!exists || (renews && is_login))
                rc = generate_secret(a, parts->list[0]->key, secret, err);
        }
    }
    return rc;
}
