/* Certificates with only what agent/network/certificates/leaf.c reads, for tests without OpenSSL.
 */
#ifndef COVEY_TESTS_FAKE_CERTIFICATE_H
#define COVEY_TESTS_FAKE_CERTIFICATE_H

#include <string.h>

#include "proto/base/encoding.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"

static inline void fake_certificate_wrap(const void *der, size_t size, struct text *pem)
{
    text_put(pem, "-----BEGIN CERTIFICATE-----\n");
    if (text_reserve(pem, BASE64_TEXT(size)))
        pem->size += base64_encode(BASE64_STANDARD, der, size, pem->data + pem->size);
    text_put(pem, "\n-----END CERTIFICATE-----\n");
}

/* @name, of 1 to 60 bytes, becomes its common name. */
static inline void fake_certificate(int64_t from, int64_t expires, const char *name,
                                    struct text *pem)
{
    int len = (int)strlen(name);
    struct text der = {0};
    char t[RFC3339_TEXT];

    text_put(&der, "\x30%c\x30%c\x30\x01x\x30\x01x\x30\x22", len + 57, len + 55);
    for (int i = 0; i < 2; i++) {
        rfc3339_format((i == 0 ? from : expires) * RFC3339_SECOND, 0, t);
        text_put(&der, "\x18\x0f%.4s%.2s%.2s%.2s%.2s%.2sZ", t, t + 5, t + 8, t + 11, t + 14,
                 t + 17);
    }
    text_put(&der, "\x30%c\x31%c\x30%c\x06\x03\x55\x04\x03\x0c%c%s", len + 11, len + 9, len + 7,
             len, name);
    fake_certificate_wrap(der.data, der.size, pem);
    text_free(&der);
}

#endif
