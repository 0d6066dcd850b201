/* Which files are private, and which of them a manifest of Covey 0.7 serves. */
#include "tools/agentctl/generate/recipes/private_files.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#define SCRIPT "      - |\n        # the build of a\n"
#define SITE(folder) SCRIPT "        ln -s " folder " .site\n"
#define PHP                                                                                        \
    "command: [bash, -c, \"ROOT=$PWD/web/ /usr/sbin/apache2\"]\n"                                  \
    "<FilesMatch \"(?i)(\\.(db3?|sql)|^Dockerfile)$\">\n"
#define DJANGO "def _serve_static_files(application):\n"

static void expect(const char *manifest, const char *path, const char *link, bool is_listed)
{
    json_t *files = json_pack("{s:s}", path, link);
    struct text lines = {0};

    private_files_list_served(manifest, files, &lines);
    if (lines.failed || (lines.size > 0) != is_listed)
        fail_msg("%s is %slisted for %s", path, is_listed ? "not " : "", manifest);
    text_free(&lines);
    json_decref(files);
}

static void the_name_decides(void **state)
{
    static const char *const private[] = {"a.db",
                                          "x/A.DB",
                                          "a.sqlite3-journal",
                                          "a.db-shm",
                                          "a.db.2026-01-01",
                                          "a.sql.gz",
                                          "a.dump",
                                          "dump.rdb",
                                          "a.html.bak",
                                          "a.js~",
                                          "a.js~.gz",
                                          "#a.js#",
                                          "a.php.txt",
                                          "prod.env",
                                          "id_rsa",
                                          "ssl/server.key",
                                          "privkey.pem",
                                          "compose.yml",
                                          "Docker-Compose.override.YAML",
                                          "podman-compose.yaml.br",
                                          "Dockerfile",
                                          "dockerfile.dev",
                                          "Dockerfile-prod",
                                          "api.Dockerfile",
                                          "Containerfile.gz"};
    static const char *const public[] = {
        "index.html",      "openapi.yaml",  "install.sh",      "dockerfile.min.js",
        "dockerfile.html", "sql-wasm.wasm", "jquery.db.js.gz", "a.dbf",
        "a.db/index.html", "bold",          "environment.txt"};

    (void)state;
    for (size_t i = 0; i < sizeof private / sizeof private[0]; i++)
        expect(SITE("."), private[i], "", true);
    for (size_t i = 0; i < sizeof public / sizeof public[0]; i++)
        expect(SITE("."), public[i], "", false);
}

static void only_what_is_sent_is_an_opening(void **state)
{
    static const struct {
        const char *manifest, *path, *link;
        bool is_listed;
    } cases[] = {
        {SITE("www"), "www/a.db", "", true},
        {SITE("./www/"), "www/a.db", "", true},
        {SITE("www"), "a.db", "", false},
        {SITE("."), ".env", "", false},
        {SITE("."), ".devcontainer/Dockerfile", "", false},
        {SITE("www"), "www/a.txt", "../a.db", true},
        {SITE("www"), "www/a.txt", "../b.txt", false},
        {SITE("\"$folder\""), "Dockerfile", "", false},
        {SITE("\"$folder\""), "public/a.db", "", true},
        {SCRIPT "        cd ./ui\n        ln -s . .site\n", "ui/Dockerfile", "", true},
        {SCRIPT "        cd ./ui\n        ln -s . .site\n", "api/Dockerfile", "", false},
        {PHP, "web/a.db", "", false},
        {PHP, "web/a.sql.gz", "", true},
        {PHP, "web/a.txt", "../.env", true},
        {PHP, "a.sql.gz", "", false},
        {DJANGO, "shop/static/.env", "", true},
        {DJANGO, "shop/static/.gitkeep", "", false},
        {DJANGO, "db.sqlite3", "", false},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_true(private_files_lacks_rule(cases[i].manifest));
        expect(cases[i].manifest, cases[i].path, cases[i].link, cases[i].is_listed);
    }
    assert_false(private_files_lacks_rule(SITE(".") PRIVATE_FILES_PATTERN));
    assert_false(private_files_lacks_rule(SCRIPT));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_name_decides),
        cmocka_unit_test(only_what_is_sent_is_an_opening),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
