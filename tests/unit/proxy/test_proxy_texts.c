/* A property: the real HAProxy accepts the configuration for any Routes that the parser accepts. */
#include <stdio.h>

#include "agent/network/proxy/os_config.h"
#include "agent/sys/os_child.h"
#include "proto/base/rng.h"
#include "tests/unit/desired_fixture.h"

#define ROUNDS 8
#define ROUTES 120
#define PATH_BYTES 1024
#define RM_MS 10000
#define PICK(rng, list) ((list)[rng_index(rng, sizeof(list) / sizeof(list)[0])])
#define HASH "$2y$05$abcdefghijklmnopqrstuuOQiyCxlgf/oeuTqixKmWdcYUh4Hjl0a"

/* Words that mean something in HAProxy's configuration. */
static const char *const names[] = {"if",    "unless", "or",      "local", "realm", "base",
                                    "names", "0",      "unknown", "user",  "a--b",  "clients"};
static const char *const pieces[] = {
    "%", "%%", "%[src]", "%C3%A9", "%20", "%0a", "%00", "%{+Q}", "\\", "\\x0", "\"", "'",
    "#", "$",  "${X}",   "|",      ",",   ")",   "}",   "/",     "..", ";",    "?",  "%ci"};
static const char *const options[] = {
    "",
    ", auth: {secret: users}",
    ", allow: [10.0.0.0/8, 128.0.0.0/1]",
    ", stripPrefix: true, allow: [10.1.1.1]",
    ", requestsPerSecond: 100000",
    ", hideHomeClients: true",
    ", virtualIP: front",
    ", virtualIP: front, auth: {secret: users}, allow: [10.1.1.1]",
};
static const char others[] = VIP("front", "mode: solo") "---\n" WORKLOAD_HEAD(
    "if") "  command: [x]\n  ports: [{port: 80}]\n"
          "---\napiVersion: covey.dev/v1\nkind: SealedSecret\nmetadata: {name: users}\n"
          "spec: {recipients: [{node: pi1, key: AAAA}], encryptedData: {htpasswd: AAAA}}\n";

/* Appends a path as a single-quoted YAML text. Its first segment makes it unique. */
static void put_path(struct text *out, struct rng *rng, size_t number)
{
    size_t end = out->size + (rng_below(rng, 8) == 0 ? PATH_BYTES - 8 : rng_index(rng, 24));

    text_put(out, "'/%zu/", number);
    while (out->size < end) {
        const char any[] = {(char)rng_range(rng, '!', '~'), '\0'};
        const char *piece = rng_below(rng, 2) == 0 ? PICK(rng, pieces) : any;
        text_put(out, "%s%s", piece, piece[0] == '\'' ? "'" : "");
    }
    text_put(out, "'");
}

static struct desired *make_routes(uint64_t seed)
{
    struct text yaml = {0};
    struct desired *desired;
    struct rng rng;

    rng_seed(&rng, seed);
    text_put(&yaml, "%s", others);
    for (size_t i = 0; i < ROUTES; i++) {
        text_put(&yaml, "---\napiVersion: covey.dev/v1\nkind: Route\n");
        if (i < sizeof names / sizeof names[0])
            text_put(&yaml, "metadata: {name: '%s'}\n", names[i]);
        else
            text_put(&yaml, "metadata: {name: r%062zu}\n", i);
        text_put(&yaml, "spec: {service: {name: if}, hosts: ['%s', '*.%063d.%s'], path: ",
                 PICK(&rng, names), 0, PICK(&rng, names));
        put_path(&yaml, &rng, i);
        text_put(&yaml, "%s}\n", PICK(&rng, options));
    }
    desired =
        accepted(FILES(FILE_OF("cluster.yaml", CLUSTER), FILE_OF("apps/a/a.yaml", yaml.data)));
    text_free(&yaml);
    return desired;
}

static struct proxy_policy *make_policies(const struct desired *desired, size_t *count)
{
    struct proxy_policy *policies = calloc(ROUTES, sizeof *policies);

    assert_non_null(policies);
    for (size_t i = 0; i < desired->route_count; i++) {
        if (!proxy_has_policy(&desired->routes[i]))
            continue;
        policies[*count].route = &desired->routes[i];
        policies[*count].blocked = i % 5 == 0;
        if (desired->routes[i].users != NULL && i % 5 != 0)
            assert_int_equal(proxy_policy_add_users(&policies[*count],
                                                    "-f:" HASH "\nif:" HASH "\nif:" HASH "\n",
                                                    NULL),
                             ERR_NONE);
        ++*count;
    }
    return policies;
}

static void check_routes(uint64_t seed)
{
    const struct addr vip = {.family = 4, .ip = {10, 0, 0, 210}};
    struct desired *desired = make_routes(seed);
    char folder[] = "/tmp/covey-door-XXXXXX";
    struct proxy_policy *policies;
    struct proxy_config config;
    struct proxy_slots slots;
    struct proxy_plan plan;
    struct err err = {0};

    assert_int_equal(proxy_plan_make(&(struct proxy_view){.desired = desired, .vips = &vip}, &plan),
                     ERR_NONE);
    plan.policies = policies = make_policies(desired, &plan.policy_count);
    assert_int_equal(proxy_slots_make(&plan, NULL, "12:00", &slots), ERR_NONE);
    assert_int_equal(proxy_config_make(&plan, &slots, &config), ERR_NONE);
    assert_non_null(mkdtemp(folder));
    if (os_config_write(folder, 1, &config, &err) != ERR_NONE ||
        os_config_check(folder, folder, &config, &err) != ERR_NONE)
        fail_msg("seed %u, in %s: %s", (unsigned)seed, folder, err.text);
    assert_int_equal(child_call((const char *const[]){"rm", "-r", folder, NULL}, "", RM_MS, NULL),
                     ERR_NONE);
    proxy_config_free(&config);
    proxy_slots_free(&slots);
    proxy_policies_free(policies, plan.policy_count);
    proxy_plan_free(&plan);
    desired_free(desired);
}

static void haproxy_accepts_what_the_parser_accepts(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= ROUNDS; seed++)
        check_routes(seed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(haproxy_accepts_what_the_parser_accepts)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
