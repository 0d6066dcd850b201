/* Keeps a sealed certificate when its Route changes to an issuer, and the secret may be gone. */
#include <string.h>

#include "agent/network/certificates/uv_certifier.h"
#include "agent/supervisor/instance/instance_secret.h"
#include "agent/sys/os_clock.h"

#define SOURCE 1 /* of no issuer */

static void remember(struct certifier *certifier, const struct desired *desired,
                     const struct desired_route *route, int64_t now)
{
    struct text names = {0};
    struct leaf leaf;
    char *pem = NULL;

    if (instance_secret_text(&certifier->self->identity, wanted_origin(desired, route),
                             route->certificate, &pem, NULL) == ERR_NONE &&
        leaf_read(pem, &leaf, &names) && names.size > 0 && !names.failed && leaf.expires > now)
        (void)entries_merge(&certifier->sealed, &(struct entry){.kind = ENTRY_CERTIFICATE,
                                                                .key = hash64_string(pem),
                                                                .source = SOURCE,
                                                                .issued = leaf.from,
                                                                .expires = leaf.expires,
                                                                .names = names.data,
                                                                .body = pem});
    instance_secret_free(pem);
    text_free(&names);
}

static bool keep(struct certifier *certifier, const struct desired *desired,
                 const struct desired_route *route, const char *host, int64_t now)
{
    const struct entry *sealed = wanted_served(&certifier->sealed, desired, route, host, now);
    const struct entry *served =
        sealed != NULL ? wanted_served(&certifier->entries, desired, route, host, now) : NULL;

    return sealed != NULL && (served == NULL || !wanted_is_valid(served, now)) &&
           entries_merge(&certifier->entries, sealed) == ERR_NONE;
}

bool certifier_keep_sealed(struct certifier *certifier, const struct desired *desired)
{
    int64_t now = os_clock_wall_ms() / 1000;
    bool changed = false;

    if (certifier->mixture == desired->mixture)
        return false;
    certifier->mixture = desired->mixture;
    for (size_t i = 0; i < desired->route_count; i++) {
        const struct desired_route *route = &desired->routes[i];

        for (const char *const *host = route->hosts;
             route->issuer != DESIRED_ISSUER_NONE && *host != NULL; host++)
            changed = keep(certifier, desired, route, *host, now) || changed;
    }
    entries_free(&certifier->sealed);
    for (size_t i = 0; i < desired->route_count; i++)
        if (desired->routes[i].certificate != NULL)
            remember(certifier, desired, &desired->routes[i], now);
    return changed;
}
