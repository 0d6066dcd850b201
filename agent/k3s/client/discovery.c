#include "agent/k3s/client/discovery.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/k3s/manifest/object.h"
#include "proto/base/array.h"

const struct kind kind_pods = {"", "v1", "Pod", "pods", true};
const struct kind kind_secrets = {"", "v1", "Secret", "secrets", true};
const struct kind kind_claims = {"", "v1", "PersistentVolumeClaim", "persistentvolumeclaims", true};

static bool add_kind(struct kinds *kinds, const char *group, const char *version,
                     const json_t *resource)
{
    struct kind *kind = array_grow(kinds->list, kinds->count, &kinds->capacity, sizeof *kind);

    if (kind == NULL)
        return false;
    kinds->list = kind;
    kind += kinds->count++;
    snprintf(kind->group, sizeof kind->group, "%s", group);
    snprintf(kind->version, sizeof kind->version, "%s", version);
    snprintf(kind->name, sizeof kind->name, "%s", object_text(resource, "responseKind.kind"));
    snprintf(kind->plural, sizeof kind->plural, "%s", object_text(resource, "resource"));
    kind->namespaced = object_is(resource, "scope", "Namespaced");
    return true;
}

int kinds_add(struct kinds *kinds, const json_t *discovery, struct err *err)
{
    const json_t *group, *version, *resource;
    size_t i, k, n;

    json_array_foreach(json_object_get(discovery, "items"), i, group)
    {
        json_array_foreach(json_object_get(group, "versions"), k, version)
        {
            json_array_foreach(json_object_get(version, "resources"), n, resource)
            {
                if (!add_kind(kinds, object_name(group), object_text(version, "version"), resource))
                    return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
            }
        }
    }
    return ERR_NONE;
}

void kinds_free(struct kinds *kinds)
{
    free(kinds->list);
    *kinds = (struct kinds){0};
}

const struct kind *kinds_find(const struct kinds *kinds, const char *api_version, const char *name)
{
    const char *slash = strchr(api_version, '/');
    const char *version = slash != NULL ? slash + 1 : api_version;

    for (size_t i = 0; i < kinds->count; i++)
        if (strcmp(kinds->list[i].name, name) == 0 &&
            object_in_group(api_version, kinds->list[i].group) &&
            strcmp(kinds->list[i].version, version) == 0)
            return &kinds->list[i];
    return NULL;
}

const struct kind *kinds_served(const struct kinds *kinds, const char *group, const char *name)
{
    for (size_t i = 0; i < kinds->count; i++)
        if (strcmp(kinds->list[i].name, name) == 0 && strcmp(kinds->list[i].group, group) == 0)
            return &kinds->list[i];
    return NULL;
}

void kinds_hint(const struct kinds *kinds, const char *name, char *text, size_t size)
{
    text[0] = '\0';
    for (size_t i = 0; i < kinds->count; i++) {
        const struct kind *kind = &kinds->list[i];
        if (strcmp(kind->name, name) != 0)
            continue;
        snprintf(text, size, "; this cluster knows it in %s%s%s", kind->group,
                 kind->group[0] != '\0' ? "/" : "", kind->version);
        return;
    }
}

void kind_path(const struct kind *kind, const char *ns, const char *name, const char *query,
               char *path, size_t size)
{
    bool core = kind->group[0] == '\0', namespaced = kind->namespaced && ns[0] != '\0';

    snprintf(path, size, "/%s%s/%s%s%s/%s%s%s%s%s", core ? "api" : "apis/", kind->group,
             kind->version, namespaced ? "/namespaces/" : "", namespaced ? ns : "", kind->plural,
             name[0] != '\0' ? "/" : "", name, query[0] != '\0' ? "?" : "", query);
}
