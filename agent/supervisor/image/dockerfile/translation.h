/* Writes steps of a plan as a Dockerfile that the buildah of Debian 12 and of Debian 13 read alike.
 * It has no variables, no here-documents and no shell form. Pure. */
#ifndef COVEY_IMAGE_DOCKERFILE_TRANSLATION_H
#define COVEY_IMAGE_DOCKERFILE_TRANSLATION_H

#include "agent/supervisor/image/dockerfile/plan.h"

/* No instruction can have a newline, so buildah must get one as the value of this argument. */
#define TRANSLATION_NEWLINE "COVEY_NEWLINE"

struct translation {
    struct text instructions; /* without the FROM */
    struct text origins;      /* a line for each of them: its step's line and text, or nothing */
    bool uses_newline;
    const char *user, *folder; /* those that buildah has after them; borrowed */
    struct text mounts;        /* the options of the next RUN */
};

struct translated_copy {
    const char *from; /* an image or a further context; NULL: buildah's own context */
    const json_t *sources;
    const char *destination, *owner, *mode;
    bool is_add;
};

void translation_put_user(struct translation *t, const struct dockerfile_step *step);

/* With a NULL @step, the build's log does not name it. */
void translation_put_copy(struct translation *t, const struct dockerfile_step *step,
                          const struct translated_copy *copy);

/* Gives the next RUN the @mount. @image has the source of a bind mount. */
void translation_add_mount(struct translation *t, const struct dockerfile_mount *mount,
                           const char *image);

void translation_put_run(struct translation *t, const struct dockerfile_step *step);

/* Appends the pattern that matches only @path. */
void translation_quote_path(const char *path, struct text *out);

/* Drops the instructions, which have been built. */
void translation_clear(struct translation *t);

#endif
