/* The backups that an update asks for. */
#ifndef COVEY_CORE_WORK_UPDATE_UPDATE_COPY_H
#define COVEY_CORE_WORK_UPDATE_UPDATE_COPY_H

#include "agent/core/core.h"

#define UPDATE_COPY_WAIT_MS 600000 /* after this wait the commit's health timeout runs */
#define UPDATE_COPY_CLOSED_MS 5000 /* the longest wait for a copy while no version serves */
#define UPDATE_COPY_IMAGE_MS 60000 /* the same before another image starts */
#define UPDATE_DUMP_WAIT_MS 30000  /* after which an update goes on without the dump */
#define UPDATE_COPY_REASON "waits for a backup of its data folder (backup.beforeUpdate)"

struct instance;
struct work;

struct update_copy {   /* of backup.beforeUpdate */
    uint64_t from, to; /* generations of the documents of the last update */
    bool awaited;
    mono_t since;
    int64_t older;        /* Unix seconds: copies up to this time do not count */
    bool follows_step;    /* update_copy_follow_step has published a request */
    bool is_slow;         /* the last copy took too long for clients to wait for another */
    int64_t closed_older; /* .older for the copy of the closed folder; 0: none was asked for */
    mono_t closed_since;
    uint64_t passed_number; /* of the last desired state whose version passed (copy_before.c) */
    int64_t late_until;     /* Unix seconds: a copy up to then precedes the version on trial */
    bool is_first_try;      /* that version is the first since the good one */
};

struct update_dump {           /* of the app's own server, before an update */
    uint64_t generation;       /* of the document for which it was last asked for */
    char server[INSTANCE_MAX]; /* "": it is not awaited */
    int64_t older;             /* as above */
    mono_t since;
};

/* Whether the process of @instance must not be replaced by @generation yet. Call it with each
 * update of the instance. */
bool update_copy_is_awaited(struct work *work, struct instance *instance, uint64_t generation);
void update_copy_cancel(struct work *work, struct instance *instance);

/* Like update_copy_is_awaited, for the dump of the app's own server, such as its Redis. */
bool update_dump_is_awaited(struct work *work, struct instance *instance, uint64_t generation);

/* For a release step: asks for a copy of the folder of @first, the first replica, and returns the
 * Unix time that it must be newer than; 0: none is needed. */
int64_t update_copy_ask(struct work *work, const struct instance *first);
bool update_copy_is_newer(const struct work *work, const struct instance *first, int64_t older);
void update_copy_withdraw(struct work *work, const char *workload);

/* For the order Recreate, when the old version has stopped: asks for a copy of the folder of
 * @owner, and returns whether the version of @desired must still wait for it. */
bool update_copy_awaits_closed(struct work *work, const struct desired *desired,
                               struct instance *owner);
/* Call when a new version of @owner has passed. After a release step it asks for one more copy,
 * because that version may be unable to read the earlier ones. Nothing waits for it. */
void update_copy_follow_step(struct work *work, struct instance *owner);
/* Call when the copy that was made while @owner served is complete. */
void update_copy_note_done(const struct work *work, struct instance *owner);

/* If an update waits for a copy of the folder @name, returns the Unix time that the copy must be
 * newer than; else 0. */
int64_t update_copy_wanted(const struct work *work, const char *name);

#endif
