/* Which clients are at home, and which names the internet can resolve. */
#include "agent/desired/policy/home.h"
#include "tests/unit/desired_fixture.h"

static struct addr address(const char *text)
{
    struct addr parsed;

    assert_int_equal(addr_parse(text, 0, &parsed, NULL), ERR_NONE);
    return parsed;
}

/* The Pis have a subnet of public addresses, as at some universities. */
static struct home make_home(const char *cluster)
{
    struct desired *desired = accepted(FILES(FILE_OF("cluster.yaml", cluster)));
    struct addr own = address("198.51.100.11"), router = address("198.51.100.1");
    struct home home = home_make(desired, &own, 24, &router);

    desired_free(desired);
    return home;
}

static void expect_clients(const struct home *home, bool is_at_home, const char *const *clients)
{
    for (; *clients != NULL; clients++) {
        struct addr client = address(*clients);

        if (home_has_client(home, &client) != is_at_home)
            fail_msg("%s counts as %s", *clients, is_at_home ? "a stranger" : "at home");
    }
}

#define CLIENTS(...) ((const char *const[]){__VA_ARGS__, NULL})

static void private_networks_and_the_own_subnet_are_at_home(void **state)
{
    struct home home = make_home(CLUSTER);

    (void)state;
    expect_clients(&home, true,
                   CLIENTS("10.0.0.1", "172.16.0.1", "172.31.255.255", "192.168.7.7", "100.64.0.1",
                           "100.127.255.255", "169.254.1.1", "127.0.0.1", "198.51.100.2", "::1",
                           "fd7a:115c:a1e0::1", "fe80::1", "::ffff:192.168.1.2"));
    expect_clients(&home, false,
                   CLIENTS("9.255.255.255", "11.0.0.0", "172.15.255.255", "172.32.0.0",
                           "100.63.255.255", "100.128.0.0", "198.51.101.2", "2001:db8::1",
                           "::ffff:203.0.113.5"));
}

static void the_router_is_a_stranger_unless_it_is_listed_alone(void **state)
{
    struct home plain = make_home(CLUSTER);
    struct home around = make_home(CLUSTER "  privateNetworks: [198.51.0.0/16]\n");
    struct home alone = make_home(CLUSTER "  privateNetworks: [198.51.100.1]\n");

    (void)state;
    expect_clients(&plain, false, CLIENTS("198.51.100.1", "::ffff:198.51.100.1"));
    expect_clients(&around, false, CLIENTS("198.51.100.1"));
    expect_clients(&around, true, CLIENTS("198.51.101.2"));
    expect_clients(&alone, true, CLIENTS("198.51.100.1"));
}

static void only_a_network_beyond_the_home_admits_strangers(void **state)
{
    struct home home = make_home(CLUSTER);

    (void)state;
    assert_false(home_is_opened_by(&home, &(struct desired_allowed){address("10.1.0.0"), 16}));
    assert_false(home_is_opened_by(&home, &(struct desired_allowed){address("198.51.100.0"), 24}));
    assert_true(home_is_opened_by(&home, &(struct desired_allowed){address("10.0.0.0"), 7}));
    assert_true(home_is_opened_by(&home, &(struct desired_allowed){address("198.51.100.1"), 32}));
    assert_true(home_is_opened_by(&home, &(struct desired_allowed){address("0.0.0.0"), 0}));
}

static void a_name_is_public_only_with_an_ending_of_the_internet(void **state)
{
    static const char *const public[] = {"shop.example.org", "*.example.de", "a.co.uk", "a.dev",
                                         "a.xn--p1ai",       "203.0.113.5"};
    static const char *const private[] = {"a.local",   "a.lan",       "a.home",      "a.internal",
                                          "a.corp",    "a.home.arpa", "a.localhost", "a.test",
                                          "a.homelab", "dev",         "fritz.box",   "a.fritz.box",
                                          "10.0.0.5",  "a.onion",     "a.",          ""};

    (void)state;
    for (size_t i = 0; i < sizeof public / sizeof public[0]; i++)
        if (!home_is_public_name(public[i]))
            fail_msg("%s counts as private", public[i]);
    for (size_t i = 0; i < sizeof private / sizeof private[0]; i++)
        if (home_is_public_name(private[i]))
            fail_msg("\"%s\" counts as public", private[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(private_networks_and_the_own_subnet_are_at_home),
        cmocka_unit_test(the_router_is_a_stranger_unless_it_is_listed_alone),
        cmocka_unit_test(only_a_network_beyond_the_home_admits_strangers),
        cmocka_unit_test(a_name_is_public_only_with_an_ending_of_the_internet),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
