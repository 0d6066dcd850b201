/* The command of an ssh login. Pure. */
#ifndef COVEY_AGENTCTL_APPS_WORDS_H
#define COVEY_AGENTCTL_APPS_WORDS_H

/* Splits @line in place as a shell would, with quotes and backslashes but without any
 * expansion. Returns the number of words, or -1 for an open quote or more than @max. */
int apps_split_words(char *line, char **words, int max);

#endif
