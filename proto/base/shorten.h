/* Fitting a message into a fixed field. A message begins with what was attempted and ends with the
 * cause, so one that is too long loses its middle. */
#ifndef COVEY_BASE_SHORTEN_H
#define COVEY_BASE_SHORTEN_H

#include <stdarg.h>
#include <stddef.h>

/* Copies @text to the @size (>= 4) bytes at @out. If it is too long, "..." replaces whole
 * characters in its middle. */
void utf8_shorten(char *out, size_t size, const char *text);

/* The same for the text that printf would print. No argument may point into @out. */
void shorten_format(char *out, size_t size, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void shorten_vformat(char *out, size_t size, const char *format, va_list args)
    __attribute__((format(printf, 3, 0)));

/* The same for the first line of @text, which may be a program's output, as printable UTF-8. */
void shorten_line(char *out, size_t size, const char *text);

#endif
