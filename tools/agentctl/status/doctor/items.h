/* The results of doctor's checks, as the JSON objects that it prints. */
#ifndef COVEY_AGENTCTL_DOCTOR_ITEMS_H
#define COVEY_AGENTCTL_DOCTOR_ITEMS_H

#include "tools/agentctl/lib/agentctl.h"
#include "tools/agentctl/status/doctor/os_doctor.h"

/* The member "trial" of a job's order. */
#define DOCTOR_TRIAL_MACHINE "machine"
#define DOCTOR_TRIAL_ROUTER "router"   /* pings the router from the virtual IP "address" */
#define DOCTOR_TRIAL_ADDRESS "address" /* pings that IP */

json_t *doctor_item(const char *name, const struct doctor_finding *finding); /* NULL: no memory */

/* Appends the checks of this machine. @status is the agent's, or NULL. @with_trials adds those that
 * need root and take seconds. */
void doctor_look_at_machine(json_t *items, const json_t *status, bool with_trials);

#endif
