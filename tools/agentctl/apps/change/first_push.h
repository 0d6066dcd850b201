/* Settings and variables of an app that has not been pushed yet. */
#ifndef COVEY_AGENTCTL_APPS_CHANGE_FIRST_PUSH_H
#define COVEY_AGENTCTL_APPS_CHANGE_FIRST_PUSH_H

#include "tools/agentctl/apps/change/apps.h"

/* Checks that @app has workloads or settings in @before, which @desired is parsed from and which
 * may be NULL. With @may_begin, any name will do that a push could have. Errors: ERR_NOTFOUND,
 * ERR_INVALID. */
int first_push_check_app(const json_t *before, const struct desired *desired, const char *app,
                         bool may_begin, struct err *err);

/* An app can be stopped before its first push, but a misspelled name must not seem to stop another.
 * Errors: ERR_NOTFOUND. */
int first_push_check_stop(const json_t *before, const struct desired *desired, const char *app,
                          struct err *err);

/* After a change: says so if @app has no workloads, because its name may be a typing error. */
void first_push_print_note(const struct desired *desired, const char *app);

#endif
