/* agentctl doctor --try: the trials that use the cluster as its apps do. */
#ifndef COVEY_AGENTCTL_DOCTOR_TRIALS_H
#define COVEY_AGENTCTL_DOCTOR_TRIALS_H

#include "agent/sys/os_child.h"
#include "tools/agentctl/lib/wait.h"
#include "tools/agentctl/status/doctor/items.h"

#define TRIAL_AGAIN "run doctor --try again"

struct trials {
    const struct context *context;
    const json_t *status; /* from before the trials */
    json_t *items;
    bool may_interrupt; /* the apps' connections */
};

/* Appends the results of all trials to @items. @status may be NULL. After SIGINT, SIGTERM or SIGHUP
 * it undoes what it has begun, and lists the rest as not tried. */
void trials_run(const struct context *context, const json_t *status, json_t *items);

/* Removes secrets and what identifies a home from the texts of @items. False: out of memory, and
 * they must not be printed. */
bool trials_clean(json_t *items);

/* ---- for the trials ---- */

void trial_address(const struct trials *t);
void trial_image(const struct trials *t);

/* Whether trial_address would move an address at which apps may have connections. */
bool trial_address_interrupts(const struct trials *t);

bool trial_is_interrupted(void);
void trial_say(const struct trials *t, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* @node may be NULL. */
void trial_add(const struct trials *t, const char *name, const char *node,
               const struct doctor_finding *finding);
void trial_skip(const struct trials *t, const char *name, const char *node, const char *why,
                const char *fix);

/* Whether the member @node is on, and takes work. */
bool trial_can_use(const json_t *node);

/* Has the agent of @node run the job for @trial (items.h). @address may be NULL. Returns the job's
 * result, which the caller releases, or NULL and @err. */
json_t *trial_run_job(const struct trials *t, const char *node, const char *trial,
                      const char *address, struct err *err);

/* Runs agentctl with @words, which end with NULL. Only if it @is_read_only does an interruption end
 * it. @err has its message. @output may be NULL, and is otherwise freed by the caller. */
int trial_run_command(const struct trials *t, const char *const *words, bool is_read_only,
                      char **output, struct err *err);

#endif
