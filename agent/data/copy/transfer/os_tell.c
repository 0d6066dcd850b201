#include "agent/data/copy/transfer/os_tell.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "agent/sys/os_clock.h"
#include "proto/base/bytes.h"
#include "proto/base/encoding.h"

int tell_names(struct relay *relay, const struct hashes *names, struct err *err)
{
    uint8_t bytes[RELAY_NAMES_MAX * 8];
    char text[BASE64_TEXT(sizeof bytes)];
    size_t sent = 0;
    int rc;

    do {
        uint8_t *at = bytes;

        while (sent < names->count && at < bytes + sizeof bytes)
            at = put_uint(at, names->items[sent++], 8);
        base64_encode(BASE64_URL, bytes, (size_t)(at - bytes), text);
        rc = relay_send(relay, RELAY_NAMES, text, err);
    } while (rc == ERR_NONE && sent < names->count);
    return rc;
}

int tell_scope(struct relay *relay, const struct look *look, struct err *err)
{
    const struct text *paths = &look->scope.paths;
    int rc = relay_send(relay, RELAY_SCOPE, "", err);

    for (size_t at = 0; rc == ERR_NONE && at < paths->size; at += strlen(paths->data + at) + 1)
        rc = relay_send(relay, RELAY_SCOPE, paths->data + at, err);
    return rc == ERR_NONE ? tell_names(relay, &look->names, err) : rc;
}

int tell_cuts(struct relay *relay, const struct look *look, struct err *err)
{
    char text[RELAY_TEXT_MAX];
    int rc = ERR_NONE;

    for (size_t i = 0; rc == ERR_NONE && i < look->count; i++) {
        const struct look_entry *entry = &look->entries[i];

        if (entry->cut_size == 0)
            continue;
        snprintf(text, sizeof text, "%" PRIu64 " %" PRIu64 " %s", (uint64_t)entry->cut_size,
                 (uint64_t)entry->stat.st_size, entry->path);
        rc = relay_send(relay, RELAY_CUT, text, err);
    }
    return rc;
}

int tell_age(struct relay *relay, const struct look *look, struct err *err)
{
    char text[24];

    snprintf(text, sizeof text, "%" PRId64, mono_diff(os_clock_now(), look->instant));
    return relay_send(relay, RELAY_AGE, text, err);
}
