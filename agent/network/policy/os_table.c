#include "agent/network/policy/os_table.h"

#include <errno.h>
#include <ifaddrs.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>

#include "agent/network/net/os_sets.h"
#include "agent/network/proxy/os_nat.h"
#include "agent/network/proxy/plan/rules.h"
#include "agent/sys/namespaces/id_block.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_socket.h"

#define NFT_MS 5000
#define SCRIPT_SET "script" /* holds the script's hash, so that a restart needs no nft */
#define IPV6_LINK_PREFIX 64 /* DHCPv6 gives an address of such a network the prefix 128 */

/* ---- the node's addresses ---- */

/* The rules name the other networks anyway, and need not change when k3s or a VPN adds one. */
static bool is_public(const struct addr *address)
{
    const uint8_t *ip = address->ip;

    if (address->family != 4)
        return address->family == 6 && (ip[0] & 0xe0) == 0x20;
    return ip[0] != 10 && ip[0] != 127 && !(ip[0] == 100 && (ip[1] & 0xc0) == 64) &&
           !(ip[0] == 169 && ip[1] == 254) && !(ip[0] == 172 && (ip[1] & 0xf0) == 16) &&
           !(ip[0] == 192 && ip[1] == 168);
}

static void add_network(struct policy_table *table, const struct ifaddrs *interface)
{
    struct addr first = os_sockaddr_get(interface->ifa_addr);
    struct addr mask = os_sockaddr_get(interface->ifa_netmask);
    struct text *list = &table->networks[first.family == 6];
    char ip[ADDR_TEXT], entry[ADDR_TEXT + 16];
    int prefix = 0;

    if (!is_public(&first))
        return;
    memset(mask.ip + IPV6_LINK_PREFIX / 8, 0, sizeof mask.ip - IPV6_LINK_PREFIX / 8);
    for (size_t i = 0; i < sizeof mask.ip; i++) {
        first.ip[i] &= mask.ip[i];
        prefix += __builtin_popcount(mask.ip[i]);
    }
    addr_format_ip(&first, ip);
    snprintf(entry, sizeof entry, ", %s/%d", ip, prefix);
    if (list->data == NULL || strstr(list->data, entry) == NULL)
        text_put(list, "%s", entry);
}

static int read_networks(struct policy_table *table, struct err *err)
{
    struct ifaddrs *all;

    if (getifaddrs(&all) != 0)
        return err_errno(err, ERR_IO, errno, "list the addresses of this node");
    for (const struct ifaddrs *one = all; one != NULL; one = one->ifa_next)
        add_network(table, one);
    freeifaddrs(all);
    return ERR_NONE;
}

/* ---- the table ---- */

struct loading {
    struct policy_elements *elements;
    enum policy_set set;
};

static void take_element(void *context, const struct os_sets_element *element)
{
    const struct loading *loading = context;

    policy_elements_add(loading->elements,
                        policy_element_decode(loading->set, element->key, element->value));
}

static void take_hash(void *hash, const struct os_sets_element *element)
{
    memcpy(hash, element->key, sizeof(uint32_t));
}

/* A set that is missing is empty. */
static int read_set(struct policy_table *table, const char *set, os_sets_visitor *visit,
                    void *context, struct err *err)
{
    int rc = os_sets_read(&table->netlink, POLICY_TABLE, set, visit, context, err);

    return rc == ERR_NOTFOUND ? ERR_NONE : rc;
}

static void forget(struct policy_table *table)
{
    policy_elements_free(&table->elements);
    text_free(&table->networks[0]);
    text_free(&table->networks[1]);
    *table = (struct policy_table){.netlink = table->netlink};
}

int os_table_load(struct policy_table *table, struct err *err)
{
    int rc = ERR_NONE;

    if (table->is_known)
        return ERR_NONE;
    forget(table);
    if (table->netlink.socket == NULL)
        rc = os_mnl_open(&table->netlink, NETLINK_NETFILTER, err);
    if (rc == ERR_NONE)
        rc = read_set(table, SCRIPT_SET, take_hash, &table->script, err);
    for (enum policy_set set = 0; rc == ERR_NONE && set < POLICY_SETS; set++)
        rc = read_set(table, policy_set_types[set].name, take_element,
                      &(struct loading){&table->elements, set}, err);
    if (rc == ERR_NONE)
        rc = read_networks(table, err);
    if (rc != ERR_NONE)
        return rc;
    if (table->elements.failed || table->networks[0].failed || table->networks[1].failed)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    policy_elements_sort(&table->elements);
    table->rule_count = os_sets_count_rules(&table->netlink, POLICY_TABLE);
    table->is_known = true;
    return ERR_NONE;
}

/* Appends the commands that turn the sets' elements into @wanted. */
static void put_elements(const struct policy_elements *wanted, struct text *script)
{
    for (size_t i = 0; i < POLICY_SETS; i++)
        text_put(script, "flush %s inet " POLICY_TABLE " %s\n",
                 policy_set_types[i].is_map ? "map" : "set", policy_set_types[i].name);
    for (size_t i = 0; i < wanted->count; i++) {
        const struct policy_element *element = &wanted->items[i];
        const struct policy_set_type *type = &policy_set_types[element->set];
        struct addr address = addr_from_ipv4_number(element->ip);
        char ip[ADDR_TEXT], key[3 * ADDR_TEXT] = "";

        if (type->has_source)
            text_join(key, sizeof key, " . ", "%s", container_format_address(element->source, ip));
        addr_format_ip(&address, ip);
        if (type->has_uid)
            text_join(key, sizeof key, " . ", "%" PRIu32, element->uid);
        if (type->has_ip)
            text_join(key, sizeof key, " . ", "%s", ip);
        if (type->has_port)
            text_join(key, sizeof key, " . ", "%d . %u", element->udp ? IPPROTO_UDP : IPPROTO_TCP,
                      (unsigned)element->port);
        if (type->is_map)
            text_join(key, sizeof key, " : ", "%s . %u",
                      container_format_address(element->to_ip, ip), (unsigned)element->to_port);
        text_put(script, "add element inet " POLICY_TABLE " %s { %s }\n", type->name, key);
    }
}

/* Rules without their elements would refuse linked apps, so one transaction has both. */
static int replace_all(struct text *script, uint32_t hash, const struct policy_elements *wanted,
                       struct err *err)
{
    static const char *const argv[] = {"nft", "-f", "-", NULL};

    text_put(script,
             "add set inet " POLICY_TABLE " " SCRIPT_SET " { type mark; }\n"
             "flush set inet " POLICY_TABLE " " SCRIPT_SET "\n"
             "add element inet " POLICY_TABLE " " SCRIPT_SET " { %" PRIu32 " }\n",
             hash);
    put_elements(wanted, script);
    return script->failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
                          : child_call(argv, script->data, NFT_MS, err);
}

/* Adds or deletes each of @these that @others lacks. */
static void put_difference(struct os_sets_batch *batch, bool adds,
                           const struct policy_elements *these,
                           const struct policy_elements *others)
{
    for (size_t i = 0; i < these->count; i++) {
        const struct policy_element *element = &these->items[i];
        const struct policy_set_type *type = &policy_set_types[element->set];
        uint8_t key[POLICY_KEY_MAX], value[POLICY_VALUE_BYTES];
        size_t size;

        if (policy_elements_has(others, *element))
            continue;
        size = policy_element_encode(element, key);
        policy_element_encode_value(element, value);
        if (adds && type->is_map)
            os_sets_add_to_map(batch, type->name, key, size, value, sizeof value);
        else
            os_sets_change(batch, type->name, adds, key, size);
    }
}

static int send_changes(struct policy_table *table, struct text *script,
                        const struct policy_elements *wanted, struct err *err)
{
    struct os_sets_batch batch = {&table->netlink, .table = POLICY_TABLE};
    uint32_t hash = (uint32_t)hash64_string(script->data);
    int rule_count = (int)proxy_rules_count(script->data);

    if (hash != table->script || rule_count != table->rule_count) {
        table->script = hash;
        table->rule_count = rule_count;
        return replace_all(script, hash, wanted, err);
    }
    put_difference(&batch, false, &table->elements, wanted);
    put_difference(&batch, true, wanted, &table->elements);
    return os_sets_commit(&batch, err);
}

struct change {
    const struct policy_elements *before, *now;
};

/* Whether @flow is for a UDP port that only @these forward, and ends at its container or not, as
 * @reaches says. With @flow NULL: whether there is such a port. */
static bool meets_forward(const struct policy_elements *these, const struct policy_elements *others,
                          const struct proxy_udp_target *flow, bool reaches)
{
    for (size_t i = 0; i < these->count; i++) {
        const struct policy_element *element = &these->items[i];

        if (!policy_set_types[element->set].is_map || !element->udp ||
            policy_elements_has(others, *element))
            continue;
        if (flow == NULL)
            return true;
        if (!flow->is_tcp && element->port == flow->at.port &&
            (element->ip == 0 || element->ip == addr_ipv4_number(&flow->at)) &&
            (element->to_ip == addr_ipv4_number(&flow->to)) == reaches)
            return true;
    }
    return false;
}

static bool is_stale(const void *context, const struct proxy_udp_target *flow)
{
    const struct change *change = context;

    return meets_forward(change->before, change->now, flow, true) ||
           meets_forward(change->now, change->before, flow, false);
}

/* A UDP client that keeps sending would keep the target of its first datagram, or its refusal. */
static void delete_stale_flows(const struct policy_elements *before,
                               const struct policy_elements *now)
{
    const struct change change = {before, now};

    if (is_stale(&change, NULL))
        (void)os_nat_delete_flows(is_stale, &change, NULL);
}

int os_table_apply(struct policy_table *table, struct policy_view *view, struct err *err)
{
    struct policy_elements wanted = {0};
    struct text script = {0};
    int rc;

    for (size_t i = 0; i < 2; i++)
        view->networks[i] = table->networks[i].data != NULL ? table->networks[i].data : "";
    policy_rules(view, &script);
    policy_elements_make(view, &table->elements, &wanted);
    if (script.failed || wanted.failed)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    else
        rc = send_changes(table, &script, &wanted, err);
    if (rc == ERR_NONE)
        delete_stale_flows(&table->elements, &wanted);
    text_free(&script);
    policy_elements_free(&table->elements);
    table->elements = wanted;
    table->is_known = rc == ERR_NONE;
    return rc;
}

int os_table_remove(struct policy_table *table, struct err *err)
{
    struct os_sets_batch batch = {&table->netlink, .table = POLICY_TABLE};

    forget(table);
    os_sets_delete_table(&batch);
    return os_sets_commit(&batch, err);
}

void os_table_close(struct policy_table *table)
{
    forget(table);
    os_mnl_close(&table->netlink);
}

/* ---- what other firewalls let pass ---- */

static void add_packets(void *sum, const struct os_sets_element *element)
{
    *(uint64_t *)sum += element->packets;
}

int os_table_read_counts(struct policy_table *table, struct firewall_count counts[POLICY_WAYS],
                         struct err *err)
{
    int rc =
        table->netlink.socket != NULL ? ERR_NONE : err_set(err, ERR_IO, "nftables cannot be read");

    for (size_t way = 0; rc == ERR_NONE && way < POLICY_WAYS; way++) {
        char set[32];

        counts[way] = (struct firewall_count){0};
        snprintf(set, sizeof set, "entered_%s", policy_way_names[way]);
        rc = read_set(table, set, add_packets, &counts[way].entered, err);
        snprintf(set, sizeof set, "passed_%s", policy_way_names[way]);
        if (rc == ERR_NONE)
            rc = read_set(table, set, add_packets, &counts[way].passed, err);
    }
    return rc;
}

/* ---- refusals ---- */

struct counting {
    policy_refusal_visitor *visit;
    void *context;
    struct ifaddrs *interfaces;
    enum policy_reason reason;
    uint8_t family;
};

static void take_refusal(void *context, const struct os_sets_element *element)
{
    const struct counting *counting = context;
    size_t ip_size = counting->family == 4 ? 4 : 16;
    const uint8_t *protocol = element->key + sizeof(uint32_t) + ip_size, *port = protocol + 4;
    struct policy_refusal refusal = {.reason = counting->reason,
                                     .to.family = counting->family,
                                     .udp = *protocol == IPPROTO_UDP,
                                     .count = element->packets,
                                     .age_s =
                                         POLICY_REFUSAL_S - (int64_t)(element->left_ms / 1000)};

    memcpy(&refusal.uid, element->key, sizeof refusal.uid);
    refusal.uid = id_block_root(refusal.uid);
    memcpy(refusal.to.ip, element->key + sizeof refusal.uid, ip_size);
    refusal.is_local = refusal.to.family == 4 && refusal.to.ip[0] == IN_LOOPBACKNET;
    for (const struct ifaddrs *one = counting->interfaces; one != NULL; one = one->ifa_next) {
        struct addr own = os_sockaddr_get(one->ifa_addr);

        refusal.is_local = refusal.is_local || addr_equal(&own, &refusal.to);
    }
    refusal.to.port = (uint16_t)(port[0] << 8 | port[1]);
    counting->visit(counting->context, &refusal);
}

int os_table_read_refusals(struct policy_table *table, policy_refusal_visitor *visit, void *context,
                           struct err *err)
{
    struct counting counting = {visit, .context = context};
    int rc = ERR_NONE;

    if (table->rule_count == 0)
        return ERR_NONE;
    if (getifaddrs(&counting.interfaces) != 0)
        return err_errno(err, ERR_IO, errno, "list the addresses of this node");
    for (; counting.reason < POLICY_REASONS; counting.reason++)
        for (size_t i = 0; rc == ERR_NONE && i < POLICY_SENDERS; i++) {
            char set[32];

            counting.family = policy_senders[i].family;
            snprintf(set, sizeof set, "refused_%s%s", policy_reason_names[counting.reason],
                     policy_senders[i].suffix);
            rc = read_set(table, set, take_refusal, &counting, err);
        }
    freeifaddrs(counting.interfaces);
    return rc;
}
