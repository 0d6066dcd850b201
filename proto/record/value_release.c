#include "proto/record/value_release.h"

#include <assert.h>

#include "proto/base/bytes.h"
#include "proto/base/err.h"

#define NUMBER ((size_t)8) /* bytes of a version */
#define HEAD (1 + NUMBER)

int value_release_encode(const struct value_release *value, uint8_t *bytes, size_t size,
                         size_t *len)
{
    assert(value->count <= VALUE_RELEASE_DONE_MAX);
    *len = HEAD + value->count * NUMBER;
    if (*len > size)
        return ERR_LIMIT;
    bytes[0] = value->role;
    put_uint(bytes + 1, value->version, NUMBER);
    for (size_t i = 0; i < value->count; i++)
        put_uint(bytes + HEAD + i * NUMBER, value->done[i], NUMBER);
    return ERR_NONE;
}

int value_release_decode(const uint8_t *bytes, size_t len, struct value_release *value)
{
    if (len < HEAD || len > VALUE_RELEASE_SIZE_MAX || (len - HEAD) % NUMBER != 0 ||
        bytes[0] > VALUE_RELEASE_RUNS)
        return ERR_INVALID;
    *value = (struct value_release){.role = bytes[0],
                                    .version = get_uint(bytes + 1, NUMBER),
                                    .count = (uint8_t)((len - HEAD) / NUMBER)};
    for (size_t i = 0; i < value->count; i++)
        value->done[i] = get_uint(bytes + HEAD + i * NUMBER, NUMBER);
    return ERR_NONE;
}
