/* Which apps a question about one app reads. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>

#include "agent/daemon/api/deploy/app_part.h"
#include "agent/desired/policy/policy.h"

static void only_unrelated_pushed_apps_are_left_out(void **state)
{
    static const char *const none[] = {NULL}, *const to_api[] = {"api", NULL};
    static const struct desired_links pushed = {none, .is_pushed = true},
                                      linked = {to_api, .is_pushed = true},
                                      written = {.workloads = none};
    struct desired_workload workloads[] = {{.name = "api", .app = "api", .links = &pushed},
                                           {.name = "blog", .app = "blog", .links = &pushed},
                                           {.name = "blog-job", .app = "blog", .links = &pushed},
                                           {.name = "redis", .app = "redis", .links = &written},
                                           {.name = "shop", .app = "shop", .links = &linked}};
    const struct desired desired = {.workloads = workloads, .workload_count = 5};
    struct recipe *running = calloc(1, recipe_size(2)), *part;

    (void)state;
    assert_non_null(running);
    *running = (struct recipe){.head = "head", .count = 2};
    running->sources[0] = (struct app_source){"blog", "older"};
    running->sources[1] = (struct app_source){"redis", "older"};
    part = app_part_choose(running, &desired, "shop");
    assert_int_equal(part->count, 2);
    assert_string_equal(recipe_find_source(part, "apps/blog/blog.yaml"), "");
    assert_string_equal(recipe_find_source(part, "apps/redis/redis.yaml"), "older");
    assert_string_equal(recipe_find_source(part, "apps/api/api.yaml"), "head");
    assert_string_equal(recipe_find_source(part, "apps/shop/shop.yaml"), "head");
    assert_string_equal(recipe_find_source(part, "cluster.yaml"), "head");
    free(part);
    free(running);
}

static void an_app_with_the_same_host_stays(void **state)
{
    static const char *const none[] = {NULL}, *const shop[] = {"shop.example.org", NULL},
                             *const all[] = {"*.example.org", NULL},
                             *const blog[] = {"blog.local", NULL};
    static const struct desired_links pushed = {none, .is_pushed = true};
    struct desired_workload workloads[] = {{.name = "blog", .app = "blog", .links = &pushed},
                                           {.name = "shop", .app = "shop", .links = &pushed},
                                           {.name = "web", .app = "web", .links = &pushed}};
    struct desired_route routes[] = {{.app = "blog", .hosts = blog},
                                     {.app = "shop", .hosts = shop},
                                     {.app = "web", .hosts = all}};
    const struct desired desired = {
        .workloads = workloads, .workload_count = 3, .routes = routes, .route_count = 3};
    struct recipe *part = app_part_choose(&(struct recipe){.head = "head"}, &desired, "shop");

    (void)state;
    assert_string_equal(recipe_find_source(part, "apps/blog/blog.yaml"), "");
    assert_string_equal(recipe_find_source(part, "apps/web/web.yaml"), "head");
    free(part);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_unrelated_pushed_apps_are_left_out),
                                       cmocka_unit_test(an_app_with_the_same_host_stays)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
