/* nft cannot do this, because the table would end with that program. */
#include "agent/network/net/os_guard.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>

#include "agent/network/net/os_mnl.h"

#define BATCH_BYTES 2048

struct batch {
    _Alignas(struct nlmsghdr) char bytes[BATCH_BYTES];
    struct nlmsghdr *last;
    uint32_t messages;
    char table[32];
    uint32_t interface, mark;
};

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
                             NLM_F_CREATE | NLM_F_ACK, NFPROTO_INET, 0);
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

static void put_value(struct nlmsghdr *rule, uint16_t attribute, uint32_t value)
{
    struct nlattr *data = mnl_attr_nest_start(rule, attribute);

    mnl_attr_put_u32(rule, NFTA_DATA_VALUE, value);
    mnl_attr_nest_end(rule, data);
}

/* meta KEY & MASK == VALUE */
static void put_match(struct nlmsghdr *rule, enum nft_meta_keys key, uint32_t mask, uint32_t value)
{
    struct expression expression = begin_expression(rule, "meta");

    mnl_attr_put_u32(rule, NFTA_META_KEY, htonl(key));
    mnl_attr_put_u32(rule, NFTA_META_DREG, htonl(NFT_REG_1));
    end_expression(rule, expression);
    if (mask != UINT32_MAX) {
        expression = begin_expression(rule, "bitwise");
        mnl_attr_put_u32(rule, NFTA_BITWISE_SREG, htonl(NFT_REG_1));
        mnl_attr_put_u32(rule, NFTA_BITWISE_DREG, htonl(NFT_REG_1));
        mnl_attr_put_u32(rule, NFTA_BITWISE_LEN, htonl(sizeof mask));
        put_value(rule, NFTA_BITWISE_MASK, mask);
        put_value(rule, NFTA_BITWISE_XOR, 0);
        end_expression(rule, expression);
    }
    expression = begin_expression(rule, "cmp");
    mnl_attr_put_u32(rule, NFTA_CMP_SREG, htonl(NFT_REG_1));
    mnl_attr_put_u32(rule, NFTA_CMP_OP, htonl(NFT_CMP_EQ));
    put_value(rule, NFTA_CMP_DATA, value);
    end_expression(rule, expression);
}

static void put_drop(struct nlmsghdr *rule)
{
    struct expression expression = begin_expression(rule, "immediate");
    struct nlattr *data, *verdict;

    mnl_attr_put_u32(rule, NFTA_IMMEDIATE_DREG, htonl(NFT_REG_VERDICT));
    data = mnl_attr_nest_start(rule, NFTA_IMMEDIATE_DATA);
    verdict = mnl_attr_nest_start(rule, NFTA_DATA_VERDICT);
    mnl_attr_put_u32(rule, NFTA_VERDICT_CODE, htonl(NF_DROP));
    mnl_attr_nest_end(rule, verdict);
    mnl_attr_nest_end(rule, data);
    end_expression(rule, expression);
}

static void add_chain(struct batch *batch, const char *name, enum nf_inet_hooks hook,
                      enum nft_meta_keys interface_key)
{
    struct nlmsghdr *message = add_message(batch, NFT_MSG_NEWCHAIN, NFTA_CHAIN_TABLE);
    struct nlattr *nest;

    mnl_attr_put_strz(message, NFTA_CHAIN_NAME, name);
    mnl_attr_put_strz(message, NFTA_CHAIN_TYPE, "filter");
    nest = mnl_attr_nest_start(message, NFTA_CHAIN_HOOK);
    mnl_attr_put_u32(message, NFTA_HOOK_HOOKNUM, htonl(hook));
    mnl_attr_put_u32(message, NFTA_HOOK_PRIORITY, htonl((uint32_t)OS_GUARD_PRIORITY));
    mnl_attr_nest_end(message, nest);

    message = add_message(batch, NFT_MSG_NEWRULE, NFTA_RULE_TABLE);
    mnl_attr_put_strz(message, NFTA_RULE_CHAIN, name);
    nest = mnl_attr_nest_start(message, NFTA_RULE_EXPRESSIONS);
    put_match(message, interface_key, UINT32_MAX, batch->interface);
    put_match(message, NFT_META_MARK, batch->mark, 0);
    put_drop(message);
    mnl_attr_nest_end(message, nest);
}

int os_guard_open(unsigned interface, uint32_t mark, int *socket, struct err *err)
{
    struct batch batch = {.interface = interface, .mark = mark};
    struct os_mnl netlink;
    int errnum, rc;

    if (interface == 0)
        return err_set(err, ERR_NOTFOUND, "the interface to guard is missing");
    rc = os_mnl_open(&netlink, NETLINK_NETFILTER, err);
    if (rc != ERR_NONE)
        return rc;
    snprintf(batch.table, sizeof batch.table, "covey_guard_%u", interface);
    add_frame(&batch, NFNL_MSG_BATCH_BEGIN);
    mnl_attr_put_u32(add_message(&batch, NFT_MSG_NEWTABLE, NFTA_TABLE_NAME), NFTA_TABLE_FLAGS,
                     htonl(NFT_TABLE_F_OWNER));
    add_chain(&batch, "from", NF_INET_PRE_ROUTING, NFT_META_IIF);
    add_chain(&batch, "to", NF_INET_POST_ROUTING, NFT_META_OIF);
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
