/* The manifest that agentctl image derives from an image's configuration. */
#include "agent/desired/kinds.h"
#include "tests/unit/desired_fixture.h"
#include "tools/agentctl/apps/image/image_release.h"

#define NAME "a:1@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

static uint16_t choose(const char *first, const char *second)
{
    json_t *config = json_pack("{s:{s:{}, s:{}}}", "ExposedPorts", first, second);
    uint16_t port = image_choose_web_port(config);

    json_decref(config);
    return port;
}

static void test_the_web_port(void **state)
{
    (void)state;
    assert_int_equal(choose("22/tcp", "3000/tcp"), 3000);
    assert_int_equal(choose("8080", "80/tcp"), 80);
    assert_int_equal(choose("9091/tcp", "9090/tcp"), 9090);
    assert_int_equal(choose("5432/tcp", "80/udp"), 0);
}

/* Returns what the parser makes of it, after it was written, read and written again. */
static struct desired *generate(const char *health_check)
{
    json_t *config =
        json_pack("{s:{s:{}}, s:{s:[s, s], s:I}}", "ExposedPorts", "53/udp", "Healthcheck", "Test",
                  "CMD-SHELL", health_check, "Interval", (json_int_t)1500000000);
    struct image_release release = {0}, read = {0};
    struct text manifest = {0}, again = {0};
    struct desired *desired;

    assert_int_equal(image_name_parse(NAME, &release.name, NULL), ERR_NONE);
    image_release_take_config(&release, config);
    image_release_write(&release, "web", &manifest);
    assert_true(image_release_read(manifest.data, "web", &read));
    image_release_write(&read, "web", &again);
    desired = accepted(FILES(FILE_OF("apps/web/web.yaml", again.data)));
    assert_true(desired->workloads[0].ports[0].udp);
    text_free(&manifest);
    text_free(&again);
    image_release_free(&release);
    image_release_free(&read);
    json_decref(config);
    return desired;
}

static void test_a_health_check_stays_text(void **state)
{
    static const char script[] = "curl \"localhost:${PORT:-80}\" || exit 1 # ]}\n'x': ${HOME}";
    struct desired *desired = generate(script);
    const struct desired_probe *probe = &desired->workloads[0].readiness;

    (void)state;
    assert_string_equal(probe->command[2], script);
    assert_int_equal(probe->period_s, 2);
    desired_free(desired);
}

static void test_a_health_check_cannot_name_a_secret(void **state)
{
    struct desired *desired = generate("echo ${secret:db/password}");

    (void)state;
    assert_null(desired->workloads[0].readiness.command);
    desired_free(desired);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_web_port),
                                       cmocka_unit_test(test_a_health_check_stays_text),
                                       cmocka_unit_test(test_a_health_check_cannot_name_a_secret)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
