/* A *scope* names the paths of a folder that have changed since a stamp. The folder's watcher
 * (watch/os_watcher.h) tells it to the sender of a round, and both sides then visit only those
 * paths. These functions block. */
#ifndef COVEY_DATA_COPY_INSTANT_OS_SCOPE_H
#define COVEY_DATA_COPY_INSTANT_OS_SCOPE_H

#include <limits.h>
#include <sys/un.h>

#include "agent/sys/os_folder.h"
#include "proto/base/mono.h"
#include "proto/base/text.h"

#define SCOPE_PATHS_MAX 20000 /* at a round's start; with more, it takes the whole folder */
#define SCOPE_PATH_MAX (PATH_MAX - 32) /* bytes, so that a message holds a path and its stamp */
#define SCOPE_WAIT_MS 30000            /* for the rest of an answer that has begun */
#define SCOPE_ANSWER_MS 1800000        /* for its beginning: the watcher may be scanning */
#define SCOPE_NOW UINT64_MAX           /* a stamp since which nothing has changed */

struct scope_rest { /* the sums of all other entries */
    uint64_t fingerprint, entries, files, disk_bytes;
};

struct scope {        /* starts as {0} */
    uint64_t stamp;   /* it has all that has changed before */
    uint64_t namings; /* it rises whenever a name comes or goes anywhere in the folder */
    struct scope_rest rest;
    /* "STAMP PATH" and a zero for each path, in the order of a walk. The stamp tells when its last
     * change was found. It is 0 for a directory that is only there for what is below it. */
    struct text paths;
};

void scope_add(struct scope *scope, const char *path, uint64_t changed_at);
size_t scope_count_paths(const struct scope *scope);

typedef int scope_visitor(void *context, const struct tree_entry *entry, uint64_t changed_at,
                          struct err *err);

/* As os_folder_walk, for those of the @paths of a scope that exist below @top. Errors: ERR_INVALID,
 * ERR_IO, and the visitor's. */
int os_scope_walk(int top, const struct text *paths, scope_visitor *visit, void *context,
                  struct err *err);

/* ---- the watcher's socket. A transfer has one connection, and each question is a stamp ---- */

struct scope_question {
    uint64_t known;
    uint64_t number; /* its answer repeats it, because the answer to an earlier one may be late */
};

/* Sets @address. That is valid until the caller closes the result, which is -1 after a failure. */
int os_scope_find_socket(const char *run_dir, const char *instance, struct sockaddr_un *address);

/* Tells the watcher of @instance that a round begins for a copy with the stamp @known, or with
 * SCOPE_NOW that another kind of transfer does. Returns the connection, which must stay open for
 * that transfer, or -1. Sets whether the watcher has the scope since @known. */
int os_scope_open(const char *run_dir, const char *instance, uint64_t known, bool *has_scope);

/* @known is that stamp, or not earlier than just before the first answer. @deadline may be
 * MONO_ZERO. The caller frees scope->paths, after an error too. Errors: ERR_TIMEOUT, and ERR_BUSY
 * if the watcher has lost track. */
int os_scope_ask(int watcher, uint64_t known, mono_t deadline, struct scope *scope,
                 struct err *err);

/* For the watcher. A @scope of NULL says that there is none. False: the transfer has ended. */
bool os_scope_answer(int sender, const struct scope_question *question, const struct scope *scope);

#endif
