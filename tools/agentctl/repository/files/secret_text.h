/* Text as other systems write it: with CRLF or CR line ends, a byte order mark, or in UTF-16. */
#ifndef COVEY_AGENTCTL_SECRET_TEXT_H
#define COVEY_AGENTCTL_SECRET_TEXT_H

#include <stddef.h>

/* Names what is unusual about the text, such as "CRLF line ends". NULL: nothing is, or the bytes
 * are not text. */
const char *secret_text_oddity(const char *bytes, size_t len);

/* Converts such a text to UTF-8 with LF and leaves anything else as it is. *@text is as
 * secret_file_read returns it, and may be replaced. Errors: ERR_INVALID, ERR_NOMEM. */
int secret_text_clean(char **text, size_t *len);

#endif
