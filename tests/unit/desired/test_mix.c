/* desired_mix: one workload goes back to an earlier commit, and the rest stays. */
#include "tests/unit/desired_fixture.h"

#define WEB(version, more) WORKLOAD_HEAD("web") "  command: [" version "]\n" more "---\n"
#define DB(version) WORKLOAD_HEAD("db") "  command: [" version "]\n---\n"
#define PORT(name) "  ports: [{name: " name "}]\n"
#define USES_KEY "  env: [{name: KEY, value: \"${secret:keys/key}\"}]\n"
#define KEYS(value)                                                                                \
    "apiVersion: covey.dev/v1\nkind: SealedSecret\nmetadata: {name: keys}\n"                       \
    "spec: {recipients: [{node: pi1, key: QUJD}], encryptedData: {key: " value "}}\n"

/* The result keeps both of its sources alive. */
static struct desired *mix(const char *now, const char *before)
{
    struct desired *desired = accepted(FILES(FILE_OF("apps/a/a.yaml", now)));
    struct desired *earlier = accepted(FILES(FILE_OF("apps/a/a.yaml", before)));
    const struct desired_workload *web = desired_workload(desired, "web");
    uint64_t digest = web != NULL ? web->digest : 0;
    struct desired *mixed = desired_mix(desired, earlier, "web");

    assert_true(web == NULL || web->digest == digest);
    assert_true(mixed == NULL || desired_workload(mixed, "web")->digest != digest);
    desired_free(desired);
    desired_free(earlier);
    return mixed;
}

static void only_the_named_workload_goes_back(void **state)
{
    struct desired *mixed = mix(WEB("two", USES_KEY) DB("two") KEYS("QUJD"),
                                WEB("one", USES_KEY) DB("one") KEYS("QUJD"));

    (void)state;
    assert_non_null(mixed);
    assert_string_equal(desired_workload(mixed, "web")->command[0], "one");
    assert_string_equal(desired_workload(mixed, "db")->command[0], "two");
    desired_free(mixed);
}

static void a_new_workload_loses_its_replicas(void **state)
{
    struct desired *mixed = mix(WEB("one", "") DB("one"), DB("one"));

    (void)state;
    assert_non_null(mixed);
    assert_int_equal(desired_workload(mixed, "web")->replicas, 0);
    assert_int_equal(desired_workload(mixed, "db")->replicas, 1);
    desired_free(mixed);
}

static void a_version_that_does_not_fit_the_rest_stays_away(void **state)
{
    (void)state;
    assert_null(mix(DB("one"), WEB("one", "")));
    assert_null(mix(WEB("two", PORT("http")), WEB("one", "")));
    assert_null(mix(WEB("two", PORT("http")), WEB("one", PORT("admin"))));
    assert_null(mix(WEB("two", ""), WEB("one", "  dependsOn: [db]\n") DB("one")));
    assert_null(mix(WEB("two", ""), WEB("one", USES_KEY) KEYS("QUJD")));
    assert_null(mix(WEB("two", USES_KEY) KEYS("QUJF"), WEB("one", USES_KEY) KEYS("QUJD")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_named_workload_goes_back),
        cmocka_unit_test(a_new_workload_loses_its_replicas),
        cmocka_unit_test(a_version_that_does_not_fit_the_rest_stays_away),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
