/* The archive of a layer. No path that it yields may lead out of a folder. */
#include <stdlib.h>
#include <string.h>

#include "agent/supervisor/image/tar.h"
#include "tests/fuzz/fuzz.h"

struct input {
    const uint8_t *data;
    size_t size;
};

static size_t read_input(void *context, void *bytes, size_t size)
{
    struct input *input = context;

    size = size < input->size ? size : input->size;
    if (size > 0) {
        memcpy(bytes, input->data, size);
        *input = (struct input){input->data + size, input->size - size};
    }
    return size;
}

static void check_path(const char *path)
{
    if (path[0] == '/' || strcmp(path, "..") == 0 || text_starts_with(path, "../") ||
        text_ends_with(path, "/..") || strstr(path, "/../") != NULL)
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct tar_entry entry;
    struct input input = {data, size};
    struct tar tar = {read_input, .context = &input};

    while (tar_next(&tar, &entry, NULL) == ERR_NONE && entry.type != TAR_END) {
        struct tar_attribute attribute = {0};

        check_path(entry.path);
        if (entry.type == TAR_HARD_LINK)
            check_path(entry.target);
        while (tar_next_attribute(&tar, &attribute))
            if (attribute.value + attribute.size > tar.records.data + tar.records.size)
                abort();
    }
    tar_free(&tar);
    return 0;
}
