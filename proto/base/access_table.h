/* Which login each command of agentctl needs. The ssh login of the user covey enforces this table
 * (tools/agentctl/login/access.h), and advice.h suggests commands by it. Pure. */
#ifndef COVEY_BASE_LOGIN_ACCESS_TABLE_H
#define COVEY_BASE_LOGIN_ACCESS_TABLE_H

#include <stdbool.h>
#include <stddef.h>

enum access_login {
    LOGIN_COVEY, /* ssh covey@PI */
    LOGIN_OWN,   /* the owner's user on a Pi */
    LOGIN_ROOT,  /* that user, with sudo */
};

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

/* A command has any number of rows with a selector, and then one without. A line is allowed if one
 * of them allows all of it. */
struct access_row {
    const char *name;
    const char *verb;     /* its first argument; "": it has no arguments; NULL: any */
    const char *selector; /* the row is only for lines with this option; NULL: for all */
    const char *command;  /* of agentctl, if that has another name */
    const char *implied;  /* an option that is always added, or NULL */
    const char *options;  /* those of its own that it may have, with spaces between; or NULL */
    enum access_right right;
    enum access_scope scope;
    bool is_like_git;  /* it can do only what a clone and a push can, so signatures need no grant */
    bool is_like_root; /* it has no .right, and needs a key that can push any program */
    bool follows;      /* it may wait for ever without writing, and must end with the connection */
    const char *usage,
        *summary; /* for the list of commands; a row without a summary is not in it */
};

const struct access_row *access_row_at(size_t index);        /* NULL after the last */
const struct access_row *access_first_row(const char *name); /* by either of its names */

/* The next row of the command @name after @previous, or with NULL its first. @first is the first
 * argument, or NULL. NULL: there are no more. */
const struct access_row *access_next_row(const struct access_row *previous, const char *name,
                                         const char *first);

/* Whether the user covey may use that option of @row's command; of every command if @row is NULL.
 */
bool access_has_option(const struct access_row *row, const char *option);

/* The least login that may run agentctl with @arguments, such as "restore shop". */
enum access_login access_find_login(const char *arguments);

const char *access_login_name(enum access_login login); /* "covey", "own" or "root" */

#endif
