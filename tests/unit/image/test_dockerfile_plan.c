/* What a Dockerfile means, what is refused, and Docker's patterns for paths. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "agent/supervisor/image/dockerfile/patterns.h"
#include "agent/supervisor/image/dockerfile/plan.h"
#include "proto/base/unicode.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static int find_image(void *pulls, const char *name, const char *platform, json_t **image,
                      struct err *err)
{
    (void)err;
    text_put(pulls, "%s%s ", name, platform);
    *image = json_pack("{s:s, s:{s:[s], s:[s]}}", "id", name, "config", "Env", "PATH=/base", "Cmd",
                       "old");
    return ERR_NONE;
}

/* As a build reads it, or without @pulls as a push does. */
static struct dockerfile_plan make_plan(const char *text, struct text *pulls)
{
    json_t *arguments = json_pack("{s:s}", "GIVEN", "given");
    const struct dockerfile_input input = {text, .arguments = arguments, .context = pulls,
                                           .find_image = pulls != NULL ? find_image : NULL};
    struct dockerfile_plan plan;

    assert_int_equal(dockerfile_plan(&input, &plan, NULL), ERR_NONE);
    json_decref(arguments);
    return plan;
}

/* @expected is the JSON of the configuration's member @key, or "" if it has none. */
static void check_config(const char *text, const char *key, const char *expected)
{
    struct text pulls = {0};
    struct dockerfile_plan plan = make_plan(text, &pulls);
    char *dump = json_dumps(json_object_get(plan.result->config, key), JSON_ENCODE_ANY);

    assert_string_equal(plan.faults != NULL ? plan.faults->text : "", "");
    assert_string_equal(dump != NULL ? dump : "", expected);
    free(dump);
    text_free(&pulls);
    dockerfile_plan_free(&plan);
}

static void test_a_word_is_expanded_as_with_docker(void **state)
{
    static const char *const cases[][2] = {{"$V", "a.b.c"},
                                           {"'$V'", "$V"},
                                           {"\"x $V\"y", "x a.b.cy"},
                                           {"\\$V", "$V"},
                                           {"$(id)`id`$", "$(id)`id`$"},
                                           {"${U:-${V}}", "a.b.c"},
                                           {"${E-x}|${E:-x}", "|x"},
                                           {"${E+x}|${E:+x}", "x|"},
                                           {"${V#*.}", "b.c"},
                                           {"${V##*.}", "c"},
                                           {"${V%.*}", "a.b"},
                                           {"${V%%.*}", "a"},
                                           {"${V/./_}", "a_b.c"},
                                           {"${V//./}", "abc"},
                                           {"${V#[a]}", "a.b.c"},
                                           {"${V%\\*}", "a.b.c"},
                                           {"${V:?}$$$1", "a.b.c"},
                                           {"$PATH:$GIVEN", "/base:"}};

    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct text text = {0}, expected = {0};

        text_put(&text, "FROM a\nARG V=a.b.c E=\nUSER %s", cases[i][0]);
        text_put(&expected, "\"%s\"", cases[i][1]);
        check_config(text.data, "User", expected.data);
        text_free(&text);
        text_free(&expected);
    }
}

static void test_the_configuration_is_docker_s(void **state)
{
    static const char *const cases[][3] = {
        {"ARG A=1 B=2\nFROM a\nARG A GIVEN=x TARGETOS\nUSER $A$B$GIVEN$TARGETOS", "User",
         "\"1givenlinux\""},
        {"FROM a AS b\nARG A=1\nFROM B\nUSER $A", "User", "\"1\""},
        {"FROM a\nENV A=1\nENV A=2 B=$A\nenv C  x \"y\" \\\n# note\n\n z", "Env",
         "[\"PATH=/base\", \"A=2\", \"B=1\", \"C=x y  z\"]"},
        {"# escape = `\nFROM a\nWORKDIR c\\d`\ne\nWORKDIR `$f/", "WorkingDir", "\"/c\\\\de/$f\""},
        {"# note\n# escape=`\nFROM a\nUSER b\\\nc", "User", "\"bc\""},
        {"FROM a\nSHELL [\"bash\", \"-ec\"]\nCMD a $B", "Cmd", "[\"bash\", \"-ec\", \"a $B\"]"},
        {"FROM a\nCMD ['b']", "Cmd", "[\"/bin/sh\", \"-c\", \"['b']\"]"},
        {"FROM a\nENTRYPOINT [\"b\"]", "Cmd", ""},
        {"FROM a\nCMD [\"c\"]\nENTRYPOINT [\"b\"]", "Cmd", "[\"c\"]"},
        {"FROM a\nARG P=\"53 53/UDP\"\nEXPOSE $P", "ExposedPorts",
         "{\"53/tcp\": {}, \"53/udp\": {}}"},
        {"FROM a\nVOLUME [\"/a b\"]\nVOLUME $PATH", "Volumes", "{\"/a b\": {}, \"/base\": {}}"},
        {"FROM a\nHEALTHCHECK --start-interval=1m0.5s CMD b", "Healthcheck",
         "{\"Test\": [\"CMD-SHELL\", \"b\"], \"StartInterval\": 60500000000}"},
        {"FROM a AS b\nONBUILD STOPSIGNAL INT\nFROM b", "StopSignal", "\"INT\""},
        {"FROM a AS b\nONBUILD RUN <<X\nUSER c\nX\nFROM b", "User", ""},
        {"# syntax=docker.io/docker/dockerfile:1.7-labs\n# check=skip=all\nFROM a\nLABEL a=\xe4",
         "Cmd", "[\"old\"]"}};

    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++)
        check_config(cases[i][0], cases[i][1], cases[i][2]);
}

static void test_only_the_needed_stages_count(void **state)
{
    struct text pulls = {0};
    struct dockerfile_plan plan =
        make_plan("FROM --platform=$BUILDPLATFORM used AS one\nFROM unused\nADD git@a:b.git /\n"
                  "FROM --platform=linux/riscv64 ghcr.io/o/last:1\nCOPY --from=one a b",
                  &pulls);

    (void)state;
    assert_null(plan.faults);
    assert_string_equal(pulls.data,
                        "ghcr.io/o/last:1linux/riscv64 docker.io/library/used:latestlinux/arm64 ");
    assert_ptr_equal(plan.stages->next, plan.result);
    text_free(&pulls);
    dockerfile_plan_free(&plan);
}

static void test_a_push_refuses_with_the_line_and_a_remedy(void **state)
{
    static const char *const cases[][2] = {
        {"RUN --security=insecure a", "Remove that option"},
        {"RUN --device=gpu a", "no device"},
        {"RUN --mount=type=secret,id=a,required b", "Declare an ARG"},
        {"RUN --mount=type=ssh,required=true a", "https://"},
        {"RUN --mount=type=cache,target=/a,from=b c", "type=bind with rw"},
        {"RUN --mount=type=volume,target=/a b", "no such mount"},
        {"RUN --mount=type=bind a", "needs a target"},
        {"RUN --network=none a", "reaches the internet"},
        {"RUN <<EOF\nUSER a", "a line with only EOF"},
        {"RUN echo \xe4", "Save the file as UTF-8"},
        {"ADD https://example.org/a.git#v1 /a", "git clone"},
        {"ADD --checksum=md5:0 https://example.org/a /a", "sha256:"},
        {"COPY https://example.org/a /a", "Write ADD"},
        {"COPY --chmod=999 a b", "such as 755"},
        {"COPY --parent a b", "COPY --parent: Covey knows no such option"},
        {"COPY --from=later a b\nFROM a AS later\nCOPY --from=0 a b", "must come before"},
        {"COPY a", "a source and a destination"},
        {"COPY <<X /a\n${#list}\nX", "write \\$"},
        {"COPY <<../X /a\n../X", "Write <<EOF"},
        {"ENV A=1 B", "B has no value"},
        {"USER \"a", "closing \""},
        {"SHELL bash", "needs a list"},
        {"HEALTHCHECK --interval=5 CMD a", "such as 30s"},
        {"&& make", "the line before it"},
        {("RUN" NO_BREAK_SPACE "a"), "no-break space"},
        {"FROM a # note", "without a comment"}};

    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct text text = {0};
        struct dockerfile_plan plan;

        text_put(&text, "FROM a\n\n%s", cases[i][0]);
        plan = make_plan(text.data, NULL);
        if (plan.faults == NULL || plan.faults->line != 3 ||
            !strstr(plan.faults->text, cases[i][1]))
            fail_msg("%s: %s", cases[i][0], plan.faults != NULL ? plan.faults->text : "accepted");
        dockerfile_plan_free(&plan);
        text_free(&text);
    }
}

static void test_a_push_leaves_to_the_build_what_a_variable_decides(void **state)
{
    struct dockerfile_plan plan = make_plan("ARG B\nFROM $B\nUSER ${OF_THE_BASE:?}", NULL);

    (void)state;
    assert_null(plan.faults);
    dockerfile_plan_free(&plan);
    plan = make_plan("# syntax=other/frontend\nFROM a", NULL);
    assert_int_equal(plan.faults->line, 1);
    dockerfile_plan_free(&plan);
}

static void test_variables_cannot_grow_without_bound(void **state)
{
    struct text text = {0}, pulls = {0};
    struct dockerfile_plan plan;

    (void)state;
    text_put(&text, "FROM a\nARG A=a\n");
    for (int i = 0; i < 64; i++)
        text_put(&text, "ARG A=$A$A\n");
    plan = make_plan(text.data, &pulls);
    assert_non_null(strstr(plan.faults->text, "too long"));
    dockerfile_plan_free(&plan);
    text_free(&pulls);
    text_free(&text);
}

static void test_a_dockerignore_matches_as_with_docker(void **state)
{
    static const char *const cases[][3] = {/* the file, an ignored path and a kept one */
                                           {"*.log", "a.log", "b/a.log"},
                                           {"/a/./b/", "a/b/c", "a/bc"},
                                           {"*/t?mp", "a/tämp/b", "a/b/temp"},
                                           {"**/a", "a", "ba"},
                                           {"a/**/b", "a/x/y/b/c", "a/xb"},
                                           {"a/**", "a/b", "a"},
                                           {"**.log", "a/b.log", "a/b.logs"},
                                           {"[^a-c]x", "dx", "bx"},
                                           {"*\n! **/keep\na/keep", "a/keep", "b/keep"},
                                           {"# a\n #b", "#b", "# a"},
                                           {".\n../a\nb", "b", "a"},
                                           {("# \xe4\n a b \t\r" UTF8_BOM "c\\p"), "c/p", "c"},
                                           {"a\\*", "a*", "ab"},
                                           {"a\n!a\\b", "a/c", "a/b"}};
    struct text list = {0};

    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++) {
        assert_int_equal(patterns_read_ignore_file(cases[i][0], &list), 0);
        if (!patterns_match(&list, cases[i][1]) || patterns_match(&list, cases[i][2]))
            fail_msg("%s", cases[i][0]);
        text_free(&list);
    }
    assert_int_equal(patterns_read_ignore_file("a\n\xe4\n", &list), 2);
    text_free(&list);
}

static void test_a_dockerignore_is_plain_if_covey_0_7_has_read_it_as_meant(void **state)
{
    static const char *const plain[] = {"", "a\r\nb\r", "# \xc3\xa4 \\\n*.log"};
    static const char *const others[] = {(UTF8_BOM "# a"), "a\\b", "# a\rb", ("a" NO_BREAK_SPACE)};

    (void)state;
    for (size_t i = 0; i < COUNT(plain); i++)
        assert_true(patterns_are_plain(plain[i], strlen(plain[i])));
    for (size_t i = 0; i < COUNT(others); i++)
        assert_false(patterns_are_plain(others[i], strlen(others[i])));
    assert_false(patterns_are_plain("#\0", 2));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_word_is_expanded_as_with_docker),
        cmocka_unit_test(test_the_configuration_is_docker_s),
        cmocka_unit_test(test_only_the_needed_stages_count),
        cmocka_unit_test(test_a_push_refuses_with_the_line_and_a_remedy),
        cmocka_unit_test(test_a_push_leaves_to_the_build_what_a_variable_decides),
        cmocka_unit_test(test_variables_cannot_grow_without_bound),
        cmocka_unit_test(test_a_dockerignore_matches_as_with_docker),
        cmocka_unit_test(test_a_dockerignore_is_plain_if_covey_0_7_has_read_it_as_meant)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
