/* The record "progress". Its commits may come in any order, so it has more than one form. */
#include <stdlib.h>
#include <string.h>

#include "proto/record/value_progress.h"
#include "tests/fuzz/fuzz.h"

#define OUT_MAX 4096 /* more than any value that is taken */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t first[OUT_MAX], second[OUT_MAX];
    size_t first_len, second_len;
    struct value_progress value;

    if (value_progress_decode(data, size, &value) != ERR_NONE)
        return 0;
    if (value_progress_encode(&value, first, sizeof first, &first_len) != ERR_NONE ||
        value_progress_decode(first, first_len, &value) != ERR_NONE ||
        value_progress_encode(&value, second, sizeof second, &second_len) != ERR_NONE)
        abort();
    if (first_len != second_len || memcmp(first, second, first_len) != 0)
        abort();
    return 0;
}
