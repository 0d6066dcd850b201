/* The cluster ("flock"): its members, which are present, what each publishes, and who hears whom.
 *
 * This code calls only the state machines of proto/member and proto/record. Changes that other
 * parts need are queued as news, which node.c dispatches. */
#ifndef COVEY_CORE_FLOCK_FLOCK_H
#define COVEY_CORE_FLOCK_FLOCK_H

#include "agent/core/core.h"
#include "proto/member/member.h"
#include "proto/record/record.h"
#include "proto/record/value_codec.h"
#include "proto/record/value_progress.h"

#define FLOCK_PATHS_MS 5000    /* interval between checks of the network paths */
#define FLOCK_SETTLED_MS 30000 /* a member that returns gets its replicas back after this long */
#define FLOCK_MOVED_MS 60000   /* a member's address counts as new for this long */
#define FLOCK_DISK "disk"      /* the subject of the trouble with a node's disk */

struct absence {         /* of a member; see absence.c */
    bool is_watched;     /* it was present in this run, and is not alive now */
    bool is_asked;       /* its machine has yet to answer the last ARP request */
    bool may_have_moved; /* to another address, so silence at the known one shows nothing */
    mono_t greeted_at;   /* when it was last sent a message at another address */
    unsigned ignored;    /* requests in a row, during each of which the router answered */
    unsigned unheard;    /* requests in a row that not even the router answered */
    mono_t outage_at;    /* when the network was last seen to be down; MONO_ZERO: not recently */
    mono_t ask_at;
    mono_t answered_at; /* its machine's last answer in this absence; MONO_ZERO: none */
    mono_t lost_at; /* when its last failure began that cost it its replicas; MONO_ZERO: never */
    uint32_t lost_boot;
    bool has_relapsed;
};

struct peer {
    node_id id;
    struct value_head head;
    struct value_facts facts;
    struct value_commit commit;
    struct value_revisions revisions; /* all zero for self, as are the next two */
    struct open_app *open_apps;       /* those of its record "progress"; malloc */
    size_t open_count;
    struct value_keys keys;
    bool self;
    bool quarantined; /* two machines use its identity, so it gets no work */
    uint8_t state;    /* enum member_state; MEMBER_ALIVE for self */
    mono_t since;     /* when state changed */
    bool was_gone;    /* it has lost its replicas while absent; cleared when settled again */
    struct absence absence;
    const struct desired_map *labels;
    mono_t reset_at;    /* its restart dropped its records; MONO_ZERO: all have come again since */
    mono_t matched_at;  /* of its last probe that showed the same records as this node has */
    mono_t called_dead; /* when its last probe said that this node is dead; else MONO_ZERO */
    mono_t unheard_until; /* it has said so again, although this node had answered */
};

struct flock_news {
    node_id author;
    /* The changed or deleted record. "": the author is back, so hosts near it may have stale ARP
     * entries. */
    char key[RECORD_KEY_MAX];
};

struct flock {
    const struct core *core;
    struct outbox *outbox;
    struct membership *members;
    struct records *records;
    struct membership_out members_out;
    struct records_out records_out;
    uint64_t root;      /* hash of the records, as sent in probes */
    struct peer *peers; /* self included; sorted by id */
    size_t peer_count;
    struct value_paths paths; /* as published */
    mono_t paths_told;
    mono_t paths_next;
    mono_t load_published;
    mono_t stale_until;       /* after a pause of this process, present members may long be gone */
    mono_t moved_until;       /* a member's address is new until then */
    mono_t settles_at;        /* when the next hold-down or settling time ends */
    unsigned router_asks;     /* left, while the router has never answered (absence.c) */
    mono_t asks_at;           /* when absence.c next asks a machine by ARP */
    uint8_t disk_problem;     /* of this node: enum problem_code */
    bool is_told_to_drain;    /* by its owner, or for a shutdown */
    bool yields;              /* it drains itself (fitness.c) */
    bool members_changed;     /* members, labels or facts changed: recompute placement */
    bool services_changed;    /* "lb…" records changed */
    bool data_changed;        /* records about data folders changed */
    bool claims_changed;      /* "claims/…" records among them */
    bool k3s_reported;        /* some peer has published the record "k3s" */
    bool records_changed;     /* the present members changed, or all records of one */
    uint64_t published;       /* counts this node's changes to its workload records */
    uint64_t progress_number; /* counts the peers' changes to their records about commits */
    struct flock_news *news;
    size_t news_next, news_count, news_capacity;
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
void flock_gateway(struct flock *flock); /* the gateway has answered */
void flock_host_answered(struct flock *flock, const struct node_event_host *host);
void flock_leave(struct flock *flock);
void flock_begin_step(struct flock *flock);
void flock_tick(struct flock *flock);
mono_t flock_deadline(const struct flock *flock);
void flock_settle(struct flock *flock); /* at the end of a step */
void flock_labels(struct flock *flock); /* after the desired state changed */

/* Pops the next queued change; false: there are no more. */
bool flock_next(struct flock *flock, struct flock_news *news);

/* ---- members ---- */
struct peer *flock_self(const struct flock *flock);
struct peer *flock_find(const struct flock *flock, node_id id); /* NULL: none */
const char *flock_name(const struct flock *flock, node_id id);  /* or "an unknown node" */
bool flock_present(const struct peer *peer);                    /* alive or suspect */
int64_t flock_seek_ms(const struct flock *flock);               /* implements node_seek_ms */
bool flock_usable(struct flock *flock, struct peer *peer);      /* may be given work now */
bool flock_settling(struct flock *flock, struct peer *peer);    /* has only just returned */
/* Whether this node may still lack what @peer has published while they had no contact. */
bool flock_may_lack_records(const struct flock *flock, const struct peer *peer);
bool flock_streams(const struct flock *flock, node_id peer); /* it is reachable only over TCP */
/* Whether the machine of @peer is shown to be gone. It is still usable during the hold-down. */
bool flock_is_gone(const struct flock *flock, const struct peer *peer);
/* Whether @peer is dead although its machine answers, as when only its agent has ended. */
bool flock_machine_answers(const struct peer *peer, mono_t now);
bool flock_has_moved(const struct flock *flock); /* a member's address is new */
/* Whether this node hears @peer, but is not heard by it. Its records are then out of date. */
bool flock_unheard_by(const struct peer *peer, mono_t now);
bool flock_has_64_bit_kernel(const struct flock *flock, const struct peer *peer);

/* Debian's name for the architecture of @peer; "" if it has not published one. */
void flock_architecture(const struct flock *flock, const struct peer *peer, char *name,
                        size_t size);
/* The paths that @observer publishes; for this node, the current ones. */
bool flock_paths(const struct flock *flock, const struct peer *observer, struct value_paths *paths);

/* ---- failing disks ---- */
/* The enum problem_code that @peer has reported last for its disk; PROBLEM_GENERAL: none. */
uint8_t flock_disk_problem(const struct flock *flock, const struct peer *peer);
bool flock_update_yield(struct flock *flock); /* true: .yields has changed */
/* Whether @peer drains because of its disk, and so still runs what no other node can. */
bool flock_is_last_resort(const struct flock *flock, const struct peer *peer);

/* ---- the records of any member ---- */
bool flock_has_record(const struct flock *flock, node_id author, const char *key);
/* Decodes a record into @value, the struct of @codec. False: the record is missing or malformed,
 * and @value is all zero. */
bool flock_read(const struct flock *flock, node_id author, const char *key,
                const struct value_codec *codec, void *value);

/* ---- what this node publishes ---- */
void flock_publish(struct flock *flock, const char *key, const uint8_t *value, size_t len);
/* Encodes @value, the struct of @codec, and publishes it. False: a field is out of its range. */
bool flock_publish_value(struct flock *flock, const char *key, const struct value_codec *codec,
                         const void *value);
void flock_unpublish(struct flock *flock, const char *key);
/* Publishes the machine's load if it changed a lot, or was last published long ago. */
void flock_load(struct flock *flock, const struct value_load *load);
/* Reads the load of @peer. All fields are VALUE_LOAD_NONE if it publishes none. */
void flock_load_of(const struct flock *flock, const struct peer *peer, struct value_load *load);
/* Reports a problem of this node once, in an event and in the record "trouble/SUBJECT". */
void flock_trouble(struct flock *flock, const struct node_event_trouble *event);
void flock_problem(struct flock *flock, const char *subject, const struct problem *problem);
bool flock_troubled(const struct flock *flock, const struct peer *peer, const char *subject);

/* members.c and records.c call each other: membership decides with whom records are synced, and a
 * node's records give the address at which it is probed. */
void flock_members_step(struct flock *flock, const struct membership_event *event);
void flock_records_step(struct flock *flock, const struct records_event *event);
struct peer *flock_add(struct flock *flock, node_id id); /* NULL: no memory */
void flock_set_head(struct flock *flock, struct peer *peer, const struct value_head *head);
void flock_forget(struct flock *flock, node_id id);
void flock_queue_news(struct flock *flock, node_id author, const char *key); /* for flock_next */
bool flock_is_progress_key(const char *key);
void flock_read_progress(struct flock *flock, node_id author); /* after such a record has changed */
void flock_paths_tick(struct flock *flock);
void absence_state_changed(struct flock *flock, struct peer *peer, bool was_present);
void absence_note_loss(struct flock *flock, struct peer *peer); /* its replicas go elsewhere */
int64_t absence_settling_ms(const struct flock *flock, const struct peer *peer);
/* Whether @peer is silent while the router is too, or was so a moment ago, or while addresses
 * change. It then probably runs. */
bool absence_is_network_outage(const struct peer *peer);
/* Whether the agent of @peer has run throughout the absence that last cost it its replicas. */
bool absence_was_cut_off(const struct flock *flock, const struct peer *peer);
void absence_own_address_changed(struct flock *flock);
void absence_note_probe(struct peer *peer); /* one has come from @peer */
void absence_gateway_answered(struct flock *flock);
void absence_tick(struct flock *flock);

/* Workload records are many, so a change only marks an app, and work/ reads them on demand. */
bool flock_is_for_work(const char *key);

#endif
