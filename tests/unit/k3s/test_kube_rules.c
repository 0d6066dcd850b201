/* Tests the decisions to apply, retry, recreate, revert and prune, without an API server. */
#include <stdio.h>
#include <stdlib.h>

#include "agent/k3s/rules/apply.h"
#include "agent/k3s/rules/drift.h"
#include "agent/k3s/rules/prune.h"
#include "proto/base/id.h"
#include "tests/unit/k3s/json_of.h"

#define NOW 1000000
#define CONFIG "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}"
#define MARKED(mark)                                                                               \
    "{apiVersion: v1, kind: Secret, metadata: {name: a, annotations: {" OBJECT_FLUX mark "}}}"
#define TTL_JOB                                                                                    \
    "{apiVersion: batch/v1, kind: Job, metadata: {name: a}, spec: {ttlSecondsAfterFinished: 0}}"
#define LABEL "labels: {covey.dev/app: web}"
#define OURS "metadata: {" LABEL "}"
#define OURS_WITH(more) "metadata: {" LABEL ", " more "}"
#define RELEASED "annotations: {covey.dev/prune: enabled}"
#define CLAIMS(more) "items: [{metadata: {name: data, " more "}}]"

static struct plan plan;
static struct policy policy;
static struct inventory inventory;
static struct drift_context context;

static int reset(void **state)
{
    (void)state;
    objects_free(&plan.objects);
    json_decref(plan.sealed);
    plan = (struct plan){0};
    policy_free(&policy);
    inventory_free(&inventory);
    context = (struct drift_context){&policy, &inventory, NOW};
    return 0;
}

static struct object *add_object(struct objects *objects, const char *yaml)
{
    json_t *body = json_of(yaml);
    struct err err;

    assert_int_equal(objects_add(objects, body, "web", "apps/web", 0, &err), ERR_NONE);
    json_decref(body);
    return &objects->list[objects->count - 1];
}

/* Returns a live ConfigMap in which Covey manages @field. */
static json_t *make_live(int revision, const char *field)
{
    char yaml[256];

    snprintf(yaml, sizeof yaml,
             "{kind: ConfigMap, metadata: {resourceVersion: '%d', managedFields: [{manager: covey, "
             "operation: Apply, fieldsV1: {%s: {}}}]}}",
             revision, field);
    return json_of(yaml);
}

/* Adds a ConfigMap that was applied at revision 5 with the field "a". */
static struct object *add_applied(void)
{
    struct object *object = add_object(&plan.objects, CONFIG);
    json_t *live = make_live(5, "a");

    apply_record_success(object, live, NOW);
    json_decref(live);
    assert_int_equal(object->state, OBJECT_READY);
    return object;
}

static enum drift_action check_live(struct object *object, int revision, const char *field)
{
    json_t *live = make_live(revision, field);
    enum drift_action action = drift_check_live(&context, object, live);

    json_decref(live);
    return action;
}

/* Stores the inventory and returns the ConfigMap as a new process would load it. */
static struct object *restart(void)
{
    char *text = inventory_write(&plan.objects, &(struct inventory){0}, NULL);
    struct err err;

    inventory_free(&inventory);
    assert_int_equal(inventory_read(text, &inventory, &err), ERR_NONE);
    free(text);
    objects_free(&plan.objects);
    return add_object(&plan.objects, CONFIG);
}

static void test_retries_back_off(void **state)
{
    struct object *object = add_object(&plan.objects, CONFIG);

    (void)state;
    apply_schedule_retry(object, NOW, 0);
    assert_false(apply_is_due(object, NOW + 999));
    assert_true(apply_is_due(object, NOW + 1000));
    apply_schedule_retry(object, NOW, 0);
    assert_int_equal(apply_next_due(&plan.objects, NOW, INT64_MAX), NOW + 2000);
    apply_schedule_retry(object, NOW, 30);
    assert_int_equal(object->due_ms, NOW + 30000);
    assert_int_equal(apply_next_backoff(32000), APPLY_BACKOFF_MAX_MS);
    apply_record_refusal(object, NOW);
    assert_false(apply_is_due(object, NOW + APPLY_REFUSED_MS - 1));
    assert_true(apply_is_due(object, NOW + APPLY_REFUSED_MS));
}

static void test_terminating_object_is_applied_again(void **state)
{
    struct object *object = add_object(&plan.objects, CONFIG);
    json_t *live = json_of("{kind: ConfigMap, metadata: {deletionTimestamp: x}}");

    (void)state;
    apply_record_success(object, live, NOW);
    json_decref(live);
    assert_int_equal(object->state, OBJECT_FAILED);
    assert_int_equal(drift_check_deleted(&context, object), DRIFT_NONE);
    assert_true(apply_is_due(object, NOW));
}

static void test_only_changed_objects_are_applied(void **state)
{
    struct objects same = {0}, edited = {0};

    (void)state;
    add_applied();
    add_object(&same, CONFIG);
    add_object(&edited, "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {a: b}}");
    apply_carry_over(&plan.objects, &same);
    apply_carry_over(&plan.objects, &edited);
    assert_false(apply_is_due(same.list, NOW) || same.list->changed);
    assert_true(apply_is_due(edited.list, NOW) && edited.list->changed);
    objects_free(&same);
    objects_free(&edited);
}

static void test_recreating_needs_force_and_spares_claims(void **state)
{
    struct object *object = add_object(&plan.objects, CONFIG);

    (void)state;
    assert_false(apply_may_recreate(object));
    object->force = true;
    assert_true(apply_may_recreate(object));
    object = add_object(&plan.objects,
                        "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: a}}");
    object->force = true;
    assert_false(apply_may_recreate(object));
}

static void test_new_kind_is_awaited_briefly(void **state)
{
    struct object *object;

    (void)state;
    add_object(&plan.objects, "{apiVersion: apiextensions.k8s.io/v1, kind: "
                              "CustomResourceDefinition, metadata: {name: cats.example.org}}");
    object =
        add_object(&plan.objects, "{apiVersion: example.org/v1, kind: Cat, metadata: {name: a}}");
    assert_false(apply_expects_kind(&plan.objects, object));
    plan.objects.list[0].state = OBJECT_READY;
    assert_true(apply_expects_kind(&plan.objects, object));
    for (int i = 0; i < 6; i++)
        apply_wait_for_kind(object, NOW);
    assert_false(apply_expects_kind(&plan.objects, object));
}

static void test_drift_is_reverted_with_backoff(void **state)
{
    struct object *object = add_applied();

    (void)state;
    assert_int_equal(check_live(object, 4, "b"), DRIFT_NONE); /* older than the apply */
    assert_int_equal(check_live(object, 6, "a"), DRIFT_NONE);
    assert_int_equal(check_live(object, 7, "b"), DRIFT_REVERT);
    assert_true(apply_is_due(object, NOW));
    object->state = OBJECT_READY;
    assert_int_equal(drift_check_deleted(&context, object), DRIFT_REVERT_LATER);
    assert_int_equal(object->due_ms, NOW + DRIFT_BACKOFF_MS);
    object->state = OBJECT_READY;
    context.now_ms += DRIFT_REPEAT_MS;
    assert_int_equal(drift_check_unlisted(&context, object), DRIFT_REVERT);
}

static void test_tolerated_drift_survives_a_restart(void **state)
{
    struct object *object = add_applied();

    (void)state;
    assert_true(policy_parse_line(&policy, "policy 1 web - warn"));
    assert_int_equal(check_live(object, 6, "b"), DRIFT_WARN);
    object = restart();
    assert_int_equal(check_live(object, 6, "b"), DRIFT_NONE);
    drift_resume_correction(&policy, &plan.objects);
    assert_false(apply_is_due(object, NOW));
    assert_true(policy_parse_line(&policy, "policy 2 web - correct"));
    drift_resume_correction(&policy, &plan.objects);
    assert_true(apply_is_due(object, NOW));
}

static void test_restart_skips_only_unchanged_objects(void **state)
{
    struct object *object;

    (void)state;
    add_applied();
    object = restart();
    check_live(object, 6, "b");
    assert_true(apply_is_due(object, NOW));
    check_live(object, 7, "a");
    assert_false(apply_is_due(object, NOW));
}

static void test_pruning_needs_a_complete_commit(void **state)
{
    const struct inventory old = {.count = 1};

    (void)state;
    plan.whole = true;
    assert_int_equal(prune_decide_start(&plan, &old), PRUNE_EMPTY_COMMIT);
    add_applied();
    assert_int_equal(prune_decide_start(&plan, &old), PRUNE_START);
    plan.whole = false;
    assert_int_equal(prune_decide_start(&plan, &old), PRUNE_WAIT);
    plan.whole = true;
    apply_record_refusal(plan.objects.list, NOW);
    assert_int_equal(prune_decide_start(&plan, &old), PRUNE_WAIT);
}

static bool is_obsolete(const char *kind, const char *space, const char *name)
{
    return prune_is_obsolete(&plan, &(struct inventory_entry){"v1", kind, space, name, 0, false});
}

static void test_obsolete_objects(void **state)
{
    (void)state;
    add_object(&plan.objects,
               "{apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: web}}");
    plan.sealed = json_of("Secret: {sops: true}");
    assert_false(is_obsolete("ConfigMap", "web", "a"));
    assert_true(is_obsolete("ConfigMap", "db", "a"));
    assert_false(is_obsolete("Secret", "web", "sops"));
    assert_false(is_obsolete("Namespace", "", "web"));
    assert_true(is_obsolete("Namespace", "", "db"));
    assert_true(prune_phase("Deployment") < prune_phase("Secret"));
    assert_true(prune_phase("Secret") < prune_phase("CustomResourceDefinition"));
    assert_int_equal(prune_phase("Namespace"), PRUNE_PHASES - 1);
}

static void test_pruning_spares_data_and_protected_objects(void **state)
{
    static const struct {
        const char *kind, *live, *claims;
        bool keep;
        enum prune_action action;
    } cases[] = {
        {"Secret", OURS, NULL, false, PRUNE_DELETE},
        {"Secret", OURS, NULL, true, PRUNE_KEEP},
        {"Secret", "metadata: {}", NULL, false, PRUNE_KEEP},
        {"Secret", OURS_WITH("ownerReferences: [{controller: true}]"), NULL, false, PRUNE_KEEP},
        {"Secret", OURS_WITH("annotations: {covey.dev/prune: disabled}"), NULL, false, PRUNE_KEEP},
        {"Secret", OURS_WITH("annotations: {kustomize.toolkit.fluxcd.io/prune: disabled}"), NULL,
         false, PRUNE_KEEP},
        {"PersistentVolumeClaim", OURS, NULL, false, PRUNE_KEEP_DATA},
        {"PersistentVolumeClaim", OURS_WITH(RELEASED), NULL, false, PRUNE_DELETE},
        {"Namespace", OURS, NULL, false, PRUNE_RETRY},
        {"Namespace", OURS, "items: []", false, PRUNE_DELETE},
        {"Namespace", OURS, CLAIMS("uid: x"), false, PRUNE_KEEP_DATA},
        {"Namespace", OURS, CLAIMS(RELEASED), false, PRUNE_DELETE},
        {"HelmChart", OURS, NULL, false, PRUNE_RETRY},
        {"HelmChart", OURS, CLAIMS("annotations: {meta.helm.sh/release-name: a}"), false,
         PRUNE_KEEP_DATA},
        {"HelmChart", OURS, CLAIMS("annotations: {meta.helm.sh/release-name: b}"), false,
         PRUNE_DELETE},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct inventory_entry entry = {"v1", cases[i].kind, "web", "a", 0, cases[i].keep};
        json_t *live = json_of(cases[i].live);
        json_t *claims = cases[i].claims != NULL ? json_of(cases[i].claims) : NULL;
        const char *claim;
        if (prune_decide(&entry, live, claims, &claim) != cases[i].action)
            fail_msg("case %zu: wrong action for a %s", i, cases[i].kind);
        json_decref(live);
        json_decref(claims);
    }
}

static enum drift_action observe(struct object *object, const char *yaml)
{
    json_t *live = json_of(yaml);
    enum drift_action action = drift_check_live(&context, object, live);

    json_decref(live);
    return action;
}

static void test_excluded_objects_are_left_alone(void **state)
{
    struct object *object = add_applied();

    (void)state;
    assert_int_equal(observe(object, "metadata: {resourceVersion: '6', labels: {covey.dev/app: "
                                     "web, " OBJECT_FLUX "reconcile: Disabled}}"),
                     DRIFT_NONE);
    assert_false(apply_is_due(object, INT64_MAX));
    assert_int_equal(check_live(object, 7, "b"), DRIFT_NONE);
    assert_true(apply_is_due(object, NOW));
    object = add_object(&plan.objects, MARKED("ssa: Ignore"));
    assert_int_equal(drift_check_unlisted(&context, object), DRIFT_NONE);
    assert_true(object->keep && !apply_is_due(object, INT64_MAX));
    object = add_object(&plan.objects, MARKED("ssa: IfNotPresent"));
    assert_false(apply_skip_existing(object, NULL, NOW));
    observe(object, "metadata: {}"); /* without Covey's label, no watch reports its deletion */
    assert_int_equal(drift_check_unlisted(&context, object), DRIFT_NONE);
    assert_false(apply_is_due(object, NOW));
    assert_true(apply_is_due(object, NOW + APPLY_RECHECK_MS));
}

static void test_jobs_with_a_ttl(void **state)
{
    struct object *object = add_object(&plan.objects, TTL_JOB);
    json_t *live = json_of("{kind: Job, metadata: {deletionTimestamp: x}, status: {conditions: "
                           "[{type: Failed, status: 'True'}]}}");

    (void)state;
    apply_update_status(object, live);
    assert_int_equal(drift_check_deleted(&context, object), DRIFT_NONE);
    assert_int_equal(object->state, OBJECT_UNHEALTHY);
    assert_false(apply_is_due(object, NOW + APPLY_RERUN_MS - 1));
    assert_true(apply_is_due(object, NOW + APPLY_RERUN_MS));
    json_string_set((json_t *)object_at(object_condition(live, "Failed"), "type"), "Complete");
    apply_record_success(object, live, NOW);
    assert_int_equal(drift_check_deleted(&context, object), DRIFT_NONE);
    assert_false(apply_is_due(object, INT64_MAX));
    restart();
    object = add_object(&plan.objects, TTL_JOB);
    drift_restore_finished(&inventory, &plan.objects);
    assert_false(apply_is_due(object, INT64_MAX));
    json_decref(live);
}

static void test_pruning_waits_for_charts(void **state)
{
    static const struct {
        const char *kind, *name, *metadata;
        enum prune_action action;
    } cases[] = {
        {"Secret", "values", "namespace: web, deletionTimestamp: x", PRUNE_RETRY},
        {"Secret", "login", "namespace: web", PRUNE_KEEP_CHART},
        {"Secret", "other", "namespace: web", PRUNE_DELETE},
        {"Secret", "values", "namespace: db", PRUNE_DELETE},
        {"Namespace", "web", "namespace: web, deletionTimestamp: x", PRUNE_RETRY},
        {"Namespace", "target", "namespace: web, deletionTimestamp: x", PRUNE_RETRY},
        {"Namespace", "db", "namespace: web", PRUNE_DELETE},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct inventory_entry entry = {"v1", cases[i].kind, "web", cases[i].name, 0, false};
        const char *chart;
        char yaml[256];
        json_t *charts;
        snprintf(yaml, sizeof yaml,
                 "items: [{metadata: {name: a, %s}, spec: {targetNamespace: target, authSecret: "
                 "{name: login}, valuesSecrets: [{name: values}]}}]",
                 cases[i].metadata);
        charts = json_of(yaml);
        if (prune_check_charts(&plan, &entry, charts, &chart) != cases[i].action)
            fail_msg("case %zu: wrong action", i);
        assert_int_equal(prune_check_charts(&plan, &entry, NULL, &chart), PRUNE_RETRY);
        json_decref(charts);
    }
    assert_int_equal(prune_check_version("", "0.2.0"), PRUNE_KEEP_UPGRADE);
    assert_int_equal(prune_check_version("0.2.0", "0.2.0"), PRUNE_DELETE);
}

/* Whether an object waits whose Kustomization depends on one with @spec, which has the first
 * object of the plan. */
static bool waits_for_set(const char *spec)
{
    static char none[] = "", first[] = "flux-system/first";
    struct set sets[] = {{.name = first, .document = json_of(spec)},
                         {.name = none, .document = json_of("spec: {dependsOn: [{name: first}]}")}};
    struct order_barrier barrier = order_find_barrier(&plan.objects);
    bool waits;

    plan.sets = sets;
    plan.set_count = 2;
    assert_true(order_must_wait(&plan, &barrier, &plan.objects.list[0], NULL, NULL));
    waits = order_must_wait(&plan, &barrier, &plan.objects.list[1], NULL, NULL);
    plan.sets = NULL;
    json_decref(sets[0].document);
    json_decref(sets[1].document);
    return waits;
}

static void test_only_wait_and_health_checks_wait_for_charts(void **state)
{
    struct object *chart =
        add_object(&plan.objects, "{apiVersion: helm.cattle.io/v1, kind: HelmChart, metadata: "
                                  "{name: db, annotations: {covey.dev/depends-on: ConfigMap/a}}}");

    (void)state;
    chart->state = OBJECT_WAITING;
    chart->chart.release = hash64_string("database");
    add_object(&plan.objects, CONFIG)->set = 1;
    add_object(&plan.objects, "{apiVersion: v1, kind: Secret, metadata: {name: s}}")->state =
        OBJECT_READY;
    assert_false(waits_for_set("spec: {}"));
    assert_true(waits_for_set("spec: {dependsOn: [{name: missing}]}"));
    assert_true(waits_for_set("spec: {wait: true}"));
    assert_false(waits_for_set("spec: {healthChecks: [{kind: Secret, name: s}]}"));
    assert_true(waits_for_set("spec: {healthChecks: [{kind: HelmRelease, name: database}]}"));
    assert_true(waits_for_set("spec: {healthChecks: [{kind: Deployment, name: of-chart}]}"));
}

static bool waits_for_check(const char *kind, const char *ns)
{
    char spec[128];

    snprintf(spec, sizeof spec, "spec: {healthChecks: [{kind: %s, name: s, namespace: '%s'}]}",
             kind, ns);
    return waits_for_set(spec);
}

static void add_secret(const char *ns, unsigned set, enum object_state state)
{
    struct object *secret;
    char yaml[128];

    snprintf(yaml, sizeof yaml,
             "{apiVersion: v1, kind: Secret, metadata: {name: s, namespace: %s}}", ns);
    secret = add_object(&plan.objects, yaml);
    secret->set = set;
    secret->state = state;
}

static void test_health_checks_respect_namespaces(void **state)
{
    struct object *chart =
        add_object(&plan.objects, "{apiVersion: helm.cattle.io/v1, kind: HelmChart, metadata: "
                                  "{name: db, annotations: {covey.dev/depends-on: ConfigMap/a}}}");

    (void)state;
    chart->state = OBJECT_WAITING;
    add_object(&plan.objects, CONFIG)->set = 1;
    add_secret("own", 0, OBJECT_READY);
    add_secret("kube-system", 0, OBJECT_READY);
    add_secret("other", 1, OBJECT_WAITING);
    assert_false(waits_for_check("Secret", "own"));
    assert_false(waits_for_check("Secret", "flux-system"));
    assert_false(waits_for_check("Secret", ""));
    assert_true(waits_for_check("Secret", "other"));
    assert_true(waits_for_check("Secret", "of-chart"));

    add_secret("slow", 0, OBJECT_PROGRESS);
    assert_false(waits_for_check("Secret", "own"));
    assert_true(waits_for_check("Secret", "slow"));
    assert_true(waits_for_check("Secret", ""));

    for (size_t i = 0; i < 2; i++) {
        chart = add_object(&plan.objects, "{apiVersion: helm.cattle.io/v1, kind: HelmChart, "
                                          "metadata: {name: s, namespace: kube-system}}");
        chart->state = i == 0 ? OBJECT_READY : OBJECT_PROGRESS;
        chart->chart.release = hash64_string("s");
        snprintf(chart->chart.release_ns, sizeof chart->chart.release_ns, "%s",
                 i == 0 ? "own" : "slow");
    }
    assert_false(waits_for_check("HelmRelease", "own"));
    assert_true(waits_for_check("HelmRelease", "slow"));
    assert_true(waits_for_check("HelmRelease", ""));
}

static void test_a_health_check_with_a_wrong_namespace_still_waits(void **state)
{
    (void)state;
    add_object(&plan.objects, "{apiVersion: v1, kind: Secret, metadata: {name: a, annotations: "
                              "{covey.dev/depends-on: ConfigMap/a}}}")
        ->state = OBJECT_READY;
    add_object(&plan.objects, CONFIG)->set = 1;
    add_secret("other", 1, OBJECT_WAITING);
    assert_false(waits_for_check("Secret", "wrong")); /* or the dependent would wait for itself */
    add_secret("slow", 0, OBJECT_PROGRESS);
    assert_true(waits_for_check("Secret", "wrong"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_retries_back_off, reset, reset),
        cmocka_unit_test_setup_teardown(test_terminating_object_is_applied_again, reset, reset),
        cmocka_unit_test_setup_teardown(test_only_changed_objects_are_applied, reset, reset),
        cmocka_unit_test_setup_teardown(test_recreating_needs_force_and_spares_claims, reset,
                                        reset),
        cmocka_unit_test_setup_teardown(test_new_kind_is_awaited_briefly, reset, reset),
        cmocka_unit_test_setup_teardown(test_drift_is_reverted_with_backoff, reset, reset),
        cmocka_unit_test_setup_teardown(test_tolerated_drift_survives_a_restart, reset, reset),
        cmocka_unit_test_setup_teardown(test_restart_skips_only_unchanged_objects, reset, reset),
        cmocka_unit_test_setup_teardown(test_pruning_needs_a_complete_commit, reset, reset),
        cmocka_unit_test_setup_teardown(test_obsolete_objects, reset, reset),
        cmocka_unit_test_setup_teardown(test_pruning_spares_data_and_protected_objects, reset,
                                        reset),
        cmocka_unit_test_setup_teardown(test_excluded_objects_are_left_alone, reset, reset),
        cmocka_unit_test_setup_teardown(test_jobs_with_a_ttl, reset, reset),
        cmocka_unit_test_setup_teardown(test_pruning_waits_for_charts, reset, reset),
        cmocka_unit_test_setup_teardown(test_health_checks_respect_namespaces, reset, reset),
        cmocka_unit_test_setup_teardown(test_a_health_check_with_a_wrong_namespace_still_waits,
                                        reset, reset),
        cmocka_unit_test_setup_teardown(test_only_wait_and_health_checks_wait_for_charts, reset,
                                        reset),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
