#include "agent/k3s/rules/blame.h"

#include <stdio.h>
#include <string.h>

#include "agent/k3s/manifest/object.h"

void blame_record(struct blame *blame, const char *commit, const json_t *messages)
{
    json_t *faults = json_object(), *item;
    const char *message;
    size_t at;

    /* A rollback does not fix a fault: the next commit is still based on the one that has it. */
    json_object_foreach(blame->faults, message, item)
    {
        if (object_is(item, "before", commit))
            json_object_set(faults, message, item);
    }
    json_array_foreach(messages, at, item)
    {
        json_t *known = json_object_get(blame->faults, json_string_value(item));
        const char *before = strcmp(blame->commit, commit) != 0 ? blame->commit : "";
        json_object_set_new(faults, json_string_value(item),
                            known != NULL
                                ? json_incref(known)
                                : json_pack("{s:s, s:s}", "commit", commit, "before", before));
    }
    json_decref(blame->faults);
    blame->faults = faults;
    snprintf(blame->commit, sizeof blame->commit, "%s", commit);
}

const char *blame_find_new(const struct blame *blame, const json_t *messages)
{
    const json_t *item;
    size_t at;

    json_array_foreach(messages, at, item)
    {
        const char *message = json_string_value(item);
        const json_t *known = blame != NULL ? json_object_get(blame->faults, message) : NULL;
        if (known == NULL || object_is(known, "commit", blame->commit))
            return message;
    }
    return NULL;
}

void blame_free(struct blame *blame)
{
    json_decref(blame->faults);
    *blame = (struct blame){0};
}
