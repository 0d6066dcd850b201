/* The manifests that are written for pushed apps, and the edits of their variables. */
#include <regex.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "agent/desired/desired.h"
#include "tools/agentctl/apps/embedded.h"
#include "tools/agentctl/apps/manifest.h"
#include "tools/agentctl/apps/words.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define WORKLOAD "apiVersion: covey.dev/v1\nkind: Workload\nmetadata: {name: a}\n"
#define NODE(version) "{\"engines\": {\"node\": \"" version "\"}, \"scripts\": {\"start\": \"x\"}}"

struct sample {
    const char *files[4]; /* a path and its content, once or twice */
    const char *has;      /* in the manifest, the notes or the error */
    const char *lacks;
    int debian;
    const char *architecture;
};

static const struct sample samples[] = {
    {{"go.mod", "go 1.19\n"}, .has = "golang-go", .lacks = "downloads"},
    {{"go.mod", "go 1.22.1\n"}, .has = "go1.26", .lacks = "golang-go"},
    {{"go.mod", "go 1.22.1\n"}, .has = "golang-go", .lacks = "downloads", .debian = 13},
    {{"go.mod", "go 1.27\n"}, .has = "go1.27"},
    {{"go.mod", "go 1.99\n"}, .has = "warning: it asks for Go 1.99"},
    {{"go.mod", "", "Procfile", "web: shop"}, .has = "\"shop\"]", .lacks = ".web"},
    {{"Cargo.toml", "[package]\n"}, .has = "packages: [cargo]"},
    {{"Cargo.toml", "", "rust-toolchain.toml", "channel = \"1.80.1\""}, .has = "rustc-1.95"},
    {{"main.py", "", ".python-version", "3.14\n"}, .has = "cpython-3.14"},
    {{"main.py", "", "runtime.txt", "python-3.11.9"}, .has = "python3-venv", .lacks = "cpython"},
    {{"main.py", "", ".python-version", "3.12"}, .has = "cpython-3.12", .debian = 13},
    {{"app.py", "site = Flask(__name__)"}, .has = "gunicorn app:site"},
    {{"main.py", "api = FastAPI()"}, .has = "uvicorn main:api"},
    {{"setup.py", "", "manage.py", "('DJANGO_SETTINGS_MODULE', 'a.settings')"}, .has = "a.wsgi"},
    {{"setup.py", "", "Procfile", "wsgi: a.b:c"}, .has = "gunicorn a.b:c"},
    {{"requirements.txt", "", "Procfile", "web: node a"}, .has = "node a", .lacks = "venv"},
    {{"requirements.txt", ""}, .has = "Python: found, but no command in"},
    {{"package.json", NODE(">=14")}, .has = "npm start", .lacks = "downloads"},
    {{"package.json", NODE("24.x")}, .has = "node-v24"},
    {{"package.json", NODE("24.x")}, .has = "node-v22", .architecture = "armhf"},
    {{"package.json", "{\"dev\": \"vite\"}"}, .has = "-h dist"},
    {{"package.json", "{}", "index.html", ""}, .has = "data: scratch\n  replicas: 2"},
    {{"composer.json", "", "Procfile", "web: heroku-php-apache2 web/"}, .has = "$PWD/web/ "},
    {{"Procfile", "web: vendor/bin/heroku-php-apache2"}, .has = "/usr/sbin/apache2"},
    {{"public/index.php", ""}, .has = "$PWD/public ", .lacks = "composer"},
    {{"CMakeLists.txt", ""}, .has = "cmake --build"},
    {{"Makefile", "a: a.c\n"}, .has = "ln -s \"$1\" .web"},
    {{"Makefile", "publish:\n", "docs/index.html", ""}, .has = "-h docs"},
    {{"main.c", "", "index.html", ""}, .has = "./server", .lacks = "busybox"},
    {{"Procfile", "\xef\xbb\xbf# a\n\nweb: a \"b\" #c"}, .has = "\"a \\\"b\\\" #c\"]"},
    {{"Procfile", "web: a\nMail_Queue: b"}, .has = "name: shop-mail-queue"},
    {{"Procfile", "web: a\nrelease: b"}, .has = "preUpdate", .lacks = "shop-release"},
    {{"Procfile", "bot: a\nclock: b"}, .has = "dataFrom: shop", .lacks = "Route"},
    {{"Procfile", "web: a\ncron: * * * * * b"}, .has = "does not run the type cron"},
    {{"Procfile", "web: a\nweb a"}, .has = "Procfile:2: expected"},
    {{"Procfile", "web: \xff"}, .has = "Procfile:1: expected"},
    {{"config.ru", "", "package.json", NODE("20")}, .has = "no recipe for Ruby"},
    {{"README", ""}, .has = "Go: go.mod"},
};

static void assert_valid(const char *manifest)
{
    const struct desired_file files[] = {
        {"apps/shop//apps/shop/src/", "0123456789012345678901234567890123456789", 40},
        {"apps/shop/shop.yaml", manifest, strlen(manifest)}};
    struct desired *desired = NULL;
    struct err err;

    if (desired_parse("", files, COUNT(files), &desired, NULL, &err) != ERR_NONE)
        fail_msg("%s\n%s", err.text, manifest);
    if (desired->note_count > 0)
        fail_msg("%s\n%s", desired->notes[0].text, manifest);
    desired_free(desired);
}

static void check_sample(const struct sample *sample, const json_t *known)
{
    json_t *files = json_object(), *architectures = json_pack("[s*]", sample->architecture);
    const struct recipe_platform platform = {sample->debian, architectures};
    struct recipe_plan plan;
    struct text out = {0};
    struct err err = {0};

    for (size_t i = 0; i < COUNT(sample->files) && sample->files[i] != NULL; i += 2)
        if (json_object_get(known, sample->files[i]) != NULL)
            json_object_set_new(files, sample->files[i], json_string_nocheck(sample->files[i + 1]));
    if (recipe_plan(files, &platform, &plan, &err) == ERR_NONE) {
        manifest_write("shop", &plan, &out);
        assert_valid(out.data);
    }
    text_put(&out, "%s%s", plan.notes.size > 0 ? plan.notes.data : "", err.text);
    if (strstr(out.data, sample->has) == NULL ||
        (sample->lacks != NULL && strstr(out.data, sample->lacks) != NULL))
        fail_msg("%s: expected %s in:\n%s", sample->files[0], sample->has, out.data);
    text_free(&out);
    recipe_plan_free(&plan);
    json_decref(files);
    json_decref(architectures);
}

static void test_each_sample_gets_a_valid_manifest_or_a_reason(void **state)
{
    json_t *known = recipe_list_files();

    (void)state;
    for (size_t i = 0; i < COUNT(samples); i++)
        check_sample(&samples[i], known);
    json_decref(known);
}

/* NOLINTNEXTLINE(misc-no-recursion): TREE_DEPTH_MAX bounds it */
static void check_patterns(const struct tree_node *node)
{
    regex_t compiled;

    for (; node != NULL; node = node->next) {
        check_patterns(node->first);
        if (node->key == NULL || strcmp(node->key, "pattern") != 0)
            continue;
        if (regcomp(&compiled, node->text, REG_EXTENDED) != 0)
            fail_msg("%s", node->text);
        regfree(&compiled);
    }
}

static void test_each_pattern_compiles(void **state)
{
    (void)state;
    for (int i = 0; i < language_file_count; i++) {
        const char *text = language_files[i].text;
        const struct tree_document *document;
        struct arena arena = {0};

        assert_int_equal(tree_parse(&arena, "", text, strlen(text), &document, NULL), ERR_NONE);
        check_patterns(document->root);
        arena_free(&arena);
    }
}

static void test_an_edit_keeps_the_other_lines(void **state)
{
    static const struct {
        const char *before, *value, *after; /* NULL after: it is refused */
    } edits[] = {
        {"spec:\n  a: b\n", "1", "spec:\n  env:\n    - {name: V, value: \"1\"}\n  a: b\n"},
        {"spec:\n  a: b\n", NULL, "spec:\n  a: b\n"},
        {"spec:\n  env:\n  - name: A # c\n    value: x\n  # d\n  a: b\n", "\n",
         "spec:\n  env:\n  - name: A # c\n    value: x\n  - {name: V, value: \"\\n\"}\n  # d\n"
         "  a: b\n"},
        {"spec:\n  env:\n    - name: V\n      value: |\n        x\n\n        y\n    - name: A", "1",
         "spec:\n  env:\n    - {name: V, value: \"1\"}\n    - name: A"},
        {"spec:\n  env:\n    - name: A", "",
         "spec:\n  env:\n    - name: A\n    - {name: V, value: \"\"}\n"},
        {"spec:\r\n  env:\r\n    - name: V\r\n  a: b\r\n", NULL, "spec:\r\n  a: b\r\n"},
        {"spec:\n  env: [{name: A, value: x},\n    {name: V}\n  ]\n  a: b\n", NULL,
         "spec:\n  env:\n    - {name: A, value: \"x\"}\n  a: b\n"},
        {"spec: {a: b}\n", "1", NULL},
        {"spec:\n  {a: b}\n", "1", NULL},
        {"spec:\n  a: b\n", "\xff", NULL},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(edits); i++) {
        struct text text = {0};
        int rc;

        text_put(&text, WORKLOAD "%s", edits[i].before);
        rc = manifest_set_variable(&text, "a.yaml", "V", edits[i].value, NULL);
        assert_int_equal(rc, edits[i].after != NULL ? ERR_NONE : ERR_INVALID);
        assert_string_equal(text.data + strlen(WORKLOAD),
                            edits[i].after != NULL ? edits[i].after : edits[i].before);
        text_free(&text);
    }
}

static void test_words_are_split_as_by_a_shell(void **state)
{
    char line[] = " a 'b c'\\''d' \"e\\\"\\f $g\" '' ", open[] = "a 'b", many[] = "a b";
    char *words[4];

    (void)state;
    assert_int_equal(apps_split_words(line, words, 4), 4);
    assert_string_equal(words[1], "b c'd");
    assert_string_equal(words[2], "e\"\\f $g");
    assert_string_equal(words[3], "");
    assert_int_equal(apps_split_words(open, words, 4), -1);
    assert_int_equal(apps_split_words(many, words, 1), -1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_sample_gets_a_valid_manifest_or_a_reason),
        cmocka_unit_test(test_each_pattern_compiles),
        cmocka_unit_test(test_an_edit_keeps_the_other_lines),
        cmocka_unit_test(test_words_are_split_as_by_a_shell),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
