/* Runs one-off commands on this node, each for as long as its client keeps asking, or to its end if
 * it is an operation (proto/wire/one_off.h). The process has a shim and the sandbox of its
 * workload, like a release step. Loop thread only. */
#ifndef COVEY_ONE_OFF_UV_ONE_OFFS_H
#define COVEY_ONE_OFF_UV_ONE_OFFS_H

#include <jansson.h>

#include "agent/core/node_one_off.h"
#include "agent/data/folders/uv_folders.h"
#include "agent/deploy/git/os_git.h"
#include "agent/supervisor/instance/uv_instances.h"

struct one_offs {
    struct self *self;
    struct journal *journal;
    struct queue *queue;
    struct folders *folders;
    struct uv_instances *instances; /* NULL: closed */
    const struct platform *platform;
    const struct git_repo *repo;
    struct worker **git; /* NULL during shutdown */

    struct one_off_session *sessions[ONE_OFFS_MAX];
};

/* Answers one exchange, from outside a step of the node. NULL: no memory. */
json_t *one_offs_exchange(struct one_offs *all, const json_t *request, bool is_from_peer);

/* Call with each event of the instances, before the node gets it. */
void one_offs_note_event(struct one_offs *all, const struct node_event *event);

bool one_offs_have_operation(const struct one_offs *all); /* one that is under way */

void one_offs_close(struct one_offs *all); /* kills the commands */

#endif
