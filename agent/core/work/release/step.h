/* The state of each workload's release step, and its process. For release/ and core/points. */
#ifndef COVEY_CORE_WORK_RELEASE_STEP_H
#define COVEY_CORE_WORK_RELEASE_STEP_H

#include "agent/core/work/work.h"

struct release_point { /* the restore point before a step */
    uint64_t version;  /* of that step; 0: none is asked for */
    uint64_t number;   /* of the request */
    bool is_made;
    char app[NODE_NAME_MAX + 1];
};

struct release {
    struct node_release own;       /* as published */
    uint64_t running;              /* the version whose step runs here; 0: none */
    uint64_t failed;               /* the version whose step has failed here; 0: none */
    uint64_t backed_up;            /* the version for which a backup is awaited, or was made */
    int64_t since;                 /* Unix seconds: when the last step began */
    int64_t older;                 /* Unix seconds: a newer backup is awaited; 0: none is */
    mono_t asked_at;               /* for that backup */
    bool elsewhere;                /* a peer runs a step */
    bool stalled;                  /* the node that has to run the step cannot do so now */
    char reason[VALUE_REASON_MAX]; /* why the step is not done */
    char failure[VALUE_REASON_MAX];
    struct release_point point;
};

struct releases {
    struct release *items;
    size_t count;
    uint64_t point_requests;
};

struct release *release_find(const struct work *work, const char *workload); /* NULL: none */
struct release *release_add(struct work *work, const char *workload);        /* NULL: no memory */
void release_set_done(struct work *work, struct release *release, uint64_t version);
void release_set_undone(struct work *work, struct release *release, uint64_t version);
void release_store(struct work *work, const struct release *release);
void release_fail(struct work *work, struct release *release, uint64_t version, const char *why);

/* Asks for a restore point, and returns whether the step of @w must still wait for it. */
bool release_awaits_point(struct work *work, struct release *release, const struct desired *desired,
                          const struct desired_workload *w, const struct instance *first);

/* Starts the step of @w, which belongs to @desired, on the data folder of @first. */
void release_start(struct work *work, struct release *release, const struct desired *desired,
                   const struct desired_workload *w, const struct instance *first);

#endif
