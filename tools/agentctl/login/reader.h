/* Messages suggest commands as they are typed on a Pi. This writes them for somebody who has come
 * through the ssh login, and so has no agentctl, and only the rights of one key. Pure. */
#ifndef COVEY_AGENTCTL_LOGIN_READER_H
#define COVEY_AGENTCTL_LOGIN_READER_H

#include "tools/agentctl/login/access.h"

/* Messages put this before a line of a build or of a program, which stays as it is. So does a
 * commit's subject, which they put in parentheses after its id. */
#define READER_QUOTE "  | "

struct reader {
    char node[NODE_NAME_MAX + 1];
    struct access_key key;
    bool needs_signatures; /* the cluster does */
    const char *quotes;    /* as from quotes_get, or NULL. They stay as they are too */
};

/* Appends @line, which has no newline, to @out. Each command that the login has begins with "ssh
 * covey@NODE.local". If @reader cannot run a command, a second line says who can. */
void reader_put_line(struct text *out, const struct reader *reader, const char *line);

#endif
