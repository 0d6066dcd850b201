/* Tells whether a JSON document is cut off, or has the end of a longer one behind it. It only
 * counts brackets, in constant memory. Pure. */
#ifndef COVEY_DATA_COPY_INSTANT_JSON_SHAPE_H
#define COVEY_DATA_COPY_INSTANT_JSON_SHAPE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum json_shape_state {
    JSON_SHAPE_BEFORE,
    JSON_SHAPE_INSIDE,
    JSON_SHAPE_STRING,
    JSON_SHAPE_ESCAPE,
    JSON_SHAPE_AFTER,
    JSON_SHAPE_NEXT_LINE, /* after the document and a newline */
    JSON_SHAPE_OTHER,     /* no array or object, or a log with one on each line */
    JSON_SHAPE_OVERLONG,
};

struct json_shape { /* starts as {0} */
    enum json_shape_state state;
    uint64_t depth;
};

void json_shape_add(struct json_shape *shape, const char *bytes, size_t size);
bool json_shape_is_broken(const struct json_shape *shape); /* an empty text is */

#endif
