/* Decodes what a peer says of its commits when that arrives. */
#include <stdlib.h>
#include <string.h>

#include "agent/core/flock/flock.h"
#include "proto/base/text.h"

bool flock_is_progress_key(const char *key)
{
    return strcmp(key, VALUE_PROGRESS_KEY) == 0 || text_starts_with(key, VALUE_REVISION_KEY);
}

static void keep_open_apps(struct flock *flock, struct peer *peer,
                           const struct value_progress *progress)
{
    size_t size = progress->count * sizeof *progress->apps;

    free(peer->open_apps);
    peer->open_apps = NULL;
    peer->open_count = 0;
    if (size == 0)
        return;
    peer->open_apps = malloc(size);
    if (peer->open_apps == NULL) {
        flock->outbox->no_memory = true;
        peer->revisions.is_partial = true; /* else the missing apps would count as good */
        return;
    }
    memcpy(peer->open_apps, progress->apps, size);
    peer->open_count = progress->count;
}

void flock_read_progress(struct flock *flock, node_id author)
{
    struct peer *peer = flock_find(flock, author);
    struct value_progress progress = {0};
    struct record_view record;
    bool has_commit;

    if (peer == NULL || peer->self)
        return;
    has_commit = records_get(flock->records, author, VALUE_PROGRESS_KEY, &record) == ERR_NONE &&
                 value_progress_decode(record.value, record.value_len, &progress) == ERR_NONE;
    if (has_commit) /* the last one stands while the peer restarts */
        peer->commit = progress.commit;
    peer->revisions = progress.revisions;
    keep_open_apps(flock, peer, &progress);
    flock->progress_number++;
}
