#include "agent/network/net/os_sets.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <string.h>
#include <sys/socket.h>

#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>

#define NFT_TYPE(message) (NFNL_SUBSYS_NFTABLES << 8 | (message))
#define STEP_BYTES 256 /* for a message's headers and names, or for one element */
#define MESSAGE_MAX                                                                                \
    16384                 /* an attribute's length has 16 bits, and an error repeats the message   \
                           */
#define SEND_BUFFER 65536 /* a batch up to this size fits a socket's default buffer */

/* ---- changes ---- */

/* Makes room for one step, and returns the last message. NULL: there is no memory. */
static struct nlmsghdr *make_room(struct os_sets_batch *batch)
{
    if (!text_reserve(&batch->bytes, STEP_BYTES))
        return NULL;
    memset(batch->bytes.data + batch->bytes.size, 0, STEP_BYTES);
    return (struct nlmsghdr *)(void *)(batch->bytes.data + batch->message_at);
}

static void end_step(struct os_sets_batch *batch, const struct nlmsghdr *message)
{
    batch->bytes.size = batch->message_at + message->nlmsg_len;
}

static struct nlmsghdr *add_header(struct os_sets_batch *batch, uint16_t type, uint16_t flags)
{
    bool frames = type == NFNL_MSG_BATCH_BEGIN || type == NFNL_MSG_BATCH_END;
    struct nlmsghdr *message;

    batch->set = NULL;
    batch->message_at = batch->bytes.size;
    message = make_room(batch);
    if (message == NULL)
        return NULL;
    os_mnl_put_netfilter(message, type, flags, frames ? AF_UNSPEC : NFPROTO_INET,
                         frames ? NFNL_SUBSYS_NFTABLES : 0);
    message->nlmsg_seq = batch->netlink->seq + ++batch->messages;
    end_step(batch, message);
    return message;
}

/* Without a @set, the message is about the table. */
static struct nlmsghdr *add_message(struct os_sets_batch *batch, uint16_t type, uint16_t flags,
                                    const char *set)
{
    struct nlmsghdr *message;

    static_assert((int)NFTA_TABLE_NAME == (int)NFTA_SET_ELEM_LIST_TABLE, "both name the table");
    if (batch->messages == 0)
        add_header(batch, NFNL_MSG_BATCH_BEGIN, 0);
    message = add_header(batch, type, NLM_F_ACK | flags);
    if (message == NULL)
        return NULL;
    mnl_attr_put_strz(message, NFTA_TABLE_NAME, batch->table);
    if (set != NULL)
        mnl_attr_put_strz(message, NFTA_SET_ELEM_LIST_SET, set);
    end_step(batch, message);
    return message;
}

static void begin_list(struct os_sets_batch *batch, const char *set, bool adds)
{
    struct nlmsghdr *message =
        adds ? add_message(batch, NFT_TYPE(NFT_MSG_NEWSETELEM), NLM_F_CREATE, set)
             : add_message(batch, NFT_TYPE(NFT_MSG_DELSETELEM), 0, set);

    if (message == NULL)
        return;
    batch->set = set;
    batch->adds = adds;
    batch->list_at = batch->bytes.size;
    mnl_attr_nest_start(message, NFTA_SET_ELEM_LIST_ELEMENTS);
    end_step(batch, message);
}

static void put_data(struct nlmsghdr *message, uint16_t type, const void *bytes, size_t size)
{
    struct nlattr *data = mnl_attr_nest_start(message, type);

    assert(size <= OS_SETS_KEY_MAX);
    mnl_attr_put(message, NFTA_DATA_VALUE, size, bytes);
    mnl_attr_nest_end(message, data);
}

/* @value may be NULL. */
static void put_element(struct os_sets_batch *batch, const char *set, bool adds, const void *key,
                        size_t size, const void *value, size_t value_size)
{
    bool is_full = batch->bytes.size - batch->message_at > MESSAGE_MAX;
    struct nlattr *element;
    struct nlmsghdr *message;

    if (is_full || !text_equals(batch->set, set) || batch->adds != adds)
        begin_list(batch, set, adds);
    message = make_room(batch);
    if (message == NULL)
        return;
    element = mnl_attr_nest_start(message, NFTA_LIST_ELEM);
    put_data(message, NFTA_SET_ELEM_KEY, key, size);
    if (value != NULL)
        put_data(message, NFTA_SET_ELEM_DATA, value, value_size);
    mnl_attr_nest_end(message, element);
    mnl_attr_nest_end(message, (struct nlattr *)(void *)(batch->bytes.data + batch->list_at));
    end_step(batch, message);
}

void os_sets_change(struct os_sets_batch *batch, const char *set, bool adds, const void *key,
                    size_t size)
{
    put_element(batch, set, adds, key, size, NULL, 0);
}

void os_sets_add_to_map(struct os_sets_batch *batch, const char *map, const void *key, size_t size,
                        const void *value, size_t value_size)
{
    put_element(batch, map, true, key, size, value, value_size);
}

/* Without a list of elements, all are deleted. */
void os_sets_flush(struct os_sets_batch *batch, const char *set)
{
    add_message(batch, NFT_TYPE(NFT_MSG_DELSETELEM), 0, set);
}

void os_sets_delete_table(struct os_sets_batch *batch)
{
    add_message(batch, NFT_TYPE(NFT_MSG_DELTABLE), 0, NULL);
}

int os_sets_commit(struct os_sets_batch *batch, struct err *err)
{
    int errnum = ENOMEM, size;

    if (batch->messages == 0 && !batch->bytes.failed)
        return ERR_NONE;
    add_header(batch, NFNL_MSG_BATCH_END, 0);
    size = (int)batch->bytes.size;
    if (size > SEND_BUFFER) /* if this fails, so does the sending */
        (void)setsockopt(mnl_socket_get_fd(batch->netlink->socket), SOL_SOCKET, SO_SNDBUFFORCE,
                         &size, sizeof size);
    if (!batch->bytes.failed)
        errnum = os_mnl_transact(batch->netlink, batch->bytes.data, batch->bytes.size,
                                 batch->messages, batch->messages - 2);
    text_free(&batch->bytes);
    return errnum == 0 ? ERR_NONE : err_errno(err, os_mnl_code(errnum), errnum, "update nftables");
}

/* ---- reading ---- */

struct reading {
    os_sets_visitor *visit;
    void *context;
};

/* The first attribute of @type from @first to @end, or NULL. */
static const struct nlattr *find_from(const struct nlattr *first, const void *end, uint16_t type)
{
    for (; mnl_attr_ok(first, (int)((const char *)end - (const char *)first));
         first = mnl_attr_next(first))
        if (mnl_attr_get_type(first) == type)
            return first;
    return NULL;
}

/* @nest may be NULL. */
static const struct nlattr *find_in(const struct nlattr *nest, uint16_t type)
{
    return nest != NULL ? find_from(mnl_attr_get_payload(nest), mnl_attr_next(nest), type) : NULL;
}

static uint64_t read_number(const struct nlattr *number)
{
    bool is_valid = number != NULL && mnl_attr_get_payload_len(number) == sizeof(uint64_t);

    return is_valid ? be64toh(mnl_attr_get_u64(number)) : 0;
}

static int read_elements(const struct nlmsghdr *message, void *context)
{
    const struct reading *reading = context;
    const struct nlattr *list =
        find_from(mnl_nlmsg_get_payload_offset(message, sizeof(struct nfgenmsg)),
                  mnl_nlmsg_get_payload_tail(message), NFTA_SET_ELEM_LIST_ELEMENTS);

    for (const struct nlattr *item = find_in(list, NFTA_LIST_ELEM); item != NULL;
         item = find_from(mnl_attr_next(item), mnl_attr_next(list), NFTA_LIST_ELEM)) {
        const struct nlattr *key = find_in(find_in(item, NFTA_SET_ELEM_KEY), NFTA_DATA_VALUE);
        const struct nlattr *value = find_in(find_in(item, NFTA_SET_ELEM_DATA), NFTA_DATA_VALUE);
        const struct nlattr *counter = find_in(find_in(item, NFTA_SET_ELEM_EXPR), NFTA_EXPR_DATA);
        struct os_sets_element element = {
            .packets = read_number(find_in(counter, NFTA_COUNTER_PACKETS)),
            .left_ms = read_number(find_in(item, NFTA_SET_ELEM_EXPIRATION))};

        if (key == NULL || mnl_attr_get_payload_len(key) > sizeof element.key)
            continue;
        memcpy(element.key, mnl_attr_get_payload(key), mnl_attr_get_payload_len(key));
        if (value != NULL && mnl_attr_get_payload_len(value) <= sizeof element.value)
            memcpy(element.value, mnl_attr_get_payload(value), mnl_attr_get_payload_len(value));
        reading->visit(reading->context, &element);
    }
    return MNL_CB_OK;
}

int os_sets_read(struct os_mnl *netlink, const char *table, const char *set, os_sets_visitor *visit,
                 void *context, struct err *err)
{
    _Alignas(struct nlmsghdr) char bytes[STEP_BYTES] = {0};
    struct nlmsghdr *request =
        os_mnl_put_netfilter(bytes, NFT_TYPE(NFT_MSG_GETSETELEM), NLM_F_DUMP, NFPROTO_INET, 0);
    int errnum;

    mnl_attr_put_strz(request, NFTA_SET_ELEM_LIST_TABLE, table);
    mnl_attr_put_strz(request, NFTA_SET_ELEM_LIST_SET, set);
    errnum = os_mnl_query(netlink, request, read_elements, &(struct reading){visit, context});
    return errnum == 0 ? ERR_NONE : err_errno(err, os_mnl_code(errnum), errnum, "read nftables");
}

static int count_rule(const struct nlmsghdr *message, void *count)
{
    (void)message;
    ++*(int *)count;
    return MNL_CB_OK;
}

int os_sets_count_rules(struct os_mnl *netlink, const char *table)
{
    _Alignas(struct nlmsghdr) char bytes[STEP_BYTES] = {0};
    struct nlmsghdr *request =
        os_mnl_put_netfilter(bytes, NFT_TYPE(NFT_MSG_GETRULE), NLM_F_DUMP, NFPROTO_UNSPEC, 0);
    int count = 0;

    mnl_attr_put_strz(request, NFTA_RULE_TABLE, table);
    return os_mnl_query(netlink, request, count_rule, &count) == 0 ? count : -1;
}
