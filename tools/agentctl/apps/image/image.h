/* What the verbs of agentctl image share. */
#ifndef COVEY_AGENTCTL_IMAGE_IMAGE_H
#define COVEY_AGENTCTL_IMAGE_IMAGE_H

#include "tools/agentctl/apps/image/image_release.h"
#include "tools/agentctl/apps/push/registry.h"
#include "tools/agentctl/lib/agentctl.h"

/* ---- login.c ---- */

/* Sets *@login to USER:PASSWORD for --login, which secret_free frees, or leaves it NULL. */
int image_read_login(const struct context *context, char **login, struct err *err);

/* image login and logout. Each returns the exit status. */
int image_log_in(const struct context *context, const char *registry);
int image_log_out(const struct context *context, const char *registry);

/* ---- each of these returns the exit status ---- */

enum image_verb { IMAGE_ADD, IMAGE_UPDATE, IMAGE_SET };

/* change.c. @image may be NULL. @arguments, for the image's entrypoint, is NULL or ends with it. */
int image_change(const struct context *context, enum image_verb verb, const char *app,
                 const char *image, char *const *arguments);

/* renew.c: image update for an app with a Compose file, on top of @before. With a @service, only
 * its tag is followed. */
int image_renew(const struct context *context, json_t *before, const struct desired *desired,
                const char *app, const struct desired_workload *service);

int image_reset(const struct context *context, const char *name);        /* reset.c */
int image_schedule(const struct context *context, const char *schedule); /* schedule.c; or NULL */
int image_check(const struct context *context);                          /* check.c */
int image_update_all(const struct context *context);                     /* update_all.c */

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

/* Whether there is an option that changes more than the image. */
bool image_has_setting_option(const struct context *context);

/* Applies --port. Errors: ERR_USAGE, ERR_LIMIT. */
int image_apply_web_port(const struct context *context, struct image_release *release,
                         struct err *err);

/* Adds the values of --env to @variables, by name. Errors: ERR_USAGE, ERR_NOMEM. */
int image_read_variables(const struct context *context, json_t *variables, struct err *err);

struct image_settings {
    const char *app;
    const char *generated;                   /* its manifest */
    const struct desired_workload *workload; /* as it is so far; NULL: it is new */
    char *const *arguments;                  /* as for image_change */
    json_t *variables;                       /* those of --env, as they are stored */
};

/* Writes the other options to @file, the text of the app's settings. Errors: ERR_USAGE, and those
 * of settings_file_set. */
int image_apply_setting_options(const struct context *context, const struct image_settings *target,
                                struct text *file, struct err *err);

#endif
