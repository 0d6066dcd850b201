/* Requests documents from the agent and prints them in the format of -o. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "tools/agentctl/lib/agentctl.h"

/* ---- YAML ---- */

/* Whether @text is read as a string without quotes, in YAML 1.1 and 1.2. */
static bool is_plain(const char *text)
{
    static const char *const reserved[] = {"true", "false", "yes", "no", "on",
                                           "off",  "null",  "y",   "n",  NULL};
    static const char safe[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
                               "0123456789 _-./";

    for (size_t i = 0; reserved[i] != NULL; i++)
        if (strcasecmp(text, reserved[i]) == 0)
            return false;
    /* Text that begins with a digit could be read as a number or a date. */
    return (isalpha((unsigned char)text[0]) || text[0] == '/') &&
           text[strspn(text, safe)] == '\0' && text[strlen(text) - 1] != ' ';
}

/* Prints a scalar or an empty collection. JSON is valid YAML, so it serves for quoting. */
static void put_scalar(const json_t *value)
{
    if (json_is_string(value) && is_plain(json_string_value(value)))
        fputs(json_string_value(value), stdout);
    else
        json_dumpf(value, stdout, JSON_ENCODE_ANY | JSON_COMPACT | JSON_REAL_PRECISION(15));
}

static void put_yaml(const json_t *value, int indent);

/* Prints the value after "key:" or "-". */
static void put_nested(const json_t *value, int indent, bool below)
{
    bool block = json_array_size(value) > 0 || json_object_size(value) > 0;

    if (!block) {
        putchar(' ');
        put_scalar(value);
        putchar('\n');
    } else if (below) {
        printf("\n%*s", indent, "");
        put_yaml(value, indent);
    } else {
        putchar(' ');
        put_yaml(value, indent);
    }
}

/* Prints a list or a mapping. The output is already at column @indent. */
static void put_yaml(const json_t *value, int indent)
{
    bool first = true;
    const char *key;
    json_t *item;
    size_t i;

    json_array_foreach(value, i, item)
    {
        printf("%*s-", i > 0 ? indent : 0, "");
        put_nested(item, indent + 2, false);
    }
    json_object_foreach((json_t *)value, key, item)
    {
        json_t *name = json_string(key);
        printf("%*s", first ? 0 : indent, "");
        put_scalar(name);
        putchar(':');
        put_nested(item, indent + 2, true);
        json_decref(name);
        first = false;
    }
}

/* ---- names ---- */

/* Prints names as other commands accept them: "rest-api", or "Workload/rest-api" in a list of
 * several kinds. */
static void print_names(const json_t *document)
{
    static const char *const names[] = {"name", "commit", "id", "host", NULL};
    const json_t *items = json_object_get(document, "items");
    bool objects = strcmp(member_string(document, "kind"), "ObjectList") == 0;
    const json_t *item;
    bool any = false;
    size_t i;

    json_array_foreach(items, i, item)
    {
        const char *name = "";
        char text[200];
        for (size_t n = 0; names[n] != NULL && name[0] == '\0'; n++)
            name = member_string(item, names[n]);
        if (name[0] == '\0')
            continue;
        any = true;
        snprintf(text, sizeof text, "%s%s%s", objects ? member_string(item, "kind") : "",
                 objects ? "/" : "", name);
        puts(harmless(text));
    }
    if (!any && (json_array_size(items) > 0 || !json_is_array(items)))
        fprintf(stderr, "agentctl: this output has no names: -o name is for lists, such as apps, "
                        "members and get\n");
}

/* ---- all formats ---- */

void print_json(const struct context *context, const json_t *document)
{
    if (context->form == FORM_NAME) {
        print_names(document);
    } else if (context->form == FORM_YAML) {
        put_yaml(document, 0);
    } else {
        json_dumpf(document, stdout, JSON_INDENT(2));
        putchar('\n');
    }
}

void print_document(const struct context *context, const char *kind, json_t *members)
{
    json_t *document = json_pack("{s:s, s:s}", "apiVersion", "covey.dev/v1", "kind", kind);

    print_json(context, json_object_update_new(document, members) == 0 ? document : NULL);
    json_decref(document);
}

void print_member(const struct context *context, const char *kind, const char *name,
                  const char *value)
{
    print_document(context, kind, json_pack("{s:s}", name, value));
}

void print_next(const struct context *context, const json_t *document)
{
    if (context->form == FORM_YAML)
        puts("---");
    print_json(context, document);
}

bool can_confirm(void)
{
    return isatty(STDIN_FILENO) && isatty(STDERR_FILENO);
}

bool confirm(const char *question)
{
    char answer[16] = "";

    if (!can_confirm())
        return false;
    fprintf(stderr, "%s [y/N] ", question);
    (void)fflush(stderr);
    return fgets(answer, sizeof answer, stdin) != NULL && (answer[0] == 'y' || answer[0] == 'Y');
}

int post(const struct context *context, const char *path, json_t *body, const char *field)
{
    json_t *document = NULL;
    struct err err;

    if (client_post(context, path, body, &document, &err) != ERR_NONE)
        return fail(&err);
    if (context->json)
        print_json(context, document);
    else if (!context->quiet)
        printf("%s\n", member_string(document, field));
    json_decref(document);
    return 0;
}

int show(const struct context *context, const char *path,
         void (*print)(const struct context *context, const json_t *document))
{
    struct err err;
    json_t *document = client_get(context, path, &err);

    if (document == NULL)
        return fail(&err);
    if (context->json || print == NULL)
        print_json(context, document);
    else
        print(context, document);
    json_decref(document);
    return 0;
}
