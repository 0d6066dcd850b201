#include "agent/k3s/manifest/values.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "agent/k3s/manifest/document.h"
#include "agent/k3s/manifest/flux.h"
#include "agent/k3s/manifest/object.h"
#include "proto/base/id.h"

#define KEY "values.yaml"
#define PART_MAX 256 /* bytes of one key of a targetPath */

struct values {
    const json_t *release;
    const struct values_source *source;
    json_t *plain_values, *all; /* the values without and with those from Secrets */
    bool secret;                /* some value comes from a Secret */
    /* Hash of the Secrets' UIDs, so that the generated name cannot help to guess a password. */
    uint64_t salt;
    struct err *err;
};

static void merge_values(json_t *into, const json_t *from)
{
    json_t *copy = json_deep_copy(from); /* the merge shares subtrees */

    json_object_update_recursive(into, copy);
    json_decref(copy);
}

/* ---- single values, as in Helm's --set ---- */

/* Converts @text to a boolean, null, integer or string. Returns NULL if it is not UTF-8. */
static json_t *parse_value(const char *text, bool literal)
{
    size_t len = strlen(text);
    char *end;
    long long number;

    if (literal)
        return json_string(text);
    if (len >= 2 && (text[0] == '"' || text[0] == '\'') && text[len - 1] == text[0])
        return json_stringn(text + 1, len - 2);
    if (strcasecmp(text, "true") == 0 || strcasecmp(text, "false") == 0)
        return json_boolean(len == strlen("true"));
    if (strcasecmp(text, "null") == 0)
        return json_null();
    errno = 0;
    number = strtoll(text, &end, 10);
    if (len > 0 && *end == '\0' && errno == 0 &&
        (strchr("-123456789", text[0]) != NULL || strcmp(text, "0") == 0))
        return json_integer(number);
    return json_string(text);
}

static json_t *put_at(json_t *into, const char *path, json_t *value, int depth);

static json_t *put_in_list(json_t *into, const char *path, json_t *value, int depth)
{
    char *end;
    unsigned long index = strtoul(path + 1, &end, 10);
    json_t *inner;

    if (end == path + 1 || *end != ']' || index >= VALUES_INDEX_MAX)
        return NULL;
    inner = put_at(json_array_get(into, index), end + 1, value, depth + 1);
    if (inner == NULL)
        return NULL;
    into = json_is_array(into) ? json_incref(into) : json_array();
    for (size_t i = json_array_size(into); i <= index; i++)
        json_array_append_new(into, json_null());
    json_array_set_new(into, index, inner);
    return into;
}

/* Sets @value at @path ("a.b[2].c\.d") in @into, which may be NULL. Returns a new reference to the
 * result, or NULL if the path is invalid. */
static json_t *put_at(json_t *into, const char *path, json_t *value, int depth)
{
    char key[PART_MAX];
    size_t used = 0;
    json_t *inner;

    if (path[0] == '\0')
        return json_incref(value);
    if (depth == DOCUMENT_DEPTH_MAX)
        return NULL;
    if (path[0] == '[')
        return depth > 0 ? put_in_list(into, path, value, depth) : NULL;
    for (path += depth > 0 && path[0] == '.'; strchr(".[", *path) == NULL; path++) {
        path += path[0] == '\\' && path[1] != '\0';
        if (used + 1 == sizeof key)
            return NULL;
        key[used++] = *path;
    }
    key[used] = '\0';
    inner = used > 0 ? put_at(json_object_get(into, key), path, value, depth + 1) : NULL;
    if (inner == NULL)
        return NULL;
    into = json_is_object(into) ? json_incref(into) : json_object();
    json_object_set_new(into, key, inner);
    return into;
}

/* ---- valuesFrom ---- */

static int merge_single(struct values *values, const json_t *from, const char *text, bool secret)
{
    const char *path = object_text(from, "targetPath");
    json_t *value = parse_value(text, json_is_true(json_object_get(from, "literal")));
    json_t *put = value != NULL ? put_at(values->all, path, value, 0) : NULL;
    int rc = ERR_NONE;

    if (value == NULL)
        rc = err_set(values->err, ERR_INVALID, "it is not a string");
    else if (put == NULL)
        rc =
            err_set(values->err, ERR_INVALID, "targetPath %s is not a path such as a.b[0].c", path);
    else if (!secret)
        json_decref(put_at(values->plain_values, path, value, 0));
    json_decref(put);
    json_decref(value);
    return rc;
}

static int merge_file(struct values *values, const char *text, bool secret)
{
    json_t *documents;
    int rc = document_read(text, strlen(text), &documents, values->err);

    if (rc != ERR_NONE) /* the parser's message could quote the Secret */
        return secret ? err_set(values->err, ERR_INVALID, "it is not valid YAML") : rc;
    merge_values(values->all, json_array_get(documents, 0));
    if (!secret)
        merge_values(values->plain_values, json_array_get(documents, 0));
    json_decref(documents);
    return ERR_NONE;
}

/* Merges @text, the value that @from selects in the ConfigMap or Secret @found. */
static int merge_found(struct values *values, const json_t *from, const json_t *found,
                       const char *text)
{
    bool secret = object_is(from, "kind", "Secret");
    size_t size;
    char *plain = secret ? document_decode(text, &size) : NULL;
    int rc;

    if (secret && (plain == NULL || strlen(plain) != size))
        rc = err_set(values->err, ERR_INVALID, "it is not a string");
    else if (object_text(from, "targetPath")[0] != '\0')
        rc = merge_single(values, from, secret ? plain : text, secret);
    else
        rc = merge_file(values, secret ? plain : text, secret);
    if (secret)
        values->salt = hash64_mix(values->salt, hash64_string(object_text(found, "metadata.uid")));
    values->secret = values->secret || secret;
    free(plain);
    return rc;
}

static int merge_reference(struct values *values, const json_t *from)
{
    const char *kind = object_text(from, "kind"), *name = object_text(from, "name");
    const char *ns = object_text_or(values->release, "metadata.namespace", FLUX_NAMESPACE);
    const char *key = object_text_or(from, "valuesKey", KEY), *text;
    json_t *found;
    int rc;

    if (strcmp(kind, "Secret") != 0 && strcmp(kind, "ConfigMap") != 0)
        return err_set(values->err, ERR_INVALID, "valuesFrom takes a ConfigMap or a Secret");
    found = values->source->find(values->source->context, kind, ns, name);
    text = json_string_value(json_object_get(json_object_get(found, "data"), key));
    if (text != NULL)
        rc = merge_found(values, from, found, text);
    else if (json_is_null(found))
        rc = err_set(values->err, ERR_NOTFOUND, "k3s does not answer");
    else if (json_is_true(json_object_get(from, "optional")))
        rc = ERR_NONE;
    else if (json_object_size(found) > 0) /* an object in the cluster may still get the key */
        rc = err_set(values->err,
                     object_at(found, "metadata.uid") != NULL ? ERR_NOTFOUND : ERR_INVALID,
                     "it has no such key");
    else
        rc = err_set(values->err, ERR_NOTFOUND,
                     "it is neither in the repository nor in the cluster");
    json_decref(found);
    return rc != ERR_NONE ? err_wrap(values->err, "%s of the %s %s/%s", key, kind, ns, name) : rc;
}

/* Merges the valuesFrom entries that have a targetPath (@single) or those that have none. */
static int merge_references(struct values *values, bool single)
{
    const json_t *from;
    size_t at;
    int rc = ERR_NONE;

    json_array_foreach(object_at(values->release, "spec.valuesFrom"), at, from)
    {
        if (rc == ERR_NONE && (object_text(from, "targetPath")[0] != '\0') == single)
            rc = merge_reference(values, from);
    }
    return rc;
}

/* ---- the chart ---- */

static json_t *format_values(const json_t *values)
{
    char *text = json_dumps(values, JSON_INDENT(1) | JSON_SORT_KEYS);
    json_t *string = json_string(text);

    free(text);
    return string;
}

static int add_secret(const struct values *values, json_t *chart, json_t **secret)
{
    json_t *text = format_values(values->all);
    char name[300];

    if (text == NULL)
        return ERR_NOMEM;
    snprintf(name, sizeof name, "%.200s-values-%08x", object_name(chart),
             (unsigned)(hash64_mix(values->salt, hash64_string(json_string_value(text))) >> 32));
    *secret = json_pack("{s:s, s:s, s:{s:s, s:s}, s:{s:o}}", "apiVersion", "v1", "kind", "Secret",
                        "metadata", "name", name, "namespace", object_namespace(chart),
                        "stringData", KEY, text);
    flux_add_dependency(chart, "Secret", name);
    if (*secret == NULL ||
        json_object_set_new(json_object_get(chart, "spec"), "valuesSecrets",
                            json_pack("[{s:s, s:[s]}]", "name", name, "keys", KEY)) != 0)
        return ERR_NOMEM;
    return ERR_NONE;
}

int values_add(const json_t *release, const struct values_source *source, json_t *chart,
               json_t **secret, struct err *err)
{
    struct values values = {release, source, json_object(), json_object(), .err = err};
    int rc = values.plain_values != NULL && values.all != NULL ? merge_references(&values, false)
                                                               : ERR_NOMEM;

    *secret = NULL;
    merge_values(values.plain_values, object_at(release, "spec.values"));
    merge_values(values.all, object_at(release, "spec.values"));
    if (rc == ERR_NONE)
        rc = merge_references(&values, true);
    if (rc == ERR_NONE && json_object_size(values.plain_values) > 0 &&
        json_object_set_new(json_object_get(chart, "spec"), "valuesContent",
                            format_values(values.plain_values)) != 0)
        rc = ERR_NOMEM;
    if (rc == ERR_NONE && values.secret)
        rc = add_secret(&values, chart, secret);
    json_decref(values.plain_values);
    json_decref(values.all);
    return rc == ERR_NOMEM ? err_set(err, rc, "%s", err_text(rc)) : rc;
}
