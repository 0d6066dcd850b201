#include "tools/agentctl/status/doctor/anonymize.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#define WORD_MAX 256 /* bytes; no name is longer */
#define HEX_AND_COLONS "0123456789abcdefABCDEF:"
#define URL_ENDS " \t\n\"'<>"

/* Whatever else looks like a domain name is hidden. */
static const char *const own_words[] = {"docker.io", "covey.dev",       "spec.pool",
                                        "spec.auth", "replace-card.md", NULL};
static const char *const harmless_endings[] = {"local", "yaml", "txt", "git", "service", NULL};

static bool is_in_word(char c)
{
    return isalnum((unsigned char)c) || strchr("._-", c) != NULL || (unsigned char)c > 127;
}

static bool is_private_ipv4(const unsigned long part[4])
{
    return part[0] == 10 || part[0] == 127 || (part[0] == 192 && part[1] == 168) ||
           (part[0] == 172 && part[1] >= 16 && part[1] <= 31) || (part[0] == 169 && part[1] == 254);
}

/* The length of the IPv4 address at @text, or 0. */
static size_t measure_ipv4(const char *text, bool *is_private)
{
    unsigned long part[4];
    const char *at = text;

    for (size_t i = 0; i < 4; i++) {
        char *end;

        if ((i > 0 && *at++ != '.') || !isdigit((unsigned char)*at))
            return 0;
        part[i] = strtoul(at, &end, 10);
        at = end;
    }
    *is_private = is_private_ipv4(part);
    return (size_t)(at - text);
}

/* The length of the IPv6 or MAC address at @text, or 0. A time of day has only two colons. */
static size_t measure_colon_address(const char *text)
{
    size_t length = strspn(text, HEX_AND_COLONS), colons = 0;

    if (length > 1 && text[length - 1] == ':' && text[length - 2] != ':')
        length--;
    for (size_t i = 0; i < length; i++)
        colons += text[i] == ':';
    return colons > 2 || memmem(text, length, "::", 2) != NULL ? length : 0;
}

static bool is_domain(const char *text, size_t length)
{
    char word[WORD_MAX];
    const char *dot;

    if (length >= sizeof word)
        return true;
    memcpy(word, text, length);
    word[length] = '\0';
    dot = strrchr(word, '.');
    if (dot == NULL || text_list_has(own_words, word) || text_list_has(harmless_endings, dot + 1))
        return false;
    if (text_starts_with(word, "net.ipv4.") || text_starts_with(word, "systemd.unified_"))
        return false;
    /* Versions and instances have a digit after each dot, and no top-level domain has. */
    for (dot = strchr(word, '.'); dot != NULL; dot = strchr(dot + 1, '.'))
        if (!isdigit((unsigned char)dot[1]))
            return true;
    return false;
}

/* Appends a word that is no domain name. It may have addresses, as a range has. */
static void put_word(const char *word, size_t length, struct text *out)
{
    for (size_t at = 0; at < length;) {
        bool is_private = false;
        size_t address = measure_ipv4(word + at, &is_private);
        size_t size = address > 0 ? address : 1;

        if (address > 0 && !is_private)
            text_put(out, "(an address)");
        else
            text_append(out, word + at, size);
        at += size;
    }
}

/* Appends what begins at @text, which is not empty, and returns its length. */
static size_t put_next(const char *text, struct text *out)
{
    size_t length = 0, address = measure_colon_address(text);

    while (text[length] != '\0' && is_in_word(text[length]))
        length++;
    if (length > 0 && text_starts_with(text + length, "://")) {
        text_put(out, "(a URL)"); /* its path may be a token */
        return strcspn(text, URL_ENDS);
    }
    if (address > 0) {
        text_put(out, "(an address)");
        return address;
    }
    while (length > 0 && text[length - 1] == '.')
        length--;
    if (length == 0) {
        text_append(out, text, 1);
        return 1;
    }
    if (text[length] == '@' && !text_starts_with(text, "covey@"))
        text_put(out, "(a user)");
    else if (is_domain(text, length))
        text_put(out, "(a name)");
    else
        put_word(text, length, out);
    return length;
}

void anonymize(const char *text, struct text *out)
{
    text_put(out, "%s", "");
    while (*text != '\0')
        text += put_next(text, out);
}
