/* A new cluster key changes many key files, and a mix of old and new ones opens nothing. So the new
 * ones are written to the folder next-keys of the state directory, with cluster.pub last, and the
 * next start moves them into place. A power cut at any moment leaves the old keys or the new. */
#ifndef COVEY_PERSIST_OS_NEXT_KEYS_H
#define COVEY_PERSIST_OS_NEXT_KEYS_H

#include "agent/cluster/persist/os_kept.h"
#include "agent/cluster/persist/os_keystore.h"

struct next_keys {
    struct keystore *keys;
    struct kept *kept;
};

/* Opens the folder, emptied, for writing. Call next_keys_close after a failure too. Errors: ERR_IO,
 * ERR_NOSPACE, ERR_NOMEM, ERR_LIMIT. */
int next_keys_open(const char *state_dir, struct next_keys *next, struct err *err);
void next_keys_close(struct next_keys *next);

/* Moves a complete set of files into place, or removes an incomplete one. After an error no key may
 * be used until another call has succeeded. Errors: as above. */
int next_keys_install(const char *state_dir, struct err *err);

#endif
