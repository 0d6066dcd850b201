/* Pending work: what a node has begun or awaits, and will finish without its owner. It says nothing
 * about health: a rolled back commit is not pending, and a healthy node may be reloading its proxy.
 * docs/reference/logins.md lists the codes. Pure. */
#ifndef COVEY_CORE_HEALTH_PENDING_H
#define COVEY_CORE_HEALTH_PENDING_H

#include "agent/core/status.h"

enum pending_code {
    PENDING_MEMBER,
    PENDING_COMMIT,
    PENDING_INSTANCE,
    PENDING_VIRTUAL_IP,
    PENDING_PROXY,
    PENDING_CERTIFICATE,
    PENDING_BUILD,
    PENDING_DATA,
    PENDING_VERIFICATION,
    PENDING_UNKNOWN, /* the node has not said what is pending there */
};

const char *pending_code_name(enum pending_code code); /* "virtual-ip" */

/* @subject names a node, an instance or a virtual IP, or is "". It is valid during the call. */
typedef void pending_report(void *context, enum pending_code code, const char *subject);

/* Reports the pending work that @status shows. That includes the work of other present nodes, so a
 * node without any has also learnt that theirs is done. */
void pending_check(const struct status *status, pending_report *report, void *context);

#endif
