/* Ships the logs of k3s pods, one source per container. agent/supervisor/logs/os_pods.h describes
 * the files. */
#ifndef COVEY_LOGS_SHIP_OS_PODS_H
#define COVEY_LOGS_SHIP_OS_PODS_H

#include "agent/supervisor/logs/os_pods.h"
#include "agent/supervisor/logs/ship/os_sources.h"

/* Derives the labels from @folder. False: it is not a pod's folder name. */
bool pods_labels(const char *folder, struct batch_source *labels);

/* Adds the lines written since source->at, up to BATCH_BYTES, and advances source->next. False:
 * lines were removed before they were read. */
bool pods_read(const char *pods, struct source *source, struct batch *batch);

#endif
