/* Keys and X.509 certificates, with OpenSSL. All keys are on the curve P-256. Texts are PEM, and
 * are appended. Errors: ERR_INTERNAL (OpenSSL has failed), unless noted. */
#ifndef COVEY_CERTIFICATES_HELPER_OS_X509_H
#define COVEY_CERTIFICATES_HELPER_OS_X509_H

#include <stdint.h>

#include "proto/base/err.h"
#include "proto/base/text.h"

/* The CA's name and key and the ACME account's key follow from a secret of this size. So all
 * certificates of the CA that were made from one secret are interchangeable. */
#define X509_SECRET 32

int os_x509_make_ca(const uint8_t secret[X509_SECRET], struct text *certificate, struct err *err);

/* Makes a certificate and its new key. Each of @hosts is followed by a space. */
int os_x509_issue(const uint8_t secret[X509_SECRET], const char *hosts, int64_t now,
                  int64_t lifetime_s, struct text *pem, struct err *err);

/* The key of the ACME account, and its thumbprint (RFC 7638). Either may be NULL. */
int os_x509_make_account(const uint8_t secret[X509_SECRET], struct text *key,
                         struct text *thumbprint, struct err *err);

/* The end of the first certificate in @pem, in Unix seconds. Errors: ERR_INVALID. */
int os_x509_read_expiry(const char *pem, int64_t *expires, struct err *err);

#endif
