/* Gets images from other Pis, and gives them theirs. agentd only finds the Pi (maker.h) and opens
 * the connection. agent-data encrypts that, and agent-layers speaks on it. Loop thread only. */
#ifndef COVEY_BUILDS_PEERS_UV_PEER_IMAGES_H
#define COVEY_BUILDS_PEERS_UV_PEER_IMAGES_H

#include "agent/cluster/link/wire.h"
#include "agent/deploy/builds/uv_builder.h"

#define PEER_IMAGES_SENDS_MAX 4 /* at a time; a further Pi asks another, or waits */

struct peer_images { /* starts as {0}, but for the first three members */
    struct builder *builder;
    struct wire *wire;
    const char *carrier; /* agent-data */

    struct image_search *searches;
    struct image_process *processes;
};

/* As builder.ask_peers and wire.image, for a struct peer_images. */
int peer_images_ask(void *images, const struct plan_item *item);
void peer_images_serve(void *images, node_id peer, const char *request,
                       struct link_request *ticket);

/* Ends the transfers with Pis that have gone, which TCP would notice only after minutes. Call it
 * periodically. */
void peer_images_check(struct peer_images *images);

void peer_images_close(struct peer_images *images);

#endif
