/* Writing and cutting UTF-8; byte order marks, UTF-16 and line ends, as editors write them. */
#ifndef COVEY_BASE_UNICODE_H
#define COVEY_BASE_UNICODE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define UTF8_BOM "\xef\xbb\xbf"
#define NO_BREAK_SPACE "\xc2\xa0"

/* Returns 3 if the @len bytes begin with the byte order mark of UTF-8, else 0. */
size_t utf8_bom_length(const char *bytes, size_t len);

/* Writes the code point @c and returns its length. */
size_t utf8_encode(uint32_t c, char text[4]);

/* The number of characters in @text. */
size_t utf8_count(const char *text);

/* The length of the longest prefix of at most @max (>= 4) bytes that cuts no character. */
size_t utf8_prefix(const char *text, size_t len, size_t max);

/* Replaces each byte that is not part of valid UTF-8 by '?'. Returns @text. */
char *utf8_repair(char *text);

/* The code point, if the @len bytes begin with one of the three-byte characters that set the
 * direction of the text after them (U+202A to U+202E, U+2066 to U+2069); else 0. */
uint32_t utf8_direction_control(const char *bytes, size_t len);

/* The text of a file in UTF-8, without a byte order mark, and how the file was saved. */
struct unicode_text {
    const char *data; /* the file's own bytes if they are UTF-8, so it need not end with a zero */
    size_t size;
    const char *encoding; /* iconv's name for the file's */
    bool is_converted;    /* that is not UTF-8 */
    bool has_mark;        /* the file begins with a byte order mark */
    char *memory;
};

/* The one way from a file's bytes to text. It reads UTF-8 and UTF-16, with or without a byte order
 * mark, and keeps the line ends. Call unicode_text_free, after an error too. Errors: ERR_NOMEM, and
 * ERR_INVALID for broken UTF-16; @text then has what precedes the fault. */
int unicode_decode(const char *bytes, size_t size, struct unicode_text *text);

/* Wipes the converted text, which may be a secret. */
void unicode_text_free(struct unicode_text *text);

/* The next three are for the shop's import of spreadsheets, which has further encodings. */

/* Whether the @len bytes begin with a byte order mark of UTF-16. */
bool utf16_has_bom(const char *bytes, size_t len);

/* The most bytes of UTF-8 that @len bytes of UTF-16 become. */
#define UTF16_DECODED(len) ((len) / 2 * 3)

/* Converts UTF-16 to UTF-8, without a terminating zero. A byte order mark is dropped and overrides
 * @big_endian. False: the input is invalid, and *@size counts what was converted before that. */
bool utf16_decode(const char *bytes, size_t len, bool big_endian, char *text, size_t *size);

/* Whether the first line of the @size bytes ends in CR alone. */
bool newline_is_cr(const char *text, size_t size);

enum newline_lone_cr {
    NEWLINE_ANY_CR,  /* each CR ends a line: for lists, to which another editor may have added */
    NEWLINE_AS_FIRST /* only if the first line ends so: a script or a secret may contain a CR */
};

/* Converts the line ends to LF, in place, and returns the new size. It sets the bytes between the
 * new size and @size to zero, so a string stays terminated and a secret leaves no remainder. */
size_t newline_convert(char *text, size_t size, enum newline_lone_cr lone_cr);

struct text;

/* Sets the empty @plain to what unicode_decode makes of the @size bytes, with LF. False: they are
 * not text, or plain->failed is set. */
bool unicode_make_plain(const char *bytes, size_t size, struct text *plain);

#endif
