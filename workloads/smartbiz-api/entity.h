/* The handlers that articles and customers share. Both are one row with a version. */
#ifndef COVEY_WORKLOADS_SMARTBIZ_API_ENTITY_H
#define COVEY_WORKLOADS_SMARTBIZ_API_ENTITY_H

#include "workloads/smartbiz-api/call.h"

#define ENTITY_FIELDS_MAX 8

struct entity {
    const char *name; /* "article"; its path is /articles/{id} */
    const struct column *columns;
    size_t column_count;
    int version_column;
    int stock_column; /* part of the ETag; 0: there is none */
    enum statement get, create, update, delete;
    /* The fields of a body, in the order of the statements' parameters; @part is for PATCH. */
    const struct field *whole, *part;
    size_t field_count;
    size_t stock_field;                      /* only POST may have it; 0: there is none */
    const char *initial[ENTITY_FIELDS_MAX];  /* the value of a field that POST leaves out */
    const char *replaced[ENTITY_FIELDS_MAX]; /* likewise PUT; NULL: it stays as it is */
};

/* A copy of a request's body. Its texts are allocated behind it. */
struct entity_input {
    char version[VERSION_TEXT];
    const char *texts[ENTITY_FIELDS_MAX]; /* NULL: the field is absent */
    struct number_text numbers[ENTITY_FIELDS_MAX];
    char storage[];
};

const char *check_not_blank(const char *text);

/* The caller frees the result. NULL: the request has been answered. */
struct entity_input *entity_read(struct request *request, const struct field *fields, size_t count);

/* The handlers. @replace: PUT, else PATCH. */
void entity_get(const struct entity *entity, struct request *request, void *context);
void entity_create(const struct entity *entity, struct request *request, void *context);
void entity_update(const struct entity *entity, struct request *request, void *context,
                   bool replace);
void entity_delete(const struct entity *entity, struct request *request, void *context);

/* call_write for an entity. The call owns @input. */
void entity_write(const struct entity *entity, struct request *request, void *context,
                  struct entity_input *input, call_step *run);

call_show entity_show;

#endif
