#include "agent/deploy/git/objects/objects.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define ID_DIGITS (COMMIT_TEXT - 1)
#define ID_BYTES (ID_DIGITS / 2)
#define MODE_DIGITS_MAX 7

static const char digits[] = "0123456789abcdef";

/* @line ends with a line feed. Any line but "ID TYPE SIZE" says that there is no such object. */
static void decode_header(const char *line, struct git_object *object)
{
    static const char *const types[] = {[GIT_BLOB] = " blob ",
                                        [GIT_TREE] = " tree ",
                                        [GIT_COMMIT] = " commit ",
                                        [GIT_TAG] = " tag "};

    *object = (struct git_object){.type = GIT_MISSING};
    if (strspn(line, digits) != ID_DIGITS)
        return;
    for (enum git_type type = GIT_BLOB; type <= GIT_TAG; type++) {
        size_t length = strlen(types[type]);
        const char *number;
        unsigned long long size;

        if (strncmp(line + ID_DIGITS, types[type], length) != 0)
            continue;
        number = line + ID_DIGITS + length;
        if (*number < '0' || *number > '9')
            return;
        size = strtoull(number, NULL, 10);
        object->type = type;
        object->size = size < SIZE_MAX ? (size_t)size : SIZE_MAX;
        memcpy(object->id, line, ID_DIGITS);
    }
}

size_t git_object_decode(const char *output, size_t size, bool has_data, struct git_object *object)
{
    const char *end = memchr(output, '\n', size);
    size_t header;

    if (end == NULL)
        return 0;
    header = (size_t)(end - output) + 1;
    decode_header(output, object);
    if (!has_data || object->type == GIT_MISSING)
        return header;
    object->data = output + header;
    return object->size < size - header ? header + object->size + 1 : 0; /* a line feed follows */
}

struct git_entries git_entries_begin(const struct git_object *tree)
{
    return (struct git_entries){.rest = tree->data, .size = tree->size};
}

/* Old versions of Git have written other modes, which it reads like this. */
static void decode_mode(unsigned long mode, struct git_entry *entry)
{
    switch (mode & 0170000) {
    case 0100000:
        entry->kind = GIT_ENTRY_FILE;
        entry->mode = (mode & 0100) != 0 ? 0100755 : 0100644;
        break;
    case 0040000:
        entry->kind = GIT_ENTRY_FOLDER;
        entry->mode = 0040000;
        break;
    case 0120000:
        entry->kind = GIT_ENTRY_LINK;
        entry->mode = 0120000;
        break;
    default:
        entry->kind = GIT_ENTRY_SUBMODULE;
        entry->mode = 0160000;
    }
}

/* Git sorts a folder as if its name ended with a slash. */
static int find_sorting_byte(const struct git_entry *entry, size_t at)
{
    bool is_at_slash = entry->name[at] == '\0' && entry->kind == GIT_ENTRY_FOLDER;

    return is_at_slash ? '/' : (unsigned char)entry->name[at];
}

static bool follows(const struct git_entry *entry, const struct git_entry *previous)
{
    size_t at = 0;

    if (previous->name == NULL)
        return true;
    while (entry->name[at] != '\0' && entry->name[at] == previous->name[at])
        at++;
    return find_sorting_byte(entry, at) > find_sorting_byte(previous, at);
}

/* An entry is "MODE NAME", a zero, and the bytes of its id. Returns its length, or 0. */
static size_t decode_entry(const char *data, size_t size, struct git_entry *entry)
{
    size_t length = strnlen(data, size), mode_digits;
    const unsigned char *id;

    if (size - length <= ID_BYTES)
        return 0;
    mode_digits = strspn(data, "01234567");
    if (mode_digits == 0 || mode_digits > MODE_DIGITS_MAX || data[mode_digits] != ' ')
        return 0;
    decode_mode(strtoul(data, NULL, 8), entry);
    entry->name = data + mode_digits + 1;
    if (entry->name[0] == '\0' || strchr(entry->name, '/') != NULL)
        return 0;
    id = (const unsigned char *)data + length + 1;
    for (size_t i = 0; i < ID_BYTES; i++) {
        entry->id[2 * i] = digits[id[i] >> 4];
        entry->id[2 * i + 1] = digits[id[i] & 0xf];
    }
    entry->id[ID_DIGITS] = '\0';
    return length + 1 + ID_BYTES;
}

bool git_entries_next(struct git_entries *entries, struct git_entry *entry)
{
    size_t length;

    if (entries->size == 0)
        return false;
    length = decode_entry(entries->rest, entries->size, entry);
    entries->is_malformed = length == 0 || !follows(entry, &entries->previous);
    if (entries->is_malformed)
        return false;
    entries->rest += length;
    entries->size -= length;
    entries->previous = *entry;
    return true;
}
