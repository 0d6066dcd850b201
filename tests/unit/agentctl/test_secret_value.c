/* Which variables are sealed, and which parts of them. */
#include "tools/agentctl/generate/secret_value.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "tools/agentctl/generate/settings_variables.h"

#define ALL "all"
#define NONE NULL

static void the_name_or_the_form_decides(void **state)
{
    static const char *const cases[][3] = {
        {"DB_PASSWORD", "hunter2", ALL},
        {"PGPASSWORD", "123456", ALL},
        {"db_pass", "x y", ALL},
        {"MYSQL_PWD", "x", ALL},
        {"JWT_SECRET", "x", ALL},
        {"SECRET_KEY_BASE", "abc", ALL},
        {"BOT_TOKEN_2", "1:abc", ALL},
        {"API_KEY", "/9j+abc=", ALL},
        {"stripeApiKey", "x", ALL},
        {"VITE_API_KEY", "x", ALL},
        {"PASSWORD_ADMIN", "hunter2", ALL},
        {"ADMIN_PASSWORD_HASH", "$2y$10$abc", ALL},
        {"RABBITMQ_ERLANG_COOKIE", "x", ALL},
        {"DATABASE_URL", "postgres://ann:hunter2@db.example/shop", ALL},
        {"REDIS", "redis://:12345@cache:6379", ALL},
        {"URLS", "http://a:80,amqp://ann:p@ss/w@b", ALL},
        {"DSN", "ann:hunter2@tcp(db:3306)/shop", ALL},
        {"JDBC", "jdbc:mysql://db/shop?user=ann&password=hunter2", ALL},
        {"CONNECTION", "Server=db;Pwd=hunter2;", ALL},
        {"JAVA_OPTS", "-Xmx1g -Ddb.password='a b'", ALL},
        {"IDENTITY", "-----BEGIN OPENSSH PRIVATE KEY-----\nabc\n", ALL},
        {"REMOTE", "https://ghp_0123456789abcdefghij@github.com/a/b", ALL},
        {"NEO4J_AUTH", "neo4j/abc", ALL},
        {"HOOK", "https://hooks.slack.com/services/T000/B000/abcdefghijkl", ALL},

        {"URL", "postgres://ann:hunter2@${service:db/sql}/a",
         "postgres://ann:*******@${service:db/sql}/a"},
        {"URL", "postgres://ann:hunter2@localhost:5432/a",
         "postgres://ann:*******@localhost:5432/a"},
        {"URL", "http://${node:address}/?token=abc&a=b", "http://${node:address}/?token=***&a=b"},
        {"API_KEY", "ab${node:name}c${HOME}", "**${node:name}********"},

        {"DB_PASSWORD", "", NONE},
        {"DB_PASSWORD", "${secret:db/password}", NONE},
        {"URL", "postgres://ann:${secret:db/password}@${service:db/sql}/a", NONE},
        {"URL", "http://host:${port:http}/@ann", NONE},
        {"URL", "https://example.org:8443/@ann?sort_key=name", NONE},
        {"URL", "ssh://git@example.org:22/a", NONE},
        {"PASSWORD_MIN_LENGTH", "8", NONE},
        {"TOKEN_EXPIRE_MINUTES", "30", NONE},
        {"TOKEN_URL", "https://example.org/token", NONE},
        {"DB_PASSWORD_FILE", "password", NONE},
        {"ALLOW_EMPTY_PASSWORD", "yes", NONE},
        {"TLS_KEY", "/etc/ssl/site.key", NONE},
        {"TLS_KEY", "${self:home}/key", NONE},
        {"STRIPE_PUBLIC_KEY", "pk_live_abc", NONE},
        {"AWS_ACCESS_KEY_ID", "AKIA", NONE},
        {"MAX_TOKENS", "many", NONE},
        {"KEYBOARD", "de", NONE},
        {"BYPASS", "cache", NONE},
        {"PWD", "app", NONE},
        {"CERTIFICATE", "-----BEGIN CERTIFICATE-----\nabc\n", NONE},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const char *name = cases[i][0], *value = cases[i][1], *wanted = cases[i][2];
        struct text marked = {0};
        bool is_right;

        secret_value_mark(name, value, &marked);
        for (size_t k = 0; k < marked.size; k++)
            if (marked.data[k] == SECRET_MARK)
                marked.data[k] = '*';
        if (text_equals(wanted, ALL))
            is_right = strspn(marked.data, "*") == strlen(value);
        else
            is_right =
                marked.size == 0 || strcmp(marked.data, wanted != NONE ? wanted : value) == 0;
        if (!is_right || secret_value_is_plain(name, value) != (wanted != NONE))
            fail_msg("%s=%s gives %s", name, value, marked.data);
        text_free(&marked);
    }
}

static int split(void *parts, const char *name, const char *value, struct text *edited)
{
    if (secret_value_is_plain(name, value))
        secret_value_split(name, value, "s", parts, edited);
    return ERR_NONE;
}

static void each_part_of_a_setting_gets_its_own_key(void **state)
{
    json_t *parts = json_object();
    json_t *wanted =
        json_pack("{s:s, s:s, s:s}", "URL", "one", "URL.2", "two", "URL.3", "a://b:c@d");
    struct text yaml = {0};

    (void)state;
    text_put(&yaml, "{env: [{name: URL, value: 'a://b:one@localhost:1/?token=two&c'}, "
                    "{name: A, value: b}], build: {env: [{name: URL, value: 'a://b:c@d'}]}}");
    assert_int_equal(settings_variables_edit("shop", &yaml, split, parts, NULL), ERR_NONE);
    assert_string_equal(yaml.data,
                        "{env: [{name: URL, value: \"a://b:${secret:s/URL}@localhost:1/?token="
                        "${secret:s/URL.2}&c\"}, {name: A, value: b}], "
                        "build: {env: [{name: URL, value: \"${secret:s/URL.3}\"}]}}");
    assert_true(json_equal(parts, wanted));
    text_free(&yaml);
    json_decref(parts);
    json_decref(wanted);
}

static void only_the_form_keeps_a_value_out_of_a_manifest(void **state)
{
    (void)state;
    assert_int_equal(secret_value_check_clear("SSH_KEY", "id_rsa", NULL), ERR_NONE);
    assert_int_equal(secret_value_check_clear("REPO", "https://ann:abc@host/a", NULL), ERR_INVALID);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_name_or_the_form_decides),
        cmocka_unit_test(each_part_of_a_setting_gets_its_own_key),
        cmocka_unit_test(only_the_form_keeps_a_value_out_of_a_manifest),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
