#include "agent/network/container/network.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/sys/namespaces/id_block.h"
#include "proto/base/text.h"

#define SUBNET_BITS 8
#define LINK_SOURCES UINT32_C(0x7f480000) /* 127.72.0.0/13 */
#define WIDEST_MASK UINT32_C(0xff000000)  /* a wider route leads to the internet, or into a VPN */

static_assert((ID_BLOCK_COUNT << SUBNET_BITS) <= ~CONTAINER_RANGE_MASK, "each block has a subnet");
static_assert(sizeof "255.255.255.255 i m affffffff" +
                      CONTAINER_FORWARDS_MAX * sizeof "t65535:65535" <=
                  CONTAINER_NOTE_MAX,
              "no note is cut");

/* Programs that are made for Docker trust 172.16.0.0/12, which Docker fills from its beginning. */
static const uint32_t ranges[] = {
    0xac180000, /* 172.24.0.0 */
    0x0ad80000, /* 10.216.0.0 */
    0xac100000, /* 172.16.0.0 */
    0x0ae80000, /* 10.232.0.0 */
    0x64680000, /* 100.104.0.0 */
};

static bool overlaps(uint32_t range, const struct container_route *route)
{
    return route->mask >= WIDEST_MASK &&
           ((range ^ route->first) & route->mask & CONTAINER_RANGE_MASK) == 0;
}

uint32_t container_choose_range(const struct container_route *routes, size_t count)
{
    for (size_t i = 0; i < sizeof ranges / sizeof ranges[0]; i++) {
        size_t k = 0;

        while (k < count && !overlaps(ranges[i], &routes[k]))
            k++;
        if (k == count)
            return ranges[i];
    }
    return 0;
}

static uint32_t find_block_number(uint32_t address)
{
    return (address & ~CONTAINER_RANGE_MASK) >> SUBNET_BITS;
}

uint32_t container_make_address(uint32_t range, uint32_t uid, uint32_t host)
{
    assert(id_block_has(uid) && host > 0 && host < CONTAINER_GATEWAY_HOST);
    return range | (uid - ID_BLOCK_FIRST) / ID_BLOCK_SIZE << SUBNET_BITS | host;
}

uint32_t container_find_user(uint32_t address)
{
    return ID_BLOCK_FIRST + find_block_number(address) * ID_BLOCK_SIZE;
}

uint32_t container_find_gateway(uint32_t address)
{
    return (address & CONTAINER_SUBNET_MASK) | CONTAINER_GATEWAY_HOST;
}

uint32_t container_find_link_source(uint32_t address)
{
    return LINK_SOURCES | (address & ~CONTAINER_RANGE_MASK);
}

uint32_t container_find_loopback(uint32_t address)
{
    return ID_BLOCK_NETWORK_FIRST | (address & ~CONTAINER_RANGE_MASK);
}

void container_name_link(uint32_t address, char name[CONTAINER_LINK_MAX])
{
    snprintf(name, CONTAINER_LINK_MAX, CONTAINER_LINK_PREFIX "%hu-%hhu",
             (unsigned short)find_block_number(address), (unsigned char)address);
}

const char *container_format_address(uint32_t address, char text[ADDR_TEXT])
{
    const struct addr ip = addr_from_ipv4_number(address);

    addr_format_ip(&ip, text);
    return text;
}

void container_write_note(const struct container_network *network, char note[CONTAINER_NOTE_MAX])
{
    container_format_address(network->address, note);
    if (network->is_internal)
        text_join(note, CONTAINER_NOTE_MAX, " ", "i");
    if (network->is_managed)
        text_join(note, CONTAINER_NOTE_MAX, " ", "m");
    if (network->apart != 0)
        text_join(note, CONTAINER_NOTE_MAX, " ", "a%" PRIx32, network->apart);
    for (uint8_t i = 0; i < network->forward_count; i++) {
        const struct container_forward *forward = &network->forwards[i];

        text_join(note, CONTAINER_NOTE_MAX, " ", "%c%u:%u", forward->udp ? 'u' : 't',
                  (unsigned)forward->given, (unsigned)forward->inside);
    }
}

/* Reads the number after the character at *@rest, and moves on. 0: it is no port. */
static uint16_t read_port(const char **rest)
{
    char *end;
    unsigned long port = strtoul(*rest + 1, &end, 10);

    *rest = end;
    return port <= UINT16_MAX ? (uint16_t)port : 0;
}

bool container_read_note(const char *note, struct container_network *network)
{
    const char *rest = note + strcspn(note, " ");
    char text[ADDR_TEXT];
    struct addr address;

    *network = (struct container_network){0};
    snprintf(text, sizeof text, "%.*s", (int)(rest - note), note);
    if (addr_parse(text, 1, &address, NULL) != ERR_NONE || address.family != 4)
        return false;
    network->address = addr_ipv4_number(&address);
    network->is_internal = text_starts_with(rest, " i");
    rest += network->is_internal ? strlen(" i") : 0;
    network->is_managed = text_starts_with(rest, " m");
    rest += network->is_managed ? strlen(" m") : 0;
    if (text_starts_with(rest, " a")) {
        char *end;

        network->apart = (uint32_t)strtoul(rest + strlen(" a"), &end, 16);
        rest = end;
    }
    while (network->forward_count < CONTAINER_FORWARDS_MAX && rest[0] == ' ' && rest[1] != '\0') {
        struct container_forward forward = {.udp = *++rest == 'u'};

        forward.given = read_port(&rest);
        forward.inside = *rest == ':' ? read_port(&rest) : 0;
        if (forward.given == 0 || forward.inside == 0)
            break;
        network->forwards[network->forward_count++] = forward;
    }
    return true;
}

struct addr container_follow_port(const struct container_network *networks, size_t count,
                                  uint16_t given, bool udp)
{
    for (const struct container_network *network = networks; count-- > 0; network++)
        for (uint8_t i = 0; !network->is_shared && i < network->forward_count; i++) {
            struct addr to = addr_from_ipv4_number(network->address);

            to.port = network->forwards[i].inside;
            if (network->forwards[i].given == given && network->forwards[i].udp == udp)
                return to;
        }
    return (struct addr){0};
}
