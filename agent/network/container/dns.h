/* What the name server of a container answers by itself (RFC 1035). Any bytes are safe. Pure. */
#ifndef COVEY_CONTAINER_DNS_H
#define COVEY_CONTAINER_DNS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define DNS_NAME_MAX 255    /* bytes of a name in a message */
#define DNS_ADDRESSES_MAX 8 /* of one answer */
#define DNS_ANSWER_MAX 512

struct dns_question {
    const uint8_t *message; /* borrowed */
    size_t size;            /* of its header and its question */
    char name[DNS_NAME_MAX];
    bool wants_ipv4, wants_name;
};

/* False: @message is no query with one question. */
bool dns_read_question(const uint8_t *message, size_t size, struct dns_question *question);

/* Answers from @hosts, which has the format of /etc/hosts. Returns the size of the answer, or 0 if
 * the name has no IPv4 address there. A question for another type gets an empty answer, and one for
 * the name of an address gets the first. */
size_t dns_answer_from_hosts(const struct dns_question *question, const char *hosts,
                             uint8_t answer[DNS_ANSWER_MAX]);

/* Says that no name server has answered, and returns the size. */
size_t dns_answer_failure(const struct dns_question *question, uint8_t answer[DNS_ANSWER_MAX]);

#endif
