/* The label of a restore point and the journal of a restore, as a card or a peer has them. What is
 * accepted must be written and read again without a change. */
#include <stdlib.h>

#include "tests/fuzz/fuzz.h"
#include "tools/agentctl/worker/points/journal.h"

static json_t *rewrite_label(json_t *json)
{
    struct point_label label;

    return label_decode(json, &label) ? label_encode(&label) : NULL;
}

static json_t *rewrite_journal(json_t *json)
{
    struct job_journal journal;
    json_t *written = journal_decode(json, &journal) ? journal_encode(&journal) : NULL;

    journal_free(&journal);
    return written;
}

static void check_round_trip(json_t *json, json_t *(*rewrite)(json_t *json))
{
    json_t *first = rewrite(json), *second = rewrite(first);

    if (first != NULL && !json_equal(first, second))
        abort();
    json_decref(first);
    json_decref(second);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    json_t *json = json_loadb((const char *)data, size, 0, NULL);

    check_round_trip(json, rewrite_label);
    check_round_trip(json, rewrite_journal);
    json_decref(json);
    return 0;
}
