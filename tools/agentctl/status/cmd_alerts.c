/* agentctl alerts: lists the agents' alerts, and those of Alertmanager if it runs as a workload. */
#include <stdio.h>
#include <string.h>

#include "agent/desired/policy/precautions.h"
#include "tools/agentctl/lib/agentctl.h"
#include "tools/agentctl/login/os_login.h"

#define TEST_S 150 /* long enough to send a message on every channel */

static const json_t *find_item(const json_t *list, const char *name)
{
    return member_find(json_object_get(list, "items"), "name", name);
}

/* Finds the address of an instance of the workload @name: "10.0.0.11:9093", or "" if there is none.
 * Running instances count too, because a sender that cannot deliver is not ready. */
static int find_server(const struct context *context, const char *name, char *address, size_t size,
                       struct err *err)
{
    json_t *apps = NULL, *members = NULL;
    const json_t *instance;
    int rc = client_request(context, "GET", "/v1/apps", NULL, &apps, NULL, err);
    size_t i;

    if (rc == ERR_NONE)
        rc = client_request(context, "GET", "/v1/members", NULL, &members, NULL, err);
    address[0] = '\0';
    json_array_foreach(json_object_get(find_item(apps, name), "instances"), i, instance)
    {
        const char *node =
            member_string(find_item(members, member_string(instance, "node")), "address");
        const json_t *port = json_object_get(json_object_get(instance, "ports"), "http");
        const char *state = member_string(instance, "state");
        if (member_true(instance, "nodeAlive") &&
            (strcmp(state, "ready") == 0 || strcmp(state, "running") == 0))
            snprintf(address, size, "%.*s:%d", (int)strcspn(node, ":"), node,
                     (int)json_integer_value(port));
    }
    json_decref(apps);
    json_decref(members);
    return rc;
}

static void print_alerts(const struct context *context, const json_t *document)
{
    static const char *const columns[] = {"SINCE", "SEVERITY", "ALERT", "WHAT, AND WHAT NEXT",
                                          NULL};
    const json_t *alerts = json_object_get(document, "items");
    struct table *table;
    const json_t *alert;
    size_t i;

    if (json_array_size(alerts) == 0) {
        puts("No alerts are firing.");
        return;
    }
    table = table_new(context, columns);
    json_array_foreach(alerts, i, alert)
    {
        const json_t *labels = json_object_get(alert, "labels");
        const json_t *texts = json_object_get(alert, "annotations");
        const char *summary = member_string(texts, "summary");
        const char *severity = json_is_false(json_object_get(alert, "fires"))
                                   ? "pending"
                                   : member_string(labels, "severity");
        table_age(table, json_object_get(alert, "startsAt"));
        table_cell(table,
                   strcmp(severity, "critical") == 0  ? TABLE_BAD
                   : strcmp(severity, "warning") == 0 ? TABLE_WARNING
                                                      : TABLE_PLAIN,
                   "%s", severity);
        table_cell(table, TABLE_PLAIN, "%s", member_string(labels, "alertname"));
        table_cell(table, TABLE_PLAIN, "%s%s %s", summary, text_ends_with(summary, ".") ? "" : ".",
                   login_choose_next(alert, member_string(texts, "next")));
    }
    table_print(table);
}

static bool has_alert(const json_t *alerts, const json_t *wanted)
{
    const char *summary = member_string(json_object_get(wanted, "annotations"), "summary");
    const json_t *alert;
    size_t i;

    json_array_foreach(
        alerts, i,
        alert) if (strcmp(member_string(json_object_get(alert, "annotations"), "summary"),
                          summary) == 0) return true;
    return false;
}

/* Adds the alerts that only Alertmanager has. The agents' own alerts do not depend on it. */
static void add_manager_alerts(const struct context *context, json_t *document)
{
    struct context server = *context;
    json_t *items = json_object_get(document, "items");
    json_t *others, *alert;
    char address[128];
    struct err err;
    size_t i;

    if (find_server(context, ALERT_MANAGER, address, sizeof address, &err) != ERR_NONE ||
        address[0] == '\0')
        return;
    server.socket = address;
    others = client_get(&server, "/api/v2/alerts?active=true&silenced=false", &err);
    if (others == NULL)
        fprintf(stderr, "agentctl: cannot list the alerts of " ALERT_MANAGER ": %s\n", err.text);
    json_array_foreach(others, i, alert)
    {
        const json_t *labels = json_object_get(alert, "labels");
        if (strcmp(member_string(labels, "severity"), "none") != 0 && !has_alert(items, alert))
            json_array_append(items, alert);
    }
    json_decref(others);
}

/* Removes resolved alerts. The agent keeps them for a while so that nobody is notified twice. */
static void remove_resolved(json_t *alerts)
{
    for (size_t i = json_array_size(alerts); i-- > 0;)
        if (json_is_false(json_object_get(json_array_get(alerts, i), "lasts")))
            json_array_remove(alerts, i);
}

static int test_sender(struct context *server, struct err *err)
{
    json_t *answer = NULL;
    const json_t *item;
    int status = 0;
    size_t i;

    if (server->timeout_s < TEST_S)
        server->timeout_s = TEST_S;
    if (client_post(server, "/v1/test", NULL, &answer, err) != ERR_NONE)
        return fail(err);
    json_array_foreach(json_object_get(answer, "items"), i, item)
    {
        const char *problem = member_string(item, "problem");
        if (problem[0] != '\0')
            status = 1;
        if (problem[0] != '\0' || !server->quiet)
            printf("%s: %s\n", member_string(item, "channel"),
                   problem[0] != '\0' ? problem : "a test message was sent");
    }
    json_decref(answer);
    if (status != 0)
        fputs("alert-sender is not ready until it has sent a message. Fix the cause, and run "
              "agentctl alerts test again.\n",
              stderr);
    return status;
}

static int test_manager(const struct context *server, struct err *err)
{
    json_t *alerts = json_pack("[{s:{s:s, s:s}, s:{s:s, s:s}}]", "labels", "alertname", "Test",
                               "severity", "info", "annotations", "summary",
                               "This is a test: alerts of the cluster reach you", "next",
                               "No action is needed; this alert ends in five minutes");

    if (client_post(server, "/api/v2/alerts", alerts, NULL, err) != ERR_NONE)
        return fail(err);
    if (!server->quiet)
        puts(ALERT_MANAGER ": a test alert was submitted; it should reach the configured receivers "
                           "within a minute");
    return 0;
}

static int send_test(const struct context *context)
{
    struct context sender = *context, manager = *context;
    char sender_at[128], manager_at[128];
    struct err err;
    int status = 0;

    if (find_server(context, ALERT_SENDER, sender_at, sizeof sender_at, &err) != ERR_NONE ||
        find_server(context, ALERT_MANAGER, manager_at, sizeof manager_at, &err) != ERR_NONE)
        return fail(&err);
    if (sender_at[0] == '\0' && manager_at[0] == '\0')
        return fail_with(ERR_NOTFOUND,
                         "alerts are not delivered: neither " ALERT_SENDER " nor " ALERT_MANAGER
                         " is ready. To enable notifications, see "
                         "apps/alerts/alerts.yaml in the example");
    sender.socket = sender_at;
    manager.socket = manager_at;
    if (sender_at[0] != '\0')
        status = test_sender(&sender, &err);
    return manager_at[0] != '\0' && status == 0 ? test_manager(&manager, &err) : status;
}

static int cmd_alerts(const struct context *context, int argc, char **argv)
{
    json_t *document = NULL;
    struct err err;

    if (argc > 1 || (argc == 1 && strcmp(argv[0], "test") != 0))
        return usage("alerts", "takes no argument except test");
    if (argc == 1)
        return send_test(context);
    if (client_request(context, "GET", "/v1/alerts", NULL, &document, NULL, &err) != ERR_NONE)
        return fail(&err);
    add_manager_alerts(context, document);
    remove_resolved(json_object_get(document, "items"));
    if (context->json)
        print_json(context, document);
    else
        print_alerts(context, document);
    json_decref(document);
    return 0;
}

const struct command alerts_command = {
    .name = "alerts",
    .arguments = "[test]",
    .summary = "list firing alerts and what to do, or send a test alert",
    .help = "Lists the problems that the agents detect, and the alerts of the cluster's\n"
            "alertmanager if there is one. A \"pending\" alert has not lasted long enough to\n"
            "send a notification. test sends a test message, to check that notifications\n"
            "reach you. See docs/guides/monitoring.md for how to set them up.\n",
    .examples = "  agentctl alerts\n"
                "  agentctl alerts test\n",
    .place = PLACE_PI, /* only members may connect to Alertmanager */
    .run = cmd_alerts,
};
