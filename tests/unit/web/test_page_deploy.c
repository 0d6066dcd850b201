/* What the status page says of deployments, usage, logs and times. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "proto/base/quote.h"
#include "tests/lib/status_fixture.h"

#define NEXT "4444444444444444444444444444444444444444"

static struct status_fixture f;
static struct page page;
static char *html;

static int setup(void **state)
{
    (void)state;
    assert_true(status_fixture("healthy", &f));
    page = status_fixture_page(&f, NULL);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    json_decref((json_t *)page.deployments);
    json_decref((json_t *)page.usage);
    status_fixture_end(&f);
    free(html);
    html = NULL;
    return 0;
}

static uint64_t render(const char *view)
{
    uint64_t digest;
    size_t size;

    free(html);
    assert_int_equal(page_render(&page, view, &html, &size, &digest), ERR_NONE);
    return digest;
}

static void expect(const char *text)
{
    if (strstr(html, text) == NULL)
        fail_msg("\"%s\" is missing in %s", text, html);
}

static struct status_instance *find_instance(const char *name)
{
    size_t i = 0;

    while (strcmp(f.instances[i].name, name) != 0)
        i++;
    return &f.instances[i];
}

static void commits_have_a_result_a_duration_and_a_cause(void **state)
{
    (void)state;
    page.deployments = json_pack("[{s:s, s:s, s:s, s:i, s:s}, {s:s, s:s, s:i, s:b}]", "commit",
                                 NEXT, "subject", "a <typo>", "result", "failed", "seconds", 5,
                                 "reason", "web.0 on pi1 failed 3 times", "commit", "33", "result",
                                 "ready", "seconds", 185, "running", true);
    render("/deployments");
    expect("<bdi>a &lt;typo&gt;</bdi><p class=\"reason\">web.0 on pi1 failed 3 times</p>");
    expect(">5 s<");
    expect(">3 min<");
    expect("runs now");
}

static void a_commit_on_trial_shows_each_step(void **state)
{
    struct status_push pushes[] = {
        {.commit = NEXT, .subject = "", .state = PUSH_WAITING},
        {.commit = "55", .subject = "", .state = PUSH_WAITING, .wait = "it waits for blog"},
        {.commit = "33", .subject = "", .state = PUSH_CHECKING, .rollback_at = f.status.now + 42}};

    (void)state;
    f.status.pushes = pushes;
    f.status.push_count = 3;
    page.deployments = json_pack("[{s:s, s:s}]", "commit", "33", "subject", "an earlier push");
    for (size_t i = 0; i < f.status.app_count; i++)
        f.apps[i].changed_by = strcmp(f.apps[i].name, "rest-api") == 0 ? "33" : "22";
    find_instance("rest-api.0")->value.state = VALUE_RUNNING;
    find_instance("rest-api.1")->outdated = true;
    f.nodes[0].holdup = (struct value_holdup){VALUE_HOLDUP_BUILDING, NEXT, "building hello"};
    render("/deployments");
    expect("Health check</h2><p class=\"big\"><bdi>an earlier push<");
    expect("it waits for blog");
    expect(">in 42 s</time>");
    expect("starting</span>");
    expect("old version serves</span>");
    expect("building</span> <span class=\"quiet\">building hello<");
    assert_null(strstr(html, "metrics-app"));
    f.nodes[0].holdup = (struct value_holdup){VALUE_HOLDUP_WAITING, NEXT, "building elsewhere"};
    render("/deployments");
    expect("waiting</span> <span class=\"quiet\">building elsewhere<");
}

static uint64_t render_usage(int cpu, int memory)
{
    json_decref((json_t *)page.usage);
    page.usage = json_pack("{s:{s:{s:i, s:i}, s:{s:i}}}", find_instance("rest-api.0")->node_name,
                           "rest-api.0", "cpuPermille", cpu, "memoryBytes", memory, "rest-api.0_",
                           "memoryBytes", 1 << 20);
    return render("/apps");
}

static void usage_is_news_only_once(void **state)
{
    uint64_t without = render("/apps"), with = render_usage(125, 2 << 20);

    (void)state;
    expect(">12.5 %<");
    expect(">3.0 MiB<");
    assert_int_not_equal(with, without);
    assert_int_equal(render_usage(7, 5 << 20), with);
}

static void an_instance_is_lost_since_its_node_is_silent(void **state)
{
    (void)state;
    f.nodes[1].heard_ms = 9000;
    for (size_t i = 0; i < f.status.instance_count; i++)
        f.instances[i].node_alive = !node_id_equal(f.instances[i].node, f.nodes[1].id);
    render("/apps");
    expect("lost with its node</span> <time datetime=\"2026-11-22T17:02:33Z\"");
}

static void availability_names_the_time_that_was_measured(void **state)
{
    uint32_t ready = f.apps[1].ready;

    (void)state;
    history_free(&f.history);
    for (uint32_t minute = 0; minute < 4; minute++, f.status.now += 60) {
        f.apps[1].ready = minute == 0 ? 0 : ready; /* it is still starting */
        history_record(&f.history, &f.status);
    }
    render("/");
    expect("100.0 % up in 3 min");
    expect("viewBox=\"47 0 1 1\"");
    expect("<path class=\"ok\" d=\"M47 .5H48\"/>");
    f.apps[1].desired = ready + 1;
    history_record(&f.history, &f.status);
    render("/");
    expect("100.0 % up in 4 min, degraded for 1 min");
    f.apps[1].ready = 0;
    history_record(&f.history, &f.status);
    f.apps[1].ready = ready;
    render("/");
    expect("<path class=\"bad\" d=\"M47 .5H48\"/><path class=\"warn\" d=\"M47.20 .5H48\"/>");
}

/* Leaves one app, whose newest push is @candidate. */
static void push(struct status_candidate candidate)
{
    static struct status_revision revision;

    revision = (struct status_revision){.app = "notes",
                                        .revision = "aaaa",
                                        .good = "9999",
                                        .is_app = true,
                                        .count = 1,
                                        .candidates = {candidate}};
    f.status.revisions = &revision;
    f.status.revision_count = 1;
    for (size_t i = 0; i < f.status.app_count; i++)
        f.apps[i].app = "notes";
    history_record(&f.history, &f.status);
}

static void a_starting_app_is_not_called_up(void **state)
{
    (void)state;
    push((struct status_candidate){.commit = NEXT, .is_open = true});
    render("/");
    expect("% up in");
    f.apps[1].ready = 0;
    render("/");
    expect("tile busy");
    assert_null(strstr(html, "% up in"));
    expect("Deploying</p><h1>notes: release");
}

static void a_failed_push_has_its_own_id(void **state)
{
    (void)state;
    push((struct status_candidate){.commit = NEXT, .has_failed = true});
    render("/");
    expect("Release <code>aaaa</code> </p>");
    expect("Last push <code>4444444444</code>");
}

static void render_trouble_of_both_nodes(const char *what)
{
    static struct status_trouble troubles[2];

    for (size_t i = 0; i < 2; i++) {
        troubles[i] = (struct status_trouble){.subject = "card", .node_name = f.nodes[i].name};
        snprintf(troubles[i].value.what, sizeof troubles[i].value.what, "%s", what);
    }
    f.status.troubles = troubles;
    f.status.trouble_count = 2;
    render("/");
}

static void the_headline_ends_before_hidden_output(void **state)
{
    static const char *const cases[][2] = {
        {"it failed: " QUOTE_BEGIN "MARK" QUOTE_END, "it failed</h1>"},
        {"it failed: " QUOTE_BEGIN "MARK", "it failed</h1>"},
        {"it failed: " QUOTE_BEGIN "MARK" QUOTE_END " twice", QUOTE_HIDDEN " twice</h1>"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        render_trouble_of_both_nodes(cases[i][0]);
        expect(cases[i][1]);
        assert_null(strstr(html, "MARK"));
    }
}

static void nodes_share_the_entry_of_a_trouble(void **state)
{
    (void)state;
    render_trouble_of_both_nodes("it failed");
    expect(", <b>pi2</b>");
    assert_null(strstr(html, "trouble-card-pi2"));
}

static void no_text_turns_the_words_after_it(void **state)
{
    static const char subject[] = {'a', '\xe2', '\x80', '\xae', 'b', '\xe2', '\x80', '\0'};

    (void)state;
    memcpy(f.nodes[0].commit.subject, subject, sizeof subject);
    render("/");
    expect("<bdi>a&#xfffd;b\xe2\x80</bdi>");
}

static void a_log_is_searched_and_followed(void **state)
{
    struct page_log log = {.name = "web",
                           .search = "no+such",
                           .lines = "{\"text\": \"No such <file>\"}\n{\"text\": \"ready\"}\n"
                                    "{\"cursor\": \"pi1~7\", \"resumable\": true}\n"};
    size_t size;

    (void)state;
    assert_int_equal(page_log(NULL, &log, &html, &size), ERR_NONE);
    expect("<mark>No such</mark> &lt;file&gt;");
    expect("data-cursor=\"pi1~7\"");
    assert_null(strstr(html, "ready"));
    assert_null(strstr(html, "<html"));
}

static void apps_are_in_the_order_of_their_names(void **state)
{
    (void)state;
    for (size_t i = 0; i < f.status.app_count; i++)
        f.apps[i].app = strcmp(f.apps[i].name, "rest-api") == 0 ? "alpha" : "omega";
    render("/");
    expect(">alpha<");
    assert_non_null(strstr(strstr(html, ">alpha<"), ">omega<"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(commits_have_a_result_a_duration_and_a_cause),
        TEST(a_commit_on_trial_shows_each_step),
        TEST(usage_is_news_only_once),
        TEST(an_instance_is_lost_since_its_node_is_silent),
        TEST(availability_names_the_time_that_was_measured),
        TEST(a_starting_app_is_not_called_up),
        TEST(a_failed_push_has_its_own_id),
        TEST(the_headline_ends_before_hidden_output),
        TEST(nodes_share_the_entry_of_a_trouble),
        TEST(no_text_turns_the_words_after_it),
        TEST(a_log_is_searched_and_followed),
        TEST(apps_are_in_the_order_of_their_names),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
