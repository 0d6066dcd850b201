#include "tools/agentctl/generate/yaml_json.h"

#include "tools/agentctl/generate/recipes/manifest.h"

/* NOLINTNEXTLINE(misc-no-recursion): the values are a program's own */
static void put_flow(struct text *out, json_t *value)
{
    const char *key, *separator = "";
    json_t *child;
    size_t i;

    if (json_is_string(value))
        manifest_put_string(out, json_string_value(value));
    else if (json_is_integer(value))
        text_put(out, "%lld", json_integer_value(value));
    else if (json_is_boolean(value))
        text_put(out, "%s", json_is_true(value) ? "true" : "false");
    if (!json_is_array(value) && !json_is_object(value))
        return;
    text_put(out, "%s", json_is_array(value) ? "[" : "{");
    json_array_foreach(value, i, child)
    {
        text_put(out, "%s", i > 0 ? ", " : "");
        put_flow(out, child);
    }
    json_object_foreach(value, key, child)
    {
        text_put(out, "%s%s: ", separator, key);
        put_flow(out, child);
        separator = ", ";
    }
    text_put(out, "%s", json_is_array(value) ? "]" : "}");
}

static bool lists_objects(const json_t *value)
{
    return json_is_object(json_array_get(value, 0));
}

static bool has_list_of_objects(json_t *object)
{
    const json_t *child;
    const char *key;

    json_object_foreach(object, key, child)
    {
        if (lists_objects(child))
            return true;
    }
    return false;
}

/* NOLINTNEXTLINE(misc-no-recursion): the values are a program's own */
void yaml_put_members(struct text *out, int indent, json_t *object)
{
    json_t *value, *item;
    const char *key;
    size_t i;

    json_object_foreach(object, key, value)
    {
        text_put(out, "%*s%s:", indent, "", key);
        if (has_list_of_objects(value)) {
            text_put(out, "\n");
            yaml_put_members(out, indent + 2, value);
            continue;
        }
        if (lists_objects(value)) {
            json_array_foreach(value, i, item)
            {
                text_put(out, "\n%*s- ", indent + 2, "");
                put_flow(out, item);
            }
        } else {
            text_put(out, " ");
            put_flow(out, value);
        }
        text_put(out, "\n");
    }
}
