/* Which connections agentctl protect expects to be refused, and which it is quiet about. */
#include <stdio.h>

#include "tests/unit/desired_fixture.h"
#include "tools/agentctl/repository/connections.h"

#define SERVER                                                                                     \
    WORKLOAD_HEAD("wiki")                                                                          \
    "  command: [x]\n  ports: [{name: http, port: 9510}, {name: ssh, port: 81}]\n"
#define ROUTE(more)                                                                                \
    "---\napiVersion: covey.dev/v1\nkind: Route\nmetadata: {name: wiki}\n"                         \
    "spec: {hosts: [wiki.local], service: {name: wiki, port: http}" more "}\n---\n"
#define CLOSED                                                                                     \
    SERVER ROUTE(", allow: [10.0.0.0/24]")                                                         \
        VIP("front", "ports: [{port: 81, workload: wiki, targetPort: ssh}]")
#define REFUSED "bot can no longer connect to wiki"
#define IDLE "command: [x]"

static const char status_text[] =
    "{\"nodes\": [{\"name\": \"pi1\", \"address\": \"10.0.0.11:8801\"}, {\"name\": \"pi2\"}],"
    " \"vips\": [{\"address\": \"10.0.0.210\"}],"
    " \"apps\": [{\"name\": \"wiki\", \"instances\": [{\"ports\": {\"http\": 21000}}]}]}";

/* The lines for the documents @wiki, and for another app whose spec is @bot. */
static const char *list(const char *wiki, const char *bot)
{
    static char said[4096];
    json_t *status = json_loads(status_text, 0, NULL);
    struct text lines = {0};
    struct desired *desired;
    char caller[1024];

    snprintf(caller, sizeof caller, WORKLOAD_HEAD("bot") "  {%s}\n", bot);
    desired = accepted(FILES(FILE_OF("cluster.yaml", CLUSTER), FILE_OF("apps/bot/bot.yaml", caller),
                             FILE_OF("apps/wiki/wiki.yaml", wiki)));
    connections_list_refused(desired, status, desired_workload(desired, "bot"), &lines);
    snprintf(said, sizeof said, "%s", lines.size > 0 ? lines.data : "");
    text_free(&lines);
    desired_free(desired);
    json_decref(status);
    return said;
}

static void expect(const char *wiki, const char *bot, const char *words)
{
    const char *said = list(wiki, bot), *found = strstr(said, words);

    if (found == NULL || strstr(found + 1, words) != NULL)
        fail_msg("%s: expected \"%s\" once in: %s", bot, words, said);
}

static void refused_connections_are_named(void **state)
{
    static const char *const cases[][2] = {
        {"command: [curl, 'http://10.0.0.11:9510/', 'pi2:9510']", REFUSED},
        {"command: [curl, 'ann:secret@PI2.local:9510']", REFUSED},
        {"command: [curl, 'wiki.local:9510']", REFUSED},
        {"command: [curl, 'localhost:21000']", REFUSED},
        {"command: [sh, -c, 'curl $HOST:9510']", REFUSED},
        {IDLE ", env: [{name: H, value: pi1}, {name: P, value: '9510'}]", REFUSED},
        {IDLE ", files: [{path: a, content: '{\"host\":\"pi1\",\"port\":9510}'}]", REFUSED},
        {IDLE ", lifecycle: {preStart: {exec: {command: [nc, localhost, '9510']}}}", REFUSED},
        {"command: [curl, 'pi1:15000']", "bot can no longer connect to port 15000"},
        {"command: [curl, 'pi2:25565']", "bot can no longer connect to port 25565"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        expect(CLOSED, cases[i][0], cases[i][1]);
        assert_string_equal(list(SERVER ROUTE(""), cases[i][0]), "");
    }
}

static void other_connections_are_not(void **state)
{
    static const char *const cases[] = {
        "command: [curl, 'pi1:9510'], dependsOn: [wiki]",
        "command: [curl, 'pi1:9510'], user: root",
        "command: [curl, 'pi1:9510'], replicas: 0",
        "command: [curl, '${service:wiki/http}']",
        "command: [curl, 'localhost:9510', 'localhost:15000', 'localhost:25565']",
        "command: [curl, '10.0.0.1:9510', '10.0.0.111:9510', 'pi10:9510', 'pi1:95100']",
        "command: [curl, 'http://wiki.local/', '10.0.0.210:81']",
        "command: [sleep, '9510']",
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        if (strstr(list(CLOSED, cases[i]), "can no longer") != NULL)
            fail_msg("%s is said to be refused", cases[i]);
    assert_string_equal(list(CLOSED, cases[0]), "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(refused_connections_are_named),
        cmocka_unit_test(other_connections_are_not),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
