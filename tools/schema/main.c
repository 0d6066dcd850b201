/* covey-schema: the tables of agent/desired for other eyes. A tool of developers.
 *
 *     covey-schema json KIND     the JSON Schema of a kind: provisioning/schemas/ holds its output
 *     covey-schema fields 0.1    what the tables claim that this version accepts, line by line
 *     covey-schema tables        the fields of all kinds and of agent.yaml, for tools/reference.py
 *     covey-schema check FILE... what agentd says of each file: "FILE accepted" or "FILE refused
 *                                REASON" on one line. A file stands alone, as apps/check/FILE
 * beside a cluster.yaml with a pool, a workload "behind" and an address "outside", or as
 * cluster.yaml itself if its name begins with "cluster".
 */
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "agent/desired/config/config_written.h"
#include "agent/desired/kinds.h"

static json_t *table_json(const struct schema_table *table);

/* {"type": [@type and, unless the field must be there, "null"]} */
static json_t *typed(const char *type, bool required)
{
    return required ? json_pack("{s:s}", "type", type)
                    : json_pack("{s:[s,s]}", "type", type, "null");
}

/* Every plain scalar is a text to agentd, whatever YAML makes of it: a format that some number or
 * word fits takes that too. A pattern binds strings alone, a minimum numbers alone. */
static json_t *text_json(const struct schema_format *format, bool null)
{
    json_t *types = json_pack("[s]", "string"), *schema = json_pack("{s:o}", "type", types);
    bool fraction = schema_accepts(format, "1.5");
    bool number = fraction || schema_accepts(format, "7") || schema_accepts(format, "2097152");

    if (number)
        json_array_append_new(types, json_string(fraction ? "number" : "integer"));
    if (schema_accepts(format, "true"))
        json_array_append_new(types, json_string("boolean"));
    if (null)
        json_array_append_new(types, json_string("null"));
    if (format != NULL && format->pattern != NULL)
        json_object_set_new(schema, "pattern", json_string(format->pattern));
    if (number && !schema_accepts(format, "-1"))
        json_object_set_new(schema, "minimum", json_integer(schema_accepts(format, "0") ? 0 : 1));
    if (number && schema_accepts(format, "65535") && !schema_accepts(format, "65536"))
        json_object_set_new(schema, "maximum", json_integer(UINT16_MAX));
    if (fraction && !schema_accepts(format, "0"))
        json_object_set_new(schema, "minimum", json_real(0.001));
    return schema;
}

static json_t *choice_json(const struct schema_field *field)
{
    json_t *values = json_array();

    for (size_t i = 0; field->choices[i] != NULL; i++)
        json_array_append_new(values, json_string(field->choices[i]));
    if (!field->required)
        json_array_append_new(values, json_null());
    return json_pack("{s:o,s:s*}", "enum", values, "default",
                     field->normal >= field->low ? field->choices[field->normal - field->low]
                                                 : NULL);
}

static void set_count(json_t *schema, const struct schema_field *field, const char *low,
                      const char *high)
{
    if (field->low > 0)
        json_object_set_new(schema, low, json_integer(field->low));
    json_object_set_new(schema, high, json_integer(field->high));
}

static json_t *integer_json(const struct schema_field *field)
{
    json_t *schema = typed("integer", field->required);

    json_object_set_new(schema, "minimum", json_integer(field->low));
    json_object_set_new(schema, "maximum", json_integer(field->high));
    json_object_set_new(schema, "default", json_integer(field->normal));
    return schema;
}

static json_t *map_json(const struct schema_field *field)
{
    json_t *schema = typed("object", field->required);

    json_object_set_new(schema, "additionalProperties", text_json(field->format, true));
    if (field->keys != NULL)
        json_object_set_new(schema, "propertyNames",
                            json_pack("{s:s}", "pattern", field->keys->pattern));
    set_count(schema, field, "minProperties", "maxProperties");
    return schema;
}

static json_t *object_json(const struct schema_field *field)
{
    json_t *schema = table_json(field->table);

    if (!field->required)
        json_object_set_new(schema, "type", json_pack("[s,s]", "object", "null"));
    return schema;
}

static json_t *array_json(const struct schema_field *field, json_t *items)
{
    json_t *schema = typed("array", field->required);

    json_object_set_new(schema, "items", items);
    set_count(schema, field, "minItems", "maxItems");
    return schema;
}

static json_t *type_json(const struct schema_field *field)
{
    switch (field->type) {
    case SCHEMA_CONSTANT:
        return json_pack("{s:s}", "const", field->choices[0]);
    case SCHEMA_INTEGER:
        return integer_json(field);
    case SCHEMA_BOOLEAN:
        return json_pack("{s:[s,s],s:b}", "type", "boolean", "null", "default", field->normal != 0);
    case SCHEMA_CHOICE:
        return choice_json(field);
    case SCHEMA_TEXT:
        return text_json(field->format, !field->required);
    case SCHEMA_TEXTS:
        return array_json(field, text_json(field->format, schema_accepts(field->format, "null")));
    case SCHEMA_MAP:
        return map_json(field);
    case SCHEMA_OBJECT:
        return object_json(field);
    case SCHEMA_LIST:
        return array_json(field, table_json(field->table));
    }
    return NULL;
}

static json_t *table_json(const struct schema_table *table)
{
    json_t *properties = json_object(), *required = json_array();
    const struct schema_field *field;
    json_t *schema;

    for (size_t i = 0; (field = schema_field(table, i)) != NULL; i++) {
        json_t *property = type_json(field);
        json_object_set_new(property, "description", json_string(field->help));
        json_object_set_new(properties, field->name, property);
        if (field->required)
            json_array_append_new(required, json_string(field->name));
    }
    schema = json_pack("{s:s,s:b,s:o}", "type", "object", "additionalProperties", 0, "properties",
                       properties);
    if (json_array_size(required) > 0)
        json_object_set(schema, "required", required);
    json_decref(required);
    return schema;
}

static int print_schema(const char *name)
{
    for (int i = 0; i < KIND_COUNT; i++) {
        json_t *schema, *body;
        int rc;
        if (strcmp(kinds[i].name, name) != 0)
            continue;
        schema = json_pack("{s:s,s:s,s:s}", "$schema", "http://json-schema.org/draft-07/schema#",
                           "title", kinds[i].name, "description", kinds[i].table->help);
        body = table_json(kinds[i].table);
        json_object_update(schema, body);
        json_decref(body);
        rc = json_dumpf(schema, stdout, JSON_INDENT(2));
        json_decref(schema);
        printf("\n");
        return rc == 0 && fflush(stdout) == 0 ? 0 : 1;
    }
    fprintf(stderr, "covey-schema: there is no kind \"%s\"\n", name);
    return 1;
}

/* The depth of the tables bounds the recursion. */
static void print_fields(const struct schema_table *table, const char *parent, unsigned schema)
{
    const struct schema_field *field;

    for (size_t i = 0; (field = schema_field(table, i)) != NULL; i++)
        if (field->type == SCHEMA_CONSTANT && field->since > schema)
            return; /* a newer kind */
    for (size_t i = 0; (field = schema_field(table, i)) != NULL; i++) {
        bool required = field->required || field->optional_since > schema;
        char path[SCHEMA_PATH_MAX];

        if (field->since > schema)
            continue;
        snprintf(path, sizeof path, "%s.%s", parent, field->name);
        printf("%s %s", path, required ? "required" : "optional");
        if (field->value_since == NULL && field->high > 0)
            printf(" %u..%u", (unsigned)field->low, (unsigned)field->high);
        if (field->value_since == NULL && field->format != NULL)
            printf(" %s", field->format->pattern);
        printf("\n");
        for (const char *const *at = field->choices; at != NULL && *at != NULL; at++)
            if (field->value_since == NULL || field->value_since(*at) <= schema)
                printf("%s=%s\n", path, *at);
        if (field->table != NULL)
            print_fields(field->table, path, schema);
    }
}

/* Lists each field with its JSON Schema and, for a text, the format that it must have. */
static json_t *fields_json(const struct schema_table *table)
{
    json_t *fields = json_array();
    const struct schema_field *field;

    for (size_t i = 0; table != NULL && (field = schema_field(table, i)) != NULL; i++)
        json_array_append_new(
            fields, json_pack("{s:s,s:s,s:b,s:s*,s:o,s:o}", "name", field->name, "help",
                              field->help, "required", (int)field->required, "format",
                              field->format != NULL ? field->format->expected : NULL, "schema",
                              type_json(field), "fields", fields_json(field->table)));
    return fields;
}

static int print_tables(void)
{
    json_t *list = json_array();
    json_t *tables = json_pack("{s:o,s:o}", "kinds", list, "config", fields_json(&config_table));
    int rc;

    for (int i = 0; i < KIND_COUNT; i++)
        json_array_append_new(list, json_pack("{s:s,s:s,s:o}", "name", kinds[i].name, "help",
                                              kinds[i].table->help, "fields",
                                              fields_json(kinds[i].table)));
    rc = json_dumpf(tables, stdout, JSON_INDENT(2));
    json_decref(tables);
    printf("\n");
    return rc == 0 && fflush(stdout) == 0 ? 0 : 1;
}

static int check_file(const char *name)
{
    static const char cluster[] = "{apiVersion: covey.dev/v1, kind: Cluster, metadata: {name: c}, "
                                  "spec: {pool: 10.0.0.1-10.0.0.250}}";
    static const char others[] =
        "{apiVersion: covey.dev/v1, kind: Workload, metadata: {name: behind}, spec: {command: [x], "
        "ports: [{name: http, port: 80}]}}\n---\n{apiVersion: covey.dev/v1, kind: VirtualIP, "
        "metadata: {name: outside}}\n";
    static char data[DESIRED_FILE_MAX + 1];
    const char *slash = strrchr(name, '/');
    const char *base = slash != NULL ? slash + 1 : name;
    char path[DESIRED_PATH_MAX];
    struct desired_file files[] = {
        {.path = path, .data = data},
        {.path = "cluster.yaml", .data = cluster, .size = sizeof cluster - 1},
        {.path = "apps/others/all.yaml", .data = others, .size = sizeof others - 1},
    };
    bool is_cluster = strncmp(base, "cluster", strlen("cluster")) == 0;
    struct desired *desired;
    struct err err;
    FILE *in = fopen(name, "rb");

    if (in == NULL) {
        perror(name);
        return 1;
    }
    files[0].size = fread(data, 1, sizeof data, in);
    fclose(in);
    if (is_cluster)
        snprintf(path, sizeof path, "cluster.yaml");
    else
        snprintf(path, sizeof path, "apps/check/%s", base);
    if (desired_parse("", files, is_cluster ? 1 : 3, &desired, NULL, &err) != 0) {
        printf("%s refused %s\n", name, err.text);
        return 0;
    }
    printf("%s accepted\n", name);
    desired_free(desired);
    return 0;
}

int main(int argc, char **argv)
{
    int rc = 0;

    if (argc == 2 && strcmp(argv[1], "tables") == 0)
        return print_tables();
    if (argc == 3 && strcmp(argv[1], "json") == 0)
        return print_schema(argv[2]);
    if (argc == 3 && strcmp(argv[1], "fields") == 0) {
        for (int i = 0; i < KIND_COUNT; i++)
            print_fields(kinds[i].table, kinds[i].name, versions_schema(argv[2]));
        return fflush(stdout) == 0 ? 0 : 1;
    }
    if (argc < 3 || strcmp(argv[1], "check") != 0) {
        fprintf(stderr,
                "usage: covey-schema json KIND | fields VERSION | tables | check FILE...\n");
        return 2;
    }
    for (int i = 2; i < argc && rc == 0; i++)
        rc = check_file(argv[i]);
    return rc;
}
