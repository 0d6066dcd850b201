/* Runs every health condition: whatever degrades the status must also fire an alert. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "agent/core/health/alerts.h"
#include "agent/core/health/headline.h"
#include "agent/core/health/summary.h"
#include "agent/desired/kinds.h"
#include "tests/lib/linked_app.h"

#define NOON 1766491200
#define HOUR_MS 3600000

/* A cluster with one problem. Fields that are left out are healthy. */
struct example {
    const char *alert;
    enum status_health health;
    const char *secret_problem;
    const struct desired *desired;
    struct status_node node; /* the second of two */
    struct status_failed_push failed_push;
    struct status_vip vip;
    struct status_data data;
    struct status_pair pair;
    struct status_app app;
    struct status_instance instance;
    struct status_drift drift;
    struct status_trouble trouble;
};

static const struct status_object crashing = {.value.state = VALUE_BACKOFF};
static const struct status_object ready = {.value.state = VALUE_READY};
static const struct data_claim claim = {.instance = "db.0"};
static const struct data_claim claim_on_pi2 = {.instance = "db.0", .node_name = "pi2"};
static struct status_run failed_run = {.value = {.state = VALUE_RUN_ENDED, .exit_code = 3}};
static const struct value_suspend suspension;
static const struct kind_secret without_scope;
static const struct desired_recipient only_pi1 = {.node = "pi1"};
static const struct desired_secret secret = {.name = "db",
                                             .file = "db.yaml",
                                             .spec = &without_scope,
                                             .recipients = &only_pi1,
                                             .recipient_count = 1};
static const struct desired with_secret = {.secrets = &secret, .secret_count = 1};

/* A condition with a check function needs an example here. */
static const struct example examples[] = {
    {"SecretUnreadable", STATUS_DEGRADED, .secret_problem = "pi2 cannot open the secret db"},
    {"SecretOnOneCard", STATUS_OK, .desired = &with_secret},
    {"PairWaits", STATUS_FAILED, .pair = {"db", PAIR_WAITING, .text = "may be stale"}},
    {"PairRunsAlone", STATUS_DEGRADED, .pair = {"db", PAIR_ALONE, .serves = true, .text = "alone"}},
    {"PairNoFailover", STATUS_OK,
     .pair = {"db", PAIR_PAIRED, .serves = true, .text = "no witness"}},
    {"CardCloned", STATUS_FAILED, .node.state = STATUS_QUARANTINED},
    {"PiAway", STATUS_DEGRADED, .node.state = STATUS_DEAD},
    {"PiTooOld", STATUS_DEGRADED, .node.version = "0.6.0"},
    {"PiNotHeard", STATUS_DEGRADED, .node.deaf = true},
    {"CommitNotApplied", STATUS_DEGRADED, .node.commit.state = VALUE_COMMIT_DIVERGED},
    {"CommitNotApplied", STATUS_DEGRADED, .node.role = VALUE_ROLE_WITNESS,
     .failed_push = {.commit = "1234", .app = "", .runs = ""}},
    {"CommitUnhealthy", STATUS_DEGRADED, .node.unhealthy = "1234"},
    {"CommitHeld", STATUS_DEGRADED, .node.holdup.why = VALUE_HOLDUP_WAITING},
    {"CommitNotEverywhere", STATUS_DEGRADED, .node.commit.commit = "1234"},
    {"AddressHeldByNobody", STATUS_FAILED, .vip.name = "front"},
    {"AddressLeadsNowhere", STATUS_DEGRADED,
     .vip = {.name = "front", .owner = {1}, .unreached = "no ready pod"}},
    {"WorkloadWaitsForData", STATUS_FAILED,
     .data = {&claim, true, STATUS_DATA_WAITS, .text = "waits"}},
    {"DataFolderGone", STATUS_OK, .data = {&claim, true, STATUS_DATA_GONE, .text = "is missing"}},
    {"DataLeftBehind", STATUS_OK,
     .data = {&claim, false, STATUS_DATA_LEFT_BEHIND, .text = "has moved"}},
    {"DataFolderUnused", STATUS_OK, .data = {&claim, true, STATUS_DATA_UNUSED, .text = "has two"}},
    {"SystemsDiffer", STATUS_OK, .node.system = {13, 64}},
    {"DataUpgradeSlow", STATUS_DEGRADED, .node.system = {12, 64},
     .data = {&claim_on_pi2, true, .system = {12, 32}, .upgraded_by = "pi2"}},
    {"DataNeedsUpgrade", STATUS_FAILED, .node.system = {12, 64}, .app.count = 1,
     .data = {&claim_on_pi2, true, .system = {12, 32}},
     .instance = {.name = "db.0", .value.state = VALUE_FAILED}},
    {"NoRestorePoint", STATUS_OK,
     .app = {.app = "shop", .desired = 1, .ready = 1, .lacks_point = true}},
    {"CurrentCopyNotReady", STATUS_OK, .data = {&claim, true, .current.is_late = true}},
    {"RestoreUnfinished", STATUS_OK,
     .trouble = {"restore/shop", "pi2", .value.what = "is stopped"}},
    {"BackupOnSameCard", STATUS_OK,
     .data = {&claim, true, STATUS_DATA_SAME_CARD, .text = "one card"}},
    {"DataOnOneDisk", STATUS_OK, .data = {&claim, true, STATUS_DATA_ONE_DISK, .text = "one disk"}},
    {"K3sObjectDrifted", STATUS_DEGRADED,
     .app = {.kind = "Deployment", .object = &ready, .pending = "was changed"}},
    {"K3sObjectFailing", STATUS_DEGRADED,
     .app = {.kind = "Deployment", .object = &crashing, .desired = 1, .ready = 1}},
    {"WorkloadNotReady", STATUS_FAILED,
     .app = {.kind = "Deployment", .object = &crashing, .desired = 1}},
    {"WorkloadNotReady", STATUS_DEGRADED, .app = {.desired = 2, .ready = 1}},
    {"RouteCannotServe", STATUS_DEGRADED, .app = {.blocked_route = "wiki", .route_lacks = "auth"}},
    {"DatabaseOff", STATUS_OK, .app = {.desired = 1, .ready = 1, .database = "postgres"}},
    {"SuspendedWorkloadNotReady", STATUS_FAILED, .app = {.desired = 1, .suspended = &suspension}},
    {"SingletonNoFailover", STATUS_OK, .app.no_failover = "no router responds"},
    {"BackupOverdue", STATUS_OK, .app.backup_overdue = NOON},
    {"K3sBackupOverdue", STATUS_OK,
     .trouble = {"backup/k3s-overdue", "pi2", .value.what = "is overdue"}},
    {"BackupHistoryShort", STATUS_OK,
     .trouble = {"backup/history/db.0", "pi2", .value.what = "reach back only 3 days"}},
    {"RecoveryUnfinished", STATUS_OK,
     .trouble = {"offsite/restore", "pi2", .value.what = "the restore is not finished"}},
    {"OffsiteSnapshotsDamaged", STATUS_OK,
     .trouble = {"offsite/damage", "pi2", .value.what = "lack files"}},
    {"RemotePaused", STATUS_OK, .trouble = {"remote/paused", "pi2", .value.what = "is off"}},
    {"RemoteOutOfSync", STATUS_DEGRADED,
     .trouble = {"remote/refused", "pi2", .value.what = "refuses the push"}},
    {"CurrentCopyBehind", STATUS_OK,
     .trouble = {"backup/current/db.0", "pi2", .value.what = "falls behind"}},
    {"BackupFailed", STATUS_OK, .trouble = {"backup/db.0", "pi2", .value.what = "has failed"}},
    {"ServerTakesNoWrites", STATUS_FAILED,
     .trouble = {"writes/db.0", "pi2", .value.what = "db takes no writes"}},
    {"DatabaseReadOnly", STATUS_FAILED,
     .trouble = {"read-only/shop", "pi2", .value.what = "is read-only"}},
    {"ServerReportsProblem", STATUS_OK, .trouble = {"server", "pi2", .value.what = "db: is bad"}},
    {"BackupNotVerified", STATUS_OK, .trouble = {"verify/db.0", "pi2", .value.what = "is bad"}},
    {"DatabaseNotRestored", STATUS_FAILED,
     .trouble = {"unloaded", "pi2", .value.what = "is closed"}},
    {"CronFailed", STATUS_OK, .app = {.schedule = "@daily", .runs = &failed_run, .run_count = 1}},
    {"CronOverdue", STATUS_OK, .app = {.schedule = "@daily", .backup_overdue = NOON}},
    {"WorkloadCrashes", STATUS_OK, .app.count = 1,
     .instance = {.name = "backup.0", .node_alive = true, .value.state = VALUE_BACKOFF}},
    {"PiDrifted", STATUS_DEGRADED, .drift = {"app/web.0", "pi2", .value.what = "is stopped"}},
    {"K3sNodeNotReady", STATUS_DEGRADED,
     .trouble = {"k3s-node/pi1", "pi2", .value.what = "pi1 has not joined k3s"}},
    {"PoolOutsideNetwork", STATUS_FAILED,
     .trouble = {"network", "pi2", .value.what = "is outside"}},
    {"CardReplaced", STATUS_FAILED, .trouble = {"replaced", "pi2", .value.what = "was replaced"}},
    {"FirewallBlocksContainers", STATUS_DEGRADED,
     .trouble = {"firewall", "pi2", .value.what = "a firewall drops"}},
    {"IsolationNotEnforced", STATUS_OK,
     .trouble = {"unenforced/network", "pi2", .value.what = "no nft"}},
    {"DiskFull", STATUS_DEGRADED, .trouble = {"disk", "pi2", .value.what = "it is full: lost"}},
    {"AppFillsDisk", STATUS_FAILED, .trouble = {"filler/web", "pi2", .value.what = "it fills"}},
    {"DiskNearlyFull", STATUS_OK, .trouble = {"space", "pi2", .value.what = "nearly full"}},
    {"AddedDiskFails", STATUS_DEGRADED, .trouble = {"disks/usb", "pi2", .value.what = "unplugged"}},
    {"FolderHangs", STATUS_DEGRADED, .trouble = {"shares", "pi2", .value.what = "no answer"}},
    {"AddedDiskNearlyFull", STATUS_OK, .trouble = {"disk-space/usb", "pi2", .value.what = "full"}},
    {"DiskHasUnusedData", STATUS_OK, .trouble = {"unused-data/usb", "pi2", .value.what = "data"}},
    {"DataNotMoved", STATUS_OK, .trouble = {"relocation/web", "pi2", .value.what = "no room"}},
    {"TieBreakerSilent", STATUS_OK, .trouble = {"tie-breaker", "pi2", .value.what = "no router"}},
    {"RouterNotTieBreaker", STATUS_OK, .trouble = {"router", "pi2", .value.what = "is new"}},
    {"SystemUpdateStopped", STATUS_OK, .trouble = {"system/stopped", "pi2", .value.what = "ends"}},
    {"SystemUpdateSlow", STATUS_OK, .trouble = {"system/turn", "pi2", .value.what = "installs"}},
    {"PiNeedsRestart", STATUS_OK, .trouble = {"system/restart", "pi2", .value.what = "a reboot"}},
    {"NewerImage", STATUS_OK, .trouble = {"newer-image/web", "pi2", .value.what = "has moved"}},
    {"NewerVersion", STATUS_OK, .trouble = {"newer-version/web", "pi2", .value.what = "has 2"}},
    {"ImageUpdated", STATUS_OK, .trouble = {"image-updated/web", "pi2", .value.what = "is new"}},
    {"ImageNotUpdated", STATUS_OK, .trouble = {"image-not-updated/web", "pi2", .value.what = "no"}},
    {"Undervoltage", STATUS_OK, .trouble = {"power", "pi2", .value.what = "has had undervoltage"}},
    {"CertificateInvalid", STATUS_DEGRADED,
     .trouble = {"certificate", "pi2", .value.what = "has expired"}},
    {"CertificateInvalid", STATUS_OK,
     .trouble = {"certificate", "pi2", .value.what = "ends soon",
                 .details.code = PROBLEM_CERTIFICATE_EXPIRES}},
    {"OffsiteBackupFailed", STATUS_OK,
     .trouble = {"offsite/backup", "pi2", .value.what = "off-site backup: no disk is mounted"}},
    {"CertificateMissing", STATUS_DEGRADED, .trouble = {"https", "pi2", .value.what = "has none"}},
    {"CertificateNotRenewed", STATUS_OK, .trouble = {"renewal", "pi2", .value.what = "fails"}},
    {"AppPushedTwice", STATUS_OK,
     .trouble = {"conflict/shop", "pi2", .value.what = "shop was pushed"}},
    {"AppHasOpening", STATUS_OK, .trouble = {"open/shop", "pi2", .value.what = "shop is open"}},
    {"PasswordHasBypass", STATUS_OK,
     .trouble = {"bypass/shop", "pi2", .value.what = "shop has another way"}},
    {"SecretNotSealed", STATUS_OK,
     .trouble = {"plain-secret/shop", "pi2", .value.what = "shop has a secret"}},
    {"AppHeldBack", STATUS_OK, .trouble = {"held/shop", "pi2", .value.what = "shop is held back"}},
    {"WorkloadFails", STATUS_OK, .trouble = {"failing/replica", "pi2", .value.what = "crashes"}},
    {"PiHasTrouble", STATUS_DEGRADED, .trouble = {"diskette", "pi2", .value.what = "is stuck"}},
};

/* Whatever ends "All good" is in the summary, with a step that leads further than to the status. */
static void check_summary(const struct status *status, const struct condition *condition)
{
    struct summary summary;
    char next[ADVICE_MAX];

    summary_make(status, NULL, &summary);
    summary_write_next(&summary, NULL, next);
    assert_int_equal(summary.state == SUMMARY_OK, strstr(status->headline, "All good") != NULL);
    if (summary.state == SUMMARY_OK || condition->has_remedy)
        return;
    if (next[0] == '\0' || strstr(next, "agentctl status") != NULL || strchr(next, '{') != NULL)
        fail_msg("%s has the next step \"%s\"", condition->name, next);
}

/* Lets the problem last for an hour and returns the one alert that it must fire. */
static const struct alert *run_example(struct example e)
{
    static struct alerts alerts;
    struct status_node nodes[] = {{.name = "pi1", .system = {12, 64}}, e.node};
    struct status_app apps[] = {e.app, {.name = "postgres", .app = "postgres", .off = true}};
    struct status status = {.now = NOON,
                            .desired = e.desired,
                            .failed_push = e.failed_push,
                            .nodes = nodes,
                            .node_count = 2,
                            .vips = &e.vip,
                            .vip_count = e.vip.name != NULL,
                            .data = &e.data,
                            .data_count = e.data.claim != NULL,
                            .pairs = &e.pair,
                            .pair_count = e.pair.name != NULL,
                            .apps = apps,
                            .app_count = e.app.database != NULL ? 2 : 1,
                            .instances = &e.instance,
                            .instance_count = e.app.count,
                            .drifts = &e.drift,
                            .drift_count = e.drift.node_name != NULL,
                            .troubles = &e.trouble,
                            .trouble_count = e.trouble.node_name != NULL};

    nodes[1].name = "pi2";
    apps[0].name = "backup";
    if (apps[0].app == NULL)
        apps[0].app = "backup";
    if (e.app.database != NULL)
        status.desired = linked_app(apps[0].name, e.app.database, NULL);
    if (e.secret_problem != NULL)
        problem_describe(&status.secret_problem, "%s", e.secret_problem);
    headline_evaluate(&status);
    alerts.count = 0;
    for (int64_t ms = 0; ms < HOUR_MS; ms += ALERTS_INTERVAL_MS)
        alerts_update(&alerts, &status, (mono_t){ms});
    if (status.health != e.health || alerts.count != 1 || !alerts.list[0].fires)
        fail_msg("%s: %zu alerts with the status: %s", e.alert, alerts.count, status.headline);
    assert_string_equal(alerts.list[0].condition->name, e.alert);
    assert_true(alerts.list[0].summary[0] != '\0');
    check_summary(&status, alerts.list[0].condition);
    return &alerts.list[0];
}

static void every_condition_fires_its_alert(void **state)
{
    const struct condition *c;

    (void)state;
    for (size_t i = 0; (c = conditions_get(i)) != NULL; i++) {
        struct example trouble = {c->name, STATUS_DEGRADED, .trouble.node_name = "pi2"};
        bool tested = false;

        if (c->trouble != NULL && c->check == NULL && !c->is_cause) {
            snprintf(trouble.trouble.subject, sizeof trouble.trouble.subject, "%s", c->trouble);
            tested = run_example(trouble)->condition == c;
        }
        for (size_t k = 0; k < sizeof examples / sizeof examples[0]; k++)
            if (strcmp(examples[k].alert, c->name) == 0)
                tested = run_example(examples[k])->condition == c;
        if (!tested)
            fail_msg("%s has no example, or its name is used twice", c->name);
    }
}

static void the_next_step_of_an_alert_has_real_names(void **state)
{
    static const struct {
        struct example example;
        const char *next;
    } cases[] = {
        {{"WorkloadCrashes", STATUS_OK, .app.count = 1,
          .instance = {.name = "web.0", .node_alive = true, .value.state = VALUE_BACKOFF}},
         "Run agentctl logs -p web.0 to see why."},
        {{"BackupNotVerified", STATUS_OK, .trouble = {"verify/db.0", "pi2", .value.what = "fails"}},
         "Fix the cause, then run agentctl restore db.0 --verify."},
        {{"PiHasTrouble", STATUS_DEGRADED, .trouble = {"clock", "pi2", .value.what = "is wrong"}},
         "Run sudo agentctl doctor on pi2."},
        {{"K3sNodeNotReady", STATUS_DEGRADED,
          .trouble = {"k3s-node/pi2", "pi1", .value.what = "is not ready"}},
         "Run kubectl get nodes, and read the k3s log on pi2."},
        {{"K3sBackupOverdue", STATUS_OK,
          .trouble = {"backup/k3s-overdue", "pi2", .value.what = "is late"}},
         "Run agentctl data, then agentctl data backup NAME to see why."},
        /* The trouble itself names the command that finds what is large. */
        {{"AppFillsDisk", STATUS_FAILED, .trouble = {"filler/web", "pi2", .value.what = "fills"}},
         "Delete what is not needed. Then run agentctl apps to see whether it has started again."},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct alert *alert = run_example(cases[i].example);
        char next[ADVICE_MAX] = "";
        struct advice advice;

        next_step_make(alert->condition, &alert->names, &advice);
        advice_append(&advice, NULL, "", next, sizeof next);
        assert_string_equal(next, cases[i].next);
    }
}

static void a_summary_ends_at_a_whole_character(void **state)
{
    const struct example e = {"DiskFull", STATUS_DEGRADED,
                              .trouble = {"disk", "pi2", .value.what = "\xc3\xa4 \xc3"}};

    (void)state;
    assert_string_equal(run_example(e)->summary, "pi2: \xc3\xa4 ");
}

static void a_copy_to_another_system_is_not_awaited(void **state)
{
    struct status_node nodes[] = {{.name = "pi1", .system = {12, 64}},
                                  {.name = "pi2", .system = {12, 32}}};
    struct status_data data = {&claim_on_pi2, true, .system = {12, 32}};
    struct status_pair pair = {"db", PAIR_COPYING, "pi2", "pi1", .serves = true, .text = "copies"};
    const struct status status = {.nodes = nodes,
                                  .node_count = 2,
                                  .data = &data,
                                  .data_count = 1,
                                  .pairs = &pair,
                                  .pair_count = 1};
    struct summary summary;

    (void)state;
    summary_make(&status, NULL, &summary);
    assert_string_equal(summary.next[0].commands[0], "agentctl data move --all --convert");
    pair.copied_percent = 1; /* both systems have the same server after all */
    summary_make(&status, NULL, &summary);
    assert_string_equal(summary.next[0].commands[0], "agentctl logs db");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_condition_fires_its_alert),
        cmocka_unit_test(the_next_step_of_an_alert_has_real_names),
        cmocka_unit_test(a_summary_ends_at_a_whole_character),
        cmocka_unit_test(a_copy_to_another_system_is_not_awaited),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
