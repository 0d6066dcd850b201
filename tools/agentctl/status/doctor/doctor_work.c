/* The job that runs a trial of agentctl doctor as root. Any user of the agent's socket may order
 * it, so it changes nothing, and sends packets only to the router or a virtual IP. */
#include "tools/agentctl/lib/jobs/work.h"
#include "tools/agentctl/status/doctor/items.h"
#include "tools/agentctl/status/doctor/os_doctor_echo.h"

/* A line of a job is short, so each check is a member of its own. */
static void report_machine(const json_t *status)
{
    json_t *items = json_array(), *item;
    size_t i;

    doctor_look_at_machine(items, status, true);
    json_array_foreach(items, i, item)
    {
        job_report_result(json_pack("{s:O}", member_string(item, "name"), item));
    }
    json_decref(items);
}

static int report_echo(const json_t *status, const json_t *order, struct err *err)
{
    const char *interface = member_string(json_object_get(status, "machine"), "interface");
    const char *address = member_string(order, "address");
    bool is_answered = false;
    int rc;

    if (member_find(json_object_get(status, "vips"), "address", address) == NULL)
        return err_set(err, ERR_NOTFOUND, "%.40s is not a virtual IP of this cluster", address);
    if (member_is(order, "trial", DOCTOR_TRIAL_ROUTER))
        rc = doctor_ping_router(interface, address, &is_answered, err);
    else
        rc = doctor_ping_address(address, &is_answered, err);
    if (rc == ERR_NONE)
        job_report_result(json_pack("{s:b}", "answered", is_answered));
    return rc;
}

int doctor_work(const struct context *context, const char *id, json_t *order)
{
    struct err err;
    json_t *status = client_get(context, "/v1/status", &err);
    int rc = ERR_NONE;

    (void)id;
    if (status == NULL)
        rc = err.code;
    else if (member_is(order, "trial", DOCTOR_TRIAL_MACHINE))
        report_machine(status);
    else if (member_is(order, "trial", DOCTOR_TRIAL_ROUTER) ||
             member_is(order, "trial", DOCTOR_TRIAL_ADDRESS))
        rc = report_echo(status, order, &err);
    else
        rc = err_set(&err, ERR_VERSION, "its agent does not know this trial: upgrade it");
    json_decref(status);
    return job_report_end(rc, &err);
}
