/* agentctl names: resolves the cluster's mDNS names the way a client on the network does. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/network/mdns/os_query.h"
#include "proto/base/text.h"
#include "tools/agentctl/lib/agentctl.h"

#define ANSWERS_OF_NAME 8 /* the average number of answers kept per name */

/* The name of the node that has @address as its own or as a virtual address; otherwise the address
 * as text. */
static const char *find_host(const json_t *status, const struct addr *address, char text[ADDR_TEXT])
{
    const json_t *node, *vip;
    size_t i;

    addr_format_ip(address, text);
    json_array_foreach(
        json_object_get(status, "vips"), i,
        vip) if (strcmp(member_string(vip, "address"), text) == 0 &&
                 json_is_string(json_object_get(vip, "owner"))) return member_string(vip, "owner");
    json_array_foreach(json_object_get(status, "nodes"), i, node)
    {
        const char *at = member_string(node, "address");
        size_t len = strlen(text);
        if (strncmp(at, text, len) == 0 && at[len] == ':')
            return member_string(node, "name");
    }
    return text;
}

/* Adds "answers" to each name, and "good" if there are some and all have the expected address. */
static void add_answers(json_t *items, const json_t *status, const struct os_mdns_answer *answers,
                        size_t count)
{
    json_t *item;
    size_t i;

    json_array_foreach(items, i, item)
    {
        const char *expected = member_string(item, "address");
        json_t *list = json_array();
        bool good = true;
        for (size_t k = 0; k < count; k++) {
            char address[ADDR_TEXT], from[ADDR_TEXT];
            if (answers[k].name != i)
                continue;
            addr_format_ip(&answers[k].address, address);
            good = good && strcmp(address, expected) == 0;
            json_array_append_new(list, json_pack("{s:s, s:s}", "from",
                                                  find_host(status, &answers[k].from, from),
                                                  "address", address));
        }
        json_object_set_new(item, "good", json_boolean(good && json_array_size(list) > 0));
        json_object_set_new(item, "answers", list);
    }
}

static int query_names(json_t *document, const json_t *status, struct err *err)
{
    json_t *items = json_object_get(document, "items");
    size_t count = json_array_size(items), found = 0;
    const char **names = calloc(count + 1, sizeof *names);
    struct os_mdns_answer *answers = calloc(count * ANSWERS_OF_NAME + 1, sizeof *answers);
    int rc = ERR_NONE;

    if (names == NULL || answers == NULL) {
        free(names);
        free(answers);
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    }
    for (size_t i = 0; i < count; i++)
        names[i] = member_string(json_array_get(items, i), "name");
    if (count > 0)
        rc = os_mdns_query(member_string(document, "interface"), names, count, answers,
                           count * ANSWERS_OF_NAME, &found, err);
    if (rc == ERR_NONE)
        add_answers(items, status, answers, found);
    free(names);
    free(answers);
    return rc;
}

/* Prints the hosts that answered, "pi1, pi2", with the address of any that answered differently. */
static void print_answers(struct table *table, const json_t *item)
{
    const char *expected = member_string(item, "address");
    const json_t *answer;
    char text[256] = "";
    size_t i;

    if (json_array_size(json_object_get(item, "answers")) == 0) {
        const char *reason = member_string(item, "reason");
        table_cell(table, TABLE_BAD, "nobody%s%s", reason[0] != '\0' ? ": " : "", reason);
        return;
    }
    json_array_foreach(json_object_get(item, "answers"), i, answer)
    {
        const char *address = member_string(answer, "address");
        bool conflicts = strcmp(address, expected) != 0;
        text_join(text, sizeof text, ", ", "%s%s%s", member_string(answer, "from"),
                  conflicts ? " says " : "", conflicts ? address : "");
    }
    table_cell(table, member_true(item, "good") ? TABLE_GOOD : TABLE_BAD, "%s", text);
}

static void print_names(const struct context *context, const json_t *document, bool queried)
{
    static const char *const columns[] = {"NAME",     "ADDRESS",     "ROUTE",
                                          "WORKLOAD", "ANSWERED BY", NULL};
    struct table *table = table_new(context, columns);
    const char *missing = member_string(document, "missing");
    const json_t *item;
    size_t i;

    json_array_foreach(json_object_get(document, "items"), i, item)
    {
        table_cell(table, TABLE_PLAIN, "%s", member_string(item, "name"));
        table_cell(table, TABLE_PLAIN, "%s", member_string(item, "address"));
        table_cell(table, TABLE_PLAIN, "%s", member_string(item, "route"));
        table_cell(table, TABLE_PLAIN, "%s", member_string(item, "workload"));
        if (queried)
            print_answers(table, item);
        else
            table_cell(table, TABLE_WARNING, "not asked");
    }
    table_print(table);
    if (missing[0] != '\0')
        printf("This Pi publishes none of them: %s\n", missing);
}

static void print_hosts(const json_t *document)
{
    const json_t *item;
    size_t i;

    printf("# For machines without mDNS: add these lines to /etc/hosts, or on Windows to\n"
           "# C:\\Windows\\System32\\drivers\\etc\\hosts\n");
    json_array_foreach(json_object_get(document, "items"), i, item)
    {
        const char *address = member_string(item, "address");
        if (address[0] != '\0')
            printf("%-15s %s\n", address, member_string(item, "name"));
    }
}

static int get_exit_status(const json_t *document)
{
    const json_t *item;
    size_t i;

    json_array_foreach(json_object_get(document, "items"), i,
                       item) if (!member_true(item, "good")) return 3;
    return 0;
}

static int cmd_names(const struct context *context, int argc, char **argv)
{
    bool hosts = option_given(context, "--hosts");
    json_t *document, *status = NULL;
    struct err err;
    int rc;

    (void)argv;
    if (argc > 0)
        return usage("names", "takes no argument except --hosts");
    document = client_get(context, "/v1/names", &err);
    if (document == NULL ||
        (!hosts && (status = client_get(context, "/v1/status", &err)) == NULL)) {
        json_decref(document);
        return fail(&err);
    }
    rc = hosts ? ERR_NONE : query_names(document, status, &err);
    if (context->json)
        print_json(context, document);
    else if (hosts)
        print_hosts(document);
    else
        print_names(context, document, rc == ERR_NONE);
    rc = hosts ? 0 : rc != ERR_NONE ? fail(&err) : get_exit_status(document);
    json_decref(status);
    json_decref(document);
    return rc;
}

static const struct command_option names_options[] = {
    {"--hosts", .help = "print lines for the hosts file of a machine without mDNS"},
    {0},
};

const struct command names_command = {
    .name = "names",
    .arguments = "[--hosts]",
    .summary = "list the .local names of Routes, and who answers for them",
    .help = "Queries the network by mDNS, as a client does; each Pi that runs avahi-daemon\n"
            "should answer. --hosts prints lines for the hosts file of a machine without\n"
            "mDNS. The exit status is 3 if a name does not resolve to the cluster.\n",
    .examples = "  agentctl names\n"
                "  agentctl names --hosts\n",
    .options = names_options,
    .run = cmd_names,
};
