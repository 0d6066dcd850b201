/* Decodes what git cat-file answers, and the entries of a tree object. Pure. */
#ifndef COVEY_GIT_OBJECTS_OBJECTS_H
#define COVEY_GIT_OBJECTS_OBJECTS_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/base/id.h"

enum git_type { GIT_MISSING, GIT_BLOB, GIT_TREE, GIT_COMMIT, GIT_TAG };

struct git_object {
    enum git_type type;
    char id[COMMIT_TEXT]; /* "" if it is missing */
    size_t size;
    const char *data; /* NULL unless it was asked for */
};

/* Decodes the first answer in the @size bytes of @output, from which @object then borrows. Returns
 * the length of that answer, or 0 if it is not complete yet. */
size_t git_object_decode(const char *output, size_t size, bool has_data, struct git_object *object);

enum git_entry_kind { GIT_ENTRY_FILE, GIT_ENTRY_FOLDER, GIT_ENTRY_LINK, GIT_ENTRY_SUBMODULE };

struct git_entry {
    enum git_entry_kind kind;
    unsigned mode;    /* as Git writes it today */
    const char *name; /* borrowed from the tree */
    char id[COMMIT_TEXT];
};

struct git_entries {
    const char *rest;
    size_t size;
    struct git_entry previous;
    /* An entry is cut off, has a slash or nothing as its name, or is repeated or out of order. */
    bool is_malformed;
};

struct git_entries git_entries_begin(const struct git_object *tree);

/* False: there are no more, or the tree is malformed. */
bool git_entries_next(struct git_entries *entries, struct git_entry *entry);

#endif
