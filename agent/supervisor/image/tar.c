#include "agent/supervisor/image/tar.h"

#include <assert.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define BLOCK 512
#define NAME_SHOWN 60 /* characters of a path in a message */
#define ATTRIBUTE "SCHILY.xattr."
#define BINARY 0x80 /* marks a number in GNU's base 256 */
#define NEGATIVE 0x40

struct header { /* POSIX.1-2017, pax, "ustar Interchange Format" */
    char name[100], mode[8], uid[8], gid[8], size[12], time[12], checksum[8], type, target[100];
    char magic[6], version[2], user[32], group[32], major[8], minor[8], prefix[155], unused[12];
};
static_assert(sizeof(struct header) == BLOCK, "a header is one block");

struct record {
    const char *key, *value;
    size_t key_size, value_size;
};

static int refuse(const char *why, struct err *err)
{
    return err_set(err, ERR_INVALID, "%s", why);
}

/* ---- numbers and paths ---- */

/* A negative number, such as a time before 1970, becomes 0. */
static uint64_t parse_number(const char *field, size_t size)
{
    const unsigned char *bytes = (const unsigned char *)field;
    uint64_t number = 0;
    size_t at = 0;

    if ((bytes[0] & BINARY) != 0) {
        for (at = 1; (bytes[0] & NEGATIVE) == 0 && at < size; at++)
            number = number >> 56 == 0 ? number << 8 | bytes[at] : UINT64_MAX;
        return number;
    }
    while (at < size && bytes[at] == ' ')
        at++;
    for (; at < size && bytes[at] >= '0' && bytes[at] <= '7'; at++)
        number = number << 3 | (unsigned)(bytes[at] - '0');
    return number;
}

#define NUMBER(field) parse_number(field, sizeof(field))

/* The checksum counts its own field as spaces. An empty block has none, and ends the archive. */
static bool check_header(const struct header *header, bool *is_empty)
{
    const unsigned char *bytes = (const unsigned char *)header;
    uint64_t sum = 0, own = 0;

    for (size_t i = 0; i < BLOCK; i++)
        sum += bytes[i];
    for (size_t i = 0; i < sizeof header->checksum; i++)
        own += (unsigned char)header->checksum[i];
    *is_empty = sum == 0;
    return *is_empty || sum - own + sizeof header->checksum * ' ' == NUMBER(header->checksum);
}

static int clean_path(char *path, struct err *err)
{
    char clean[PATH_MAX];
    size_t size = 0;

    for (const char *part = path; *(part += strspn(part, "/")) != '\0';) {
        size_t length = strcspn(part, "/");

        if (length == 2 && part[0] == '.' && part[1] == '.')
            return err_set(err, ERR_INVALID, "a path leads out of the image: %.*s", NAME_SHOWN,
                           path);
        if (length > 1 || part[0] != '.') {
            if (size > 0)
                clean[size++] = '/';
            memcpy(clean + size, part, length);
            size += length;
        }
        part += length;
    }
    memcpy(path, clean, size);
    path[size] = '\0';
    return ERR_NONE;
}

static int set_path(char path[PATH_MAX], const char *text, size_t size, struct err *err)
{
    size = strnlen(text, size);
    if (size >= PATH_MAX)
        return err_set(err, ERR_INVALID, "a path has more than %d bytes", PATH_MAX - 1);
    memcpy(path, text, size);
    path[size] = '\0';
    return ERR_NONE;
}

/* ---- content ---- */

static void begin_content(struct tar *tar, uint64_t size)
{
    tar->unread = size;
    tar->padding = (size_t)((BLOCK - size % BLOCK) % BLOCK);
}

int tar_read(struct tar *tar, void *bytes, size_t size, struct err *err)
{
    assert(size <= tar->unread);
    tar->unread -= size;
    return tar->read(tar->context, bytes, size) == size ? ERR_NONE
                                                        : refuse("a file is cut off", err);
}

/* Reads the rest of the content into @kept, which may be NULL. Some programs write no padding
 * after the last file. */
static int finish_content(struct tar *tar, struct text *kept, struct err *err)
{
    char bytes[8 * BLOCK];

    while (tar->unread > 0) {
        size_t size = tar->unread < sizeof bytes ? (size_t)tar->unread : sizeof bytes;

        if (tar_read(tar, bytes, size, err) != ERR_NONE)
            return ERR_INVALID;
        if (kept != NULL && !text_append(kept, bytes, size))
            return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    }
    (void)tar->read(tar->context, bytes, tar->padding);
    tar->padding = 0;
    return ERR_NONE;
}

/* ---- extended headers ---- */

/* A record is "LENGTH KEY=VALUE\n". False: there is no valid one at *@at. */
static bool next_record(const struct text *records, size_t *at, struct record *record)
{
    const char *start, *equals;
    unsigned long length;
    char *space;

    if (*at >= records->size)
        return false;
    start = records->data + *at;
    length = strtoul(start, &space, 10);
    if (*space != ' ' || length > records->size - *at || start + length <= space + 1)
        return false;
    equals = memchr(space, '=', (size_t)(start + length - 1 - space));
    if (equals == NULL)
        return false;
    *record = (struct record){space + 1, equals + 1, (size_t)(equals - space - 1),
                              (size_t)(start + length - equals - 2)};
    *at += length;
    return true;
}

static bool has_key(const struct record *record, const char *key)
{
    return record->key_size == strlen(key) && memcmp(record->key, key, record->key_size) == 0;
}

static void take_time(const char *text, struct tar_entry *entry)
{
    char *end;

    entry->seconds = text[0] != '-' ? strtoull(text, &end, 10) : 0;
    entry->nanoseconds = 0;
    if (text[0] == '-' || *end++ != '.')
        return;
    for (uint32_t unit = 100000000; unit > 0 && *end >= '0' && *end <= '9'; unit /= 10)
        entry->nanoseconds += unit * (uint32_t)(*end++ - '0');
}

static int take_records(const struct text *records, struct tar_entry *entry, struct err *err)
{
    struct record r;
    size_t at = 0;
    int rc = ERR_NONE;

    while (rc == ERR_NONE && next_record(records, &at, &r)) {
        if (has_key(&r, "path"))
            rc = set_path(entry->path, r.value, r.value_size, err);
        else if (has_key(&r, "linkpath"))
            rc = set_path(entry->target, r.value, r.value_size, err);
        else if (has_key(&r, "size"))
            entry->size = strtoull(r.value, NULL, 10);
        else if (has_key(&r, "uid"))
            entry->uid = strtoull(r.value, NULL, 10);
        else if (has_key(&r, "gid"))
            entry->gid = strtoull(r.value, NULL, 10);
        else if (has_key(&r, "mtime"))
            take_time(r.value, entry);
        else if (text_starts_with(r.key, "GNU.sparse."))
            rc = refuse("it has a file in GNU tar's sparse format, which Docker never writes", err);
    }
    return rc == ERR_NONE && at < records->size ? refuse("a pax header is damaged", err) : rc;
}

bool tar_next_attribute(const struct tar *tar, struct tar_attribute *attribute)
{
    struct record r;

    while (next_record(&tar->records, &attribute->at, &r)) {
        if (!text_starts_with(r.key, ATTRIBUTE) ||
            r.key_size - strlen(ATTRIBUTE) >= sizeof attribute->name)
            continue;
        snprintf(attribute->name, sizeof attribute->name, "%.*s",
                 (int)(r.key_size - strlen(ATTRIBUTE)), r.key + strlen(ATTRIBUTE));
        attribute->value = r.value;
        attribute->size = r.value_size;
        return true;
    }
    return false;
}

static bool is_extension(char type)
{
    return type == 'x' || type == 'g' || type == 'L' || type == 'K';
}

/* As Docker does, it passes over a global header. */
static int read_extension(struct tar *tar, const struct header *header, struct tar_entry *entry,
                          struct err *err)
{
    struct text name = {0};
    int rc;

    if (NUMBER(header->size) > TAR_EXTENSION_MAX)
        return refuse("an extended header is too long", err);
    begin_content(tar, NUMBER(header->size));
    if (header->type == 'x')
        text_truncate(&tar->records, 0);
    rc = finish_content(tar, header->type == 'x' ? &tar->records : &name, err);
    if (rc == ERR_NONE && name.size > 0 && header->type != 'g')
        rc = set_path(header->type == 'L' ? entry->path : entry->target, name.data, name.size, err);
    text_free(&name);
    return rc;
}

/* ---- entries ---- */

/* TAR_END: the type is not known. */
static enum tar_type find_type(const struct header *header, const char *path)
{
    switch (header->type) {
    case '\0':
        return text_ends_with(path, "/") ? TAR_FOLDER : TAR_FILE;
    case '0':
    case '7':
        return TAR_FILE;
    case '1':
        return TAR_HARD_LINK;
    case '2':
        return TAR_SYMBOLIC_LINK;
    case '3':
        return NUMBER(header->major) == 0 && NUMBER(header->minor) == 0 ? TAR_WHITEOUT : TAR_DEVICE;
    case '4':
        return TAR_DEVICE;
    case '5':
        return TAR_FOLDER;
    case '6':
        return TAR_FIFO;
    default:
        return TAR_END;
    }
}

static void take_header(const struct header *header, struct tar_entry *entry)
{
    /* GNU's own format has other fields in that place. */
    bool has_prefix =
        memcmp(header->magic, "ustar", sizeof header->magic) == 0 && header->prefix[0] != '\0';

    if (entry->path[0] == '\0')
        snprintf(entry->path, sizeof entry->path, "%.*s/%.*s",
                 has_prefix ? (int)sizeof header->prefix : 0, header->prefix,
                 (int)sizeof header->name, header->name);
    if (entry->target[0] == '\0')
        snprintf(entry->target, sizeof entry->target, "%.*s", (int)sizeof header->target,
                 header->target);
    entry->mode = NUMBER(header->mode);
    entry->uid = NUMBER(header->uid);
    entry->gid = NUMBER(header->gid);
    entry->size = NUMBER(header->size);
    entry->seconds = NUMBER(header->time);
    entry->nanoseconds = 0;
}

static int take_entry(struct tar *tar, const struct header *header, struct tar_entry *entry,
                      struct err *err)
{
    int rc;

    take_header(header, entry);
    rc = take_records(&tar->records, entry, err);
    if (rc != ERR_NONE)
        return rc;
    entry->type = find_type(header, entry->path);
    if (entry->type == TAR_END)
        return err_set(err, ERR_INVALID, "%.*s is of a kind that no image has", NAME_SHOWN,
                       entry->path);
    if (entry->type != TAR_FILE)
        entry->size = 0;
    if (entry->size > TAR_SIZE_MAX)
        return refuse("a file has more than 1 TiB", err);
    begin_content(tar, entry->size);
    rc = clean_path(entry->path, err);
    return rc == ERR_NONE && entry->type == TAR_HARD_LINK ? clean_path(entry->target, err) : rc;
}

int tar_next(struct tar *tar, struct tar_entry *entry, struct err *err)
{
    int rc = finish_content(tar, NULL, err);

    entry->type = TAR_END;
    entry->path[0] = entry->target[0] = '\0';
    text_truncate(&tar->records, 0);
    while (rc == ERR_NONE) {
        struct header header;
        size_t size = tar->read(tar->context, &header, sizeof header);
        bool is_empty = size == 0;

        if (!is_empty && (size < sizeof header || !check_header(&header, &is_empty)))
            return refuse("it is no tar archive, or a damaged one", err);
        if (is_empty)
            return ERR_NONE;
        if (!is_extension(header.type))
            return take_entry(tar, &header, entry, err);
        rc = read_extension(tar, &header, entry, err);
    }
    return rc;
}

void tar_free(struct tar *tar)
{
    text_free(&tar->records);
}
