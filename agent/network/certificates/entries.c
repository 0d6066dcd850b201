#include "agent/network/certificates/entries.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "agent/network/certificates/leaf.h"
#include "proto/base/err.h"
#include "proto/base/id.h"

/* An entry is a line of NUMBERS hexadecimal numbers, each followed by a space, and then its two
 * texts, each followed by a newline. */
enum {
    KIND,
    KEY,
    SOURCE,
    NAMES_SIZE,
    BODY_SIZE,
    VERSION,
    ISSUED,
    EXPIRES,
    FAILURES,
    RETRY,
    STARTED
};
#define NUMBERS (STARTED + ENTRY_ORDERS)
#define HEAD_MAX (NUMBERS * 17 + 3)

static void get_numbers(const struct entry *e, uint64_t numbers[NUMBERS])
{
    numbers[KIND] = e->kind;
    numbers[KEY] = e->key;
    numbers[SOURCE] = e->source;
    numbers[NAMES_SIZE] = strlen(e->names);
    numbers[BODY_SIZE] = strlen(e->body);
    numbers[VERSION] = (uint64_t)e->version;
    numbers[ISSUED] = (uint64_t)e->issued;
    numbers[EXPIRES] = (uint64_t)e->expires;
    numbers[FAILURES] = (uint64_t)e->failures;
    numbers[RETRY] = (uint64_t)e->retry;
    for (size_t i = 0; i < ENTRY_ORDERS; i++)
        numbers[STARTED + i] = (uint64_t)e->started[i];
}

static bool are_valid(const uint64_t numbers[NUMBERS])
{
    for (size_t i = VERSION; i < NUMBERS; i++)
        if (numbers[i] > ENTRY_TIME_MAX)
            return false;
    return numbers[KIND] >= ENTRY_AUTHORITY && numbers[KIND] <= ENTRY_ORDER &&
           numbers[NAMES_SIZE] <= ENTRY_TEXT_MAX && numbers[BODY_SIZE] <= ENTRY_TEXT_MAX;
}

static uint64_t hash_entry(const struct entry *entry)
{
    uint64_t hash = hash64_mix(hash64_string(entry->names), hash64_string(entry->body));
    uint64_t numbers[NUMBERS];

    get_numbers(entry, numbers);
    for (size_t i = 0; i < NUMBERS; i++)
        hash = hash64_mix(hash, numbers[i]);
    return hash;
}

/* The index of the entry, or of the place where it belongs. */
static size_t locate(const struct entries *entries, enum entry_kind kind, uint64_t key)
{
    size_t low = 0;
    size_t high = entries->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;
        const struct entry *e = &entries->items[middle];

        if (e->kind < kind || (e->kind == kind && e->key < key))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct entry *entries_find(const struct entries *entries, enum entry_kind kind, uint64_t key)
{
    size_t at = locate(entries, kind, key);

    if (at == entries->count || entries->items[at].kind != kind || entries->items[at].key != key)
        return NULL;
    return &entries->items[at];
}

/* Both texts share one allocation. */
static void free_texts(const struct entry *entry)
{
    explicit_bzero((char *)entry->body, strlen(entry->body));
    free((char *)entry->names);
}

int entries_merge(struct entries *entries, const struct entry *entry)
{
    const struct entry *old = entries_find(entries, entry->kind, entry->key);
    size_t at = locate(entries, entry->kind, entry->key);
    struct entry copy = *entry;
    struct leaf leaf;
    uint64_t numbers[NUMBERS];
    size_t names = strlen(entry->names) + 1;
    size_t body = strlen(entry->body) + 1;
    char *texts;

    get_numbers(entry, numbers);
    if (!are_valid(numbers) || (old == NULL && entries->count == ENTRIES_MAX))
        return ERR_LIMIT;
    if (old != NULL && (old->version != entry->version ? old->version > entry->version
                                                       : hash_entry(old) >= hash_entry(entry)))
        return ERR_NONE;
    texts = malloc(names + body);
    if (texts == NULL)
        return ERR_NOMEM;
    copy.from = entry->kind == ENTRY_CERTIFICATE && leaf_read(entry->body, &leaf, NULL)
                    ? leaf.from
                    : entry->issued;
    copy.names = memcpy(texts, entry->names, names);
    copy.body = memcpy(texts + names, entry->body, body);
    if (old != NULL) {
        free_texts(old);
    } else {
        struct entry *items = realloc(entries->items, (entries->count + 1) * sizeof *items);

        if (items == NULL) {
            free_texts(&copy);
            return ERR_NOMEM;
        }
        memmove(items + at + 1, items + at, (entries->count++ - at) * sizeof *items);
        entries->items = items;
    }
    entries->items[at] = copy;
    return ERR_NONE;
}

int entries_replace(struct entries *entries, struct entry entry, int64_t now)
{
    const struct entry *old = entries_find(entries, entry.kind, entry.key);

    entry.version = old != NULL && old->version >= now ? old->version + 1 : now;
    return entries_merge(entries, &entry);
}

void entries_remove(struct entries *entries, size_t index)
{
    free_texts(&entries->items[index]);
    memmove(entries->items + index, entries->items + index + 1,
            (--entries->count - index) * sizeof *entries->items);
}

uint64_t entries_digest(const struct entries *entries)
{
    uint64_t digest = 0;

    for (size_t i = 0; i < entries->count; i++)
        digest = hash64_mix(digest, hash_entry(&entries->items[i]));
    return digest;
}

void entries_format(const struct entries *entries, struct text *out)
{
    size_t size = 0;

    for (size_t i = 0; i < entries->count; i++)
        size += HEAD_MAX + strlen(entries->items[i].names) + strlen(entries->items[i].body);
    text_reserve(out, size); /* growing would leave copies of keys behind */
    text_put(out, "%s", "");
    for (size_t i = 0; i < entries->count; i++) {
        uint64_t numbers[NUMBERS];

        get_numbers(&entries->items[i], numbers);
        for (size_t k = 0; k < NUMBERS; k++)
            text_put(out, "%" PRIx64 " ", numbers[k]);
        text_put(out, "\n%s\n%s\n", entries->items[i].names, entries->items[i].body);
    }
}

/* Ends the @size bytes at *@rest with a zero and returns them; NULL if no newline follows them. */
static const char *cut_text(char **rest, uint64_t size)
{
    char *text = *rest;

    if (strnlen(text, (size_t)size) < size || text[size] != '\n')
        return NULL;
    text[size] = '\0';
    *rest = text + size + 1;
    return text;
}

static bool parse_entry(char **rest, struct entry *entry)
{
    uint64_t n[NUMBERS];

    for (size_t i = 0; i < NUMBERS; i++) {
        size_t digits = strspn(*rest, "0123456789abcdef");

        if (digits == 0 || digits > 16 || (*rest)[digits] != ' ')
            return false;
        n[i] = strtoull(*rest, NULL, 16);
        *rest += digits + 1;
    }
    if (!are_valid(n) || cut_text(rest, 0) == NULL)
        return false;
    *entry = (struct entry){.kind = (enum entry_kind)n[KIND],
                            .key = n[KEY],
                            .version = (int64_t)n[VERSION],
                            .source = n[SOURCE],
                            .issued = (int64_t)n[ISSUED],
                            .expires = (int64_t)n[EXPIRES],
                            .failures = (int64_t)n[FAILURES],
                            .retry = (int64_t)n[RETRY],
                            .names = cut_text(rest, n[NAMES_SIZE])};
    for (size_t i = 0; i < ENTRY_ORDERS; i++)
        entry->started[i] = (int64_t)n[STARTED + i];
    entry->body = entry->names != NULL ? cut_text(rest, n[BODY_SIZE]) : NULL;
    return entry->body != NULL;
}

int entries_parse(struct entries *entries, char *text, uint64_t generation)
{
    int rc = ERR_NONE;

    while (rc == ERR_NONE && *text != '\0') {
        struct entry entry;

        if (!parse_entry(&text, &entry))
            return ERR_INVALID;
        if (entry.kind != ENTRY_AUTHORITY || generation == 0 || entry.key == generation)
            rc = entries_merge(entries, &entry);
    }
    return rc;
}

void entries_wipe(struct text *text)
{
    if (text->data != NULL)
        explicit_bzero(text->data, text->capacity);
    text_free(text);
}

void entries_free(struct entries *entries)
{
    for (size_t i = 0; i < entries->count; i++)
        free_texts(&entries->items[i]);
    free(entries->items);
    *entries = (struct entries){0};
}
