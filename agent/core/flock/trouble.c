/* This node's problems. Each has a record "trouble/SUBJECT" for as long as it lasts. */
#include <stdio.h>
#include <string.h>

#include "agent/core/flock/flock.h"
#include "proto/base/shorten.h"

void flock_trouble(struct flock *flock, const struct node_event_trouble *event)
{
    struct value_trouble before = {0};
    struct value_trouble now = {.since = flock->core->wall > 0 ? flock->core->wall : 0};
    uint8_t bytes[RECORD_VALUE_MAX];
    char key[RECORD_KEY_MAX];
    struct record_view view = {0};
    size_t len;

    snprintf(key, sizeof key, "trouble/%.100s", event->subject);
    if (records_get(flock->records, flock->core->config.self, key, &view) != ERR_NONE ||
        value_trouble_decode(view.value, view.value_len, &before) != ERR_NONE)
        before.what[0] = '\0';
    if (event->what == NULL) {
        if (before.what[0] == '\0')
            return;
        outbox_event(flock->outbox, EFFECT_INFO, event->subject, "resolved: %s", before.what);
        flock_unpublish(flock, key);
        return;
    }
    utf8_shorten(now.what, sizeof now.what, event->what);
    if (before.what[0] != '\0') /* the same problem, perhaps with a new message */
        now.since = before.since;
    if (value_trouble_encode(&now, bytes, sizeof bytes, &len) != ERR_NONE ||
        (len == view.value_len && memcmp(bytes, view.value, len) == 0))
        return;
    outbox_event(flock->outbox, EFFECT_WARNING, event->subject, "%s", event->what);
    flock_publish(flock, key, bytes, len);
}

bool flock_troubled(const struct flock *flock, const struct peer *peer, const char *subject)
{
    char key[RECORD_KEY_MAX];

    snprintf(key, sizeof key, "trouble/%.100s", subject);
    return flock_has_record(flock, peer->id, key);
}
