/* The file <state_dir>/certificates: this node's entries, encrypted for its identity as a
 * SealedSecret is. */
#ifndef COVEY_CERTIFICATES_OS_SAVED_H
#define COVEY_CERTIFICATES_OS_SAVED_H

#include "agent/network/certificates/entries.h"
#include "proto/wire/keys.h"

/* Merges the file into @entries. A missing file is no error. Errors: ERR_INVALID (it is damaged, or
 * of another identity), ERR_IO, ERR_LIMIT, ERR_NOMEM. */
int os_certificates_load(const char *state_dir, const struct keys_identity *identity,
                         struct entries *entries, struct err *err);

/* Replaces the file with @plain, the text of entries_format. Errors: as os_file_replace, ERR_NOMEM.
 */
int os_certificates_save(const char *state_dir, const uint8_t public_key[KEYS_PUBLIC],
                         const struct text *plain, struct err *err);

#endif
