/* Pending work (agent/core/health/pending.c). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/core/health/pending.h"
#include "proto/base/text.h"

static struct status_node nodes[2];
static struct status_instance instance;
static struct status_app app;
static struct status_vip vip;
static struct status_push push;
static struct status status;

static void put_item(void *text, enum pending_code code, const char *subject)
{
    text_put(text, "%s %s;", pending_code_name(code), subject);
}

static void expect_pending(const char *expected)
{
    struct text found = {0};

    pending_check(&status, put_item, &found);
    assert_string_equal(found.data != NULL ? found.data : "", expected);
    text_free(&found);
}

static int set_up(void **state)
{
    (void)state;
    nodes[0] = (struct status_node){.name = "pi1", .self = true};
    nodes[1] = (struct status_node){.name = "pi2"};
    instance = (struct status_instance){"web.0", .node_alive = true, .value.state = VALUE_READY};
    app = (struct status_app){.count = 1};
    vip = (struct status_vip){.name = "front", .address.family = 4, .owner = {1}};
    status = (struct status){.nodes = nodes, .vips = &vip, .apps = &app, .instances = &instance};
    status.pushes = &push;
    status.node_count = 2;
    status.vip_count = status.app_count = status.instance_count = 1;
    status.agreed = true;
    return 0;
}

static void a_commit_is_pending_until_any_verdict(void **state)
{
    (void)state;
    status.agreed = false;
    expect_pending("commit pi1;");
    status.agreed = true;
    status.push_count = 1;
    push.state = PUSH_WAITING;
    expect_pending("commit pi1;commit pi2;");
    push.state = PUSH_CHECKING;
    expect_pending("commit pi1;commit pi2;");
    push.state = PUSH_UNHEALTHY;
    status.behind = "pi2";
    expect_pending("commit pi2;");
    status.behind = NULL;
    expect_pending("");
}

static void the_work_of_a_dead_node_is_not_pending(void **state)
{
    (void)state;
    status.behind = "pi2";
    instance.value.state = VALUE_STARTING;
    nodes[1].state = STATUS_SUSPECT;
    expect_pending("member pi2;commit pi2;instance web.0;");
    nodes[1].state = STATUS_DEAD;
    instance.node_alive = false;
    expect_pending("");
}

static void an_update_is_pending_but_a_scheduled_run_is_not(void **state)
{
    (void)state;
    instance.outdated = true;
    expect_pending("instance web.0;");
    instance.outdated = false;
    instance.value.state = VALUE_STOPPING;
    expect_pending("instance web.0;");
    app.schedule = "* * * * *";
    expect_pending("");
}

static void an_address_is_pending_if_a_node_can_take_it(void **state)
{
    (void)state;
    vip.owner = NODE_NONE;
    expect_pending("virtual-ip front;");
    vip.foreign = true;
    expect_pending("");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_commit_is_pending_until_any_verdict, set_up),
        cmocka_unit_test_setup(the_work_of_a_dead_node_is_not_pending, set_up),
        cmocka_unit_test_setup(an_update_is_pending_but_a_scheduled_run_is_not, set_up),
        cmocka_unit_test_setup(an_address_is_pending_if_a_node_can_take_it, set_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
