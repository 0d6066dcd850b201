/* A result is the read-only folder that a workload's spec.build or spec.image, or one entry of its
 * spec.downloads, produces on each node (docs/design/builds.md). A pulled image is a download.
 * Pure. */
#ifndef COVEY_DESIRED_RESULTS_H
#define COVEY_DESIRED_RESULTS_H

#include "agent/desired/desired.h"

#define RESULT_DOWNLOADS_MAX 8          /* of one workload */
#define RESULT_SECRETS_MAX 16           /* of one build */
#define RESULT_BASES_MAX 64             /* of one Dockerfile */
#define RESULT_ID_MAX 96                /* bytes of an id, terminating zero included */
#define RESULT_TIMEOUT_S 3600           /* of a build whose manifest names none */
#define RESULT_FORMAT_PROGRAM "program" /* a file that is decompressed if its URL ends so */
#define RESULT_FORMAT_IMAGE "image"     /* a container image; its URL is its name */

struct result_file {          /* what one architecture downloads */
    const char *architecture; /* Debian's name; NULL: every one */
    const char *url, *sha256;
};

struct desired_result {
    uint64_t inputs; /* hash of what decides its content, except for the kind of node */
    uint64_t key;    /* hash of that and of what only decides whether it can be made */

    const char *name;   /* of a download; NULL: it is a build */
    const char *format; /* "file", "tar", "zip", or a RESULT_FORMAT_ above */
    const struct result_file *files;
    size_t file_count;

    const char *app, *owner;    /* of a build: the workload that has the spec.build, and its app */
    const char *cache_revision; /* or NULL */
    const char *const *secrets; /* the "${secret:NAME/KEY}" in its environment */
    size_t secret_count;
    const char *source; /* the folder in the repository */
    const char *tree;   /* Git's id of that folder */
    const char *const *command;
    const char *dockerfile, *target; /* the first takes the place of a command; each may be NULL */
    const char *const *bases;        /* its images with their digests; NULL-terminated, or NULL */
    struct desired_map env;
    const char *const *packages;         /* NULL-terminated, at least one; or NULL */
    const char *const *runtime_packages; /* likewise: spec.packages of the workload that has it */
    const struct desired_result *downloads; /* those that its command and environment name */
    size_t download_count;
    unsigned bits; /* the word size of an image; 0: that of the node's system */
    uint32_t timeout_s;
    uint64_t memory;                      /* bytes; 0: the default */
    const struct kind_writable *writable; /* NULL: it is read-only for every workload */
};

/* The kind of node that a result is valid for. */
struct platform {
    char architecture[16]; /* "armhf" */
    char release[32];      /* "bookworm" */
    bool has_64_bit_kernel;
};

/* What @architecture downloads for @result; NULL: the manifest has nothing for it. */
const struct result_file *result_find_file(const struct desired_result *result,
                                           const char *architecture);

bool result_is_image(const struct desired_result *result);

/* The architecture that @result has on @platform. */
const char *result_find_architecture(const struct desired_result *result,
                                     const struct platform *platform);

/* The name of the folder of @result on @platform. */
void result_format_id(const struct desired_result *result, const struct platform *platform,
                      char id[RESULT_ID_MAX]);

/* The download @name of @workload, or its build for NULL. NULL: it has none. */
const struct desired_result *result_find(const struct desired_workload *workload, const char *name);

/* The build or image in whose folder @workload may write, or NULL. It must use the data folder of
 * the workload that has the build. */
const struct desired_result *result_find_writable(const struct desired_workload *workload);

/* The copy of its container.source, if it needs that; else NULL. */
const struct desired_result *result_find_pushed(const struct desired_workload *workload);

/* The first download of @workload that has no file for the node @node, which has @architecture.
 * NULL: there is none, or @desired does not let the workload run there. */
const struct desired_result *result_find_lacking(const struct desired *desired,
                                                 const struct desired_workload *workload,
                                                 const char *node, const char *architecture);

/* Identifies the version of @workload for its release step, which runs once for each. 0: no step
 * is due, because it has none or no replicas. */
uint64_t result_release_version(const struct desired_workload *workload);

/* Whether @next has a result or a release step that @before lacks. @before may be NULL. */
bool results_any_new(const struct desired *before, const struct desired *next);

#endif
