/* When a change may go on top of another commit than the one that it was made for. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tools/agentctl/apps/change/file_sets.h"

static void a_change_fits_unless_its_paths_were_touched(void **state)
{
    static const struct {
        const char *path, *content;
        bool agrees, has_already;
    } cases[] = {{"apps/a/x", "1", true, true},   {"apps/a/x", "2", true, false},
                 {"apps/a/x", NULL, true, false}, {"apps/a/new", NULL, false, true},
                 {"apps/a", NULL, false, false},  {"apps/b", NULL, true, true},
                 {"apps/bb/x", "1", false, true}};
    json_t *old = json_pack("{s:{s:s, s:s}}", "files", "apps/a/x", "1", "apps/bb/x", "1");
    json_t *now = json_pack("{s:{s:s, s:s}, s:{s:s}}", "files", "apps/a/x", "1", "apps/bb/x", "2",
                            "binaryFiles", "apps/a/new", "AA==");

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        json_t *files = json_pack("{s:s?}", cases[i].path, cases[i].content);

        assert_int_equal(file_sets_agree_in(old, now, files), cases[i].agrees);
        assert_int_equal(file_sets_has_already(old, files), cases[i].has_already);
        json_decref(files);
    }
    json_decref(old);
    json_decref(now);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_change_fits_unless_its_paths_were_touched),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
