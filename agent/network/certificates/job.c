#include "agent/network/certificates/job.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/network/certificates/entries.h"

void job_put(struct text *out, const char *name, const char *value)
{
    while (value != NULL && *value != '\0') {
        size_t len = strcspn(value, "\r\n");

        text_put(out, "%s %.*s\n", name, (int)len, value);
        value += len + strspn(value + len, "\r\n");
    }
}

const char *job_next(const char **rest, const char *name, size_t *len)
{
    size_t skip = strlen(name) + 1;

    while (**rest != '\0') {
        const char *line = *rest;
        size_t size = strcspn(line, "\n");

        *rest += size + (line[size] == '\n');
        if (size >= skip && memcmp(line, name, skip - 1) == 0 && line[skip - 1] == ' ') {
            *len = size - skip;
            return line + skip;
        }
    }
    return NULL;
}

char *job_get(const char *lines, const char *name, char *value, size_t size)
{
    size_t len = 0;
    const char *found = job_next(&lines, name, &len);

    snprintf(value, size, "%.*s", (int)len, found != NULL ? found : "");
    return value;
}

int64_t job_get_number(const char *lines, const char *name)
{
    char text[24];
    long long number = strtoll(job_get(lines, name, text, sizeof text), NULL, 10);

    return number >= 0 && number <= ENTRY_TIME_MAX ? number : 0;
}

void job_join(const char *lines, const char *name, char separator, struct text *out)
{
    size_t len;

    text_put(out, "%s", "");
    for (const char *value; (value = job_next(&lines, name, &len)) != NULL;)
        text_put(out, "%.*s%c", (int)len, value, separator);
}
