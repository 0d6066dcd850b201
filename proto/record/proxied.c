#include "proto/record/proxied.h"

#include "proto/base/bytes.h"

static uint32_t hash_endpoint(const struct addr *endpoint)
{
    char text[ADDR_TEXT];

    addr_format(endpoint, text);
    return (uint32_t)hash64_string(text);
}

bool proxied_has(const uint8_t *bytes, size_t size, const struct addr *endpoint)
{
    uint32_t hash = hash_endpoint(endpoint);

    for (size_t at = 0; at + PROXIED_HASH_BYTES <= size; at += PROXIED_HASH_BYTES)
        if (get_uint(bytes + at, PROXIED_HASH_BYTES) == hash)
            return true;
    return false;
}

void proxied_add(struct proxied *proxied, const struct addr *endpoint)
{
    if (proxied->size + PROXIED_HASH_BYTES > sizeof proxied->bytes ||
        proxied_has(proxied->bytes, proxied->size, endpoint))
        return;
    put_uint(proxied->bytes + proxied->size, hash_endpoint(endpoint), PROXIED_HASH_BYTES);
    proxied->size += PROXIED_HASH_BYTES;
}
