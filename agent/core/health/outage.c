#include "agent/core/health/outage.h"

#include "agent/core/status_disk.h"
#include "agent/desired/exposure.h"
#include "agent/desired/policy/policy.h"
#include "proto/base/array.h"
#include "proto/base/text.h"
#include "proto/base/trouble_subjects.h"

bool outage_is_down(const struct status *status, const struct status_app *workload)
{
    if (workload->desired == 0)
        return false;
    /* The copy of a pair can be ready while it waits for the other one. */
    for (size_t i = 0; i < status->pair_count; i++)
        if (!status->pairs[i].serves && strcmp(status->pairs[i].name, workload->name) == 0)
            return true;
    return workload->ready == 0;
}

/* A program can be ready although its disk has failed. Without data it does well on a read-only
 * disk, but not on one that withholds its code. */
static bool lacks_disk(const struct status *status, const struct status_app *workload)
{
    size_t ready = 0, unreadable = 0;

    for (size_t i = workload->first; i < workload->first + workload->count; i++) {
        const struct status_instance *instance = &status->instances[i];
        uint8_t code = status_disk_problem(status, instance->node);

        if (instance->kept && problem_is_disk_failure(code))
            return true;
        if (instance->value.state != VALUE_READY)
            continue;
        ready++;
        unreadable += code == PROBLEM_DISK_ERRORS || code == PROBLEM_DISK_HANGS;
    }
    return ready > 0 && unreadable == ready;
}

static const struct status_app *find_workload(const struct status *status, const char *name)
{
    for (size_t i = 0; i < status->app_count; i++)
        if (strcmp(status->apps[i].name, name) == 0)
            return &status->apps[i];
    return NULL;
}

const struct status_app *outage_missing_database(const struct status *status,
                                                 const struct status_app *workload)
{
    const struct desired_workload *client = desired_workload(status->desired, workload->name);
    const struct status_app *down = NULL;

    if (client == NULL || workload->desired == 0 || workload->database == NULL)
        return NULL;
    for (const char *const *link = client->links->workloads; *link != NULL; link++) {
        bool is_database = policy_is_database(desired_workload(status->desired, *link));
        const struct status_app *server = is_database ? find_workload(status, *link) : NULL;

        if (server == NULL)
            continue;
        if (server->off)
            return server;
        if (outage_is_down(status, server) || lacks_disk(status, server))
            down = server;
    }
    return down;
}

/* A defended address has a holder, which only this node cannot reach. */
static bool is_held(const struct status_vip *vip)
{
    return !node_id_none(vip->owner) || vip->defended;
}

/* NULL for the address of a Service. */
static const struct desired_vip *find_document(const struct desired *desired,
                                               const struct status_vip *vip)
{
    return array_find(desired->vips, desired->vip_count, sizeof *desired->vips,
                      offsetof(struct desired_vip, name), vip->name);
}

/* Whether a Route of the workload @name listens on a virtual IP that is @held, or that is not. */
static bool has_address(const struct status *status, const char *name, bool held)
{
    const struct desired *desired = status->desired;

    for (size_t i = 0; i < status->vip_count; i++) {
        const struct status_vip *vip = &status->vips[i];
        const struct desired_vip *document = find_document(desired, vip);

        if (document == NULL || is_held(vip) != held)
            continue;
        for (size_t k = 0; k < desired->route_count; k++)
            if (strcmp(desired->routes[k].workload, name) == 0 &&
                exposure_vip_serves(document, &desired->routes[k]))
                return true;
    }
    return false;
}

bool outage_lacks_address(const struct status *status, const char *name)
{
    return status->desired != NULL && has_address(status, name, false) &&
           !has_address(status, name, true);
}

static bool has_data_on(const struct status *status, const struct status_app *workload,
                        const char *node)
{
    for (size_t i = workload->first; i < workload->first + workload->count; i++)
        if (status->instances[i].kept && strcmp(status->instances[i].node_name, node) == 0)
            return true;
    return false;
}

static bool lacks_room(const struct status *status, const struct status_app *workload)
{
    for (size_t i = 0; workload->desired > 0 && i < status->trouble_count; i++) {
        const struct status_trouble *trouble = &status->troubles[i];

        if (trouble->details.code == PROBLEM_DISK_FULL &&
            has_data_on(status, workload, trouble->node_name))
            return true;
    }
    return false;
}

static bool refuses_writes(const struct status *status, const char *workload)
{
    for (size_t i = 0; i < status->trouble_count; i++) {
        const char *subject = status->troubles[i].subject;
        const char *instance = subject + strlen(TROUBLE_WRITES);

        if (text_starts_with(subject, TROUBLE_WRITES) && text_starts_with(instance, workload) &&
            instance[strlen(workload)] == '.')
            return true;
    }
    return false;
}

static bool has_read_only_database(const struct status *status, const char *app)
{
    for (size_t i = 0; i < status->trouble_count; i++) {
        const char *subject = status->troubles[i].subject;

        if (text_starts_with(subject, TROUBLE_READ_ONLY) &&
            text_equals(subject + strlen(TROUBLE_READ_ONLY), app))
            return true;
    }
    return false;
}

static bool has_server_without_writes(const struct status *status,
                                      const struct status_app *workload)
{
    const struct desired_workload *client = desired_workload(status->desired, workload->name);

    if (client == NULL || client->links == NULL || workload->desired == 0)
        return false;
    for (const char *const *link = client->links->workloads; *link != NULL; link++)
        if (refuses_writes(status, *link))
            return true;
    return has_read_only_database(status, client->app);
}

enum outage outage_find(const struct status *status, const struct status_app *workload)
{
    if (outage_is_down(status, workload))
        return OUTAGE_DOWN;
    if (!workload->off && outage_lacks_address(status, workload->name))
        return OUTAGE_NO_ADDRESS;
    if (workload->desired > 0 && lacks_disk(status, workload))
        return OUTAGE_NO_DISK;
    if (outage_missing_database(status, workload) != NULL)
        return OUTAGE_NO_DATABASE;
    if (lacks_room(status, workload))
        return OUTAGE_NO_ROOM;
    if (refuses_writes(status, workload->name))
        return OUTAGE_NO_WRITES;
    return has_server_without_writes(status, workload) ? OUTAGE_SERVER_NO_WRITES : OUTAGE_NONE;
}
