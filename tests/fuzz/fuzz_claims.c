/* The records and the file of the data claims, the mark of a pair, and the name of a system. */
#include <stdlib.h>
#include <string.h>

#include "agent/core/machine/claims.h"
#include "agent/core/machine/pair_mark.h"
#include "proto/base/bytes.h"
#include "tests/fuzz/fuzz.h"

#define CHECKSUM_BYTES 8

/* Whatever was accepted can be stored and read again. */
static void check_round_trip(const struct claims *claims)
{
    struct claims back = {0};
    struct text file = {0};
    bool synced = false;

    claims_encode(claims, true, &file);
    if (file.failed || claims_decode(file.data, file.size, &back, &synced) != ERR_NONE || !synced ||
        claims_digest(&back) != claims_digest(claims))
        abort();
    claims_free(&back);
    text_free(&file);
}

/* A valid mark with the input laid over its fields, and a correct checksum. */
static void try_mark(const uint8_t *data, size_t size)
{
    const size_t body = PAIR_MARK_BYTES - CHECKSUM_BYTES;
    struct pair_mark mark = {.role = PAIR_ROLE_SOLE};
    uint8_t bytes[PAIR_MARK_BYTES];

    pair_mark_encode(&mark, bytes);
    for (size_t i = 0; i < size && i < body; i++)
        bytes[body - 1 - i] ^= data[i];
    put_uint(bytes + body, hash64(bytes, body), CHECKSUM_BYTES);
    if (pair_mark_decode(bytes, &mark) &&
        (mark.role < PAIR_ROLE_STANDBY || mark.role > PAIR_ROLE_SOLE))
        abort();
}

/* What is accepted has one spelling. */
static void try_system(const uint8_t *data, size_t size)
{
    struct debian system = debian_parse((const char *)data, size);
    char text[DEBIAN_TEXT];

    if (system.release != 0 && memcmp(data, text, debian_format(system, text)) != 0)
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct data_claim page[VALUE_CLAIMS_MAX];
    uint8_t checksum[CHECKSUM_BYTES];
    struct claims claims = {0};
    struct text file = {0};
    size_t count;
    bool synced;

    try_mark(data, size);
    try_system(data, size);
    if (value_claims_decode(data, size, page, &count) == ERR_NONE)
        (void)claims_merge_page(&claims, data, size);
    /* With a correct checksum, so that the input gets past it. */
    put_uint(checksum, hash64(data, size), sizeof checksum);
    text_append(&file, data, size);
    if (text_append(&file, checksum, sizeof checksum))
        (void)claims_decode(file.data, file.size, &claims, &synced);
    check_round_trip(&claims);
    claims_free(&claims);
    text_free(&file);
    return 0;
}
