/* Hashes values by walking their field tables. Workloads' generations contain these hashes, so the
 * recipe is frozen: another hash restarts workloads on an upgrade. */
#include "agent/desired/yaml/schema.h"
#include "proto/base/id.h"

static uint64_t hash_text(const struct schema_hasher *hasher, const struct schema_field *field,
                          const char *text)
{
    if (hasher->hash_text != NULL)
        return hasher->hash_text(hasher->context, field, text);
    return text != NULL ? hash64_string(text) : 0;
}

/* Mixes the value of @field into *@hash. False: it has its default value. Of an object or a list,
 * only the presence or the length counts here. */
static bool hash_value(const struct schema_hasher *hasher, const struct schema_field *field,
                       const void *value, uint64_t *hash)
{
    const char *const *texts = value;
    const struct desired_map *map = value;
    const struct schema_list *list = value;
    const uint32_t *number = value;
    uint64_t part = 0;

    switch (field->type) {
    case SCHEMA_CONSTANT:
        return false;
    case SCHEMA_INTEGER:
        *hash = hash64_mix(*hash, *number);
        return *number != field->normal;
    case SCHEMA_BOOLEAN:
        return *(const bool *)value != (field->normal != 0);
    case SCHEMA_CHOICE:
        if (*number >= field->low) /* else it is not set and has no default */
            *hash = hash64_mix(*hash, hash64_string(field->choices[*number - field->low]));
        return *number != field->normal;
    case SCHEMA_TEXT:
        part = hash_text(hasher, field, *texts);
        *hash = hash64_mix(*hash, part);
        return part != 0;
    case SCHEMA_TEXTS:
        texts = *(const char *const *const *)value;
        for (size_t i = 0; texts != NULL && texts[i] != NULL; i++)
            if (field->unordered)
                part += hash64_mix(*hash, hash_text(hasher, field, texts[i]));
            else
                *hash = hash64_mix(*hash, hash_text(hasher, field, texts[i]));
        *hash += part;
        return field->unordered ? part != 0 : texts != NULL;
    case SCHEMA_MAP:
        for (size_t i = 0; i < map->count; i++) {
            *hash = hash64_mix(*hash, hash64_string(map->pairs[i].name));
            *hash = hash64_mix(*hash, hash64_string(map->pairs[i].value));
        }
        return map->count > 0;
    case SCHEMA_OBJECT:
        return *(const void *const *)value != NULL && !field->table->implied;
    case SCHEMA_LIST:
        *hash = hash64_mix(*hash, list->count);
        return list->count > 0;
    }
    return false;
}

/* @path is the hash of the names and list indexes that lead to @owner. Sums keep the result
 * independent of the order of the tables. The depth of the tables bounds the recursion. */
/* NOLINTNEXTLINE(misc-no-recursion) */
static uint64_t hash_field(struct schema_hasher hasher, const struct schema_field *field,
                           const void *owner, uint64_t path)
{
    const void *value = (const char *)owner + field->offset;
    struct schema_list children = {0};
    const struct schema_field *child;
    uint64_t sum;

    if (hasher.restart_only && field->no_restart)
        return 0;
    if (field->since >= hasher.since)
        hasher.since = 0; /* all below it is as new */
    sum = path = hash64_mix(path, hash64_string(field->name));
    if (hasher.since != 0 || !hash_value(&hasher, field, value, &sum))
        sum = 0;
    if (field->type == SCHEMA_LIST)
        children = *(const struct schema_list *)value;
    else if (field->type == SCHEMA_OBJECT && *(const void *const *)value != NULL)
        children = (struct schema_list){*(const void *const *)value, 1};
    for (size_t i = 0; i < children.count; i++) {
        const void *item = (const char *)children.items + i * field->table->size;
        uint64_t part = 0;

        for (size_t k = 0; (child = schema_field(field->table, k)) != NULL; k++)
            part += hash_field(hasher, child, item, hash64_mix(path, field->unordered ? 0 : i));
        sum += field->unordered && part != 0 ? hash64_mix(path, part) : part;
    }
    return sum;
}

uint64_t schema_hash_field(const struct schema_hasher *hasher, const struct schema_field *field,
                           const void *owner)
{
    return owner != NULL ? hash_field(*hasher, field, owner, 0) : 0;
}

uint64_t schema_mix_added(uint64_t hash, const struct schema_table *table, const void *spec,
                          bool restart_only)
{
    const struct schema_hasher hasher = {.since = SCHEMA_0_2, .restart_only = restart_only};
    const struct schema_field *field;
    uint64_t sum = 0;

    for (size_t i = 0; (field = schema_field(table, i)) != NULL; i++)
        sum += schema_hash_field(&hasher, field, spec);
    return sum != 0 ? hash64_mix(hash, sum) : hash;
}
