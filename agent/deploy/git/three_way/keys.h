/* Checks the merge of a YAML file by its keys. Lines alone do not show that two sides have added
 * the same variable, or that a line has come to stand below another key. Pure. */
#ifndef COVEY_GIT_THREE_WAY_KEYS_H
#define COVEY_GIT_THREE_WAY_KEYS_H

#include <stdbool.h>

enum version { VERSION_BASE, VERSION_ONE, VERSION_OTHER, VERSION_MERGED, VERSIONS };

/* Whether each value of the merged text is that of the side which has changed it. False also if the
 * sides give one key different values, and if one of the @texts is no YAML. */
bool keys_are_merged(const char *const texts[VERSIONS]);

#endif
