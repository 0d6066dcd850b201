/* Tests adoption from Flux: field ownership, and the preview of changes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "agent/k3s/adopt/adopt.h"
#include "agent/k3s/manifest/document.h"
#include "agent/k3s/adopt/managed_fields.h"

static json_t *parse_document(const char *yaml)
{
    json_t *list, *first;
    struct err err;

    assert_int_equal(document_read(yaml, strlen(yaml), &list, &err), ERR_NONE);
    first = json_incref(json_array_get(list, 0));
    json_decref(list);
    return first;
}

static void expect_equal(json_t *value, const char *yaml)
{
    json_t *wanted = parse_document(yaml);

    if (!json_equal(value, wanted))
        fail_msg("%s", json_dumps(value, JSON_COMPACT));
    json_decref(wanted);
    json_decref(value);
}

/* ---- owners ---- */

static void test_managers_are_merged(void **state)
{
    json_t *live = parse_document(
        "metadata: {managedFields: [\n"
        "{manager: kustomize-controller, operation: Apply, apiVersion: apps/v1,"
        " fieldsV1: {'f:spec': {'f:replicas': {}, 'f:template': {'f:spec': {}}}}},\n"
        "{manager: kubectl-client-side-apply, operation: Update, apiVersion: apps/v1,"
        " fieldsV1: {'f:spec': {'f:replicas': {}, 'f:paused': {}, 'f:template': {'f:metadata':"
        " {'f:annotations': {'f:kubectl.kubernetes.io/restartedAt': {}, 'f:a': {}}}}}}},\n"
        "{manager: helm, operation: Update, apiVersion: apps/v1beta1, fieldsV1: {'f:old': {}}},\n"
        "{manager: kubectl-rollout, operation: Update, apiVersion: apps/v1, fieldsV1: {'f:x': "
        "{}}},\n"
        "{manager: helm, operation: Update, apiVersion: apps/v1, subresource: status,"
        " fieldsV1: {'f:status': {}}}]}");

    (void)state;
    expect_equal(
        managed_fields_transfer(live, "apps/v1", "covey"),
        "- {manager: covey, operation: Apply, apiVersion: apps/v1, fieldsType: FieldsV1,"
        " fieldsV1: {'f:spec': {'f:replicas': {}, 'f:paused': {}, 'f:template': {'f:spec': {},"
        " 'f:metadata': {'f:annotations': {'f:a': {}}}}}}}\n"
        "- {manager: helm, operation: Update, apiVersion: apps/v1beta1, fieldsV1: {'f:old': {}}}\n"
        "- {manager: kubectl-rollout, operation: Update, apiVersion: apps/v1, fieldsV1: {'f:x': "
        "{}}}\n"
        "- {manager: helm, operation: Update, apiVersion: apps/v1, subresource: status,"
        " fieldsV1: {'f:status': {}}}\n");
    assert_string_equal(managed_fields_find_applier(live, "covey"), "kustomize-controller");
    json_decref(live);
}

static void test_no_transfer_without_other_appliers(void **state)
{
    json_t *live = parse_document(
        "metadata: {managedFields: [\n"
        "{manager: covey, operation: Apply, apiVersion: v1, fieldsV1: {}},\n"
        "{manager: before-first-apply, operation: Update, apiVersion: v1, fieldsV1: {}},\n"
        "{manager: kubectl-edit, operation: Update, apiVersion: v1, fieldsV1: {}}]}");

    (void)state;
    assert_null(managed_fields_transfer(live, "v1", "covey"));
    assert_string_equal(managed_fields_find_applier(live, "covey"), "covey");
    json_decref(live);
}

static void test_helm_managers_count_only_in_charts(void **state)
{
    static const char entries[] =
        "managedFields: [{manager: helm-controller, operation: Update, apiVersion: v1,"
        " fieldsV1: {'f:metadata': {'f:finalizers': {}}}}]}";
    char text[512];
    json_t *live;

    (void)state;
    snprintf(text, sizeof text, "metadata: {%s", entries);
    live = parse_document(text);
    assert_null(managed_fields_transfer(live, "v1", "covey"));
    json_decref(live);
    snprintf(text, sizeof text, "metadata: {labels: {app.kubernetes.io/managed-by: Helm}, %s",
             entries);
    live = parse_document(text);
    expect_equal(managed_fields_transfer(live, "v1", "helm"),
                 "- {manager: helm, operation: Apply, apiVersion: v1, fieldsType: FieldsV1,"
                 " fieldsV1: {'f:metadata': {'f:finalizers': {}}}}");
    json_decref(live);
}

/* ---- Flux inventory ---- */

static void test_entries(void **state)
{
    static const char *const ids[][2] = {
        {"{id: web_api_apps_Deployment, v: v1}",
         "{apiVersion: apps/v1, kind: Deployment, metadata: {name: api, namespace: web}}"},
        {"{id: _web__Namespace, v: v1}",
         "{apiVersion: v1, kind: Namespace, metadata: {name: web}}"},
        {"{id: _system__node__x_rbac.authorization.k8s.io_ClusterRole, v: v1}",
         "{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: "
         "'system:node:x'}}"},
    };
    static const char *const wrong[] = {"{}", "{id: ''}", "{id: a_b}", "{id: abc, v: v1}"};

    (void)state;
    for (size_t i = 0; i < sizeof ids / sizeof ids[0]; i++) {
        json_t *entry = parse_document(ids[i][0]);
        expect_equal(adopt_document(entry), ids[i][1]);
        json_decref(entry);
    }
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        json_t *entry = parse_document(wrong[i]);
        assert_null(adopt_document(entry));
        json_decref(entry);
    }
}

static void expect_outcome(const struct objects *objects, const char *yaml, enum adopt_outcome fate)
{
    json_t *its = parse_document(yaml);

    assert_int_equal(adopt_outcome(objects, its), fate);
    json_decref(its);
}

static void test_outcomes(void **state)
{
    json_t *ours =
        parse_document("{apiVersion: apps/v1, kind: Deployment, metadata: {name: a, namespace: "
                       "web}}");
    json_t *moved = parse_document("{apiVersion: v1, kind: Secret, metadata: {name: s, namespace: "
                                   "kube-system}}");
    struct objects objects = {0};
    struct err err;

    (void)state;
    assert_int_equal(objects_add(&objects, ours, "web", "apps/web", 0, &err), ERR_NONE);
    assert_int_equal(objects_add(&objects, moved, "web", "apps/web", 0, &err), ERR_NONE);
    expect_outcome(&objects,
                   "{apiVersion: apps/v1, kind: Deployment, metadata: {name: a, namespace: web}}",
                   ADOPT_MANAGED);
    expect_outcome(&objects,
                   "{apiVersion: v1, kind: Secret, metadata: {name: s, namespace: flux-system}}",
                   ADOPT_MOVED);
    expect_outcome(&objects, "{apiVersion: v1, kind: Secret, metadata: {name: s, namespace: web}}",
                   ADOPT_UNMANAGED);
    expect_outcome(
        &objects,
        "{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, metadata: {name: "
        "apps, namespace: flux-system}}",
        ADOPT_SKIPPED);
    expect_outcome(&objects,
                   "{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: a}}",
                   ADOPT_SKIPPED);
    objects_free(&objects);
    json_decref(ours);
    json_decref(moved);
}

/* ---- preview ---- */

static void test_differences(void **state)
{
    json_t *before =
        parse_document("{kind: Deployment, metadata: {labels: {a: b}}, spec: {replicas: 1, "
                       "template: {spec: {containers: [{name: a}, {name: b, image: x}]}}}}");
    json_t *after =
        parse_document("{kind: Deployment, metadata: {}, status: {x: 1}, spec: {replicas: 1, "
                       "template: {spec: {containers: [{name: a}, {name: b, image: x}]}}}}");
    char path[128];

    (void)state;
    assert_false(adopt_differs(before, after, path, sizeof path));
    assert_false(adopt_restarts(before, after, path, sizeof path));
    json_object_set_new(json_object_get(after, "spec"), "paused", json_true());
    assert_true(adopt_differs(before, after, path, sizeof path));
    assert_string_equal(path, "spec.paused");
    assert_false(adopt_restarts(before, after, path, sizeof path));
    json_object_set_new(json_array_get(object_at(after, "spec.template.spec.containers"), 1),
                        "image", json_string("y"));
    assert_true(adopt_restarts(before, after, path, sizeof path));
    assert_string_equal(path, "spec.template.spec.containers[1].image");
    json_decref(before);
    json_decref(after);
}

static void test_releases_and_references(void **state)
{
    json_t *release = parse_document(
        "{kind: HelmRelease, metadata: {name: grafana, namespace: flux-system}, spec: "
        "{targetNamespace: monitoring, valuesFrom: [{kind: Secret, name: login}]}}");
    struct adopt_release its;

    (void)state;
    adopt_release(release, &its);
    assert_string_equal(its.name, "monitoring-grafana");
    assert_string_equal(its.from, "flux-system");
    assert_string_equal(its.to, "monitoring");
    expect_equal(
        adopt_references(release),
        "- {apiVersion: v1, kind: Secret, metadata: {name: login, namespace: flux-system}}");
    json_decref(release);
}

static void test_chart_is_found_by_name_and_namespace(void **state)
{
    static const char *const charts[] = {
        "metadata: {name: db, namespace: kube-system}\nspec: {targetNamespace: shop}",
        "metadata: {name: db, namespace: blog}"};
    const struct adopt_release shop = {"db", "flux-system", "shop"}, blog = {"db", "blog", "blog"},
                               absent = {"db", "kube-system", "kube-system"};
    struct objects objects = {0};
    struct err err;

    (void)state;
    for (size_t i = 0; i < 2; i++) {
        json_t *chart = parse_document(charts[i]);

        json_object_set_new(chart, "apiVersion", json_string("helm.cattle.io/v1"));
        json_object_set_new(chart, "kind", json_string("HelmChart"));
        assert_int_equal(objects_add(&objects, chart, "db", "apps/db", 0, &err), ERR_NONE);
        json_decref(chart);
    }
    assert_ptr_equal(adopt_find_chart(&objects, &shop), &objects.list[0]);
    assert_ptr_equal(adopt_find_chart(&objects, &blog), &objects.list[1]);
    assert_null(adopt_find_chart(&objects, &absent));
    objects_free(&objects);
}

static void test_outdated_releases(void **state)
{
    static const struct {
        const char *wanted, *live, *field;
    } cases[] = {
        {"spec: {chart: {spec: {chart: a}}, values: {a: 1.0, b: null, c: {}}}",
         "spec: {chart: {spec: {chart: a, version: '*'}}, values: {a: 1}, suspend: true}", NULL},
        {"spec: {values: {a: [1]}}", "spec: {values: {a: [1, 2]}}", "spec.values"},
        {"spec: {}", "spec: {values: {persistence: {enabled: false}}}", "spec.values"},
        {"spec: {values: {a: {b: 1}}}", "spec: {values: {a: 1}}", "spec.values"},
        {"spec: {}", "spec: {storageNamespace: web}", "spec.storageNamespace"},
        {"spec: {chart: {spec: {version: '2'}}}", "spec: {chart: {spec: {version: '1'}}}",
         "spec.chart"},
        {"spec: {}", "spec: {valuesFrom: [{kind: Secret, name: a}]}", "spec.valuesFrom"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        json_t *wanted = parse_document(cases[i].wanted), *live = parse_document(cases[i].live);
        const char *field = adopt_find_outdated(wanted, live);

        assert_string_equal(field != NULL ? field : "",
                            cases[i].field != NULL ? cases[i].field : "");
        json_decref(wanted);
        json_decref(live);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_managers_are_merged),
        cmocka_unit_test(test_no_transfer_without_other_appliers),
        cmocka_unit_test(test_helm_managers_count_only_in_charts),
        cmocka_unit_test(test_entries),
        cmocka_unit_test(test_outcomes),
        cmocka_unit_test(test_differences),
        cmocka_unit_test(test_releases_and_references),
        cmocka_unit_test(test_chart_is_found_by_name_and_namespace),
        cmocka_unit_test(test_outdated_releases),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
