/* Finds the ways to an app's pages that lead around its password or its sign-in. Pure.
 *
 * The Route with the app's name has the password of the whole app. A port counts as a page unless
 * its number belongs to another protocol, or that Route lists it in exemptPorts. */
#ifndef COVEY_DESIRED_BYPASS_H
#define COVEY_DESIRED_BYPASS_H

#include "agent/desired/desired.h"
#include "proto/base/text.h"

/* The Route with the name of @app, or NULL. @desired may be NULL. */
const struct desired_route *bypass_find_main(const struct desired *desired, const char *app);

/* Whether @route has the password or the sign-in of its whole app; and that Route of @app, or NULL.
 */
bool bypass_is_guard(const struct desired_route *route);
const struct desired_route *bypass_find_guard(const struct desired *desired, const char *app);

/* The same for the app of @w, if the network rules are to close all ports of its user. Any process
 * of pushed source can open a port that no manifest shows. */
const struct desired_route *bypass_find_user_guard(const struct desired *desired,
                                                   const struct desired_workload *w);

bool bypass_may_serve_pages(const struct desired_workload *w, const struct desired_port *port);

/* Whether a push of @app, or its image, can add a way without the owner writing it. */
bool bypass_is_checked(const struct desired *desired, const char *app);

/* Appends a line "file:line: what, and how to close it" for each way that would be left if all
 * Routes in the folder of @app had a password. With @as_written they count as they are. */
void bypass_list(const struct desired *desired, const char *app, bool as_written,
                 struct text *lines);

/* Appends those lines for each checked app with a password in @next, unless @before, which may be
 * NULL, had both the password and that way. */
void bypass_list_new(const struct desired *before, const struct desired *next, struct text *lines);

#endif
