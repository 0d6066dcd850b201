/* The release step, spec.lifecycle.preUpdate: a command that runs once in the cluster for each
 * version of a workload, before any process of that version. To a commit it is one more result.
 * docs/design/builds.md has the rules. */
#ifndef COVEY_CORE_WORK_RELEASE_RELEASE_H
#define COVEY_CORE_WORK_RELEASE_RELEASE_H

#include "agent/core/commit/gates.h"
#include "agent/core/work/work.h"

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
};

/* ---- release.c: when and where a step runs ---- */

void releases_create(struct work *work);

/* At the end of a step of the node. @built: the held commit, once this node has its builds; or
 * NULL. @is_settled: no rollback can bring a removed workload back. */
void releases_update(struct work *work, const struct desired *built, bool is_settled);
void releases_forget_failures(struct work *work);

/* Whether the step that the applied workload @w waits for is done; if not, @reason says why. */
enum prerequisite_state releases_check(const struct work *work, const struct desired_workload *w,
                                       char *reason, size_t size);
/* Whether @w waits for a node that is absent or awaits a canary, so that it cannot be tried. */
bool releases_is_stalled(const struct work *work, const struct desired_workload *w);
/* Sets @progress, which is met, to the worst step of @desired that is under way or has failed. */
void releases_find_progress(const struct work *work, const struct desired *desired,
                            struct unbuilt_progress *progress);

/* Whether a step runs here on the data folder @name, or on any for NULL. */
bool releases_use_folder(const struct work *work, const char *name);

/* ---- step.c: its process ---- */

#define RELEASE_SUFFIX ".0.release" /* after a workload's name: the process of its step */

struct release *release_find(const struct work *work, const char *workload); /* NULL: none */
struct release *release_add(struct work *work, const char *workload);        /* NULL: no memory */
bool release_lists(const struct value_release *value, uint64_t version);
void release_set_done(struct work *work, struct release *release, uint64_t version);
void release_store(struct work *work, const struct release *release);
void release_fail(struct work *work, struct release *release, uint64_t version, const char *why);

/* Starts the step of @w, which belongs to @desired, on the data folder of @first. */
void release_start(struct work *work, struct release *release, const struct desired *desired,
                   const struct desired_workload *w, const struct instance *first);

/* Takes NODE_FOUND, NODE_STARTED or NODE_EXITED. False: it is not about a step. */
bool release_take_event(struct work *work, enum node_event_type type,
                        const struct node_event_instance *event);

#endif
