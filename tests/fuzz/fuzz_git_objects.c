/* What git cat-file answers, with the entries of each tree in it. */
#include <stdlib.h>
#include <string.h>

#include "agent/deploy/git/objects/objects.h"
#include "tests/fuzz/fuzz.h"

static void check_entries(const struct git_object *tree)
{
    struct git_entries entries = git_entries_begin(tree);
    struct git_entry entry;

    while (git_entries_next(&entries, &entry))
        if (entry.name[0] == '\0' || strchr(entry.name, '/') != NULL ||
            strlen(entry.id) != COMMIT_TEXT - 1)
            abort();
    if (entries.size > 0 && !entries.is_malformed)
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct git_object object;
    size_t length;

    for (size_t at = 0; at < size; at += length) {
        length = git_object_decode((const char *)data + at, size - at, true, &object);
        if (length > size - at)
            abort();
        if (length == 0)
            break;
        if (object.type == GIT_TREE)
            check_entries(&object);
    }
    return 0;
}
