/* Lists the files of a commit that may belong to the desired state. It goes down level by level,
 * and reads the manifests on its way, so that it never enters a source folder
 * (agent/desired/parse/sources.h). Threads and errors are as in os_git.h. */
#ifndef COVEY_GIT_OBJECTS_OS_GIT_LISTING_H
#define COVEY_GIT_OBJECTS_OS_GIT_LISTING_H

#include "agent/deploy/git/objects/os_git_reader.h"
#include "agent/desired/parse/sources.h"
#include "agent/desired/yaml/arena.h"

#define GIT_LISTED_MAX 64 /* bytes that an entry counts for, besides its path */
#define GIT_LISTING_MAX ((size_t)DESIRED_FILES_MAX * (DESIRED_PATH_MAX + GIT_LISTED_MAX))

struct git_file {
    const char *path;
    enum git_entry_kind kind;
    char id[COMMIT_TEXT];
    size_t size;      /* 0 unless desired_wants it */
    const char *data; /* NULL: it has not been read */
};

struct git_listing {        /* starts as {0} */
    struct git_file *files; /* sorted by path; links and submodules too, but no folders */
    size_t count, room;
    struct sources sources; /* with their ids */
    struct arena paths;
    char **outputs; /* hold the data */
    size_t output_count, output_room;
};

/* @commit may be a tree too, and @part is as for git_read_part. Errors: ERR_NOTFOUND (it is
 * missing), ERR_INVALID (a tree is malformed), ERR_LIMIT. */
int git_listing_walk(struct git_reader *reader, const char *commit, const struct git_part *part,
                     struct git_listing *listing, struct err *err);

/* Reads the data that the files still lack. The caller has judged their sizes. */
int git_listing_read_data(struct git_reader *reader, struct git_listing *listing, struct err *err);

void git_listing_free(struct git_listing *listing); /* also after an error */

#endif
