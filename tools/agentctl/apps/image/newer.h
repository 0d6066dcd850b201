/* Finds out whether the images of the apps have newer ones. */
#ifndef COVEY_AGENTCTL_IMAGE_NEWER_H
#define COVEY_AGENTCTL_IMAGE_NEWER_H

#include "agent/desired/desired.h"
#include "agent/desired/image/name.h"
#include "agent/desired/yaml/arena.h"
#include "tools/agentctl/lib/agentctl.h"

struct used_image { /* one with a tag that a workload runs, or that its Dockerfile begins with */
    struct used_image *next;
    const struct desired_workload *workload;
    struct image_name name; /* a base that is not pinned has no digest */
    bool is_base;
    bool is_fixed; /* its Dockerfile names the digest, so its tag is not followed */

    bool has_moved;
    char digest[IMAGE_DIGEST_MAX]; /* that its tag has now; "": it is not known */
    char newer_tag[IMAGE_TAG_MAX]; /* "": there is none */
    struct err err;                /* of its last question */
};

struct used_images { /* starts as {0} */
    struct used_image *first;
    struct desired *desired; /* as applied */
    json_t *files;           /* of that */
    struct arena arena;
};

/* Lists them, and asks no registry. Call used_images_free after an error too. */
int used_images_list(const struct context *context, struct used_images *images, struct err *err);
void used_images_free(struct used_images *images);

/* Asks what the tag of @image stands for, and with @lists_tags for a newer version too. An earlier
 * one of @images answers instead if it has the same tag, or has found that registry unreachable. */
void used_image_ask(const struct context *context, const struct used_images *images,
                    struct used_image *image, bool lists_tags);

/* Asks about all. A base without a pin has moved if the status says so, because only the daily
 * check knows what its tag stood for before. */
void used_images_ask_all(const struct context *context, const struct used_images *images,
                         bool lists_tags);

/* daily.c, for root: asks about those whose stored answers are a day old, or with @asks_all about
 * all. Errors: those of client_request and of os_file_replace. */
int used_images_ask_daily(const struct context *context, const struct used_images *images,
                          bool asks_all, struct err *err);

/* The command that takes the image to which the tag has moved. The caller releases it. */
json_t *used_image_advise_update(const struct used_images *images, const struct used_image *image);

/* The same for its newer version. NULL: the owner has to edit a file or a variable. */
json_t *used_image_advise_version(const struct used_images *images, const struct used_image *image);

/* ---- update_all.c ---- */

/* @problem is NULL if @app was updated, and otherwise says why it was not. */
typedef void image_update_report(void *context, const char *app, const char *problem);

/* Updates each app whose tags have moved, one after the other. It begins no update after the Unix
 * time @until. Errors: those of used_images_list. */
int image_update_apps(const struct context *context, int64_t until, image_update_report *report,
                      void *report_context, struct err *err);

#endif
