/* The encrypted connection between two agent-data processes (proto/wire/stream.h, keyed by the key
 * of the transfer). It carries short messages, and the bytes of rsync. These functions block. */
#ifndef COVEY_DATA_COPY_TRANSFER_OS_RELAY_H
#define COVEY_DATA_COPY_TRANSFER_OS_RELAY_H

#include <limits.h>

#include "agent/data/copy/request.h"

#define RELAY_TEXT_MAX (PATH_MAX + 1) /* bytes of a message, terminating zero included */
#define RELAY_NAMES_MAX 380           /* hashes in one message, of 8 bytes each */

/* The first byte of each frame, in the order of a transfer. R is the receiver, S the sender. */
enum relay_type {
    /* R: the target is locked. "STAMP TWIN 1 TRUSTS" (os_look.h). TRUSTS is 1 if the first plan may
     * have RELAY_TWIN and RELAY_SCOPE. Release 0.7 ends before it, and knows neither them nor
     * RELAY_NEXT, RELAY_CUT and RELAY_AGE. */
    RELAY_READY = 'A',
    /* S: "" and then each path of a scope (os_scope.h), followed by RELAY_NAMES for those alone. R
     * touches no other path. A second instant has a scope of its own. */
    RELAY_SCOPE = 'O',
    RELAY_TWIN = 'T', /* S, before RELAY_CHANGED or RELAY_STAGED: the twin has that file as it is */
    RELAY_CHANGED = 'C', /* S: the path of a file that has changed since that stamp */
    RELAY_VERSION = 'V', /* S: the same for a backup, as "SIZE TIME PATH" */
    RELAY_STAGED = 'X',  /* S: the path of a file that comes from the stage, and not the folder */
    RELAY_CUT = 'H', /* S: "CUT SIZE PATH" of a staged file that is sent without its last hole */
    RELAY_AGE = 'I', /* S, just before a plan or an update: the milliseconds since its instant */
    /* S: "FILES BYTES DISK-BYTES FAILED-DISK FINGERPRINT STAMP 0 TWIN-MISLEADS ONLY-STAGED
     * LOST-STAMP HOLES RELEASE". Only a stored copy has the last. Release 0.7 ends sooner. */
    RELAY_PLAN = 'P',
    RELAY_SERVE = 'N',    /* R: "snapshots" or "files"; an rsync session follows */
    RELAY_DATA = 'D',     /* both: bytes of rsync */
    RELAY_PROGRESS = 'G', /* R: "BYTES" */
    RELAY_END = 'E',      /* both: its rsync has closed the connection, with these errors */
    RELAY_SENT = 'S',     /* R: it has everything. S: the source is still the same directory */
    RELAY_NEXT = 'W', /* S, instead of that: a plan with a scope follows, for what has changed */
    /* S, likewise, after RELAY_CHANGED: R is to fetch a second instant. "1": it has another
     * fingerprint than the plan. */
    RELAY_UPDATE = 'U',
    RELAY_NAMES = 'L',  /* S, before RELAY_SENT: hashes of all names that R is to have, in base64 */
    RELAY_DONE = 'R',   /* R: "ID FILES BYTES"; the files are complete and synced */
    RELAY_FAILED = 'F', /* both, at any time: "CODE MESSAGE" */
};

struct relay;

struct relay_message {
    enum relay_type type;
    char text[RELAY_TEXT_MAX];
};

/* @fd is borrowed. The side that speaks @first must be the one that opened the connection: the
 * other agent is then known to have stopped reading from it. Errors: ERR_NOMEM, ERR_AUTH,
 * ERR_UNREACHABLE. */
int relay_open(int fd, const uint8_t key[COPY_KEY], bool first, struct relay **relay,
               struct err *err);

/* Sends @failure, unless it is NULL or came from the peer, and frees @relay, which may be NULL. */
void relay_close(struct relay *relay, const struct err *failure);

/* Errors of the following: ERR_UNREACHABLE, ERR_AUTH, ERR_INVALID, and the peer's failure. */
int relay_send(struct relay *relay, enum relay_type type, const char *text, struct err *err);
int relay_receive(struct relay *relay, struct relay_message *message, struct err *err);
int relay_expect(struct relay *relay, enum relay_type type, struct relay_message *message,
                 struct err *err);
int relay_unexpected(const struct relay_message *message, struct err *err); /* ERR_INVALID */

/* Whether the error that a function has returned was reported by the peer. */
bool relay_peer_failed(const struct relay *relay);

struct relay_session {
    int from, to; /* sockets of the local rsync, which may be the same; borrowed */
    int errors;   /* a file with its standard error; the start of it is sent to the peer */
    char peer_errors[ERR_TEXT_MAX];
    int watched; /* another descriptor, or -1 */
    /* @watched is readable. False: it has ended. */
    bool (*readable)(void *context);
    void (*progress)(void *context, const char *text); /* RELAY_PROGRESS came; may be NULL */
    /* Called ten times a second; may be NULL. It may write a RELAY_PROGRESS text. */
    int (*tick)(void *context, char *progress, size_t size, struct err *err);
    void *context;
};

/* Carries bytes in both directions until both rsyncs have closed their connections. */
int relay_run(struct relay *relay, struct relay_session *session, struct err *err);

#endif
