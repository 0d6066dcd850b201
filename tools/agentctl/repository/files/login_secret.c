#include "tools/agentctl/repository/files/login_secret.h"

#include <stdio.h>
#include <string.h>

#include "agent/sys/os_child.h"
#include "proto/wire/keys.h"
#include "tools/agentctl/repository/files/secret_file.h"

#define HASH_MS 60000
#define HASH_SIZE 256

void login_make_password(char password[LOGIN_PASSWORD_SIZE])
{
    /* 32 characters that are hard to mix up, so each has 5 bits without a bias. */
    static const char alphabet[] = "abcdefghijkmnpqrstuvwxyz23456789";

    keys_random(password, LOGIN_PASSWORD_SIZE);
    for (size_t i = 0; i < LOGIN_PASSWORD_SIZE; i++)
        password[i] = alphabet[(unsigned char)password[i] % (sizeof alphabet - 1)];
    password[LOGIN_PASSWORD_SIZE - 1] = '\0';
}

int login_make_htpasswd(const char *user, const char *password, json_t **values, struct err *err)
{
    static const char *const argv[] = {"openssl", "passwd", "-6", "-stdin", NULL};
    const struct child_spec spec = {.argv = argv,
                                    .input = password,
                                    .input_size = strlen(password),
                                    .output_max = HASH_SIZE,
                                    .timeout_ms = HASH_MS};
    struct child_result result = {0};
    int rc = child_run(&spec, &result, err);

    if (rc == ERR_NONE && result.status != 0)
        rc = child_failed(&result, ERR_IO, err, "hash a password with openssl");
    if (rc == ERR_NONE)
        *values = json_pack("{s:s++}", "htpasswd", user, ":", result.output);
    child_result_free(&result);
    return rc;
}

int login_secret_make(const struct context *context, const char *app, const char *user,
                      const char *password, struct login_secret *secret, struct err *err)
{
    json_t *values = NULL;
    int rc = login_make_htpasswd(user, password, &values, err);

    *secret = (struct login_secret){0};
    snprintf(secret->name, sizeof secret->name, "%.57s-login", app);
    snprintf(secret->path, sizeof secret->path, "apps/%.63s/secret-%s.yaml", app, secret->name);
    if (rc == ERR_NONE)
        rc = secret_seal_values(context, secret->name, values, &secret->document, err);
    json_decref(values);
    return rc;
}
