/* Reads the body of an HTML form (application/x-www-form-urlencoded). Pure. */
#ifndef COVEY_WEB_FORM_H
#define COVEY_WEB_FORM_H

#include <jansson.h>

#define FORM_FIELDS_MAX 16

/* Returns an object of strings, in which lines end with LF. Any input is safe. NULL: a field is no
 * text in UTF-8 or comes twice, there are too many, or memory has run out. */
json_t *form_parse(const char *body, size_t size);

const char *form_get(const json_t *form, const char *name); /* or "" */

#endif
