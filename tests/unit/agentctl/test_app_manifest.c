/* The manifests that are written for pushed apps, and the edits of their variables. */
#include <regex.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "agent/desired/desired.h"
#include "agent/desired/settings/settings.h"
#include "tools/agentctl/generate/embedded.h"
#include "tools/agentctl/generate/recipes/manifest.h"
#include "tools/agentctl/generate/recipes/version_range.h"
#include "tools/agentctl/login/words.h"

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
    {{"go.mod", "go 1.99\n"}, .has = "warning: it asks for Go >=1.99"},
    {{"go.mod", "", "Procfile", "web: shop"}, .has = "-c, \"shop\",", .lacks = ".web"},
    {{"Cargo.toml", "[package]\n"}, .has = "packages: [cargo]"},
    {{"Cargo.toml", "", "rust-toolchain.toml", "channel = \"1.80.1\""}, .has = "rustc-1.95"},
    {{"main.py", "", ".python-version", "3.14\n"}, .has = "cpython-3.14"},
    {{"main.py", "", "runtime.txt", "python-3.11.9"}, .has = "python3-venv", .lacks = "cpython"},
    {{"main.py", "", ".python-version", "3.12"}, .has = "cpython-3.12", .debian = 13},
    {{"app.py", "site = Flask(__name__)"}, .has = "gunicorn app:site"},
    {{"main.py", "api = FastAPI()"}, .has = "uvicorn main:api"},
    {{"setup.py", "", "manage.py", "('DJANGO_SETTINGS_MODULE', 'a.settings')"}, .has = "a.wsgi"},
    {{"setup.py", "", "Procfile", "wsgi: a.b:c"}, .has = "gunicorn a.b:c"},
    {{"requirements.txt", "", "Procfile", "web: node a"}, .has = "node a", .lacks = "-m venv"},
    {{"requirements.txt", ""}, .has = "Python: found, but no command in"},
    {{"package.json", NODE(">=14")}, .has = "npm start", .lacks = "downloads"},
    {{"package.json", NODE("24.x")}, .has = "node-v24"},
    {{"package.json", NODE("24.x")}, .has = "node-v22", .architecture = "armhf"},
    {{"package.json", "{\"dev\": \"vite\"}"}, .has = "Node.js: found, but no command"},
    {{"package.json", "{}", "index.html", ""}, .has = "data: scratch\n  replicas: 2"},
    {{"composer.json", "", "Procfile", "web: heroku-php-apache2 web/"}, .has = "$PWD/web/ "},
    {{"Procfile", "web: vendor/bin/heroku-php-apache2"}, .has = "$CONFIG_DIR/apache.sh"},
    {{"public/index.php", ""}, .has = "$PWD/public ", .lacks = "composer install"},
    {{"CMakeLists.txt", ""}, .has = "cmake --build"},
    {{"Makefile", "a: a.c\n"}, .has = "ln -s \"$1\" .web"},
    {{"Makefile", "publish:\n", "docs/index.html", ""}, .has = "ln -s docs .site"},
    {{"main.c", "", "index.html", ""}, .has = "./server", .lacks = "apache"},
    {{"Procfile", "\xef\xbb\xbf# a\n\nweb: a \"b\" #c"}, .has = "\"a \\\"b\\\" #c\","},
    {{"Procfile", "web: a\nMail_Queue: b"}, .has = "name: shop-mail-queue"},
    {{"Procfile", "web: a\nrelease: b"}, .has = "preUpdate", .lacks = "shop-release"},
    {{"Procfile", "bot: a\nclock: b"}, .has = "dataFrom: shop", .lacks = "Route"},
    {{"Procfile", "web: a\ncron: * * * * * b"}, .has = "does not run the type cron"},
    {{"Procfile", "web: a\nweb a"}, .has = "Procfile:2: expected"},
    {{"Procfile", "web: \xff"}, .has = "Procfile:1: expected"},
    {{"config.ru", "", "package.json", NODE("20")}, .has = "no recipe for Ruby"},
    {{"README", ""}, .has = "Go: go.mod"},
    {{"Procfile", "web: a\nweb: b"}, .has = "Procfile:2: this line replaces an earlier web"},
    {{"Procfile", "release: a\nweb: b\nRelease: c"}, .has = "an earlier release line"},
    {{"Procfile", "bot: a\nbot: b"}, .has = "an earlier bot line"},
    {{"Procfile", "web: a\n#\xc2\xa0\nbot: b\nrelease: c"}, .has = "bot", .lacks = "this line"},
    {{"Procfile", "web:\xc2\xa0python3"}, .has = "Procfile:1: this line has a no-break space"},
    {{"Procfile", "\xc2\xa0web: a"}, .has = "no-break space"},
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

static json_t *list_files(const struct sample *sample, const json_t *known)
{
    json_t *files = json_object();

    for (size_t i = 0; i < COUNT(sample->files) && sample->files[i] != NULL; i += 2)
        if (json_object_get(known, sample->files[i]) != NULL)
            json_object_set_new(files, sample->files[i], json_string_nocheck(sample->files[i + 1]));
    return files;
}

static void check_sample(const struct sample *sample, const json_t *known)
{
    json_t *files = list_files(sample, known),
           *architectures = json_pack("[s*]", sample->architecture);
    const struct recipe_platform platform = {.debian = sample->debian,
                                             .architectures = architectures};
    struct recipe_plan plan;
    struct text out = {0};
    struct err err = {0};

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

/* It is a stored format: if this fails, manifests in users' repositories count as edited. */
static void test_the_checksum_never_changes(void **state)
{
    struct text marked = {0};

    (void)state;
    generated_write("kind: Workload\nmetadata: {name: shop}\n", &marked);
    text_truncate(&marked, strcspn(marked.data, "\n"));
    assert_string_equal(marked.data, "# Generated by Covey, checksum 837580146de42efa");
    text_free(&marked);
}

static const struct tree_node *load(struct arena *arena, const struct embedded_file *file)
{
    const struct tree_document *document = NULL;
    struct err err;

    if (tree_parse(arena, file->name, file->text, strlen(file->text), &document, &err) != ERR_NONE)
        fail_msg("%s", err.text);
    assert_string_equal(document->problem, "");
    return document->root;
}

/* A mistake in a recipe would only make a rule match never, or always. */
/* NOLINTNEXTLINE(misc-no-recursion): TREE_DEPTH_MAX bounds it */
static void check_rules(const struct tree_node *parent, const struct tree_node *recipe,
                        const struct tree_node *common)
{
    static const char *const keys[] = {
        "files",      "except", "key",    "pattern",  "uses",          "when",    "setting",
        "all",        "unless", "value",  "packages", "buildPackages", "build",   "env",
        "inheritEnv", "note",   "refuse", "needs64",  "spec",          "scratch", "then",
        "install",    "worker", "proxy",  NULL};
    static const char *const naming[] = {"detect", "all", "unless", "except", "spec", "then", NULL};

    for (const struct tree_node *node = parent->first; node != NULL; node = node->next) {
        const char *key = node->key != NULL ? node->key : parent->key;
        regex_t compiled;

        /* The patterns of dependencies are complete only with a name. */
        if (!text_equals(key, "dependencies"))
            check_rules(node, recipe, common);
        if (parent != recipe && node->key != NULL && !text_list_has(keys, key))
            fail_msg("line %d: unknown key %s", node->line, key);
        if (node->kind == TREE_SCALAR && text_list_has(naming, key) &&
            tree_get(recipe, node->text) == NULL && tree_get(common, node->text) == NULL)
            fail_msg("line %d: unknown name %s", node->line, node->text);
        if (!text_equals(key, "pattern") && !text_equals(key, "uses"))
            continue;
        if (regcomp(&compiled, node->text, REG_EXTENDED) != 0)
            fail_msg("%s", node->text);
        regfree(&compiled);
    }
}

static void test_each_rule_is_well_formed(void **state)
{
    struct arena arena = {0};
    const struct tree_node *common = load(&arena, language_common_files);
    const struct tree_node *failures = load(&arena, language_failure_files);

    (void)state;
    check_rules(failures, failures, NULL);
    check_rules(common, common, common);
    for (int i = 0; i < language_file_count; i++) {
        const struct tree_node *recipe = load(&arena, &language_files[i]);

        check_rules(recipe, recipe, common);
    }
    arena_free(&arena);
}

static void test_a_failure_gets_its_command(void **state)
{
    static const struct {
        const char *file, *log, *command;
    } cases[] = {
        {"build.log", "npm error code ERESOLVE", "LEGACY_PEER_DEPS=true"},
        {"build.log", "Error: pg_config executable not found.", "packages=build-essential"},
        {"build.log", "cannot tell what to run: the build made 2 programs (./bin/a ./bin/b)",
         "are: ./bin/a ./bin/b\n"},
        {"build.log", "sh: 1: git: not found", "set packages=git"},
        {"process.log", "KeyError: 'SECRET_KEY$(a)'", "seal SECRET_KEY\n"},
        {"process.log", "KeyError: 'DATABASE_URL'", "add postgres --for APP\n"},
        {"process.log", "connect ECONNREFUSED 127.0.0.1:6379", "add redis --for APP\n"},
        {"process.log", "OperationalError: no such table: user", "has no tables"},
        {"process.log", "define the environment variable SHOP_API_KEY", "seal SHOP_API_KEY"},
        {"process.log", "The SECRET_KEY setting must not be empty.", "seal SECRET_KEY"},
        {"process.log", "Please configure a random SECRET_KEY with", "seal SECRET_KEY"},
        {"process.log", "django/conf\nNo module named 'a.settings.local'",
         "set DJANGO_SETTINGS_MODULE="},
        {"process.log", "EADDRINUSE: address already in use :::3000\n", "http, port: 3000}"},
        {"process.log", "address already in use 0.0.0.0:3000\n", "http, port: 3000}"},
        {"process.log", "address already in use 127.0.0.1:3000\n", "backend, port: 3000}"},
        {"process.log", "Address already in use\nPort 5000 is in use", "http, port: 5000}"},
        {"process.log", "[Errno 98] Address already in use", "name its number"},
        {"process.log", "SyntaxError: f-string: unmatched '('", "source.version=3.13"},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++) {
        json_t *logs = json_pack("{s:s}", cases[i].file, cases[i].log);
        struct text notes = {0}, manifest = {0};

        recipe_explain_failure(logs, &notes);
        assert_int_equal(notes.size, 0); /* it is no pushed app */
        manifest_write("shop", &(struct recipe_plan){.language = "C"}, &manifest);
        json_object_set_new(logs, "manifest", json_string(manifest.data));
        recipe_explain_failure(logs, &notes);
        if (notes.size == 0 || strstr(notes.data, cases[i].command) == NULL)
            fail_msg("%s", cases[i].log);
        text_free(&manifest);
        text_free(&notes);
        json_decref(logs);
    }
}

static void test_versions_are_compared_with_ranges(void **state)
{
    static const struct {
        const char *version, *range;
        enum version_fit whole, series;
    } cases[] = {
        {"3.13.5", ">=3.12", VERSION_FITS, VERSION_FITS},
        {"3.13.5", ">= 3.10, <3.13", VERSION_TOO_NEW, VERSION_TOO_NEW},
        {"3.13.5", "<3.13.0", VERSION_TOO_NEW, VERSION_TOO_NEW},
        {"3.13.5", "<3.13.2", VERSION_TOO_NEW, VERSION_FITS},
        {"3.13.5", "~=3.11", VERSION_FITS, VERSION_FITS},
        {"3.13.5", "~=3.11.0", VERSION_TOO_NEW, VERSION_TOO_NEW},
        {"3.13.5", "==3.13.*", VERSION_FITS, VERSION_FITS},
        {"3.13.5", ">3.9,!=3.13.*", VERSION_TOO_OLD, VERSION_TOO_OLD},
        {"3.11.2", "3.11.9", VERSION_TOO_OLD, VERSION_FITS},
        {"20.19.2", "^18.1 || >=22", VERSION_TOO_NEW, VERSION_TOO_NEW},
        {"22.23.4", "^20.19.0||^22.12.0", VERSION_FITS, VERSION_FITS},
        {"22.23.4", "~22.22", VERSION_TOO_NEW, VERSION_TOO_NEW},
        {"22.23.4", ">22", VERSION_TOO_OLD, VERSION_TOO_OLD},
        {"22.23.4", "18 - 22", VERSION_FITS, VERSION_FITS},
        {"24.1.0", "v18 - v22.x", VERSION_TOO_NEW, VERSION_TOO_NEW},
        {"24.1.0", "*", VERSION_FITS, VERSION_FITS},
        {"24.1.0", "24 || new", VERSION_UNREADABLE, VERSION_UNREADABLE},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++)
        if (version_check_range(cases[i].version, cases[i].range, 3) != cases[i].whole ||
            version_check_range(cases[i].version, cases[i].range, 2) != cases[i].series)
            fail_msg("%s in %s", cases[i].version, cases[i].range);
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
        cmocka_unit_test(test_the_checksum_never_changes),
        cmocka_unit_test(test_each_rule_is_well_formed),
        cmocka_unit_test(test_a_failure_gets_its_command),
        cmocka_unit_test(test_versions_are_compared_with_ranges),
        cmocka_unit_test(test_an_edit_keeps_the_other_lines),
        cmocka_unit_test(test_words_are_split_as_by_a_shell),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
