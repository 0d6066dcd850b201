/* What a command line of restore means, and the order that its job gets. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "tools/agentctl/data/job_order.h"
#include "tools/agentctl/data/restore/decide_route.h"
#include "tools/agentctl/login/words.h"

#define WORDS_MAX 16
#define REFUSED (-1)

#define COPY "{\"kind\":\"files\",\"id\":\"20260101T000000Z\",\"node\":\"pi2\",\"folder\":\"aa\"}"
#define SHOP(state)                                                                                \
    "{\"items\":[{\"name\":\"shop.0\",\"workload\":\"shop\",\"folder\":\"aa\",\"state\":\"" state  \
    "\",\"copies\":[" COPY "],\"others\":[{\"kind\":\"aside\",\"id\":\"aside-1\"}]}]}"

#define FORMER(members)                                                                            \
    "{\"items\":[{\"name\":\"shop.0\",\"workload\":\"shop\"},{\"name\":\"store.0\"," members       \
    "\"others\":[{\"kind\":\"folder\",\"id\":\"folder-on-pi1\"}]}]}"

/* The texts of @order are valid until the next call. */
static int parse(const char *command, struct order *order)
{
    static char copy[256];
    char *words[WORDS_MAX];
    struct command_line line;
    struct err err;
    int rc;

    snprintf(copy, sizeof copy, "restore %s", command);
    assert_true(command_line_parse(&line, apps_split_words(copy, words, WORDS_MAX), words));
    assert_null(line.unknown);
    rc = order_parse(&line, false, order, &err);
    command_line_free(&line);
    return rc == ERR_NONE ? (int)order->kind : REFUSED;
}

static void test_each_line_has_one_kind(void **state)
{
    static const struct {
        const char *command;
        int kind;
    } cases[] = {
        {"shop", ORDER_NEWEST},
        {"shop.1 20260101T000000Z --node pi2", ORDER_ID},
        {"shop --at 10 minutes ago --only db", ORDER_TIME},
        {"shop --undo --dry-run", ORDER_UNDO},
        {"shop --empty --dry-run", ORDER_EMPTY},
        {"shop --from - --dry-run", ORDER_EXPORT},
        {"--all --dry-run", ORDER_ALL},
        {"--all --accept-loss", ORDER_ACCEPT_LOSS},
        {"shop --snapshot 1a --from /media/x", ORDER_SNAPSHOT},
        {"--sheet --snapshot 1a", ORDER_SHEET},
        {"--identity /media/x --state-dir /tmp/x", ORDER_IDENTITY},
        {"/media/pi1.backup", ORDER_NODE},
        {"shop --list --all", ORDER_LIST},
        {"--app shop --verify", ORDER_VERIFY},
        {"shop --cancel --force", ORDER_CANCEL},
        {"", REFUSED},
        {"--accept-loss", REFUSED},
        {"shop --all", REFUSED},
        {"shop 1 --undo", REFUSED},
        {"shop --undo --only db", REFUSED},
        {"shop 1 --file a --only db", REFUSED},
        {"shop --cancel --dry-run", REFUSED},
        {"--app pi1.backup --state-dir /tmp/x", REFUSED},
    };
    struct order order;

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        if (parse(cases[i].command, &order) != cases[i].kind)
            fail_msg("restore %s", cases[i].command);
    parse("shop --at 10 minutes ago", &order);
    assert_string_equal(order.time, "10 minutes ago");
}

/* A key's right is that of one of these options. */
static void test_no_order_has_two_selectors(void **state)
{
    static const char *const selectors[] = {"--list",  "--accept-loss", "--offsite",
                                            "--sheet", "--undo",        "--cancel",
                                            "--empty", "--verify",      "--at=1:00"};
    const size_t count = sizeof selectors / sizeof selectors[0];
    struct order order;
    char command[64];

    (void)state;
    for (size_t i = 0; i < count; i++) {
        for (size_t k = 0; k < count; k++) {
            snprintf(command, sizeof command, "shop %s %s", selectors[i], selectors[k]);
            if ((parse(command, &order) == REFUSED) != (i != k))
                fail_msg("restore %s", command);
        }
    }
}

static int route(const char *list_text, const char *command)
{
    struct desired_workload shop = {.name = "shop", .app = "shop"};
    const struct desired desired = {.workloads = &shop, .workload_count = 1};
    json_t *json = json_loads(list_text, 0, NULL);
    struct listing list = {0};
    struct order order;
    struct route found;
    struct err err;
    int rc;

    assert_true(listing_read(json, &list));
    assert_int_not_equal(parse(command, &order), REFUSED);
    rc = route_decide(&(struct route_facts){&order, &desired, &list}, &found, &err);
    listing_free(&list);
    json_decref(json);
    return rc == ERR_NONE ? (int)found.kind : REFUSED;
}

static void test_the_route_follows_the_data(void **state)
{
    (void)state;
    assert_int_equal(route(SHOP("in use"), "shop"), ROUTE_ASK);
    assert_int_equal(route(SHOP("waiting"), "shop"), ROUTE_LOST);
    assert_int_equal(route(SHOP("waiting"), "shop --only db"), REFUSED);
    assert_int_equal(route(SHOP("in use"), "shop 20260101T000000Z"), ROUTE_POINT);
    assert_int_equal(route(SHOP("waiting"), "shop 20260101T000000Z"), ROUTE_FOLDER);
    assert_int_equal(route(SHOP("in use"), "shop 20260101T000000Z --node pi2"), ROUTE_FOLDER);
    assert_int_equal(route(SHOP("in use"), "shop aside-1"), ROUTE_FOLDER);
    assert_int_equal(route(SHOP("in use"), "shop aside-1 --file a"), REFUSED);
    assert_int_equal(route(SHOP("in use"), "wiki 20260101T000000Z --only db"), ROUTE_POINT);
    assert_int_equal(route(SHOP("in use"), "shop store"), ROUTE_RENAME);
    assert_int_equal(route(FORMER("\"awaitedBy\":\"shop.0\","), "shop folder-on-pi1"),
                     ROUTE_RENAME);
    assert_int_equal(route(FORMER(""), "shop folder-on-pi1"), ROUTE_FOLDER);
    assert_int_equal(route(FORMER("\"claim\":{},"), "shop store.0/folder-on-pi1"), ROUTE_RENAME);
    assert_int_equal(route(FORMER(""), "shop store.0/folder-on-pi1"), ROUTE_FOLDER);
}

static int decode(const char *text)
{
    json_t *json = json_loads(text, 0, NULL);
    struct job_order order;
    struct err err;
    int rc = job_order_decode(json, &order, &err);

    json_decref(json);
    return rc;
}

#define ALONE(type)                                                                                \
    "{\"by\":\"restore\",\"of\":\"x\",\"isAlone\":true,\"folders\":[{\"type\":\"" type             \
    "\",\"name\":\"a.0\",\"node\":\"pi1\"}]"

/* The agent lets more users start such an order, because it does no more than one operation. */
static void test_an_order_that_is_alone_only_replaces_a_folder(void **state)
{
    (void)state;
    assert_int_equal(decode(ALONE("new") "}"), ERR_NONE);
    assert_int_equal(decode(ALONE("export") "}"), ERR_INVALID);
    assert_int_equal(decode(ALONE("new") ",\"former\":\"blog\"}"), ERR_INVALID);
    assert_int_equal(decode(ALONE("new") ",\"from\":\"blog\"}"), ERR_INVALID);
}

static void test_an_order_loses_nothing_on_its_way(void **state)
{
    const struct job_order order = {"shop", .time = 5, .only = "db", .needs_one_moment = true};
    json_t *json = job_order_encode(&order);
    struct job_order read;
    struct err err;

    (void)state;
    assert_int_equal(job_order_decode(json, &read, &err), ERR_NONE);
    assert_true(read.time == 5 && read.needs_one_moment && read.point == NULL);
    assert_string_equal(read.only, "db");
    json_decref(json);
    assert_null(job_order_encode(&(struct job_order){"shop", .file = "\xff"}));
    assert_int_equal(decode("{\"from\":\"shop\",\"point\":\"\",\"only\":5}"), ERR_INVALID);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_line_has_one_kind),
        cmocka_unit_test(test_no_order_has_two_selectors),
        cmocka_unit_test(test_the_route_follows_the_data),
        cmocka_unit_test(test_an_order_that_is_alone_only_replaces_a_folder),
        cmocka_unit_test(test_an_order_loses_nothing_on_its_way)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
