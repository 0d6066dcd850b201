/* A Workload's spec.pair. */
#include "tests/unit/desired_fixture.h"

#define HOOKS                                                                                      \
    "follow: {exec: {command: [f]}}, pair: {exec: {command: [p]}, timeoutSeconds: 3}, "            \
    "alone: {exec: {command: [a]}}, keepsUp: {exec: {command: [k]}}"
#define PAIR(lines) WORKLOAD_HEAD("db") "  command: [x]\n  pair: {" HOOKS "}\n" lines
#define PORTS "  ports: [{name: sql, port: 5432}]\n"
#define GOOD PAIR("  replicas: 2\n" PORTS)
#define AT(address)                                                                                \
    WORKLOAD_HEAD("db")                                                                            \
    "  command: [x]\n  replicas: 2\n" PORTS "  pair: {address: " address ", " HOOKS "}\n"
#define ALL(text) FILES(FILE_OF("cluster.yaml", CLUSTER), FILE_OF("apps/x/all.yaml", text))

static void a_pair_is_one_kept_instance_with_an_address(void **state)
{
    struct desired *d = accepted(ALL(GOOD));
    const struct desired_workload *w = desired_workload(d, "db");

    (void)state;
    assert_int_equal(w->replicas, 1);
    assert_int_equal(w->data, DESIRED_DATA_KEEP);
    assert_int_equal(w->pair->pair.timeout_s, 3);
    assert_int_equal(w->pair->follow.timeout_s, 3600);
    assert_int_equal(d->vip_count, 1);
    assert_true(d->vips[0].pair);
    assert_string_equal(desired_vip_port(&d->vips[0], 5432, false)->workload, "db");
    desired_free(d);
    d = accepted(ALL(PAIR("  replicas: 0\n" PORTS)));
    assert_int_equal(d->vip_count, 0);
    desired_free(d);
}

static void expect_refusal(const char *text, const char *words)
{
    const struct desired_file files[] = {{"cluster.yaml", CLUSTER, strlen(CLUSTER)},
                                         {"apps/x/all.yaml", text, strlen(text)}};
    struct desired *d;
    struct err err;

    assert_int_equal(desired_parse("0123", files, 2, &d, NULL, &err), ERR_INVALID);
    if (strstr(err.text, words) == NULL)
        fail_msg("%s", err.text);
}

static void what_would_bypass_the_rules_is_refused(void **state)
{
    (void)state;
    expect_refusal(PAIR(PORTS), "needs replicas: 2");
    expect_refusal(PAIR("  replicas: 2\n  ports: [{name: sql}]\n"), "each with a number");
    expect_refusal(GOOD "  listen: all\n", "use node or cluster");
    expect_refusal(GOOD "  data: scratch\n", "a pair keeps its data");
    expect_refusal(GOOD "  restartPolicy: Never\n", "remove singleton");
    expect_refusal(GOOD "---\n" VIP("front", "ports: [{port: 1, workload: db}]"), "own virtual IP");
    expect_refusal(GOOD "---\n" VIP("db", "mode: solo"), "db");
    expect_refusal(GOOD "---\napiVersion: covey.dev/v1\nkind: Route\nmetadata: {name: r}\n"
                        "spec: {hosts: [a.local], service: {name: db}}\n",
                   "Add virtualIP: db");
}

static void an_error_names_the_field_of_the_address(void **state)
{
    (void)state;
    expect_refusal(AT("10.0.0.9"), "spec.pair.address: 10.0.0.9 is outside the pool");
    expect_refusal(AT("10.0.0.211") "---\n" VIP("a", "address: 10.0.0.211"),
                   "spec.pair.address: 10.0.0.211 is taken by a");
    expect_refusal(AT("10.0.0.211") "---\n" VIP("z", "address: 10.0.0.211"),
                   "spec.address: 10.0.0.211 is taken by db");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_pair_is_one_kept_instance_with_an_address),
        cmocka_unit_test(what_would_bypass_the_rules_is_refused),
        cmocka_unit_test(an_error_names_the_field_of_the_address),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
