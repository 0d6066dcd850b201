#include "agent/daemon/space/space_peers.h"

#include "agent/core/node_troubles.h"
#include "proto/base/array.h"

struct space_report {
    node_id author;
    uint64_t version;
};

static bool has_report(const struct space_peers *peers, const struct record_view *record)
{
    for (size_t i = 0; i < peers->count; i++)
        if (node_id_equal(peers->reports[i].author, record->author) &&
            peers->reports[i].version == record->version)
            return true;
    return false;
}

/* Without memory, the report counts again at the next call. */
static void add_report(struct space_peers *peers, const struct record_view *record)
{
    struct space_report *grown =
        array_grow(peers->reports, peers->count, &peers->capacity, sizeof *grown);

    if (grown == NULL)
        return;
    peers->reports = grown;
    grown[peers->count++] = (struct space_report){record->author, record->version};
}

void space_peers_follow(struct space_peers *peers, const struct node *node,
                        struct uv_instances *instances, int64_t timeout_ms)
{
    struct records_walk walk = node_walk_database_fillers(node);
    struct space_peers seen = {0};
    const char *filler;

    while ((filler = node_next_peer_filler(node, &walk)) != NULL) {
        if (!has_report(peers, &walk.record))
            uv_instances_stop_writers(instances, node_desired(node), filler, timeout_ms);
        add_report(&seen, &walk.record);
    }
    space_peers_free(peers);
    *peers = seen;
}

void space_peers_free(struct space_peers *peers)
{
    free(peers->reports);
    *peers = (struct space_peers){0};
}
