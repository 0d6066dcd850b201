#include "agent/sys/os_terminal.h"

#include <stdlib.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "proto/base/encoding.h"
#include "proto/base/text.h"
#include "proto/base/unicode.h"

#define UTF8_MAX 4

struct filter {
    int fd;
    unsigned flags;
    char pending[UTF8_MAX]; /* a character may be split between two writes */
    size_t pending_len;
    struct text out;
};

static const char *color_sequence(char letter)
{
    switch (letter) {
    case 'N':
        return "\033[0m";
    case 'R':
        return "\033[31m";
    case 'G':
        return "\033[32m";
    case 'Y':
        return "\033[33m";
    case 'D':
        return "\033[2m";
    default:
        return NULL;
    }
}

static size_t expected_length(unsigned char first)
{
    if (first < 0xc0)
        return 1;
    return first < 0xe0 ? 2 : first < 0xf0 ? 3 : UTF8_MAX;
}

static void put_character(struct filter *filter, const char *bytes, size_t len)
{
    unsigned char first = (unsigned char)bytes[0], last = (unsigned char)bytes[len - 1];
    bool valid = utf8_sequence(bytes, len) == len;
    bool c0 = first < ' ' && first != '\n' && first != '\t';
    bool del_or_c1 = valid && (first == 0x7f || (first == 0xc2 && last < 0xa0));
    unsigned control = del_or_c1 ? last : utf8_direction_control(bytes, len);

    if (control != 0 && (filter->flags & TERMINAL_JSON) != 0)
        text_put(&filter->out, "\\u%04x", control);
    else if (!valid || c0 || control != 0)
        text_append(&filter->out, "?", 1);
    else
        text_append(&filter->out, bytes, len);
}

static void put_byte(struct filter *filter, char byte)
{
    bool marked = filter->pending_len > 0 && filter->pending[0] == TERMINAL_MARK;

    if (marked && (filter->flags & TERMINAL_COLOR) != 0 && color_sequence(byte) != NULL) {
        text_put(&filter->out, "%s", color_sequence(byte));
        filter->pending_len = 0;
        return;
    }
    if (marked || (filter->pending_len > 0 && ((unsigned char)byte & 0xc0) != 0x80)) {
        text_append(&filter->out, "?", 1);
        filter->pending_len = 0;
    }
    filter->pending[filter->pending_len++] = byte;
    if (filter->pending_len == expected_length((unsigned char)filter->pending[0])) {
        put_character(filter, filter->pending, filter->pending_len);
        filter->pending_len = 0;
    }
}

/* The length of the printable ASCII at the start, which is most of any output. */
static size_t count_plain(const char *bytes, size_t size)
{
    size_t len = 0;

    while (len < size && (unsigned char)bytes[len] >= ' ' && (unsigned char)bytes[len] < 0x7f)
        len++;
    return len;
}

/* Returns 0 on failure, as fopencookie(3) requires. */
static ssize_t write_filtered(void *cookie, const char *bytes, size_t size)
{
    struct filter *filter = cookie;

    text_truncate(&filter->out, 0);
    for (size_t at = 0; at < size;) {
        size_t plain = filter->pending_len == 0 ? count_plain(bytes + at, size - at) : 0;
        text_append(&filter->out, bytes + at, plain);
        at += plain;
        if (at < size)
            put_byte(filter, bytes[at++]);
    }
    if (filter->out.failed || !os_write_all(filter->fd, filter->out.data, filter->out.size))
        return 0;
    return (ssize_t)size;
}

static int close_filter(void *cookie)
{
    struct filter *filter = cookie;
    int rc = close(filter->fd);

    text_free(&filter->out);
    free(filter);
    return rc;
}

FILE *os_terminal_open(int fd, unsigned flags)
{
    const cookie_io_functions_t functions = {.write = write_filtered, .close = close_filter};
    struct filter *filter = calloc(1, sizeof *filter);
    FILE *stream;

    if (filter == NULL)
        return NULL;
    filter->fd = fd;
    filter->flags = flags;
    stream = fopencookie(filter, "w", functions);
    if (stream == NULL)
        free(filter);
    return stream;
}

/* glibc allows assigning to stdout and stderr. */
static bool replace_stream(FILE **stream, int fd, unsigned flags, int buffering)
{
    /* These streams are never closed, and LeakSanitizer cannot see a cookie on the heap. */
    static struct filter filters[STDERR_FILENO + 1];
    FILE *filtered =
        fopencookie(&filters[fd], "w", (cookie_io_functions_t){.write = write_filtered});

    if (filtered == NULL)
        return false;
    (void)setvbuf(filtered, NULL, buffering, BUFSIZ);
    (void)fflush(*stream);
    filters[fd].fd = fd;
    filters[fd].flags = flags;
    *stream = filtered;
    return true;
}

bool os_terminal_filter_stdout(unsigned flags)
{
    return replace_stream(&stdout, STDOUT_FILENO, flags, isatty(STDOUT_FILENO) ? _IOLBF : _IOFBF);
}

bool os_terminal_filter_stderr(void)
{
    return replace_stream(&stderr, STDERR_FILENO, 0, _IONBF);
}
