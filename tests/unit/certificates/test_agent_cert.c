/* What the cluster CA can sign, what lego's output means, and the file of the entries. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "agent/network/certificates/helper/lego_log.h"
#include "agent/network/certificates/helper/os_x509.h"
#include "agent/network/certificates/leaf.h"
#include "agent/network/certificates/os_saved.h"
#include "agent/sys/os_folder.h"

#define NOW 1800000000

static X509 *read_pem(struct text *pem)
{
    BIO *bio = BIO_new_mem_buf(pem->data, -1);
    X509 *x = PEM_read_bio_X509(bio, NULL, NULL, NULL);

    assert_non_null(x);
    BIO_free(bio);
    text_free(pem);
    return x;
}

/* Verifies a certificate for @hosts as a client that trusts a CA made from @trusted. */
static int verify(uint8_t trusted, const char *hosts)
{
    const uint8_t secrets[2][X509_SECRET] = {{trusted}, {1}};
    X509_STORE *store = X509_STORE_new();
    X509_STORE_CTX *context = X509_STORE_CTX_new();
    struct text pem = {0};
    X509 *ca;
    X509 *leaf;
    int result;

    assert_int_equal(os_x509_make_ca(secrets[0], &pem, NULL), ERR_NONE);
    ca = read_pem(&pem);
    assert_int_equal(os_x509_issue(secrets[1], hosts, NOW, 100, &pem, NULL), ERR_NONE);
    leaf = read_pem(&pem);
    X509_STORE_add_cert(store, ca);
    X509_STORE_CTX_init(context, store, leaf, NULL);
    X509_STORE_CTX_set_time(context, 0, NOW);
    X509_STORE_CTX_set_flags(context, X509_V_FLAG_X509_STRICT);
    X509_STORE_CTX_set_purpose(context, X509_PURPOSE_SSL_SERVER);
    (void)X509_verify_cert(context);
    result = X509_STORE_CTX_get_error(context);
    X509_STORE_CTX_free(context);
    X509_STORE_free(store);
    X509_free(leaf);
    X509_free(ca);
    return result;
}

static void clients_accept_only_private_names_from_the_ca(void **state)
{
    (void)state;
    assert_int_equal(verify(1, "a.local b.c.lan *.apps.home.arpa x.internal "), X509_V_OK);
    assert_int_equal(verify(1, "a.local example.com "), X509_V_ERR_PERMITTED_VIOLATION);
    assert_int_equal(verify(1, "a.local.example.com "), X509_V_ERR_PERMITTED_VIOLATION);
    assert_int_equal(verify(1, "a.milan "), X509_V_ERR_PERMITTED_VIOLATION);
    assert_int_equal(verify(1, "a.local,IP:192.0.2.1 "), X509_V_ERR_EXCLUDED_VIOLATION);
    assert_int_equal(verify(1, "a.local,IP:2001:db8::1 "), X509_V_ERR_EXCLUDED_VIOLATION);
    assert_int_equal(verify(2, "a.local "), X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY);
}

static void dates_and_names_are_read_without_openssl(void **state)
{
    static const int64_t times[] = {NOW, INT64_C(2147483000), INT64_C(2524607000)}; /* 2038, 2050 */
    const uint8_t secret[X509_SECRET] = {1};
    struct leaf leaf;

    (void)state;
    for (size_t i = 0; i < sizeof times / sizeof times[0]; i++) {
        struct text pem = {0};
        struct text names = {0};

        assert_int_equal(os_x509_issue(secret, "A.lan *.b.lan !c.lan ", times[i], 9000, &pem, NULL),
                         ERR_NONE);
        assert_true(leaf_read(pem.data, &leaf, &names));
        assert_int_equal(leaf.from, times[i] - 86400);
        assert_int_equal(leaf.expires, times[i] + 9000);
        assert_string_equal(names.data, "a.lan *.b.lan ");
        text_truncate(&pem, 200);
        assert_false(leaf_read(pem.data, &leaf, NULL));
        text_free(&pem);
        text_free(&names);
    }
    assert_true(leaf_covers("a.lan *.b.lan ", "x.b.lan") && leaf_covers("*.b.lan ", "*.b.lan"));
    assert_false(leaf_covers("*.b.lan ", "b.lan") || leaf_covers("*.b.lan ", "y.x.b.lan") ||
                 leaf_covers("a.lan ", "a.la") || leaf_covers("a.la ", "a.lan"));
}

static void errors_of_lego_are_short_and_have_no_secret(void **state)
{
    static const char *const variables[] = {"TOKEN=hunter2hunter2", "TTL=60", NULL};
    char log[] = "2027/01/15 08:00:00 [INFO] [a.example] acme: Obtaining bundled SAN certificate\n"
                 "2027/01/15 08:00:01 hunter2hunter2 at [https://a.example/?t=x%2B] after 60 s\n\n";
    const char *limited = "acme: error: 429 :: POST :: https://ca.invalid/new-order :: "
                          "urn:ietf:params:acme:error:rateLimited :: too many certificates, "
                          "retry after 2027-01-16 08:00:00 UTC: see the manual\n";
    char text[64];

    (void)state;
    lego_log_redact(log, variables);
    lego_log_find_error(log, text, sizeof text);
    assert_string_equal(text, "************** at [https://a.example/?******] after 60 s");
    assert_int_equal(lego_log_find_retry(log, NOW), 0);
    lego_log_find_error("time=2027-01-15T08:00:00Z level=ERROR msg=Error error=\"a: [b: c]\"\n",
                        text, sizeof text);
    assert_string_equal(text, "a: [b: c");
    lego_log_find_error(limited, text, sizeof text);
    assert_string_equal(text, "rateLimited: see the manual");
    assert_int_equal(lego_log_find_retry(limited, NOW), NOW + 86400);
    assert_int_equal(lego_log_find_retry("urn:ietf:params:acme:error:rateLimited", NOW),
                     NOW + 3600);
}

static void only_its_own_node_reads_the_file(void **state)
{
    char folder[] = "/tmp/covey-certificates-XXXXXX";
    char body[1000] = "";
    struct keys_identity nodes[2];
    struct entries saved = {0};
    struct entries loaded = {0};
    struct text plain = {0};

    (void)state;
    assert_non_null(mkdtemp(folder));
    assert_int_equal(keys_start(NULL), ERR_NONE);
    keys_generate(&nodes[0]);
    keys_generate(&nodes[1]);
    memset(body, 'x', sizeof body - 1);
    for (uint64_t key = 0; key < 100; key++) /* several pieces */
        entries_merge(&saved, &(struct entry){ENTRY_CERTIFICATE, key, .names = "", .body = body});
    entries_format(&saved, &plain);
    assert_int_equal(os_certificates_load(folder, &nodes[0], &loaded, NULL), ERR_NONE);
    assert_int_equal(os_certificates_save(folder, nodes[0].public_key, &plain, NULL), ERR_NONE);
    assert_int_equal(os_certificates_load(folder, &nodes[1], &loaded, NULL), ERR_INVALID);
    assert_int_equal(os_certificates_load(folder, &nodes[0], &loaded, NULL), ERR_NONE);
    assert_int_equal(loaded.count, 100);
    assert_int_equal(entries_digest(&loaded), entries_digest(&saved));
    entries_wipe(&plain);
    entries_free(&saved);
    entries_free(&loaded);
    assert_int_equal(os_folder_remove(folder, NULL), ERR_NONE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(clients_accept_only_private_names_from_the_ca),
        cmocka_unit_test(dates_and_names_are_read_without_openssl),
        cmocka_unit_test(errors_of_lego_are_short_and_have_no_secret),
        cmocka_unit_test(only_its_own_node_reads_the_file),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
