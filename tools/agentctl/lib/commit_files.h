/* The files of a commit, from the agent's answer to GET /v1/files. */
#ifndef COVEY_AGENTCTL_LIB_COMMIT_FILES_H
#define COVEY_AGENTCTL_LIB_COMMIT_FILES_H

#include <jansson.h>
#include <stddef.h>

#include "agent/desired/desired.h"
#include "proto/base/err.h"

#define NO_COMMIT "0000000000000000000000000000000000000000"

struct commit_files {
    struct desired_file *list;
    size_t count;
    json_t *document; /* holds the paths and the texts */
    char *decoded;    /* holds the binary files */
};

/* Reads @document; NULL is a commit without files. Free @files with commit_files_free, also after
 * an error. Errors: ERR_INVALID, ERR_NOMEM. */
int commit_files_read(json_t *document, struct commit_files *files, struct err *err);
void commit_files_free(struct commit_files *files);

struct client_call;
struct context;

/* The running state, from which the pushed apps that @app does not need may be left out. Returns
 * NULL and @err after a failure. */
struct desired *commit_files_fetch_for_app(const struct context *context, const char *app,
                                           struct err *err);

/* The same in two steps, as with client_begin_get. */
void commit_files_begin_for_app(const struct context *context, const char *app,
                                struct client_call *call);
struct desired *commit_files_end_for_app(const struct context *context, struct client_call *call,
                                         struct err *err);

/* As fetch_desired, for a @call that has begun. */
struct desired *commit_files_end(struct client_call *call, json_t **document, struct err *err);

#endif
