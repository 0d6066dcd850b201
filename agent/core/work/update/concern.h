/* Which apps the events since the last settling concern. Only their instances are updated, with
 * those that wait for them, and only their groups are judged. What may concern every instance sets
 * work.dirty instead. docs/design/loop.md has the rules. */
#ifndef COVEY_CORE_WORK_UPDATE_CONCERN_H
#define COVEY_CORE_WORK_UPDATE_CONCERN_H

#include "agent/desired/desired.h"

#define CONCERN_WORDS 64

struct instance;
struct work;

/* Names are hashed to bits. A collision costs a needless update, and loses none. */
struct concern {
    bool has_all;
    bool has_pair;      /* one of the workloads is a pair */
    uint64_t workloads; /* revisions_workload_bit of each; 0: none is marked */
    uint64_t apps[CONCERN_WORDS];
};

/* Something about an instance of @w has changed, on any node. NULL: its workload is not known. */
void concern_mark(struct work *work, const struct desired_workload *w);
/* The same for the workload or instance @name. Returns that workload, or NULL. */
const struct desired_workload *concern_mark_name(struct work *work, const char *name);
/* Marks the instances that name a service, because they may wait for its stable address. */
void concern_mark_clients(struct work *work);

bool concern_is_pending(const struct work *work); /* an instance may need an update */
/* Returns the marks and clears them. They stay in work.unjudged. */
struct concern concern_take(struct work *work);

void concern_add_app(struct concern *concern, const char *app);
bool concern_has_app(const struct concern *concern, const char *app);
bool concern_has_instance(const struct concern *concern, const struct instance *instance);

#endif
