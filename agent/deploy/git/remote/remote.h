/* Decides what a node does with the cluster's Git remote, and names what stands in the way.
 * docs/design/remote.md explains it. Pure.
 *
 * The *shared* commit is the newest one that this node has seen both there and on its own branch.
 *
 * R1. The remote's branch only ever moves forward, so nothing there is overwritten.
 * R2. A remote that has lost the shared commit was rewritten. Nothing is sent or taken then: a push
 *     would publish again what somebody has removed.
 * R3. A node that has not seen the lost commit there believes a node that has.
 * R4. A file that looks like a secret is sent only with the owner's consent to such files.
 * R5. A connection without history sends the files of a head, and none of the cluster's commits. */
#ifndef COVEY_GIT_REMOTE_REMOTE_H
#define COVEY_GIT_REMOTE_REMOTE_H

#include <stdbool.h>
#include <stddef.h>

#include "agent/desired/settings/remote_name.h"
#include "proto/base/advice.h"
#include "proto/base/err.h"

#define REMOTE_URL_MAX 256 /* bytes, terminating zero included */
#define REMOTE_WEB_URL_MAX (REMOTE_URL_MAX + 16)
#define REMOTE_SAID_MAX 4096 /* bytes that are kept of what Git, ssh and the server print */

enum remote_state {
    REMOTE_SYNCING,
    REMOTE_IN_SYNC,
    REMOTE_BEHIND, /* it lacks commits of this node, and has no others */
    REMOTE_AHEAD,  /* it has commits that this node lacks */
    REMOTE_REWRITTEN,
    REMOTE_HELD, /* R3 */

    REMOTE_UNREACHABLE, /* these five: a fetch fails */
    REMOTE_HOST_KEY_CHANGED,
    REMOTE_KEY_REFUSED,
    REMOTE_NO_REPOSITORY,
    REMOTE_FETCH_REFUSED, /* for a reason that is not the network */

    REMOTE_NEEDS_CONSENT, /* these six: a push is withheld, or fails */
    REMOTE_READ_ONLY,
    REMOTE_PROTECTED,
    REMOTE_FILE_REFUSED,
    REMOTE_SECRET_REFUSED,
    REMOTE_DECLINED,

    REMOTE_COMMIT_REFUSED, /* these two: its commit is not taken */
    REMOTE_DIVERGED,

    REMOTE_SEALED, /* these three: the connection is not used */
    REMOTE_OTHER_CLUSTER,
    REMOTE_SIGNED,
    REMOTE_STATES,
};

static inline bool remote_is_push_refusal(enum remote_state state)
{
    return state >= REMOTE_NEEDS_CONSENT && state <= REMOTE_DECLINED;
}

struct remote_facts {
    bool is_equal;               /* the remote's branch stands at this node's head */
    bool is_contained;           /* this node has all that the remote has, which may be nothing */
    bool has_lost_shared;        /* there is a shared commit, and the remote lacks it */
    bool is_rewritten_elsewhere; /* as another node reports */
};

/* One of REMOTE_IN_SYNC to REMOTE_HELD. Only REMOTE_BEHIND allows a push. */
enum remote_state remote_compare(const struct remote_facts *facts);

/* ---- remote_url.c ---- */

/* Accepts "USER@HOST:PATH" and "ssh://[USER@]HOST[:PORT]/PATH", and writes the https address at
 * which a Git host serves such a repository. Errors: ERR_INVALID. */
int remote_check_url(const char *url, char web_url[REMOTE_WEB_URL_MAX], struct err *err);

/* ---- remote_failure.c: reads what other programs have @said ---- */

enum remote_state remote_judge_fetch(const char *said);
enum remote_state remote_judge_push(const char *said);

/* Copies the lines that have a word, in printable ASCII and without Git's prefix "remote:". */
void remote_clean_message(const char *said, char *text, size_t size);

/* ---- remote_problem.c ---- */

#define REMOTE_TROUBLE_PAUSED "remote/paused" /* subjects of troubles */
#define REMOTE_TROUBLE_REFUSED "remote/refused"
#define REMOTE_TROUBLE_REWRITTEN "remote/rewritten"

const char *remote_state_name(enum remote_state state); /* "InSync" */

/* Describes @state, with the first line of @message if that helps. @message is NULL for a reader
 * who has all of it. Returns the subject of the trouble, or NULL if the status need not report it.
 */
const char *remote_describe(enum remote_state state, const char *message, struct problem *problem);

#endif
