#include "tools/agentctl/repository/files/pool_text.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "agent/desired/yaml/formats.h"

#define RANGE_TEXT (2 * ADDR_TEXT)

bool pool_text_fits(const struct pool_move *move, const struct addr *own, unsigned prefix)
{
    uint32_t hosts = prefix < 32 ? UINT32_MAX >> prefix : 0;
    uint32_t network = addr_ipv4_number(own) & ~hosts;

    return addr_ipv4_number(&move->first) > network &&
           addr_ipv4_number(&move->last) < (network | hosts);
}

/* Reads the IPv4 address at the start of @text. Returns its length, or 0 if there is none. */
static size_t read_address(const char *text, struct addr *address)
{
    size_t len = strspn(text, "0123456789.");
    char word[sizeof "255.255.255.255"];

    if (len > 0 && text[len - 1] == '.') /* the end of a sentence */
        len--;
    if (len >= sizeof word || isalnum((unsigned char)text[len]))
        return 0;
    snprintf(word, sizeof word, "%.*s", (int)len, text);
    return format_read_ipv4(word, address) ? len : 0;
}

static bool follows_pool_key(const char *text, const char *at)
{
    size_t len = strlen("pool:");

    while (at > text && strchr(" \"'", at[-1]) != NULL)
        at--;
    return (size_t)(at - text) >= len && strncmp(at - len, "pool:", len) == 0;
}

/* Writes what replaces @address, which is the first *@len bytes at @at of @text; a range extends
 * *@len. False: it stays. */
static bool find_replacement(const struct pool_move *move, const char *text, const char *at,
                             const struct addr *address, size_t *len, char word[RANGE_TEXT])
{
    uint32_t old_first = addr_ipv4_number(&move->old_first), first = addr_ipv4_number(&move->first);
    uint32_t position = addr_ipv4_number(address) - old_first;
    struct addr end = *address;
    size_t more = at[*len] == '-' ? read_address(at + *len + 1, &end) : 0;
    char from[ADDR_TEXT], to[ADDR_TEXT];

    if (position == 0 && addr_equal(&end, &move->old_last) &&
        (more > 0 || follows_pool_key(text, at))) {
        addr_format_ip(&move->first, from);
        addr_format_ip(&move->last, to);
        snprintf(word, RANGE_TEXT, "%s-%s", from, to);
        *len += more > 0 ? more + 1 : 0;
        return true;
    }
    if (position > addr_ipv4_number(&move->old_last) - old_first ||
        position > addr_ipv4_number(&move->last) - first)
        return false;
    /* Clients know an address that stays in the pool, so it is kept. */
    if (addr_ipv4_number(address) - first <= addr_ipv4_number(&move->last) - first)
        return false;
    end = addr_from_ipv4_number(first + position);
    addr_format_ip(&end, word);
    return true;
}

bool pool_text_rewrite(const struct pool_move *move, const char *path, const char *text,
                       struct text *out, struct text *notes)
{
    bool leaves = memcmp(move->old_first.ip, move->first.ip, 3) != 0;
    const char *copied = text;
    unsigned line = 1;

    for (const char *at = text; *at != '\0'; at++) {
        bool begins = at == text || !(isalnum((unsigned char)at[-1]) || at[-1] == '.');
        char word[RANGE_TEXT];
        struct addr address;
        size_t len = begins && isdigit((unsigned char)*at) ? read_address(at, &address) : 0;

        line += *at == '\n';
        if (len == 0)
            continue;
        if (out != NULL && find_replacement(move, text, at, &address, &len, word) &&
            (strlen(word) != len || strncmp(word, at, len) != 0)) {
            text_put(notes, "%s:%u: %.*s is now %s\n", path, line, (int)len, at, word);
            text_append(out, copied, (size_t)(at - copied));
            text_put(out, "%s", word);
            copied = at + len;
        } else if (leaves && memcmp(address.ip, move->old_first.ip, 3) == 0) {
            text_put(notes, "%s:%u: %.*s is in the old network, and was not changed\n", path, line,
                     (int)len, at);
        }
        at += len - 1;
    }
    if (copied != text)
        text_put(out, "%s", copied);
    return copied != text;
}
