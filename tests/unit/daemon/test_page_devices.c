/* Links and devices end for good on every node, and only the page itself may use a cookie. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "agent/cluster/link/uv_link.h"
#include "agent/daemon/api/page/devices.h"
#include "agent/daemon/api/page/guard.h"
#include "proto/base/rng.h"

#define NOW INT64_C(1800000000)
#define HOST "covey.local"
#define SECRET "0123456789abcdef0123456789abcdef"
#define NODES 3

static const char *hash_of(unsigned number)
{
    static char hash[HMAC_SHA256_TEXT];

    snprintf(hash, sizeof hash, "%064x", number);
    return hash;
}

static void add(struct devices *devices, unsigned number, enum device_state state)
{
    struct device device = {.state = state, .created = NOW + number};
    bool is_changed = false;

    snprintf(device.id, sizeof device.id, "%08x", number);
    snprintf(device.hash, sizeof device.hash, "%s", hash_of(number));
    snprintf(device.name, sizeof device.name, "%s", state == DEVICE_LINK ? "" : "phone");
    assert_int_equal(devices_merge(devices, &device, &is_changed), ERR_NONE);
}

/* Returns whether @to has changed. */
static bool send_all(const struct devices *from, struct devices *to)
{
    json_t *list = devices_encode(from, false);
    bool is_changed = false;

    assert_int_equal(devices_decode(to, list, false, &is_changed), ERR_NONE);
    json_decref(list);
    return is_changed;
}

static void links_and_devices_expire(void **state)
{
    struct devices devices = {0};

    (void)state;
    add(&devices, 0, DEVICE_LINK);
    assert_null(devices_find(&devices, DEVICE_SIGNED_IN, hash_of(0), NOW));
    assert_null(devices_find(&devices, DEVICE_LINK, hash_of(0), NOW + 600));
    assert_null(devices_find(&devices, DEVICE_LINK, hash_of(0), NOW - 600));
    assert_non_null(devices_find(&devices, DEVICE_LINK, hash_of(0), NOW + 599));
    devices_sign_in(&devices, devices.items, hash_of(7), "phone");
    assert_null(devices_find(&devices, DEVICE_LINK, hash_of(0), NOW));
    assert_non_null(devices_find(&devices, DEVICE_SIGNED_IN, hash_of(7), NOW - 86400));
    assert_null(devices_find(&devices, DEVICE_SIGNED_IN, hash_of(7), NOW + INT64_C(365) * 86400));
    devices_free(&devices);
}

static void a_link_that_two_nodes_have_accepted_ends(void **state)
{
    struct devices one = {0}, other = {0};

    (void)state;
    add(&one, 0, DEVICE_LINK);
    add(&other, 0, DEVICE_LINK);
    devices_sign_in(&one, one.items, hash_of(1), "owner");
    devices_sign_in(&other, other.items, hash_of(2), "thief");
    assert_true(send_all(&one, &other));
    assert_true(send_all(&other, &one));
    assert_int_equal(one.items[0].state, DEVICE_ENDED);
    devices_free(&one);
    devices_free(&other);
}

static void no_stale_copy_brings_a_device_back(void **state)
{
    struct devices devices = {0}, stale = {0};

    (void)state;
    add(&devices, 0, DEVICE_SIGNED_IN);
    add(&stale, 0, DEVICE_SIGNED_IN);
    assert_int_equal(devices_end(&devices, "00000000"), 1);
    for (unsigned i = 1; i <= 2 * DEVICE_SIGN_INS_MAX; i++) {
        assert_false(send_all(&stale, &devices));
        add(&devices, i, i % 2 == 0 ? DEVICE_SIGNED_IN : DEVICE_ENDED);
    }
    assert_int_equal(devices.count, DEVICE_SIGN_INS_MAX);
    devices_free(&devices);
    devices_free(&stale);
}

static void nodes_agree_in_any_order(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct devices nodes[NODES] = {0};
        struct rng rng;

        rng_seed(&rng, seed);
        for (unsigned step = 0; step < 400; step++) {
            struct devices *node = &nodes[rng_index(&rng, NODES)];
            struct device *some =
                node->count > 0 ? &node->items[rng_index(&rng, node->count)] : NULL;

            if (some == NULL || step % 3 == 0)
                add(node, step, DEVICE_LINK);
            else if (some->state == DEVICE_LINK)
                devices_sign_in(node, some, hash_of(1000 + step), "phone");
            else if (step % 3 == 1)
                (void)send_all(node, &nodes[rng_index(&rng, NODES)]);
            else
                (void)devices_end(node, some->id);
        }
        for (size_t i = 0; i < (size_t)2 * NODES; i++)
            (void)send_all(&nodes[i % NODES], &nodes[(i + 1) % NODES]);
        for (size_t i = 0; i < NODES; i++)
            assert_false(send_all(&nodes[i], &nodes[(i + NODES - 1) % NODES]));
        for (size_t i = 0; i < NODES; i++)
            devices_free(&nodes[i]);
    }
}

static void the_fullest_table_fits_into_a_request(void **state)
{
    struct devices devices = {0};
    json_t *list;

    (void)state;
    for (unsigned i = 0; i < DEVICE_SIGN_INS_MAX + DEVICE_LINKS_MAX; i++)
        add(&devices, i, i < DEVICE_SIGN_INS_MAX ? DEVICE_SIGNED_IN : DEVICE_LINK);
    for (struct device *d = devices.items; d < devices.items + devices.count; d++) {
        memset(d->name, '\\', sizeof d->name - 1);
        memset(d->keys, 'a', sizeof d->keys - 1);
        memset(d->rights.app, 'a', sizeof d->rights.app - 1);
    }
    list = devices_encode(&devices, false);
    assert_in_range(json_dumpb(list, NULL, 0, JSON_COMPACT), 1, LINK_REQUEST_MAX - 1000);
    json_decref(list);
    devices_free(&devices);
}

static void only_a_key_that_was_listed_here_ends_a_device(void **state)
{
    struct devices devices = {0};
    bool is_changed = false;

    (void)state;
    add(&devices, 0, DEVICE_SIGNED_IN);
    devices_name_key("key ann", strlen("key ann"), devices.items[0].keys);
    assert_int_equal(devices_follow_keys(&devices, "key bob\n", &is_changed), 0);
    assert_int_equal(devices_follow_keys(&devices, "key bob\r\n\nkey ann", &is_changed), 0);
    assert_int_equal(devices_follow_keys(&devices, "key ann\n", &is_changed), 0);
    assert_int_equal(devices_follow_keys(&devices, "limited key ann\n", &is_changed), 1);
    devices_free(&devices);
}

static void a_name_cannot_forge_a_commit_or_an_event(void **state)
{
    static const char *const refused[] = {"",     " ",    "a\nparent",    "a <b@c>", "a\" (1) b",
                                          "\xff", "\x1b", "\xe2\x81\xaa", "\xc2\x9b"};

    (void)state;
    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++)
        assert_false(devices_accept_name(refused[i]));
    assert_true(devices_accept_name("Jürgen's phone & 平板"));
}

static void only_the_page_may_post(void **state)
{
    struct guard_request request = {HOST, .origin = "https://" HOST};

    (void)state;
    assert_true(guard_is_from_page(&request, HOST));
    assert_false(guard_is_from_page(&request, NULL));
    request.fetch_site = "same-site";
    assert_false(guard_is_from_page(&request, HOST));
    request = (struct guard_request){HOST ".example.org", .origin = "https://" HOST};
    assert_false(guard_is_from_page(&request, HOST));
    assert_false(guard_is_from_page(&(struct guard_request){.host = HOST}, HOST));
}

static void the_cookie_counts_only_under_its_own_name(void **state)
{
    struct guard_request request = {.cookie = "a=b; " GUARD_COOKIE "=" SECRET "; c"};
    char secret[GUARD_SECRET_LENGTH + 1];

    (void)state;
    assert_true(guard_read_cookie(&request, secret));
    assert_string_equal(secret, SECRET);
    request.fetch_site = "cross-site";
    assert_false(guard_read_cookie(&request, secret));
    request.fetch_dest = "document";
    assert_true(guard_read_cookie(&request, secret));
    request.cookie = "x" GUARD_COOKIE "=" SECRET "; y=" GUARD_COOKIE "=" SECRET;
    assert_false(guard_read_cookie(&request, secret));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(links_and_devices_expire),
        cmocka_unit_test(a_link_that_two_nodes_have_accepted_ends),
        cmocka_unit_test(no_stale_copy_brings_a_device_back),
        cmocka_unit_test(nodes_agree_in_any_order),
        cmocka_unit_test(the_fullest_table_fits_into_a_request),
        cmocka_unit_test(only_a_key_that_was_listed_here_ends_a_device),
        cmocka_unit_test(a_name_cannot_forge_a_commit_or_an_event),
        cmocka_unit_test(only_the_page_may_post),
        cmocka_unit_test(the_cookie_counts_only_under_its_own_name),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
