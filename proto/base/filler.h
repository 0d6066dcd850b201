/* A filler is what was filling a node's disk. Its workloads stay stopped for as long as that node
 * has the trouble "filler/NAME". There are two kinds of NAME:
 *
 *   WORKLOAD       its data folders. All that share them are stopped, on that node.
 *   database/APP   the app's part of a server's data folder. The app is stopped on every node. */
#ifndef COVEY_BASE_FILLER_H
#define COVEY_BASE_FILLER_H

#include <stdio.h>
#include <string.h>

#include "proto/base/id.h"
#include "proto/base/text.h"

#define FILLER_TROUBLE "filler/"
#define FILLER_KEY "trouble/" FILLER_TROUBLE /* begins the key of that trouble's record */
#define FILLER_DATABASE "database/"
#define FILLER_REASON "is stopped because it was filling the disk" /* of its instances */
#define FILLER_NAME_MAX (sizeof FILLER_DATABASE + NODE_NAME_MAX)   /* with the zero */
#define FILLER_SUBJECT_MAX (sizeof FILLER_TROUBLE + FILLER_NAME_MAX)

static inline void filler_format_subject(const char *name, char subject[FILLER_SUBJECT_MAX])
{
    snprintf(subject, FILLER_SUBJECT_MAX, FILLER_TROUBLE "%.*s", (int)FILLER_NAME_MAX, name);
}

static inline void filler_format_database(const char *app, char name[FILLER_NAME_MAX])
{
    snprintf(name, FILLER_NAME_MAX, FILLER_DATABASE "%.*s", NODE_NAME_MAX, app);
}

/* The app whose database @name is; NULL: it names data folders. */
static inline const char *filler_find_app(const char *name)
{
    return text_starts_with(name, FILLER_DATABASE) ? name + strlen(FILLER_DATABASE) : NULL;
}

/* Whether a stop of @name includes @workload of @app. @data_from: its dataFrom, or NULL. */
static inline bool filler_includes(const char *name, const char *app, const char *workload,
                                   const char *data_from)
{
    if (filler_find_app(name) != NULL)
        return text_equals(filler_find_app(name), app);
    return text_equals(name, data_from != NULL ? data_from : workload);
}

#endif
