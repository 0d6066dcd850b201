#include "agent/data/machine/operation.h"

#include <assert.h>

#define PLAN_MAX 11

/* Each plan ends with one of the final steps, which begin at OPERATION_RELEASE. */
static const struct {
    const char *name;
    enum operation_step steps[PLAN_MAX];
} plans[OPERATION_TYPES] = {
    [OPERATION_MOVE] = {"move",
                        {OPERATION_PREPARE, OPERATION_AWAIT, OPERATION_COPY, OPERATION_STOP,
                         OPERATION_COPY_AGAIN, OPERATION_INSTALL, OPERATION_SWITCH,
                         OPERATION_RELEASE}},
    [OPERATION_RESTORE] = {"restore",
                           {OPERATION_PREPARE, OPERATION_COPY, OPERATION_AWAIT, OPERATION_STOP,
                            OPERATION_INSTALL, OPERATION_SWITCH, OPERATION_RELEASE}},
    [OPERATION_RESTORE_DUMP] = {"restore-dump",
                                {OPERATION_PREPARE, OPERATION_COPY, OPERATION_AWAIT,
                                 OPERATION_LOAD_DUMP, OPERATION_STOP, OPERATION_INSTALL,
                                 OPERATION_SWITCH, OPERATION_RELEASE}},
    [OPERATION_NEW] = {"new",
                       {OPERATION_PREPARE, OPERATION_AWAIT, OPERATION_STOP, OPERATION_INSTALL,
                        OPERATION_SWITCH, OPERATION_RELEASE}},
    [OPERATION_EXPORT] = {"export",
                          {OPERATION_PREPARE, OPERATION_COPY, OPERATION_OFFER, OPERATION_CLEAN}},
    [OPERATION_IMPORT] = {"import", {OPERATION_STORE, OPERATION_CLEAN}},
    [OPERATION_REMOVE] = {"remove",
                          {OPERATION_PREPARE, OPERATION_CONFIRM, OPERATION_DELETE,
                           OPERATION_RETIRE}},
    [OPERATION_BACKUP] = {"backup", {OPERATION_SEND, OPERATION_DONE}},
    [OPERATION_VERIFY] = {"verify", {OPERATION_TEST, OPERATION_DONE}},
    [OPERATION_UPGRADE] = {"upgrade",
                           {OPERATION_PREPARE, OPERATION_AWAIT, OPERATION_INITIALIZE,
                            OPERATION_UNPAIR, OPERATION_STOP, OPERATION_DUMP, OPERATION_COPY_AGAIN,
                            OPERATION_LOAD_DUMP, OPERATION_INSTALL, OPERATION_SWITCH,
                            OPERATION_RELEASE}},
};

struct operation operation_begin(enum operation_type type)
{
    return (struct operation){.type = type, .step = plans[type].steps[0]};
}

static enum operation_step next_in_plan(const struct operation *operation)
{
    const enum operation_step *step = plans[operation->type].steps;

    while (*step != operation->step)
        step++;
    return step[1];
}

void operation_advance(struct operation *operation, bool succeeded)
{
    assert(operation->step < OPERATION_DONE);
    /* The outcome is settled by now, whether or not these steps succeed. */
    if (operation->step >= OPERATION_RELEASE) {
        operation->step++;
        if (operation->step == OPERATION_RETIRE &&
            (operation->failed || operation->type != OPERATION_RESTORE))
            operation->step++;
        return;
    }
    operation->failed = !succeeded || operation->cancelled;
    if (!operation->failed)
        operation->step = next_in_plan(operation);
    else
        operation->step = operation->stopped ? OPERATION_RELEASE : OPERATION_CLEAN;
    operation->stopped = operation->stopped || operation->step == OPERATION_STOP;
    operation->installed = operation->installed || operation->step == OPERATION_INSTALL;
    /* Every plan replaces the folder only under a stop, and then changes the claim. */
    assert(!operation->installed || operation->stopped);
    assert(operation->step != OPERATION_SWITCH || operation->installed);
}

bool operation_cancel(struct operation *operation)
{
    if (operation->installed || operation->step >= OPERATION_SEND)
        return false;
    operation->cancelled = true;
    return true;
}

const char *operation_type_name(enum operation_type type)
{
    return plans[type].name;
}

const char *operation_step_name(enum operation_step step)
{
    static const char *const names[] = {
        [OPERATION_PREPARE] = "prepare", [OPERATION_AWAIT] = "await",
        [OPERATION_COPY] = "copy",       [OPERATION_LOAD_DUMP] = "load-dump",
        [OPERATION_RETIRE] = "retire",   [OPERATION_INITIALIZE] = "initialize",
        [OPERATION_UNPAIR] = "unpair",   [OPERATION_STOP] = "stop",
        [OPERATION_DUMP] = "dump",       [OPERATION_COPY_AGAIN] = "copy-again",
        [OPERATION_INSTALL] = "install", [OPERATION_SWITCH] = "switch",
        [OPERATION_OFFER] = "offer",     [OPERATION_SEND] = "send",
        [OPERATION_TEST] = "test",       [OPERATION_RELEASE] = "release",
        [OPERATION_CLEAN] = "clean",     [OPERATION_STORE] = "store",
        [OPERATION_CONFIRM] = "confirm", [OPERATION_DELETE] = "delete",
        [OPERATION_DONE] = "done"};

    return names[step];
}
