/* Queries as a container may send them to its name server, and the notes of its shim. */
#include <stdlib.h>
#include <string.h>

#include "agent/network/container/dns.h"
#include "agent/network/container/network.h"
#include "tests/fuzz/fuzz.h"

static void read_note(const uint8_t *data, size_t size)
{
    char note[CONTAINER_NOTE_MAX] = "";
    struct container_network first, second;

    memcpy(note, data, size < sizeof note ? size : sizeof note - 1);
    if (!container_read_note(note, &first))
        return;
    container_write_note(&first, note);
    if (!container_read_note(note, &second) || second.forward_count != first.forward_count)
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct dns_question question, echoed;
    uint8_t answer[DNS_ANSWER_MAX];
    size_t length;

    read_note(data, size);
    if (!dns_read_question(data, size, &question))
        return 0;
    length = dns_answer_from_hosts(&question, "172.24.1.1 db\n172.24.1.2 db a.example\n", answer);
    if (length == 0)
        length = dns_answer_failure(&question, answer);
    /* No answer is taken for a query, so two servers cannot keep each other busy. */
    if (question.size > size || length < question.size ||
        dns_read_question(answer, length, &echoed))
        abort();
    return 0;
}
