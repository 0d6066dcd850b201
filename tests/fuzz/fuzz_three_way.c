/* Three versions of a file and two diffs, separated by zero bytes. */
#include <stdlib.h>
#include <string.h>

#include "agent/deploy/git/three_way/keys.h"
#include "agent/deploy/git/three_way/lines.h"
#include "tests/fuzz/fuzz.h"

#define PARTS 5

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *copy = calloc(1, size + PARTS);
    const char *parts[PARTS] = {copy};
    struct text merged = {0};

    if (copy == NULL)
        return 0;
    if (size > 0)
        memcpy(copy, data, size);
    for (size_t i = 1; i < PARTS; i++)
        parts[i] = parts[i - 1] + strlen(parts[i - 1]) + 1;
    if (lines_merge(parts[0], (struct lines_side[]){{parts[1], parts[3]}, {parts[2], parts[4]}},
                    size % 2 == 0, &merged) &&
        !merged.failed) {
        if (merged.size > size) /* no line is written twice */
            abort();
        (void)keys_are_merged((const char *const[]){parts[0], parts[1], parts[2], merged.data});
    }
    text_free(&merged);
    free(copy);
    return 0;
}
