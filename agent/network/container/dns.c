#include "agent/network/container/dns.h"

#include <arpa/inet.h>
#include <arpa/nameser.h>
#include <assert.h>
#include <resolv.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/text.h"

#define HOSTS_LINE_MAX 2048
#define FLAGS_AT 2
#define QUESTIONS_AT 4
#define ANSWERS_AT 6
#define RECORD_TYPE_AT 3 /* its lower byte */
#define IS_ANSWER 0x80   /* these four are in the first byte of the flags */
#define OPCODE 0x78
#define IS_AUTHORITATIVE 0x04
#define WANTS_RECURSION 0x01
#define OFFERS_RECURSION 0x80 /* and this one is in the second */
#define LIFETIME_S 5          /* a push can give a service another address */

/* It points at the name in the question, and the address follows it. */
static const uint8_t record[] = {NS_CMPRSFLGS, NS_HFIXEDSZ, 0,          ns_t_a, 0, ns_c_in, 0, 0, 0,
                                 LIFETIME_S,   0,           NS_INADDRSZ};

static_assert(NS_HFIXEDSZ + DNS_NAME_MAX + NS_QFIXEDSZ +
                      DNS_ADDRESSES_MAX * (sizeof record + NS_INADDRSZ) <=
                  DNS_ANSWER_MAX,
              "no answer is cut");

static unsigned read_number(const uint8_t *at)
{
    return (unsigned)at[0] << 8 | at[1];
}

bool dns_read_question(const uint8_t *message, size_t size, struct dns_question *question)
{
    size_t at = NS_HFIXEDSZ, length = 0;
    unsigned type;

    if (size <= NS_HFIXEDSZ || (message[FLAGS_AT] & (IS_ANSWER | OPCODE)) != 0 ||
        read_number(message + QUESTIONS_AT) != 1)
        return false;
    for (size_t label; (label = message[at++]) != 0; at += label) {
        if (label > NS_MAXLABEL || at + label >= size || at + label - NS_HFIXEDSZ >= DNS_NAME_MAX)
            return false;
        if (length > 0)
            question->name[length++] = '.';
        /* No host has these two bytes in a label, and they would make it look like another name. */
        for (const uint8_t *byte = message + at; byte < message + at + label; byte++)
            question->name[length++] = (char)(*byte == '.' || *byte == '\0' ? '?' : *byte);
    }
    if (size - at < NS_QFIXEDSZ)
        return false;
    type = read_number(message + at);
    question->name[length] = '\0';
    question->message = message;
    question->size = at + NS_QFIXEDSZ;
    question->wants_ipv4 =
        (type == ns_t_a || type == ns_t_any) && read_number(message + at + NS_INT16SZ) == ns_c_in;
    question->wants_name = type == ns_t_ptr && read_number(message + at + NS_INT16SZ) == ns_c_in;
    return true;
}

static size_t begin_answer(const struct dns_question *question, uint8_t code, uint8_t *answer)
{
    memcpy(answer, question->message, question->size);
    answer[FLAGS_AT] = (uint8_t)(IS_ANSWER | (answer[FLAGS_AT] & WANTS_RECURSION));
    answer[FLAGS_AT + 1] = OFFERS_RECURSION | code;
    memset(answer + ANSWERS_AT, 0, NS_HFIXEDSZ - ANSWERS_AT);
    return question->size;
}

/* Whether @line, which is cut into words, gives the IPv4 @address to @name. */
static bool has_name(char *line, const char *name, struct in_addr *address)
{
    if (inet_pton(AF_INET, strsep(&line, " "), address) != 1)
        return false;
    while (line != NULL)
        if (strcasecmp(strsep(&line, " "), name) == 0)
            return true;
    return false;
}

/* The first name in @line, which is cut into words, if @reversed stands for its address. */
static const char *find_name(char *line, const char *reversed)
{
    char own[sizeof "255.255.255.255.in-addr.arpa"];
    uint8_t bytes[NS_INADDRSZ];

    if (inet_pton(AF_INET, strsep(&line, " "), bytes) != 1)
        return NULL;
    snprintf(own, sizeof own, "%u.%u.%u.%u.in-addr.arpa", bytes[3], bytes[2], bytes[1], bytes[0]);
    return strcasecmp(own, reversed) == 0 ? strsep(&line, " ") : NULL;
}

/* Appends a record with @name to the @size bytes of @answer. Returns the new size, or 0. */
static size_t add_name(uint8_t *answer, size_t size, const char *name)
{
    uint8_t *own = answer + size;
    int length = dn_comp(name, own + sizeof record, DNS_NAME_MAX, NULL, NULL);

    assert(size + sizeof record + DNS_NAME_MAX <= DNS_ANSWER_MAX); /* such a question is short */
    if (length < 0)
        return 0;
    memcpy(own, record, sizeof record);
    own[RECORD_TYPE_AT] = ns_t_ptr;
    own[sizeof record - 1] = (uint8_t)length;
    answer[ANSWERS_AT + 1] = 1;
    return size + sizeof record + (size_t)length;
}

/* Many servers look their clients up, and would wait for a name server that cannot know them. */
static size_t answer_with_name(const struct dns_question *question, const char *hosts,
                               uint8_t *answer, size_t size)
{
    char line[HOSTS_LINE_MAX];

    while (text_next_line(&hosts, line, sizeof line)) {
        const char *name = find_name(line, question->name);

        if (name != NULL)
            return add_name(answer, size, name);
    }
    return 0;
}

size_t dns_answer_from_hosts(const struct dns_question *question, const char *hosts,
                             uint8_t answer[DNS_ANSWER_MAX])
{
    size_t size = begin_answer(question, ns_r_noerror, answer);
    uint8_t *count = &answer[ANSWERS_AT + 1];
    char line[HOSTS_LINE_MAX];
    bool is_known = false;

    answer[FLAGS_AT] |= IS_AUTHORITATIVE;
    if (question->wants_name)
        return answer_with_name(question, hosts, answer, size);
    while (*count < DNS_ADDRESSES_MAX && text_next_line(&hosts, line, sizeof line)) {
        struct in_addr address;

        if (!has_name(line, question->name, &address))
            continue;
        is_known = true;
        if (!question->wants_ipv4)
            break;
        memcpy(answer + size, record, sizeof record);
        memcpy(answer + size + sizeof record, &address, NS_INADDRSZ);
        size += sizeof record + NS_INADDRSZ;
        ++*count;
    }
    return is_known ? size : 0;
}

size_t dns_answer_failure(const struct dns_question *question, uint8_t answer[DNS_ANSWER_MAX])
{
    return begin_answer(question, ns_r_servfail, answer);
}
