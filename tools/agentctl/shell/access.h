/* What an ssh key of the user covey may do besides Git: the table of commands, and the decision.
 * Pure. */
#ifndef COVEY_AGENTCTL_SHELL_ACCESS_H
#define COVEY_AGENTCTL_SHELL_ACCESS_H

#include "proto/base/text.h"
#include "tools/agentctl/lib/agentctl.h"

enum access_right {
    RIGHT_VIEW = 1 << 0,
    RIGHT_LOGS = 1 << 1,
    RIGHT_RESTART = 1 << 2,
    RIGHT_CONFIG = 1 << 3,
    RIGHT_RUN = 1 << 4,
    RIGHT_DATA = 1 << 5,
    RIGHT_ADMIN = 1 << 6,
};

/* What the first argument after a command's verb names. */
enum access_scope {
    SCOPE_CLUSTER, /* anything: no key that is limited to an app may run the command */
    SCOPE_APP,
    SCOPE_WORKLOAD, /* or one of its instances */
};

struct access_row {
    const char *name;
    const char *verb;    /* its first argument; "": it has no arguments; NULL: any */
    const char *command; /* of agentctl, if that has another name */
    const char *implied; /* an option that is always added, or NULL */
    const char *options; /* those of its own that it may have, with spaces between; or NULL */
    enum access_right right;
    enum access_scope scope;
    bool is_like_git; /* it can do only what a clone and a push can, so signatures need no grant */
    bool follows;     /* it may wait for ever without writing, and must end with the connection */
    const char *usage,
        *summary; /* for the list of commands; a row without a summary is not in it */
};

struct access_key {
    char app[NODE_NAME_MAX + 1]; /* the one app that it is limited to; "": none */
    unsigned granted;            /* a set of enum access_right */
};

/* Parses "logs,run" or "all". Errors: ERR_INVALID. */
int access_parse_rights(const char *list, unsigned *rights, struct err *err);
void access_put_rights(struct text *out, unsigned rights);

/* The forced command of @key in authorized_keys. It is empty for a key without limit or grant. */
void access_put_forced(struct text *out, const struct access_key *key);

/* Reads what access_put_forced wrote. Errors: ERR_NOTFOUND (@line is no forced command, and @key is
 * all zero), ERR_INVALID. */
int access_parse_forced(const char *line, struct access_key *key, struct err *err);

const struct access_row *access_row_at(size_t index);        /* NULL after the last */
const struct access_row *access_first_row(const char *name); /* by either of its names */

/* Whether @key may run the command of @row with some arguments. */
bool access_allows(const struct access_key *key, bool needs_signatures,
                   const struct access_row *row);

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
