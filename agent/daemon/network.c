/* Maintains this machine's network setup: its address, WiFi power save and ARP sysctls. */
#include <net/if.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/daemon/agent.h"
#include "agent/network/net/os_netlink.h"
#include "agent/network/net/os_sysctl.h"
#include "agent/network/net/os_wifi.h"
#include "agent/sys/os_file.h"

#define ADDRESSES_MAX 64 /* of the interface, searched for the node's own */

/* Returns the broadcast address of the subnet of @own; family 0 if it has none. */
static struct addr broadcast_address(const struct os_address *own)
{
    struct addr all = own->ip;

    for (unsigned bit = own->prefix; bit < 32; bit++)
        all.ip[bit / 8] |= (uint8_t)(0x80 >> bit % 8);
    return own->prefix < 31 ? all : (struct addr){0};
}

/* Finds the address to advertise: the configured one, the listen address, or the interface's. */
static void find_address(struct self *self, struct addr *address)
{
    const struct config *config = self->config;
    static const struct addr any4 = {.family = 4};
    struct addr listen = config->listen;
    struct os_netlink *netlink;
    struct os_address list[ADDRESSES_MAX];
    struct os_link link;
    struct ipv4 router;
    size_t count = 0;

    memset(address, 0, sizeof *address);
    self->broadcast = (struct addr){0};
    if (os_netlink_open(&netlink, NULL) == ERR_NONE) {
        if (os_link_get(netlink, config->interface, &link, NULL) == ERR_NONE) {
            (void)os_address_list(netlink, link.index, list, ADDRESSES_MAX, &count, NULL);
            if (os_gateway_get(netlink, link.index, &router, NULL) == ERR_NONE)
                self->router = ipv4_to_addr(router);
        }
        os_netlink_close(netlink);
    }
    for (size_t i = 0; i < count && address->family == 0; i++)
        if (!list[i].ours && list[i].prefix < 32) {
            *address = list[i].ip;
            address->port = config->listen.port;
            self->broadcast = broadcast_address(&list[i]);
            self->prefix = list[i].prefix;
        }
    listen.port = 0;
    if (config->advertise.family != 0)
        *address = config->advertise;
    else if (listen.family != 0 && !addr_equal(&listen, &any4))
        *address = config->listen;
}

void network_check_address(struct agent *agent)
{
    struct node_event event = {.type = NODE_ADDRESS};
    const struct addr router = agent->self.router, broadcast = agent->self.broadcast;
    char text[ADDR_TEXT];

    find_address(&agent->self, &event.address);
    if (!addr_equal(&router, &agent->self.router) ||
        !addr_equal(&broadcast, &agent->self.broadcast)) {
        proxy_refresh(&agent->proxy);
        enforcer_refresh(&agent->executor.enforcer);
    }
    if (event.address.family == 0 || addr_equal(&event.address, &agent->self.address))
        return;
    agent->self.address = event.address;
    if (agent->executor.instances != NULL)
        uv_instances_address(agent->executor.instances, &event.address);
    addr_format(&event.address, text);
    journal_report(&agent->journal, EFFECT_INFO, "node", "this node's address is %s now", text);
    queue_submit(&agent->queue, &event);
}

/* In power save the radio answers late and misses frames. Drivers re-enable it by themselves. */
static void disable_power_save(struct agent *agent)
{
    unsigned int index = if_nametoindex(agent->self.config->interface);
    bool on = false;

    if (index == 0 || os_wifi_power_save_get(index, &on, NULL) != ERR_NONE || !on)
        return;
    if (os_wifi_power_save_set(index, false, NULL) != ERR_NONE || agent->power_save_reported)
        return;
    agent->power_save_reported = true; /* report once, because some drivers keep re-enabling it */
    journal_report(&agent->journal, EFFECT_INFO, "node", "WiFi power saving on %s is switched off",
                   agent->self.config->interface);
}

/* With two interfaces in one subnet, only the one that has an address should answer ARP for it, and
 * replies may leave through the other. The kernel uses the greater of the interface's value and
 * that of "all". */
static void set_arp(struct agent *agent)
{
    static const struct {
        const char *name;
        int bad, good;
    } settings[] = {{"arp_ignore", 0, 1}, {"rp_filter", 1, 2}};
    const char *interface = agent->self.config->interface;

    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++) {
        int all = 0;
        int own = 0;
        if (os_sysctl_get("all", settings[i].name, &all, NULL) != ERR_NONE ||
            os_sysctl_get(interface, settings[i].name, &own, NULL) != ERR_NONE ||
            (all > own ? all : own) != settings[i].bad)
            continue;
        if (os_sysctl_set(interface, settings[i].name, settings[i].good, NULL) == ERR_NONE)
            journal_report(&agent->journal, EFFECT_INFO, "node", "net.ipv4.conf.%s.%s is set to %d",
                           interface, settings[i].name, settings[i].good);
    }
}

/* The interface may appear later, as a USB WiFi adapter does. Workloads run without it. */
static void check_interface(struct agent *agent)
{
    const char *wanted = agent->self.config->interface;
    struct if_nameindex *list;
    char names[64] = "";
    size_t used = 0;

    agent->interface_problem[0] = '\0';
    if (if_nametoindex(wanted) != 0)
        return;
    list = if_nameindex();
    for (size_t i = 0; list != NULL && list[i].if_index != 0; i++)
        if (used + strlen(list[i].if_name) + 2 < sizeof names)
            used += (size_t)snprintf(names + used, sizeof names - used, " %s", list[i].if_name);
    if (list != NULL)
        if_freenameindex(list);
    snprintf(agent->interface_problem, sizeof agent->interface_problem,
             "it has no network interface %.16s, and holds no virtual IP until then; it has%s",
             wanted, names);
}

/* agent-wifi (provisioning/others/wifi.sh) leaves one line when it has brought the link back. */
static void report_reconnection(struct agent *agent)
{
    char path[PATH_MAX], text[256];

    if (os_path_format(path, NULL, "%s/wifi-event", agent->self.config->run_dir) != ERR_NONE ||
        os_file_read_into(AT_FDCWD, path, 0, text, sizeof text) <= 0 || unlink(path) != 0)
        return;
    text[strcspn(text, "\n")] = '\0';
    journal_report(&agent->journal, EFFECT_WARNING, "node", "%s", text);
}

void network_open(struct agent *agent)
{
    find_address(&agent->self, &agent->self.address);
    network_check(agent);
}

void network_check(struct agent *agent)
{
    check_interface(agent);
    report_reconnection(agent);
    network_check_address(agent);
    uv_vip_poll_gateway(agent->executor.vip);
    if (agent->self.config->arp_settings == CONFIG_ARP_SET)
        set_arp(agent);
    if (!agent->self.config->power_save)
        disable_power_save(agent);
}
