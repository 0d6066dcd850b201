/* A program that crashes several times writes the same lines each time. */
#ifndef COVEY_AGENTCTL_LIB_REPEATS_H
#define COVEY_AGENTCTL_LIB_REPEATS_H

#include <jansson.h>

/* If the array of strings @lines ends with several copies of one block, removes all but the last.
 * Blocks of several lines may differ in their order and numbers, such as times and process ids. */
void repeats_remove(json_t *lines);

/* Of each stack trace of Node.js or Java in @lines, leaves only the first frame. Their message
 * stands above the frames, and so would not be among the last lines. */
void repeats_remove_frames(json_t *lines);

#endif
