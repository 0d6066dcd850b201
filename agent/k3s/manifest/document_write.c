/* Writes YAML as kustomize does. The quoting matters, because Flux substitutes variables in this
 * text: "${PORT}" loses its quotes and can become a number. */
#include <string.h>
#include <yaml.h>

#include "agent/k3s/manifest/document.h"

static int append_output(void *out, unsigned char *bytes, size_t size)
{
    return text_append(out, bytes, size);
}

static bool emit_scalar(yaml_emitter_t *emitter, const char *text, size_t size,
                        yaml_scalar_style_t style)
{
    yaml_event_t event;

    return yaml_scalar_event_initialize(&event, NULL, NULL, (const yaml_char_t *)text, (int)size, 1,
                                        1, style) != 0 &&
           yaml_emitter_emit(emitter, &event) != 0;
}

/* libyaml adds quotes where the plain style would not be valid YAML. */
static bool emit_string(yaml_emitter_t *emitter, const char *text, size_t size)
{
    return emit_scalar(emitter, text, size,
                       strchr(text, '\n') != NULL    ? YAML_LITERAL_SCALAR_STYLE
                       : document_needs_quotes(text) ? YAML_DOUBLE_QUOTED_SCALAR_STYLE
                                                     : YAML_PLAIN_SCALAR_STYLE);
}

static bool emit_value(yaml_emitter_t *emitter, const json_t *value);

static bool emit_mapping(yaml_emitter_t *emitter, const json_t *mapping)
{
    yaml_event_t event;
    const char *key;
    json_t *item;
    bool written =
        yaml_mapping_start_event_initialize(&event, NULL, NULL, 1, YAML_BLOCK_MAPPING_STYLE) != 0 &&
        yaml_emitter_emit(emitter, &event) != 0;

    json_object_foreach((json_t *)mapping, key, item)
    {
        written = written && emit_string(emitter, key, strlen(key)) && emit_value(emitter, item);
    }
    return written && yaml_mapping_end_event_initialize(&event) != 0 &&
           yaml_emitter_emit(emitter, &event) != 0;
}

static bool emit_sequence(yaml_emitter_t *emitter, const json_t *sequence)
{
    yaml_event_t event;
    bool written = yaml_sequence_start_event_initialize(&event, NULL, NULL, 1,
                                                        YAML_BLOCK_SEQUENCE_STYLE) != 0 &&
                   yaml_emitter_emit(emitter, &event) != 0;

    for (size_t i = 0; written && i < json_array_size(sequence); i++)
        written = emit_value(emitter, json_array_get(sequence, i));
    return written && yaml_sequence_end_event_initialize(&event) != 0 &&
           yaml_emitter_emit(emitter, &event) != 0;
}

static bool emit_value(yaml_emitter_t *emitter, const json_t *value)
{
    char text[64];
    size_t size;

    if (json_is_object(value))
        return emit_mapping(emitter, value);
    if (json_is_array(value))
        return emit_sequence(emitter, value);
    if (json_is_string(value))
        return emit_string(emitter, json_string_value(value), json_string_length(value));
    size = json_dumpb(value, text, sizeof text, JSON_ENCODE_ANY);
    return size > 0 && size <= sizeof text &&
           emit_scalar(emitter, text, size, YAML_PLAIN_SCALAR_STYLE);
}

void document_write(const json_t *document, struct text *out)
{
    yaml_emitter_t emitter;
    yaml_event_t event;
    bool written;

    if (yaml_emitter_initialize(&emitter) == 0) {
        out->failed = true;
        return;
    }
    yaml_emitter_set_output(&emitter, append_output, out);
    yaml_emitter_set_unicode(&emitter, 1);
    yaml_emitter_set_width(&emitter, -1);
    written = yaml_stream_start_event_initialize(&event, YAML_UTF8_ENCODING) != 0 &&
              yaml_emitter_emit(&emitter, &event) != 0 &&
              yaml_document_start_event_initialize(&event, NULL, NULL, NULL, 1) != 0 &&
              yaml_emitter_emit(&emitter, &event) != 0 && emit_value(&emitter, document) &&
              yaml_document_end_event_initialize(&event, 1) != 0 &&
              yaml_emitter_emit(&emitter, &event) != 0 && yaml_emitter_flush(&emitter) != 0;
    out->failed = out->failed || !written;
    yaml_emitter_delete(&emitter);
}
