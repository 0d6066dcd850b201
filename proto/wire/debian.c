#include "proto/wire/debian.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct debian debian_parse(const char *text, size_t len)
{
    char given[DEBIAN_TEXT] = "", canonical[DEBIAN_TEXT];
    unsigned long release, bits;
    struct debian system;
    char *rest;

    if (len > 0 && text[len - 1] == '\n')
        len--;
    if (len == 0 || len >= sizeof given)
        return (struct debian){0};
    memcpy(given, text, len);
    release = strtoul(given, &rest, 10);
    bits = strtoul(rest, NULL, 10);
    if (release == 0 || release > DEBIAN_RELEASE_MAX || (bits != 32 && bits != 64))
        return (struct debian){0};
    system = (struct debian){(uint16_t)release, (uint16_t)bits};
    if (debian_format(system, canonical) != len || memcmp(canonical, text, len) != 0)
        return (struct debian){0};
    return system;
}

size_t debian_format(struct debian system, char text[DEBIAN_TEXT])
{
    snprintf(text, DEBIAN_TEXT, "%u %u", (unsigned)system.release, (unsigned)system.bits);
    return strlen(text);
}

const char *debian_describe(struct debian system, struct debian other, char text[DEBIAN_TEXT])
{
    if (other.bits != 0 && other.bits != system.bits)
        snprintf(text, DEBIAN_TEXT, "%u-bit Debian %u", (unsigned)system.bits,
                 (unsigned)system.release);
    else
        snprintf(text, DEBIAN_TEXT, "Debian %u", (unsigned)system.release);
    return text;
}

bool debian_differs(struct debian a, struct debian b)
{
    return debian_is_older(a, b) || debian_is_older(b, a);
}

bool debian_is_older(struct debian a, struct debian b)
{
    if (a.release == 0 || b.release == 0)
        return false;
    return a.release != b.release ? a.release < b.release : a.bits < b.bits;
}
