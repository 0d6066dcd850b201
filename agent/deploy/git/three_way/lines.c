#include "agent/deploy/git/three_way/lines.h"

#include <stdlib.h>
#include <string.h>

#define HEADER "\n@@ -"

/* Reads the lines of a text from the first to the last. */
struct reader {
    const char *at;
    size_t line; /* the lines before .at */
};

struct span {
    const char *data;
    size_t size;
};

/* One side's next change: it replaces the lines of the base from .begin until before .end. */
struct hunk {
    bool exists;
    size_t begin, end;
    struct span lines;
    const char *diff; /* what is left of it */
    struct reader reader;
};

static size_t measure_line(const char *line)
{
    size_t size = strcspn(line, "\n");

    return size + (line[size] == '\n');
}

static struct span read_until(struct reader *reader, size_t line)
{
    const char *begin = reader->at;

    for (; reader->line < line && *reader->at != '\0'; reader->line++)
        reader->at += measure_line(reader->at);
    return (struct span){begin, (size_t)(reader->at - begin)};
}

/* A range is "FIRST" or "FIRST,COUNT". An empty one names the line before it. */
static const char *read_range(const char *text, size_t *begin, size_t *end)
{
    char *rest;
    size_t first = strtoul(text, &rest, 10);
    size_t count = *rest == ',' ? strtoul(rest + 1, &rest, 10) : 1;

    *begin = count > 0 && first > 0 ? first - 1 : first;
    *end = *begin + count;
    return rest;
}

static void read_hunk(struct hunk *hunk)
{
    const char *header = strstr(hunk->diff, HEADER);
    size_t begin, end;

    hunk->exists = header != NULL;
    if (!hunk->exists)
        return;
    header = read_range(header + strlen(HEADER), &hunk->begin, &hunk->end);
    hunk->diff = read_range(header + strspn(header, " +"), &begin, &end);
    (void)read_until(&hunk->reader, begin);
    hunk->lines = read_until(&hunk->reader, end);
}

static bool is_same(const struct hunk *a, const struct hunk *b)
{
    return a->begin == b->begin && a->end == b->end && a->lines.size == b->lines.size &&
           memcmp(a->lines.data, b->lines.data, a->lines.size) == 0;
}

static bool insert_at_one_place(const struct hunk *a, const struct hunk *b)
{
    return a->begin == a->end && b->begin == b->end && a->begin == b->begin;
}

/* Removes the lines from the beginning of @lines with which @other begins too. */
static void drop_common_lines(struct span *lines, struct span other)
{
    while (lines->size > 0) {
        size_t size = measure_line(lines->data);

        if (size > other.size || memcmp(lines->data, other.data, size) != 0)
            return;
        *lines = (struct span){lines->data + size, lines->size - size};
        other = (struct span){other.data + size, other.size - size};
    }
}

static void put_span(struct text *merged, struct span span)
{
    (void)text_append(merged, span.data, span.size);
}

/* The side whose next change comes first. */
static unsigned choose_side(const struct hunk hunks[2])
{
    if (!hunks[0].exists || !hunks[1].exists)
        return hunks[0].exists ? 0 : 1;
    if (hunks[0].begin != hunks[1].begin)
        return hunks[0].begin < hunks[1].begin ? 0 : 1;
    return hunks[0].end <= hunks[1].end ? 0 : 1;
}

bool lines_merge(const char *base, const struct lines_side sides[2], bool may_touch,
                 struct text *merged)
{
    struct reader reader = {.at = base};
    struct hunk hunks[2];

    for (unsigned side = 0; side < 2; side++) {
        hunks[side] = (struct hunk){.diff = sides[side].diff, .reader.at = sides[side].text};
        read_hunk(&hunks[side]);
    }
    while (hunks[0].exists || hunks[1].exists) {
        unsigned side = choose_side(hunks);
        struct hunk *next = &hunks[side], *other = &hunks[1 - side];

        if (other->exists && is_same(next, other)) {
            read_hunk(other);
            continue;
        }
        if (other->exists && other->begin < next->end + (may_touch ? 0 : 1))
            return false;
        if (other->exists && insert_at_one_place(next, other))
            drop_common_lines(&other->lines, next->lines);
        put_span(merged, read_until(&reader, next->begin));
        put_span(merged, next->lines);
        (void)read_until(&reader, next->end);
        read_hunk(next);
    }
    text_put(merged, "%s", reader.at);
    return true;
}
