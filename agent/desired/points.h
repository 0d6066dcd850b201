/* What the manifests say about an app's restore points (docs/design/restore-points.md). Pure. */
#ifndef COVEY_DESIRED_LIFECYCLE_POINTS_H
#define COVEY_DESIRED_LIFECYCLE_POINTS_H

#include "agent/desired/desired.h"

#define POINTS_SHARED_MARK                                                                         \
    '@' /* before an app's name: it tells a server's script to use that one */

/* The name of the database that @server makes at its first start, if @app has no link and uses that
 * one; else NULL. The server offers it by the variable SHARED_DATABASE. */
const char *points_find_shared(const struct desired *desired, const char *app,
                               const struct desired_workload *server);

/* Whether @server has dumps, and a database for @app: that one, or a link. A link is known by the
 * name of its password: SERVER-for-APP, or that of the app's own server, ENTRY-APP. */
bool points_include_server(const struct desired *desired, const char *app,
                           const struct desired_workload *server);

/* The folder id under which the points of @app are stored. It changes with a new link, so that the
 * app then lacks a first point again. */
uint64_t points_folder(const struct desired *desired, const char *app);

/* Whether the agents store points of @app by themselves. Without a database, the copies of its
 * files are its points. */
bool points_are_automatic(const struct desired *desired, const char *app);

/* Changes with each commit that restarts a workload of @app. */
uint64_t points_digest(const struct desired *desired, const char *app);

#endif
