/* Dockerfiles for an older buildah, the files of a project, and the mounts of a container. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>
#include <sys/resource.h>

#include "agent/desired/image/container.h"
#include "agent/desired/image/dockerfile.h"
#include "agent/desired/image/dockerignore.h"
#include "agent/supervisor/image/bundle.h"
#include "agent/supervisor/image/project.h"
#include "agent/supervisor/overlay/os_layer.h"
#include "proto/base/unicode.h"

#define SH "[\"/bin/sh\", \"-c\", "

static void test_a_dockerfile_loses_only_what_buildah_lacks(void **state)
{
    static const char *const cases[][2] = {
        {"\xef\xbb\xbf# x\r\nfrom --platform=$BUILDPLATFORM a\r\nRUN b \\\r\n# c\r\n\r\n  d\r\n",
         "FROM a\nRUN b   d\n"},
        {"FROM --platform=linux/arm64 a\nCOPY --link --from=b c d",
         "FROM --platform=linux/arm64 a\nCOPY --from=b c d\n"},
        {"# escape=`\nRUN a\\ `\n b", "# escape=`\nRUN a\\  b\n"},
        {"RUN --mount=type=cache,target=/c <<-EOF\n\techo \"$a\"\n\t# b\n\tEOF\nUSER c",
         "RUN --mount=type=cache,target=/c " SH "\"echo \\\"$a\\\"\\n# b\\n\"]\nUSER c\n"},
        {"SHELL [\"bash\", \"-c\"]\nRUN a <<'X' >b\nc\nX\nFROM d\nRUN <<X\ne\nX",
         "SHELL [\"bash\", \"-c\"]\nRUN [\"bash\", \"-c\", \"a <<'X' >b\\nc\\nX\\n\"]\nFROM d\n"
         "RUN " SH "\"e\\n\"]\n"},
        {"RUN --mount=type=bind,source=a,target=b --mount=type=cache,target=/c \\\n"
         " --mount=from=d,dst=/e,ro f --mount=target=g",
         "COPY a b\nCOPY --from=d . /e\nRUN --mount=type=cache,target=/c f --mount=target=g\n"},
        {"RUN --mount=target=. --mount=type=bind,src=a --mount=type=binder,target=b <<X\nc\nX",
         "COPY . .\nRUN --mount=type=bind,src=a --mount=type=binder,target=b " SH "\"c\\n\"]\n"},
        {"RUN echo 'a <<X' $((1<<2))\nUSER b", "RUN echo 'a <<X' $((1<<2))\nUSER b\n"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct text simple = {0};

        dockerfile_simplify(cases[i][0], &simple);
        assert_string_equal(simple.data, cases[i][1]);
        text_free(&simple);
    }
}

static void test_a_dockerignore_from_windows_is_read_or_refused(void **state)
{
    static const char wide[] = "\xff\xfe"
                               "a\0\r\0\n\0b\0";
    struct text plain = {0}, simple = {0};

    (void)state;
    assert_true(unicode_make_plain(wide, sizeof wide - 1, &plain));
    assert_string_equal(plain.data, "a\nb");
    text_free(&plain);
    assert_int_equal(
        dockerignore_simplify("# \xe4\n a b \t\r" UTF8_BOM "c\\p\n!e\\*\ng\\\n", &simple), 0);
    assert_string_equal(simple.data, "a b\ncp\nc/p\n!e\\*\ng/\n");
    assert_int_equal(dockerignore_simplify("a\n\xe4\n", &simple), 2);
    text_free(&simple);
}

static void test_a_dockerignore_is_plain_if_buildah_reads_it_as_meant(void **state)
{
    static const char *const plain[] = {"", "a\r\nb\r", "# \xc3\xa4 \\\n*.log"};
    static const char *const others[] = {(UTF8_BOM "# a"), "a\\b", "# a\rb", ("a" NO_BREAK_SPACE)};

    (void)state;
    for (size_t i = 0; i < sizeof plain / sizeof plain[0]; i++)
        assert_true(dockerignore_is_plain(plain[i], strlen(plain[i])));
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        assert_false(dockerignore_is_plain(others[i], strlen(others[i])));
    assert_false(dockerignore_is_plain("#\0", 2));
}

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
        cmocka_unit_test(test_a_dockerfile_loses_only_what_buildah_lacks),
        cmocka_unit_test(test_a_dockerignore_from_windows_is_read_or_refused),
        cmocka_unit_test(test_a_dockerignore_is_plain_if_buildah_reads_it_as_meant),
        cmocka_unit_test(test_a_ulimit_has_a_known_name_and_two_ordered_numbers),
        cmocka_unit_test(test_a_tmpfs_takes_only_its_known_options),
        cmocka_unit_test(test_no_push_loses_what_an_app_has_written),
        cmocka_unit_test(test_a_mount_survives_its_line),
        cmocka_unit_test(test_a_word_stands_for_a_variable),
        cmocka_unit_test(test_only_a_container_s_layer_has_its_caches),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
