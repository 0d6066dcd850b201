/* What can be wrong with a machine's network. */
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/network/net/os_netlink.h"
#include "agent/network/net/os_wifi.h"
#include "agent/sys/os_child.h"
#include "tools/agentctl/status/doctor/os_doctor_inside.h"

#define NFT_TIMEOUT_MS 5000
#define ADDRESSES_MAX 256

static int look_up(const struct doctor_where *where, struct os_link *link,
                   struct os_address *addresses, size_t *count, struct err *err)
{
    struct os_netlink *netlink;
    int rc = os_netlink_open(&netlink, err);

    *count = 0;
    if (rc != ERR_NONE)
        return rc;
    rc = os_link_get(netlink, where->interface, link, err);
    if (rc == ERR_NONE && addresses != NULL)
        rc = os_address_list(netlink, link->index, addresses, ADDRESSES_MAX, count, err);
    os_netlink_close(netlink);
    return rc;
}

void doctor_interface(const struct doctor_where *where, struct doctor_finding *f)
{
    struct os_address addresses[ADDRESSES_MAX];
    struct os_link link = {.index = 0};
    size_t count;
    size_t own = 0;
    struct err err;

    if (look_up(where, &link, addresses, &count, &err) != ERR_NONE) {
        doctor_seen(f, "%s", err.text);
        doctor_wrong(f, DOCTOR_BAD, "The cluster's interface cannot be used");
        doctor_fix(f, "set interface: in /etc/covey/agent.yaml to one of those that ip link shows");
        return;
    }
    for (size_t i = 0; i < count; i++)
        own += !addresses[i].ours;
    doctor_seen(f, "%s is %s, %s, with %zu address%s of its own", link.name,
                link.up ? "up" : "down", link.carrier ? "connected" : "not connected", own,
                own == 1 ? "" : "es");
    if (!link.up || !link.carrier)
        doctor_wrong(f, DOCTOR_BAD, "This machine is cut off from the cluster");
    else if (own == 0)
        doctor_wrong(f, DOCTOR_BAD, "The interface has no IPv4 address");
    else
        return;
    doctor_fix(f, "see ip address show %s and, for WiFi, iw dev %s link", link.name, link.name);
}

void doctor_power_save(const struct doctor_where *where, struct doctor_finding *f)
{
    unsigned int index = if_nametoindex(where->interface);
    struct err err;
    bool on;

    if (index == 0 || os_wifi_power_save_get(index, &on, &err) != ERR_NONE) {
        doctor_skip(f, "%.32s is not a WiFi interface, or its driver does not report power save",
                    where->interface);
        return;
    }
    doctor_seen(f, "%.32s: power save is %s", where->interface, on ? "on" : "off");
    if (!on)
        return;
    doctor_wrong(f, DOCTOR_WARNING,
                 "With power save, WiFi answers after 0.1 to 1.3 s, which delays the failover of "
                 "virtual IPs");
    doctor_fix(f,
               "iw dev %.32s set power_save off; agentd does so unless its configuration says "
               "power_save: true",
               where->interface);
}

void doctor_firmware_arp(const struct doctor_where *where, struct doctor_finding *f)
{
    struct os_link link = {.index = 0};
    size_t count;

    if (!os_wifi_answers_arp(where->sys, where->interface)) {
        doctor_skip(f, "%.32s has no firmware that answers ARP by itself", where->interface);
        return;
    }
    if (look_up(where, &link, NULL, &count, NULL) != ERR_NONE) {
        doctor_skip(f, "there is no %.32s", where->interface);
        return;
    }
    doctor_seen(f, "%s (brcmfmac): the promiscuous flag is %s", link.name,
                link.promiscuous ? "set" : "not set");
    if (link.promiscuous)
        return;
    doctor_wrong(f, DOCTOR_BAD,
                 "The WiFi firmware answers ARP for at most eight addresses, and keeps answering "
                 "after a lease has expired");
    doctor_fix(f, "ip link set %s promisc on; agentd does so with promiscuous: auto", link.name);
}

/* A setting of the interface; the kernel takes the greater of it and that of "all". -1: unknown. */
static int setting(const struct doctor_where *where, const char *name)
{
    const char *of[] = {"all", where->interface};
    int greatest = -1;

    for (size_t i = 0; i < 2; i++) {
        char path[128];
        char text[16];
        snprintf(path, sizeof path, "sys/net/ipv4/conf/%.32s/%s", of[i], name);
        if (doctor_read(where->proc, path, text, sizeof text) && atoi(text) > greatest)
            greatest = atoi(text);
    }
    return greatest;
}

static uint32_t word(const struct sockaddr *address)
{
    struct sockaddr_in in;

    memcpy(&in, address, sizeof in);
    return in.sin_addr.s_addr;
}

static bool is_ipv4(const struct ifaddrs *a)
{
    return a->ifa_addr != NULL && a->ifa_netmask != NULL && a->ifa_addr->sa_family == AF_INET &&
           (a->ifa_flags & IFF_LOOPBACK) == 0 && (a->ifa_flags & IFF_UP) != 0;
}

/* Another interface that is up with an address in a network of ours; "" for none. */
static void find_twin(const struct doctor_where *where, char name[IF_NAMESIZE])
{
    struct ifaddrs *list;

    name[0] = '\0';
    if (getifaddrs(&list) != 0)
        return;
    for (const struct ifaddrs *a = list; a != NULL; a = a->ifa_next)
        for (const struct ifaddrs *b = list; b != NULL && is_ipv4(a); b = b->ifa_next)
            if (is_ipv4(b) && strcmp(a->ifa_name, where->interface) == 0 &&
                strcmp(b->ifa_name, where->interface) != 0 &&
                ((word(a->ifa_addr) ^ word(b->ifa_addr)) & word(a->ifa_netmask)) == 0)
                snprintf(name, IF_NAMESIZE, "%s", b->ifa_name);
    freeifaddrs(list);
}

void doctor_arp_ignore(const struct doctor_where *where, struct doctor_finding *f)
{
    int value = setting(where, "arp_ignore");
    char twin[IF_NAMESIZE];

    find_twin(where, twin);
    if (value < 0) {
        doctor_skip(f, "the kernel does not report it");
        return;
    }
    /* The rules of the fence answer for virtual addresses on one interface alone. */
    doctor_seen(f, "arp_ignore is %d; %s%s", value, twin[0] != '\0' ? twin : "no other interface",
                twin[0] != '\0' ? " is in the same network, and does not answer for virtual IPs"
                                : " is in the same network");
}

void doctor_rp_filter(const struct doctor_where *where, struct doctor_finding *f)
{
    int value = setting(where, "rp_filter");
    char twin[IF_NAMESIZE];

    find_twin(where, twin);
    if (value < 0) {
        doctor_skip(f, "the kernel does not report it");
        return;
    }
    doctor_seen(f, "rp_filter is %d; %s", value,
                twin[0] != '\0' ? "another interface is in the same network"
                                : "no other interface is in the same network");
    if (value != 1 || twin[0] == '\0')
        return;
    doctor_wrong(f, DOCTOR_BAD,
                 "Packets that arrive on %.32s and would be answered through %s are dropped",
                 where->interface, twin);
    doctor_fix(f, "sysctl -w net.ipv4.conf.%.32s.rp_filter=2, or arp_settings: set in agent.yaml",
               where->interface);
}

/* Both tables, with both sets. */
void doctor_fence(const struct doctor_where *where, struct doctor_finding *f)
{
    static const char *const families[] = {"inet", "arp"};

    (void)where;
    if (geteuid() != 0) {
        doctor_skip(f, "only root can read the rules: sudo agentctl doctor");
        return;
    }
    for (size_t i = 0; i < 2; i++) {
        const char *const argv[] = {"nft", "list", "table", families[i], "covey", NULL};
        struct err err;
        int rc = child_call(argv, "", NFT_TIMEOUT_MS, &err);
        if (rc == ERR_NONE)
            continue;
        doctor_seen(f, "nft list table %s covey: %s", families[i], err.text);
        doctor_wrong(f, DOCTOR_BAD,
                     rc == ERR_NOTFOUND ? "nft is not installed: no virtual IP can be held safely"
                                        : "The nftables rules (fence) are missing: if agentd "
                                          "crashes, its virtual IPs stay up for seconds");
        doctor_fix(f, rc == ERR_NOTFOUND ? "apt-get install nftables"
                                         : "check that agentd is running and that nothing runs nft "
                                           "flush ruleset. Then: systemctl restart agentd");
        return;
    }
    doctor_seen(f, "the tables inet covey and arp covey are there");
}

/* HAProxy, and the kernel's part: the rule is tried, not put in force. */
void doctor_proxy(const struct doctor_where *where, struct doctor_finding *f)
{
    static const char rule[] = "table inet covey_doctor {\n"
                               "  chain c { type filter hook prerouting priority -150; fib daddr "
                               "type local meta l4proto tcp "
                               "tproxy ip to 127.0.0.1:1 accept\n  }\n}\n";
    const char *const haproxy[] = {"haproxy", "-v", NULL};
    const char *const nft[] = {"nft", "-c", "-f", "-", NULL};
    struct err err;
    int rc = child_call(haproxy, "", NFT_TIMEOUT_MS, &err);

    (void)where;
    if (rc != ERR_NONE) {
        doctor_seen(f, "haproxy -v: %s", err.text);
        doctor_wrong(f, DOCTOR_WARNING, "Virtual IPs route only to workloads on this machine");
        doctor_fix(f, "apt install haproxy");
        return;
    }
    if (geteuid() != 0) {
        doctor_skip(f, "HAProxy is installed; only root can test the rules: sudo agentctl doctor");
        return;
    }
    rc = child_call(nft, rule, NFT_TIMEOUT_MS, &err);
    if (rc == ERR_NONE) {
        doctor_seen(f, "HAProxy is installed, and the kernel can redirect packets to it");
        return;
    }
    doctor_seen(f, "nft -c: %s", err.text);
    doctor_wrong(f, DOCTOR_WARNING, "Traffic cannot be redirected to the reverse proxy");
    doctor_fix(f, rc == ERR_NOTFOUND
                      ? "apt install nftables"
                      : "modprobe nft_tproxy nft_fib_inet shows which module is missing; the "
                        "kernels of Debian and Raspberry Pi OS have both");
}
