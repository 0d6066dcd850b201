/* Connects the data machine (machine/machine.h) to the daemon. Loop thread only. */
#ifndef COVEY_DATA_UV_DATA_RUNNER_H
#define COVEY_DATA_UV_DATA_RUNNER_H

#include <jansson.h>

#include "agent/data/copy/uv_copier.h"
#include "agent/data/folders/uv_folders.h"
#include "agent/data/machine/machine.h"

struct data_runner {
    struct self *self;
    struct journal *journal;
    struct wire *wire;
    struct folders *folders;
    struct copier *copier;

    /* Both are NULL during shutdown. */
    struct worker *worker;
    struct worker *deleter; /* a deletion may take minutes, and no failover may wait for it */
    uv_timer_t timer;
    struct data_machine machine; /* all zero until data_runner_enter */
};

/* Also removes what interrupted operations have left. Errors: those of worker_create. */
int data_runner_open(struct data_runner *runner, struct err *err);
void data_runner_enter(
    struct data_runner *runner); /* once the node exists, before its first step */

/* For a task on the data of @instance, or with NULL on that of all. */
struct worker *data_choose_worker(const struct data_runner *runner, const char *instance);

/* The "expected" argument of listing_make (listing.h). NULL: out of memory, or no @status. */
json_t *data_expected(const struct self *self, const struct status *status);

#endif
