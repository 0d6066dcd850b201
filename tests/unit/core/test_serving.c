/* Versions that are ready and yet cannot serve, on one node: failing requests, refused files, an
 * unreachable listener, a workload that fits no node, and a Route without its sign-in. */
#include "tests/unit/core/serving_node.h"

#include "agent/core/work/trial/probes.h"

#define VISITED(version, host)                                                                     \
    PROBED(version)                                                                                \
    "---\napiVersion: covey.dev/v1\nkind: Route\nmetadata: {name: web}\n"                          \
    "spec: {hosts: ['*.c.lan', " host "], service: {name: web}}\n"
#define LIVE(path, delay)                                                                          \
    PROBED("two") "  livenessProbe: {httpGet: {path: " path "}, initialDelaySeconds: " delay "}\n"
#define CHECKED "  lifecycle: {preReload: {exec: {command: [check]}}}\n"
#define APPLIED(content)                                                                           \
    WORKLOAD_HEAD("web")                                                                           \
    "  command: [web]\n  ports: [{name: http}]\n"                                                  \
    "  files: [{path: conf, content: " content ", onChange: Hook}]\n"                              \
    "  lifecycle: {preReload: {exec: {command: [apply]}, timeoutSeconds: 30}}\n"
#define FAR "---\n" WORKLOAD_HEAD("far") "  command: [far]\n  nodeSelector: {zone: attic}\n"
#define REQUESTS(memory) "  resources: {requests: {memory: " memory "}}\n"
#define SIGN_IN(replicas)                                                                          \
    "---\n" WORKLOAD_HEAD(                                                                         \
        "auth") "  command: [auth]\n  ports: [{name: http}]\n  replicas: " replicas                \
                "\n---\napiVersion: covey.dev/v1\nkind: Route\nmetadata: {name: wiki}\n"           \
                "spec: {hosts: [wiki.lan], service: {name: web},\n"                                \
                "  auth: {forward: {service: {name: auth}, path: /check}}}\n"

static void answer_check(uint32_t ticket, const char *refusal)
{
    step((struct node_event){.type = NODE_PROBE,
                             .probe = {"web.0", HEALTH_PROBES, ticket, refusal == NULL,
                                       .reason = refusal}},
         0);
}

static void a_version_that_refuses_visitors_fails(void **state)
{
    (void)state;
    push(EARLY, VISITED("two", "a.lan"));
    seen.probes[HEALTH_READINESS].refusal = 400;
    serve(1, 0, 0, 0);
    assert_true(says("0 of 1 replicas ready"));
    serve(4, 0, 0, 0);
    assert_true(has_failed("web answers http://a.lan/ with status 400"));
}

static void a_version_may_be_unavailable_while_it_starts(void **state)
{
    (void)state;
    push(EARLY, VISITED("two", "a.lan"));
    seen.probes[HEALTH_READINESS].refusal = 503;
    serve(30, 0, 0, 0);
    seen.probes[HEALTH_READINESS].refusal = 0;
    serve(10, 0, 0, 0);
    assert_true(says("All good"));
}

static void a_new_host_is_tried_without_a_restart(void **state)
{
    (void)state;
    push(EARLY, VISITED("two", "a.lan"));
    serve(22, 0, 0, 0);
    seen.stop_count = 0;
    push(EARLY, VISITED("two", "b.lan"));
    seen.probes[HEALTH_READINESS].refusal = 301;
    serve(5, 0, 0, 0);
    assert_true(has_failed("web redirects http://b.lan/ to itself"));
    assert_int_equal(seen.stop_count, 0);
}

static void a_good_version_that_answers_400_serves_and_can_be_updated(void **state)
{
    (void)state;
    push(EARLY, VISITED("two", "a.lan"));
    serve(20, 0, 0, 0);
    seen.probes[HEALTH_READINESS].refusal = 400;
    serve(60, 0, 0, 0);
    assert_true(says("Running") && says("with status 400"));
    push(EARLY, VISITED("three", "a.lan"));
    serve(20, 0, 0, 0);
    assert_true(says("Running"));
    assert_false(says("health check"));
}

static void a_liveness_probe_that_never_passes_fails_the_commit(void **state)
{
    (void)state;
    push(EARLY, LIVE("/ready", "0"));
    serve(20, 0, 0, 0);
    seen.probes[HEALTH_LIVENESS].fails = true;
    push(EARLY, LIVE("/raedy", "0"));
    serve(40, 0, 0, 0);
    assert_true(has_failed("liveness probe of web.0 for /raedy"));
}

static void a_push_does_not_wait_for_the_delay_of_a_liveness_probe(void **state)
{
    (void)state;
    push(EARLY, LIVE("/ready", "600"));
    serve(15, 0, 0, 0);
    assert_true(says("All good"));
}

static void a_liveness_probe_may_fail_during_its_delay(void **state)
{
    (void)state;
    seen.probes[HEALTH_LIVENESS].fails = true;
    push(EARLY, LIVE("/ready", "600"));
    serve(590, 0, 0, 0);
    assert_true(says("has not passed its health check yet"));
    seen.probes[HEALTH_LIVENESS].fails = false;
    serve(20, 0, 0, 0);
    assert_true(says("All good"));
}

static void restarts_by_the_liveness_probe_are_reported(void **state)
{
    (void)state;
    push(EARLY, LIVE("/ready", "0"));
    for (int i = 0; i < PROBES_RESTARTS; i++) {
        serve(400, 0, 0, 0);
        assert_true(says("All good"));
        seen.probes[HEALTH_LIVENESS].fails = true;
        serve(32, 0, 0, 0);
        seen.probes[HEALTH_LIVENESS].fails = false;
    }
    serve(60, 0, 0, 0);
    assert_true(says("keeps restarting web.0"));
    serve(PROBES_RESTART_MS / 1000, 0, 0, 0);
    assert_true(says("All good"));
}

static void failing_requests_fail_the_commit(void **state)
{
    (void)state;
    push(COMPARING, WEB("two", "a"));
    serve(10, 3, 100, 2);
    assert_true(has_failed("web answered 10 of 25 requests with a server error (40%"));
}

static void a_version_that_has_just_become_good_is_the_measure(void **state)
{
    (void)state;
    push(COMPARING, WEB("one", "b"));
    for (int i = 0; i < 100 && !says("All good"); i++)
        serve_once(5, 0, 0);
    serve_once(0, 0, 0); /* the end of a trial causes a reading */
    push(COMPARING, WEB("one", "c"));
    serve(10, 3, 0, 2);
    assert_true(has_failed("web answered"));
}

static void failing_requests_after_a_reload_fail_it_too(void **state)
{
    (void)state;
    push(COMPARING, WEB("one", "b"));
    serve(10, 0, 0, 5);
    assert_true(has_failed("web answered"));
}

static void failures_while_it_warms_up_do_not_count(void **state)
{
    (void)state;
    push(COMPARING, WEB("two", "a"));
    serve(1, 0, 0, 50);
    serve(3, 5, 0, 0);
    assert_true(says("All good"));
}

static void a_trial_waits_for_requests_only_while_they_come(void **state)
{
    (void)state;
    push(COMPARING, WEB("two", "a"));
    serve(5, 1, 0, 0);
    assert_true(says("has not passed its health check yet"));
    serve(10, 0, 0, 0);
    assert_true(says("All good"));
    push(COMPARING, WEB("three", "a"));
    serve(3, 0, 0, 0);
    assert_true(says("All good"));
}

static void without_the_setting_only_the_status_tells(void **state)
{
    (void)state;
    push(SETTINGS(""), WEB("two", "a"));
    serve(100, 2, 3, 5);
    assert_true(says("All good"));
    serve(20, 1, 0, 5);
    assert_true(says("All good"));
    serve(15, 1, 0, 5);
    assert_true(says("Running: 1 node, 1 workload, 0 virtual IPs; but pi1: most requests to web"));
    serve(20, 5, 0, 0);
    assert_true(says("All good"));
    serve(35, 0, 0, 1);
    serve(50, 0, 0, 0);
    assert_true(says("most requests to web"));
    serve(15, 0, 0, 0);
    assert_true(says("All good"));
}

static void files_are_delivered_when_their_check_has_passed(void **state)
{
    (void)state;
    push(COMPARING, WEB("one", "b") CHECKED);
    answer_check(seen.ticket - 1, NULL);
    serve(10, 5, 0, 0);
    assert_int_equal(seen.deliveries, 0);
    assert_true(says("has not passed its health check yet"));
    answer_check(seen.ticket, NULL);
    assert_int_equal(seen.deliveries, 1);
    serve(5, 5, 0, 0);
    assert_true(says("All good"));
}

static void a_hook_waits_for_the_answer_or_timeout_of_its_last_run(void **state)
{
    uint32_t running;

    (void)state;
    push(COMPARING, APPLIED("a"));
    serve(60, 5, 0, 0);
    seen.deliveries = 0;
    push(COMPARING, APPLIED("b"));
    running = seen.ticket;
    push(COMPARING, APPLIED("c"));
    serve(29, 5, 0, 0);
    assert_int_equal(seen.ticket, running);
    assert_true(says("has not passed its health check yet"));
    serve(2, 5, 0, 0);
    assert_int_not_equal(seen.ticket, running);

    running = seen.ticket;
    push(COMPARING, APPLIED("d"));
    assert_int_equal(seen.ticket, running);
    answer_check(running, "outdated");
    serve(2, 5, 0, 0);
    assert_false(has_failed(""));
    assert_int_equal(seen.deliveries, 0);
    answer_check(seen.ticket, NULL);
    assert_int_equal(seen.deliveries, 1);
}

static void refused_files_fail_the_commit(void **state)
{
    (void)state;
    push(COMPARING, WEB("one", "b") CHECKED);
    answer_check(seen.ticket, "conf:1: no such key");
    serve(2, 5, 0, 0);
    assert_true(has_failed("preReload of web.0 failed: conf:1: no such key"));
    assert_int_equal(seen.deliveries, 0);
}

static void refused_files_are_reported_without_a_trial(void **state)
{
    (void)state;
    push(SETTINGS("sync: {healthTimeoutSeconds: 0}"), WEB("one", "b") CHECKED);
    answer_check(seen.ticket, "conf:1: no such key");
    assert_true(says("but pi1: preReload of web.0 failed"));
}

static void a_loopback_listener_fails_although_its_probe_finds_nothing(void **state)
{
    (void)state;
    seen.probes[HEALTH_READINESS].fails = true;
    seen.port.loopback = true;
    push(COMPARING, WEB("two", "a") "  readinessProbe: {httpGet: {path: /, port: http}}\n");
    serve(5, 0, 0, 0);
    assert_false(has_failed(""));
    serve(7, 0, 0, 0);
    assert_true(has_failed("only at loopback"));
}

static void a_program_without_a_probe_must_listen(void **state)
{
    (void)state;
    seen.port.free = true;
    push(SETTINGS("defaults: {updateOrder: StopFirst}"), WEB("two", "a"));
    serve(60, 0, 0, 0);
    seen.port.free = false;
    serve(5, 0, 0, 0);
    assert_true(says("All good"));
    seen.port.free = true;
    push(SETTINGS("defaults: {updateOrder: StopFirst}"), WEB("three", "a"));
    serve(DESIRED_HEALTH_TIMEOUT_S + 2, 0, 0, 0);
    assert_true(has_failed("web.0 does not listen on port 20000"));
}

static void a_new_workload_must_fit_a_node(void **state)
{
    (void)state;
    push(SETTINGS("nodes: [{name: pi2, labels: {zone: desk}}]"), WEB("two", "a") FAR);
    assert_false(has_failed(""));
    serve(6, 0, 0, 0);
    assert_true(has_failed("far fits no node"));
    assert_int_equal(seen.stop_count, 0);
}

static void a_version_that_fits_no_node_stops_nothing(void **state)
{
    struct value_culprit culprit;

    (void)state;
    push(COMPARING, WEB("two", "a") REQUESTS("600Mi"));
    assert_true(has_failed("web fits no node"));
    push(COMPARING, WEB("three", "a") "  nodeSelector: {zone: attic}\n");
    serve(5, 5, 0, 0);
    assert_int_equal(seen.stop_count, 0);
    assert_true(failure_read_culprit(&node->commits, &culprit));
    assert_true(culprit.stage == VALUE_CULPRIT_FIT && !culprit.applied);
    assert_true(says("was not applied: web fits no node") && says("0000000000 keeps running"));
    assert_string_equal(culprit.workload, "web");
    assert_string_equal(culprit.before, "0000000000000000000000000000000000000002");
}

static void suspend_app(bool on)
{
    step((struct node_event){.type = NODE_SUSPEND, .suspend = {.app = "a", .on = on, .reason = ""}},
         0);
}

static void a_resumed_version_that_fits_no_node_stops_nothing(void **state)
{
    struct node_event pushed = {.type = NODE_DESIRED,
                                .desired = {.place = 2, .changes = changes_create(1)}};
    struct change *change = &pushed.desired.changes->items[pushed.desired.changes->count++];

    (void)state;
    pushed.desired.desired =
        accepted(FILES(FILE_OF("cluster.yaml", COMPARING),
                       FILE_OF("apps/a/a.yaml", WEB("two", "a") REQUESTS("600Mi"))));
    memcpy(change->commit, pushed.desired.desired->commit, COMMIT_TEXT);
    change->place = 2;
    app_names_add(&change->apps, "a");
    suspend_app(true);
    step(pushed, 0);
    assert_null(app_failed(revisions_find(&node->commits.revisions, "a")));
    suspend_app(false);
    serve(5, 5, 0, 0);
    assert_int_equal(seen.stop_count, 0);
    assert_non_null(strstr(revisions_find(&node->commits.revisions, "a")->value.cause, "fits no"));
}

static void a_label_of_the_same_commit_counts(void **state)
{
    (void)state;
    push(SETTINGS("nodes: [{name: pi1, labels: {zone: attic}}]"),
         WEB("two", "a") "  nodeSelector: {zone: attic}\n");
    serve(20, 5, 0, 0);
    assert_true(says("All good"));
}

static void a_new_cron_is_waived(void **state)
{
    struct status *status;

    (void)state;
    push(COMPARING,
         WEB("one", "a") "---\napiVersion: covey.dev/v1\nkind: CronWorkload\n"
                         "metadata: {name: at3}\nspec: {command: [x], schedule: 0 3 * * *}\n");
    assert_int_equal(status_make(&node->work, node->core.now, node->core.wall, &status), ERR_NONE);
    assert_true(status->apps[0].waived && !status->apps[1].waived);
    status_free(status);
}

static void an_instance_is_outdated_while_its_next_version_starts(void **state)
{
    const struct peer *self = flock_self(&node->flock);

    (void)state;
    assert_false(outdated_read(&node->work, self, "web.0"));
    push(SETTINGS("defaults: {updateOrder: StartFirst}"), WEB("two", "a"));
    assert_true(outdated_read(&node->work, self, "web.0"));
    assert_false(outdated_read(&node->work, self, "web.1"));
    push(SETTINGS("defaults: {updateOrder: StartFirst}"), WEB("one", "a"));
    assert_false(outdated_read(&node->work, self, "web.0"));
}

static void the_workload_that_takes_the_room_is_at_fault(void **state)
{
    (void)state;
    push(COMPARING, WEB("two", "a") REQUESTS("200Mi"));
    serve(20, 5, 0, 0);
    assert_true(says("All good"));
    push(COMPARING, WEB("three", "a") REQUESTS("200Mi") "---\n" WORKLOAD_HEAD(
                        "big") "  command: [big]\n" REQUESTS("400Mi"));
    assert_true(has_failed("the requests of big leave no room for web"));
}

static void it_may_wait_for_a_node_that_is_listed(void **state)
{
    (void)state;
    push(SETTINGS("nodes: [{name: pi2, labels: {zone: attic}}]"), WEB("one", "a") FAR);
    serve(20, 0, 0, 0);
    assert_true(says("far has 0 of 1 replicas ready"));
}

static void a_route_that_is_on_needs_its_sign_in(void **state)
{
    (void)state;
    push(COMPARING, WEB("one", "a") SIGN_IN("0"));
    assert_true(says("The Route wiki refuses its requests: it needs auth"));
    push(COMPARING, WEB("one", "a") "  replicas: 0\n" SIGN_IN("0"));
    serve(5, 0, 0, 0);
    assert_true(says("All good"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_version_that_refuses_visitors_fails),
        TEST(a_version_may_be_unavailable_while_it_starts),
        TEST(a_new_host_is_tried_without_a_restart),
        TEST(a_good_version_that_answers_400_serves_and_can_be_updated),
        TEST(a_liveness_probe_that_never_passes_fails_the_commit),
        TEST(a_push_does_not_wait_for_the_delay_of_a_liveness_probe),
        TEST(a_liveness_probe_may_fail_during_its_delay),
        TEST(restarts_by_the_liveness_probe_are_reported),
        TEST(failing_requests_fail_the_commit),
        TEST(a_version_that_has_just_become_good_is_the_measure),
        TEST(failing_requests_after_a_reload_fail_it_too),
        TEST(failures_while_it_warms_up_do_not_count),
        TEST(a_trial_waits_for_requests_only_while_they_come),
        TEST(without_the_setting_only_the_status_tells),
        TEST(files_are_delivered_when_their_check_has_passed),
        TEST(a_hook_waits_for_the_answer_or_timeout_of_its_last_run),
        TEST(refused_files_fail_the_commit),
        TEST(refused_files_are_reported_without_a_trial),
        TEST(a_loopback_listener_fails_although_its_probe_finds_nothing),
        TEST(a_program_without_a_probe_must_listen),
        TEST(a_new_workload_must_fit_a_node),
        TEST(a_version_that_fits_no_node_stops_nothing),
        TEST(a_resumed_version_that_fits_no_node_stops_nothing),
        TEST(a_label_of_the_same_commit_counts),
        TEST(a_new_cron_is_waived),
        TEST(an_instance_is_outdated_while_its_next_version_starts),
        TEST(the_workload_that_takes_the_room_is_at_fault),
        TEST(it_may_wait_for_a_node_that_is_listed),
        TEST(a_route_that_is_on_needs_its_sign_in),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
