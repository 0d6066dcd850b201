/* Parses YAML documents into JSON values as kubectl does (YAML 1.1: yes is true, 0644 is 420),
 * except that keys stay as they are written. Pure. */
#ifndef COVEY_K3S_MANIFEST_DOCUMENT_H
#define COVEY_K3S_MANIFEST_DOCUMENT_H

#include <jansson.h>
#include <stddef.h>

#include "proto/base/err.h"
#include "proto/base/text.h"

#define DOCUMENT_DEPTH_MAX 64
#define DOCUMENT_MEMORY_MAX ((size_t)64 << 20) /* bytes per input; an alias counts at every use */

/* Sets *@list to a new array of the non-empty documents in @text, which may also be JSON. Errors:
 * ERR_INVALID and ERR_LIMIT, with the message "line N: reason"; ERR_NOMEM. */
int document_read(const char *text, size_t size, json_t **list, struct err *err);

/* Appends @document as YAML, quoted as kustomize would. @out fails if a string is not UTF-8. */
void document_write(const json_t *document, struct text *out);

/* Whether the string @text would be read as something else, such as a number, without quotes. */
bool document_needs_quotes(const char *text);

/* Estimates the bytes of memory that @value takes. The result is the same on every machine. */
size_t document_memory(const json_t *value);

/* Encodes @size bytes as base64. The caller frees the result. Returns NULL if memory runs out. */
char *document_encode(const void *data, size_t size);

/* The same for a JSON string. Returns a new reference, or NULL if @plain is no string. */
json_t *document_encode_string(const json_t *plain);

/* Decodes base64 into a zero-terminated buffer that the caller frees. Returns NULL if @text is NULL
 * or invalid, or memory runs out. @size may be NULL. */
char *document_decode(const char *text, size_t *size);

#endif
