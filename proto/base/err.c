#include "proto/base/err.h"

#include <errno.h>
#include <string.h>

#include "proto/base/shorten.h"

static const struct {
    const char *text;
    int status;
} codes[ERR_CODES] = {
#define ERR_ROW(code, description, exit_status)                                                    \
    [code] = {.text = (description), .status = (exit_status)},
    ERR_MAP(ERR_ROW)
#undef ERR_ROW
};

static int known(int code)
{
    return code >= 0 && code < ERR_CODES ? code : ERR_INTERNAL;
}

const char *err_text(int code)
{
    return codes[known(code)].text;
}

int err_exit_status(int code)
{
    return codes[known(code)].status;
}

int err_set(struct err *e, int code, const char *format, ...)
{
    va_list args;

    if (e == NULL)
        return code;
    e->code = code;
    va_start(args, format);
    shorten_vformat(e->text, sizeof e->text, format, args);
    va_end(args);
    return code;
}

int err_errno(struct err *e, int code, int errnum, const char *format, ...)
{
    char attempt[ERR_TEXT_MAX], reason[128];
    va_list args;

    if (errnum == ENOSPC || errnum == EDQUOT)
        code = ERR_NOSPACE;
    else if (errnum == ENOMEM)
        code = ERR_NOMEM;
    if (e == NULL)
        return code;
    e->code = code;
    va_start(args, format);
    shorten_vformat(attempt, sizeof attempt, format, args);
    va_end(args);
    /* The GNU strerror_r may answer from its own table instead of the buffer. */
    shorten_format(e->text, sizeof e->text, "%s: %s", attempt,
                   strerror_r(errnum, reason, sizeof reason));
    return code;
}

int err_wrap(struct err *e, const char *format, ...)
{
    char outer[ERR_TEXT_MAX], inner[ERR_TEXT_MAX];
    va_list args;

    if (e == NULL)
        return ERR_INTERNAL;
    memcpy(inner, e->text, sizeof inner);
    va_start(args, format);
    shorten_vformat(outer, sizeof outer, format, args);
    va_end(args);
    shorten_format(e->text, sizeof e->text, "%s: %s", outer, inner);
    return e->code;
}
