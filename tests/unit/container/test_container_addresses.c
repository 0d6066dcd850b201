/* The addresses of containers, and what their name server answers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "agent/network/container/dns.h"
#include "agent/network/container/network.h"
#include "agent/sys/namespaces/id_block.h"

#define HEADER "\x12\x34\x01\0\0\x01\0\0\0\0\0\0"
#define IPV4 "\0\0\x01\0\x01"
#define IPV6 "\0\0\x1c\0\x01"
#define HOSTS "fe80::1 six\n172.24.1.1 db shared\n172.24.1.2 web a.example shared\n"
#define RECORD_BYTES 16

static void a_range_avoids_the_routes_of_the_pi(void **state)
{
    /* The default route, half of a VPN's, a home, a larger one, and two more networks. */
    const struct container_route routes[] = {{0, 0},
                                             {0x80000000, 0x80000000},
                                             {0xac1f0100, 0xffffff00},
                                             {0x0a000000, 0xff000000},
                                             {0xac110000, 0xffff0000},
                                             {0x64400000, 0xffc00000}};
    const uint32_t expected[] = {0xac180000, 0xac180000, 0xac180000, 0x0ad80000,
                                 0xac100000, 0x64680000, 0};

    (void)state;
    for (size_t count = 0; count < sizeof expected / sizeof expected[0]; count++)
        assert_int_equal(container_choose_range(routes, count), expected[count]);
}

static void an_address_names_its_block(void **state)
{
    uint32_t last = container_make_address(0xac180000, ID_BLOCK_LAST, 253);
    char text[ADDR_TEXT];

    (void)state;
    assert_string_equal(container_format_address(last, text), "172.31.253.253");
    assert_int_equal(container_find_user(last), id_block_root(ID_BLOCK_LAST));
    assert_int_equal(container_find_loopback(last), id_block_network(ID_BLOCK_LAST) + 253);
    container_name_link(last, text);
    assert_string_equal(text, "covey2045-253");
}

/* A shim outlives the agentd that has written its note. */
static void a_note_keeps_its_format(void **state)
{
    static const char written[] = "172.24.1.1 i a80000006 t21001:80 u21001:53";
    struct container_network network;
    char note[CONTAINER_NOTE_MAX];

    (void)state;
    assert_true(container_read_note(written, &network));
    assert_int_equal(container_follow_port(&network, 1, 21001, false).port, 80);
    assert_int_equal(container_follow_port(&network, 1, 21001, true).port, 53);
    assert_int_equal(container_follow_port(&network, 1, 80, false).family, 0);
    assert_true(network.is_internal && network.apart == 0x80000006);
    container_write_note(&network, note);
    assert_string_equal(note, written);
    assert_false(container_read_note("none", &network));
}

/* The number of addresses in the answer; -1: the name is unknown; -2: it is no question. */
static int count_addresses(const char *query, size_t size)
{
    struct dns_question question;
    uint8_t answer[DNS_ANSWER_MAX];
    size_t length;

    if (!dns_read_question((const uint8_t *)query, size, &question))
        return -2;
    length = dns_answer_from_hosts(&question, HOSTS, answer);
    if (length == 0)
        return -1;
    assert_int_equal(length, size + (size_t)answer[7] * RECORD_BYTES);
    return answer[7];
}

#define COUNT(question) count_addresses(HEADER question, sizeof HEADER question - 1)

static void only_whole_names_are_answered(void **state)
{
    (void)state;
    assert_int_equal(COUNT("\3WeB" IPV4), 1);
    assert_int_equal(COUNT("\1a\7example" IPV4), 1);
    assert_int_equal(COUNT("\6shared" IPV4), 2);
    assert_int_equal(COUNT("\3web" IPV6), 0);
    assert_int_equal(COUNT("\3six" IPV4), -1);
    assert_int_equal(COUNT("\1x\3web" IPV4), -1);
    assert_int_equal(COUNT("\11a.example" IPV4), -1);
    assert_int_equal(COUNT("\4web\0" IPV4), -1);
    assert_int_equal(COUNT(IPV4), -1);
    assert_int_equal(COUNT("\3web\0\0\1\0"), -2);
    assert_int_equal(COUNT("\300\14" IPV4), -2);
}

#define NAME_OF(host) HEADER host "\0011\00224\003172\7IN-ADDR\4arpa\0\0\x0c\0\x01"

static void an_address_has_its_first_name(void **state)
{
    static const char known[] = NAME_OF("\0012"), unknown[] = NAME_OF("\0013");
    static const char end[] = "\xc0\x0c\0\x0c\0\x01\0\0\0\5\0\5\3web";
    struct dns_question question;
    uint8_t answer[DNS_ANSWER_MAX];

    (void)state;
    assert_true(dns_read_question((const uint8_t *)known, sizeof known - 1, &question));
    assert_int_equal(dns_answer_from_hosts(&question, HOSTS, answer), question.size + sizeof end);
    assert_int_equal(answer[7], 1);
    assert_memory_equal(answer + question.size, end, sizeof end);
    assert_int_equal(count_addresses(unknown, sizeof unknown - 1), -1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_range_avoids_the_routes_of_the_pi),
        cmocka_unit_test(an_address_names_its_block),
        cmocka_unit_test(a_note_keeps_its_format),
        cmocka_unit_test(only_whole_names_are_answered),
        cmocka_unit_test(an_address_has_its_first_name),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
