#include "agent/network/certificates/leaf.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/encoding.h"
#include "proto/base/rfc3339.h"

#define BEGIN "-----BEGIN CERTIFICATE-----"
#define HOST_MAX 253
#define HOST_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789.-_"

/* The tags of DER that a certificate needs (RFC 5280, section 4.1). */
enum {
    BOOLEAN = 0x01,
    INTEGER = 0x02,
    OCTETS = 0x04,
    OID = 0x06,
    UTC_TIME = 0x17,
    GENERALIZED_TIME = 0x18,
    SEQUENCE = 0x30,
    SET = 0x31,
    DNS_NAME = 0x82,
    VERSION = 0xa0,
    EXTENSIONS = 0xa3,
};

enum { COMMON_NAME = 3, ALTERNATIVE_NAMES = 17 }; /* 2.5.4.3 and 2.5.29.17 */

struct der {
    const uint8_t *at;
    size_t size;
};

/* Removes the first value from @rest and returns its tag; 0 if there is none. */
static int take_any(struct der *rest, struct der *value)
{
    size_t head = 2;
    size_t size;
    int tag;

    *value = (struct der){0};
    if (rest->size < head)
        return 0;
    size = rest->at[1];
    if (size >= 0x80) {
        head += size - 0x80;
        if (head > 5 || head > rest->size)
            return 0;
        size = 0;
        for (size_t i = 2; i < head; i++)
            size = size << 8 | rest->at[i];
    }
    if (size > rest->size - head)
        return 0;
    tag = rest->at[0];
    *value = (struct der){rest->at + head, size};
    *rest = (struct der){value->at + size, rest->size - head - size};
    return tag;
}

/* Likewise, but only a value with @tag. Otherwise the result is empty. */
static struct der take(struct der *rest, int tag)
{
    struct der value = {0};

    if (rest->size > 0 && rest->at[0] == tag)
        (void)take_any(rest, &value);
    return value;
}

static bool take_oid(struct der *rest, uint8_t group, uint8_t number)
{
    struct der oid = take(rest, OID);

    return oid.size == 3 && oid.at[0] == 0x55 && oid.at[1] == group && oid.at[2] == number;
}

/* "YYMMDDhhmmssZ" for the years 1950 to 2049, otherwise "YYYYMMDDhhmmssZ". */
static bool take_time(struct der *rest, int64_t *seconds)
{
    struct der value;
    int tag = take_any(rest, &value);
    const char *century = (const char *)value.at;
    const char *t;
    char iso[RFC3339_TEXT];
    int64_t us = 0;

    if (!(tag == UTC_TIME && value.size == 13) && !(tag == GENERALIZED_TIME && value.size == 15))
        return false;
    t = century + value.size - 13;
    if (tag == UTC_TIME)
        century = t[0] < '5' ? "20" : "19";
    snprintf(iso, sizeof iso, "%.2s%.2s-%.2s-%.2sT%.2s:%.2s:%.2sZ", century, t, t + 2, t + 4, t + 6,
             t + 8, t + 10);
    if (strcmp(iso, "1970") > 0 && !rfc3339_parse(iso, strlen(iso), &us))
        return false;
    *seconds = us / RFC3339_SECOND;
    return true;
}

/* Anything but a host name is left out, because the names go into HAProxy's configuration. */
static void put_name(struct der name, struct text *names)
{
    char host[HOST_MAX + 1] = "";
    size_t star;

    if (name.size == 0 || name.size > HOST_MAX)
        return;
    for (size_t i = 0; i < name.size; i++)
        host[i] = (char)(name.at[i] >= 'A' && name.at[i] <= 'Z' ? name.at[i] + 32 : name.at[i]);
    star = host[0] == '*' && host[1] == '.';
    if (star + strspn(host + star, HOST_CHARACTERS) == name.size)
        text_put(names, "%s ", host);
}

/* Returns whether there is a name of a host among the alternative names. */
static bool put_alternative_names(struct der rest, struct text *names)
{
    struct der list = {0};
    struct der value;
    bool any = false;
    int tag;

    while ((tag = take_any(&rest, &value)) != 0)
        if (tag == EXTENSIONS)
            list = take(&value, SEQUENCE);
    while (take_any(&list, &rest) == SEQUENCE) {
        if (!take_oid(&rest, 29, ALTERNATIVE_NAMES))
            continue;
        (void)take(&rest, BOOLEAN);
        value = take(&rest, OCTETS);
        rest = take(&value, SEQUENCE);
        while ((tag = take_any(&rest, &value)) != 0)
            if (tag == DNS_NAME) {
                put_name(value, names);
                any = true;
            }
    }
    return any;
}

static void put_common_name(struct der subject, struct text *names)
{
    struct der set;
    struct der name;

    while (take_any(&subject, &set) == SET) {
        struct der attribute = take(&set, SEQUENCE);

        if (take_oid(&attribute, 4, COMMON_NAME) && take_any(&attribute, &name) != 0)
            put_name(name, names);
    }
}

/* Without alternative names the common name counts, as it does for curl and OpenSSL. */
static bool read_der(struct der all, struct leaf *leaf, struct text *names)
{
    struct der certificate = take(&all, SEQUENCE);
    struct der rest = take(&certificate, SEQUENCE);
    struct der validity;
    struct der subject;

    (void)take(&rest, VERSION);
    (void)take(&rest, INTEGER);  /* the serial number */
    (void)take(&rest, SEQUENCE); /* the algorithm */
    (void)take(&rest, SEQUENCE); /* the issuer */
    validity = take(&rest, SEQUENCE);
    subject = take(&rest, SEQUENCE);
    if (!take_time(&validity, &leaf->from) || !take_time(&validity, &leaf->expires))
        return false;
    if (names != NULL && !put_alternative_names(rest, names))
        put_common_name(subject, names);
    return true;
}

bool leaf_read(const char *pem, struct leaf *leaf, struct text *names)
{
    const char *begin = strstr(pem, BEGIN);
    const char *text = begin != NULL ? begin + strlen(BEGIN) : "";
    size_t len = strcspn(text, "-");
    uint8_t *bytes = malloc(len + 1);
    size_t size = 0;
    bool ok = bytes != NULL && base64_decode(BASE64_STANDARD, text, len, bytes, len, &size) &&
              read_der((struct der){bytes, size}, leaf, names);

    free(bytes);
    return ok;
}

bool leaf_covers(const char *names, const char *host)
{
    while (*names != '\0') {
        size_t len = strcspn(names, " ");
        size_t star = *names == '*';
        const char *rest = star ? host + strcspn(host, ".") : host;

        if (strncmp(names + star, rest, len - star) == 0 && rest[len - star] == '\0')
            return true;
        names += len + strspn(names + len, " ");
    }
    return false;
}
