/* Whether what others wait for is ready, across kinds. */
#include <stdio.h>
#include <string.h>

#include "agent/core/work/work.h"

static const struct desired_vip *find_vip(const struct desired *desired, const char *name)
{
    for (size_t i = 0; i < desired->vip_count; i++)
        if (strcmp(desired->vips[i].name, name) == 0)
            return &desired->vips[i];
    return NULL;
}

/* Somebody who is here holds it. */
static bool vip_ready(const struct work *work, const struct desired_vip *vip)
{
    char address[ADDR_TEXT], key[RECORD_KEY_MAX];

    addr_format_ip(addresses_of(work->addresses, vip), address);
    snprintf(key, sizeof key, "vip/%s", address);
    for (size_t i = 0; i < work->flock->peer_count; i++) {
        struct value_vip value;
        if (flock_present(&work->flock->peers[i]) &&
            flock_read(work->flock, work->flock->peers[i].id, key, &value_vip_codec, &value) &&
            value.holding)
            return true;
    }
    return false;
}

static bool route_ready(const struct work *work, const char *name)
{
    const struct desired *d = work->core->desired;

    for (size_t i = 0; i < d->route_count; i++) {
        const struct desired_vip *vip;
        if (strcmp(d->routes[i].name, name) != 0)
            continue;
        vip = d->routes[i].vip != NULL ? find_vip(d, d->routes[i].vip) : NULL;
        return work_ready(work, d->routes[i].workload) && (vip == NULL || vip_ready(work, vip));
    }
    return false;
}

bool depends_ready(const struct work *work, const char *object, char *reason, size_t size)
{
    const char *slash = strchr(object, '/');
    const char *name = slash != NULL ? slash + 1 : object;
    size_t len = (size_t)(name - object);
    const struct desired_vip *vip;

    if (strncmp(object, "VirtualIP/", len) == 0) {
        vip = find_vip(work->core->desired, name);
        snprintf(reason, size, "waits for the virtual IP %s to be held", name);
        return vip != NULL && vip_ready(work, vip);
    }
    if (strncmp(object, "Route/", len) == 0) {
        snprintf(reason, size, "waits for the route %s to have a ready backend", name);
        return route_ready(work, name);
    }
    if (strncmp(object, "SealedSecret/", len) == 0) /* part of the desired state itself */
        return desired_secret(work->core->desired, name) != NULL;
    snprintf(reason, size, "waits for %.100s, which waits for k3s", object);
    return false;
}
