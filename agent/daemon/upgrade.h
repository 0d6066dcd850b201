/* agentctl upgrade: executes another agentd in this process, and rolls back if that one fails. */
#ifndef COVEY_DAEMON_UPGRADE_H
#define COVEY_DAEMON_UPGRADE_H

#include "agent/daemon/executor.h"
#include "agent/daemon/os_trial.h"

struct upgrade {
    struct self *self;
    struct journal *journal;
    struct persist *persist;
    struct repository *repository; /* its worker checks the new program */
    struct executor *executor;
    const char *config_path; /* passed to the new program */
    char **argv;             /* passed to the new program */
    struct os_trial trial;
    int fd_page; /* the status page's inherited socket, which is passed on; −1: none */

    char program[4096];         /* the program to upgrade to; "": none */
    bool under_way;             /* an upgrade was requested, or can still be rolled back */
    int64_t gap_ms;             /* time without supervision in the last upgrade; −1: none */
    char failure[ERR_TEXT_MAX]; /* of the last attempt; "": none */
    uv_timer_t timer;
    uv_timer_t reap; /* runs while children of the previous program exist */
};

/* Call once everything is open. Reports the result of the upgrade that started this program, if
 * any. */
void upgrade_report_start(struct upgrade *upgrade);

/* Executes @program soon after calling @done with ERR_NONE. NULL means the file that is now at this
 * program's path. No other upgrade may be in progress. */
void upgrade_begin(struct upgrade *upgrade, const char *program,
                   void (*done)(void *context, int code, const char *text), void *context);

/* Finds the path that this program was started from, even if a package has replaced the file. "":
 * unknown. */
void upgrade_own_program(char path[4096]);

#endif
