#include "agent/network/certificates/helper/os_x509.h"

#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>

#include "agent/network/certificates/renewal.h"
#include "proto/base/encoding.h"

#define DAY_S 86400
#define SCALAR 32
#define SERIAL_BITS 127
/* Fixed dates need no clock, and a CA that does not expire has to be trusted only once. */
#define CA_FROM INT64_C(1735689600)  /* 2025-01-01 */
#define CA_UNTIL INT64_C(4102444799) /* 2099-12-31 */

static int check(bool ok, const char *what, struct err *err)
{
    const char *reason = ERR_reason_error_string(ERR_peek_last_error());

    if (ok)
        return ERR_NONE;
    return err_set(err, ERR_INTERNAL, "OpenSSL cannot %s: %s", what,
                   reason != NULL ? reason : "no reason given");
}

static bool derive(const uint8_t secret[X509_SECRET], const char *label, uint8_t out[SCALAR])
{
    return HMAC(EVP_sha256(), secret, X509_SECRET, (const uint8_t *)label, strlen(label), out,
                NULL) != NULL;
}

/* Fills in an ECPrivateKey (RFC 5915), from which OpenSSL computes the public key. */
static EVP_PKEY *derive_key(const uint8_t secret[X509_SECRET], const char *label)
{
    static const uint8_t head[] = {0x30, 0x31, 0x02, 0x01, 0x01, 0x04, SCALAR};
    static const uint8_t curve[] = {0xa0, 0x0a, 0x06, 0x08, 0x2a, 0x86,
                                    0x48, 0xce, 0x3d, 0x03, 0x01, 0x07};
    uint8_t der[sizeof head + SCALAR + sizeof curve];
    const uint8_t *cursor = der;
    EVP_PKEY *key = NULL;

    memcpy(der, head, sizeof head);
    memcpy(der + sizeof head + SCALAR, curve, sizeof curve);
    if (derive(secret, label, der + sizeof head)) {
        der[sizeof head] &= 0x7f; /* less than the order of the curve */
        key = d2i_PrivateKey(EVP_PKEY_EC, NULL, &cursor, sizeof der);
    }
    OPENSSL_cleanse(der, sizeof der);
    return key;
}

/* Appends @certificate and then @key; either may be NULL. */
static bool put_pem(const X509 *certificate, const EVP_PKEY *key, struct text *out)
{
    BIO *bio = BIO_new(BIO_s_mem());
    bool ok = bio != NULL && (certificate == NULL || PEM_write_bio_X509(bio, certificate) == 1) &&
              (key == NULL ||
               PEM_write_bio_PrivateKey_traditional(bio, key, NULL, NULL, 0, NULL, NULL) == 1);
    char *data = NULL;
    long size = ok ? BIO_get_mem_data(bio, &data) : 0;

    ok = size > 0 && text_append(out, data, (size_t)size);
    BIO_free(bio);
    return ok;
}

/* ---- certificates ---- */

/* In days and seconds, because time_t may have 32 bits. */
static bool set_time(ASN1_TIME *field, int64_t seconds)
{
    return ASN1_TIME_adj(field, 0, (int)(seconds / DAY_S), (long)(seconds % DAY_S)) != NULL;
}

static X509 *begin_certificate(EVP_PKEY *key, const char *name, int64_t from, int64_t until)
{
    X509 *x = X509_new();
    BIGNUM *serial = BN_new();
    bool ok = x != NULL && serial != NULL && key != NULL &&
              X509_set_version(x, X509_VERSION_3) == 1 &&
              BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
              BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(x)) != NULL &&
              X509_NAME_add_entry_by_txt(X509_get_subject_name(x), "CN", MBSTRING_ASC,
                                         (const uint8_t *)name, -1, -1, 0) == 1 &&
              set_time(X509_getm_notBefore(x), from) && set_time(X509_getm_notAfter(x), until) &&
              X509_set_pubkey(x, key) == 1;

    BN_free(serial);
    if (ok)
        return x;
    X509_free(x);
    return NULL;
}

static bool add_extension(X509 *x, X509 *issuer, int nid, const char *value)
{
    X509V3_CTX context = {0};
    X509_EXTENSION *extension;
    bool ok;

    X509V3_set_ctx(&context, issuer, x, NULL, NULL, 0);
    extension = X509V3_EXT_nconf_nid(NULL, &context, nid, value);
    ok = extension != NULL && X509_add_ext(x, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return ok;
}

static bool sign(X509 *x, X509 *issuer, EVP_PKEY *issuer_key)
{
    return add_extension(x, issuer, NID_ext_key_usage, "serverAuth") &&
           add_extension(x, issuer, NID_subject_key_identifier, "hash") &&
           (x == issuer || add_extension(x, issuer, NID_authority_key_identifier, "keyid")) &&
           X509_set_issuer_name(x, X509_get_subject_name(issuer)) == 1 &&
           X509_sign(x, issuer_key, EVP_sha256()) > 0;
}

/* A type of name that the constraints do not mention would be unrestricted (RFC 5280, 4.2.1.10). */
static void put_constraints(struct text *out)
{
    static const char *const domains[] = {DESIRED_PRIVATE_DOMAINS};

    text_put(out, "critical");
    for (size_t i = 0; i < sizeof domains / sizeof domains[0]; i++)
        text_put(out, ",permitted;DNS:%s", domains[i]);
    text_put(out, ",permitted;email:.invalid,excluded;IP:0.0.0.0/0.0.0.0,excluded;IP:::/::");
}

static X509 *make_ca(const uint8_t secret[X509_SECRET], EVP_PKEY *key)
{
    struct text constraints = {0};
    uint8_t id[SCALAR];
    char name[32];
    X509 *ca = NULL;

    put_constraints(&constraints);
    if (!constraints.failed && derive(secret, "CA name", id)) {
        snprintf(name, sizeof name, "Covey cluster CA %02x%02x%02x%02x", id[0], id[1], id[2],
                 id[3]);
        ca = begin_certificate(key, name, CA_FROM, CA_UNTIL);
    }
    if (ca != NULL &&
        !(add_extension(ca, ca, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
          add_extension(ca, ca, NID_key_usage, "critical,keyCertSign,cRLSign") &&
          add_extension(ca, ca, NID_name_constraints, constraints.data) && sign(ca, ca, key))) {
        X509_free(ca);
        ca = NULL;
    }
    text_free(&constraints);
    return ca;
}

int os_x509_make_ca(const uint8_t secret[X509_SECRET], struct text *certificate, struct err *err)
{
    EVP_PKEY *key = derive_key(secret, "CA key");
    X509 *ca = make_ca(secret, key);
    bool ok = ca != NULL && put_pem(ca, NULL, certificate);

    X509_free(ca);
    EVP_PKEY_free(key);
    return check(ok, "create the cluster CA", err);
}

/* It is valid from the day before, for clients whose clock is behind. */
int os_x509_issue(const uint8_t secret[X509_SECRET], const char *hosts, int64_t now,
                  int64_t lifetime_s, struct text *pem, struct err *err)
{
    EVP_PKEY *ca_key = derive_key(secret, "CA key");
    EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    X509 *ca = make_ca(secret, ca_key);
    X509 *x = begin_certificate(key, "Covey Route", now - RENEWAL_BACKDATED_S, now + lifetime_s);
    struct text names = {0};
    bool ok;

    for (size_t len; (len = strcspn(hosts, " ")) > 0; hosts += len + strspn(hosts + len, " "))
        text_put(&names, "%sDNS:%.*s", names.size > 0 ? "," : "", (int)len, hosts);
    ok = ca != NULL && x != NULL && names.size > 0 && !names.failed &&
         add_extension(x, ca, NID_basic_constraints, "critical,CA:FALSE") &&
         add_extension(x, ca, NID_key_usage, "critical,digitalSignature") &&
         add_extension(x, ca, NID_subject_alt_name, names.data) && sign(x, ca, ca_key) &&
         put_pem(x, key, pem);
    text_free(&names);
    X509_free(x);
    X509_free(ca);
    EVP_PKEY_free(key);
    EVP_PKEY_free(ca_key);
    return check(ok, "issue the certificate", err);
}

int os_x509_read_expiry(const char *pem, int64_t *expires, struct err *err)
{
    BIO *bio = BIO_new_mem_buf(pem, -1);
    X509 *x = bio != NULL ? PEM_read_bio_X509(bio, NULL, NULL, NULL) : NULL;
    ASN1_TIME *epoch = ASN1_TIME_set(NULL, 0);
    int days = 0;
    int seconds = 0;
    bool ok = x != NULL && epoch != NULL &&
              ASN1_TIME_diff(&days, &seconds, epoch, X509_get0_notAfter(x)) == 1;

    *expires = (int64_t)days * DAY_S + seconds;
    ASN1_TIME_free(epoch);
    X509_free(x);
    BIO_free(bio);
    return ok ? ERR_NONE : err_set(err, ERR_INVALID, "the result is not a certificate");
}

/* ---- the ACME account ---- */

static bool put_thumbprint(const EVP_PKEY *key, struct text *out)
{
    uint8_t point[1 + 2 * SCALAR];
    uint8_t digest[SCALAR];
    char x[BASE64_TEXT(SCALAR)];
    char y[BASE64_TEXT(SCALAR)];
    char jwk[2 * BASE64_TEXT(SCALAR) + 64];
    size_t size = 0;

    if (EVP_PKEY_get_octet_string_param(key, OSSL_PKEY_PARAM_ENCODED_PUBLIC_KEY, point,
                                        sizeof point, &size) != 1 ||
        size != sizeof point)
        return false;
    base64_encode(BASE64_URL, point + 1, SCALAR, x);
    base64_encode(BASE64_URL, point + 1 + SCALAR, SCALAR, y);
    snprintf(jwk, sizeof jwk, "{\"crv\":\"P-256\",\"kty\":\"EC\",\"x\":\"%s\",\"y\":\"%s\"}", x, y);
    if (EVP_Digest(jwk, strlen(jwk), digest, NULL, EVP_sha256(), NULL) != 1)
        return false;
    return text_append(out, x, base64_encode(BASE64_URL, digest, sizeof digest, x));
}

int os_x509_make_account(const uint8_t secret[X509_SECRET], struct text *key,
                         struct text *thumbprint, struct err *err)
{
    EVP_PKEY *account = derive_key(secret, "ACME account key");
    bool ok = account != NULL && (key == NULL || put_pem(NULL, account, key)) &&
              (thumbprint == NULL || put_thumbprint(account, thumbprint));

    EVP_PKEY_free(account);
    return check(ok, "create the ACME account's key", err);
}
