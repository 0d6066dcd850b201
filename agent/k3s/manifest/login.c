#include "agent/k3s/manifest/login.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/k3s/manifest/document.h"
#include "agent/k3s/manifest/flux.h"
#include "agent/k3s/manifest/object.h"

#define OCI "oci://"
#define DOCKER_KEY ".dockerconfigjson"

/* Decodes the Secret that @repository names at @field, if any, into @keys. */
static int read_secret(const json_t *repository, const char *field,
                       const struct values_source *source, json_t *keys, struct err *err)
{
    const char *name = object_text(repository, field), *key;
    const char *ns = object_text_or(repository, "metadata.namespace", FLUX_NAMESPACE);
    json_t *found, *value;
    int rc = ERR_NONE;

    if (name[0] == '\0')
        return ERR_NONE;
    found = source->find(source->context, "Secret", ns, name);
    if (json_object_size(found) == 0)
        rc = err_set(err, ERR_NOTFOUND, "the Secret %s/%s of its chart's repository: %s", ns, name,
                     json_is_null(found) ? "k3s does not answer"
                                         : "it is neither in the repository nor in the cluster");
    json_object_foreach(json_object_get(found, "data"), key, value)
    {
        char *plain = document_decode(object_text(value, ""), NULL);
        json_object_set_new(keys, key, json_string(plain));
        free(plain);
    }
    json_decref(found);
    return rc;
}

/* Copies the key @name to @to. Flux still accepts @old_name for it. */
static void copy_key(const json_t *keys, const char *name, const char *old_name, json_t *to,
                     const char *new_name)
{
    json_t *value = json_object_get(keys, name);

    json_object_set(to, new_name, value != NULL ? value : json_object_get(keys, old_name));
}

/* Writes Docker's config.json for the registry of @url, unless @keys has one. */
static void add_registry_login(const json_t *keys, const char *url, json_t *data)
{
    const char *host = url + strlen(OCI);
    json_t *pair, *config;
    char *text;

    if (json_object_set(data, DOCKER_KEY, json_object_get(keys, DOCKER_KEY)) == 0 ||
        json_object_get(keys, "username") == NULL)
        return;
    pair = json_sprintf("%s:%s", object_text(keys, "username"), object_text(keys, "password"));
    config = json_pack("{s:{s%:{s:o}}}", "auths", host, strcspn(host, "/"), "auth",
                       document_encode_string(pair));
    text = json_dumps(config, JSON_COMPACT);
    json_object_set_new(data, DOCKER_KEY, json_string(text));
    free(text);
    json_decref(config);
    json_decref(pair);
}

static int add_secret(json_t *chart, const char *field, json_t *data, json_t **secret,
                      struct err *err)
{
    char name[300];

    snprintf(name, sizeof name, "%.200s-chart-login", object_name(chart));
    *secret =
        json_pack("{s:s, s:s, s:{s:s, s:s}, s:O}", "apiVersion", "v1", "kind", "Secret", "metadata",
                  "name", name, "namespace", object_namespace(chart), "stringData", data);
    flux_add_dependency(chart, "Secret", name);
    if (*secret == NULL || json_object_set_new(json_object_get(chart, "spec"), field,
                                               json_pack("{s:s}", "name", name)) != 0)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return ERR_NONE;
}

int login_add(const json_t *repository, const struct values_source *source, json_t *chart,
              json_t **secret, struct err *err)
{
    const char *url = object_text(repository, "spec.url");
    bool oci = strncmp(url, OCI, strlen(OCI)) == 0;
    json_t *spec = json_object_get(chart, "spec"), *keys = json_object(), *data = json_object();
    int rc = read_secret(repository, "spec.secretRef.name", source, keys, err);

    *secret = NULL;
    if (rc == ERR_NONE)
        rc = read_secret(repository, "spec.certSecretRef.name", source, keys, err);
    copy_key(keys, "ca.crt", "caFile", spec, "repoCA");
    if (oci && json_is_true(object_at(repository, "spec.insecure")))
        json_object_set_new(spec, "plainHTTP", json_true());
    if (json_is_true(object_at(repository, "spec.passCredentials")))
        json_object_set_new(spec, "authPassCredentials", json_true());
    if (oci) {
        add_registry_login(keys, url, data);
    } else {
        copy_key(keys, "username", "", data, "username");
        copy_key(keys, "password", "", data, "password");
        copy_key(keys, "tls.crt", "certFile", data, "tls.crt");
        copy_key(keys, "tls.key", "keyFile", data, "tls.key");
    }
    if (rc == ERR_NONE && json_object_size(data) > 0)
        rc = add_secret(chart, oci ? "dockerRegistrySecret" : "authSecret", data, secret, err);
    json_decref(keys);
    json_decref(data);
    return rc;
}
