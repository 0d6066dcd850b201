/* Finds members again after all their addresses changed, as when a router is replaced or loses its
 * DHCP leases. Unanswered HELLOs are also sent to the broadcast address and to the peers in
 * agent.yaml. Each HELLO is sealed for one member. That member replies, whatever its version, and
 * both learn the other's address. */
#include "agent/cluster/link/wire.h"
#include "agent/sys/os_clock.h"

void wire_broadcast_hello(struct wire *wire, const struct channel_datagram *hello)
{
    const struct config *config = wire->self->config;
    int64_t every_ms = node_seek_ms(wire->self->node);
    struct addr broadcast = wire->self->broadcast;
    mono_t now = os_clock_now();
    bool is_due = every_ms != 0 && mono_diff(now, wire->broadcast_at) >= every_ms;
    bool has_lost_address = addr_equal(&hello->to, &wire->self->address); /* to this node */

    if (!is_due && !has_lost_address)
        return;
    wire->broadcast_at = now;
    broadcast.port = hello->to.port;
    if (broadcast.family != 0)
        wire_send_raw(wire, &broadcast, hello->bytes, hello->len);
    for (size_t i = 0; i < config->join_count; i++)
        wire_send_raw(wire, &config->join[i], hello->bytes, hello->len);
}
