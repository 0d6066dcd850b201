/* Reads the unpacked state directory of a node that is lost, for restore --sheet. */
#ifndef COVEY_PERSIST_OS_OLD_CARD_H
#define COVEY_PERSIST_OS_OLD_CARD_H

#include "agent/desired/desired.h"
#include "proto/keys/seal.h"

struct old_card_visitor {
    /* @app, which may be "cluster.yaml", did not run as the branch has it, but as @commit has it.
     * "": it did not run at all. @app is NULL for a store before 0.5, in which all ran @commit. */
    void (*revision)(void *context, const char *app, const char *commit);
    /* @instance had the data folder @folder on @node. The ids are hexadecimal. */
    void (*claim)(void *context, const char *instance, const char *node, const char *id_of_node,
                  const char *folder);
    void *context;
};

/* Errors: ERR_CORRUPT, and those of the store and of os_file_read. */
int old_card_visit(const char *dir, const struct old_card_visitor *visitor, struct err *err);

/* Finds the data key of @secret. Errors: ERR_DENIED (that node could not open it), and those of the
 * key store. */
int old_card_open_secret(const char *dir, const struct desired_secret *secret,
                         uint8_t key[SEAL_KEY], struct err *err);

#endif
