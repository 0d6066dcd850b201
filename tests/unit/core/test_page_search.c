/* Which port has the page, and when a program without one is ready. */
#include "tests/unit/core/serving_node.h"

#define PORTS(version, probe, page)                                                                \
    WORKLOAD_HEAD("web")                                                                           \
    "  data: scratch\n  command: [" version "]\n  listen: all\n"                                   \
    "  ports: [{name: http}, {name: second}, {name: third}]\n  readinessProbe: " probe "\n"        \
    "  page: {port: http, otherPorts: [second, third, closed]" page "}\n"
#define REQUEST "{httpGet: {port: http, acceptClientErrors: true}}"
#define CHECK "{exec: {command: [check]}}"
#define OPTIONAL ", optional: true"
#define ROUTE(hosts)                                                                               \
    "---\napiVersion: covey.dev/v1\nkind: Route\nmetadata: {name: web}\n"                          \
    "spec: {hosts: [" hosts "], service: {name: web, port: http}}\n"

static struct {
    enum probe_contact ports[3];
    uint16_t refusal;
    bool is_computing, is_unhealthy;
    unsigned requests[3];
} program;

static void answer(struct node_event_probe *event)
{
    size_t index = seen.port_name[0] == 's' ? 1 : seen.port_name[0] == 't' ? 2 : 0;

    event->reason = "";
    if (seen.port_name[0] == '\0') {
        event->success = !program.is_unhealthy;
        return;
    }
    event->contact = program.ports[index];
    if (seen.only_connects && event->contact != PROBE_NOTHING)
        event->contact = PROBE_SILENCE;
    program.requests[index] += !seen.only_connects;
    event->success = event->contact == (seen.only_connects ? PROBE_SILENCE : PROBE_HTTP);
    event->refusal = event->contact == PROBE_HTTP ? program.refusal : 0;
    event->is_computing = !event->success && program.is_computing;
}

static void start(const char *app, enum probe_contact first, enum probe_contact second,
                  enum probe_contact third)
{
    memset(&program, 0, sizeof program);
    program.ports[0] = first;
    program.ports[1] = second;
    program.ports[2] = third;
    seen.answer = answer;
    push(EARLY, app);
}

/* The port that the proxies take for the page; "": web.0 is not ready. */
static const char *find_page(void)
{
    const struct value_instance *record = &instance_find(&node->work, "web.0")->published;

    return record->state == VALUE_READY ? record->ports[0].name : "";
}

static void the_first_port_that_answers_http_has_the_page(void **state)
{
    (void)state;
    start(PORTS("two", REQUEST, ""), PROBE_OTHER_PROTOCOL, PROBE_NOTHING, PROBE_HTTP);
    serve(30, 0, 0, 0);
    assert_string_equal(find_page(), "third");
    assert_true(says("All good"));
}

static void a_port_that_opens_during_the_start_is_not_taken(void **state)
{
    (void)state;
    start(PORTS("two", REQUEST, ""), PROBE_NOTHING, PROBE_HTTP, PROBE_NOTHING);
    program.is_computing = true;
    serve(50, 0, 0, 0);
    assert_string_equal(find_page(), "");
    assert_int_equal(program.requests[1], 0);
}

static void the_page_moves_to_an_earlier_port_and_never_back(void **state)
{
    (void)state;
    start(PORTS("two", REQUEST, OPTIONAL), PROBE_NOTHING, PROBE_HTTP, PROBE_OTHER_PROTOCOL);
    serve(30, 0, 0, 0);
    assert_string_equal(find_page(), "second");
    program.ports[0] = PROBE_HTTP;
    serve(12, 0, 0, 0);
    assert_string_equal(find_page(), "http");
    program.ports[0] = PROBE_NOTHING;
    serve(45, 0, 0, 0);
    assert_string_equal(find_page(), "");
}

static void an_update_that_loses_the_page_fails(void **state)
{
    (void)state;
    start(PORTS("two", REQUEST, OPTIONAL), PROBE_HTTP, PROBE_HTTP, PROBE_NOTHING);
    serve(30, 0, 0, 0);
    assert_true(says("All good"));
    start(PORTS("three", REQUEST, OPTIONAL), PROBE_OTHER_PROTOCOL, PROBE_HTTP, PROBE_NOTHING);
    serve(125, 0, 0, 0);
    assert_true(has_failed("not ready after"));
}

static void a_server_of_another_protocol_is_ready_and_gets_few_requests(void **state)
{
    (void)state;
    start(PORTS("two", REQUEST, OPTIONAL), PROBE_OTHER_PROTOCOL, PROBE_NOTHING, PROBE_NOTHING);
    serve(60, 0, 0, 0);
    assert_true(says("All good"));
    program.requests[0] = 0;
    serve(900, 0, 0, 0);
    assert_in_range(program.requests[0], 1, 5);
    program.ports[0] = PROBE_NOTHING;
    serve(45, 0, 0, 0);
    assert_string_equal(find_page(), "");
}

static void a_page_is_required_unless_it_is_optional(void **state)
{
    (void)state;
    start(PORTS("two", REQUEST, ""), PROBE_OTHER_PROTOCOL, PROBE_NOTHING, PROBE_NOTHING);
    serve(125, 0, 0, 0);
    assert_true(has_failed("not ready after"));
}

static void a_silent_port_may_be_a_page_that_hangs(void **state)
{
    (void)state;
    start(PORTS("two", REQUEST, OPTIONAL), PROBE_SILENCE, PROBE_HTTP, PROBE_NOTHING);
    serve(100, 0, 0, 0);
    assert_string_equal(find_page(), "");
}

static void a_public_name_leads_only_to_the_first_port(void **state)
{
    (void)state;
    start(PORTS("two", REQUEST, "") ROUTE("web.local, web.example.com"), PROBE_NOTHING, PROBE_HTTP,
          PROBE_NOTHING);
    serve(100, 0, 0, 0);
    assert_string_equal(find_page(), "");
    assert_int_equal(program.requests[1], 0);
}

static void a_health_check_does_not_hide_a_refused_visitor(void **state)
{
    (void)state;
    start(PORTS("two", CHECK, "") ROUTE("web.local"), PROBE_HTTP, PROBE_NOTHING, PROBE_NOTHING);
    program.refusal = 400;
    serve(20, 0, 0, 0);
    assert_true(has_failed("status 400"));
}

static void the_page_is_asked_once_after_the_health_check(void **state)
{
    (void)state;
    start(PORTS("two", CHECK, "") ROUTE("web.local"), PROBE_HTTP, PROBE_NOTHING, PROBE_NOTHING);
    program.is_unhealthy = true;
    serve(30, 0, 0, 0);
    assert_int_equal(program.requests[0], 0);
    program.is_unhealthy = false;
    serve(100, 0, 0, 0);
    assert_string_equal(find_page(), "http");
    assert_int_equal(program.requests[0], 1);
    program.is_unhealthy = true;
    serve(45, 0, 0, 0);
    assert_string_equal(find_page(), "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_first_port_that_answers_http_has_the_page),
        TEST(a_port_that_opens_during_the_start_is_not_taken),
        TEST(the_page_moves_to_an_earlier_port_and_never_back),
        TEST(an_update_that_loses_the_page_fails),
        TEST(a_server_of_another_protocol_is_ready_and_gets_few_requests),
        TEST(a_page_is_required_unless_it_is_optional),
        TEST(a_silent_port_may_be_a_page_that_hangs),
        TEST(a_public_name_leads_only_to_the_first_port),
        TEST(a_health_check_does_not_hide_a_refused_visitor),
        TEST(the_page_is_asked_once_after_the_health_check),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
