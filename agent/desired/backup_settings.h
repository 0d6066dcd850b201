/* The part of desired.h for a workload's spec.backup. */
#ifndef COVEY_DESIRED_CRON_BACKUP_SETTINGS_H
#define COVEY_DESIRED_CRON_BACKUP_SETTINGS_H

#include <stdbool.h>
#include <stdint.h>

#include "agent/desired/hooks.h"

#define DESIRED_VERIFY_SCHEDULE "30 4 * * 0" /* the default of backup.verify.schedule */

enum desired_current_copy {
    DESIRED_CURRENT_UNSET, /* means auto */
    DESIRED_CURRENT_NEVER,
    DESIRED_CURRENT_AUTO,
    DESIRED_CURRENT_ALWAYS,
};

struct desired_backup {
    const char *schedule;  /* NULL: it declines backups, or its folder is scratch */
    const char *time_zone; /* NULL: UTC */
    bool folder;        /* the data folder is copied; else the CronWorkload NAME-backup dumps it */
    bool stop;          /* the instance is stopped while its folder is copied */
    uint32_t keep;      /* copies of one folder on one node; at least 1 */
    uint64_t max_bytes; /* of those copies; 0: the default */
    uint64_t max_rate;  /* bytes a second; 0: no fixed limit */
    struct desired_hook restore;      /* its command may hold references */
    uint32_t keep_daily, keep_weekly; /* days and weeks of which one more copy is kept */
    const char *verify_schedule;      /* NULL: copies are not verified */
    struct desired_hook verify;       /* its command may hold references, or be NULL */
    bool verify_restores;             /* the verification of a dump runs .restore */
    bool before_update;               /* a new version waits for a fresh copy */
    bool current;                     /* another node keeps a current copy of the data folder */
    bool starts_from_any_moment;      /* currentCopy: always promises that of the program */
    uint32_t failover_s; /* that node starts it after this time without its own; 0: it never does */
    bool suspend;        /* the manifest declines backups; all else is then zero */
    bool stays;          /* it has files outside its folder too, so no drain moves it to its copy */
    /* Covey 0.7 makes no backups for this manifest, or keeps no current copy for it. */
    bool is_default, is_current_default;
};

#endif
