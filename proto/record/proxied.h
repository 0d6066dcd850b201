/* The TCP endpoints that a node's reverse proxy routes to, or still has a connection to. It is the
 * value of that node's record "proxied": a hash of each endpoint, in any order. It also lists the
 * stable addresses that the proxy serves, which only its own node looks for. Pure. */
#ifndef COVEY_RECORD_PROXIED_H
#define COVEY_RECORD_PROXIED_H

#include "proto/base/id.h"
#include "proto/wire/msg.h"

#define PROXIED_HASH_BYTES 4

struct proxied { /* {0} is empty */
    uint8_t bytes[RECORD_VALUE_MAX];
    size_t size;
};

/* Does nothing if @proxied is full, so add the endpoints that are being drained first. */
void proxied_add(struct proxied *proxied, const struct addr *endpoint);

/* Whether the record value @bytes lists @endpoint. Any input is safe. */
bool proxied_has(const uint8_t *bytes, size_t size, const struct addr *endpoint);

#endif
