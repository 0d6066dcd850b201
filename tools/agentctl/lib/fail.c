/* How a command reports an error. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "proto/base/shorten.h"
#include "tools/agentctl/lib/agentctl.h"

int fail(const struct err *err)
{
    fprintf(stderr, "agentctl: %s\n", err->text);
    return err_exit_status(err->code);
}

int fail_with(int code, const char *format, ...)
{
    struct err err = {.code = code};
    va_list args;

    va_start(args, format);
    shorten_vformat(err.text, sizeof err.text, format, args);
    va_end(args);
    return fail(&err);
}

int usage(const char *name, const char *format, ...)
{
    char text[ERR_TEXT_MAX];
    size_t size;
    va_list args;

    va_start(args, format);
    if (vsnprintf(text, sizeof text, format, args) < 0)
        text[0] = '\0';
    va_end(args);
    size = strlen(text);
    fprintf(stderr, "agentctl %s: %s%s See agentctl help %s\n", name, text,
            size > 0 && text[size - 1] == '?' ? "" : ".", name);
    return 2;
}
