/* The fields of a Workload's spec.backup and spec.dataFormat. */
#include "agent/desired/kinds.h"
#include "agent/desired/yaml/formats.h"

#define KEEP_MAX 1000
#define RESTORE_TIMEOUT_S 3600
#define RESTORE_TIMEOUT_MAX_S 86400
#define FAILOVER_MAX_S 604800

static const char *const current_copy_choices[] = {"never", "auto", "always", NULL};

static const struct schema_field restore_fields[] = {
    {.name = "exec",
     .type = SCHEMA_OBJECT,
     .required = true,
     .table = &kind_exec_table,
     .offset = offsetof(struct kind_hook, exec),
     .help = "fills an empty HOME from the dump in BACKUP_DIR, with the workload's user, "
             "environment, secrets, files and limits"},
    {.name = "timeoutSeconds",
     .type = SCHEMA_INTEGER,
     .low = 1,
     .high = RESTORE_TIMEOUT_MAX_S,
     .normal = RESTORE_TIMEOUT_S,
     .offset = offsetof(struct kind_hook, timeout_s),
     .help = "the restore fails after this time"},
    {.name = NULL},
};

static const struct schema_table restore_table = {
    .size = sizeof(struct kind_hook),
    .fields = restore_fields,
};

static const struct schema_field verify_fields[] = {
    {.name = "exec",
     .type = SCHEMA_OBJECT,
     .table = &kind_exec_table,
     .offset = offsetof(struct kind_verify, hook.exec),
     .since = SCHEMA_0_3,
     .help = "exits with 0 if the restored folder in its HOME is usable; it has the workload's "
             "environment, secrets, files and limits"},
    {.name = "timeoutSeconds",
     .type = SCHEMA_INTEGER,
     .low = 1,
     .high = RESTORE_TIMEOUT_MAX_S,
     .normal = RESTORE_TIMEOUT_S,
     .offset = offsetof(struct kind_verify, hook.timeout_s),
     .since = SCHEMA_0_3,
     .help = "the verification fails after this time"},
    {.name = "schedule",
     .type = SCHEMA_TEXT,
     .format = &format_not_empty,
     .offset = offsetof(struct kind_verify, schedule),
     .since = SCHEMA_0_3,
     .help = "five cron fields, in backup.timeZone; default: Sundays at 04:30. The first copy is "
             "verified at once"},
    {.name = "suspend",
     .type = SCHEMA_BOOLEAN,
     .offset = offsetof(struct kind_verify, suspend),
     .since = SCHEMA_0_3,
     .help = "verify only when agentctl restore --verify asks for it"},
    {.name = NULL},
};

static const struct schema_table verify_table = {
    .size = sizeof(struct kind_verify),
    .fields = verify_fields,
};

static const struct schema_field backup_fields[] = {
    {.name = "exec",
     .type = SCHEMA_OBJECT,
     .table = &kind_exec_table,
     .offset = offsetof(struct kind_backup, exec),
     .optional_since = SCHEMA_0_2,
     .help = "writes a dump below its own HOME, as the CronWorkload NAME-backup with the "
             "workload's environment, files and limits; default: the data folder is copied"},
    {.name = "restore",
     .type = SCHEMA_OBJECT,
     .table = &restore_table,
     .offset = offsetof(struct kind_backup, restore),
     .since = SCHEMA_0_2,
     .help = "how agentctl restore turns a dump of exec into a new data folder"},
    {.name = "verify",
     .type = SCHEMA_OBJECT,
     .table = &verify_table,
     .offset = offsetof(struct kind_backup, verify),
     .since = SCHEMA_0_3,
     .help = "when and how the newest copy is test-restored; default: every week, with checksums, "
             "SQLite's integrity check and backup.restore"},
    {.name = "stop",
     .type = SCHEMA_BOOLEAN,
     .offset = offsetof(struct kind_backup, backup.stop),
     .since = SCHEMA_0_2,
     .help = "stop the workload while its folder is copied"},
    {.name = "beforeUpdate",
     .type = SCHEMA_BOOLEAN,
     .offset = offsetof(struct kind_backup, backup.before_update),
     .since = SCHEMA_0_4,
     .help = "also make a backup before each new version starts"},
    {.name = "schedule",
     .type = SCHEMA_TEXT,
     .format = &format_not_empty,
     .offset = offsetof(struct kind_backup, backup.schedule),
     .help = "five cron fields; default: every hour, or at 02:30 with exec or stop"},
    {.name = "timeZone",
     .type = SCHEMA_TEXT,
     .format = &format_time_zone,
     .offset = offsetof(struct kind_backup, backup.time_zone),
     .help = "the time zone of the schedule; default: Etc/UTC"},
    {.name = "keep",
     .type = SCHEMA_INTEGER,
     .high = KEEP_MAX,
     .offset = offsetof(struct kind_backup, backup.keep),
     .since = SCHEMA_0_2,
     .help = "the newest copies that are kept; 0 means 24, or 14 with exec or stop"},
    {.name = "keepDaily",
     .type = SCHEMA_INTEGER,
     .high = KEEP_MAX,
     .offset = offsetof(struct kind_backup, backup.keep_daily),
     .since = SCHEMA_0_3,
     .help = "also keep the first copy of each of this many days; 0 means 14, or none if keep is "
             "set"},
    {.name = "keepWeekly",
     .type = SCHEMA_INTEGER,
     .high = KEEP_MAX,
     .offset = offsetof(struct kind_backup, backup.keep_weekly),
     .since = SCHEMA_0_3,
     .help = "also keep the first copy of each of this many weeks; 0 means 8, or none if keep is "
             "set"},
    {.name = "maxSize",
     .type = SCHEMA_TEXT,
     .format = &format_memory,
     .offset = offsetof(struct kind_backup, max_size),
     .since = SCHEMA_0_2,
     .help = "the disk space for those copies; default: a quarter of the disk"},
    {.name = "maxRate",
     .type = SCHEMA_TEXT,
     .format = &format_memory,
     .offset = offsetof(struct kind_backup, max_rate),
     .since = SCHEMA_0_2,
     .help = "bytes per second, such as 2Mi; default: as fast as possible without delaying other "
             "traffic"},
    {.name = "suspend",
     .type = SCHEMA_BOOLEAN,
     .offset = offsetof(struct kind_backup, backup.suspend),
     .since = SCHEMA_0_5,
     .help = "decline the backups and the current copy"},
    {.name = "currentCopy",
     .type = SCHEMA_CHOICE,
     .choices = current_copy_choices,
     .low = DESIRED_CURRENT_NEVER,
     .offset = offsetof(struct kind_backup, current_copy),
     .since = SCHEMA_0_6,
     .help = "the copy that is at most a minute behind. auto, the default, waits for files that "
             "are being saved; always does not; never declines it"},
    {.name = "failoverAfterSeconds",
     .type = SCHEMA_INTEGER,
     .high = FAILOVER_MAX_S,
     .offset = offsetof(struct kind_backup, backup.failover_s),
     .since = SCHEMA_0_6,
     .help = "start from the current copy, and lose the last writes, once its node has been off "
             "this long; it then is a singleton. 0: wait"},
    {.name = NULL},
};

const struct schema_table kind_backup_table = {
    .size = sizeof(struct kind_backup),
    .fields = backup_fields,
};

static const struct schema_field conversion_fields[] = {
    {.name = "exec",
     .type = SCHEMA_OBJECT,
     .required = true,
     .table = &kind_exec_table,
     .offset = offsetof(struct kind_hook, exec),
     .since = SCHEMA_0_6,
     .help = "a program with the workload's user, environment, secrets, files and limits"},
    {.name = "timeoutSeconds",
     .type = SCHEMA_INTEGER,
     .low = 1,
     .high = RESTORE_TIMEOUT_MAX_S,
     .normal = RESTORE_TIMEOUT_S,
     .offset = offsetof(struct kind_hook, timeout_s),
     .since = SCHEMA_0_6,
     .help = "after this time it fails, and the old folder stays in use"},
    {.name = NULL},
};

static const struct schema_table conversion_table = {
    .size = sizeof(struct kind_hook),
    .fields = conversion_fields,
};

static const struct schema_field data_format_fields[] = {
    {.name = "export",
     .type = SCHEMA_OBJECT,
     .table = &conversion_table,
     .offset = offsetof(struct kind_data_format, export),
     .since = SCHEMA_0_6,
     .help = "only the same Debian and word size opens the files. For agentctl data move "
             "--convert, this "
             "writes all data of the stopped workload from HOME to BACKUP_DIR"},
    {.name = "import",
     .type = SCHEMA_OBJECT,
     .table = &conversion_table,
     .offset = offsetof(struct kind_data_format, import),
     .since = SCHEMA_0_6,
     .help = "runs on the newer system, and fills an empty HOME from that BACKUP_DIR. It must fail "
             "unless it has loaded everything"},
    {.name = "prepare",
     .type = SCHEMA_OBJECT,
     .table = &conversion_table,
     .offset = offsetof(struct kind_data_format, prepare),
     .since = SCHEMA_0_6,
     .help = "prepares HOME for the import on the newer system, before the workload is stopped"},
    {.name = NULL},
};

const struct schema_table kind_data_format_table = {
    .size = sizeof(struct kind_data_format),
    .fields = data_format_fields,
};
