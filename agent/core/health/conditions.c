/* The names and summaries of alerts that also have a Prometheus rule
 * (provisioning/catalog/prometheus) match that rule, so that users see them once. */
#include "agent/core/health/conditions.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "agent/core/health/conditions_inside.h"
#include "agent/core/health/deploying.h"
#include "agent/core/health/next_step.h"
#include "proto/base/encoding.h"
#include "proto/base/shorten.h"
#include "proto/base/text.h"
#include "proto/base/trouble_subjects.h"

/* A format may cut a text, such as quoted output, within a character, which JSON does not allow. */
static void drop_cut_characters(char *text)
{
    size_t length = strlen(text), kept = 0;

    for (size_t at = 0; at < length;) {
        size_t size = utf8_sequence(text + at, length - at);

        memmove(text + kept, text + at, size);
        kept += size;
        at += size > 0 ? size : 1;
    }
    text[kept] = '\0';
}

/* Sets the subject and the status line of @out. Returns true, for a check function to return. */
bool describe_finding(struct finding *out, const char *subject, const char *format, ...)
{
    va_list args;

    snprintf(out->subject, sizeof out->subject, "%s", subject);
    va_start(args, format);
    vsnprintf(out->headline, sizeof out->headline, format, args);
    va_end(args);
    drop_cut_characters(out->headline);
    return true;
}

bool describe_problem(struct finding *out, const char *subject, const char *lead, const char *text,
                      const struct problem *details)
{
    out->statement[0] = '\0';
    if (details->what[0] != '\0')
        shorten_format(out->statement, sizeof out->statement, "%s%s", lead, details->what);
    drop_cut_characters(out->statement);
    if (advice_is_given(&details->next))
        out->remedy = &details->next;
    return describe_finding(out, subject, "%s%s", lead, text);
}

static bool check_secrets(const struct status *status, size_t i, struct finding *out)
{
    char text[STATUS_HEADLINE_MAX];

    (void)i;
    problem_write(&status->secret_problem, text, sizeof text);
    return text[0] != '\0' && describe_problem(out, "", "", text, &status->secret_problem);
}

/* For problems that must not block pushes and upgrades: a failed backup, or an undervoltage, which
 * counts until the next boot. */
static bool leave_healthy(const struct status *status, size_t i, struct finding *out)
{
    (void)status;
    (void)i;
    out->health = STATUS_OK;
    return true;
}

/* Its row has the same advice as the trouble, and an alert is to say that once. */
static bool check_image_note(const struct status *status, size_t i, struct finding *out)
{
    shorten_format(out->summary, sizeof out->summary, "%s", out->statement);
    return leave_healthy(status, i, out);
}

static bool count_as_failed(const struct status *status, size_t i, struct finding *out)
{
    (void)status;
    (void)i;
    out->health = STATUS_FAILED;
    return true;
}

/* Its effect makes it come before the restarts that the other Pis still need. */
static bool check_system_stopped(const struct status *status, size_t i, struct finding *out)
{
    snprintf(out->effect, sizeof out->effect, "No further Pi is updated.");
    return leave_healthy(status, i, out);
}

/* ---- virtual addresses ---- */

static bool check_vip_unowned(const struct status *status, size_t i, struct finding *out)
{
    static const struct advice move_pool = {
        "Give that Pi another address, or move the pool with {}", {"agentctl pool FIRST-LAST"}};
    const struct status_vip *v = &status->vips[i];
    bool has_reason = v->foreign || v->own || v->waits || v->address.family == 0;
    char lead[FINDING_SUMMARY_MAX];

    if (v->owner.v != 0)
        return false;
    out->health = STATUS_FAILED;
    snprintf(out->summary, sizeof out->summary, "No node holds the virtual IP %s", v->name);
    snprintf(lead, sizeof lead, "The virtual IP %s is ", v->name);
    describe_problem(out, v->name, lead, has_reason ? v->reason : "held by nobody",
                     &v->reason_details);
    if (v->own) {
        memcpy(out->statement, out->headline, sizeof out->statement);
        out->remedy = &move_pool;
        advice_append(out->remedy, NULL, ". ", out->headline, sizeof out->headline);
    }
    return true;
}

static bool check_vip_backend(const struct status *status, size_t i, struct finding *out)
{
    const struct status_vip *v = &status->vips[i];
    char lead[FINDING_SUMMARY_MAX];

    if (v->owner.v == 0 || v->unreached[0] == '\0')
        return false;
    snprintf(lead, sizeof lead, "The virtual IP %.60s has no backend: ", v->name);
    return describe_problem(out, v->name, lead, v->unreached, &v->unreached_details);
}

/* ---- certificates, k3s and drift on a node ---- */

/* Clients still accept a certificate that only expires soon, so the cluster is healthy. */
static bool check_certificate(const struct status *status, size_t i, struct finding *out)
{
    if (status->troubles[i].details.code == PROBLEM_CERTIFICATE_EXPIRES)
        out->health = STATUS_OK;
    return true;
}

/* The old certificate is still valid; once it is not, the trouble "https" replaces this one. */
static bool check_renewal(const struct status *status, size_t i, struct finding *out)
{
    out->health = STATUS_OK;
    return status->troubles[i].value.what[0] != '\0';
}

/* Trouble @i is about the Node of a member. It counts only if nothing else explains it: the member
 * is alive, and says that its k3s is running. */
static bool check_k3s_node(const struct status *status, size_t i, struct finding *out)
{
    const struct status_trouble *t = &status->troubles[i];
    const char *name = strchr(t->subject, '/') + 1;
    bool alive = false;

    for (size_t k = 0; k < status->node_count; k++)
        if (strcmp(status->nodes[k].name, name) == 0)
            alive = status->nodes[k].state == STATUS_ALIVE;
    for (size_t k = 0; k < status->trouble_count; k++)
        if (strcmp(status->troubles[k].subject, "k3s") == 0 &&
            strcmp(status->troubles[k].node_name, name) == 0)
            return false;
    advice_set(&out->next, "Run kubectl get nodes, and read the k3s log on %s.", name);
    return alive && describe_problem(out, name, "", t->value.what, &t->details);
}

static bool check_node_drift(const struct status *status, size_t i, struct finding *out)
{
    const struct status_drift *d = &status->drifts[i];
    const char *slash = strchr(d->subject, '/');

    out->since = d->value.since;
    advice_set(&out->next, "Undo the change on %s, or commit it to the repository.", d->node_name);
    return describe_finding(out, d->node_name, "%.80s %.90s on %.40s; left as it is (drift: warn)",
                            slash != NULL ? slash + 1 : d->subject, d->value.what, d->node_name);
}

/* ---- the list; docs/reference/alerts.md describes each alert ---- */

/* clang-format off */
static const struct condition conditions[] = {
    {"SecretUnreadable", "",
     {"Run {} to get the command that seals it again.", {"agentctl status"}},
     CONDITION_SECRETS, check_secrets, .delay_s = 300, .has_remedy = true},

    {"PairWaits", "workload",
     {"Run {} to see what it waits for and how to fix it.", {"agentctl status"}},
     CONDITION_PAIR, check_pair_stopped, .delay_s = 60, .critical = true, .has_remedy = true,
     .may_be_deploying = true},
    {"PairRunsAlone", "workload",
     {"Run {} to see why it has no current standby.", {"agentctl status"}},
     CONDITION_PAIR, check_pair_alone, .delay_s = 300, .has_remedy = true,
     .may_be_deploying = true},
    {"PairNoFailover", "workload",
     {"Add a witness, or run {} to check the router.", {"agentctl doctor"}},
     CONDITION_PAIR, check_pair_manual, .delay_s = 600, .is_note = true},

    {"CardCloned", "node",
     {"An SD card was cloned. Stop one of the two, rename its state directory and join it again.",
      {0}},
     CONDITION_NODE, check_node_cloned, .delay_s = 60, .critical = true, .has_remedy = true},
    {ALERT_NODE_DEAD, "node",
     {"Check its power and WiFi. Run {} on another Pi to see since when.", {"agentctl members"}},
     CONDITION_NODE, check_node_dead, .delay_s = 60, .critical = true, .explains = true},
    {"PiTooOld", "node", {"Run {} to see which version to install.", {"agentctl status"}},
     CONDITION_NODE, check_node_too_old, .delay_s = 60, .explains = true, .has_remedy = true},
    {"PiNotHeard", "node",
     {"Packets arrive in one direction only. Check both Pis' firewalls.", {0}},
     CONDITION_NODE, check_node_deaf, .delay_s = 300},
    {"CommitNotApplied", "node", {"Run {} to see the result of each commit.", {"agentctl history"}},
     CONDITION_NODE, check_commit_refused, .delay_s = 60},
    {"CommitUnhealthy", "commit", {"Run {} to see why. Push a fix or a revert.", {"agentctl apps"}},
     CONDITION_NODE, check_commit_unhealthy, .delay_s = 600, .follow_up = true},
    {"CommitHeld", "node", {"Run {} to see which commit each node runs.", {"agentctl status"}},
     CONDITION_NODE, check_commit_held, .delay_s = COMMIT_HELD_S, .follow_up = true,
     .may_be_deploying = true},

    {"AddressHeldByNobody", "vip", {"Run {} to see why.", {"agentctl vip"}},
     CONDITION_VIP, check_vip_unowned, .delay_s = 60, .critical = true, .may_be_deploying = true},
    {"AddressLeadsNowhere", "vip", {"Run {} to see each port's backends.", {"agentctl routes"}},
     CONDITION_VIP, check_vip_backend, .delay_s = 300, .follow_up = true},

    {"WorkloadWaitsForData", "instance",
     {"Run {} to list its folders and copies.", {"agentctl data"}},
     CONDITION_DATA, check_data, .data = STATUS_DATA_WAITS, .delay_s = 120, .critical = true,
     .has_remedy = true, .may_be_deploying = true},
    {"DataUpgradeSlow", "instance", {"Wait. To see how far it is, run {}.", {"agentctl data"}},
     CONDITION_DATA, check_data_upgrade, .delay_s = 1800, .explains = true},
    {"DataNeedsUpgrade", "instance", {"Run {}.", {"agentctl data move --all --convert"}},
     CONDITION_DATA, check_data_too_old, .delay_s = 120, .critical = true, .has_remedy = true,
     .intermittent = true},
    {"DataFolderGone", "instance",
     {"Put the files back, or run {}. If they do not matter, use data: scratch.",
      {"agentctl restore {name}"}},
     CONDITION_DATA, check_data, .data = STATUS_DATA_GONE, .delay_s = 300, .is_note = true,
     .has_remedy = true},
    {"DataLeftBehind", "instance",
     {"Run {} to list its folders. Nothing was deleted.", {"agentctl data"}},
     CONDITION_DATA, check_data, .data = STATUS_DATA_LEFT_BEHIND, .delay_s = 0, .is_note = true,
     .has_remedy = true},
    {"DataFolderUnused", "instance",
     {"Run {} to list both. Pick one with restore, or delete one with data remove.",
      {"agentctl data"}},
     CONDITION_DATA, check_data, .data = STATUS_DATA_UNUSED, .delay_s = 600, .is_note = true,
     .has_remedy = true},
    {"BackupOnSameCard", "instance",
     {"The next backup goes to another Pi, if the cluster has one.", {0}},
     CONDITION_DATA, check_data, .data = STATUS_DATA_SAME_CARD, .delay_s = 600, .is_note = true,
     .has_remedy = true},
    {"DataOnOneDisk", "instance",
     {"Add a disk to another Pi, or set up an off-site backup.", {0}},
     CONDITION_DATA, check_data, .data = STATUS_DATA_ONE_DISK, .delay_s = 600, .is_note = true,
     .has_remedy = true},

    {"K3sObjectDrifted", "workload",
     {"Undo the change in k3s, or commit it to the repository.", {0}},
     CONDITION_APP, check_object_drift, .delay_s = 1800},
    {"WorkloadNotReady", "workload", {"Run {} to see why.", {"agentctl apps"}},
     CONDITION_APP, check_replicas, .delay_s = 300, .follow_up = true, .may_be_deploying = true},
    {"SuspendedWorkloadNotReady", "workload",
     {"Run {} to see why. Its app gets no new commits until you run {}.",
      {"agentctl apps", "agentctl resume APP"}},
     CONDITION_APP, check_suspended_replicas, .delay_s = 1800, .follow_up = true},
    {"SingletonNoFailover", "workload",
     {"Run {} to see why, or add a witness.", {"agentctl status"}},
     CONDITION_APP, check_singleton, .delay_s = 600, .is_note = true},
    {"RouteCannotServe", "route",
     {"Push the workload that it needs, with at least one replica.", {0}},
     CONDITION_APP, check_route, .delay_s = 60},
    {"DatabaseOff", "workload", {"Push its database server with one replica.", {0}},
     CONDITION_APP, check_database_off, .delay_s = 60, .is_note = true, .explains = true},
    {"K3sObjectFailing", "workload",
     {"Run {} to see why. Push a fix or a revert.", {"agentctl apps"}},
     CONDITION_APP, check_object_failing, .delay_s = 300, .intermittent = true, .follow_up = true},
    {"BackupOverdue", "workload", {"Run {} to see why.", {"agentctl data backup {name}"}},
     CONDITION_APP, check_backup_overdue, .delay_s = 0, .is_note = true, .follow_up = true},
    {"CronFailed", "workload",
     {"Run {} to see why. To try it again, run {}.",
      {"agentctl logs {name}", "agentctl cron run {name}"}},
     CONDITION_APP, check_failed_run, .delay_s = 300, .is_note = true},
    {"CronOverdue", "workload", {"Run {} to see its last runs.", {"agentctl cron"}},
     CONDITION_APP, check_backup_age, .delay_s = 0, .follow_up = true},
    {"WorkloadCrashes", "instance", {"Run {} to see why.", {"agentctl logs -p {name}"}},
     CONDITION_INSTANCE, check_crash_loop, .delay_s = 120, .intermittent = true},
    {"PiDrifted", "node", {"Undo the change on {node}, or commit it to the repository.", {0}},
     CONDITION_DRIFT, check_node_drift, .delay_s = 1800},

    {"PoolOutsideNetwork", "node",
     {"Run {} to get the command that moves the pool.", {"agentctl status"}},
     CONDITION_TROUBLE, .trouble = "network", .delay_s = 60, .critical = true, .is_cause = true,
     .has_remedy = true},
    {"RouterNotTieBreaker", "node",
     {"Switch both Pis on, and connect them to the same router.", {0}},
     CONDITION_TROUBLE, leave_healthy, .trouble = "router", .delay_s = 600, .is_note = true},
    {"TieBreakerSilent", "node",
     {"Check the router and {node}'s default route, or add a witness.", {0}},
     CONDITION_TROUBLE, check_tie_breaker, .trouble = "tie-breaker", .delay_s = 300, .is_note = true},
    {"FirewallBlocksContainers", "node",
     {"Let the firewall of {node} accept and forward all packets of the interfaces covey*.", {0}},
     CONDITION_TROUBLE, .trouble = "firewall", .delay_s = 60},
    {"IsolationNotEnforced", "node", {"Run {} on {node}.", {"sudo agentctl doctor"}},
     CONDITION_TROUBLE, leave_healthy, .trouble = "unenforced/", .delay_s = 300, .is_note = true},
    {"DiskFull", "node", {"Run {} on {node} to check the disk.", {"sudo agentctl doctor"}},
     CONDITION_TROUBLE, check_disk, .trouble = "disk", .delay_s = 60, .critical = true,
     .explains = true},
    {"AppFillsDisk", "node",
     {"Delete what is not needed. Then run {} to see whether it has started again.", {"agentctl apps"}},
     CONDITION_TROUBLE, .trouble = "filler/", .delay_s = 0, .is_cause = true, .stops_app = true},
    {"DiskNearlyFull", "node",
     {"Run {} to see the folders' sizes, and make room.", {"agentctl data"}},
     CONDITION_TROUBLE, check_space, .trouble = "space", .delay_s = 60, .is_note = true},
    {"AddedDiskFails", "node", {"Run {} to see each disk.", {"agentctl disk"}},
     CONDITION_TROUBLE, .trouble = TROUBLE_DISK, .delay_s = 60, .has_remedy = true},
    {"FolderHangs", "node", {"Check that the NAS or the disk of {node} is switched on.", {0}},
     CONDITION_TROUBLE, .trouble = "shares", .delay_s = 60},
    {"AddedDiskNearlyFull", "node",
     {"Run {} to see the folders' sizes, and make room.", {"agentctl data"}},
     CONDITION_TROUBLE, leave_healthy, .trouble = TROUBLE_DISK_SPACE, .delay_s = 60, .is_note = true},
    {"DataNotMoved", "node", {"Fix the cause. The move is tried again every minute.", {0}},
     CONDITION_TROUBLE, leave_healthy, .trouble = TROUBLE_RELOCATION, .delay_s = 300, .is_note = true},
    {"DiskHasUnusedData", "node",
     {"It may have writes that its app lacks. Copy what you need, then delete that folder.", {0}},
     CONDITION_TROUBLE, leave_healthy, .trouble = TROUBLE_UNUSED_DATA, .delay_s = 600, .is_note = true},
    {"CardReplaced", "node",
     {"Switch {node} off only if {} on another Pi calls it revoked.", {"agentctl node list"}},
     CONDITION_TROUBLE, .trouble = TROUBLE_REPLACED, .delay_s = 0, .is_cause = true, .has_remedy = true},
    {"CardWearsOut", "node", {"See dmesg on {node}, and copy its card to a new one.", {0}},
     CONDITION_TROUBLE, .trouble = "card", .delay_s = 0},
    {"Undervoltage", "node",
     {"Use the official power supply and a short cable, then reboot {node}.", {0}},
     CONDITION_TROUBLE, leave_healthy, .trouble = "power", .delay_s = 0, .is_note = true},
    {"SystemUpdateStopped", "node",
     {"Fix the cause, then run {}. To give up, run {}.",
      {"agentctl system update", "agentctl system cancel"}},
     CONDITION_TROUBLE, check_system_stopped, .trouble = "system/stopped", .delay_s = 0,
     .is_note = true},
    {"SystemUpdateSlow", "node", {"Wait. To see how far it is, run {}.", {"agentctl system"}},
     CONDITION_TROUBLE, leave_healthy, .trouble = "system/turn", .delay_s = 1800, .is_note = true},
    {"PiNeedsRestart", "node",
     {"To restart what needs it, one Pi at a time, run {}.", {"agentctl system update"}},
     CONDITION_TROUBLE, leave_healthy, .trouble = "system/restart", .delay_s = 1800,
     .is_note = true},
    {"NewerImage", "node", {"To take it, run {}.", {"agentctl image update --all"}},
     CONDITION_TROUBLE, check_image_note, .trouble = TROUBLE_NEWER_IMAGE, .delay_s = 1800,
     .is_note = true},
    /* An owner may keep PostgreSQL 16 for years, and all is good meanwhile. */
    {"NewerVersion", "node",
     {"Read that version's notes on upgrading. To see how to take it, run {}.", {"agentctl image check"}},
     CONDITION_TROUBLE, check_image_note, .trouble = TROUBLE_NEWER_VERSION, .delay_s = 1800},
    {"ImageUpdated", "node", {"If it does not work as before, run {}.", {"agentctl rollback {name}"}},
     CONDITION_TROUBLE, check_image_note, .trouble = TROUBLE_IMAGE_UPDATED, .delay_s = 0,
     .is_note = true},
    {"ImageNotUpdated", "node", {"To see its last changes, run {}.", {"agentctl releases {name}"}},
     CONDITION_TROUBLE, check_image_note, .trouble = TROUBLE_IMAGE_NOT_UPDATED, .delay_s = 0,
     .is_note = true},
    {"K3sBackupOverdue", "node",
     {"Run {}, then {} to see why.", {"agentctl data", "agentctl data backup NAME"}},
     CONDITION_TROUBLE, leave_healthy, .trouble = "backup/k3s-overdue", .delay_s = 0,
     .is_note = true},
    {"BackupHistoryShort", "node",
     {"Run {} to see the copies that are left.", {"agentctl data list {name}"}},
     CONDITION_TROUBLE, leave_healthy, .trouble = "backup/history/", .delay_s = 0, .is_note = true},
    {"CurrentCopyBehind", "node",
     {"Covey keeps trying. Run {} to see how far the copy is behind.", {"agentctl data"}},
     CONDITION_TROUBLE, leave_healthy, .trouble = "backup/current/", .delay_s = 300, .is_note = true},
    {"BackupFailed", "node",
     {"It is retried. Run {} to see the newest copy's age.", {"agentctl data"}},
     CONDITION_TROUBLE, leave_healthy, .trouble = "backup/", .delay_s = 900, .is_note = true},
    {"DatabaseNotRestored", "node", {"Run {}, and restore or import each database that it marks.", {"agentctl db list"}},
     CONDITION_TROUBLE, .trouble = "unloaded", .delay_s = 0, .is_cause = true, .stops_app = true},
    {"RestoreUnfinished", "node", {"Run {} to see why.", {"agentctl restore {name} --list"}},
     CONDITION_TROUBLE, check_restore, .trouble = "restore/", .delay_s = 1800, .is_note = true,
     .explains = true},
    {"BackupNotVerified", "node", {"Fix the cause, then run {}.", {"agentctl restore {name} --verify"}},
     CONDITION_TROUBLE, leave_healthy, .trouble = "verify/", .delay_s = 0, .is_note = true},
    {"ServerTakesNoWrites", "node",
     {"Remove that cause. To read the server's log, run: {}", {"agentctl logs {name}"}},
     CONDITION_TROUBLE, count_as_failed, .trouble = TROUBLE_WRITES, .delay_s = 60, .critical = true},
    {"DatabaseReadOnly", "node",
     {"Type this into {}, and restart the app: BEGIN READ WRITE; ALTER DATABASE :DBNAME RESET "
      "default_transaction_read_only; ALTER ROLE :USER RESET default_transaction_read_only; COMMIT;",
      {"agentctl db open {name}"}},
     CONDITION_TROUBLE, count_as_failed, .trouble = TROUBLE_READ_ONLY, .delay_s = 60},
    {"ServerReportsProblem", "node",
     {"Do what the server says. To see what came before, run {}.", {"agentctl events"}},
     CONDITION_TROUBLE, leave_healthy, .trouble = "server", .delay_s = 300, .is_note = true},
    {"RecoveryUnfinished", "node", {"Run {} to see how far it is.", {"agentctl events"}},
     CONDITION_TROUBLE, check_recovery, .trouble = "offsite/restore", .delay_s = 1800,
     .is_note = true, .explains = true},
    {"OffsiteSnapshotsDamaged", "node",
     {"Run {}.", {"ssh covey@{node}.local offsite remove damaged"}},
     CONDITION_TROUBLE, leave_healthy, .trouble = "offsite/damage", .delay_s = 0, .is_note = true},
    {"OffsiteBackupFailed", "node",
     {"It is retried. Run {}.", {"ssh covey@{node}.local offsite backup"}},
     CONDITION_TROUBLE, leave_healthy, .trouble = "offsite/", .delay_s = 300, .is_note = true},
    {"RemoteSilent", "node",
     {"Workloads keep running. Check the remote's URL and the network.", {0}},
     CONDITION_TROUBLE, .trouble = "remote", .delay_s = 300},
    {"RemotePaused", "node", {"Commands keep working. Run {} to see why.", {"agentctl remote"}},
     CONDITION_TROUBLE, leave_healthy, .trouble = "remote/paused", .delay_s = 900, .is_note = true},
    {"RemoteOutOfSync", "node", {"Run {} to see why, and what to do.", {"agentctl remote"}},
     CONDITION_TROUBLE, .trouble = "remote/", .delay_s = 300},
    {"CertificateInvalid", "node", {"Seal a new certificate for the Route and push it.", {0}},
     CONDITION_TROUBLE, check_certificate, .trouble = "certificate", .delay_s = 300, .is_note = true},
    {"CertificateMissing", "node", {"Run {} to see why it is not issued.", {"agentctl events"}},
     CONDITION_TROUBLE, .trouble = "https", .delay_s = 300},
    {"CertificateNotRenewed", "node",
     {"It is retried. Run {} to see why it fails.", {"agentctl events"}},
     CONDITION_TROUBLE, check_renewal, .trouble = "renewal", .delay_s = 300, .is_note = true},
    {"K3sNodeNotReady", "node", {"Run kubectl get nodes, and read the k3s log on {node}.", {0}},
     CONDITION_TROUBLE, check_k3s_node, .trouble = "k3s-node/", .delay_s = 300},
    {"PackagesNotInstalled", "node",
     {"It is retried. /var/lib/covey/packages/apt.log has the details.", {0}},
     CONDITION_TROUBLE, .trouble = "packages", .delay_s = 900},
    {"AppHeldBack", "app",
     {"Fix its code, image or setting, or give the change up with {}.", {"agentctl rollback {name}"}},
     CONDITION_TROUBLE, check_app_held, .trouble = "held/", .delay_s = 60, .is_note = true},
    {"WorkloadFails", "node", {"Run {} to see why. Push a fix or a revert.", {"agentctl apps"}},
     CONDITION_TROUBLE, leave_healthy, .trouble = "failing/", .delay_s = 60, .is_note = true},
    {"AppPushedTwice", "app",
     {"Run {} to see both versions. Push the right one.", {"agentctl releases {name}"}},
     CONDITION_TROUBLE, check_app_held, .trouble = "conflict/", .delay_s = 60, .is_note = true},
    {"AppHasOpening", "app", {"Push the app, or run {}.", {"agentctl protect {name}"}},
     CONDITION_TROUBLE, check_opening, .trouble = TROUBLE_OPEN, .delay_s = 1800, .is_note = true},
    {"PasswordHasBypass", "app", {"Run {} to see how to close it.", {"agentctl password {name}"}},
     CONDITION_TROUBLE, check_opening, .trouble = TROUBLE_BYPASS, .delay_s = 1800, .is_note = true},
    {"SecretNotSealed", "app",
     {"Choose a new value, and run {}.", {"agentctl config {name} set NAME=VALUE"}},
     CONDITION_TROUBLE, check_opening, .trouble = TROUBLE_PLAIN_SECRET, .delay_s = 1800,
     .is_note = true},
    /* This row matches every subject, so it must be the last of its scope. */
    {"PiHasTrouble", "node", {"Run {} on {node}.", {"sudo agentctl doctor"}},
     CONDITION_TROUBLE, check_other_trouble, .trouble = "", .delay_s = 300},

    {"CommitNotEverywhere", "", {"Run {} to see which commit each node runs.", {"agentctl status"}},
     CONDITION_CLUSTER, check_commits_differ, .delay_s = 600, .follow_up = true,
     .may_be_deploying = true},
    {"SecretOnOneCard", "",
     {"Run {} to see what to add to the secret's file.", {"agentctl status"}},
     CONDITION_CLUSTER, check_secret_on_one_card, .delay_s = 600, .is_note = true,
     .has_remedy = true},
    {"SystemsDiffer", "", {"Run {} to see the next step.", {"agentctl status"}},
     CONDITION_CLUSTER, check_systems_differ, .delay_s = 1800, .is_note = true,
     .has_remedy = true},
    {"NoRestorePoint", "", {"Run {} to see why.", {"agentctl events"}},
     CONDITION_CLUSTER, check_no_point, .delay_s = 1800, .is_note = true},
    {"CurrentCopyNotReady", "", {"Covey copies it by itself. If this stays, run: {}", {"agentctl data"}},
     CONDITION_CLUSTER, check_late_copy, .delay_s = 1800, .is_note = true},
};
/* clang-format on */

#define CONDITION_COUNT (sizeof conditions / sizeof conditions[0])

const struct condition *conditions_get(size_t i)
{
    return i < CONDITION_COUNT ? &conditions[i] : NULL;
}

static bool matches_several(const struct condition *condition)
{
    return condition->trouble[0] == '\0' || text_ends_with(condition->trouble, "/");
}

bool conditions_match_trouble(const struct condition *condition, const char *subject)
{
    return matches_several(condition) ? text_starts_with(subject, condition->trouble)
                                      : strcmp(subject, condition->trouble) == 0;
}

/* A row that matches several subjects raises one alert for each: "pi2 app/web.0". */
static void describe_trouble(const struct status_trouble *t, struct finding *out)
{
    char subject[RECORD_KEY_MAX], lead[FINDING_SUMMARY_MAX];

    snprintf(subject, sizeof subject, "%.60s", t->node_name);
    if (matches_several(out->condition))
        text_join(subject, sizeof subject, " ", "%.60s", t->subject);
    out->since = t->value.since;
    out->trouble = t;
    snprintf(lead, sizeof lead, "%s: ", t->node_name);
    (void)describe_problem(out, subject, lead, t->value.what, &t->details);
}

/* Fills in what the check has left to others. */
static void complete(struct finding *out)
{
    if (out->statement[0] == '\0')
        memcpy(out->statement, out->headline, sizeof out->statement);
    if (advice_is_given(&out->next))
        return;
    if (out->remedy != NULL) {
        out->next = *out->remedy;
    } else if (!out->condition->has_remedy) {
        const struct step_names names = next_step_find_names(out);

        next_step_make(out->condition, &names, &out->next);
    }
}

bool conditions_check(const struct status *status, const struct condition *condition, size_t i,
                      struct finding *out)
{
    assert(condition->check != NULL || condition->scope == CONDITION_TROUBLE);
    out->condition = condition;
    out->health = condition->is_cause ? STATUS_FAILED : STATUS_DEGRADED;
    if (condition->scope == CONDITION_TROUBLE)
        describe_trouble(&status->troubles[i], out);
    if (condition->check != NULL && !condition->check(status, i, out))
        return false;
    out->is_deploying = out->is_deploying || deploying_explains(status, condition, i);
    complete(out);
    return true;
}
