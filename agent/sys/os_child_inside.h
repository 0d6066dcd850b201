/* A child under way, shared by os_child*.c alone. */
#ifndef COVEY_SYS_OS_CHILD_INSIDE_H
#define COVEY_SYS_OS_CHILD_INSIDE_H

#include "agent/sys/os_child.h"

/* Descriptors are -1 once they are closed. */
struct child {
    const struct child_spec *spec;
    bool inherit; /* keeps our PATH, process group and descriptors; see child_call */
    pid_t pid;
    int pidfd;  /* readable when the child has ended */
    int in;     /* we write its stdin */
    int out;    /* we read its stdout */
    int errors; /* we read its stderr */
    size_t filtered; /* bytes of the output that spec->keep has accepted */
    size_t written;
    char *output;
    size_t size, capacity;
    size_t errors_size;
    struct child_result *result;
    const struct child_question *question; /* of a dialogue, whose stdin stays open; or NULL */
};

/* Starts the program of child->spec: pid and descriptors are set. Errors: as child_run. */
int child_start(struct child *child, struct err *err);
/* The same with @files, all above 2, as stdin, stdout and stderr. Sets only the pid. */
int child_spawn(struct child *child, const int files[3], struct err *err);
/* Moves @fd above 2 if necessary, with FD_CLOEXEC. Returns the descriptor, or -1. */
int child_raise_fd(int fd);
void child_reap(struct child *child, int *status);
void child_close_fd(int *fd);

#endif
