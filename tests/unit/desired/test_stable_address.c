/* Which ports get a stable address. */
#include <stdio.h>

#include "agent/desired/reference.h"
#include "tests/unit/desired_fixture.h"

#define STABLE "serviceAddress: Stable"
#define PORT "  ports: [{name: http}]\n"

static bool has_stable_address(const char *defaults, const char *spec)
{
    char cluster[256], server[512];
    struct desired *desired;
    bool has_one;

    snprintf(cluster, sizeof cluster, CLUSTER "  defaults: {%s}\n", defaults);
    snprintf(server, sizeof server, WORKLOAD_HEAD("api") "  command: [api]\n%s", spec);
    desired = accepted(
        FILES(FILE_OF("cluster.yaml", cluster), FILE_OF("apps/a/api.yaml", server),
              FILE_OF("apps/b/web.yaml",
                      WORKLOAD_HEAD("web") "  command: [web, '${service:api/http}']\n" PORT)));
    assert_int_equal(desired_workload(desired, "web")->ports[0].stable.family, 0);
    has_one = desired_workload(desired, "api")->ports[0].stable.family != 0;
    desired_free(desired);
    return has_one;
}

static void the_cluster_chooses(void **state)
{
    (void)state;
    assert_false(has_stable_address("data: keep, updateOrder: StartFirst", PORT)); /* as of 0.4 */
    assert_true(has_stable_address(STABLE, PORT));
    assert_false(has_stable_address("serviceAddress: Replica", PORT));
}

static void some_ports_are_reached_directly(void **state)
{
    (void)state;
    assert_false(has_stable_address(STABLE, PORT "  data: keep\n"));
    assert_true(has_stable_address(STABLE, "  ports: [{appProtocol: http}]\n  data: keep\n"));
    assert_false(has_stable_address(STABLE, PORT "  listen: local\n"));
    assert_false(has_stable_address(STABLE, "  ports: [{protocol: UDP}]\n"));
    assert_false(has_stable_address(STABLE, "  ports: [{proxyProtocol: true}]\n"));
}

static void two_ports_never_share_an_address(void **state)
{
    const struct addr taken = stable_address_make("api", "http");
    const struct addr other = stable_address_make("api", "p7957050");

    (void)state;
    assert_true(addr_equal(&other, &taken));
    assert_false(has_stable_address(STABLE, "  ports: [{name: http}, {name: p7957050}]\n"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_cluster_chooses),
        cmocka_unit_test(some_ports_are_reached_directly),
        cmocka_unit_test(two_ports_never_share_an_address),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
