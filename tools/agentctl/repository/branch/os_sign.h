/* Signs a commit as git commit -S does with an ssh key. */
#ifndef COVEY_AGENTCTL_BRANCH_OS_SIGN_H
#define COVEY_AGENTCTL_BRANCH_OS_SIGN_H

#include <stddef.h>

#include "proto/base/err.h"

#define SIGNATURE_MAX 16384

/* @key is the file of the private key. Errors: ERR_DENIED, ERR_LIMIT, ERR_INVALID, ERR_IO. */
int sign_commit(const char *key, const char *text, char *signed_text, size_t size, struct err *err);

#endif
