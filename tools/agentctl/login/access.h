/* What an ssh key of the user covey may do besides Git, by the table of commands in
 * proto/base. Pure. */
#ifndef COVEY_AGENTCTL_SHELL_ACCESS_H
#define COVEY_AGENTCTL_SHELL_ACCESS_H

#include "proto/base/access_key.h"
#include "proto/base/text.h"
#include "tools/agentctl/lib/agentctl.h"

/* Parses "logs,run" or "all". Errors: ERR_INVALID. */
int access_parse_rights(const char *list, unsigned *rights, struct err *err);
void access_put_rights(struct text *out, unsigned rights);

/* The forced command of @key in authorized_keys. It is empty for a key without limit or grant. */
void access_put_forced(struct text *out, const struct access_key *key);

/* Reads what access_put_forced wrote. Errors: ERR_NOTFOUND (@line is no forced command, and @key is
 * all zero), ERR_INVALID. */
int access_parse_forced(const char *line, struct access_key *key, struct err *err);

struct access_request {
    const struct access_key *key;
    bool needs_signatures;           /* the cluster does */
    const char *name;                /* of the command, as the client wrote it */
    const struct command_line *line; /* as agentctl will parse it */
};

/* Unless *@workload is set to NULL, the request is allowed only if that workload belongs to the
 * key's app, which the caller must check. Errors: ERR_DENIED. */
int access_check(const struct access_request *request, const char **workload, struct err *err);

#endif
