#include "agent/daemon/api/page/page_keys.h"

#include <stdio.h>

#include "proto/keys/hmac.h"

#define HOUR_MS (INT64_C(3600) * 1000)

const char *page_keys_add(struct page_keys *keys, mono_t now, const uint8_t random[PAGE_KEY_BYTES])
{
    struct page_key *key = &keys->list[keys->next];

    keys->next = (keys->next + 1) % PAGE_KEYS_MAX;
    for (size_t i = 0; i < PAGE_KEY_BYTES; i++)
        snprintf(&key->text[2 * i], sizeof "ff", "%02x", random[i]);
    key->end = mono_add(now, PAGE_KEY_HOURS * HOUR_MS);
    return key->text;
}

bool page_keys_accept(const struct page_keys *keys, mono_t now, const char *text)
{
    if (text == NULL || text[0] == '\0')
        return false;
    for (const struct page_key *key = keys->list; key < keys->list + PAGE_KEYS_MAX; key++)
        if (mono_diff(key->end, now) > 0 && hmac_same_text(key->text, text))
            return true;
    return false;
}
