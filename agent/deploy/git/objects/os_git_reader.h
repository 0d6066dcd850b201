/* Reads any number of objects with one run of git cat-file, also if their names depend on each
 * other. Threads and errors are as in os_git.h. */
#ifndef COVEY_GIT_OBJECTS_OS_GIT_READER_H
#define COVEY_GIT_OBJECTS_OS_GIT_READER_H

#include "agent/deploy/git/objects/objects.h"
#include "agent/deploy/git/os_git.h"
#include "proto/base/text.h"

struct git_reader { /* the caller sets the first two; git starts with the first question */
    const struct git_repo *repo;
    const char *what; /* for errors: "read the commit's files" */
    struct child_dialogue *dialogue;
};

/* The names of some objects, and then what Git has said about them. Starts as {0}. */
struct git_objects {
    struct text names;
    size_t count;
    struct git_object *items; /* in the order of the names */
    char *output;             /* holds their data */
};

/* Adds a name such as "ID" or "COMMIT:PATH". One with a line break names no object. */
void git_objects_add(struct git_objects *objects, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

void git_objects_free(struct git_objects *objects); /* also after an error; leaves {0} */

/* Finds the ids, types and sizes of @objects. */
int git_reader_identify(struct git_reader *reader, struct git_objects *objects, struct err *err);

/* The same with their data. Errors: ERR_LIMIT (together they have well over @max bytes). */
int git_reader_read(struct git_reader *reader, struct git_objects *objects, size_t max,
                    struct err *err);

void git_reader_close(struct git_reader *reader); /* after an error, nothing else may follow */

#endif
