/* The status page as text: what a browser makes of it is for tests/e2e. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/daemon/web/html.h"
#include "agent/daemon/web/page.h"
#include "tests/lib/status_fixture.h"

#define SIZE_MAX_ALL 61440 /* page and assets together */

static long allocations_left = -1; /* until one fails; −1: none does */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
void *__real_realloc(void *old, size_t size);
void *__wrap_realloc(void *old, size_t size);
void *__wrap_realloc(void *old, size_t size)
{
    if (allocations_left == 0)
        return NULL;
    if (allocations_left > 0)
        allocations_left--;
    return __real_realloc(old, size);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

#define VIEWS 7

static char *render_view(const char *scenario, const char *view, size_t *size)
{
    struct status_fixture f;
    struct page page;
    char *html = NULL;

    assert_true(status_fixture(scenario, &f));
    page = status_fixture_page(&f, NULL);
    assert_int_equal(page_render(&page, view, &html, size, NULL), ERR_NONE);
    assert_int_equal(strlen(html), *size);
    status_fixture_end(&f);
    return html;
}

/* All views, one behind the other. */
static char *render(const char *scenario)
{
    char *all = NULL;
    size_t used = 0, views = 0;

    for (const char *const *view = page_views(); *view != NULL; view++, views++) {
        size_t size;
        char *html = render_view(scenario, *view, &size);
        all = realloc(all, used + size + 1);
        assert_non_null(all);
        memcpy(all + used, html, size + 1);
        used += size;
        free(html);
    }
    assert_int_equal(views, VIEWS);
    return all;
}

static size_t count(const char *html, const char *what)
{
    size_t n = 0;

    for (const char *at = html; (at = strstr(at, what)) != NULL; at += strlen(what))
        n++;
    return n;
}

static void expect_all(const char *scenario, const char *const *texts)
{
    char *html = render(scenario);

    for (; *texts != NULL; texts++)
        if (strstr(html, *texts) == NULL)
            fail_msg("%s: \"%s\" is missing", scenario, *texts);
    free(html);
}

static void an_overdue_backup_is_not_healthy(void **state)
{
    struct status_fixture f;
    struct page page;
    char *html = NULL;
    size_t size;

    (void)state;
    assert_true(status_fixture("healthy", &f));
    f.apps[1].backup_overdue = STATUS_FIXTURE_NOW;
    page = status_fixture_page(&f, NULL);
    assert_int_equal(page_render(&page, "/", &html, &size, NULL), ERR_NONE);
    assert_non_null(strstr(html, "<p class=\"health\">Warning</p>"));
    free(html);
    status_fixture_end(&f);
}

static void a_second_folder_leads_to_the_view_data(void **state)
{
    static const struct data_claim claim = {.instance = "notes.0", .state = DATA_KEPT};
    struct status_data folder = {&claim, true, STATUS_DATA_UNUSED, "pi2 has another one",
                                 .details.what = "pi2 has another one"};
    struct status_fixture f;
    struct page page;
    char *html = NULL;
    size_t size;

    (void)state;
    assert_true(status_fixture("healthy", &f));
    f.status.data = &folder;
    f.status.data_count = 1;
    page = status_fixture_page(&f, NULL);
    page.reader = &(struct page_reader){.name = "phone"};
    assert_int_equal(page_render(&page, "/", &html, &size, NULL), ERR_NONE);
    assert_non_null(strstr(html, "To list them, open <a class=\"button\" href=\"/data#unused\">"));
    free(html);
    status_fixture_end(&f);
}

static void an_app_that_is_down_comes_first(void **state)
{
    struct status_fixture f;
    struct page page;
    char *html = NULL;
    const char *down;
    size_t size;

    (void)state;
    assert_true(status_fixture("healthy", &f));
    f.apps[0].desired = 2; /* batch */
    f.apps[0].ready = 1;
    f.apps[1].ready = 0; /* web */
    page = status_fixture_page(&f, NULL);
    assert_int_equal(page_render(&page, "/", &html, &size, NULL), ERR_NONE);
    down = strstr(html, "tile bad\" data-key=\"app-web");
    assert_non_null(down);
    assert_non_null(strstr(down, "tile warn\" data-key=\"app-batch"));
    free(html);
    status_fixture_end(&f);
}

static void says_everything(void **state)
{
    static const char *const healthy[] = {
        "<p class=\"health\">Healthy</p>",
        "<h1>All good: 2 nodes, 4 workloads (1 off), 1 address</h1>",
        "<title>Healthy: All good: 2 nodes, 4",
        "10.77.0.12:8801",
        "3 ms",
        "10.77.0.210",
        "web: two replicas of rest-api",
        "title=\"3f2a91c0d45be7781f02c6a9e1b3d5f708192a3b\"",
        "applied by every live node",
        "<b>2 of 2</b> ready",
        "<b>smartbiz-api</b> <code>apps/smartbiz/smartbiz.yaml</code>",
        "rest-api.1",
        "href=\"http://10.77.0.12:8000/\"",
        "* * * * *",
        ("next run <time datetime=\"2026-11-22T17:03:00Z\" "
         "title=\"2026-11-22 17:03:00 UTC\">in 18 s</time>"),
        "did not answer for 2 s; it answers again",
        NULL};
    static const char *const degraded[] = {"<p class=\"health\">Failed</p>",
                                           "held by nobody",
                                           "lost with its node",
                                           "backing off",
                                           "ended by signal 11 after 3 s; the next start in 32 s",
                                           "exit 139",
                                           "<b>1 of 2</b> ready",
                                           "newest commit refused",
                                           "expected a number from 0 to 256",
                                           "no answer",
                                           "waiting for k3s",
                                           "apps/grafana/grafana.yaml:1",
                                           NULL};
    static const char *const empty[] = {"Nothing was pushed yet", "Nothing to run yet",
                                        "No virtual IP is defined", NULL};
    static const char *const outside[] = {"This node is not in a cluster yet",
                                          "agentctl init",
                                          "agentctl join TOKEN",
                                          "agentd 0.1.0 started",
                                          ">2026-11-22 17:02:39 UTC</time>",
                                          NULL};
    static const char *const crowd[] = {"9 more nodes are in the table",
                                        "the-raspberry…",
                                        "fd77::10",
                                        "witness",
                                        "draining",
                                        "2 IPs",
                                        "pending: the pool has no free address",
                                        NULL};

    (void)state;
    expect_all("healthy", healthy);
    expect_all("degraded", degraded);
    expect_all("empty", empty);
    expect_all("outside", outside);
    expect_all("crowd", crowd);
}

static void text_is_never_markup(void **state)
{
    char *html = render("hostile");

    (void)state;
    assert_int_equal(count(html, "<script"), VIEWS); /* our own, of app.js */
    assert_int_equal(count(html, "<img"), VIEWS);
    assert_true(count(html, "&lt;script&gt;document.title=&#39;pwned&#39;&lt;/script&gt;") > 10);
    assert_true(count(html, "http&quot;&gt;&lt;script") > 0);
    free(html);
}

static void every_tag_is_closed(void **state)
{
    static const char *const names[] = {"healthy", "degraded", "empty",
                                        "outside", "crowd",    "hostile"};
    static const char *const tags[] = {"section", "div", "table", "tbody", "tr", "td",   "ul",
                                       "ol",      "li",  "svg",   "g",     "h2", "span", "time",
                                       "article", "p",   "dl",    "code",  "b",  "main", "header"};

    (void)state;
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        char *html = render(names[i]);
        for (size_t t = 0; t < sizeof tags / sizeof tags[0]; t++) {
            char bare[16], with[16], end[16];
            snprintf(bare, sizeof bare, "<%s>", tags[t]);
            snprintf(with, sizeof with, "<%s ", tags[t]);
            snprintf(end, sizeof end, "</%s>", tags[t]);
            assert_int_equal(count(html, bare) + count(html, with), count(html, end));
        }
        free(html);
    }
}

static void it_is_small(void **state)
{
    static const char *const paths[] = {"/style.css", "/app.js", "/icon.svg"};
    size_t all;

    (void)state;
    free(render_view("degraded", "/", &all));
    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++) {
        const struct page_asset *asset = page_asset(paths[i]);
        assert_non_null(asset);
        assert_true(asset->size > 100);
        assert_string_equal(asset->headers[0], "ETag");
        assert_string_equal(asset->headers[1], asset->etag);
        assert_int_equal(asset->etag[0], '"');
        all += asset->size;
    }
    assert_true(all <= SIZE_MAX_ALL);
    assert_null(page_asset("/style.css/"));
    assert_null(page_asset("/"));
}

static void policy_is_strict(void **state)
{
    const char *const *headers = page_headers();

    (void)state;
    assert_string_equal(headers[0], "Content-Security-Policy");
    assert_non_null(strstr(headers[1], "default-src 'none'"));
    assert_non_null(strstr(headers[1], "frame-ancestors 'none'"));
    assert_null(strstr(headers[1], "unsafe"));
    assert_null(strchr(headers[1], '*'));
}

static void events_are_bounded(void **state)
{
    static struct page_event events[PAGE_EVENTS_MAX + 10];
    struct page page = {.self_name = "pi1", .events = events, .event_count = PAGE_EVENTS_MAX + 10};
    char *html;
    size_t size;

    (void)state;
    for (size_t i = 0; i < PAGE_EVENTS_MAX + 10; i++)
        events[i] = (struct page_event){1000 + (int64_t)i, "info", "pi1", "something", NULL};
    assert_int_equal(page_render(&page, "/", &html, &size, NULL), ERR_NONE);
    assert_int_equal(count(html, "something</span>"), PAGE_EVENTS_MAX);
    free(html);
}

static void memory_runs_out(void **state)
{
    struct status_fixture f;
    struct page page;
    char *html = NULL;
    size_t size;
    long n = 0;
    int rc;

    (void)state;
    assert_true(status_fixture("crowd", &f));
    page = status_fixture_page(&f, NULL);
    do {
        allocations_left = n++;
        rc = page_render(&page, "/nodes", &html, &size, NULL);
        assert_true(rc == ERR_NONE || rc == ERR_NOMEM);
    } while (rc != ERR_NONE && n < 100);
    allocations_left = -1;
    assert_int_equal(rc, ERR_NONE);
    assert_true(n > 1);
    free(html);
    status_fixture_end(&f);
}

/* What an idle flock does is told seldom; what people must know is told at once. */
static void figures_that_move_are_no_news(void **state)
{
    struct status_fixture f;
    struct page page;
    uint64_t before, after;
    char *html;
    size_t size;

    (void)state;
    for (const char *const *view = page_views(); *view != NULL; view++) {
        assert_true(status_fixture("healthy", &f));
        page = status_fixture_page(&f, NULL);
        assert_int_equal(page_render(&page, *view, &html, &size, &before), ERR_NONE);
        free(html);
        f.status.now += 30;
        f.nodes[1].heard_ms = 77;
        f.nodes[1].rtt_ms++;
        f.paths[1].loss_pct = 23;
        f.vips[0].left_ms -= 800;
        assert_int_equal(page_render(&page, *view, &html, &size, &after), ERR_NONE);
        free(html);
        assert_true(before == after);
        f.nodes[1].state = STATUS_SUSPECT;
        f.vips[0].since++;
        f.apps[2].ready--;
        f.events[0].text = "something new";
        assert_int_equal(page_render(&page, *view, &html, &size, &after), ERR_NONE);
        free(html);
        assert_true(before != after);
        status_fixture_end(&f);
    }
}

static void stream_carries_every_line(void **state)
{
    char *text = page_message("<p>one\ntwo\n\nthree");

    (void)state;
    assert_string_equal(text, "event: page\ndata: <p>one\ndata: two\ndata: \ndata: three\n\n");
    free(text);
}

static void alerts_say_what_to_do(void **state)
{
    static const struct condition kind = {
        .name = "PiAway", .next.words = "look at its power", .critical = true};
    static struct alerts alerts = {
        .list = {{.condition = &kind,
                  .subject = "pi2",
                  .summary = "pi2 has been away for 2 min",

                  .fires = true},
                 {.condition = &kind, .subject = "pi3", .summary = "pi3 may soon be away"}},
        .count = 2};
    json_t *firing = json_pack("[{s:s, s:s}, {s:s}]", "summary", alerts.list[0].summary, "next",
                               "told twice", "summary", "3 <articles> are low");
    struct status_fixture f;
    struct page page;
    char *html;
    size_t size;

    (void)state;
    assert_true(status_fixture("degraded", &f));
    page = status_fixture_page(&f, NULL);
    page.alerts = &alerts;
    page.firing = firing;
    assert_int_equal(page_render(&page, "/", &html, &size, NULL), ERR_NONE);
    assert_non_null(strstr(html, "pi2 has been away for 2 min"));
    assert_non_null(strstr(html, "look at its power"));
    assert_null(strstr(html, "pi3 may soon"));
    assert_non_null(strstr(html, "3 &lt;articles&gt; are low"));
    assert_null(strstr(html, "told twice"));
    json_decref(firing);
    free(html);
    status_fixture_end(&f);
}

/* As GET /v1/routes has them. */
static void a_route_is_a_link(void **state)
{
    json_t *routes =
        json_pack("{s:s, s:[{s:s, s:s, s:s}, {s:s, s:s, s:s}, {s:s, s:s, s:s}]}", "node", "pi1",
                  "items", "at", "http://api.local/", "protocol", "http", "workload", "rest-api",
                  "at", "https://shop.local/", "protocol", "http", "workload", "shop", "at",
                  "10.0.0.50:25", "protocol", "tcp", "workload", "mail");
    struct status_fixture f;
    struct page page;
    char *html;
    size_t size;

    (void)state;
    assert_non_null(routes);
    assert_true(status_fixture("healthy", &f));
    page = status_fixture_page(&f, routes);
    assert_int_equal(page_render(&page, "/addresses", &html, &size, NULL), ERR_NONE);
    assert_non_null(strstr(html, " href=\"http://api.local/\">http://api.local/</a>"));
    assert_non_null(strstr(html, " href=\"https://shop.local/\">https://shop.local/</a>"));
    assert_non_null(strstr(html, ">10.0.0.50:25</th>"));
    free(html);
    json_decref(routes);
    status_fixture_end(&f);
}

static void what_a_browser_cannot_open_is_no_link(void **state)
{
    json_t *routes = json_pack("{s:[{s:s, s:s}, {s:s, s:s}]}", "items", "at", "127.77.0.1:80",
                               "protocol", "http", "at", "https://*.shop.lan/", "protocol", "http");
    struct desired_workload closed[] = {{.name = "metrics-app", .listen = DESIRED_LISTEN_LOCAL},
                                        {.name = "rest-api", .listen = DESIRED_LISTEN_CLUSTER}};
    struct desired desired = {.workloads = closed, .workload_count = 2};
    struct status_fixture f;
    struct page page;

    (void)state;
    assert_true(status_fixture("healthy", &f));
    f.status.desired = &desired;
    page = status_fixture_page(&f, routes);
    for (const char *const *view = page_views(); *view != NULL; view++) {
        char *html;
        size_t size;

        assert_int_equal(page_render(&page, *view, &html, &size, NULL), ERR_NONE);
        assert_true(strstr(html, "href=\"http") > strstr(html, "<footer>"));
        free(html);
    }
    json_decref(routes);
    status_fixture_end(&f);
}

static void log_is_text(void **state)
{
    static const char lines[] =
        "{\"time\": \"2026-12-23T16:00:00.123Z\", \"instance\": \"web.0\", \"level\": \"error\", "
        "\"text\": \"<script>\"}\n{\"kind\": \"LogPage\", \"cursor\": \"x\"}\nnonsense\n";
    struct status_fixture f;
    struct page page;
    char *html;
    size_t size;

    (void)state;
    assert_true(status_fixture("healthy", &f));
    page = status_fixture_page(&f, NULL);
    assert_int_equal(page_log(&page, &(struct page_log){"web", "", lines, NULL}, &html, &size),
                     ERR_NONE);
    assert_non_null(strstr(html,
                           "<li class=\"loud\"><span class=\"quiet\">2026-12-23 16:00:00 web.0"
                           "</span> &lt;script&gt;</li>"));
    assert_int_equal(count(html, "<li "), 1);
    free(html);
    assert_int_equal(page_log(&page,
                              &(struct page_log){"web", "", NULL, "it has logged nothing yet"},
                              &html, &size),
                     ERR_NONE);
    assert_non_null(strstr(html, "it has logged nothing yet"));
    free(html);
    status_fixture_end(&f);
}

/* ---- the writer ---- */

static void expect_time(int64_t now, int64_t at, const char *words)
{
    struct html html = {0};
    char expected[64];

    html_time(&html, now, at, "never");
    assert_non_null(html.text.data);
    snprintf(expected, sizeof expected, ">%s</time>", words);
    if (strstr(html.text.data, expected) == NULL)
        fail_msg("expected %s: %s", expected, html.text.data);
    free(html.text.data);
}

static void words_of_time(void **state)
{
    const int64_t now = STATUS_FIXTURE_NOW;
    struct html html = {0};

    (void)state;
    expect_time(now, now, "now");
    expect_time(now, now - 1, "1 s ago");
    expect_time(now, now - 59, "59 s ago");
    expect_time(now, now - 60, "1 min ago");
    expect_time(now, now - 3599, "59 min ago");
    expect_time(now, now - 3600, "1 h ago");
    expect_time(now, now - 172799, "47 h ago");
    expect_time(now, now - 172800, "2 days ago");
    expect_time(now, now + 40, "in 40 s");
    expect_time(0, now, "2026-11-22 17:02:42 UTC");
    html_time(&html, now, 0, "never");
    assert_string_equal(html.text.data, "never");
    free(html.text.data);
}

static void values_are_escaped(void **state)
{
    const char *volatile nothing = NULL; /* else the compiler knows better */
    struct html html = {0};

    (void)state;
    html_put(&html, "<i title=\"%s\">%s%s</i> %d %u %zu %.2s 100%%", "a\"b", "<&>'", nothing, -3,
             4000000000u, (size_t)7, "<&>");
    assert_string_equal(
        html.text.data,
        "<i title=\"a&quot;b\">&lt;&amp;&gt;&#39;</i> -3 4000000000 7 &lt;&amp; 100%");
    free(html.text.data);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(says_everything),
        cmocka_unit_test(an_overdue_backup_is_not_healthy),
        cmocka_unit_test(a_second_folder_leads_to_the_view_data),
        cmocka_unit_test(an_app_that_is_down_comes_first),
        cmocka_unit_test(text_is_never_markup),
        cmocka_unit_test(every_tag_is_closed),
        cmocka_unit_test(it_is_small),
        cmocka_unit_test(policy_is_strict),
        cmocka_unit_test(events_are_bounded),
        cmocka_unit_test(memory_runs_out),
        cmocka_unit_test(words_of_time),
        cmocka_unit_test(values_are_escaped),
        cmocka_unit_test(figures_that_move_are_no_news),
        cmocka_unit_test(alerts_say_what_to_do),
        cmocka_unit_test(a_route_is_a_link),
        cmocka_unit_test(what_a_browser_cannot_open_is_no_link),
        cmocka_unit_test(log_is_text),
        cmocka_unit_test(stream_carries_every_line),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
