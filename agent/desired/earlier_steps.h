/* The release steps that make a pushed app's step needless. Pure.
 *
 * The nodes remember a step by its version, which changes with every field of the process. So when
 * Covey commits code that the app has had before, or only rewrites its manifest, it lists the
 * earlier versions in a file of that commit. The file claims nothing about their outcome: the nodes
 * know that. The step is needless if
 *
 * 1. it has succeeded for the same code and settings, under another manifest;
 * 2. it has succeeded for the same code, and that of newer code has on the same database; or
 * 3. it has succeeded on the same database for a descendant in the app's own history, or for newer
 *    code if the same code was deployed without a step.
 *
 * A line is "KIND INPUTS VERSION", with both numbers in hexadecimal. It counts while the workload
 * has these inputs, so a later commit need not remove it. Other lines are ignored. The hashes are
 * part of this stored format. */
#ifndef COVEY_DESIRED_LIFECYCLE_EARLIER_STEPS_H
#define COVEY_DESIRED_LIFECYCLE_EARLIER_STEPS_H

#include "agent/desired/desired.h"
#include "proto/base/text.h"

#define EARLIER_STEPS_MAX 8 /* of each kind, for one workload */

enum earlier_kind {
    EARLIER_SAME_SETTINGS, /* and the same code */
    EARLIER_SAME_CODE,
    EARLIER_NEWER_CODE,
    EARLIER_DESCENDANT,
    EARLIER_KINDS
};

struct earlier_steps {
    uint64_t versions[EARLIER_KINDS][EARLIER_STEPS_MAX];
    size_t counts[EARLIER_KINDS];
};

void earlier_steps_path(const char *app, char path[DESIRED_PATH_MAX]);

/* Whether @desired has a release step for code of @app. */
bool earlier_steps_concern(const struct desired *desired, const char *app);

void earlier_steps_put_header(struct text *file);

/* Appends the lines for the steps of @app in @next, to which the commit @earlier is of @kind. */
void earlier_steps_put(struct text *file, const char *app, const struct desired *next,
                       const struct desired *earlier, enum earlier_kind kind);

/* Reads the lines that count for @w, which has a step. Of @desired it needs only the secrets. */
void earlier_steps_read(const struct desired_file *file, const struct desired *desired,
                        const struct desired_workload *w, struct earlier_steps *steps);

#endif
