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
