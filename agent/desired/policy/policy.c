#include "agent/desired/policy/policy.h"

#include <string.h>

#include "proto/base/text.h"

const struct kind_ingress *policy_ingress(const struct desired_workload *w)
{
    return w->spec->network_policy != NULL ? w->spec->network_policy->ingress : NULL;
}

const struct kind_egress *policy_egress(const struct desired_workload *w)
{
    static const struct kind_egress unlimited = {.home_network = true, .internet = true};
    const struct kind_network_policy *policy = w->spec->network_policy;

    return policy != NULL && policy->egress != NULL ? policy->egress : &unlimited;
}

bool policy_limits_egress(const struct desired_workload *w)
{
    return !policy_egress(w)->home_network || !policy_egress(w)->internet;
}

bool policy_isolates(const struct desired *desired)
{
    const struct kind_defaults *defaults = desired->spec->defaults;

    return defaults != NULL && defaults->network_policy == POLICY_DEFAULT_ISOLATED;
}

enum policy_closure policy_closure(const struct desired *desired, const struct desired_workload *w)
{
    const struct kind_ingress *ingress = policy_ingress(w);

    if (ingress != NULL)
        return text_list_has(ingress->from, POLICY_EVERY_APP) ? POLICY_NOT_CLOSED
                                                              : POLICY_CLOSED_BY_INGRESS;
    if (policy_isolates(desired))
        return POLICY_CLOSED_BY_DEFAULT;
    return desired_restricting_route(desired, w->name) != NULL ? POLICY_CLOSED_BY_ROUTE
                                                               : POLICY_NOT_CLOSED;
}

bool policy_grants(const struct desired_workload *caller, const struct desired_workload *target)
{
    const struct kind_ingress *ingress = policy_ingress(target);

    if (strcmp(caller->app, target->app) == 0)
        return true;
    if (caller->links->to_all || text_list_has(caller->links->workloads, target->name))
        return true;
    return ingress != NULL && text_list_has(ingress->from, caller->app);
}

bool policy_is_database(const struct desired_workload *server)
{
    return server != NULL && server->backup.restore.command != NULL;
}

const struct desired_workload *policy_linked_database(const struct desired *desired,
                                                      const struct desired_workload *w)
{
    size_t count = w->links != NULL ? text_list_count(w->links->workloads) : 0;

    for (size_t i = 0; i < count; i++) {
        const struct desired_workload *server = desired_workload(desired, w->links->workloads[i]);

        if (policy_is_database(server))
            return server;
    }
    return NULL;
}

bool policy_exempts(const char *user)
{
    return text_equals(user, "root") || text_equals(user, "nobody");
}
