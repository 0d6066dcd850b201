/* A filler is a workload that was stopped because it was filling this node's disk. It stays
 * stopped, with all that share its data folder, for as long as the node has the trouble
 * "filler/NAME". */
#ifndef COVEY_BASE_FILLER_H
#define COVEY_BASE_FILLER_H

#include <stdio.h>

#include "proto/base/id.h"

#define FILLER_TROUBLE "filler/"
#define FILLER_REASON "is stopped because it was filling the disk" /* of its instances */
#define FILLER_SUBJECT_MAX (sizeof FILLER_TROUBLE + NODE_NAME_MAX)

static inline void filler_format_subject(const char *workload, char subject[FILLER_SUBJECT_MAX])
{
    snprintf(subject, FILLER_SUBJECT_MAX, FILLER_TROUBLE "%.*s", NODE_NAME_MAX, workload);
}

#endif
