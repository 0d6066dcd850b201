/* A drain of this node: its virtual IPs stay until their open requests have ended. */
#include "agent/network/proxy/uv_proxy.h"

#include "agent/network/proxy/plan/open_requests.h"
#include "agent/sys/os_clock.h"

static void submit_drain(struct proxy *proxy, bool on, bool keeps_leases)
{
    queue_submit(proxy->queue, &(struct node_event){
                                   .type = NODE_DRAIN, .drain = on, .keeps_leases = keeps_leases});
}

static bool look_at_requests(struct proxy *proxy, enum os_drain_step step)
{
    const struct desired *desired = node_desired(proxy->self->node);
    struct addr vips[DESIRED_VIPS_MAX];
    size_t count = 0;

    for (size_t i = 0; desired != NULL && i < desired->vip_count; i++) {
        vips[count] = *node_vip_address(proxy->self->node, &desired->vips[i]);
        count += vips[count].family != 0 && !desired->vips[i].pair;
    }
    return count > 0 && uv_haproxy_look(proxy->haproxy, vips, count, step);
}

void proxy_drain_node(struct proxy *proxy, bool on)
{
    proxy->awaits_requests = on && (proxy->is_looking || look_at_requests(proxy, OS_DRAIN_FIRST));
    proxy->is_looking = proxy->is_looking || proxy->awaits_requests;
    proxy->drained_at = os_clock_now();
    submit_drain(proxy, on, proxy->awaits_requests);
}

void proxy_requests_listed(void *context, const char *sessions, bool unlisted)
{
    struct proxy *proxy = context;
    enum proxy_open open = PROXY_OPEN_NONE;

    if (proxy->self->stopping)
        return;
    if (proxy->awaits_requests)
        open = proxy_open_requests(sessions, unlisted, node_desired(proxy->self->node),
                                   mono_diff(os_clock_now(), proxy->drained_at));
    if (open != PROXY_OPEN_NONE &&
        look_at_requests(proxy, open == PROXY_OPEN_SHORT ? OS_DRAIN_BLOCK : OS_DRAIN_WAIT))
        return;
    (void)look_at_requests(proxy, OS_DRAIN_LAST);
    proxy->is_looking = false;
    if (proxy->awaits_requests)
        submit_drain(proxy, true, false);
    proxy->awaits_requests = false;
}
