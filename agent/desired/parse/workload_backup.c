/* A workload's spec.backup, and the copies that it gets without one. With exec it becomes the
 * CronWorkload NAME-backup, which runs on another node if there is one. That job has the workload's
 * environment, files and limits, but a user of its own, because the workload's may not exist there.
 */
#include <stdio.h>
#include <string.h>

#include "agent/desired/parse/build.h"
#include "agent/desired/versions.h"
#include "agent/desired/yaml/formats.h"

#define SUFFIX "-backup"
#define DEADLINE_S (366 * 86400) /* a missed dump is made up for, however late */
#define NIGHTLY "30 2 * * *"
#define NIGHTLY_KEEP 14
#define HOURLY "@hourly"
#define HOURLY_KEEP 24
#define DAILY_KEEP 14
#define WEEKLY_KEEP 8

static bool is_nightly(const struct desired_backup *backup)
{
    return !backup->folder || backup->stop;
}

static void fill_defaults(struct desired_backup *backup)
{
    if (backup->schedule == NULL)
        backup->schedule = is_nightly(backup) ? NIGHTLY : HOURLY;
    if (backup->keep == 0 && backup->keep_daily == 0)
        backup->keep_daily = DAILY_KEEP;
    if (backup->keep == 0 && backup->keep_weekly == 0)
        backup->keep_weekly = WEEKLY_KEEP;
    if (backup->keep == 0)
        backup->keep = is_nightly(backup) ? NIGHTLY_KEEP : HOURLY_KEEP;
    backup->verify_schedule = DESIRED_VERIFY_SCHEDULE;
}

/* Reads the command of spec.@field. */
static int read_hook(const struct object *object, const struct kind_workload *spec,
                     struct workload_item *item, const char *field, const struct kind_hook *hook,
                     struct desired_hook *out)
{
    size_t count = text_list_count(hook->exec->command);
    const char **command = arena_array(object->build->arena, count + 1, sizeof *command);
    char path[SCHEMA_PATH_MAX];
    int rc = 0;

    if (command == NULL)
        return report_no_memory(&object->build->report);
    for (size_t i = 0; i < count && rc == 0; i++) {
        snprintf(path, sizeof path, "spec.%s.exec.command[%zu]", field, i);
        rc = workload_text(object, spec, item, path, PLACE_ARGS, hook->exec->command[i],
                           &command[i]);
    }
    *out = (struct desired_hook){command, hook->timeout_s};
    return rc;
}

/* A backup.restore that can write outside its HOME might overwrite live data, so it runs in a
 * verification only if the manifest asks for one. */
static int read_verify(const struct object *object, const struct kind_workload *spec,
                       struct workload_item *item)
{
    const struct kind_verify *verify = spec->backup->verify;
    const struct desired_security *security = &item->workload.security;
    struct desired_backup *backup = &item->workload.backup;

    backup->verify_restores =
        spec->backup->restore != NULL &&
        (verify != NULL || (!security->writable_root && (security->writable_paths == NULL ||
                                                         security->writable_paths[0] == NULL)));
    if (verify == NULL)
        return 0;
    if (verify->schedule != NULL)
        backup->verify_schedule = verify->schedule;
    if (object_check_schedule(object, "spec.backup.verify.schedule", backup->verify_schedule) != 0)
        return ERR_INVALID;
    if (verify->suspend)
        backup->verify_schedule = NULL;
    return verify->hook.exec != NULL
               ? read_hook(object, spec, item, "backup.verify", &verify->hook, &backup->verify)
               : 0;
}

/* Reads what the manifest itself asks for. workload_add_default_copies adds the rest. */
static int read_current_copy(const struct object *object, const struct kind_workload *spec,
                             struct desired_backup *backup)
{
    enum desired_current_copy choice = spec->backup->current_copy;

    backup->starts_from_any_moment = choice == DESIRED_CURRENT_ALWAYS;
    backup->current =
        choice == DESIRED_CURRENT_ALWAYS || (choice == DESIRED_CURRENT_AUTO && !is_nightly(backup));
    if (backup->current && spec->pair != NULL)
        return object_error(object, "spec.backup.currentCopy",
                            "a pair has its standby instead: remove this line");
    return 0;
}

/* Only a lease shows that a silent node has stopped the workload, so failover makes a singleton. */
static int read_failover(const struct object *object, const struct kind_workload *spec,
                         struct desired_workload *w)
{
    static const char field[] = "spec.backup.failoverAfterSeconds";

    if (w->backup.failover_s == 0)
        return 0;
    if (spec->pair != NULL)
        return object_error(object, field, "a pair fails over to its standby: remove this line");
    if (spec->backup->current_copy == DESIRED_CURRENT_NEVER)
        return object_error(object, field,
                            "it needs a current copy to start from: remove currentCopy: never");
    if (w->replicas > 1)
        return object_error(object, field, "only a workload with one replica can have this");
    if (w->hand_over || w->order == DESIRED_ORDER_START_FIRST)
        return object_error(object, field,
                            "it allows only one process at a time: set updateStrategy to {order: "
                            "Recreate}");
    w->singleton = true;
    if (w->backup.current)
        return 0;
    w->backup.current = true;
    return object_uses(object, field, SCHEMA_0_8); /* earlier releases want currentCopy with it */
}

/* A move would leave such files behind. What an image writes is in its data folder. */
static bool keeps_files_elsewhere(const struct desired_workload *w)
{
    return w->image == NULL &&
           (w->security.writable_root || text_list_count(w->security.writable_paths) > 0);
}

void workload_add_default_copies(struct desired_workload *w)
{
    const struct kind_backup *written = w->spec->backup;
    struct desired_backup *backup = &w->backup;
    enum desired_current_copy choice =
        written != NULL ? written->current_copy : DESIRED_CURRENT_UNSET;

    /* A workload without a data setting counts too, because an earlier claim still binds it. */
    if (w->data == DESIRED_DATA_SCRATCH || backup->suspend)
        return;
    if (written == NULL) {
        backup->folder = backup->is_default = true;
        fill_defaults(backup);
    }
    if (backup->current || choice == DESIRED_CURRENT_NEVER || w->pair != NULL)
        return;
    backup->current = backup->is_current_default = true;
    backup->stays = choice == DESIRED_CURRENT_UNSET && keeps_files_elsewhere(w);
}

int workload_check_failover(struct build *build, const struct desired_workload *w)
{
    if (w->backup.failover_s == 0 || build->desired->singleton_failover)
        return 0;
    return report_add(&build->report, ERR_INVALID, w->file, w->line,
                      "spec.backup.failoverAfterSeconds: %s would stop whenever the other Pi is "
                      "off. Add singletonFailover: true to spec.defaults in cluster.yaml",
                      w->name);
}

int workload_read_backup(const struct object *object, const struct kind_workload *spec,
                         struct workload_item *item)
{
    const struct kind_backup *written = spec->backup;
    struct desired_backup *backup = &item->workload.backup;
    bool has_copies;
    int rc;

    if (written == NULL)
        return 0;
    /* A pushed app has that order and a backup, and its owner may add data: scratch to them. */
    backup->suspend =
        written->backup.suspend || (spec->data == DESIRED_DATA_SCRATCH && written->exec == NULL &&
                                    item->workload.order == DESIRED_ORDER_RECREATE);
    if (backup->suspend)
        return 0;
    *backup = written->backup;
    backup->folder = written->exec == NULL;
    fill_defaults(backup);
    backup->max_bytes = schema_value(&format_memory, written->max_size);
    backup->max_rate = schema_value(&format_memory, written->max_rate);
    if (object_check_schedule(object, "spec.backup.schedule", backup->schedule) != 0)
        return ERR_INVALID;
    if (written->exec != NULL && backup->stop)
        return object_error(object, "spec.backup.stop",
                            "exec dumps the running workload: remove either stop or exec");
    if (backup->before_update && spec->pair != NULL)
        return object_error(object, "spec.backup.beforeUpdate",
                            "a pair's update does not wait for a backup: remove this line");
    if (backup->before_update && !backup->folder && written->restore == NULL)
        return object_error(object, "spec.backup.beforeUpdate",
                            "a dump cannot be restored without backup.restore: add that");
    if (read_current_copy(object, spec, backup) != 0 ||
        read_failover(object, spec, &item->workload) != 0)
        return ERR_INVALID;
    has_copies = backup->folder || written->restore != NULL || backup->current;
    if (has_copies && spec->data == DESIRED_DATA_SCRATCH)
        return object_error(object, "spec.data",
                            "a scratch folder has no backups: remove this line or spec.backup");
    /* Copies belong to a kept folder. With data: onceWritten they begin with its first file, unless
     * it takes a stop or a dump to get any. */
    if (has_copies && (is_nightly(backup) || spec->data != DESIRED_DATA_ONCE_WRITTEN))
        item->workload.data = DESIRED_DATA_KEEP;
    rc = read_verify(object, spec, item);
    return rc == 0 && written->restore != NULL
               ? read_hook(object, spec, item, "backup.restore", written->restore, &backup->restore)
               : rc;
}

int workload_read_data_format(const struct object *object, const struct kind_workload *spec,
                              struct workload_item *item)
{
    const struct kind_data_format *written = spec->data_format;
    struct desired_data_format *format;

    if (written == NULL)
        return 0;
    if (spec->data_from != NULL)
        return object_error(object, "spec.dataFormat", "the folder belongs to %s: move this there",
                            spec->data_from);
    if ((written->export == NULL) != (written->import == NULL))
        return object_error(object, "spec.dataFormat",
                            "it needs both export and import, or neither");
    if (written->prepare != NULL && written->import == NULL)
        return object_error(object, "spec.dataFormat.prepare", "it needs export and import");
    if (written->export != NULL && spec->pair == NULL && spec->replicas > 1)
        return object_error(object, "spec.dataFormat.export",
                            "only a pair or a workload with one replica can have this");
    format = arena_array(object->build->arena, 1, sizeof *format);
    if (format == NULL)
        return report_no_memory(&object->build->report);
    item->workload.data_format = format;
    if (written->export == NULL)
        return 0;
    if (read_hook(object, spec, item, "dataFormat.export", written->export, &format->export) != 0)
        return ERR_INVALID;
    if (written->prepare != NULL && read_hook(object, spec, item, "dataFormat.prepare",
                                              written->prepare, &format->prepare) != 0)
        return ERR_INVALID;
    return read_hook(object, spec, item, "dataFormat.import", written->import, &format->import);
}

int workload_backup(const struct object *object, const struct desired_backup *backup)
{
    const struct kind_workload *spec = object->document->spec;
    struct kind_workload *cron = schema_new(object->build->arena, &kind_cron_table);
    const char **needs = arena_array(object->build->arena, 2, sizeof *needs);
    struct kind_metadata metadata = *object->document->metadata;
    struct kind_document document = {.metadata = &metadata, .spec = cron};
    struct object copy = *object;

    metadata.name = build_text(object->build, object->build->arena, "%s" SUFFIX, metadata.name);
    if (cron == NULL || needs == NULL)
        return report_no_memory(&object->build->report);
    if (!name_valid(metadata.name))
        return object_error(object, "spec.backup", "the name %s is too long", metadata.name);
    cron->command = spec->backup->exec->command;
    cron->env = spec->env;
    cron->env_from = spec->env_from;
    cron->resources = spec->resources;
    cron->files = spec->files;
    cron->packages = spec->packages;
    cron->disk = spec->disk;
    cron->build_from = spec->build != NULL ? object->document->metadata->name : spec->build_from;
    cron->downloads = spec->downloads;
    cron->variables = spec->variables;
    cron->restart = DESIRED_RESTART_ON_FAILURE;
    cron->stop_grace_s = spec->stop_grace_s;
    cron->security = spec->security;
    cron->network_policy = spec->network_policy;
    cron->logs = spec->logs;
    cron->schedule.expression = backup->schedule;
    cron->schedule.time_zone = backup->time_zone;
    cron->schedule.starting_deadline_s = DEADLINE_S;
    cron->schedule.suspend = spec->replicas == 0;
    cron->schedule.retry_lost = spec->backup->restore != NULL; /* a second dump is another copy */
    cron->apart_from = object->document->metadata->name;
    needs[0] = cron->apart_from;
    cron->depends_on = needs;
    copy.document = &document;
    object->build->objects++; /* graph_finish sizes its arrays by this count */
    return workload_read(&copy, true);
}
