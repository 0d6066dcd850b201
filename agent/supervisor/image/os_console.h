/* The terminal that crun gives a new container, when standard input is one. */
#ifndef COVEY_IMAGE_OS_CONSOLE_H
#define COVEY_IMAGE_OS_CONSOLE_H

#include <jansson.h>

/* Asks for it in the member "process" of a bundle. */
void console_add(json_t *process);

/* Gives it the present size of standard input, which Debian 12's crun does not do. @pid_file names
 * the container's first process. */
void console_resize(const char *pid_file);

#endif
