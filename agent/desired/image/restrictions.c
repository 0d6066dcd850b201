#include "agent/desired/image/restrictions.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "proto/base/text.h"

#define DIGITS_MAX 18 /* so that a number fits into int64_t */
#define MODE_FOR_ALL 01777
#define MODE_MAX 07777

/* Reads @label and the number after it, and moves on. */
static bool take_number(const char **rest, const char *label, int base, uint64_t *number)
{
    const char *digits;
    size_t count;

    if (!text_starts_with(*rest, label))
        return false;
    digits = *rest + strlen(label);
    count = strspn(digits, base == 8 ? "01234567" : "0123456789");
    if (count == 0 || count > DIGITS_MAX)
        return false;
    *number = strtoull(digits, NULL, base);
    *rest = digits + count;
    return true;
}

bool ulimit_find(const char *name, struct ulimit *limit)
{
    /* In the order of their numbers, which is the same on ARM and x86. */
    static const char *const names[ULIMITS_MAX] = {
        "RLIMIT_CPU",      "RLIMIT_FSIZE", "RLIMIT_DATA",   "RLIMIT_STACK",
        "RLIMIT_CORE",     "RLIMIT_RSS",   "RLIMIT_NPROC",  "RLIMIT_NOFILE",
        "RLIMIT_MEMLOCK",  "RLIMIT_AS",    "RLIMIT_LOCKS",  "RLIMIT_SIGPENDING",
        "RLIMIT_MSGQUEUE", "RLIMIT_NICE",  "RLIMIT_RTPRIO", "RLIMIT_RTTIME"};

    *limit = (struct ulimit){0};
    for (unsigned i = 0; i < ULIMITS_MAX; i++)
        if (strcasecmp(name, names[i]) == 0)
            *limit = (struct ulimit){.resource = i, .name = names[i]};
    return limit->name != NULL;
}

bool ulimit_parse(const char *text, struct ulimit *limit)
{
    size_t length = strspn(text, "abcdefghijklmnopqrstuvwxyz");
    const char *rest = text + length;
    char name[ULIMIT_TEXT_MAX];

    snprintf(name, sizeof name, "RLIMIT_%.*s", (int)length, text);
    return ulimit_find(name, limit) && take_number(&rest, "=", 10, &limit->soft) &&
           take_number(&rest, ":", 10, &limit->hard) && *rest == '\0' && limit->soft <= limit->hard;
}

static bool take_option(const char **rest, struct tmpfs_options *options)
{
    if (text_starts_with(*rest, "noexec")) {
        options->forbids_programs = true;
        *rest += strlen("noexec");
        return true;
    }
    return take_number(rest, "size=", 10, &options->size) ||
           take_number(rest, "mode=", 8, &options->mode) ||
           take_number(rest, "uid=", 10, &options->uid) ||
           take_number(rest, "gid=", 10, &options->gid);
}

bool tmpfs_options_parse(const char *text, struct tmpfs_options *options)
{
    *options = (struct tmpfs_options){.mode = MODE_FOR_ALL};
    if (strlen(text) >= TMPFS_OPTIONS_MAX)
        return false;
    for (; take_option(&text, options); text++) {
        if (*text != ',')
            return *text == '\0' && options->mode <= MODE_MAX && options->uid <= UINT16_MAX &&
                   options->gid <= UINT16_MAX;
    }
    return false;
}

static bool is_ulimit(const char *text)
{
    struct ulimit limit;

    return ulimit_parse(text, &limit);
}

static bool is_tmpfs_options(const char *text)
{
    struct tmpfs_options options;

    return tmpfs_options_parse(text, &options);
}

const struct schema_format format_ulimit = {
    .expected = "NAME=SOFT:HARD, such as core=0:0",
    .pattern = "^[a-z]+=[0-9]+:[0-9]+$",
    .check = is_ulimit,
};
const struct schema_format format_tmpfs_options = {
    .expected = "noexec, size=BYTES, mode=OCTAL, uid=N or gid=N, with commas between them",
    .pattern = "^[a-z0-9=,]+$",
    .check = is_tmpfs_options,
};
