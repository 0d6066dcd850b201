#include "tools/agentctl/status/describe_policy.h"

#include <stdio.h>

#include "proto/base/text.h"

#define VALUE_COLUMN 14

int describe_add_policy(const struct context *context, json_t *document, struct err *err)
{
    const char *name = member_string(document, "name");
    char path[2 * NODE_NAME_MAX];
    json_t *list = NULL;
    int rc;

    if (!name_valid(name))
        return ERR_NONE;
    snprintf(path, sizeof path, "/v1/policies?name=%.63s", name);
    rc = client_request(context, "GET", path, NULL, &list, NULL, err);
    json_object_set(document, "networkPolicy", json_array_get(json_object_get(list, "items"), 0));
    json_decref(list);
    return rc == ERR_NOTFOUND ? ERR_NONE : rc; /* an older agent has no policies */
}

static bool has(const json_t *object, const char *flag)
{
    return json_is_true(json_object_get(object, flag));
}

static void put_names(struct text *line, const json_t *policy, const char *member)
{
    const json_t *names = json_object_get(policy, member);

    for (size_t i = 0; i < json_array_size(names); i++)
        if (json_is_string(json_array_get(names, i)))
            text_put(line, ", %s", json_string_value(json_array_get(names, i)));
}

static void print_line(const char *title, struct text *line)
{
    printf("  %-11s ", title);
    print_wrapped(VALUE_COLUMN, VALUE_COLUMN, line->data != NULL ? line->data : "");
    putchar('\n');
    text_free(line);
}

static void put_ingress(struct text *line, const json_t *policy)
{
    if (member_is(policy, "closedBy", "")) {
        text_put(line, "every app");
        return;
    }
    text_put(line, "its own app");
    put_names(line, policy, "fromApps");
    if (member_is(policy, "closedBy", "route"))
        text_put(line, " (a Route protects it)");
    else if (member_is(policy, "closedBy", "default"))
        text_put(line, " (cluster.yaml isolates apps)");
    else
        text_put(line, " (it has networkPolicy.ingress)");
}

static void put_egress(struct text *line, const json_t *policy)
{
    if (has(policy, "exempt")) {
        text_put(line, "everything, because it runs as root or nobody");
        return;
    }
    text_put(line, "its own app, open apps");
    put_names(line, policy, "toWorkloads");
    put_names(line, policy, "ipBlocks");
    if (has(policy, "tunnel"))
        text_put(line, ", the port for tunnels");
    text_put(line, "; %sthe home network; %sthe internet", has(policy, "homeNetwork") ? "" : "not ",
             has(policy, "internet") ? "" : "not ");
    if (!has(policy, "internet") && has(policy, "buildInternet"))
        text_put(line, ", except in its build");
}

static void add_remedy(struct table *table, const json_t *refusal)
{
    if (has(refusal, "resolved"))
        table_cell(table, TABLE_PLAIN, "nothing: it is allowed now");
    else if (member_is(refusal, "reason", "home"))
        table_cell(table, TABLE_PLAIN, "egress.homeNetwork");
    else if (member_is(refusal, "reason", "internet"))
        table_cell(table, TABLE_PLAIN,
                   has(refusal, "build") ? "egress.exceptBuild" : "egress.internet");
    else if (member_is(refusal, "reason", "tunnel"))
        table_cell(table, TABLE_PLAIN, "egress.tunnel");
    else if (!member_is(refusal, "to", ""))
        table_cell(table, TABLE_PLAIN, "a link to %s", member_string(refusal, "to"));
    else
        table_cell(table, TABLE_PLAIN, "a linked workload that has this port");
}

static void print_refusals(const struct context *context, const json_t *refused)
{
    static const char *const columns[] = {"FROM", "NODE", "TO", "COUNT", "LAST", "NEEDS", NULL};
    struct table *table = table_new(context, columns);

    printf("\nRefused connections (see docs/reference/isolation.md):\n");
    for (size_t i = 0; i < json_array_size(refused); i++) {
        const json_t *refusal = json_array_get(refused, i);

        table_cell(table, TABLE_PLAIN, "%s%s",
                   member_is(refusal, "from", "") ? "(removed)" : member_string(refusal, "from"),
                   has(refusal, "build") ? " (build)" : "");
        table_cell(table, TABLE_PLAIN, "%s", member_string(refusal, "node"));
        table_cell(table, TABLE_PLAIN, "%s%s", member_string(refusal, "address"),
                   member_is(refusal, "protocol", "UDP") ? "/udp" : "");
        table_integer(table, json_object_get(refusal, "count"), "");
        table_age(table, json_object_get(refusal, "last"));
        add_remedy(table, refusal);
    }
    table_print(table);
}

void describe_print_policy(const struct context *context, const json_t *document)
{
    const json_t *policy = json_object_get(document, "networkPolicy");
    json_t *problems = json_object_get(policy, "problems"), *problem;
    struct text line = {0};
    const char *node;

    if (policy == NULL)
        return;
    printf("\nNetwork policy:\n");
    put_ingress(&line, policy);
    print_line("open to", &line);
    put_egress(&line, policy);
    print_line("may reach", &line);
    json_object_foreach(problems, node, problem)
    {
        text_put(&line, "%s: %s", node, member_string(problems, node));
        print_line("problem", &line);
    }
    if (json_array_size(json_object_get(policy, "refused")) > 0)
        print_refusals(context, json_object_get(policy, "refused"));
}
