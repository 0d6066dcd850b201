/* The keys and values of agentctl settings, as the parser of a commit sees them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "agent/desired/kinds.h"
#include "tools/agentctl/generate/setting.h"
#include "tools/agentctl/generate/settings_file.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define HEAD "apiVersion: covey.dev/v1\nkind: "
#define SETTINGS "# mine\n" HEAD "Settings\n"
#define MANIFEST                                                                                   \
    HEAD "Workload\nmetadata: {name: shop}\nspec:\n  command: [web]\n  workingDir: /srv\n"         \
         "  env: [{name: PATH, value: /opt}]\n  ports: [{name: http}]\n  packages: [php]\n"        \
         "  data: onceWritten\n  lifecycle: {preUpdate: {exec: {command: [migrate]}}}\n"
#define JOB "jobs.mail.schedule=@daily", "jobs.mail.command=./mail \"$TO\""

/* Applies "KEY=VALUE", or removes "KEY". @file may be NULL. */
static int apply(struct text *file, const char *word, bool *is_confined, struct err *err)
{
    const char *equals = strchr(word, '=');
    char key[2 * SETTING_KEY_MAX];
    struct setting setting;
    struct text yaml = {0};
    int rc;

    snprintf(key, sizeof key, "%.*s", (int)strcspn(word, "="), word);
    rc = setting_parse_key(&setting, "shop", key, err);
    if (rc == ERR_NONE && equals != NULL)
        rc = setting_parse_value(&setting, "shop", equals + 1, &yaml, err);
    if (rc == ERR_NONE && is_confined != NULL)
        *is_confined = setting_is_confined(&setting, yaml.data);
    if (rc == ERR_NONE && file != NULL)
        rc = equals != NULL ? settings_file_set(file, "f", setting.keys, yaml.data, err)
                            : settings_file_unset(file, "f", setting.keys, err);
    text_free(&yaml);
    return rc;
}

/* NULL: @err says why. @manifest is NULL before the first push. */
static struct desired *parse(const char *manifest, const char *const *words, struct err *err)
{
    struct text settings = {0}, generated = {0};
    struct desired *desired = NULL;

    text_put(&settings, SETTINGS "spec:\n  env: [{name: TOKEN, value: abc}]\n");
    for (; *words != NULL; words++)
        if (apply(&settings, *words, NULL, err) != ERR_NONE)
            fail_msg("%s: %s", *words, err->text);
    generated_write(manifest != NULL ? manifest : "", &generated);
    (void)desired_parse(
        "",
        (const struct desired_file[]){{"apps/shop/settings.yaml", settings.data, settings.size},
                                      {"apps/shop/shop.yaml", generated.data, generated.size}},
        manifest != NULL ? 2 : 1, &desired, NULL, err);
    text_free(&settings);
    text_free(&generated);
    return desired;
}

static void test_a_mistake_gets_the_nearest_setting(void **state)
{
    static const char *const cases[][2] = {
        {"memory=1Gi", "mean resources.limits.memory?"},
        {"resources.memory=1Gi", "mean resources.limits.memory?"},
        {"resource.limit.memroy=1Gi", "mean resources.limits.memory?"},
        {"resources.request.memory=1Gi", "mean resources.requests.memory?"},
        {"replica=2", "mean replicas?"},
        {"healthcheck.path=/up", "mean readinessProbe.httpGet.path?"},
        {"readinessProbe.path=/up", "mean readinessProbe.httpGet.path?"},
        {"backup.currentCopy.failoverAfterSeconds=9", "mean backup.failoverAfterSeconds?"},
        {"job.mail.schedule=@daily", "mean jobs.mail.schedule?"},
        {"jobs.mail.shedule=@daily", "mean jobs.mail.schedule?"},
        {"workloads.shop-worker.package=a", "mean workloads.shop-worker.packages?"},
        {"backup.zzz=1", "fields of backup are: exec"},
        {"ports.0.port=80", "is a list"},
        {"env.A=b", "config shop set"},
        {"a..b=1", "is no key"},
        {"a.a.a.a.a.a.a.a.a.a.a.a.a=1", "is no key"},
        {"jobs=1", "jobs.NAME.FIELD"},
        {"resources.limits.memory=lots", "resources.limits.memory: \"lots\""},
        {"resources={limits: {memroy: 1Gi}}", "resources.limits.memroy"},
        {"updateStrategy.order=startfirst", "\"StartFirst\""},
        {"replicas=", "unset"},
        {"replicas=1\nuser: root", "not a number"},
        {"jobs.mail.schedule=0", "quote it twice"},
        {"ports=[{name:", "not valid"},
        {"ports=[]\n---\n[]", "not valid"},
        {"workingDir=/\xff", "UTF-8"},
    };
    struct err err;

    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++)
        if (apply(NULL, cases[i][0], NULL, &err) != ERR_USAGE || !strstr(err.text, cases[i][1]))
            fail_msg("%s: %s", cases[i][0], err.text);
    assert_int_equal(apply(NULL, "jobs.mail.schedule=0 25 * * *", NULL, &err), ERR_USAGE);
    assert_true(text_ends_with(err.text, "expected an hour from 0 to 23"));
}

static void test_a_limited_key_stays_in_its_app(void **state)
{
    static const char *const allowed[] = {JOB, "jobs.mail", "stopped=true",
                                          "readinessProbe.httpGet.path=/up"};
    static const char *const refused[] = {"user=root",
                                          "securityContext.privateTmp=false",
                                          "requiredMounts=/media/usb",
                                          "packages=sudo",
                                          "build.packages=sudo",
                                          "ports=[{name: http, port: 22}]",
                                          "hosts=blog.local",
                                          "auth",
                                          "networkPolicy",
                                          "resources.limits.memory=8Gi",
                                          "replicas=200",
                                          "command=curl localhost:5432",
                                          "envFrom=[{secretRef: {name: blog}}]",
                                          "workloads.shop",
                                          "workloads.shop={user: root}",
                                          "readinessProbe={exec: {command: [id]}}",
                                          "readinessProbe.httpGet.port=22",
                                          "jobs.mail={user: root}",
                                          "jobs.mail.dataFrom=blog",
                                          "jobs.mail.networkPolicy",
                                          "jobs.mail.command=echo ${secret:blog/key}",
                                          "jobs.mail.command=[echo, \"\\x24{secret:blog/key}\"]"};
    bool is_confined;
    struct err err;

    (void)state;
    for (size_t i = 0; i < COUNT(allowed); i++)
        if (apply(NULL, allowed[i], &is_confined, &err) != ERR_NONE || !is_confined)
            fail_msg("%s", allowed[i]);
    for (size_t i = 0; i < COUNT(refused); i++)
        if (apply(NULL, refused[i], &is_confined, &err) != ERR_NONE || is_confined)
            fail_msg("%s", refused[i]);
}

/* A short key could otherwise not tell them apart. */
static void test_workloads_and_routes_share_no_field(void **state)
{
    const struct schema_field *a, *b;

    (void)state;
    for (size_t i = 0; (a = schema_field(&kind_workload_table, i)) != NULL; i++)
        for (size_t k = 0; (b = schema_field(&kind_route_table, k)) != NULL; k++)
            assert_string_not_equal(a->name, b->name);
}

static void test_the_last_edit_of_each_setting_holds(void **state)
{
    static const char *const layouts[] = {
        SETTINGS, SETTINGS "spec:\n  workloads:\n    shop:\n      # none\n  routes:\n",
        SETTINGS "spec: {workloads: {shop: {resources: {limits: {pids: 9}}}}}\n",
        SETTINGS "spec:\r\n    workloads:\r\n        shop:\r\n            resources: {limits: "
                 "{pids: 9}}\r\n"};
    static const char *const words[] = {"resources.limits.memory=1Gi",
                                        "resources.limits.cpu=2",
                                        "stopped=true",
                                        "nodeSelector.example.org/a=b",
                                        "hosts=[a.local]",
                                        "backup.stop=null",
                                        "jobs.mail.schedule=*/5 3 * * *",
                                        "workingDir=/a: \"b\" #c, [d]"};

    (void)state;
    for (uint64_t seed = 0; seed < 400; seed++) {
        struct text file = {0}, lines = {0};
        bool is_set[COUNT(words)] = {false};
        struct err err;

        text_put(&file, "%s", layouts[seed % COUNT(layouts)]);
        for (uint64_t step = 0; step < 16; step++) {
            size_t random = (size_t)(hash64_mix(seed, step) & 0xffff), i = random % COUNT(words);
            bool sets = random / COUNT(words) % 2 == 0;
            char word[SETTING_KEY_MAX];

            snprintf(word, sizeof word, "%.*s", (int)strcspn(words[i], sets ? "" : "="), words[i]);
            assert_int_equal(apply(&file, word, NULL, &err),
                             sets || is_set[i] ? ERR_NONE : ERR_NOTFOUND);
            is_set[i] = sets;
        }
        text_put(&lines, "\n");
        assert_int_equal(setting_list(file.data, "shop", &lines, &err), ERR_NONE);
        for (size_t i = 0; i < COUNT(words); i++)
            if ((strstr(lines.data, words[i]) != NULL) != is_set[i])
                fail_msg("seed %u: %s is wrong in\n%s", (unsigned)seed, words[i], file.data);
        assert_null(strstr(lines.data, "{}"));
        assert_int_equal(strstr(lines.data, "pids=9") != NULL, seed % COUNT(layouts) >= 2);
        assert_non_null(strstr(file.data, "# mine\n"));
        text_free(&file);
        text_free(&lines);
    }
}

static void test_a_job_is_a_process_of_its_app(void **state)
{
    struct err err;
    struct desired *desired = parse(
        MANIFEST,
        (const char *[]){JOB, "packages=jq,bc", "user=shop",
                         "files=[{path: a, content: '${port:http}'}, {path: b, content: b}]", NULL},
        &err);
    const struct desired_workload *job;

    (void)state;
    assert_non_null(desired);
    job = desired_workload(desired, "shop-mail");
    assert_true(job->cron && job->spec->runs_alone && !job->schedule.suspend);
    assert_string_equal(job->command[2], "./mail \"$TO\"");
    assert_string_equal(job->working_dir, "/srv");
    assert_string_equal(job->data_from, "shop");
    assert_string_equal(job->user, "shop");
    assert_string_equal(desired_map_get(&job->env, "PATH"), "/opt");
    assert_string_equal(desired_map_get(&job->env, "TOKEN"), "abc");
    assert_int_equal(text_list_count(job->packages), 3);
    assert_int_equal(job->file_count, 1);
    assert_null(job->release.hook.command);
    assert_int_equal(desired->schema, SCHEMA_0_6);
    desired_free(desired);
    assert_null(parse(MANIFEST, (const char *[]){"jobs.mail.schedule=@daily", NULL}, &err));
    assert_null(parse(NULL, (const char *[]){"jobs.mail.schedule=@daily", NULL}, &err));
}

static void test_a_stop_keeps_the_number_of_replicas(void **state)
{
    const char *words[] = {JOB, "data=scratch", "replicas=3", "stopped=true", NULL, NULL};
    struct err err;

    (void)state;
    for (int is_started = 0; is_started <= 1; is_started++) {
        struct desired *desired = parse(MANIFEST, words, &err);

        assert_non_null(desired);
        assert_int_equal(desired_workload(desired, "shop")->replicas, is_started ? 3 : 0);
        assert_int_equal(desired_workload(desired, "shop-mail")->schedule.suspend, !is_started);
        desired_free(desired);
        words[COUNT(words) - 2] = "stopped";
    }
}

static void test_release_0_5_gets_only_variables_before_a_push(void **state)
{
    struct err err;
    struct desired *old = parse(NULL, (const char *[]){NULL}, &err);
    struct desired *new = parse(NULL, (const char *[]){"replicas=1", NULL}, &err);

    (void)state;
    assert_int_equal(old->schema, SCHEMA_0_5);
    assert_int_equal(new->schema, SCHEMA_0_6);
    desired_free(old);
    desired_free(new);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_mistake_gets_the_nearest_setting),
        cmocka_unit_test(test_a_limited_key_stays_in_its_app),
        cmocka_unit_test(test_workloads_and_routes_share_no_field),
        cmocka_unit_test(test_the_last_edit_of_each_setting_holds),
        cmocka_unit_test(test_a_job_is_a_process_of_its_app),
        cmocka_unit_test(test_a_stop_keeps_the_number_of_replicas),
        cmocka_unit_test(test_release_0_5_gets_only_variables_before_a_push)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
