/* Names of images, and the fields of a workload that runs one. */
#include <stdio.h>

#include "agent/desired/image/name.h"
#include "agent/desired/image/word_size.h"
#include "agent/desired/results.h"
#include "proto/base/text.h"
#include "tests/unit/desired_fixture.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define DIGITS "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcde"
#define ONE "@sha256:" DIGITS "1"
#define TWO "@sha256:" DIGITS "2"
#define WEB(image) WORKLOAD_HEAD("web") "  image: " image "\n"
#define JOB WORKLOAD_HEAD("job") "  command: [work]\n"

static void test_a_name_has_the_defaults_of_docker(void **state)
{
    static const char *const cases[][4] = {
        {"nginx", "docker.io", "library/nginx", "latest"},
        {"gitea/gitea:1.22", "docker.io", "gitea/gitea", "1.22"},
        {"docker.io/nginx:1", "docker.io", "library/nginx", "1"},
        {"ghcr.io/a/b_c/d--e:V1.0-x", "ghcr.io", "a/b_c/d--e", "V1.0-x"},
        {"localhost/a", "localhost", "a", "latest"},
        {"http://nas:5000/a" ONE, "nas:5000", "a", ""},
    };
    struct image_name name, again;
    char text[IMAGE_NAME_MAX];

    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++) {
        assert_int_equal(image_name_parse(cases[i][0], &name, NULL), ERR_NONE);
        assert_string_equal(name.registry, cases[i][1]);
        assert_string_equal(name.repository, cases[i][2]);
        assert_string_equal(name.tag, cases[i][3]);
        assert_int_equal(image_name_parse(image_name_format(&name, text), &again, NULL), ERR_NONE);
        assert_memory_equal(&name, &again, sizeof name);
    }
}

static void test_other_texts_are_no_names(void **state)
{
    static const char *const cases[] = {"",     "Nginx", "a:",     "a//b",        "a/../b",
                                        "-a",   "a b",   "a:1:2",  "a@sha256:12", "a?b",
                                        "a:.1", "a/",    "x@y/a:1"};
    struct image_name name;

    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++)
        if (image_name_parse(cases[i], &name, NULL) != ERR_INVALID)
            fail_msg("\"%s\" is accepted", cases[i]);
}

static void test_a_login_stays_with_its_registry_and_with_tls(void **state)
{
    struct image_name own, other;

    (void)state;
    assert_int_equal(image_name_parse("ghcr.io/me/a", &own, NULL), ERR_NONE);
    assert_int_equal(image_name_parse("ghcr.io/me/b", &other, NULL), ERR_NONE);
    assert_true(image_name_has_same_registry(&own, &other));
    assert_int_equal(image_name_parse("http://ghcr.io/me/a", &other, NULL), ERR_NONE);
    assert_false(image_name_has_same_registry(&own, &other));
    assert_int_equal(image_name_parse("me/a", &other, NULL), ERR_NONE);
    assert_false(image_name_has_same_registry(&own, &other));
}

static uint64_t find_generation(const char *manifest, const char *name)
{
    struct desired *desired = accepted(FILES(FILE_OF("apps/web/w.yaml", manifest)));
    uint64_t generation = desired_workload(desired, name)->generation;

    desired_free(desired);
    return generation;
}

static void test_only_another_digest_restarts_it_and_its_jobs(void **state)
{
    (void)state;
    assert_true(find_generation(WEB("a:1" ONE), "web") == find_generation(WEB("b:2" ONE), "web"));
    assert_true(find_generation(WEB("a:1" ONE), "web") != find_generation(WEB("a:1" TWO), "web"));
    assert_true(find_generation(WEB("a" ONE) "---\n" JOB "  imageFrom: web\n", "job") !=
                find_generation(WEB("a" TWO) "---\n" JOB "  imageFrom: web\n", "job"));
}

static void test_one_word_size_holds_for_the_app_on_every_system(void **state)
{
    static const struct platform systems[] = {{.architecture = "armhf"}, {.architecture = "arm64"}};
    static const char narrow[] = WEB("a" ONE) "  imageBits: 32\n---\n" JOB "  image: b" TWO "\n";
    static const char wide[] = WEB("a" ONE) "  imageBits: 64\n---\n" JOB "  image: b" TWO "\n";
    struct desired *desired = accepted(FILES(FILE_OF("apps/web/w.yaml", wide)));
    char id[RESULT_ID_MAX];

    (void)state;
    for (size_t i = 0; i < COUNT(systems); i++) {
        result_format_id(desired_workload(desired, "job")->image, &systems[i], id);
        assert_true(text_ends_with(id, "-image-arm64"));
    }
    assert_true(find_generation(narrow, "job") != find_generation(wide, "job"));
    desired_free(desired);
}

static void test_the_word_sizes_that_an_app_may_choose(void **state)
{
    static const struct {
        struct word_size_pi pis[2];
        unsigned when_new, when_it_has_run;
    } cases[] = {
        {{{"armhf", true}, {"armhf", true}}, 32 | 64, 32},
        {{{"armhf", true}, {"armhf", false}}, 32, 32},
        {{{"armhf", true}, {"arm64", true}}, 32 | 64, 0},
        {{{"armhf", false}, {"arm64", true}}, 32, 0},
        {{{"arm64", true}, {"arm64", true}}, 64, 64},
        {{{"other", true}, {"arm64", true}}, 0, 0},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++) {
        assert_int_equal(word_size_list_choices(cases[i].pis, 2, false), cases[i].when_new);
        assert_int_equal(word_size_list_choices(cases[i].pis, 2, true), cases[i].when_it_has_run);
    }
    assert_int_equal(word_size_choose(32 | 64), 64);
}

static void test_its_ports_take_no_number_of_the_pi(void **state)
{
    struct desired *desired = accepted(
        FILES(FILE_OF("apps/web/w.yaml", WEB("a" ONE) "  ports: [{name: http, port: 80}]\n")));
    const struct desired_workload *w = desired_workload(desired, "web");

    (void)state;
    assert_int_equal(w->ports[0].port, 0);
    assert_int_equal(w->ports[0].inside, 80);
    assert_int_equal(w->data, DESIRED_DATA_ONCE_WRITTEN);
    desired_free(desired);
}

static void test_what_an_image_cannot_have(void **state)
{
    static const char *const cases[][3] = {
        {WEB("a:1"), "", "it needs a digest"},
        {WEB("a" ONE) "  user: root\n", "", "write imageUser"},
        {WEB("a" ONE) "  securityContext: {capabilities: {add: [NET_ADMIN]}}\n", "",
         "no privileges"},
        {WEB("a" ONE) "  imageBits: 48\n", "", "expected 32 or 64"},
        {WEB("a" ONE) "  imageBits: 32\n---\n" JOB "  image: a" ONE "\n  imageBits: 64\n", "",
         "one word size"},
        {WEB("a" ONE) "  listen: all\n", "", "publishedPort"},
        {WEB("a" ONE) "  volumes: [/run/x]\n", "", "outside /tmp and /run"},
        {WEB("a" ONE) "  imagePullSecret: login\n", "", "login"},
        {WEB("a" ONE) "  publishedPorts: [443:1]\n", "", "443"},
        {WEB("a" ONE) "  publishedPorts: [2:1, 3:1]\n", "", "only one number"},
        {WEB("a" ONE) "  publishedPorts: [22:1]\n",
         JOB "  image: a" ONE "\n  publishedPorts: [22]\n", "22 of the virtual"},
        {WEB("a" ONE) "  publishedPorts: [1000-2000]\n",
         JOB "  image: a" ONE "\n  publishedPorts: [2000-3000]\n", "of its range"},
        {WEB("a" ONE) "  publishedPorts: [400-500]\n", "", "the host names"},
        {WEB("a" ONE) "  publishedPorts: [500-400]\n", "", "FIRST-LAST"},
        {WEB("a" ONE) "  grants: [SYS_ADMIN]\n", "", "expected NET_ADMIN"},
        {WEB("a" ONE) "  grants: [/run/covey/agent.sock]\n", "", "not Covey's"},
        {WEB("a" ONE) "  grants: [hostNetwork, NET_RAW]\n", "", "only in its own network"},
        {WEB("a" ONE) "  container: {name: a, grants: [tun]}\n", "", "asks for tun"},
        {WEB("a" ONE) "  grants: [/run/a]\n"
                      "  container: {name: a, mounts: [{type: host, source: run/b, path: /b}]}\n",
         "", "asks for /run/b"},
        {JOB "  grants: [tun]\n", "", "only a workload with spec.image"},
        {WEB("a" ONE), JOB "  imageFrom: web\n", "the app other has no workload web"},
        {WEB("a" ONE) "---\n" JOB "  dataFrom: web\n", "", "write imageFrom"},
        {JOB "  volumes: [/data]\n", "", "only a workload with spec.image"},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct desired *desired = NULL;
        struct err err = {0};
        int rc = parse_files(FILES(FILE_OF("apps/other/o.yaml", cases[i][1]),
                                   FILE_OF("apps/web/w.yaml", cases[i][0])),
                             &desired, NULL, &err);

        if (rc == ERR_NONE || strstr(err.text, cases[i][2]) == NULL)
            fail_msg("case %zu: \"%s\" is not in \"%s\"", i, cases[i][2], err.text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_name_has_the_defaults_of_docker),
        cmocka_unit_test(test_other_texts_are_no_names),
        cmocka_unit_test(test_a_login_stays_with_its_registry_and_with_tls),
        cmocka_unit_test(test_only_another_digest_restarts_it_and_its_jobs),
        cmocka_unit_test(test_one_word_size_holds_for_the_app_on_every_system),
        cmocka_unit_test(test_the_word_sizes_that_an_app_may_choose),
        cmocka_unit_test(test_its_ports_take_no_number_of_the_pi),
        cmocka_unit_test(test_what_an_image_cannot_have)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
