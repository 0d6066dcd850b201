/* nft cannot do this, because the table would end with that program. */
#include "agent/network/net/os_guard.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <fcntl.h>

#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>

#include "agent/network/net/os_mnl.h"

#define BATCH_BYTES (1024 * (1 + OS_GUARD_RULES_MAX))

struct batch {
    _Alignas(struct nlmsghdr) char bytes[BATCH_BYTES];
    struct nlmsghdr *last;
    uint32_t messages;
    const char *table;
    uint8_t family;
};

struct source {
    enum { META, TRACKING, PAYLOAD } kind;
    uint32_t key, size;
    uint32_t offset; /* in the header that is the key of a PAYLOAD */
};

static const struct source sources[] = {
    [OS_GUARD_INPUT] = {META, NFT_META_IIF, .size = 4},
    [OS_GUARD_OUTPUT] = {META, NFT_META_OIF, .size = 4},
    [OS_GUARD_MARK] = {META, NFT_META_MARK, .size = 4},
    [OS_GUARD_GROUP] = {META, NFT_META_SKGID, .size = 4},
    [OS_GUARD_IS_REPLY] = {TRACKING, NFT_CT_DIRECTION, .size = 1},
    [OS_GUARD_DESTINATION] = {PAYLOAD, NFT_PAYLOAD_NETWORK_HEADER, .size = 4, .offset = 16},
    [OS_GUARD_PORT] = {PAYLOAD, NFT_PAYLOAD_TRANSPORT_HEADER, .size = 2, .offset = 2}};

struct expression {
    struct nlattr *element, *data;
};

static char *find_end(struct batch *batch)
{
    return batch->last != NULL ? mnl_nlmsg_get_payload_tail(batch->last) : batch->bytes;
}

static void add_frame(struct batch *batch, uint16_t type)
{
    batch->last = os_mnl_put_netfilter(find_end(batch), type, 0, AF_UNSPEC, NFNL_SUBSYS_NFTABLES);
    batch->last->nlmsg_seq = ++batch->messages;
}

static struct nlmsghdr *add_message(struct batch *batch, unsigned type, uint16_t table_attribute)
{
    batch->last =
        os_mnl_put_netfilter(find_end(batch), (uint16_t)(NFNL_SUBSYS_NFTABLES << 8 | type),
                             NLM_F_CREATE | NLM_F_ACK, batch->family, 0);
    batch->last->nlmsg_seq = ++batch->messages;
    mnl_attr_put_strz(batch->last, table_attribute, batch->table);
    return batch->last;
}

static struct expression begin_expression(struct nlmsghdr *rule, const char *name)
{
    struct expression expression = {.element = mnl_attr_nest_start(rule, NFTA_LIST_ELEM)};

    mnl_attr_put_strz(rule, NFTA_EXPR_NAME, name);
    expression.data = mnl_attr_nest_start(rule, NFTA_EXPR_DATA);
    return expression;
}

static void end_expression(struct nlmsghdr *rule, struct expression expression)
{
    mnl_attr_nest_end(rule, expression.data);
    mnl_attr_nest_end(rule, expression.element);
}

/* Only meta data is in the host's byte order. */
static void put_value(struct nlmsghdr *rule, uint16_t attribute, const struct source *source,
                      uint32_t value)
{
    struct nlattr *data = mnl_attr_nest_start(rule, attribute);
    uint32_t bytes = source->kind == META ? value : htonl(value << (32 - 8 * source->size));

    mnl_attr_put(rule, NFTA_DATA_VALUE, source->size, &bytes);
    mnl_attr_nest_end(rule, data);
}

static void put_load(struct nlmsghdr *rule, const struct source *source)
{
    struct expression expression;

    if (source->kind == META) {
        expression = begin_expression(rule, "meta");
        mnl_attr_put_u32(rule, NFTA_META_KEY, htonl(source->key));
        mnl_attr_put_u32(rule, NFTA_META_DREG, htonl(NFT_REG_1));
    } else if (source->kind == TRACKING) {
        expression = begin_expression(rule, "ct");
        mnl_attr_put_u32(rule, NFTA_CT_KEY, htonl(source->key));
        mnl_attr_put_u32(rule, NFTA_CT_DREG, htonl(NFT_REG_1));
    } else {
        expression = begin_expression(rule, "payload");
        mnl_attr_put_u32(rule, NFTA_PAYLOAD_BASE, htonl(source->key));
        mnl_attr_put_u32(rule, NFTA_PAYLOAD_OFFSET, htonl(source->offset));
        mnl_attr_put_u32(rule, NFTA_PAYLOAD_LEN, htonl(source->size));
        mnl_attr_put_u32(rule, NFTA_PAYLOAD_DREG, htonl(NFT_REG_1));
    }
    end_expression(rule, expression);
}

static void put_match(struct nlmsghdr *rule, const struct os_guard_match *match)
{
    const struct source *source = &sources[match->field];
    struct expression expression;

    put_load(rule, source);
    if (match->mask != 0) {
        expression = begin_expression(rule, "bitwise");
        mnl_attr_put_u32(rule, NFTA_BITWISE_SREG, htonl(NFT_REG_1));
        mnl_attr_put_u32(rule, NFTA_BITWISE_DREG, htonl(NFT_REG_1));
        mnl_attr_put_u32(rule, NFTA_BITWISE_LEN, htonl(source->size));
        put_value(rule, NFTA_BITWISE_MASK, source, match->mask);
        put_value(rule, NFTA_BITWISE_XOR, source, 0);
        end_expression(rule, expression);
    }
    expression = begin_expression(rule, "cmp");
    mnl_attr_put_u32(rule, NFTA_CMP_SREG, htonl(NFT_REG_1));
    mnl_attr_put_u32(rule, NFTA_CMP_OP, htonl(match->differs ? NFT_CMP_NEQ : NFT_CMP_EQ));
    put_value(rule, NFTA_CMP_DATA, source, match->value);
    end_expression(rule, expression);
}

static void put_verdict(struct nlmsghdr *rule, uint32_t code)
{
    struct expression expression = begin_expression(rule, "immediate");
    struct nlattr *data, *verdict;

    mnl_attr_put_u32(rule, NFTA_IMMEDIATE_DREG, htonl(NFT_REG_VERDICT));
    data = mnl_attr_nest_start(rule, NFTA_IMMEDIATE_DATA);
    verdict = mnl_attr_nest_start(rule, NFTA_DATA_VERDICT);
    mnl_attr_put_u32(rule, NFTA_VERDICT_CODE, htonl(code));
    mnl_attr_nest_end(rule, verdict);
    mnl_attr_nest_end(rule, data);
    end_expression(rule, expression);
}

static const char *name_chain(enum nf_inet_hooks hook)
{
    return hook == NF_INET_PRE_ROUTING ? "from" : "to";
}

static void add_chain(struct batch *batch, enum nf_inet_hooks hook)
{
    struct nlmsghdr *message = add_message(batch, NFT_MSG_NEWCHAIN, NFTA_CHAIN_TABLE);
    struct nlattr *nest;

    mnl_attr_put_strz(message, NFTA_CHAIN_NAME, name_chain(hook));
    mnl_attr_put_strz(message, NFTA_CHAIN_TYPE, "filter");
    nest = mnl_attr_nest_start(message, NFTA_CHAIN_HOOK);
    mnl_attr_put_u32(message, NFTA_HOOK_HOOKNUM, htonl(hook));
    mnl_attr_put_u32(message, NFTA_HOOK_PRIORITY, htonl((uint32_t)OS_GUARD_PRIORITY));
    mnl_attr_nest_end(message, nest);
}

static void add_rule(struct batch *batch, const struct os_guard_rule *rule)
{
    struct nlmsghdr *message = add_message(batch, NFT_MSG_NEWRULE, NFTA_RULE_TABLE);
    struct nlattr *nest;

    message->nlmsg_flags |= NLM_F_APPEND;
    mnl_attr_put_strz(message, NFTA_RULE_CHAIN, name_chain(rule->hook));
    nest = mnl_attr_nest_start(message, NFTA_RULE_EXPRESSIONS);
    for (size_t i = 0; i < OS_GUARD_MATCHES_MAX && rule->matches[i].field != 0; i++)
        put_match(message, &rule->matches[i]);
    put_verdict(message, rule->verdict);
    mnl_attr_nest_end(message, nest);
}

int os_guard_open(const char *name, uint8_t family, const struct os_guard_rule *rules, size_t count,
                  int *socket, struct err *err)
{
    struct batch batch = {.table = name, .family = family};
    struct os_mnl netlink;
    int errnum, rc;

    assert(count <= OS_GUARD_RULES_MAX);
    rc = os_mnl_open(&netlink, NETLINK_NETFILTER, err);
    if (rc != ERR_NONE)
        return rc;
    add_frame(&batch, NFNL_MSG_BATCH_BEGIN);
    mnl_attr_put_u32(add_message(&batch, NFT_MSG_NEWTABLE, NFTA_TABLE_NAME), NFTA_TABLE_FLAGS,
                     htonl(NFT_TABLE_F_OWNER));
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || rules[i].hook != rules[i - 1].hook)
            add_chain(&batch, rules[i].hook);
        add_rule(&batch, &rules[i]);
    }
    add_frame(&batch, NFNL_MSG_BATCH_END);
    errnum = os_mnl_transact(&netlink, batch.bytes, (size_t)(find_end(&batch) - batch.bytes),
                             batch.messages, batch.messages - 2);
    *socket = errnum == 0 ? fcntl(mnl_socket_get_fd(netlink.socket), F_DUPFD_CLOEXEC, 0) : -1;
    if (errnum == 0 && *socket < 0)
        errnum = errno;
    os_mnl_close(&netlink);
    return errnum == 0 ? ERR_NONE
                       : err_errno(err, os_mnl_code(errnum), errnum, "add a table to nftables");
}
