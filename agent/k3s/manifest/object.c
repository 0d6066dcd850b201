#include "agent/k3s/manifest/object.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "agent/desired/rank.h"
#include "agent/k3s/manifest/document.h"
#include "proto/base/array.h"
#include "proto/base/id.h"
#include "proto/base/text.h"

#define LABEL_MAX 63

const json_t *object_at(const json_t *value, const char *path)
{
    char part[64];

    while (value != NULL && *path != '\0') {
        size_t len = strcspn(path, ".");
        if (len >= sizeof part)
            return NULL;
        memcpy(part, path, len);
        part[len] = '\0';
        value = json_object_get(value, part);
        path += len + (path[len] == '.');
    }
    return value;
}

const char *object_text(const json_t *value, const char *path)
{
    const char *text = json_string_value(object_at(value, path));

    return text != NULL ? text : "";
}

long object_number(const json_t *value, const char *path, long otherwise)
{
    const json_t *number = object_at(value, path);

    return json_is_integer(number) ? (long)json_integer_value(number) : otherwise;
}

const char *object_text_or(const json_t *value, const char *path, const char *otherwise)
{
    const char *text = object_text(value, path);

    return text[0] != '\0' ? text : otherwise;
}

bool object_is(const json_t *value, const char *path, const char *text)
{
    return strcmp(object_text(value, path), text) == 0;
}

const char *object_name(const json_t *document)
{
    return object_text(document, "metadata.name");
}

const char *object_namespace(const json_t *document)
{
    return object_text(document, "metadata.namespace");
}

const char *object_label(const json_t *document, const char *name)
{
    return object_text(json_object_get(object_at(document, "metadata.labels"), name), "");
}

const char *object_annotation(const json_t *document, const char *name)
{
    return object_text(json_object_get(object_at(document, "metadata.annotations"), name), "");
}

json_t *object_ensure(json_t *value, const char *name)
{
    if (!json_is_object(json_object_get(value, name)))
        json_object_set_new(value, name, json_object());
    return json_object_get(value, name);
}

void object_group(const char *api_version, char *group, size_t size)
{
    const char *slash = strchr(api_version, '/');

    snprintf(group, size, "%.*s", slash != NULL ? (int)(slash - api_version) : 0, api_version);
}

bool object_in_group(const char *api_version, const char *group)
{
    char own[128];

    object_group(api_version, own, sizeof own);
    return strcmp(own, group) == 0;
}

bool object_is_applied(const struct object *object)
{
    return object->state == OBJECT_READY || object->state == OBJECT_PROGRESS ||
           object->state == OBJECT_UNHEALTHY;
}

bool object_is_chart(const struct object *object)
{
    return strcmp(object->kind, "HelmChart") == 0;
}

bool objects_have_chart(const struct objects *objects, const char *name)
{
    for (size_t i = 0; i < objects->count; i++)
        if (object_is_chart(&objects->list[i]) && strcmp(objects->list[i].name, name) == 0)
            return true;
    return false;
}

bool object_is_called(const struct object *object, const char *name)
{
    size_t len = strlen(object->kind);

    return strncmp(name, object->kind, len) == 0 && name[len] == '/' &&
           strcmp(name + len + 1, object->name) == 0;
}

unsigned object_stage(const char *kind)
{
    if (strcmp(kind, "CustomResourceDefinition") == 0 || strcmp(kind, "Namespace") == 0 ||
        strcmp(kind, "ClusterRole") == 0)
        return 0;
    return text_ends_with(kind, "Class") ? 1 : 2;
}

const char *object_title(const struct object *object, char *text, size_t size)
{
    snprintf(text, size, "%s %s%s%s", object->kind, object->ns, object->ns[0] != '\0' ? "/" : "",
             object->name);
    return text;
}

/* ---- preparing an object for apply ---- */

/* Converts stringData to data. Otherwise a key that is removed from the repository would stay in
 * the cluster. */
static void encode_secret(json_t *body)
{
    json_t *plain = json_object_get(body, "stringData"), *data, *value;
    const char *key;

    if (!json_is_object(plain))
        return;
    data = object_ensure(body, "data");
    json_object_foreach(plain, key, value)
    {
        json_object_set_new(data, key, document_encode_string(value));
    }
    json_object_del(body, "stringData");
}

/* Makes a valid label value: letters, digits, "-", "_" and ".", with a letter or digit at both
 * ends. */
static void make_label(const char *text, char label[LABEL_MAX + 1])
{
    static const char inner[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";
    size_t used = 0;

    for (; *text != '\0' && used < LABEL_MAX; text++)
        if (strchr(used == 0 ? "-_." : "", *text) == NULL)
            label[used++] = strchr(inner, *text) != NULL ? *text : '-';
    while (used > 0 && strchr("-_.", label[used - 1]) != NULL)
        used--;
    label[used] = '\0';
    if (used == 0)
        snprintf(label, LABEL_MAX, "none");
}

static void prepare_body(json_t *body, const char *app)
{
    static const char *const server_fields[] = {
        "managedFields", "uid", "resourceVersion", "generation", "creationTimestamp", "selfLink"};
    json_t *metadata = object_ensure(body, "metadata");

    for (size_t i = 0; i < sizeof server_fields / sizeof server_fields[0]; i++)
        json_object_del(metadata, server_fields[i]);
    json_object_del(body, "status");
    json_object_set_new(object_ensure(metadata, "labels"), OBJECT_APP, json_string(app));
    if (object_is(body, "kind", "Secret"))
        encode_secret(body);
}

static void free_object(struct object *object)
{
    free(object->api_version);
    free(object->kind);
    free(object->name);
    free(object->ns);
    free(object->app);
    free(object->text);
    free(object->needs);
    free(object->source);
}

bool object_has_mark(const json_t *document, const char *name, const char *value)
{
    return strcasecmp(object_annotation(document, name), value) == 0 ||
           strcasecmp(object_label(document, name), value) == 0;
}

bool object_is_excluded(const json_t *document)
{
    return object_has_mark(document, OBJECT_FLUX "reconcile", "disabled") ||
           object_has_mark(document, OBJECT_FLUX "ssa", "Ignore");
}

bool object_is_exact_version(const char *version)
{
    version += version[0] == 'v';
    for (int part = 0; part < 3; part++) {
        size_t digits = strspn(version, "0123456789");
        if (digits == 0 || (part < 2 && version[digits] != '.'))
            return false;
        version += digits + (part < 2);
    }
    return strpbrk(version, " ,|") == NULL;
}

/* Sets what the manifest @body says about how @object is applied and pruned. */
static void read_settings(const json_t *body, struct object *object)
{
    if (object_is_excluded(body)) {
        object->mode = OBJECT_MODE_NEVER;
        object->skip = OBJECT_SKIP_MANIFEST;
        object->state = OBJECT_READY;
    } else if (object_has_mark(body, OBJECT_FLUX "ssa", "IfNotPresent")) {
        object->mode = OBJECT_MODE_IF_ABSENT;
    }
    object->keep = object->mode == OBJECT_MODE_NEVER ||
                   object_has_mark(body, "covey.dev/prune", "disabled") ||
                   object_has_mark(body, OBJECT_FLUX "prune", "disabled");
    object->force = object_has_mark(body, "covey.dev/force", "enabled") ||
                    object_has_mark(body, OBJECT_FLUX "force", "enabled");
    object->expires = object_is(body, "kind", "Job") &&
                      object_number(body, "spec.ttlSecondsAfterFinished", -1) >= 0;
    object->chart.unpinned = object_is(body, "kind", "HelmChart") &&
                             object_text(body, "spec.chartContent")[0] == '\0' &&
                             !text_ends_with(object_text(body, "spec.chart"), ".tgz") &&
                             !object_is_exact_version(object_text(body, "spec.version"));
}

const char *object_chart_target(const json_t *chart)
{
    return object_text_or(chart, "spec.targetNamespace",
                          object_text_or(chart, "metadata.namespace", "default"));
}

int objects_add(struct objects *objects, json_t *body, const char *app, const char *source,
                unsigned set, struct err *err)
{
    const char *kind = object_text(body, "kind"), *name = object_name(body);
    const json_t *annotations = object_at(body, "metadata.annotations");
    const char *needs = json_string_value(json_object_get(annotations, OBJECT_DEPENDS_ON));
    char label[LABEL_MAX + 1];
    struct object object = {.set = set, .state = OBJECT_DUE, .replicas = -1, .ready = -1};
    struct object *grown;

    if (kind[0] == '\0' || name[0] == '\0' || object_text(body, "apiVersion")[0] == '\0')
        return err_set(err, ERR_INVALID, "%s: a document without %s", source,
                       kind[0] == '\0'   ? "kind"
                       : name[0] == '\0' ? "metadata.name"
                                         : "apiVersion");
    if (objects->count == OBJECTS_MAX)
        return err_set(err, ERR_LIMIT, "%s: the commit has more than %d objects for k3s", source,
                       OBJECTS_MAX);
    if (strcmp(kind, "HelmChart") == 0)
        snprintf(object.chart.target, sizeof object.chart.target, "%s", object_chart_target(body));
    grown = array_grow(objects->list, objects->count, &objects->capacity, sizeof *grown);
    if (grown == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    objects->list = grown;
    make_label(app, label);
    prepare_body(body, label);
    read_settings(body, &object);
    object.api_version = strdup(object_text(body, "apiVersion"));
    object.kind = strdup(kind);
    object.name = strdup(name);
    object.ns = strdup(object_namespace(body));
    object.app = strdup(label);
    object.source = strdup(source);
    object.needs = needs != NULL ? strdup(needs) : NULL;
    object.text = json_dumps(body, JSON_COMPACT | JSON_SORT_KEYS);
    if (object.api_version == NULL || object.kind == NULL || object.name == NULL ||
        object.ns == NULL || object.app == NULL || object.text == NULL || object.source == NULL ||
        (needs != NULL && object.needs == NULL)) {
        free_object(&object);
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    }
    object.digest = hash64_string(object.text);
    objects->list[objects->count++] = object;
    return ERR_NONE;
}

static int compare_apply_order(const void *left, const void *right)
{
    const struct object *a = left, *b = right;
    unsigned stages[2] = {object_stage(a->kind), object_stage(b->kind)};
    unsigned order[2] = {desired_kind_rank(a->kind), desired_kind_rank(b->kind)};
    int by_name;

    if (stages[0] != stages[1])
        return stages[0] < stages[1] ? -1 : 1;
    if (order[0] != order[1])
        return order[0] < order[1] ? -1 : 1;
    by_name = strcmp(a->kind, b->kind);
    if (by_name == 0)
        by_name = strcmp(a->ns, b->ns);
    return by_name != 0 ? by_name : strcmp(a->name, b->name);
}

void objects_sort(struct objects *objects)
{
    if (objects->count > 0)
        qsort(objects->list, objects->count, sizeof *objects->list, compare_apply_order);
}

bool objects_replace_app(struct objects *to, struct objects *from, const char *app)
{
    size_t count = 0;
    struct object *grown;

    for (size_t i = 0; i < to->count; i++)
        if (strcmp(to->list[i].app, app) == 0)
            free_object(&to->list[i]);
        else
            to->list[count++] = to->list[i];
    to->count = count;
    grown = realloc(to->list, (to->count + from->count + 1) * sizeof *grown);
    if (grown == NULL)
        return false;
    to->list = grown;
    to->capacity = to->count + from->count + 1;
    count = 0;
    for (size_t i = 0; i < from->count; i++) {
        const struct object *o = &from->list[i];
        if (strcmp(o->app, app) == 0 &&
            objects_find(to, o->api_version, o->kind, o->ns, o->name) == NULL)
            to->list[to->count++] = *o;
        else
            from->list[count++] = *o;
    }
    from->count = count;
    return true;
}

void objects_free(struct objects *objects)
{
    for (size_t i = 0; i < objects->count; i++)
        free_object(&objects->list[i]);
    free(objects->list);
    *objects = (struct objects){0};
}

struct object *objects_find(const struct objects *objects, const char *api_version,
                            const char *kind, const char *ns, const char *name)
{
    char group[128];

    object_group(api_version, group, sizeof group);
    for (size_t i = 0; i < objects->count; i++) {
        struct object *object = &objects->list[i];
        if (strcmp(object->name, name) == 0 && strcmp(object->kind, kind) == 0 &&
            strcmp(object->ns, ns) == 0 && object_in_group(object->api_version, group))
            return object;
    }
    return NULL;
}

const json_t *object_find_item(const json_t *list, const char *path, const char *text)
{
    for (size_t i = 0; i < json_array_size(list); i++)
        if (object_is(json_array_get(list, i), path, text))
            return json_array_get(list, i);
    return NULL;
}

const json_t *object_condition(const json_t *object, const char *type)
{
    return object_find_item(object_at(object, "status.conditions"), "type", type);
}

bool object_has_condition(const json_t *object, const char *type)
{
    return object_is(object_condition(object, type), "status", "True");
}
