#include "agent/network/net/os_transit.h"

#include <errno.h>
#include <stdbool.h>
#include <sys/socket.h>

#include <linux/fib_rules.h>
#include <linux/rtnetlink.h>

#include "agent/network/net/os_mnl.h"
#include "agent/network/net/os_sysctl.h"
#include "agent/network/net/transit.h"

/* Just before the main table. wg-quick and others put their rules before the first one. */
#define PRIORITY 32700

/* "iif INTERFACE fwmark 0/MARK blackhole". systemd-networkd removes any rule of another protocol
 * than the kernel's. */
static int change_rule(const char *interface, bool adds, struct err *err)
{
    _Alignas(struct nlmsghdr) char bytes[512] = {0};
    struct nlmsghdr *request = mnl_nlmsg_put_header(bytes);
    struct fib_rule_hdr *rule = mnl_nlmsg_put_extra_header(request, sizeof *rule);
    struct os_mnl netlink;
    int errnum, rc = os_mnl_open(&netlink, NETLINK_ROUTE, err);

    if (rc != ERR_NONE)
        return rc;
    request->nlmsg_type = adds ? RTM_NEWRULE : RTM_DELRULE;
    request->nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK | (adds ? NLM_F_CREATE | NLM_F_EXCL : 0);
    *rule = (struct fib_rule_hdr){.family = AF_INET, .action = FR_ACT_BLACKHOLE};
    mnl_attr_put_u32(request, FRA_PRIORITY, PRIORITY);
    mnl_attr_put_u32(request, FRA_FWMASK, TRANSIT_MARK);
    mnl_attr_put_u8(request, FRA_PROTOCOL, RTPROT_KERNEL);
    errnum = mnl_attr_put_strz_check(request, sizeof bytes, FRA_IIFNAME, interface)
                 ? os_mnl_request(&netlink, request)
                 : ENAMETOOLONG;
    os_mnl_close(&netlink);
    if (errnum == 0 || errnum == (adds ? EEXIST : ENOENT))
        return ERR_NONE;
    return err_errno(err, os_mnl_code(errnum), errnum, "change the routing rule for %s", interface);
}

static bool is_on(const char *interface, const char *name)
{
    int value = 0;

    return os_sysctl_get(interface, name, &value, NULL) == ERR_NONE && value != 0;
}

int os_transit_open(const char *interface, struct err *err)
{
    int rc;

    if (is_on("all", "forwarding"))
        return change_rule(interface, false, err);
    rc = change_rule(interface, true, err);
    /* rp_filter looks the way back up too, which the rule would close without the packet's mark. */
    if (rc == ERR_NONE && !is_on(interface, "src_valid_mark"))
        rc = os_sysctl_set(interface, "src_valid_mark", 1, err);
    if (rc == ERR_NONE && !is_on(interface, "forwarding"))
        rc = os_sysctl_set(interface, "forwarding", 1, err);
    return rc;
}

int os_transit_close(const char *interface, struct err *err)
{
    int rc = is_on("all", "forwarding") ? ERR_NONE : os_sysctl_set(interface, "forwarding", 0, err);

    return rc == ERR_NONE || rc == ERR_NOTFOUND ? change_rule(interface, false, err) : rc;
}
