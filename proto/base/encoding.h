/* Hexadecimal digits, sizes, UTF-8 and base64. Code that links libsodium uses its constant-time
 * base64 for keys and secrets. */
#ifndef COVEY_BASE_ENCODING_H
#define COVEY_BASE_ENCODING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The value of a hexadecimal digit of either case, or -1. */
int hex_digit(char c);

#define SIZE_TEXT 16

/* Writes @bytes for people, as "512 B", "3.4 MiB" or "120 GiB", and returns @text. */
const char *size_format(uint64_t bytes, char text[SIZE_TEXT]);

/* The length of the UTF-8 character at @text, which has @len > 0 bytes left; 0 if it is invalid,
 * overlong, a surrogate or cut off. */
size_t utf8_sequence(const char *text, size_t len);

/* The length of the longest prefix of the @len bytes that is valid UTF-8. */
size_t utf8_valid_length(const char *text, size_t len);

enum base64_variant {
    BASE64_STANDARD, /* RFC 4648 section 4, with padding */
    BASE64_URL,      /* section 5, without padding */
};

/* Bytes that hold the encoding of @size bytes and a terminating zero. */
#define BASE64_TEXT(size) (((size) + 2) / 3 * 4 + 1)

/* Writes at most BASE64_TEXT(@size) bytes, zero-terminated, and returns the length. */
size_t base64_encode(enum base64_variant variant, const void *bytes, size_t size, char *text);

/* Decodes @len characters into @bytes, which holds @capacity. As in Go, whose encoder Kubernetes
 * uses, the standard variant ignores line breaks. It also accepts missing padding. False: the text
 * is not base64, or does not fit. */
bool base64_decode(enum base64_variant variant, const char *text, size_t len, void *bytes,
                   size_t capacity, size_t *size);

#endif
