/* If HAProxy is missing or rejects the configuration, nothing is applied. If only a certificate is
 * bad, the rest is applied. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "agent/network/proxy/os_config.h"
#include "agent/network/proxy/os_haproxy.h"
#include "agent/sys/os_child.h"

#define RM_MS 10000
#define OPENSSL_MS 60000

static const char refuses[] =
    "#!/bin/sh\n"
    "echo \"[NOTICE]   ($$) : haproxy version is 2.6.12\"\n"
    "echo \"[ALERT]    ($$) : config : parsing [haproxy.cfg:2] : no such word\"\n"
    "exit 1\n";

static char folder[] = "/tmp/covey-os-door-XXXXXX";
static char certificates[] = "/tmp/covey-os-config-XXXXXX";

/* Limits PATH to sh and, unless it is NULL, the script @haproxy. */
static void set_programs(const char *haproxy)
{
    char path[256];
    FILE *file;

    snprintf(path, sizeof path, "%s/haproxy", folder);
    unlink(path);
    if (haproxy == NULL)
        return;
    file = fopen(path, "w");
    assert_non_null(file);
    assert_true(fputs(haproxy, file) >= 0);
    assert_int_equal(fclose(file), 0);
    assert_int_equal(chmod(path, 0700), 0);
}

static int apply_target(struct os_haproxy *proxy, struct err *err)
{
    struct proxy_target target = {.serves = true};
    int rc;

    for (int i = 0; i < PROXY_FILES; i++)
        text_put(&target.config.files[i], "%s", "");
    text_put(&target.rules, "%s", "");
    rc = os_haproxy_apply(proxy, &target, err);
    proxy_target_free(&target);
    return rc;
}

static void test_refused_or_missing(void **state)
{
    struct os_haproxy *proxy;
    struct err err = {0};

    (void)state;
    assert_non_null(mkdtemp(folder));
    assert_int_equal(setenv("PATH", folder, 1), 0);
    assert_int_equal(os_haproxy_open("/nowhere/agent-shim", folder, &proxy, &err), ERR_NONE);

    set_programs(NULL);
    assert_int_equal(apply_target(proxy, &err), ERR_NOTFOUND);
    assert_string_equal(err.text, "haproxy not found: apt install haproxy");

    set_programs(refuses); /* the message must be the same each time */
    assert_int_equal(apply_target(proxy, &err), ERR_INVALID);
    assert_string_equal(err.text, "HAProxy rejects its configuration: config : parsing "
                                  "[haproxy.cfg:2] : no such word");
    assert_false(os_haproxy_is_running(proxy));
    assert_int_equal(os_haproxy_fd(proxy), -1);
    os_haproxy_close(proxy);
}

/* ---- certificates, validated by the real HAProxy ---- */

static void make_certificate(char *text, size_t size)
{
    char path[256];
    FILE *file;

    snprintf(path, sizeof path, "%s/made.pem", certificates);
    assert_int_equal(
        child_call((const char *const[]){"openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes",
                                         "-subj", "/CN=x", "-keyout", path, "-out", path, NULL},
                   "", OPENSSL_MS, NULL),
        ERR_NONE);
    file = fopen(path, "r");
    assert_non_null(file);
    text[fread(text, 1, size - 1, file)] = '\0';
    assert_int_equal(fclose(file), 0);
}

/* Writes a configuration with two Routes' certificates into the folder @name. *err gets what
 * HAProxy rejects, and @listed the certificates in use. */
static int write_config(const char *name, const char *more, char *good, char *shop, char listed[64],
                        struct err *err)
{
    struct proxy_certificate list[] = {{.name = "good.pem", .text = good},
                                       {.name = "shop.pem", .text = shop}};
    struct proxy_config config = {.certificates = list, .certificate_count = 2};
    char path[256], former[256];
    FILE *file;
    int rc;

    for (int i = 0; i < PROXY_FILES; i++)
        text_put(&config.files[i], "%s", "");
    for (size_t i = 0; i < config.certificate_count; i++)
        text_put(&list[i].filters[PROXY_FOR_HOME], " a.local");
    text_put(&config.files[PROXY_FILE_TLS], "good.pem\nshop.pem\n");
    text_put(&config.files[PROXY_FILE_CONFIG],
             "defaults\n    mode http\n    timeout connect 1s\n    timeout client 1s\n"
             "    timeout server 1s\nfrontend x\n"
             "    bind 127.0.0.1:1 ssl crt-list tls.lst strict-sni\n%s",
             more);
    snprintf(former, sizeof former, "%s/1", certificates);
    snprintf(path, sizeof path, "%s/%s", certificates, name);
    assert_int_equal(mkdir(path, 0700), 0);
    assert_int_equal(os_config_write(path, 1, &config, err), ERR_NONE);
    rc = os_config_check(path, former, &config, err);
    if (rc == ERR_NONE)
        os_config_read_rejection(path, err);
    snprintf(path, sizeof path, "%s/%s/tls.lst", certificates, name);
    file = fopen(path, "r");
    assert_non_null(file);
    listed[fread(listed, 1, 63, file)] = '\0';
    assert_int_equal(fclose(file), 0);
    for (int i = 0; i < PROXY_FILES; i++)
        text_free(&config.files[i]);
    for (size_t i = 0; i < config.certificate_count; i++)
        text_free(&list[i].filters[PROXY_FOR_HOME]);
    return rc;
}

static void test_bad_certificate_affects_only_its_route(void **state)
{
    static const char refused[] = "HAProxy refuses the certificate of the Route shop: ";
    char good[8192], listed[64];
    char bad[] = "no certificate\n";
    struct err err = {0};

    (void)state;
    assert_non_null(mkdtemp(certificates));
    make_certificate(good, sizeof good);

    assert_int_equal(write_config("0", "", good, bad, listed, &err), ERR_NONE);
    assert_int_equal(err.code, ERR_NONE);
    assert_int_equal(strncmp(err.text, refused, strlen(refused)), 0);
    assert_string_equal(listed, "good.pem a.local\n");

    assert_int_equal(write_config("1", "", good, good, listed, &err), ERR_NONE);
    assert_string_equal(err.text, "");
    assert_int_equal(write_config("2", "", good, bad, listed, &err), ERR_NONE);
    assert_int_equal(strncmp(err.text, refused, strlen(refused)), 0);
    /* The previous certificate stays. */
    assert_string_equal(listed, "good.pem a.local\nshop.pem a.local\n");

    assert_int_equal(write_config("3", "    no-such-word\n", good, bad, listed, &err), ERR_INVALID);
    assert_non_null(strstr(err.text, "no-such-word"));
    assert_int_equal(
        child_call((const char *const[]){"rm", "-r", certificates, NULL}, "", RM_MS, NULL),
        ERR_NONE);
}

static int tear_down(void **state)
{
    (void)state;
    return child_call((const char *const[]){"/bin/rm", "-r", folder, NULL}, "", RM_MS, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_bad_certificate_affects_only_its_route), /* before PATH changes */
        cmocka_unit_test_teardown(test_refused_or_missing, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
