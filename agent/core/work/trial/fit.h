/* Whether the workloads of a commit fit the nodes. That is checked before the commit is applied, so
 * that the old version is not stopped, and again during its trial, in which the nodes may change.
 */
#ifndef COVEY_CORE_WORK_FIT_H
#define COVEY_CORE_WORK_FIT_H

#include "agent/core/work/work.h"

void fit_update(const struct work *work); /* the first gate; call it before commits_choose */
void fit_view(const struct work *work, struct commit_view *view);

#endif
