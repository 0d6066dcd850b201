/* A channel reports each alert once when it fires, and once when it is resolved. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "workloads/alert-sender/news.h"
#include "workloads/alert-sender/schedule.h"

static json_t *alert(const char *node, bool firing)
{
    return json_pack("{s:{s:s, s:s}, s:{s:o, s:s}, s:b}", "labels", "alertname", "PiAway", "node",
                     node, "annotations", "summary", json_sprintf("%s does not answer", node),
                     "next", "Look at it.", "fires", firing);
}

/* Finds the news and marks it as sent. Returns its title, or "". */
static const char *send_news(json_t **sent, json_t *alerts, char text[NEWS_TEXT_MAX])
{
    static char title[NEWS_TITLE_MAX];
    struct news news;

    assert_true(news_find(alerts, *sent, &news));
    title[0] = text[0] = '\0';
    if (news_count(&news) > 0)
        news_write(&news, title, text);
    json_decref(*sent);
    *sent = json_incref(news.sent);
    news_free(&news);
    json_decref(alerts);
    return title;
}

static void each_alert_is_sent_once(void **state)
{
    json_t *sent = json_object();
    char text[NEWS_TEXT_MAX];

    (void)state;
    assert_string_equal(send_news(&sent, json_pack("[o]", alert("pi1", false)), text), "");
    assert_string_equal(send_news(&sent, json_pack("[o]", alert("pi1", true)), text),
                        "pi1 does not answer");
    assert_string_equal(text, "pi1 does not answer. Look at it.\n");
    assert_string_equal(send_news(&sent, json_pack("[o]", alert("pi1", true)), text), "");
    /* A restarted agent does not know how long the condition has lasted. */
    assert_string_equal(send_news(&sent, json_pack("[o]", alert("pi1", false)), text), "");
    assert_string_equal(
        send_news(&sent, json_pack("[o, o]", alert("pi2", true), alert("pi3", true)), text),
        "pi2 does not answer, and 2 more");
    assert_non_null(strstr(text, "Resolved: pi1 does not answer.\n"));
    assert_string_equal(send_news(&sent, json_pack("[o]", alert("pi3", true)), text),
                        "Resolved: pi2 does not answer");
    json_decref(sent);
}

static void a_new_alert_links_to_the_page(void **state)
{
    json_t *sent = json_object(), *away = alert("pi1", true);
    char text[NEWS_TEXT_MAX];

    (void)state;
    json_object_set_new(json_object_get(away, "annotations"), "page",
                        json_string("https://covey.local/"));
    send_news(&sent, json_pack("[o]", away), text);
    assert_string_equal(text, "pi1 does not answer. Look at it.\nAt home: https://covey.local/\n");
    send_news(&sent, json_array(), text);
    assert_string_equal(text, "Resolved: pi1 does not answer.\n");
    json_decref(sent);
}

static void long_text_ends_at_a_whole_line(void **state)
{
    json_t *sent = json_object(), *alerts = json_array();
    char text[NEWS_TEXT_MAX], node[16], last[80];
    int lines = 0;

    (void)state;
    for (int i = 0; i < 1000; i++) {
        snprintf(node, sizeof node, "pi%d", i);
        json_array_append_new(alerts, alert(node, true));
    }
    json_object_set_new(json_object_get(json_array_get(alerts, 999), "labels"), "severity",
                        json_string("critical"));
    assert_string_equal(send_news(&sent, alerts, text), "pi999 does not answer, and 999 more");
    assert_in_range(strlen(text), 3800, 4000);
    for (const char *c = text; *c != '\0'; c++)
        lines += *c == '\n';
    snprintf(last, sizeof last, "\nAnd %d more. Run agentctl alerts to list them.\n", 1001 - lines);
    assert_string_equal(text + strlen(text) - strlen(last), last);
    json_decref(sent);
}

static void no_character_is_cut(void **state)
{
    json_t *sent = json_object(), *both;
    char text[NEWS_TEXT_MAX], node[802] = "x";
    const char *title;

    (void)state;
    for (size_t i = 1; i < sizeof node - 1; i += 2)
        memcpy(node + i, "ä", sizeof "ä");
    title = send_news(&sent, json_pack("[o]", alert(node, true)), text);
    both = json_pack("[s, s]", title, text);
    assert_non_null(both);
    json_decref(both);
    json_decref(sent);
}

static void changing_alerts_delay_a_message_only_briefly(void **state)
{
    struct schedule schedule = {0};

    (void)state;
    assert_false(schedule_is_due(&schedule, 0, 0));
    assert_false(schedule_is_due(&schedule, 5, 1));
    assert_true(schedule_is_due(&schedule, 10, 1));
    schedule_delivered(&schedule);
    for (size_t poll = 1; poll <= SCHEDULE_GROUP_POLLS; poll++)
        assert_false(schedule_is_due(&schedule, 20, poll));
    assert_true(schedule_is_due(&schedule, 20, 1));
}

static void failures_back_off_and_honour_retry_after(void **state)
{
    static const int64_t asked[] = {0, 0, 600, 0, 1, 0, 0, INT64_MAX};
    static const int64_t waits[] = {10, 20, 600, 80, 160, 300, 300, 86400};
    struct schedule schedule = {.changes = 1};
    int64_t now = 0;

    (void)state;
    for (size_t i = 0; i < sizeof waits / sizeof waits[0]; i++) {
        schedule_failed(&schedule, now, asked[i]);
        now += waits[i];
        assert_false(schedule_is_due(&schedule, now - 1, 1));
        assert_true(schedule_is_due(&schedule, now, 1));
    }
    schedule_delivered(&schedule);
    schedule_failed(&schedule, now, 0);
    assert_int_equal(schedule.retry_at, now + 10);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_alert_is_sent_once),
        cmocka_unit_test(a_new_alert_links_to_the_page),
        cmocka_unit_test(long_text_ends_at_a_whole_line),
        cmocka_unit_test(no_character_is_cut),
        cmocka_unit_test(changing_alerts_delay_a_message_only_briefly),
        cmocka_unit_test(failures_back_off_and_honour_retry_after),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
