/* What agentctl upgrade says has changed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#undef fail /* agentctl has a function of that name */

#include "tools/agentctl/nodes/upgrade_report.h"

static json_t *snapshot(int pid, bool alive)
{
    json_t *apps =
        json_pack("{s:[{s:[{s:s, s:s, s:s, s:i, s:b}]}]}", "items", "instances", "name", "web.0",
                  "node", "pi2", "state", "ready", "pid", pid, "nodeAlive", alive);
    json_t *vips = json_object();
    json_t *result = upgrade_snapshot(apps, vips);

    json_decref(apps);
    json_decref(vips);
    return result;
}

/* @expected NULL: nothing has changed. */
static void check(json_t *before, json_t *after, const char *expected)
{
    json_t *changes = upgrade_compare(before, after);

    assert_int_equal(json_array_size(changes), expected != NULL);
    if (expected != NULL)
        assert_string_equal(json_string_value(json_array_get(changes, 0)), expected);
    json_decref(changes);
    json_decref(before);
    json_decref(after);
}

static void a_process_is_gone_only_if_its_pi_says_so(void **state)
{
    (void)state;
    check(snapshot(7, true), snapshot(7, true), NULL);
    check(snapshot(7, true), snapshot(0, true), "web.0 on pi2 was ready with pid 7, and is gone");
    check(
        snapshot(7, true), snapshot(7, false),
        "web.0 on pi2 was ready with pid 7, and is unknown now, because its Pi is not responding");
    check(snapshot(7, false), snapshot(8, true), NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_process_is_gone_only_if_its_pi_says_so),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
