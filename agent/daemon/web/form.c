#include "agent/daemon/web/form.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/encoding.h"

/* Decodes @text in place. Browsers send each line break as CR LF. */
static bool decode_text(char *text)
{
    char *out = text;

    for (const char *in = text; *in != '\0'; in++) {
        int c = *in == '+' ? ' ' : (unsigned char)*in;

        if (c == '%') {
            if (hex_digit(in[1]) < 0 || hex_digit(in[2]) < 0)
                return false;
            c = 16 * hex_digit(in[1]) + hex_digit(in[2]);
            in += 2;
        }
        if (c == '\0')
            return false;
        if (c == '\n' && out > text && out[-1] == '\r')
            out--;
        *out++ = (char)c;
    }
    *out = '\0';
    return true;
}

/* jansson refuses a name or a value that is not UTF-8. */
static bool add_field(json_t *form, char *field)
{
    char *name = strsep(&field, "=");

    if (field == NULL || !decode_text(name) || !decode_text(field))
        return false;
    return json_object_size(form) < FORM_FIELDS_MAX && json_object_get(form, name) == NULL &&
           json_object_set_new(form, name, json_string(field)) == 0;
}

json_t *form_parse(const char *body, size_t size)
{
    char *copy = strndup(size > 0 ? body : "", size), *rest = copy;
    json_t *form = json_object();
    bool is_valid = copy != NULL && form != NULL && strlen(copy) == size;

    while (is_valid && size > 0 && rest != NULL)
        is_valid = add_field(form, strsep(&rest, "&"));
    free(copy);
    if (is_valid)
        return form;
    json_decref(form);
    return NULL;
}

const char *form_get(const json_t *form, const char *name)
{
    const char *value = json_string_value(json_object_get(form, name));

    return value != NULL ? value : "";
}
