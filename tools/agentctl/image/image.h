/* What the verbs of agentctl image share. */
#ifndef COVEY_AGENTCTL_IMAGE_IMAGE_H
#define COVEY_AGENTCTL_IMAGE_IMAGE_H

#include "tools/agentctl/image/image_release.h"
#include "tools/agentctl/lib/agentctl.h"

/* ---- describe.c ---- */

struct image_query {
    const struct image_name *name;
    const char *login;                       /* USER:PASSWORD, or NULL */
    const struct desired *desired;           /* may be NULL */
    const struct desired_workload *workload; /* whose login and nodeSelector count; may be NULL */
    const char *node;                        /* the only Pi that it is for, or NULL */
};

/* Has the agent ask the registry. *@description has "image" (the pinned name), "config" and
 * "bytes"; the caller releases it, also after an error. Errors: ERR_INVALID (it has no variant for
 * one of the Pis), and those of client_request. */
int image_describe(const struct context *context, const struct image_query *query,
                   json_t **description, struct err *err);

/* Sets *@login to USER:PASSWORD for --login, which secret_free frees, or leaves it NULL. */
int image_read_login(const struct context *context, char **login, struct err *err);

/* ---- each of these returns the exit status ---- */

enum image_verb { IMAGE_ADD, IMAGE_UPDATE, IMAGE_SET };

/* change.c. @image may be NULL. @arguments, for the image's entrypoint, is NULL or ends with it. */
int image_change(const struct context *context, enum image_verb verb, const char *app,
                 const char *image, char *const *arguments);

/* show.c */
int image_list(const struct context *context);
int image_show(const struct context *context, const char *app_or_image);

/* ---- report.c: what a change says on standard error ---- */

struct image_report {
    const struct context *context;
    enum image_verb verb;
    const char *app;
    const struct image_release *release;
    const json_t *description; /* NULL for IMAGE_SET */
    int64_t began_ms;
};

void image_report_choice(const struct image_report *report); /* before the commit */
void image_report_success(const struct image_report *report);
void image_report_failure(const struct image_report *report);

/* ---- options.c ---- */

/* Applies --port. Errors: ERR_USAGE, ERR_LIMIT. */
int image_apply_web_port(const struct context *context, struct image_release *release,
                         struct err *err);

struct image_settings {
    const char *app;
    const char *generated;                   /* its manifest */
    const struct desired_workload *workload; /* as it is so far; NULL: it is new */
    char *const *arguments;                  /* as for image_change */
};

/* Writes the other options to @file, the text of the app's settings. Errors: ERR_USAGE, and those
 * of settings_file_set. */
int image_apply_setting_options(const struct context *context, const struct image_settings *target,
                                struct text *file, struct err *err);

#endif
