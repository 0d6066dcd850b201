/* Checks SSH keys as people paste and save them, and names what is wrong with one. Pure. */
#ifndef COVEY_AGENTCTL_SSH_KEYS_H
#define COVEY_AGENTCTL_SSH_KEYS_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/base/err.h"
#include "proto/base/text.h"

enum ssh_keys_form {
    SSH_KEYS_PLAIN,  /* lines of "TYPE KEY [COMMENT]", as in a .pub file */
    SSH_KEYS_SIGNERS /* each begins with a name: ssh-keygen(1), ALLOWED SIGNERS */
};

/* Appends the lines of @text to @out, with LF and without blanks around them. @text has a zero
 * after its @size bytes, and is overwritten. Errors: ERR_INVALID (there is no key, or a line is
 * neither a whole public key, a comment nor empty), ERR_NOMEM. */
int ssh_keys_read(char *text, size_t size, enum ssh_keys_form form, struct text *out,
                  struct err *err);

/* Whether @line has a whole public key, after any options. */
bool ssh_keys_is_whole(const char *line);

/* Checks that @text has the first and the last line of a private key. Errors: ERR_INVALID. */
int ssh_keys_check_private(const char *text, struct err *err);

#endif
