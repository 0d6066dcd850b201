/* dns, dns_search and dns_opt: how a service looks names up. */
#include <string.h>

#include "agent/desired/image/network.h"
#include "tools/agentctl/generate/compose/inside.h"

struct resolver_key {
    const char *key, *field, *name;
    const struct schema_format *format;
    size_t max;
};

static const struct resolver_key keys[] = {
    {"dns", "dns", "its own name servers", &format_name_server, CONTAINER_NAME_SERVERS_MAX},
    {"dns_search", "dnsSearch", "its own search domains", &format_resolver_word,
     CONTAINER_NETWORKS_MAX},
    {"dns_opt", "dnsOptions", "its own options for name servers", &format_resolver_word,
     CONTAINER_NETWORKS_MAX}};

/* No service gets the address that the file gives it. */
static bool is_address_of_service(const struct compose *c, const char *address)
{
    for (const struct service *s = c->services; s < c->services + c->service_count; s++)
        for (const struct entry *network = entry_first(entry_get(s->entry, "networks"));
             network != NULL; network = network->next) {
            const struct entry *fixed = entry_get(network, "ipv4_address");

            if (fixed != NULL && text_equals(fixed->text, address))
                return true;
        }
    return false;
}

static void read_key(struct compose *c, const struct resolver_key *key)
{
    const struct entry *entry = entry_get(c->current->entry, key->key);
    json_t *values = json_array();
    bool has_unusable = false, has_ipv6 = false;

    for (const struct entry *item = entry_first(entry); item != NULL; item = item->next) {
        const char *text = protections_read_text(c, item);

        if (text_equals(text, ""))
            continue;
        if (text != NULL && key->format == &format_name_server && strchr(text, ':') != NULL)
            has_ipv6 = true; /* the others of the list answer in its place */
        else if (text == NULL || !key->format->check(text) || is_address_of_service(c, text))
            has_unusable = true;
        else if (json_array_size(values) < key->max)
            c->lacks_memory |= json_array_append_new(values, json_string(text)) != 0;
    }
    if (has_unusable || (has_ipv6 && json_array_size(values) == 0))
        protections_refuse(c, entry, key->name,
                           "it looks names up as the Pi does, whose name servers see them and may "
                           "filter nothing");
    else if (json_array_size(values) > 0)
        sandbox_restrict(c, entry, key->name, key->field, json_incref(values));
    json_decref(values);
}

void resolver_read(struct compose *c)
{
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++)
        read_key(c, &keys[i]);
}
