#include "agent/supervisor/instance/run_output.h"

#include <string.h>

#include "proto/base/shorten.h"

#define LINES_MAX 8 /* an error that is further from the end is not the cause */

struct line {
    const char *text;
    size_t len;
};

const char *run_output_own(const char *tail)
{
    const char *own = tail;

    for (const char *at = tail; (at = strstr(at, " run F ")) != NULL; at++) {
        const char *end = strchr(at, '\n');

        if (end != NULL && end[1] != '\0')
            own = end + 1;
    }
    return own;
}

/* Returns the text of a line of the program's output; any other line has the length 0. */
static struct line read_line(const char *begin, size_t len)
{
    const size_t head = strlen(" stderr F ");
    const char *stream = memchr(begin, ' ', len);
    size_t rest = stream != NULL ? len - (size_t)(stream - begin) : 0;

    if (rest <= head ||
        (memcmp(stream, " stderr F ", head) != 0 && memcmp(stream, " stdout F ", head) != 0))
        return (struct line){begin, 0};
    return (struct line){stream + head, rest - head};
}

/* Returns @line from the word that reports an error, or a line of the length 0. */
static struct line find_error(struct line line)
{
    static const char *const words[] = {"PANIC:", "FATAL:", "ERROR:", "error:"};

    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++) {
        const char *at = memmem(line.text, line.len, words[i], strlen(words[i]));

        if (at != NULL)
            return (struct line){at, line.len - (size_t)(at - line.text)};
    }
    /* An exception, such as "KeyError: 'x'". Buffered standard output may come after it. */
    if (memmem(line.text, line.len, "Error: ", strlen("Error: ")) != NULL)
        return line;
    return (struct line){line.text, 0};
}

bool run_output_error(const char *tail, char *text, size_t size)
{
    struct line last = {tail, 0}, error = {tail, 0};
    size_t since_error = 0;

    for (const char *at = run_output_own(tail); *at != '\0';) {
        size_t len = strcspn(at, "\n");
        struct line line = read_line(at, len);
        struct line found = find_error(line);

        at += len + (at[len] == '\n');
        if (line.len == 0)
            continue;
        last = line;
        since_error = found.len > 0 ? 0 : since_error + 1;
        if (found.len > 0)
            error = found;
    }
    if (error.len > 0 && since_error < LINES_MAX)
        last = error;
    shorten_format(text, size, "%.*s", (int)last.len, last.text);
    return last.len > 0;
}
