/* Finds words in the command, the environment and the files of a workload. Pure. */
#ifndef COVEY_DESIRED_MENTIONS_H
#define COVEY_DESIRED_MENTIONS_H

#include "agent/desired/desired.h"

/* Each of those texts by its index; NULL after the last. */
const char *mentions_text_at(const struct desired_workload *w, size_t index);

bool mentions_is_name_byte(char c); /* of a host name */

/* Whether @text has @word in any case, and not only as a part of a longer name or number. */
bool mentions_in_text(const char *text, const char *word);
bool mentions(const struct desired_workload *w, const char *word); /* in any of its texts */

#endif
