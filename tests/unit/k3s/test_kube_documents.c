/* Tests agent-kube's parsers: YAML, API responses, line numbers, variables and discovery. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "agent/k3s/client/discovery.h"
#include "agent/k3s/client/response.h"
#include "agent/k3s/manifest/document.h"
#include "agent/k3s/manifest/locate.h"
#include "agent/k3s/manifest/object.h"
#include "proto/base/text.h"

static void expect_json(const char *yaml, const char *json)
{
    json_t *list;
    struct err err;
    char *text;

    assert_int_equal(document_read(yaml, strlen(yaml), &list, &err), ERR_NONE);
    text = json_dumps(list, JSON_COMPACT | JSON_SORT_KEYS);
    assert_string_equal(text, json);
    free(text);
    json_decref(list);
}

static void expect_error(const char *yaml, int code, const char *why)
{
    json_t *list;
    struct err err;

    assert_int_equal(document_read(yaml, strlen(yaml), &list, &err), code);
    assert_null(list);
    assert_string_equal(err.text, why);
}

/* The expected values come from kubectl 1.34 (create --dry-run=client -o json). */
static void test_scalars(void **state)
{
    (void)state;
    expect_json("[yes, no, on, y, true, ~, null, '']",
                "[[true,false,true,true,true,null,null,\"\"]]");
    expect_json("[0644, 0o17, 1_000, 0x1F, -12, +3]", "[[420,15,1000,31,-12,3]]");
    expect_json("[12:30, 2026-01-01, 1.2.3, 08, 1e3, .5, v1, -]",
                "[[\"12:30\",\"2026-01-01\",\"1.2.3\",8,1000.0,0.5,\"v1\",\"-\"]]");
    expect_json("['yes', \"0644\", !!str 12, 18446744073709551616]",
                "[[\"yes\",\"0644\",\"12\",1.8446744073709552e19]]");
    expect_json("a: |\n  x\n  y\nb: >-\n  x\n  y\n", "[{\"a\":\"x\\ny\\n\",\"b\":\"x y\"}]");
}

static void test_documents(void **state)
{
    (void)state;
    expect_json("---\n# nothing\n---\na: 1\n---\n---\nb: 2\n", "[{\"a\":1},{\"b\":2}]");
    expect_json("{\"y\": {\"on\": 1}}", "[{\"y\":{\"on\":1}}]"); /* keys stay as they are written */
    expect_json("a: &x {k: 1, l: 2}\nb:\n  <<: *x\n  k: 3\nc: [*x]\n",
                "[{\"a\":{\"k\":1,\"l\":2},\"b\":{\"k\":3,\"l\":2},\"c\":[{\"k\":1,\"l\":2}]}]");
}

static void test_faults_have_lines(void **state)
{
    (void)state;
    expect_error("a: 1\nb: 2\na: 3\n", ERR_INVALID, "line 3: the key \"a\" is there twice");
    expect_error("a: 1\nb: *x\n", ERR_INVALID, "line 2: the alias has no anchor before it");
    expect_error("a: 1\n? [x]\n: 2\n", ERR_INVALID, "line 2: a key must be a string");
    expect_error("a:\n  - \"x\n", ERR_INVALID, "line 3: found unexpected end of stream");
}

/* Each level repeats the previous one ten times, so a few hundred bytes would expand to a
 * terabyte. */
static void test_aliases_cannot_fill_the_memory(void **state)
{
    char text[4096] = "a0: &a0 [1,1,1,1,1,1,1,1,1,1]\n";
    json_t *list;
    struct err err;

    (void)state;
    for (int i = 1; i < 12; i++) {
        size_t used = strlen(text);
        snprintf(text + used, sizeof text - used,
                 "a%d: &a%d [*a%d,*a%d,*a%d,*a%d,*a%d,*a%d,*a%d,*a%d,*a%d,*a%d]\n", i, i, i - 1,
                 i - 1, i - 1, i - 1, i - 1, i - 1, i - 1, i - 1, i - 1, i - 1);
    }
    assert_int_equal(document_read(text, strlen(text), &list, &err), ERR_LIMIT);
}

static void test_long_texts_cannot_be_multiplied(void **state)
{
    struct text yaml = {0};
    json_t *list;
    struct err err;

    (void)state;
    text_put(&yaml, "a: &a '%0*d'\nb: [", 1 << 20, 0);
    for (int i = 0; i < 100; i++)
        text_put(&yaml, "*a, ");
    text_put(&yaml, "]\n");
    assert_int_equal(document_read(yaml.data, yaml.size, &list, &err), ERR_LIMIT);
    assert_non_null(strstr(err.text, "64 MiB"));
    text_free(&yaml);
}

static void test_base64(void **state)
{
    static const char *const texts[] = {"", "f", "fo", "foo", "foob", "fooba", "foobar"};
    static const char *const codes[] = {"",         "Zg==",     "Zm8=",    "Zm9v",
                                        "Zm9vYg==", "Zm9vYmE=", "Zm9vYmFy"};

    (void)state;
    for (size_t i = 0; i < 7; i++) {
        char *code = document_encode(texts[i], strlen(texts[i]));
        size_t size;
        char *text = document_decode(codes[i], &size);
        assert_string_equal(code, codes[i]);
        assert_string_equal(text, texts[i]);
        assert_int_equal(size, strlen(texts[i]));
        free(code);
        free(text);
    }
    assert_null(document_decode("Zm9v!", &(size_t){0}));
}

/* ---- responses ---- */

static void expect_class(long status, const char *message, enum answer answer, const char *reason)
{
    char body[512], why[OBJECT_WHY_MAX];

    snprintf(body, sizeof body, "{\"kind\":\"Status\",\"message\":\"%s\"}", message);
    assert_int_equal(answer_classify(status, body, strlen(body), why, sizeof why), answer);
    assert_string_equal(why, reason);
}

/* The messages are those of a real API server. */
static void test_responses(void **state)
{
    (void)state;
    expect_class(200, "", ANSWER_GOOD, "");
    expect_class(
        500,
        "failed to create typed patch object (web/a; apps/v1, Kind=Deployment): .spec.replica: "
        "field not declared in schema",
        ANSWER_REFUSED, ".spec.replica: field not declared in schema");
    expect_class(
        422,
        "Deployment.apps \\\"web\\\" is invalid: spec.selector: Invalid value: {}: field is "
        "immutable",
        ANSWER_IMMUTABLE, "spec.selector: Invalid value: {}: field is immutable");
    expect_class(422, "Service \\\"web\\\" is invalid: [spec.ports[0].port: Invalid value: 99999]",
                 ANSWER_REFUSED, "spec.ports[0].port: Invalid value: 99999]");
    expect_class(429, "too many requests", ANSWER_RETRY,
                 "the API server is busy: too many requests");
    expect_class(500, "etcdserver: mvcc: database space exceeded", ANSWER_RETRY,
                 "the datastore of k3s is full; make room on its server's disk, or compact etcd: "
                 "etcdserver: mvcc: database space exceeded");
    expect_class(
        500, "Internal error occurred: failed calling webhook \\\"a.b\\\": refused", ANSWER_RETRY,
        "a webhook of the cluster blocks it: Internal error occurred: failed calling webhook "
        "\"a.b\": refused");
    expect_class(404, "namespaces \\\"web\\\" not found", ANSWER_ABSENT,
                 "namespaces \"web\" not found");
    expect_class(413, "Request entity too large", ANSWER_REFUSED,
                 "it is larger than the API server accepts (3 MB): Request entity too large");
}

static void test_response_without_json(void **state)
{
    char why[OBJECT_WHY_MAX];

    (void)state;
    assert_int_equal(answer_classify(0, "Couldn't connect to server", 26, why, sizeof why),
                     ANSWER_RETRY);
    assert_string_equal(why, "Couldn't connect to server");
    assert_int_equal(answer_classify(404, "404 page not found\n", 19, why, sizeof why),
                     ANSWER_ABSENT);
    assert_string_equal(why, "404 page not found ");
}

/* ---- locations, variables and discovery ---- */

static const char file[] = "# the web\n"
                           "apiVersion: v1\n"
                           "kind: Service\n"
                           "metadata:\n"
                           "  name: web\n"
                           "---\n"
                           "apiVersion: apps/v1\n"
                           "kind: Deployment\n"
                           "metadata: {name: web, namespace: x}\n"
                           "spec:\n"
                           "  replica: 2\n"
                           "---\n"
                           "kind: Deployment\n"
                           "metadata: {name: web-two}\n";

static void test_locations(void **state)
{
    static const char json[] =
        "{\n \"kind\": \"Deployment\",\n \"metadata\": {\"name\": \"web\"},\n"
        " \"spec\": {\"replica\": 2}\n}\n";

    (void)state;
    assert_int_equal(locate_line(file, strlen(file), "Service", "web", ""), 2);
    assert_int_equal(locate_line(file, strlen(file), "Deployment", "web", ""), 7);
    assert_int_equal(locate_line(file, strlen(file), "Deployment", "web", ".spec.replica"), 11);
    assert_int_equal(locate_line(file, strlen(file), "Deployment", "web-two", ""), 13);
    assert_int_equal(locate_line(file, strlen(file), "Deployment", "we", ""), 0);
    assert_int_equal(locate_line(json, strlen(json), "Deployment", "web", ".spec.replica"), 4);
}

static void test_kinds(void **state)
{
    static const char discovery[] =
        "{\"items\":[{\"metadata\":{\"name\":\"apps\"},\"versions\":[{\"version\":\"v1\","
        "\"resources\":[{\"resource\":\"deployments\",\"responseKind\":{\"kind\":\"Deployment\"},"
        "\"scope\":\"Namespaced\"}]}]},{\"metadata\":{},\"versions\":[{\"version\":\"v1\","
        "\"resources\":[{\"resource\":\"namespaces\",\"responseKind\":{\"kind\":\"Namespace\"},"
        "\"scope\":\"Cluster\"}]}]}]}";
    json_t *document = json_loads(discovery, 0, NULL);
    struct kinds kinds = {0};
    char text[256];
    struct err err;

    (void)state;
    assert_int_equal(kinds_add(&kinds, document, &err), ERR_NONE);
    json_decref(document);
    kind_path(kinds_find(&kinds, "apps/v1", "Deployment"), "web", "api", "x=1", text, sizeof text);
    assert_string_equal(text, "/apis/apps/v1/namespaces/web/deployments/api?x=1");
    kind_path(kinds_find(&kinds, "v1", "Namespace"), "", "web", "", text, sizeof text);
    assert_string_equal(text, "/api/v1/namespaces/web");
    kind_path(kinds_find(&kinds, "apps/v1", "Deployment"), "", "", "", text, sizeof text);
    assert_string_equal(text, "/apis/apps/v1/deployments");
    assert_null(kinds_find(&kinds, "apps/v1beta1", "Deployment"));
    kinds_hint(&kinds, "Deployment", text, sizeof text);
    assert_string_equal(text, "; this cluster knows it in apps/v1");
    kinds_free(&kinds);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_scalars),
        cmocka_unit_test(test_documents),
        cmocka_unit_test(test_faults_have_lines),
        cmocka_unit_test(test_aliases_cannot_fill_the_memory),
        cmocka_unit_test(test_long_texts_cannot_be_multiplied),
        cmocka_unit_test(test_base64),
        cmocka_unit_test(test_responses),
        cmocka_unit_test(test_response_without_json),
        cmocka_unit_test(test_locations),

        cmocka_unit_test(test_kinds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
