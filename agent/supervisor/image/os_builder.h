/* What the steps of a Dockerfile's build share: the stages, and the files that Covey prepares. The
 * errors are those of build_steps_run. */
#ifndef COVEY_IMAGE_OS_BUILDER_H
#define COVEY_IMAGE_OS_BUILDER_H

#include <sys/types.h>

#include "agent/supervisor/image/os_buildah.h"

#define BUILDER_HELD "/held" /* where an image that only holds files has them */
#define BUILDER_WILDCARDS "*?["

struct built_stage {
    char id[STORE_ID_TEXT];   /* or DOCKERFILE_SCRATCH */
    struct translation steps; /* that are still to be applied to it */
};

struct builder {
    struct buildah *buildah;
    int context;
    struct built_stage *stages, *stage;
    const struct dockerfile_step *step;
    unsigned staged_count;
};

struct staged { /* a folder below buildah.staged */
    char name[sizeof "4294967295"];
    char path[PATH_MAX];
};

int builder_lack_memory(struct err *err);

int builder_stage_folder(struct builder *b, struct staged *staged, struct err *err);

int builder_stage_document(const struct staged *staged, const struct dockerfile_document *document,
                           mode_t mode, struct err *err);

/* As translation_put_copy, with the one @source. */
void builder_put_copy(struct translation *t, const struct dockerfile_step *step,
                      struct translated_copy copy, const char *source);

/* Steps are collected, because each start of buildah takes time. */
int builder_apply_steps(struct builder *b, struct err *err);

/* Makes an image that has only @source. buildah reuses it while that has the same content, so its
 * @id stands for the content. ADD has no --from, and finds a file among the staged ones. */
int builder_hold_files(struct builder *b, struct translated_copy copy, const char *source,
                       char id[STORE_ID_TEXT], struct err *err);

/* Appends the paths that @source means. A pattern may match nothing. */
int builder_find_source(int root, bool is_context, const char *source, json_t *paths,
                        struct err *err);

#endif
