/* Covey 0.7 has given buildah a .dockerignore as it was. Such an image may have the files that a
 * .dockerignore from Windows excludes, and keeps them until it is built again. */
#include <string.h>

#include "agent/supervisor/image/dockerfile/patterns.h"
#include "tools/agentctl/generate/compose/inside.h"

#define REVISION "ignore-file"

/* The pushed ignore file of the build, or NULL. *@is_exact: it has no other capitals. */
static const char *find_file(struct compose *c, const char *context, const char *dockerfile,
                             bool *is_exact)
{
    const char *const paths[] = {compose_format(c, "%s.dockerignore", dockerfile),
                                 path_resolve(c, context, ".containerignore"),
                                 path_resolve(c, context, ".dockerignore")};

    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++) {
        const char *found = paths[i] != NULL ? path_find_file(c->input, paths[i]) : NULL;

        *is_exact = text_equals(found, paths[i]);
        if (found != NULL)
            return found;
    }
    return NULL;
}

static bool is_plain(const struct compose *c, const char *path)
{
    const json_t *bytes = c->input->read_bytes(c->input->context, path);

    return bytes != NULL && !path_is_link(c->input, path) &&
           patterns_are_plain(json_string_value(bytes), json_string_length(bytes));
}

void ignore_file_read(struct compose *c, const char *context, const char *dockerfile, json_t *build)
{
    const struct tree_node *deployed = tree_get(compare_find_deployed(c, c->current), "build");
    bool is_exact;
    const struct entry place = {.file = find_file(c, context, dockerfile, &is_exact), .line = 1};

    if (place.file == NULL || (is_exact && is_plain(c, place.file)))
        return;
    if (protections_take(c, &place, "the exclusions of this file",
                         tree_get(deployed, "revision") != NULL))
        c->lacks_memory |= json_object_set_new(build, "revision", json_string(REVISION)) != 0;
}
