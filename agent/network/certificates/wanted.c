#include "agent/network/certificates/wanted.h"

#include <string.h>

#include "agent/network/certificates/leaf.h"

#define BASE64_URL "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"
#define CROWDED (ENTRIES_MAX - 2 * DESIRED_ROUTES_MAX + ENTRIES_MAX / 8)

const struct desired_acme *wanted_acme(const struct desired *desired,
                                       const struct desired_route *route)
{
    if (route->issuer != DESIRED_ISSUER_ACME)
        return NULL;
    return desired_certificates(wanted_origin(desired, route)).acme;
}

uint64_t wanted_source(const struct desired *desired, const struct desired_route *route)
{
    const struct desired_acme *acme = wanted_acme(desired, route);
    const char *server = "cluster";

    if (acme != NULL)
        server = acme->server != NULL ? acme->server : DESIRED_ACME_SERVER;
    return hash64_mix(hash64_string(server), desired_certificates(desired).generation);
}

uint64_t wanted_key(const struct desired *desired, const struct desired_route *route,
                    const char *host)
{
    uint64_t sum = 0; /* the order of the hosts does not matter */

    for (const char *const *own = route->hosts; *own != NULL; own++)
        if (host == NULL || strcmp(host, *own) == 0)
            sum += hash64_mix(hash64_string(*own), 1);
    return hash64_mix(wanted_source(desired, route), sum);
}

uint64_t wanted_key_of_names(uint64_t source, const char *names)
{
    uint64_t sum = 0;

    for (size_t len; (len = strcspn(names, " ")) > 0; names += len + strspn(names + len, " "))
        sum += hash64_mix(hash64(names, len), 1);
    return hash64_mix(source, sum);
}

uint64_t wanted_digest(const struct desired *desired)
{
    uint64_t digest = 0;

    for (size_t i = 0; desired_site(desired, i) != NULL; i++)
        if (desired_site(desired, i)->issuer != DESIRED_ISSUER_NONE)
            digest = hash64_mix(digest, wanted_key(desired, desired_site(desired, i), NULL));
    return digest != 0 ? hash64_mix(digest, desired_certificates_hash(desired)) : 0;
}

const struct entry *wanted_authority(const struct entries *entries, const struct desired *desired)
{
    return entries_find(entries, ENTRY_AUTHORITY, desired_certificates(desired).generation);
}

const char *wanted_ca(const struct entries *entries, const struct desired *desired)
{
    const struct entry *authority = wanted_authority(entries, desired);

    for (size_t i = 0; authority != NULL && desired_site(desired, i) != NULL; i++)
        if (desired_site(desired, i)->issuer == DESIRED_ISSUER_CLUSTER)
            return strstr(authority->body, "-----BEGIN CERTIFICATE-----");
    return NULL;
}

const char *wanted_thumbprint(const struct entries *entries, const struct desired *desired)
{
    const struct entry *authority = wanted_authority(entries, desired);

    /* It becomes a part of HAProxy's configuration. */
    if (authority == NULL || strlen(authority->names) != WANTED_THUMBPRINT ||
        strspn(authority->names, BASE64_URL) != WANTED_THUMBPRINT)
        return NULL;
    for (size_t i = 0; desired_site(desired, i) != NULL; i++) {
        const struct desired_acme *acme = wanted_acme(desired, desired_site(desired, i));

        if (acme != NULL && acme->dns == NULL)
            return authority->names;
    }
    return NULL;
}

const struct entry *wanted_served(const struct entries *entries, const struct desired *desired,
                                  const struct desired_route *route, const char *host, int64_t now)
{
    uint64_t source = route->issuer != DESIRED_ISSUER_NONE ? wanted_source(desired, route) : 0;
    const struct entry *best = NULL;
    int best_rank = -1;

    for (size_t i = 0; i < entries->count; i++) {
        const struct entry *entry = &entries->items[i];
        int rank = 2 * wanted_is_valid(entry, now) + (entry->source == source);

        if (entry->kind != ENTRY_CERTIFICATE || rank < best_rank ||
            (rank == best_rank && entry->expires <= best->expires) ||
            !leaf_covers(entry->names, host))
            continue;
        best = entry;
        best_rank = rank;
    }
    return best;
}

/* A certificate that is served stays even if it has expired, because the clock may be wrong. */
static bool is_needed(const struct entries *entries, const struct desired *desired,
                      const struct entry *entry, int64_t now)
{
    if (entry->kind == ENTRY_AUTHORITY)
        return entry == wanted_authority(entries, desired);
    for (size_t i = 0; desired_site(desired, i) != NULL; i++) {
        const struct desired_route *route = desired_site(desired, i);

        if (route->issuer == DESIRED_ISSUER_NONE)
            continue;
        if (entry->key == wanted_key(desired, route, NULL))
            return true;
        for (const char *const *host = route->hosts; *host != NULL; host++)
            if (leaf_covers(entry->names, *host) &&
                (entry->key == wanted_key(desired, route, *host) ||
                 entry == wanted_served(entries, desired, route, *host, now)))
                return true;
    }
    return false;
}

void wanted_prune(struct entries *entries, const struct desired *desired, int64_t now)
{
    for (size_t i = entries->count; i-- > 0;)
        if ((entries->items[i].expires <= now || entries->count >= CROWDED) &&
            !is_needed(entries, desired, &entries->items[i], now))
            entries_remove(entries, i);
}
