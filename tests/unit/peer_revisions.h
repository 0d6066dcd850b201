/* Gives a node's peer the revisions that its record "progress" would. */
#ifndef COVEY_TESTS_PEER_REVISIONS_H
#define COVEY_TESTS_PEER_REVISIONS_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "agent/core/node_parts.h"

/* Each app of @node has a candidate of the peer's head in @state, and else runs the commit that has
 * passed there. With CANDIDATE_NONE no app has one. */
static inline void peer_revisions_set(struct node *node, node_id id, struct value_revisions summary,
                                      uint8_t state)
{
    const struct revisions *all = &node->commits.revisions;
    struct peer *peer = flock_find(&node->flock, id);
    struct open_app open = {.good_place = summary.passed_place,
                            .candidate = {.revision_place = summary.head_place,
                                          .place = summary.head_place,
                                          .group = hash64_string(summary.head),
                                          .state = state}};

    memcpy(open.good, summary.passed, COMMIT_TEXT);
    memcpy(open.candidate.commit, summary.head, COMMIT_TEXT);
    memcpy(open.candidate.revision, summary.head, COMMIT_TEXT);
    free(peer->open_apps);
    peer->open_apps = calloc(all->count + 1, sizeof open);
    assert_non_null(peer->open_apps);
    peer->open_count = state != CANDIDATE_NONE ? all->count : 0;
    for (size_t i = 0; i < peer->open_count; i++) {
        memcpy(open.name, all->apps[i].name, sizeof open.name);
        peer->open_apps[i] = open;
    }
    peer->revisions = summary;
    node->flock.progress_number++;
}

#endif
