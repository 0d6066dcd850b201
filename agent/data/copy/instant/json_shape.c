#include "agent/data/copy/instant/json_shape.h"

static bool is_blank(char c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

static bool is_opening(char c)
{
    return c == '{' || c == '[';
}

static enum json_shape_state step_inside(struct json_shape *shape, char c)
{
    if (c == '"')
        return JSON_SHAPE_STRING;
    if (is_opening(c))
        shape->depth++;
    else if (c == '}' || c == ']')
        shape->depth--;
    return shape->depth > 0 ? JSON_SHAPE_INSIDE : JSON_SHAPE_AFTER;
}

static enum json_shape_state step(struct json_shape *shape, char c)
{
    switch (shape->state) {
    case JSON_SHAPE_BEFORE:
        if (is_opening(c))
            return step_inside(shape, c);
        return is_blank(c) ? JSON_SHAPE_BEFORE : JSON_SHAPE_OTHER;
    case JSON_SHAPE_INSIDE:
        return step_inside(shape, c);
    case JSON_SHAPE_STRING:
        if (c == '\\')
            return JSON_SHAPE_ESCAPE;
        return c == '"' ? JSON_SHAPE_INSIDE : JSON_SHAPE_STRING;
    case JSON_SHAPE_ESCAPE:
        return JSON_SHAPE_STRING;
    case JSON_SHAPE_AFTER:
        if (c == '\n')
            return JSON_SHAPE_NEXT_LINE;
        return is_blank(c) ? JSON_SHAPE_AFTER : JSON_SHAPE_OVERLONG;
    case JSON_SHAPE_NEXT_LINE:
        if (is_opening(c))
            return JSON_SHAPE_OTHER;
        return is_blank(c) ? JSON_SHAPE_NEXT_LINE : JSON_SHAPE_OVERLONG;
    default:
        return shape->state;
    }
}

void json_shape_add(struct json_shape *shape, const char *bytes, size_t size)
{
    for (size_t i = 0; i < size; i++)
        shape->state = step(shape, bytes[i]);
}

bool json_shape_is_broken(const struct json_shape *shape)
{
    return shape->state != JSON_SHAPE_AFTER && shape->state != JSON_SHAPE_NEXT_LINE &&
           shape->state != JSON_SHAPE_OTHER;
}
