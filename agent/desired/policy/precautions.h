/* What only the owner can set up: a channel for alerts, and an off-site backup. Pure. */
#ifndef COVEY_DESIRED_POLICY_PRECAUTIONS_H
#define COVEY_DESIRED_POLICY_PRECAUTIONS_H

#include "agent/desired/desired.h"

/* The workloads of the catalogue that deliver alerts. */
#define ALERT_SENDER "alert-sender"
#define ALERT_MANAGER "alertmanager"

struct precautions {
    bool alerts, offsite;
};

struct precautions precautions_declined(const struct desired *desired);

/* Those that are neither set up nor declined. */
struct precautions precautions_missing(const struct desired *desired);

/* One line about the @missing ones, with the commands. NULL: none is missing. */
const char *precautions_describe(struct precautions missing);

#endif
