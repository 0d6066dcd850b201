#include "workloads/smartbiz-api/entity.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "workloads/lib/emit.h"

#define ETAG_TEXT 64

const char *check_not_blank(const char *text)
{
    return text[strspn(text, " ")] != '\0' ? NULL : "must not be blank";
}

/* Copies @values, which do not outlive their document. NULL: out of memory. */
static struct entity_input *copy_values(const struct field_value *values, size_t count)
{
    size_t size = sizeof(struct entity_input);
    struct entity_input *input;
    char *at;

    for (size_t i = 0; i < count; i++)
        size += values[i].string != NULL ? strlen(values[i].string) + 1 : 0;
    input = calloc(1, size);
    if (input == NULL)
        return NULL;
    at = input->storage;
    for (size_t i = 0; i < count; i++) {
        if (values[i].string != NULL) {
            size_t len = strlen(values[i].string) + 1;
            input->texts[i] = memcpy(at, values[i].string, len);
            at += len;
        } else if (values[i].present) {
            input->numbers[i] = number(values[i].integer);
            input->texts[i] = input->numbers[i].text;
        }
    }
    return input;
}

struct entity_input *entity_read(struct request *request, const struct field *fields, size_t count)
{
    struct field_value values[ENTITY_FIELDS_MAX];
    json_t *root;
    struct entity_input *input;

    assert(count <= ENTITY_FIELDS_MAX);
    root = request_fields(request, fields, count, values);
    if (root == NULL)
        return NULL;
    input = copy_values(values, count);
    json_decref(root);
    if (input == NULL)
        reply_problem(request, 503, NULL, "out of memory");
    return input;
}

static void format_etag(const struct entity *entity, const PGresult *result, char tag[ETAG_TEXT])
{
    const char *version = PQgetvalue(result, 0, entity->version_column);

    if (entity->stock_column == 0)
        snprintf(tag, ETAG_TEXT, "\"v%s\"", version);
    else
        snprintf(tag, ETAG_TEXT, "\"v%s-s%s\"", version,
                 PQgetvalue(result, 0, entity->stock_column));
}

void entity_show(struct call *call, const PGresult *result, int status)
{
    struct out *o = reply_json(call->request, status);
    char text[ETAG_TEXT];

    emit_object(o);
    emit_columns(o, result, 0, 0, call->entity->columns, call->entity->column_count);
    emit_object_end(o);
    format_etag(call->entity, result, text);
    reply_header(call->request, "ETag", text);
    if (status == 201) {
        snprintf(text, sizeof text, "/%ss/%s", call->entity->name, PQgetvalue(result, 0, 0));
        reply_header(call->request, "Location", text);
    }
}

static void on_read(struct call *call, const PGresult *result)
{
    const char *known = http_header(&call->request->base, "If-None-Match");
    char tag[ETAG_TEXT];

    if (PQntuples(result) == 0) {
        call_problem(call, 404, "id", "there is no %s with this id", call->entity->name);
        return;
    }
    format_etag(call->entity, result, tag);
    if (known != NULL && strcmp(known, tag) == 0) {
        reply_empty(call->request, 304);
        reply_header(call->request, "ETag", tag);
    } else {
        entity_show(call, result, 200);
    }
    call_end(call);
}

void entity_get(const struct entity *entity, struct request *request, void *context)
{
    const char *id = request_param(request, 0);
    struct call *call;

    if (!path_has_id(request) || !call_begin(&call, request, context, NULL))
        return;
    call->entity = entity;
    call_ask_for(call, entity->get, &id, 1, on_read);
}

void entity_write(const struct entity *entity, struct request *request, void *context,
                  struct entity_input *input, call_step *run)
{
    struct call *call;

    if (!call_begin(&call, request, context, input))
        return;
    call->entity = entity;
    call_write(call, entity->get, entity_show, run);
}

static void on_created(struct call *call, const PGresult *result)
{
    if (PQntuples(result) == 0) {
        call_key_taken(call);
        return;
    }
    entity_show(call, result, 201);
    call_end(call);
}

static void ask_create(struct call *call)
{
    const struct entity *entity = call->entity;
    const struct entity_input *in = call->state;
    const char *params[ENTITY_FIELDS_MAX + 4];
    size_t count = 0;

    for (size_t i = 0; i < entity->field_count; i++)
        params[count++] = in->texts[i] != NULL ? in->texts[i] : entity->initial[i];
    params[count++] = call->actor;
    params[count++] = call->request->id;
    params[count++] = call_key(call);
    params[count++] = call->fingerprint;
    call_ask_for(call, entity->create, params, count, on_created);
}

void entity_create(const struct entity *entity, struct request *request, void *context)
{
    struct entity_input *input = entity_read(request, entity->whole, entity->field_count);

    if (input != NULL)
        entity_write(entity, request, context, input, ask_create);
}

/* The column @found has the version that was found, and the next one whether the write was done.
 * False: it was not, and the call has ended. */
static bool was_done(struct call *call, const PGresult *result, int found)
{
    if (PQntuples(result) == 0)
        call_problem(call, 404, "id", "there is no %s with this id", call->entity->name);
    else if (*PQgetvalue(result, 0, found + 1) != 't')
        call_problem(call, 412, "If-Match", "the %s was changed meanwhile: it is version %s now",
                     call->entity->name, PQgetvalue(result, 0, found));
    else
        return true;
    return false;
}

static void on_updated(struct call *call, const PGresult *result)
{
    if (!was_done(call, result, (int)call->entity->column_count))
        return;
    entity_show(call, result, 200);
    call_end(call);
}

static void ask_update(struct call *call)
{
    const struct entity *entity = call->entity;
    const struct entity_input *in = call->state;
    const char *params[ENTITY_FIELDS_MAX + 4] = {request_param(call->request, 0),
                                                 in->version[0] != '\0' ? in->version : NULL};
    size_t count = 2;

    for (size_t i = 0; i < entity->field_count; i++)
        if (entity->stock_field == 0 || i != entity->stock_field)
            params[count++] = in->texts[i];
    params[count++] = call->actor;
    params[count++] = call->request->id;
    call_ask_for(call, entity->update, params, count, on_updated);
}

void entity_update(const struct entity *entity, struct request *request, void *context,
                   bool replace)
{
    struct entity_input *input;
    struct call *call;

    if (!path_has_id(request))
        return;
    input = entity_read(request, replace ? entity->whole : entity->part, entity->field_count);
    if (input == NULL)
        return;
    for (size_t i = 0; replace && i < entity->field_count; i++)
        if (input->texts[i] == NULL)
            input->texts[i] = entity->replaced[i];
    if (entity->stock_field != 0 && input->texts[entity->stock_field] != NULL) {
        reply_problem(request, 422, "stock",
                      "is changed by POST /articles/{id}/stock, so that each change has a reason");
        free(input);
    } else if (!read_if_match(request, input->version)) {
        free(input);
    } else if (call_begin(&call, request, context, input)) {
        call->entity = entity;
        call->run = ask_update;
        ask_update(call);
    }
}

static void on_deleted(struct call *call, const PGresult *result)
{
    if (!was_done(call, result, 0))
        return;
    reply_empty(call->request, 204);
    call_end(call);
}

void entity_delete(const struct entity *entity, struct request *request, void *context)
{
    char version[VERSION_TEXT];
    struct call *call;

    if (!path_has_id(request) || !read_if_match(request, version) ||
        !call_begin(&call, request, context, NULL))
        return;
    call->entity = entity;
    call_ask_for(call, entity->delete,
                 (const char *const[]){request_param(request, 0),
                                       version[0] != '\0' ? version : NULL, call->actor,
                                       request->id},
                 4, on_deleted);
}
