#include "agent/k3s/rules/ingresses.h"

#include <stdio.h>
#include <string.h>

#include "agent/k3s/manifest/object.h"
#include "proto/base/text.h"

#define KEY_MAX 400 /* bytes of "NAMESPACE/NAME", or of "HOST=ADDRESS" */

void ingresses_observe(struct ingresses *ingresses, const json_t *live, bool gone)
{
    json_t *hosts = json_array();
    const json_t *rule;
    char key[KEY_MAX];
    size_t at;

    if (ingresses->list == NULL)
        ingresses->list = json_object();
    snprintf(key, sizeof key, "%s/%s", object_namespace(live), object_name(live));
    json_array_foreach(object_at(live, "spec.rules"), at, rule)
    {
        const char *host = object_text(rule, "host");
        if (host[0] != '*' && text_ends_with(host, ".local"))
            json_array_append_new(hosts, json_string(host));
    }
    if (gone || json_array_size(hosts) == 0)
        json_object_del(ingresses->list, key);
    else
        json_object_set_new(ingresses->list, key,
                            json_pack("{s:s, s:O}", "address",
                                      object_text(service_ingress(live), "ip"), "hosts", hosts));
    json_decref(hosts);
}

void ingresses_replace(struct ingresses *ingresses, const json_t *items)
{
    const json_t *live;
    size_t at;

    json_object_clear(ingresses->list);
    json_array_foreach(items, at, live)
    {
        ingresses_observe(ingresses, live, false);
    }
}

/* Any other address in an Ingress's status is a node's own, or stale. */
static bool is_service_address(const struct services *services, const char *address)
{
    for (size_t i = 0; address[0] != '\0' && i < services->count; i++)
        if (strcmp(services->list[i].address, address) == 0)
            return true;
    return false;
}

/* Appends @entry to the first part in which it fits. */
static bool add_entry(char parts[INGRESSES_PARTS][INGRESSES_PART_MAX + 1], const char *entry)
{
    for (size_t i = 0; i < INGRESSES_PARTS; i++) {
        size_t used = strlen(parts[i]), len = strlen(entry);
        if (used + 1 + len > INGRESSES_PART_MAX)
            continue;
        if (used > 0)
            parts[i][used++] = ' ';
        memcpy(parts[i] + used, entry, len + 1);
        return true;
    }
    return false;
}

void ingresses_report(struct ingresses *ingresses, const struct services *services,
                      void (*emit)(const char *line))
{
    char parts[INGRESSES_PARTS][INGRESSES_PART_MAX + 1] = {""};
    char entry[KEY_MAX], line[INGRESSES_PART_MAX + 32];
    json_t *seen = json_object(), *ingress, *item;
    const char *key;
    size_t at;

    ingresses->left_out = 0;
    json_object_foreach(ingresses->list, key, ingress)
    {
        const char *address = object_text(ingress, "address");
        bool known = is_service_address(services, address);
        json_array_foreach(json_object_get(ingress, "hosts"), at, item)
        {
            const char *host = json_string_value(item);
            snprintf(entry, sizeof entry, "%s%s%s", host, known ? "=" : "", known ? address : "");
            ingresses->left_out += json_object_get(seen, host) == NULL && !add_entry(parts, entry);
            json_object_set_new(seen, host, json_true());
        }
    }
    json_decref(seen);
    for (size_t i = 0; i < INGRESSES_PARTS; i++) {
        snprintf(line, sizeof line, "hosts\t%zu\t%.*s", i, INGRESSES_PART_MAX, parts[i]);
        if (ingresses->reported[i] != hash64_string(line))
            emit(line);
        ingresses->reported[i] = hash64_string(line);
    }
}

void ingresses_free(struct ingresses *ingresses)
{
    json_decref(ingresses->list);
    *ingresses = (struct ingresses){0};
}
