#include "agent/desired/image/network.h"

#include <string.h>

#include "proto/base/id.h"

#define WORD_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.:-"
#define WORD_MAX 253
#define VALUE_MAX 24

/* These concern only the container's own network. A limited key can set them. */
static const char *const sysctls[] = {"net.core.somaxconn=",
                                      "net.ipv4.conf.all.src_valid_mark=",
                                      "net.ipv4.ip_forward=",
                                      "net.ipv4.ip_local_port_range=",
                                      "net.ipv4.ip_unprivileged_port_start=",
                                      "net.ipv4.tcp_fin_timeout=",
                                      "net.ipv4.tcp_keepalive_intvl=",
                                      "net.ipv4.tcp_keepalive_probes=",
                                      "net.ipv4.tcp_keepalive_time=",
                                      "net.ipv4.tcp_max_syn_backlog=",
                                      "net.ipv4.tcp_syncookies=",
                                      "net.ipv4.tcp_tw_reuse=",
                                      "net.ipv6.conf.all.disable_ipv6=",
                                      "net.ipv6.conf.all.forwarding=",
                                      "net.ipv6.conf.default.disable_ipv6=",
                                      "net.ipv6.conf.lo.disable_ipv6="};

static bool consists_of(const char *text, const char *bytes, size_t max)
{
    size_t length = strlen(text);

    return length > 0 && length <= max && strspn(text, bytes) == length;
}

/* 127.0.0.11 is the one that asks the others. */
static bool is_name_server(const char *text)
{
    struct addr address;

    return consists_of(text, "0123456789.", ADDR_TEXT) && strcmp(text, "127.0.0.11") != 0 &&
           addr_parse(text, 1, &address, NULL) == ERR_NONE;
}

static bool is_resolver_word(const char *text)
{
    return consists_of(text, WORD_BYTES, WORD_MAX);
}

static bool is_sysctl(const char *text)
{
    for (size_t i = 0; i < sizeof sysctls / sizeof sysctls[0]; i++)
        if (text_starts_with(text, sysctls[i]))
            return consists_of(text + strlen(sysctls[i]), "0123456789 ", VALUE_MAX);
    return false;
}

const struct schema_format format_name_server = {
    .expected = "an IPv4 address other than 127.0.0.11, such as 9.9.9.9",
    .pattern = "^[0-9.]+$",
    .check = is_name_server,
};
const struct schema_format format_resolver_word = {
    .expected = "a domain or an option of resolv.conf, such as home.arpa or ndots:2",
    .pattern = "^[A-Za-z0-9_.:-]+$",
    .check = is_resolver_word,
};
const struct schema_format format_sysctl = {
    .expected = "a setting of docs/reference/compose.md#networks with its numbers, such as "
                "net.core.somaxconn=1024",
    .pattern = "^net[a-z0-9_.]+=[0-9 ]+$",
    .check = is_sysctl,
};

const struct desired_container *
container_find_network_owner(const struct desired_container *container)
{
    for (size_t i = 0; i < container->group_count; i++)
        if (text_equals(container->group[i].spec->name, container->spec->network_of))
            return &container->group[i];
    return container;
}

/* A container that lists no network is in all. */
static bool is_in(const struct kind_container *spec, const char *network)
{
    return strcmp(network, CONTAINER_NO_NETWORK) != 0 &&
           (text_list_count(spec->networks) == 0 || text_list_has(spec->networks, network));
}

static bool has_network_of(const struct kind_container *spec, const struct kind_container *other)
{
    for (size_t i = 0; i < text_list_count(other->networks); i++)
        if (is_in(spec, other->networks[i]))
            return true;
    return false;
}

bool container_reaches(const struct desired_container *a, const struct desired_container *b)
{
    const struct kind_container *one = container_find_network_owner(a)->spec;
    const struct kind_container *other = container_find_network_owner(b)->spec;

    return one == other || text_list_count(one->networks) + text_list_count(other->networks) == 0 ||
           has_network_of(one, other) || has_network_of(other, one);
}
