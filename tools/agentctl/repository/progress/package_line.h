/* The one line on which a push shows how far each node has come with its Debian packages. It ends
 * with a carriage return, so that the next version replaces it, as Git's own progress does. */
#ifndef COVEY_AGENTCTL_DEPLOY_PACKAGE_LINE_H
#define COVEY_AGENTCTL_DEPLOY_PACKAGE_LINE_H

#include <jansson.h>
#include <stdbool.h>

#include "proto/base/text.h"

#define PACKAGE_LINE_WIDTH 54 /* with the prefixes and Git's padding it fits 80 columns */

struct package_line { /* begins as {0} */
    json_t *steps;    /* by node, since the last package_line_draw */
    char shown[PACKAGE_LINE_WIDTH + 1];
    bool has_begun;
};

/* Takes an instance, or an item of the status' "installs". False: it waits for no packages. */
bool package_line_take(struct package_line *line, const json_t *item);

/* Appends what brings the terminal up to date. Call it after each look at the status. */
void package_line_draw(struct package_line *line, struct text *out);

/* Appends what makes room for another line. */
void package_line_erase(struct package_line *line, struct text *out);

#endif
