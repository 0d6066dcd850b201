#include "tools/agentctl/lib/repeats.h"

#include <stdbool.h>
#include <string.h>

#include "proto/base/id.h"
#include "proto/base/text.h"

static uint64_t hash_line(const char *line, bool with_digits)
{
    uint64_t hash = 1;

    for (; *line != '\0'; line++)
        if (with_digits || *line < '0' || *line > '9')
            hash = hash64_mix(hash, (unsigned char)*line);
    return hash;
}

/* A sum, because the lines of standard output and standard error arrive in any order. */
static uint64_t hash_block(const json_t *lines, size_t end, size_t size)
{
    uint64_t sum = 0;

    for (size_t i = end - size; i < end; i++)
        sum += hash_line(json_string_value(json_array_get(lines, i)), size == 1);
    return sum;
}

/* How many lines before the last @period lines are whole copies of those. */
static size_t count_copied(const json_t *lines, size_t period)
{
    size_t count = json_array_size(lines), copied = 0;
    uint64_t last = hash_block(lines, count, period);

    while (copied + 2 * period <= count &&
           hash_block(lines, count - copied - period, period) == last)
        copied += period;
    return copied;
}

void repeats_remove(json_t *lines)
{
    size_t count = json_array_size(lines), best = 0, most = 0;

    for (size_t period = 1; period <= count / 2; period++) {
        size_t copied = count_copied(lines, period);

        if (copied > most) {
            most = copied;
            best = period;
        }
    }
    for (size_t i = 0; i < most; i++)
        json_array_remove(lines, count - best - most);
}

static bool is_frame(const json_t *lines, size_t index)
{
    const char *line = json_string_value(json_array_get(lines, index));
    size_t indent = strspn(line, " \t");

    return indent > 0 && text_starts_with(line + indent, "at ");
}

void repeats_remove_frames(json_t *lines)
{
    for (size_t i = json_array_size(lines); i > 1; i--)
        if (is_frame(lines, i - 1) && is_frame(lines, i - 2))
            json_array_remove(lines, i - 1);
}
