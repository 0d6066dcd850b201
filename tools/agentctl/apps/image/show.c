/* agentctl image list and show. */
#include <stdio.h>
#include <string.h>

#include "agent/desired/kinds.h"
#include "agent/desired/results.h"
#include "proto/base/encoding.h"
#include "tools/agentctl/apps/image/image.h"
#include "tools/agentctl/repository/files/secret_file.h"

#define SHORT_DIGEST 12 /* digits, as Docker shows them */

/* ---- list ---- */

static json_t *describe_workload(const struct desired_workload *w)
{
    json_t *ports = json_array();

    for (const struct desired_port *port = w->ports; port < w->ports + w->port_count; port++)
        json_array_append_new(ports,
                              json_pack("{s:s, s:i, s:s, s:i}", "name", port->name, "port",
                                        (int)port->inside, "protocol", kind_protocols[port->udp],
                                        "publishedPort", (int)port->published));
    return json_pack("{s:s, s:s, s:s, s:o}", "name", w->name, "app", w->app, "image",
                     w->spec->image, "ports", ports);
}

static void add_row(struct table *table, const json_t *item)
{
    char tagged[IMAGE_NAME_MAX], ports[256] = "";
    struct image_name name;
    const json_t *port;
    size_t i;

    (void)image_name_parse(member_string(item, "image"), &name, NULL);
    json_array_foreach(json_object_get(item, "ports"), i, port)
    {
        text_join(ports, sizeof ports, ", ", "%lld%s", member_integer(port, "port"),
                  member_is(port, "protocol", "UDP") ? "/udp" : "");
        if (member_is(port, "name", "http"))
            text_join(ports, sizeof ports, " ", "(web)");
        if (member_integer(port, "publishedPort") != 0)
            text_join(ports, sizeof ports, " ", "(published as %lld)",
                      member_integer(port, "publishedPort"));
    }
    table_cell(table, TABLE_PLAIN, "%s", member_string(item, "name"));
    table_cell(table, TABLE_PLAIN, "%s", image_name_format_tagged(&name, tagged));
    table_cell(table, TABLE_PLAIN, "%.*s", SHORT_DIGEST, name.digest + strlen(IMAGE_DIGEST_PREFIX));
    table_cell(table, TABLE_PLAIN, "%s", ports[0] != '\0' ? ports : "-");
}

static void print_table(const struct context *context, const json_t *items)
{
    static const char *const columns[] = {"NAME", "IMAGE", "DIGEST", "PORTS", NULL};
    struct table *table;

    if (json_array_size(items) == 0) {
        printf("No app runs an image. To add one: image add APP IMAGE\n");
        return;
    }
    table = table_new(context, columns);
    for (size_t i = 0; i < json_array_size(items); i++)
        add_row(table, json_array_get(items, i));
    table_print(table);
}

int image_list(const struct context *context)
{
    struct err err;
    struct desired *desired = fetch_desired(context, "/v1/files", NULL, &err);
    json_t *items;

    if (desired == NULL && err.code != ERR_NOTFOUND)
        return fail(&err);
    items = json_array();
    for (size_t i = 0; desired != NULL && i < desired->workload_count; i++)
        if (desired->workloads[i].spec->image != NULL && !desired->workloads[i].cron)
            json_array_append_new(items, describe_workload(&desired->workloads[i]));
    if (context->json)
        print_document(context, "ImageList", json_pack("{s:O}", "items", items));
    else
        print_table(context, items);
    json_decref(items);
    desired_free(desired);
    return 0;
}

/* ---- show ---- */

/* Prints a line, and empties @value. */
static void print_fact(const char *title, struct text *value)
{
    printf("%-10s %s\n", title, value->size > 0 ? harmless(value->data) : "-");
    text_free(value);
}

static void put_words(struct text *out, const json_t *words)
{
    for (size_t i = 0; i < json_array_size(words); i++)
        if (json_is_string(json_array_get(words, i)))
            text_put(out, "%s%s", out->size > 0 ? " " : "",
                     json_string_value(json_array_get(words, i)));
}

/* Appends the keys of the object @keys, with commas between them. */
static void put_keys(struct text *out, json_t *keys)
{
    const char *key, *separator = "";
    const json_t *unused;

    json_object_foreach(keys, key, unused)
    {
        text_put(out, "%s%s", separator, key);
        separator = ", ";
    }
}

static void print_description(const json_t *description)
{
    const json_t *config = json_object_get(description, "config");
    const json_t *variables = json_object_get(config, "Env");
    struct text value = {0};
    char size[SIZE_TEXT];

    printf("%-10s %s\n", "Image", member_string(description, "image"));
    printf("%-10s %s\n", "Download",
           size_format((uint64_t)member_integer(description, "bytes"), size));
    put_words(&value, json_object_get(config, "Entrypoint"));
    put_words(&value, json_object_get(config, "Cmd"));
    print_fact("Command", &value);
    text_put(&value, "%s",
             member_string(config, "User")[0] != '\0' ? member_string(config, "User") : "root");
    print_fact("User", &value);
    put_keys(&value, json_object_get(config, "ExposedPorts"));
    print_fact("Ports", &value);
    put_keys(&value, json_object_get(config, "Volumes"));
    print_fact("Volumes", &value);
    for (size_t i = 0; i < json_array_size(variables); i++) {
        const char *variable = json_string_value(json_array_get(variables, i));

        text_put(&value, "%s", variable != NULL ? variable : "");
        print_fact(i == 0 ? "Variables" : "", &value);
    }
}

static void print_comparison(const struct desired_workload *w, const json_t *description)
{
    struct image_name running, newest;

    (void)image_name_parse(w->spec->image, &running, NULL);
    (void)image_name_parse(member_string(description, "image"), &newest, NULL);
    if (strcmp(running.digest, newest.digest) == 0)
        printf("\n%s has this image.\n", w->name);
    else
        printf("\n%s still has %.19s. To take this one: image update %s\n", w->name, running.digest,
               w->name);
}

int image_show(const struct context *context, const char *app_or_image)
{
    struct desired *desired = fetch_desired(context, "/v1/files", NULL, NULL);
    const struct desired_workload *w = desired_workload(desired, app_or_image);
    struct image_name name = {0};
    unsigned word_sizes;
    struct image_query query = {&name, .desired = desired, .choices = &word_sizes};
    json_t *description = NULL;
    char *login = NULL;
    struct err err;
    int rc;

    if (w != NULL && w->image != NULL && w->spec->image != NULL)
        query.workload = w;
    if (w != NULL && w->image != NULL && w->image->dockerfile != NULL)
        rc = err_set(&err, ERR_NOTFOUND,
                     "%s is built from a Dockerfile. For the images that are pulled, see: image "
                     "list",
                     w->name);
    else
        rc = image_name_parse(query.workload != NULL ? w->spec->image : app_or_image, &name, &err);
    if (query.workload != NULL && name.tag[0] != '\0')
        name.digest[0] = '\0';
    if (rc == ERR_NONE)
        rc = image_read_login(context, &login, &err);
    query.login = login;
    word_sizes =
        query.workload != NULL ? w->image->bits : image_list_word_sizes(context, &query, "");
    if (rc == ERR_NONE)
        rc = image_describe(context, &query, &description, &err);
    if (rc == ERR_NONE && context->json)
        print_json(context, description);
    else if (rc == ERR_NONE)
        print_description(description);
    if (rc == ERR_NONE && !context->json && query.workload != NULL)
        print_comparison(w, description);
    if (login != NULL)
        secret_free(login, strlen(login));
    json_decref(description);
    desired_free(desired);
    return rc == ERR_NONE ? 0 : fail(&err);
}
