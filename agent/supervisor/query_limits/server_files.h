/* The files in its $HOME by which a database server informs agentd (docs/reference/shortages.md).
 * Each line is an app's name, a space and a word. */
#ifndef COVEY_QUERY_LIMITS_SERVER_FILES_H
#define COVEY_QUERY_LIMITS_SERVER_FILES_H

#define SERVER_DATABASES ".covey-databases" /* the word is the database's folder, or: */
#define SERVER_UNLOADED "(unloaded)"        /* a restore could not load it */
#define SERVER_READ_ONLY "(read-only)"      /* it takes no writes, although the server does */
#define SERVER_FILE_MAX (256 << 10)         /* bytes */

#define SERVER_REFUSALS ".covey-refusals" /* the word is what a query was refused */
#define SERVER_MEMORY "memory"
#define SERVER_DISK "disk"
#define SERVER_REFUSALS_MAX                                                                        \
    4096 /* bytes, beyond which nothing is added until agentd removes it                           \
          */

#endif
