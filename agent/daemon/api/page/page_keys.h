/* The keys in the links that unlock logs on this node's status page. Pure.
 *
 * They are only in memory, so none is in a backup and none depends on the date. A key travels in
 * the URL: a browser would send a cookie to every port of the Pi, and so to its apps. */
#ifndef COVEY_DAEMON_API_PAGE_PAGE_KEYS_H
#define COVEY_DAEMON_API_PAGE_PAGE_KEYS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/mono.h"

#define PAGE_KEYS_MAX 32 /* one more replaces the oldest */
#define PAGE_KEY_HOURS 12
#define PAGE_KEY_BYTES 16

struct page_keys { /* {0} has none */
    struct page_key {
        char text[2 * PAGE_KEY_BYTES + 1]; /* "": unused */
        mono_t end;
    } list[PAGE_KEYS_MAX];
    size_t next;
};

/* Returns the text of the new key, which is part of @keys. */
const char *page_keys_add(struct page_keys *keys, mono_t now, const uint8_t random[PAGE_KEY_BYTES]);

/* @text may be NULL. */
bool page_keys_accept(const struct page_keys *keys, mono_t now, const char *text);

#endif
