/* The flock: who belongs to it and who is here, what each node says of itself, who hears whom.
 *
 * Calls nothing but the machines of proto/member and proto/record. What others have to know of is
 * kept as news until node.c hands it on. */
#ifndef COVEY_CORE_FLOCK_FLOCK_H
#define COVEY_CORE_FLOCK_FLOCK_H

#include "agent/core/core.h"
#include "proto/member/member.h"
#include "proto/record/record.h"

#define FLOCK_PATHS_MS 5000    /* between looks at what is heard of whom */
#define FLOCK_SETTLED_MS 30000 /* a member that was gone gets work again after this */

struct peer {
    node_id id;
    struct value_head head;
    struct value_facts facts;
    struct value_commit commit;
    struct value_keys keys;
    bool self;
    bool quarantined; /* two machines use its identity: it gets nothing to do */
    uint8_t state;    /* enum member_state; MEMBER_ALIVE for self */
    mono_t since;     /* of the state */
    bool was_gone;    /* dead longer than the hold-down; cleared when settled again */
    const struct desired_map *labels;
};

struct flock_news {
    node_id author;
    char key[RECORD_KEY_MAX]; /* of its record that is new; "": it is back, and hosts on its side of
                               * the network may believe who held an address there */
};

struct flock {
    const struct core *core;
    struct outbox *outbox;
    struct membership *members;
    struct records *records;
    struct membership_out members_out;
    struct records_out records_out;
    uint64_t root;      /* of the records, as the probes carry it */
    struct peer *peers; /* self included; sorted by id */
    size_t peer_count;
    struct value_paths paths; /* as published */
    mono_t paths_told;
    mono_t paths_next;
    mono_t load_told;
    mono_t settles_at;   /* a hold-down or settling ends */
    bool members_moved;  /* members, their labels or facts changed: placement is looked at again */
    bool services_moved; /* records "lb…" changed */
    bool records_moved;  /* what workloads say of themselves, or who is here, changed */
    uint64_t published;  /* counts what this node has said of its workloads */
    struct flock_news *news;
    size_t news_next, news_count, news_room;
};

int flock_create(struct flock *flock, const struct core *core, struct outbox *outbox,
                 struct err *err);
void flock_free(struct flock *flock);

/* ---- events ---- */
void flock_message(struct flock *flock, const struct node_event_message *event);
void flock_heard(struct flock *flock, const struct node_event_message *event);
void flock_admit(struct flock *flock, const struct node_event_peer *event);
void flock_revoke(struct flock *flock, node_id id);
void flock_quarantine(struct flock *flock, const struct node_event_quarantine *event);
void flock_keys(struct flock *flock, const struct value_keys *keys);
void flock_address(struct flock *flock, const struct addr *addr);
void flock_drain(struct flock *flock, bool on);
void flock_gateway(struct flock *flock); /* it has answered */
void flock_leave(struct flock *flock);
void flock_tick(struct flock *flock);
mono_t flock_deadline(const struct flock *flock);
void flock_settle(struct flock *flock); /* at the end of a step */
void flock_labels(struct flock *flock); /* after the desired state changed */

/* The next of what is new; false: that was all. */
bool flock_next(struct flock *flock, struct flock_news *news);

/* ---- who is here ---- */
struct peer *flock_self(const struct flock *flock);
struct peer *flock_find(const struct flock *flock, node_id id); /* NULL: none */
const char *flock_name(const struct flock *flock, node_id id);  /* or "an unknown node" */
bool flock_present(const struct peer *peer);                    /* alive or suspect */
int64_t flock_seek_ms(const struct flock *flock);               /* node_seek_ms */
bool flock_usable(struct flock *flock, struct peer *peer);      /* may be given work now */
bool flock_streams(const struct flock *flock, node_id peer);    /* it is reached over TCP alone */
/* What @observer says of its paths; of this node the present state. */
bool flock_paths(const struct flock *flock, const struct peer *observer, struct value_paths *paths);

/* ---- what this node says of itself ---- */
void flock_publish(struct flock *flock, const char *key, const uint8_t *value, size_t len);
void flock_unpublish(struct flock *flock, const char *key);
/* load.c: how busy the machine is, told when it has moved much, or was not told for long. */
void flock_load(struct flock *flock, const struct value_load *load);
/* All of it VALUE_LOAD_NONE where @peer does not say. */
void flock_load_of(const struct flock *flock, const struct peer *peer, struct value_load *load);
/* What is wrong with it, in a record "trouble/SUBJECT" and in the events, once each. */
void flock_trouble(struct flock *flock, const struct node_event_trouble *event);
bool flock_troubled(const struct flock *flock, const struct peer *peer, const char *subject);

/* members.c and records.c call each other: who is here decides what is asked of whom, and what is
 * said of a node decides where it is probed. */
void flock_members_step(struct flock *flock, const struct membership_event *event);
void flock_records_step(struct flock *flock, const struct records_event *event);
struct peer *flock_add(struct flock *flock, node_id id); /* NULL: no memory */
void flock_take_head(struct flock *flock, struct peer *peer, const struct value_head *head);
void flock_forget(struct flock *flock, node_id id);
void flock_tell(struct flock *flock, node_id author, const char *key); /* news */
void flock_paths_tick(struct flock *flock);

#endif
