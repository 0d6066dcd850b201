#include "agent/k3s/manifest/os_plan_text.h"

#include <stdlib.h>
#include <string.h>

#include "agent/k3s/manifest/document.h"
#include "agent/k3s/manifest/flux.h"
#include "proto/base/text.h"

void walk_record_fault(const struct walk *walk, const char *path)
{
    static const char begin[] = "line ";
    const char *text = walk->err->text;

    if (walk->sources != NULL) /* nothing of the folder is applied in this walk */
        return;
    if ((text_ends_with(path, ".yaml") || text_ends_with(path, ".yml")) &&
        strncmp(text, begin, strlen(begin)) == 0)
        plan_add_message(walk->plan->faults, "%s:%s", path, text + strlen(begin));
    else
        plan_add_message(walk->plan->faults, "%s: %s", path, text);
    walk->plan->whole = false;
}

/* ---- variables ---- */

/* Strips newlines from the value, as Flux does: a value that was created from a file ends in
 * one. */
static void set_variable(struct substitution *substitution, const char *name, const char *value,
                         bool secret)
{
    char *line = value != NULL ? strdup(value) : NULL;
    size_t used = 0;

    if (line == NULL)
        return;
    for (; *value != '\0'; value++)
        if (*value != '\n')
            line[used++] = *value;
    json_object_set_new(substitution->variables, name, json_stringn(line, used));
    if (secret)
        json_object_set_new(substitution->secret_names, name, json_true());
    else
        json_object_del(substitution->secret_names, name);
    free(line);
}

static void set_variables(struct substitution *substitution, const json_t *source, bool secret)
{
    const char *name;
    json_t *value;

    json_object_foreach(json_object_get(source, "data"), name, value)
    {
        char *plain = secret ? document_decode(json_string_value(value), NULL) : NULL;
        set_variable(substitution, name, plain != NULL ? plain : json_string_value(value), secret);
        free(plain);
    }
    json_object_foreach(json_object_get(source, "stringData"), name, value)
    {
        set_variable(substitution, name, json_string_value(value), secret);
    }
}

int walk_collect_variables(const struct walk *walk, struct substitution *substitution)
{
    const json_t *document = walk->plan->sets[walk->set].document;
    const json_t *build = object_at(document, "spec.postBuild"), *from;
    const char *ns = object_text_or(document, "metadata.namespace", FLUX_NAMESPACE), *key;
    json_t *value;
    size_t at;

    json_array_foreach(json_object_get(build, "substituteFrom"), at, from)
    {
        const char *kind = object_text(from, "kind"), *name = object_text(from, "name");
        json_t *source = json_incref(flux_find_document(walk->sources, kind, ns, name));
        if (source == NULL)
            source = plan_find(walk->plan, kind, ns, name);
        if (json_is_null(source))
            return err_set(walk->err, ERR_NOTFOUND, "cannot read the %s %s from k3s", kind, name);
        if (source == NULL && !json_is_true(json_object_get(from, "optional")))
            return err_set(walk->err, ERR_NOTFOUND,
                           json_object_get(json_object_get(walk->plan->sealed, kind), name) != NULL
                               ? "the %s %s for its variables cannot be decrypted"
                               : "there is no %s %s for its variables, neither in the repository "
                                 "nor in the cluster",
                           kind, name);
        set_variables(substitution, source, strcmp(kind, "Secret") == 0);
        json_decref(source);
    }
    json_object_foreach(json_object_get(build, "substitute"), key, value)
    {
        set_variable(substitution, key, json_string_value(value), false);
    }
    return ERR_NONE;
}

/* ---- substitution ---- */

static bool has_expression(const char *text)
{
    return strstr(text, "${") != NULL || strstr(text, "$$") != NULL;
}

static bool skips_substitution(const json_t *document)
{
    return strcmp(object_annotation(document, OBJECT_FLUX "substitute"), "disabled") == 0 ||
           strcmp(object_label(document, OBJECT_FLUX "substitute"), "disabled") == 0;
}

/* Substitutes the variables in @text and parses the result. The message does not quote a
 * @secret text. */
static int parse_substituted(const struct walk *walk, const char *text, bool secret,
                             json_t **documents)
{
    char *result;
    int rc = substitute(walk->substitution, text, &result, walk->err);

    if (rc == ERR_INVALID) {
        struct err reason = *walk->err;
        return err_set(walk->err, rc, "%s %s", secret ? "a ${" : walk->substitution->invalid,
                       reason.text);
    }
    if (rc == ERR_NONE)
        rc = document_read(result, strlen(result), documents, walk->err);
    free(result);
    return rc;
}

/* Whether Kubernetes' own kinds allow only strings below @key. @parent is the key above it. */
static bool holds_strings(const char *parent, const char *key)
{
    static const char *const keys[] = {"data",        "stringData", "labels",  "annotations",
                                       "matchLabels", "args",       "command", NULL};

    return text_list_has(keys, key) || (strcmp(parent, "env") == 0 && strcmp(key, "value") == 0);
}

/* Makes "${PORT}" a string again where Flux's number would only be rejected. @before and @after are
 * the values at @key. Returns the replacement for @after, or NULL to keep it. */
static json_t *restore_strings(const struct walk *walk, json_t *before, json_t *after,
                               const char *key, bool strings)
{
    json_t *item, *restored = NULL;
    const char *name;
    char *text = NULL;
    size_t at;

    json_object_foreach(before, name, item)
    {
        restored = restore_strings(walk, item, json_object_get(after, name), name,
                                   strings || holds_strings(key, name));
        if (restored != NULL)
            json_object_set_new(after, name, restored);
    }
    json_array_foreach(before, at, item)
    {
        restored = restore_strings(walk, item, json_array_get(after, at), key, strings);
        if (restored != NULL)
            json_array_set_new(after, at, restored);
    }
    if (!strings || !json_is_string(before) || after == NULL || json_is_string(after) ||
        substitute(walk->substitution, json_string_value(before), &text, walk->err) != ERR_NONE)
        return NULL;
    restored = json_string(text);
    free(text);
    return restored;
}

static bool is_builtin(const json_t *document)
{
    char group[128];

    object_group(object_text(document, "apiVersion"), group, sizeof group);
    return strchr(group, '.') == NULL || strcmp(group, "networking.k8s.io") == 0;
}

/* Replaces *@document by its substituted form. */
static int substitute_document(const struct walk *walk, json_t **document, bool secret)
{
    struct text yaml = {0};
    json_t *documents = NULL;
    int rc = ERR_NONE;

    document_write(*document, &yaml);
    if (yaml.failed)
        rc = err_set(walk->err, ERR_INVALID, "it has a value that is not UTF-8");
    else if (has_expression(yaml.data))
        rc = parse_substituted(walk, yaml.data, secret, &documents);
    if (rc != ERR_NONE && strncmp(walk->err->text, "line ", strlen("line ")) == 0) {
        struct err reason = *walk->err; /* its line is not one of the file */
        err_set(walk->err, rc, "with its variables it is not valid YAML%s",
                strchr(reason.text, ':'));
    }
    if (documents != NULL) {
        if (is_builtin(*document))
            (void)restore_strings(walk, *document, json_array_get(documents, 0), "", false);
        json_decref(*document);
        *document = json_incref(json_array_get(documents, 0));
    }
    json_decref(documents);
    text_free(&yaml);
    return rc;
}

/* ---- documents ---- */

/* Reaching a limit takes time, so only a few files may do so. */
static int count_failure(const struct walk *walk, int rc, const char *source)
{
    return plan_add_memory(walk->plan, rc == ERR_LIMIT ? PLAN_MEMORY_MAX / 8 : 0, source,
                           walk->err);
}

static int record_document_fault(const struct walk *walk, const json_t *document,
                                 const char *source)
{
    const char *kind = object_text(document, "kind");
    const char *name = object_name(document);
    char place[RENDER_PATH_MAX + 16];

    render_locate(walk->render, source, kind, name, "", place, sizeof place);
    plan_add_message(walk->plan->faults, "%s: %s %s: %s", place, kind, name, walk->err->text);
    walk->plan->whole = false;
    return count_failure(walk, walk->err->code, source);
}

/* Of a suspended Kustomization, other ones need the chart repositories. Otherwise the walk is a
 * search for variables. */
static void collect_source(const struct walk *walk, json_t *document, const char *source)
{
    const char *kind = object_text(document, "kind");

    if (json_is_true(object_at(walk->plan->sets[walk->set].document, "spec.suspend"))
            ? flux_part(document) == FLUX_SOURCE
            : (strcmp(kind, "Secret") == 0 || strcmp(kind, "ConfigMap") == 0) &&
                  walk_decrypt(walk, document, source) != WALK_LEFT_OUT)
        json_array_append(walk->sources, document);
}

/* @secret: the document has secret values already. @expand: it may have variables. */
static int add_document(const struct walk *walk, json_t *document, const char *source, bool secret,
                        bool expand)
{
    enum walk_decryption decryption = walk_decrypt(walk, document, source);
    struct objects *objects = &walk->plan->objects;
    size_t first = objects->count;
    int rc = ERR_NONE;

    if (decryption == WALK_LEFT_OUT)
        return ERR_NONE;
    secret = secret || decryption == WALK_DECRYPTED;
    json_incref(document);
    if (walk->substitution != NULL && (expand || decryption == WALK_DECRYPTED) &&
        !skips_substitution(document)) {
        walk->substitution->used_secret = false;
        rc = substitute_document(walk, &document, secret);
        secret = secret || walk->substitution->used_secret;
    }
    if (rc == ERR_NONE)
        rc = plan_add_document(walk->plan, walk->render, walk->set, document, source, walk->err);
    else if (rc != ERR_NOMEM)
        rc = record_document_fault(walk, document, source);
    for (size_t i = first; i < objects->count; i++)
        objects->list[i].secret = secret;
    json_object_set_new(json_object_get(document, PLAN_MARK), "secret", json_boolean(secret));
    json_decref(document);
    return rc;
}

int walk_add_text(const struct walk *walk, const char *text, size_t size, const char *source)
{
    bool expand = walk->substitution != NULL && has_expression(text), secret = false;
    json_t *documents = NULL, *document;
    size_t at;
    int rc = document_read(text, size, &documents, walk->err);

    /* Unlike Flux, accept a file that is YAML only after substitution, such as "{a: ${A}}". */
    if (rc == ERR_INVALID && expand) {
        walk->substitution->used_secret = false;
        rc = parse_substituted(walk, text, false, &documents);
        secret = walk->substitution->used_secret;
        expand = false;
    }
    if (rc == ERR_NOMEM)
        return rc;
    if (rc != ERR_NONE) {
        walk_record_fault(walk, source);
        return count_failure(walk, rc, source);
    }
    json_array_foreach(documents, at, document)
    {
        if (walk->sources != NULL)
            collect_source(walk, document, source);
        else if (rc == ERR_NONE && json_is_object(document))
            rc = add_document(walk, document, source, secret, expand);
    }
    json_decref(documents);
    return rc;
}
