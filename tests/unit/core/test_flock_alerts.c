/* When alerts fire, when they end, and which follow-up alerts are held back. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "agent/core/health/alerts.h"

#define NOON 1766491200

struct world {
    struct alerts alerts;
    struct status status;
    struct status_node nodes[2];
    struct status_app app;
    struct status_instance instance;
    struct status_run run;
    struct status_trouble trouble;
    int64_t ms;
};

static struct world make_world(void)
{
    return (struct world){
        .ms = 1000000,
        .nodes = {{.name = "pi1", .state = STATUS_ALIVE}, {.name = "pi2", .state = STATUS_ALIVE}},
        .app = {.name = "shop", .desired = 1, .ready = 1, .count = 1},
        .instance = {.name = "shop.0", .node_alive = true, .value.state = VALUE_READY},
        .trouble = {.subject = "remote", .node_name = "pi2", .value.what = "no remote answers"}};
}

static void advance_time(struct world *w, int seconds)
{
    for (int i = 0; i < seconds; i += ALERTS_INTERVAL_MS / 1000) {
        w->status.now = NOON + w->ms / 1000;
        w->status.agreed = true;
        w->status.nodes = w->nodes;
        w->status.node_count = 2;
        w->status.apps = &w->app;
        w->status.app_count = 1;
        w->status.instances = &w->instance;
        w->status.instance_count = 1;
        w->status.troubles = &w->trouble;
        alerts_update(&w->alerts, &w->status, (mono_t){w->ms});
        w->ms += ALERTS_INTERVAL_MS;
    }
}

static const struct alert *find_firing(const struct world *w, const char *name)
{
    for (size_t i = 0; i < w->alerts.count; i++)
        if (strcmp(w->alerts.list[i].condition->name, name) == 0)
            return w->alerts.list[i].fires ? &w->alerts.list[i] : NULL;
    return NULL;
}

static void a_pi_is_away_after_a_minute(void **state)
{
    struct world w = make_world();

    (void)state;
    advance_time(&w, 60);
    assert_int_equal(w.alerts.count, 0);
    w.nodes[1].state = STATUS_DEAD;
    advance_time(&w, 30); /* as long as it takes to boot */
    w.nodes[1].state = STATUS_ALIVE;
    advance_time(&w, 60);
    assert_int_equal(w.alerts.count, 0);
    w.nodes[1].state = STATUS_DEAD;
    advance_time(&w, 70);
    assert_non_null(find_firing(&w, "PiAway"));
    assert_string_equal(find_firing(&w, "PiAway")->summary, "pi2 is not responding");
    w.nodes[1].state = STATUS_ALIVE;
    advance_time(&w, 30);
    assert_null(find_firing(&w, "PiAway"));
}

static void an_ended_alert_stays_listed_briefly(void **state)
{
    struct status_vip vip = {.name = "front"};
    struct world w = make_world();

    (void)state;
    w.status.vips = &vip;
    w.status.vip_count = 1;
    advance_time(&w, 10);
    assert_int_equal(w.alerts.count, 1);
    assert_true(alerts_is_active(&w.alerts, &w.alerts.list[0]));
    vip.owner = (node_id){2}; /* the other Pi has taken the address */
    advance_time(&w, 5);
    assert_int_equal(w.alerts.count, 1); /* the condition may return */
    assert_false(alerts_is_active(&w.alerts, &w.alerts.list[0]));
}

static void a_power_cut_is_one_alert(void **state)
{
    struct world w = make_world();

    (void)state;
    w.nodes[1].state = STATUS_DEAD;
    w.app.ready = 0; /* it ran there, and may run nowhere else */
    advance_time(&w, 3600);
    assert_non_null(find_firing(&w, "PiAway"));
    assert_null(find_firing(&w, "WorkloadNotReady"));
    w.nodes[1].state = STATUS_ALIVE;
    advance_time(&w, 60);
    assert_null(find_firing(&w, "WorkloadNotReady")); /* it gets time to start */
    advance_time(&w, 300);
    assert_non_null(find_firing(&w, "WorkloadNotReady"));
}

static void a_crash_loop_is_seen_between_its_runs(void **state)
{
    struct world w = make_world();

    (void)state;
    w.instance.value.state = VALUE_BACKOFF;
    advance_time(&w, 5);
    w.instance.value.state = VALUE_READY;
    advance_time(&w, 300);
    assert_int_equal(w.alerts.count, 0); /* one crash is not a loop */
    for (int i = 0; i < 6; i++) {
        w.instance.value.state = VALUE_BACKOFF;
        advance_time(&w, 5);
        w.instance.value.state = VALUE_RUNNING;
        advance_time(&w, 25);
    }
    assert_non_null(find_firing(&w, "WorkloadCrashes"));
    assert_string_equal(find_firing(&w, "WorkloadCrashes")->subject, "shop.0");
}

static void an_old_backup_fires(void **state)
{
    struct world w = make_world();

    (void)state;
    w.run.value = (struct value_run){.state = VALUE_RUN_ENDED, .ended = NOON - 6 * 86400};
    w.app = (struct status_app){
        .name = "db-backup", .schedule = "@weekly", .runs = &w.run, .run_count = 1};
    advance_time(&w, 5);
    assert_null(find_firing(&w, "CronOverdue"));
    w.app.backup_overdue = NOON;
    advance_time(&w, 5);
    assert_non_null(find_firing(&w, "CronOverdue"));
    assert_null(find_firing(&w, "BackupOverdue"));
    w.app.backup_overdue = 0;
    advance_time(&w, 30);
    assert_null(find_firing(&w, "CronOverdue"));
}

static void a_failed_run_fires_until_one_succeeds(void **state)
{
    struct world w = make_world();
    struct status_run runs[] = {{.value = {.state = VALUE_RUN_RUNNING, .exit_code = -1}},
                                {.value = {.state = VALUE_RUN_ENDED, .exit_code = 1}}};

    (void)state;
    w.app = (struct status_app){.name = "mail", .schedule = "@daily", .runs = runs, .run_count = 2};
    advance_time(&w, 310);
    assert_non_null(find_firing(&w, "CronFailed"));
    w.app.off = true;
    advance_time(&w, 30);
    assert_int_equal(w.alerts.count, 0);
    w.app.off = false;
    runs[0].value = (struct value_run){.state = VALUE_RUN_ENDED};
    advance_time(&w, 30);
    assert_int_equal(w.alerts.count, 0);
}

static void refused_commits_and_silent_remotes_fire(void **state)
{
    struct world w = make_world();
    const struct alert *alert;

    (void)state;
    w.nodes[0].commit.state = VALUE_COMMIT_FAILED;
    strcpy(w.nodes[0].commit.reason, "apps/web.yaml:3: no such thing");
    w.status.trouble_count = 1;
    advance_time(&w, 70);
    alert = find_firing(&w, "CommitNotApplied");
    assert_true(alert != NULL && strstr(alert->summary, "web.yaml:3") != NULL);
    assert_null(find_firing(&w, "RemoteSilent"));
    advance_time(&w, 300);
    assert_non_null(find_firing(&w, "RemoteSilent"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_pi_is_away_after_a_minute),
        cmocka_unit_test(an_ended_alert_stays_listed_briefly),
        cmocka_unit_test(a_power_cut_is_one_alert),
        cmocka_unit_test(a_crash_loop_is_seen_between_its_runs),
        cmocka_unit_test(an_old_backup_fires),
        cmocka_unit_test(a_failed_run_fires_until_one_succeeds),
        cmocka_unit_test(refused_commits_and_silent_remotes_fire),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
