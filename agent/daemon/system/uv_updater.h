/* Reports what on this node needs a restart, and carries out its part in a system update
 * (agent/core/system/update.h). apt and the reboot run in agent-system. Loop thread only. */
#ifndef COVEY_SYSTEM_UV_UPDATER_H
#define COVEY_SYSTEM_UV_UPDATER_H

#include "agent/core/system/update.h"
#include "agent/daemon/system/os_outdated.h"
#include "agent/runtime/journal.h"
#include "agent/runtime/queue.h"
#include "agent/runtime/self.h"

struct updater_host {
    void (*update_drain)(void *context); /* self->is_updating has changed */
    void (*restart_proxy)(void *context);
    void (*restart_agent)(void *context);
    enum system_agent (*find_agent_state)(void *context);
    void *context;
};

struct updater {
    struct self *self;
    struct journal *journal;
    struct queue *queue;
    struct worker **disk;   /* stores the update */
    struct worker **reader; /* reads the processes */
    const char *program;    /* agent-system */
    struct updater_host host;

    bool is_open;
    uv_timer_t timer;
    uint64_t boot;
    struct system_update update;
    struct value_system published;
    bool is_storing;
    struct uv_job *job;            /* of agent-system */
    char result[VALUE_REASON_MAX]; /* its last line */
    struct os_outdated check;      /* the reader's, while .is_checking */
    bool is_checking;
    uint64_t checked_number; /* node_processes_number at the last check */
    mono_t read_at;          /* the time of that reading */
    mono_t checked_at;
    struct outdated outdated; /* as of .checked_at */
    int64_t missed_window;    /* the last one that was reported as waiting */
};

void updater_open(struct updater *updater);  /* after the stored peers are admitted */
void updater_close(struct updater *updater); /* a running apt goes on by itself */

/* Errors: ERR_NOMEM, and those of system_begin. */
int updater_begin(struct updater *updater, uint32_t limit_s, struct err *err);
bool updater_cancel(struct updater *updater); /* as system_cancel */

#endif
