/* What documents name of each other, before all of them are known. */
#include <stdio.h>
#include <string.h>

#include "agent/desired/parse/build.h"

int needs_add(const struct object *object, struct needs *needs, const char *path, const char *kind,
              const char *name, const char *part, bool order)
{
    struct build *build = object->build;
    struct need *need;

    if (++needs->count > DESIRED_NEEDS_MAX)
        return object_error(object, path, "it refers to other objects more than %d times",
                            DESIRED_NEEDS_MAX);
    need = arena_alloc(&build->scratch, sizeof *need);
    if (need == NULL)
        return report_no_memory(&object->build->report);
    need->name_path = need->path = build_text(build, &build->scratch, "%s", path);
    need->name_line = need->line = tree_line(object->root, path);
    need->kind = build_text(build, &build->scratch, "%s", kind);
    need->name = build_text(build, &build->scratch, "%s", name);
    need->part = part != NULL ? build_text(build, &build->scratch, "%s", part) : NULL;
    need->order = order;
    if (needs->end == NULL)
        needs->end = &needs->first;
    *needs->end = need;
    needs->end = &need->next;
    return 0;
}

int needs_add_service(const struct object *object, struct needs *needs, const char *path,
                      const char *name, const char *port)
{
    struct need **added = needs->end != NULL ? needs->end : &needs->first;
    char field[SCHEMA_PATH_MAX];
    int rc;

    snprintf(field, sizeof field, "%s.port", path);
    rc = needs_add(object, needs, field, "Workload", name, port, true);
    if (rc != 0)
        return rc;
    (*added)->name_path = build_text(object->build, &object->build->scratch, "%s.name", path);
    (*added)->name_line = tree_line(object->root, (*added)->name_path);
    return 0;
}

const char *needs_split(const char *object, char *kind, size_t size)
{
    const char *slash = strchr(object, '/');

    if (slash == NULL) {
        snprintf(kind, size, "Workload");
        return object;
    }
    snprintf(kind, size, "%.*s", (int)(slash - object), object);
    return slash + 1;
}
