/* Finds unused addresses without privileges: a datagram makes the kernel ask for an address by
 * ARP, which even a host with a firewall answers, and its table then shows the result. */
#include <errno.h>
#include <net/if_arp.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "tools/agentctl/apps/change/apps.h"

#define DISCARD_PORT 9
#define ANSWER_MS 2500 /* the kernel asks three times, a second apart */
#define TABLE_MAX ((size_t)1 << 20)

static struct sockaddr_in make_address(const struct addr *address, uint16_t port)
{
    struct sockaddr_in made = {.sin_family = AF_INET, .sin_port = htons(port)};

    memcpy(&made.sin_addr, address->ip, sizeof made.sin_addr);
    return made;
}

/* Whether the kernel has asked for @address and got no answer. */
static bool is_unanswered(const char *table, const struct addr *address)
{
    char ip[ADDR_TEXT], start[ADDR_TEXT + 2];
    bool asked = false;

    addr_format_ip(address, ip);
    snprintf(start, sizeof start, "\n%s ", ip);
    for (const char *at = table; (at = strstr(at, start)) != NULL;) {
        char *flags;

        (void)strtoul(at + strlen(start), &flags, 16); /* the type of hardware */
        if ((strtoul(flags, NULL, 16) & ATF_COM) != 0)
            return false;
        asked = true;
        at = flags;
    }
    return asked;
}

int apps_probe_addresses(const struct addr *own, const struct addr *candidates, size_t count,
                         bool *is_free, struct err *err)
{
    struct sockaddr_in from = make_address(own, 0);
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0), rc = ERR_NONE;
    struct text table = {0};
    size_t i;

    if (fd < 0 || bind(fd, (const struct sockaddr *)&from, sizeof from) != 0)
        rc = err_errno(err, ERR_IO, errno, "ask the network from this Pi's address");
    for (i = 0; i < count && rc == ERR_NONE; i++) {
        struct sockaddr_in to = make_address(&candidates[i], DISCARD_PORT);

        (void)sendto(fd, "", 0, MSG_DONTROUTE, (const struct sockaddr *)&to, sizeof to);
    }
    if (rc == ERR_NONE) {
        (void)poll(NULL, 0, ANSWER_MS);
        rc = os_file_read(AT_FDCWD, "/proc/net/arp", 0, TABLE_MAX, &table, err);
    }
    if (fd >= 0)
        close(fd);
    if (rc != ERR_NONE)
        return rc;
    for (i = 0; i < count; i++)
        is_free[i] = is_unanswered(table.data, &candidates[i]);
    text_free(&table);
    return ERR_NONE;
}
