/* A program's output inside one of Covey's messages. Pure.
 *
 * Messages reach everybody who can open the status page, and output may hold secrets. So whoever
 * reads output puts it between two marks, which stay with it through records, events and the store.
 * When a message leaves agentd, quote_filter removes either the marks or the whole quote.
 *
 * The marks are invisible, deprecated characters, so that released records keep their format. A
 * message may be cut at its end, or by shorten.h: a quote without its second mark lasts to the end
 * of the text. */
#ifndef COVEY_BASE_QUOTE_H
#define COVEY_BASE_QUOTE_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/base/text.h"

#define QUOTE_BEGIN "\xe2\x81\xaa" /* U+206A */
#define QUOTE_END "\xe2\x81\xab"   /* U+206B */
#define QUOTE_MARK_LEN (sizeof QUOTE_BEGIN - 1)
#define QUOTE_HIDDEN "[output hidden]"

/* With this header, a client of the control socket asks on behalf of somebody who may not read all
 * logs. */
#define QUOTE_HIDE_HEADER "Covey-Hide-Output"

/* With this one, a client that may read them removes the marks itself. */
#define QUOTE_MARK_HEADER "Covey-Mark-Output"

enum quote_view {
    QUOTE_SHOW,
    QUOTE_HIDE,
    QUOTE_HIDE_IN_JSON, /* a quote ends with its string at the latest */
};

/* Writes @output as a quote to the @size (>= 16) bytes at @out, shortened if need be. */
void quote_format(char *out, size_t size, const char *output);

bool quote_has_marks(const char *text, size_t len);

/* Whether a quote is open after the first @len bytes of @text. */
bool quote_is_open(const char *text, size_t len);

/* The length of the quote at the start of @text, which follows its first mark. */
size_t quote_measure(const char *text, size_t len, bool in_json);

/* Appends the @len bytes at @text to @out, without any marks. */
void quote_filter(const char *text, size_t len, enum quote_view view, struct text *out);

#endif
