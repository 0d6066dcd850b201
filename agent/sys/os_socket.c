#include "agent/sys/os_socket.h"

#include <string.h>

socklen_t os_sockaddr_set(union os_sockaddr *out, const struct addr *address, uint16_t port)
{
    memset(out, 0, sizeof *out);
    if (address->family == 6) {
        out->in6.sin6_family = AF_INET6;
        out->in6.sin6_port = htons(port);
        memcpy(&out->in6.sin6_addr, address->ip, 16);
        return sizeof out->in6;
    }
    out->in4.sin_family = AF_INET;
    out->in4.sin_port = htons(port);
    if (address->family == 4)
        memcpy(&out->in4.sin_addr, address->ip, 4);
    return sizeof out->in4;
}

struct addr os_sockaddr_get(const struct sockaddr *from)
{
    struct addr address = {0};
    union os_sockaddr copy;

    if (from != NULL && from->sa_family == AF_INET) {
        memcpy(&copy, from, sizeof copy.in4);
        address = (struct addr){.family = 4, .port = ntohs(copy.in4.sin_port)};
        memcpy(address.ip, &copy.in4.sin_addr, 4);
    } else if (from != NULL && from->sa_family == AF_INET6) {
        memcpy(&copy, from, sizeof copy.in6);
        address = (struct addr){.family = 6, .port = ntohs(copy.in6.sin6_port)};
        memcpy(address.ip, &copy.in6.sin6_addr, 16);
    }
    return address;
}
