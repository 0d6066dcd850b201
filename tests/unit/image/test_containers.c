/* The files of a project, and the mounts of a container. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>
#include <sys/resource.h>

#include "agent/desired/image/container.h"
#include "agent/supervisor/image/bundle.h"
#include "agent/supervisor/image/project.h"
#include "agent/supervisor/overlay/os_layer.h"

static void test_a_ulimit_has_a_known_name_and_two_ordered_numbers(void **state)
{
    static const char *const invalid[] = {
        "",        "core",      "core=1",   "core=2:1",  "core=-1:1",
        "cor=1:1", "cores=1:1", "CORE=1:1", "core=1:1,", "core=1:9999999999999999999"};
    struct ulimit limit;

    (void)state;
    assert_true(ulimit_parse("nproc=5:9", &limit));
    assert_string_equal(limit.name, "RLIMIT_NPROC");
    assert_true(limit.resource == RLIMIT_NPROC && limit.soft == 5 && limit.hard == 9);
    assert_true(ulimit_find("RLIMIT_RTTIME", &limit) && limit.resource == RLIMIT_RTTIME);
    for (size_t i = 0; i < sizeof invalid / sizeof invalid[0]; i++)
        assert_false(ulimit_parse(invalid[i], &limit));
}

static void test_a_tmpfs_takes_only_its_known_options(void **state)
{
    static const char *const invalid[] = {"",     "noexec,",    "noexecs",   "size=1k",  "mode=8",
                                          "suid", "mode=10000", "uid=65536", "gid=65536"};
    struct tmpfs_options options;

    (void)state;
    assert_true(tmpfs_options_parse("size=9,noexec,mode=750,uid=1,gid=2", &options));
    assert_true(options.size == 9 && options.forbids_programs && options.mode == 0750 &&
                options.uid == 1 && options.gid == 2);
    assert_true(tmpfs_options_parse("uid=7", &options));
    assert_true(options.size == 0 && !options.forbids_programs && options.mode == 01777);
    for (size_t i = 0; i < sizeof invalid / sizeof invalid[0]; i++)
        assert_false(tmpfs_options_parse(invalid[i], &options));
}

/* Each version is absent, or one of three contents. */
static void test_no_push_loses_what_an_app_has_written(void **state)
{
    (void)state;
    for (unsigned n = 0; n < 4 * 4 * 4 * 2; n++) {
        const struct project_file file = {n % 4, n / 4 % 4, n / 16 % 4, .is_database = n / 64 == 1};
        enum project_action action = project_choose_action(&file);
        bool is_written = file.present != PROJECT_ABSENT && file.present != file.before;
        uint64_t after = action == PROJECT_KEEP ? file.present : file.pushed;

        if (is_written || file.is_database)
            assert_int_not_equal(action, PROJECT_REPLACE);
        if (file.is_database || file.pushed == file.before)
            assert_int_equal(action, PROJECT_KEEP);
        else if (file.pushed != PROJECT_ABSENT || !is_written)
            assert_int_equal(after, file.pushed);
    }
}

static void test_a_mount_survives_its_line(void **state)
{
    const struct kind_mount sent = {
        CONTAINER_MOUNT_PROJECT, "/a b", "c:d", "1", true, .origin = "e"};
    const struct kind_mount part = {CONTAINER_MOUNT_VOLUME, "/v", "v", .subpath = "s/t",
                                    .has_no_copy = true};
    char line[CONTAINER_MOUNT_LINE_MAX];
    struct text lines = {0};
    struct kind_mount got;
    const char *rest;

    (void)state;
    container_mount_format(&sent, &lines);
    container_mount_format(&(struct kind_mount){CONTAINER_MOUNT_TMPFS, .path = "/t"}, &lines);
    container_mount_format(&part, &lines);
    rest = lines.data;
    assert_true(container_mount_next(&rest, line, &got));
    assert_string_equal(got.origin, sent.origin);
    assert_string_equal(got.path, sent.path);
    assert_string_equal(got.source, sent.source);
    assert_true(got.type == sent.type && got.is_read_only && got.revision != NULL);
    assert_true(container_mount_next(&rest, line, &got));
    assert_true(got.type == CONTAINER_MOUNT_TMPFS && !got.is_read_only && got.revision == NULL);
    assert_true(container_mount_next(&rest, line, &got));
    assert_string_equal(got.source, "v/s/t");
    assert_true(got.has_no_copy && got.origin == NULL);
    assert_false(container_mount_next(&rest, line, &got));
    assert_string_equal(container_mount_folder(CONTAINER_MOUNT_LAYER), OVERLAY_CONTAINERS);
    text_free(&lines);
}

static void test_a_word_stands_for_a_variable(void **state)
{
    json_t *variables = json_pack("[s, s]", "AB=1", "A=x=y");

    (void)state;
    assert_string_equal(bundle_fill_word(variables, "(variable A)"), "x=y");
    assert_string_equal(bundle_fill_word(variables, "(variable B)"), "(variable B)");
    assert_string_equal(bundle_fill_word(variables, "A"), "A");
    json_decref(variables);
}

/* Any app may have a folder of that name, and its copies must go on having all that is in it. */
static void test_only_a_container_s_layer_has_its_caches(void **state)
{
    static const struct layer_caches plain = {.patterns = {"/tmp"}},
                                     several = {.of_containers = "/tmp"};

    (void)state;
    assert_true(os_layer_is_cache(&several, "containers/db/app/tmp/x"));
    assert_false(os_layer_is_cache(&several, "containers/db/app/data/tmp"));
    assert_false(os_layer_is_cache(&several, "volumes/db/app/tmp/x"));
    assert_false(os_layer_is_cache(&plain, "containers/db/app/tmp/x"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_ulimit_has_a_known_name_and_two_ordered_numbers),
        cmocka_unit_test(test_a_tmpfs_takes_only_its_known_options),
        cmocka_unit_test(test_no_push_loses_what_an_app_has_written),
        cmocka_unit_test(test_a_mount_survives_its_line),
        cmocka_unit_test(test_a_word_stands_for_a_variable),
        cmocka_unit_test(test_only_a_container_s_layer_has_its_caches),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
