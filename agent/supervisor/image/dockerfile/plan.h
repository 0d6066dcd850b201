/* Reads a Dockerfile as Docker's builder does, and makes a plan of it: the image's configuration,
 * and the steps that change its files, with all variables filled in. Pure. */
#ifndef COVEY_IMAGE_DOCKERFILE_PLAN_H
#define COVEY_IMAGE_DOCKERFILE_PLAN_H

#include <jansson.h>

#include "agent/desired/yaml/arena.h"
#include "proto/base/err.h"
#include "proto/base/text.h"

#define DOCKERFILE_MAX ((size_t)1 << 20) /* bytes */
#define DOCKERFILE_INSTRUCTIONS_MAX 2000
#define DOCKERFILE_VARIABLES_MAX 1000 /* of a stage */
#define DOCKERFILE_SCRATCH "scratch"
#define DOCKERFILE_SCRIPTS "/.covey-run" /* where a RUN finds its here-document with a "#!" */

struct dockerfile_input {
    const char *text;         /* UTF-8, with LF */
    const char *target;       /* a stage; NULL: the last one */
    const json_t *arguments;  /* the values of its ARGs by name, or NULL */
    const char *architecture; /* Debian's name; NULL: that of a 64-bit Pi */
    const char *const *bases; /* digests for its images' tags, as image_name_pin takes them */

    void *context;
    /* Sets *@image to {"id", "config"}, which the caller releases. @platform is as "linux/arm64".
     * NULL: the plan only serves to judge a push. It then lacks what the base images have, and the
     * faults that depend on a variable. */
    int (*find_image)(void *context, const char *name, const char *platform, json_t **image,
                      struct err *err);
};

/* In the structures below, a missing text is "". */

struct dockerfile_document { /* a here-document */
    struct dockerfile_document *next;
    const char *name, *content;
    bool expands, strips_tabs;
};

struct dockerfile_mount {
    struct dockerfile_mount *next;
    enum { DOCKERFILE_BIND, DOCKERFILE_CACHE, DOCKERFILE_TMPFS } type;
    const struct dockerfile_stage *from; /* NULL: the context */
    const char *source, *target;         /* absolute */
    const char *id;                      /* of a cache, as are the next three */
    unsigned long mode, uid, gid;
    bool is_writable;
};

struct dockerfile_run {
    json_t *command;
    json_t *variables; /* those that have changed since the last RUN */
    struct dockerfile_mount *mounts;
    const struct dockerfile_document *script; /* belongs in DOCKERFILE_SCRIPTS; may be NULL */
};

struct dockerfile_copy {
    const struct dockerfile_stage *from; /* NULL: the context */
    json_t *sources;                     /* patterns and URLs */
    struct dockerfile_document *documents;
    const char *destination; /* absolute; a folder if it ends with a slash */
    const char *owner, *mode, *checksum;
    json_t *excluded;
    bool keeps_parents, unpacks_files, unpacks_downloads;
};

struct dockerfile_step {
    struct dockerfile_step *next;
    enum { DOCKERFILE_RUN, DOCKERFILE_COPY, DOCKERFILE_WORKDIR } kind;
    int line;
    const char *text; /* as the file has it */
    const char *user, *folder;
    struct dockerfile_run run;
    struct dockerfile_copy copy;
};

/* A stage, or an image from which a step takes files. */
struct dockerfile_stage {
    struct dockerfile_stage *next;
    size_t number;                         /* in the plan's list */
    const struct dockerfile_stage *parent; /* NULL: it begins with .image */
    const char *image;         /* the id from find_image, or else its name; or DOCKERFILE_SCRATCH */
    const char *user, *folder; /* those of that image */
    struct dockerfile_step *steps;
    json_t *config;    /* as the "config" of an image has it */
    json_t *variables; /* of ARG and ENV, by name */
    json_t *changed;   /* those that no RUN has got yet */
};

struct dockerfile_fault {
    struct dockerfile_fault *next;
    int line;         /* 0: it concerns the whole file */
    const char *text; /* the reason, and what to write instead */
    /* A RUN asks to have no network, and would have one. The step can be built. */
    bool is_open_network;
};

struct dockerfile_plan {
    struct dockerfile_stage *stages;       /* the needed ones, each after those that it uses */
    const struct dockerfile_stage *result; /* NULL: the file has no such stage */
    size_t stage_count;
    struct dockerfile_fault *faults;
    json_t *declared; /* the set of the names of all ARGs */

    struct arena arena;
    json_t *kept;
};

/* A faulty instruction is left out and listed. Call dockerfile_plan_free, after an error too.
 * Errors: ERR_NOMEM, and those of find_image. */
int dockerfile_plan(const struct dockerfile_input *input, struct dockerfile_plan *plan,
                    struct err *err);

void dockerfile_plan_free(struct dockerfile_plan *plan);

bool dockerfile_is_url(const char *source);

/* Whether the @mode of a copy is a number, and not in chmod's letters. */
bool dockerfile_is_octal(const char *mode);

#endif
