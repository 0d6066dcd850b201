/* Files of agentctl secret: public keys, values, and the document that goes into Git. */
#ifndef COVEY_AGENTCTL_DEPLOY_SECRET_FILE_H
#define COVEY_AGENTCTL_DEPLOY_SECRET_FILE_H

#include <jansson.h>
#include <stddef.h>

#include "proto/base/err.h"

/* The bytes of @path ("-": standard input), at most @max, with a zero behind them. Freed by
 * secret_free. Errors: ERR_NOTFOUND, ERR_IO, ERR_LIMIT, ERR_NOMEM. */
int secret_file_read(const char *path, size_t max, char **text, size_t *len, struct err *err);

/* The same, but converts Windows text to UTF-8 with LF. *@oddity, which may be NULL, names what was
 * converted (secret_text.h). */
int secret_file_read_text(const char *path, size_t max, char **text, size_t *len,
                          const char **oddity, struct err *err);
void secret_free(char *text, size_t len); /* wipes it first */

/* Warns if the piped @text, which had @oddity, looks as Windows PowerShell leaves non-ASCII text.
 */
void secret_warn_of_lost_letters(const char *text, const char *oddity);

/* Warns of a blank at either end of the @len bytes, as copying and cmd's echo add one. @what is
 * their name, such as "password". */
void secret_warn_of_blanks(const char *what, const char *text, size_t len);

/* Asks for the value @name without showing it. Errors: ERR_IO. */
int secret_prompt(const char *name, char **text, size_t *len, struct err *err);

/* Lines "NODE KEY", as agentctl secret keys prints them: an array of {"node", "key"}. Errors:
 * ERR_INVALID with the line. */
int secret_read_keys(const char *path, json_t **keys, struct err *err);

/* The SealedSecret that @path holds, alone: {"name", "recipients", "encryptedData", "scope"}.
 * Errors: those of desired_parse; ERR_INVALID it holds something else. */
int secret_read_document(const char *path, json_t **secret, struct err *err);

/* The same of a parsed @secret. NULL: no memory. */
struct desired_secret;
json_t *secret_json(const struct desired_secret *secret);

/* The document of @secret, fit for Git. Freed by free; NULL: no memory. */
char *secret_document(const json_t *secret);

/* cmd_secret.c: the document of a secret @name for all nodes, whose value @key is read from
 * standard input. Freed by free. */
struct context;
int secret_seal_input(const struct context *context, const char *name, const char *key,
                      char **document, struct err *err);

/* The same for the strings in the object @values, for the nodes of --keys if that is given. One
 * value may be null: it is read from standard input, which must not be empty. */
int secret_seal_values(const struct context *context, const char *name, json_t *values,
                       char **document, struct err *err);

/* cmd_secret.c: adds the variables of the .env file @path ("-": standard input) to the object
 * @values, and prints its warnings. Errors: those of secret_file_read and env_file_parse. */
int secret_read_env_file(const char *path, json_t *values, struct err *err);

/* Replaces @path as a whole. */
int secret_file_write(const char *path, const char *text, struct err *err);

#endif
