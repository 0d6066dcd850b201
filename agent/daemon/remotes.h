/* Polls this node's Git remotes: the one that the cluster is connected to, or else those of
 * agent.yaml, which are only read. The network has a worker of its own, so that an outage delays no
 * commit. docs/design/remote.md explains it. Call on the loop thread only. */
#ifndef COVEY_DAEMON_REMOTES_H
#define COVEY_DAEMON_REMOTES_H

#include "agent/deploy/git/remote/os_connection.h"
#include "agent/deploy/git/uv_sync.h"
#include "agent/runtime/journal.h"
#include "agent/runtime/queue.h"
#include "agent/runtime/self.h"

struct trust;

struct remotes {
    struct self *self;
    struct journal *journal;
    struct queue *queue;
    const struct trust *trust;
    const struct git_repo *repo;
    void (*idle)(void *context); /* a poll has ended */
    void *context;

    struct uv_sync *sync;
    struct worker *worker; /* NULL until it is needed */
    uv_timer_t timer;
    _Atomic bool is_closing; /* the worker's programs read it */
    bool is_polling;         /* until the sync has judged what a connection has fetched */
    bool is_wanted;          /* another poll follows */
    char head[COMMIT_TEXT];
    uint64_t head_digest; /* of the connection in .head; 0: it has none */

    bool is_silent; /* the last poll got no answer */
    mono_t silent_since;
    char silence[ERR_TEXT_MAX]; /* why */
    int64_t answered_s;         /* Unix seconds of the last answer; 0: none yet */

    /* Of the connection. */
    enum remote_state state;
    char message[REMOTE_SAID_MAX]; /* what is known beyond .state */
    const char *trouble;           /* the subject that is reported, or NULL */
    char commit[COMMIT_TEXT];      /* of the remote, at its last answer */
    unsigned polls_until_push;     /* after a refusal, because each push sends all files again */
    unsigned polls_unopened;       /* since the head has got its connection */
    bool is_alone_in_trouble;      /* at the last remotes_check */
    bool has_left_merge;           /* to another node, at the last poll */
};

/* Set the borrowed members first. */
void remotes_open(struct remotes *remotes, struct uv_sync *sync);

/* Cancels what runs. The caller closes the timer, and stops the worker. */
void remotes_close(struct remotes *remotes);

/* Polls now, or after the poll that is under way. A refused push is tried again. */
void remotes_poll(struct remotes *remotes);

/* Call it periodically. Polls once when no other node has this node's trouble any more. */
void remotes_check(struct remotes *remotes);

/* The branch has a new @head. remotes_resume sends it, once the sync is idle. */
void remotes_note_head(struct remotes *remotes, const struct desired *head);
void remotes_resume(struct remotes *remotes);

/* The answer to uv_sync_offer. */
void remotes_take_result(struct remotes *remotes, enum offer_result result, const char *reason);

bool remotes_are_busy(const struct remotes *remotes);
bool remotes_is_connected(const struct remotes *remotes);

/* Whether the node follows remotes of agent.yaml, which would lack a commit that it makes. */
bool remotes_are_read_only(const struct remotes *remotes);

/* Opens the connection of the head. Errors: ERR_NOTFOUND (it has none), ERR_BUSY (it is not applied
 * yet), and others if this node cannot open it. */
int remotes_read_connection(const struct remotes *remotes, struct connection *connection,
                            struct err *err);

void remotes_name_cluster(const struct remotes *remotes, char id[CONNECTION_ID_MAX]);
struct connection_site remotes_find_site(const struct remotes *remotes);

/* Creates .worker unless it exists. */
int remotes_need_worker(struct remotes *remotes, struct err *err);

#endif
