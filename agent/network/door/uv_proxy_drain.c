/* A drain of this node: its virtual IPs stay until their open requests have ended. */
#include "agent/network/door/uv_proxy.h"

#include "agent/network/door/plan/open_requests.h"
#include "agent/sys/os_clock.h"

static void submit_drain(struct door *door, bool on, bool keeps_leases)
{
    queue_submit(door->queue, &(struct node_event){
                                  .type = NODE_DRAIN, .drain = on, .keeps_leases = keeps_leases});
}

static bool look_at_requests(struct door *door, enum os_drain_step step)
{
    const struct desired *desired = node_desired(door->self->node);
    struct addr vips[DESIRED_VIPS_MAX];
    size_t count = 0;

    for (size_t i = 0; desired != NULL && i < desired->vip_count; i++) {
        vips[count] = *node_vip_address(door->self->node, &desired->vips[i]);
        count += vips[count].family != 0 && !desired->vips[i].pair;
    }
    return count > 0 && uv_door_look(door->haproxy, vips, count, step);
}

void door_drain_node(struct door *door, bool on)
{
    door->awaits_requests = on && (door->is_looking || look_at_requests(door, OS_DRAIN_FIRST));
    door->is_looking = door->is_looking || door->awaits_requests;
    door->drained_at = os_clock_now();
    submit_drain(door, on, door->awaits_requests);
}

void door_requests_listed(void *context, const char *sessions, bool unlisted)
{
    struct door *door = context;
    enum door_open open = DOOR_OPEN_NONE;

    if (door->self->stopping)
        return;
    if (door->awaits_requests)
        open = door_open_requests(sessions, unlisted, node_desired(door->self->node),
                                  mono_diff(os_clock_now(), door->drained_at));
    if (open != DOOR_OPEN_NONE &&
        look_at_requests(door, open == DOOR_OPEN_SHORT ? OS_DRAIN_BLOCK : OS_DRAIN_WAIT))
        return;
    (void)look_at_requests(door, OS_DRAIN_LAST);
    door->is_looking = false;
    if (door->awaits_requests)
        submit_drain(door, true, false);
    door->awaits_requests = false;
}
