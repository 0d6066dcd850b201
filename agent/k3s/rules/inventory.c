#include "agent/k3s/rules/inventory.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/id.h"
#include "proto/base/text.h"

#define NO_NAMESPACE "-"
#define LINE_MAX_BYTES 1400 /* longer entries are left out; a name has at most 253 bytes */

static bool read_line(char *line, struct inventory_entry *entry)
{
    char *parts[6], *rest = line, *end;

    for (size_t i = 0; i < 6; i++)
        if ((parts[i] = strsep(&rest, " ")) == NULL || parts[i][0] == '\0')
            return false;
    *entry = (struct inventory_entry){.api_version = parts[0],
                                      .kind = parts[1],
                                      .ns = strcmp(parts[2], NO_NAMESPACE) != 0 ? parts[2] : "",
                                      .name = parts[3],
                                      .fingerprint = strtoull(parts[4], &end, 16),
                                      .keep = strcmp(parts[5], "keep") == 0};
    return *end == '\0' && rest == NULL;
}

int inventory_read(const char *text, struct inventory *inventory, struct err *err)
{
    size_t lines = 0;
    char *rest, *line;

    *inventory = (struct inventory){.text = strdup(text)};
    for (const char *at = text; *at != '\0'; at++)
        lines += *at == '\n';
    inventory->list = calloc(lines + 1, sizeof *inventory->list);
    if (inventory->text == NULL || inventory->list == NULL) {
        inventory_free(inventory);
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    }
    rest = inventory->text;
    while ((line = strsep(&rest, "\n")) != NULL) {
        if (line[0] == '\0')
            continue;
        if (inventory->count > lines || !read_line(line, &inventory->list[inventory->count])) {
            inventory_free(inventory);
            return err_set(err, ERR_INVALID, "the list of what was applied is damaged");
        }
        inventory->count++;
    }
    return ERR_NONE;
}

void inventory_free(struct inventory *inventory)
{
    free(inventory->text);
    free(inventory->list);
    *inventory = (struct inventory){0};
}

const struct inventory_entry *inventory_find(const struct inventory *inventory,
                                             const struct object *object)
{
    char group[128];

    object_group(object->api_version, group, sizeof group);
    for (size_t i = 0; i < inventory->count; i++) {
        const struct inventory_entry *entry = &inventory->list[i];
        if (strcmp(entry->name, object->name) == 0 && strcmp(entry->kind, object->kind) == 0 &&
            strcmp(entry->ns, object->ns) == 0 && object_in_group(entry->api_version, group))
            return entry;
    }
    return NULL;
}

static uint64_t compute_fingerprint(uint64_t digest, uint64_t fields, enum inventory_status status)
{
    uint64_t fingerprint = hash64_mix(digest, fields);

    return status != INVENTORY_APPLIED ? hash64_mix(fingerprint, status) : fingerprint;
}

uint64_t inventory_fingerprint(const struct object *object)
{
    enum inventory_status status = object->left != OBJECT_DRIFT_NONE ? INVENTORY_DRIFTED
                                   : object->changed && object->state != OBJECT_READY
                                       ? INVENTORY_PENDING
                                       : INVENTORY_APPLIED;

    if (object->skip != OBJECT_SKIP_NONE)
        return compute_fingerprint(object->digest, INVENTORY_NO_FIELDS,
                                   object->skip == OBJECT_SKIP_FINISHED ? INVENTORY_FINISHED
                                                                        : INVENTORY_SKIPPED);
    return object->fields != 0 ? compute_fingerprint(object->digest, object->fields, status) : 0;
}

bool inventory_matches(const struct inventory_entry *entry, const struct object *object,
                       uint64_t fields, enum inventory_status status)
{
    return entry != NULL && fields != 0 &&
           entry->fingerprint == compute_fingerprint(object->digest, fields, status);
}

static void write_line(struct text *text, const struct inventory_entry *entry)
{
    size_t start = text->size;

    text_put(text, "%s %s %s %s %016" PRIx64 " %s\n", entry->api_version, entry->kind,
             entry->ns[0] != '\0' ? entry->ns : NO_NAMESPACE, entry->name, entry->fingerprint,
             entry->keep ? "keep" : "prune");
    if (text->size - start >= LINE_MAX_BYTES)
        text_truncate(text, start);
}

char *inventory_write(const struct objects *objects, const struct inventory *before,
                      const bool *gone)
{
    struct text text = {0};

    for (size_t i = 0; i < objects->count; i++) {
        const struct object *object = &objects->list[i];
        write_line(&text, &(struct inventory_entry){object->api_version, object->kind, object->ns,
                                                    object->name, inventory_fingerprint(object),
                                                    object->keep});
    }
    for (size_t i = 0; i < before->count; i++) {
        const struct inventory_entry *old = &before->list[i];
        if ((gone == NULL || !gone[i]) &&
            objects_find(objects, old->api_version, old->kind, old->ns, old->name) == NULL)
            write_line(&text, old);
    }
    return text_take(&text);
}
