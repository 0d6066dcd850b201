/* D-Bus admits only users whom the Pi knows, and who name their own id. A container's users are
 * neither, so a relay connects for them as the user nobody. */
#ifndef COVEY_SHIM_BUS_H
#define COVEY_SHIM_BUS_H

#define BUS_SOCKET "/system_bus_socket"

/* Starts a relay to the socket @path that ends with this process, which from then on finds the
 * relay at @path. It must be root and have a private /tmp. Returns 0, or -1 with errno. */
int bus_start_relay(const char *path);

#endif
