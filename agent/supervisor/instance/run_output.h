/* Reads the end of an instance's log, whose lines are "TIME STREAM F TEXT". Pure. */
#ifndef COVEY_INSTANCE_RUN_OUTPUT_H
#define COVEY_INSTANCE_RUN_OUTPUT_H

#include <stdbool.h>
#include <stddef.h>

/* Returns the part of @tail that the last run has written. The shim ends each run with a line of
 * its own. */
const char *run_output_own(const char *tail);

/* Copies to @text the line that best says why the last run failed: among its last few lines, the
 * last that reports an error, or else the very last. False: the run has written no text. */
bool run_output_error(const char *tail, char *text, size_t size);

#endif
