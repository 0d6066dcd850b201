/* Gives agent-kube the age keys with which it decrypts SOPS files. Runs on the event loop. */
#ifndef COVEY_K3S_UV_K3S_KEYS_H
#define COVEY_K3S_UV_K3S_KEYS_H

#include "agent/desired/desired.h"
#include "agent/runtime/journal.h"
#include "agent/runtime/uv_helper.h"
#include "proto/wire/keys.h"

/* Unseals the secret DESIRED_AGE_SECRET and writes the line "agekeys KEY…" to @helper, unless
 * *@sent shows that it has these keys. *@sent is 0 for a process that has none. */
void kube_send_age_keys(struct uv_helper *helper, const struct keys_identity *identity,
                        const struct desired *desired, struct journal *journal, uint64_t *sent);

#endif
