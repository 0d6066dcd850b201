/* What a registry sends, and what crun is given. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "agent/desired/image/fields.h"
#include "agent/supervisor/image/bundle.h"
#include "agent/supervisor/image/distribution.h"
#include "agent/supervisor/image/interface.h"
#include "agent/sys/namespaces/id_block.h"

#define DIGEST(last) "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcde" last
#define PASSWD "root:x:0:0::/root:/bin/sh\ngit:x:1000:100::/data/git:/bin/sh\nfar:x:70000:0:::"
#define GROUP "users:x:100:\nvideo:x:44:abc,git\ngits:x:45:gitea\n"
#define WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

static void test_a_challenge_as_docker_hub_sends_it(void **state)
{
    static const char header[] = "Bearer realm=\"https://auth.example/token?a=1,service=x\","
                                 "service=\"registry.example\",scope=\"repository:a/b:pull\"";
    char value[64];

    (void)state;
    assert_true(distribution_read_challenge(header, "service", value, sizeof value));
    assert_string_equal(value, "registry.example");
    assert_false(distribution_read_challenge(header, "error", value, sizeof value));
    assert_false(distribution_read_challenge(header, "realm", value, 10));
}

static json_t *make_entry(const char *digest, const char *architecture, const char *variant)
{
    return json_pack("{s:s, s:{s:s, s:s, s:s*}}", "digest", digest, "platform", "os", "linux",
                     "architecture", architecture, "variant", variant);
}

static void test_each_pi_gets_its_best_variant(void **state)
{
    json_t *index =
        json_pack("{s:[o, o, o, o]}", "manifests", make_entry(DIGEST("1"), "arm", "v6"),
                  make_entry(DIGEST("2"), "arm", "v7"), make_entry(DIGEST("3"), "arm64", "v8"),
                  make_entry("sha256:../../x", "amd64", NULL));

    (void)state;
    assert_string_equal(distribution_choose(index, "armhf"), DIGEST("2"));
    assert_string_equal(distribution_choose(index, "arm64"), DIGEST("3"));
    assert_null(distribution_choose(index, "amd64"));
    json_array_remove(json_object_get(index, "manifests"), 1);
    assert_string_equal(distribution_choose(index, "armhf"), DIGEST("1"));
    json_decref(index);
}

static void test_users_are_found_as_docker_finds_them(void **state)
{
    struct bundle_user user;

    (void)state;
    assert_int_equal(bundle_find_user("1000", PASSWD, GROUP, &user, NULL), ERR_NONE);
    assert_true(user.gid == 100 && user.group_count == 1 && user.groups[0] == 44);
    assert_string_equal(user.home, "/data/git");
    assert_int_equal(bundle_find_user("git:video", PASSWD, GROUP, &user, NULL), ERR_NONE);
    assert_true(user.uid == 1000 && user.gid == 44 && user.group_count == 0);
    assert_int_equal(bundle_find_user("65532", "", "", &user, NULL), ERR_NONE);
    assert_true(user.uid == 65532 && user.gid == 0);
    assert_int_equal(bundle_find_user("ann", PASSWD, GROUP, &user, NULL), ERR_INVALID);
    assert_int_equal(bundle_find_user("far", PASSWD, GROUP, &user, NULL), ERR_INVALID);
}

static void test_stop_signals(void **state)
{
    (void)state;
    assert_int_equal(bundle_parse_signal("SIGWINCH"), 28);
    assert_int_equal(bundle_parse_signal("SIGRTMIN+3"), 37);
    assert_int_equal(bundle_parse_signal("2"), 2);
    assert_int_equal(bundle_parse_signal("SIGNONE"), 0);
    assert_int_equal(bundle_parse_signal(""), 0);
}

static void expect_process(const char *const *command, const char *member, const char *expected)
{
    json_t *config = json_pack("{s:[s], s:[s], s:[s, s]}", "Entrypoint", "init", "Cmd", "serve",
                               "Env", "A=image", "PATH=/opt");
    const struct bundle_user user = {.uid = 5, .home = "/h"};
    const struct bundle_order order = {
        config, command, WORDS("OUTSIDE=1", IMAGE_VARIABLE_PREFIX "A=own"),
        &user,  "/r",    .hostname = "web"};
    json_t *bundle;
    char *text;

    assert_int_equal(bundle_make(&order, &bundle, NULL), ERR_NONE);
    text = json_dumps(json_object_get(json_object_get(bundle, "process"), member), JSON_COMPACT);
    assert_string_equal(text, expected);
    free(text);
    json_decref(bundle);
    json_decref(config);
}

static void test_the_command_and_the_variables(void **state)
{
    (void)state;
    expect_process(WORDS(IMAGE_ENTRYPOINT), "args", "[\"init\",\"serve\"]");
    expect_process(WORDS(IMAGE_ENTRYPOINT, "-v"), "args", "[\"init\",\"-v\"]");
    expect_process(WORDS("sh"), "args", "[\"sh\"]");
    expect_process(WORDS("sh"), "env", "[\"PATH=/opt\",\"HOME=/h\",\"HOSTNAME=web\",\"A=own\"]");
}

static void test_an_owner_keeps_its_id_in_another_block(void **state)
{
    uint32_t second = ID_BLOCK_FIRST + ID_BLOCK_SIZE;

    (void)state;
    assert_int_equal(id_block_move(ID_BLOCK_FIRST + 1000, second), second + 1000);
    assert_int_equal(id_block_move(1000, second), second);
    assert_int_equal(id_block_move(second + 1000, 500), 500);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_challenge_as_docker_hub_sends_it),
        cmocka_unit_test(test_each_pi_gets_its_best_variant),
        cmocka_unit_test(test_users_are_found_as_docker_finds_them),
        cmocka_unit_test(test_stop_signals),
        cmocka_unit_test(test_the_command_and_the_variables),
        cmocka_unit_test(test_an_owner_keeps_its_id_in_another_block)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
