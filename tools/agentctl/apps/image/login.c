/* The option --login, and the cluster's logins for registries. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/desired/image/login.h"
#include "agent/desired/versions.h"
#include "tools/agentctl/apps/change/change.h"
#include "tools/agentctl/apps/image/image.h"
#include "tools/agentctl/repository/files/secret_file.h"

#define PASSWORD_MAX 4096

int image_read_login(const struct context *context, char **login, struct err *err)
{
    const char *user = option_value(context, "--login");
    char *password = NULL;
    size_t length = 0;
    int rc;

    if (user == NULL)
        return ERR_NONE;
    if (user[0] == '\0' || strchr(user, ':') != NULL)
        return err_set(err, ERR_USAGE,
                       "--login takes only the user's name. The password or token is read from "
                       "standard input, where other users of the Pi cannot see it");
    if (isatty(STDIN_FILENO)) {
        rc = secret_prompt("the password or token", &password, &length, err);
    } else {
        fprintf(stderr, "Reading the password or token of %s from standard input.\n", user);
        rc = secret_file_read_text("-", PASSWORD_MAX, &password, &length, NULL, err);
    }
    if (rc != ERR_NONE)
        return rc;
    password[strcspn(password, "\r\n")] = '\0';
    if (password[0] == '\0')
        rc = err_set(err, ERR_USAGE, "--login needs the password or token on standard input");
    else if (asprintf(login, "%s:%s", user, password) < 0)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    secret_free(password, length);
    return rc;
}

/* ---- the cluster's logins ---- */

struct registry_secret {
    char registry[LOGIN_REGISTRY_MAX];
    char name[NODE_NAME_MAX + 1];
    char path[DESIRED_PATH_MAX];
};

/* A word that is no host would be read as a user of Docker Hub, who must not get the password. */
static int name_secret(const char *written, struct registry_secret *secret, struct err *err)
{
    char example[IMAGE_NAME_MAX];
    struct image_name name;

    snprintf(example, sizeof example, "%.300s/a/b", written);
    if (image_name_parse(example, &name, NULL) != ERR_NONE || strcmp(name.repository, "a/b") != 0)
        return err_set(err, ERR_USAGE,
                       "\"%.80s\" is no registry. Name only its host, such as ghcr.io or docker.io",
                       written);
    (void)login_format_registry(&name, secret->registry);
    snprintf(secret->name, sizeof secret->name, LOGIN_SECRET_PREFIX "%016" PRIx64,
             hash64_string(secret->registry));
    snprintf(secret->path, sizeof secret->path, "apps/" LOGIN_APP "/%s.yaml", secret->name);
    return ERR_NONE;
}

static int seal_for_cluster(const struct context *context, const struct registry_secret *secret,
                            char **document, struct err *err)
{
    char *login = NULL;
    json_t *values;
    int rc;

    if (!cluster_knows(context, SCHEMA_0_8))
        return err_set(
            err, ERR_VERSION,
            "a Pi still runs Covey 0.7, which would not use this login. Upgrade it first");
    rc = image_read_login(context, &login, err);
    if (rc != ERR_NONE)
        return rc;
    if (login == NULL)
        return err_set(err, ERR_USAGE, "image login needs --login USER");
    values = json_pack("{s:s, s:s}", IMAGE_LOGIN_KEY, login, LOGIN_REGISTRY_KEY, secret->registry);
    rc = values != NULL ? secret_seal_values(context, secret->name, values, document, err)
                        : err_set(err, ERR_USAGE, "the login is not UTF-8");
    json_decref(values);
    secret_free(login, strlen(login));
    return rc;
}

/* A @document of NULL removes the secret. */
static int commit_secret(const struct context *context, const struct registry_secret *secret,
                         const char *document)
{
    char subject[sizeof "Remove the login for " + LOGIN_REGISTRY_MAX];
    struct file_change change = {.subject = subject, .app = ""};
    struct err err;
    struct desired *desired = branch_read_for_change(context, &change.before, &err);
    int status;

    snprintf(subject, sizeof subject, "%s the login for %s", document != NULL ? "Set" : "Remove",
             secret->registry);
    change.files = json_pack("{s:s?}", secret->path, document);
    if (desired == NULL)
        status = fail(&err);
    else if (document == NULL && desired_secret(desired, secret->name) == NULL)
        status = fail_with(ERR_NOTFOUND, "the cluster has no login for %s", secret->registry);
    else
        status = change_deploy(context, &change);
    desired_free(desired);
    json_decref(change.files);
    json_decref(change.before);
    return status;
}

int image_log_in(const struct context *context, const char *registry)
{
    struct registry_secret secret;
    char *document = NULL;
    struct err err;
    int status;

    if (name_secret(registry, &secret, &err) != ERR_NONE ||
        seal_for_cluster(context, &secret, &document, &err) != ERR_NONE)
        return fail(&err);
    status = commit_secret(context, &secret, document);
    if (status == 0)
        printf("Every app now uses this login for images that begin with %s/. It has not been "
               "tried: image show IMAGE\n",
               secret.registry);
    free(document);
    return status;
}

int image_log_out(const struct context *context, const char *registry)
{
    struct registry_secret secret;
    struct err err;

    return name_secret(registry, &secret, &err) == ERR_NONE ? commit_secret(context, &secret, NULL)
                                                            : fail(&err);
}
