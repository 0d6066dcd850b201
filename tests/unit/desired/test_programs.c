/* Documents of ordinary programs: placeholders, folders of files, shared folders, packages. */
#include <stdio.h>

#include "agent/desired/placeholder.h"
#include "agent/desired/versions.h"
#include "tests/unit/desired_fixture.h"

#define WEB WORKLOAD_HEAD("web") "  ports: [{name: http, port: 80}]\n"
#define PLAIN WEB "  command: [a]\n"
#define DOCUMENT(text) FILE_OF("apps/a/a.yaml", text)
#define SHARER WORKLOAD_HEAD("db") "  command: [db]\n  dataFrom: web\n"

/* @words NULL: there is no note. Returns the schema version that @text needs. */
static unsigned assert_note(const char *text, const char *words)
{
    struct desired *desired = accepted(FILES(DOCUMENT(text)));
    unsigned schema = desired->schema;

    if (words == NULL ? desired->note_count > 0
                      : desired->note_count == 0 || desired->notes[0].fault ||
                            strstr(desired->notes[0].text, words) == NULL)
        fail_msg("%s: %s", text, desired->note_count > 0 ? desired->notes[0].text : "no note");
    desired_free(desired);
    return schema;
}

static void assert_refused(const struct desired_file *files, const char *words)
{
    struct desired *desired;
    struct err err = {0};

    assert_int_not_equal(parse_files(files, &desired, NULL, &err), 0);
    if (strstr(err.text, words) == NULL)
        fail_msg("\"%s\" does not say \"%s\"", err.text, words);
}

static void placeholders_are_filled_in_and_shell_text_is_not(void **state)
{
    static const struct value_port ports[] = {{.name = "http", .port = 20001}};
    const struct placeholder_values values = {
        .self = {"0.0.0.0", "/home", "/conf", "web.0"}, .ports = ports, .port_count = 1};
    char *text;

    (void)state;
    assert_int_equal(placeholder_expand("${self:host}:${port:http} ${port:x} ${self:home}"
                                        "${self:configDir}/${self:instance}.",
                                        &values, &text),
                     0);
    assert_string_equal(text, "0.0.0.0:20001 ${port:x} /home/conf/web.0.");
    free(text);
    assert_int_equal(
        placeholder_expand("$(PORT) ${PORT} ${port:-80} ${port:0:2} ${port:2} ${port:} "
                           "${self:x} ${port:aaaaaaaaaaaaaaaaaaaaaaaaa} ${port:http",
                           &values, &text),
        0);
    assert_null(text);
}

static void text_that_nothing_expands_gets_a_warning(void **state)
{
    (void)state;
    assert_note(WEB "  command: [a, '$(PORT)']\n",
                "\"$(PORT)\" is not expanded here: write ${port:http}");
    assert_note(WEB "  command: [a, '-p=${PORT_HTTP}']\n", "write ${port:http}");
    assert_note(PLAIN "  env: [{name: A, value: $HOST}]\n", "write ${self:host}");
    assert_note(PLAIN "  files: [{path: a.conf, content: 'port ${PORT}'}]\n", "write ${port:http}");
    assert_note(WEB "  command: [sh, -c, 'a $(PORT)']\n", "write ${port:http}");
    assert_note(WEB "  command: [sh, -c, a, '${PORT}']\n", "write ${port:http}");
    assert_note(PLAIN "  lifecycle: {preStart: {exec: {command: [a, $PORT]}}}\n", "${port:http}");
    assert_note(WEB "  command: [a, '${port:htp}']\n", "spec.ports has no port of that name");
    assert_note(WEB "  command: [a, '${self:hots}']\n", "expected host, home");
    assert_note(PLAIN "  lifecycle: {preStart: {exec: {command: [a, '${secret:a/b}']}}}\n",
                "spec.env");
    assert_note(WEB "  command: [sh, -ec, 'a $PORT ${HOST} ${port:-80}', $PORTAL]\n", NULL);
    assert_note(PLAIN "  files: [{path: a.sh, content: 'a ${PORT}'}]\n", NULL);
    assert_note(PLAIN "  files: [{path: a, content: '${PORT}', template: false}]\n", NULL);
}

static void only_a_placeholder_needs_the_new_release(void **state)
{
    (void)state;
    assert_int_equal(assert_note(WEB "  command: [a, '${port:http}']\n", NULL), SCHEMA_0_2);
    assert_true(assert_note(PLAIN "  lifecycle: {preStart: {exec: {command: [sh, -c, "
                                  "'${file:-a} ${var:0:1} ${service:-x} ${port:1}']}}}\n",
                            NULL) < SCHEMA_0_2);
}

static void hooks_get_files_and_variables(void **state)
{
    struct desired *desired = accepted(FILES(DOCUMENT(
        PLAIN "  variables: {V: 1}\n  files: [{path: f, content: x}]\n"
              "  lifecycle: {preStart: {exec: {command: ['${var:-a}${file:f}:${var:V}.']}}}\n")));

    (void)state;
    assert_string_equal(desired->workloads[0].pre_start.command[0],
                        "${var:-a}${self:configDir}/f:1.");
    assert_int_equal(desired->schema, SCHEMA_0_2);
    desired_free(desired);
}

static struct desired *with_folder(const char *image)
{
    return accepted(FILES(DOCUMENT(WEB "  command: [a, '${file:www}', '${file:www/css}']\n"
                                       "  files:\n  - {path: www, source: site}\n"
                                       "  - {path: www/run, content: x, mode: '0550'}\n"),
                          FILE_OF("apps/a/files/site/css/a b.css", "${port:http}"),
                          {.path = "apps/a/files/site/logo.png", .data = image, .size = 3},
                          FILE_OF("apps/a/files/site/run", "replaced"),
                          FILE_OF("apps/a/files/site.txt", "not in it")));
}

static void a_folder_brings_all_its_files(void **state)
{
    struct desired *one = with_folder("a\0b"), *other = with_folder("a\0c");
    const struct desired_content *files = one->workloads[0].files;

    (void)state;
    assert_int_equal(one->workloads[0].file_count, 3);
    assert_string_equal(files[0].path, "www/css/a b.css");
    assert_true(files[0].placeholders);
    assert_int_equal(files[1].size, 3);
    assert_memory_equal(files[1].bytes, "a\0b", 3);
    assert_string_equal(files[2].text, "x");
    assert_int_not_equal(one->workloads[0].generation, other->workloads[0].generation);
    desired_free(one);
    desired_free(other);
    assert_refused(FILES(DOCUMENT(PLAIN "  files: [{path: a, source: a}]\n"),
                         FILE_OF("apps/a/files/a/../../b", "")),
                   ".. in its path");
    assert_refused(
        FILES(DOCUMENT(WEB "  command: ['${file:a/c}']\n  files: [{path: a, source: a}]\n"),
              FILE_OF("apps/a/files/a/b", "")),
        "has no file \"a/c\"");
}

static void a_file_is_kept_once_in_memory(void **state)
{
    struct desired *desired =
        accepted(FILES(DOCUMENT(PLAIN "  files: [{path: x, source: a}, {path: y, source: b}, "
                                      "{path: z, source: a}]\n"),
                       FILE_OF("apps/a/files/a", "one"), FILE_OF("apps/a/files/b", "two")));
    const struct desired_content *files = desired->workloads[0].files;

    (void)state;
    assert_string_equal(files[0].text, "one");
    assert_string_equal(files[1].text, "two");
    assert_ptr_equal(files[2].text, files[0].text);
    desired_free(desired);
}

static void a_folder_has_a_limit(void **state)
{
    static struct desired_file files[DESIRED_WRITTEN_MAX + 3];
    static char paths[DESIRED_WRITTEN_MAX + 1][32];

    (void)state;
    files[0] = (struct desired_file)DOCUMENT(PLAIN "  files: [{path: a, source: a}]\n");
    for (int i = 0; i <= DESIRED_WRITTEN_MAX; i++) {
        snprintf(paths[i], sizeof paths[i], "apps/a/files/a/%d", i);
        files[i + 1] = (struct desired_file)FILE_OF(paths[i], "");
    }
    assert_refused(files, "expected at most 512");
}

static enum desired_data data_of_web(struct desired *desired)
{
    enum desired_data data = desired_workload(desired, "web")->data;

    desired_free(desired);
    return data;
}

#define DATA_OF(lines) data_of_web(accepted(FILES(DOCUMENT(PLAIN lines))))

/* Release 0.4 kept such a folder from the start, and its manifests behave as they did. */
static void only_once_written_fails_over_with_a_backup_or_a_worker(void **state)
{
    (void)state;
    assert_int_equal(DATA_OF("  data: auto\n"), DESIRED_DATA_ONCE_WRITTEN);
    assert_int_equal(DATA_OF("  data: auto\n  backup: {}\n"), DESIRED_DATA_KEEP);
    assert_int_equal(DATA_OF("  data: auto\n---\n" SHARER), DESIRED_DATA_KEEP);
    assert_int_equal(DATA_OF("  data: onceWritten\n  backup: {}\n---\n" SHARER),
                     DESIRED_DATA_ONCE_WRITTEN);
}

static void a_shared_folder_has_one_owner(void **state)
{
    struct desired *desired =
        accepted(FILES(DOCUMENT(PLAIN "  user: www\n  nodeSelector: {a: b}\n---\n" SHARER)));

    (void)state;
    assert_int_equal(desired_workload(desired, "web")->data, DESIRED_DATA_KEEP);
    assert_string_equal(desired_workload(desired, "db")->user, "www");
    assert_int_equal(desired_workload(desired, "db")->node_selector.count, 1);
    desired_free(desired);
    assert_refused(FILES(DOCUMENT(SHARER)), "there is no workload \"web\"");
    assert_refused(FILES(DOCUMENT(SHARER "---\n{apiVersion: kueue.x-k8s.io/v1, kind: Workload, "
                                         "metadata: {name: web}}\n")),
                   "the workload web is not one of Covey's");
    assert_refused(FILES(DOCUMENT(SHARER), FILE_OF("apps/b/b.yaml", PLAIN)), "another app");
    assert_refused(FILES(DOCUMENT(PLAIN "  dataFrom: web\n")), "has dataFrom itself");
    assert_refused(FILES(DOCUMENT(PLAIN "  replicas: 2\n---\n" SHARER)), "several replicas");
    assert_refused(FILES(DOCUMENT(PLAIN "  data: scratch\n---\n" SHARER)), "data: scratch");
    assert_refused(FILES(DOCUMENT(PLAIN "---\n" SHARER "  backup: {}\n")), "spec.backup: with");
    assert_refused(FILES(DOCUMENT(PLAIN "---\n" SHARER "  replicas: 2\n")), "at most one replica");
}

static void names_cannot_be_options_of_apt(void **state)
{
    (void)state;
    assert_note(PLAIN "  packages: [g++, php8.2-fpm, 7zip]\n  requiredMounts: [/media/My Disk]\n",
                NULL);
    assert_refused(FILES(DOCUMENT(PLAIN "  packages: [sudo-]\n")), "Debian package");
    assert_refused(FILES(DOCUMENT(PLAIN "  packages: [--purge]\n")), "Debian package");
    assert_refused(FILES(DOCUMENT(PLAIN "  packages: [a b]\n")), "Debian package");
    assert_refused(FILES(DOCUMENT(PLAIN "  packages: [./a.deb]\n")), "Debian package");
    assert_refused(FILES(DOCUMENT(PLAIN "  requiredMounts: [/mnt/]\n")), "without a final '/'");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(placeholders_are_filled_in_and_shell_text_is_not),
        cmocka_unit_test(text_that_nothing_expands_gets_a_warning),
        cmocka_unit_test(only_a_placeholder_needs_the_new_release),
        cmocka_unit_test(hooks_get_files_and_variables),
        cmocka_unit_test(a_folder_brings_all_its_files),
        cmocka_unit_test(a_file_is_kept_once_in_memory),
        cmocka_unit_test(a_folder_has_a_limit),
        cmocka_unit_test(only_once_written_fails_over_with_a_backup_or_a_worker),
        cmocka_unit_test(a_shared_folder_has_one_owner),
        cmocka_unit_test(names_cannot_be_options_of_apt),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
