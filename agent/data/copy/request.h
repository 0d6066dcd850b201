/* What one transfer copies, and its form as a line of text. Agents send that line to each other
 * over their link and pass it on to agent-data. Pure. */
#ifndef COVEY_DATA_COPY_REQUEST_H
#define COVEY_DATA_COPY_REQUEST_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/err.h"
#include "proto/base/id.h"
#include "proto/record/value_data.h"

#define COPY_PATH_MAX 1024 /* bytes of a source path, terminating zero included */
#define COPY_ONLY_MAX 1000 /* bytes of a path inside a folder, likewise */
#define COPY_ID_TEXT 65    /* bytes of a folder id, likewise */
#define COPY_TIME_TEXT 17  /* "20260131T093000Z" and the terminating zero */
/* The receiving agent puts this and a commit before the order for its own agent-data, which stores
 * it with the copy as the release that has written the data. No peer sees it. */
#define COPY_RELEASE_PREFIX "release "
/* The sending agent puts this there, after that, if the program can start from its files as they
 * are at any moment. */
#define COPY_ANY_MOMENT_PREFIX "any-moment "
#define COPY_KEY 32
#define COPY_LINE_MAX 2048
#define COPY_KEEP_MAX 1000
#define COPY_CURRENT_AREA "data/current"
#define COPY_EXPORT_SUFFIX ".export" /* after an instance's name: what dataFormat.export writes */

/* Where the files go on the receiving node. */
enum copy_kind {
    /* A new copy in STATE/data/copies/NAME/FOLDER/TIME (os_copies.h). Unchanged files are hard
     * links to the previous copy. Older copies of that folder id beyond the bounds are removed. */
    COPY_FILES,
    COPY_DUMP, /* the same for the output of backup.exec, which backup.restore reads */
    /* A directory that is to become an instance's folder (os_staged_path). It shares no file with a
     * copy. Its top belongs to root, so the first start gives every file to the workload's user on
     * this node. A second transfer to the same name sends only what differs in content. */
    COPY_STAGED,
    COPY_STAGED_EXACT, /* the same, but the top keeps its numeric owner too: for a pod's volume */
    /* The current copy of NAME (os_current.h). One of its two sides is patched in place. */
    COPY_CURRENT,
    COPY_KINDS,
};

struct copy_request {
    /* Relative to STATE: "instances/INSTANCE", "data/aside/INSTANCE/TIME", "data/k3s/A[/B]",
     * "data/current/INSTANCE" or "data/copies/NAME/FOLDER/TIME". The last is verified before it is
     * sent. Only a caller on the sending node may give an absolute path, whose parents must belong
     * to root. */
    char source[COPY_PATH_MAX];
    /* A program is using the source, so the sender must find an instant (instant/os_instant.h).
     * False: every file is copied byte for byte. */
    bool live;
    enum copy_kind kind;
    char name[INSTANCE_MAX];          /* usually the instance; see copy_name_valid */
    char folder[COPY_ID_TEXT];        /* copies only: the id of the folder that is copied */
    uint32_t keep;                    /* copies only: how many stay, 1 to COPY_KEEP_MAX */
    uint32_t keep_daily, keep_weekly; /* copies only: see retention.h; up to COPY_KEEP_MAX */
    uint32_t pinned[2];               /* copies only: see retention.h */
    uint32_t epoch;                   /* a current copy only: that of the folder's claim, */
    node_id origin;                   /* and its node */
    uint64_t max_bytes; /* copies only: the disk space of all of them; 0: a quarter of the disk */
    uint64_t max_rate;  /* bytes a second; 0: what the network carries without being delayed */
    /* Staged only: the one path of the source that is needed; "": all. Only the receiver knows it.
     */
    char only[COPY_ONLY_MAX];
};

/* A request with what the agents add to it. */
struct copy_order {
    struct copy_request request;
    bool send;                    /* the reader of the line sends; else it receives */
    char from[NODE_NAME_MAX + 1]; /* the name of the sending node */
    uint8_t key[COPY_KEY];        /* random, for this transfer alone */
    char release[COMMIT_TEXT];    /* see COPY_RELEASE_PREFIX; "": it is not known */
    bool takes_any_moment;        /* see COPY_ANY_MOMENT_PREFIX */
};

/* Whether @name is safe as one part of a path: a-z, A-Z, 0-9, '.', '_' and '-', not starting with
 * '.' or '-', and shorter than INSTANCE_MAX. */
bool copy_name_valid(const char *name);
const char *copy_staged_instance(const char *name); /* of INSTANCE or PREFIX_INSTANCE */

/* Whether @source has one of the relative forms, which are all that a peer may ask for. */
bool copy_source_shared(const char *source);
bool copy_source_is_copy(const char *source);
bool copy_source_is_current(const char *source);
const char *copy_source_instance(const char *source); /* whose data folder it is, or NULL */

/* Whether @path is relative, and has no empty, "." or ".." part. */
bool copy_path_is_below(const char *path);
bool copy_path_valid(const char *path); /* and is shorter than COPY_ONLY_MAX */

/* Whether @sender may store the copy @request, given the @claim of its name (NULL: none). A node
 * that was away may not know yet that its folder was replaced, and a copy of that folder would
 * count as the newest. Errors: ERR_CONFLICT. */
int copy_check_sender(const struct copy_request *request, node_id sender,
                      const struct data_claim *claim, struct err *err);

/* Whether the data called @name may be used while @node moves that of the workload @relocating,
 * which may be "", to or from a disk. Errors: ERR_BUSY. */
int copy_check_relocation(const char *node, const char *relocating, const char *name,
                          struct err *err);

bool copy_kind_is_staged(enum copy_kind kind);
const char *copy_kind_name(enum copy_kind kind); /* "files", "dump" */

/* The line starts with "copy " and has no newline. Errors of both: ERR_INVALID. */
int copy_order_write(const struct copy_order *order, char line[COPY_LINE_MAX], struct err *err);
int copy_order_read(const char *line, struct copy_order *order, struct err *err);

/* Readers for this line and for agent-data's other texts. Each reads one word and moves *@at past
 * it and the space or newline after it. False: the word is missing, too long or malformed. */
bool copy_read_word(const char **at, char *word, size_t size);
bool copy_read_number(const char **at, uint64_t *number);
bool copy_read_kind(const char **at, enum copy_kind *kind);

/* Reads "CODE MESSAGE" into @err and returns the code, which is never ERR_NONE. */
int copy_read_error(const char *text, struct err *err);

/* Of a move without a current copy. It need not be whole, because a second pass follows. */
bool copy_is_first_pass(const struct copy_request *request);
bool copy_is_last_round(const struct copy_request *request); /* of a move */
/* The last round of a move takes no snapshots, so its sender refuses it (ERR_CONFLICT) unless the
 * instance @is_stopped. Otherwise a torn database could replace the current copy. */
int copy_check_last_round(const struct copy_request *request, bool is_stopped, struct err *err);
/* Whether the sender must cancel a transfer when a process starts. @needs_stopped is the instance
 * whose last round it is, or else "". */
bool copy_is_torn_by_start(const char *needs_stopped, bool is_stopped);

#endif
