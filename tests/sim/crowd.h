/* A flock of nodes that have membership and records, and nothing else, on a simulated network; with
 * the model of what each node said last, and the invariants that hold after every step. */
#ifndef COVEY_TESTS_CROWD_H
#define COVEY_TESTS_CROWD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/member/member.h"
#include "proto/record/record.h"
#include "tests/lib/simnet.h"

#define FLOCK_KEYS 24                      /* keys that a node's model writes, besides the head */
#define FLOCK_WIRE_OVERHEAD (24 + 16 + 28) /* envelope, IPv4 and UDP headers of a datagram */
/* A frame of a TCP session, its headers, and the segment that acknowledges it. */
#define FLOCK_STREAM_OVERHEAD (20 + 52 + 52)

struct crowd_options {
    size_t nodes;
    uint64_t seed;
    bool strangers;       /* nodes know only node 0 at first, and it nobody */
    bool acquainted;      /* nodes have heard of each other before: they start alive */
    bool streams;         /* there is TCP between them */
    int64_t handshake_ms; /* a first message between two, since either has started, waits up to so
                           * long for a session, and what follows it waits as long as it does */
    bool bare;            /* no records, and no model of them: for thousands of nodes */
};

/* What one node thinks of another: its state, and since when in ms after SIMNET_START. */
struct crowd_opinion {
    uint32_t since;
    uint8_t state;
};

/* What one node saw of another's records. */
struct crowd_seen {
    uint64_t version;              /* complete up to */
    uint64_t keys[FLOCK_KEYS + 1]; /* highest version; the head is the last */
};

struct crowd_context {
    struct crowd *crowd;
    size_t node;
};

struct crowd_node {
    struct crowd_context context; /* of the callbacks */
    node_id id;
    struct addr addr;
    uint32_t boot;
    uint32_t lowest_boot; /* ever used */
    uint32_t moves;
    bool revoked;
    bool sick; /* what is thought of it, and what it thinks, is counted apart */
    mono_t started;
    mono_t crashed; /* MONO_NEVER while up */
    struct membership *members;
    struct records *records;
    uint64_t root;
    uint32_t truth[FLOCK_KEYS]; /* value of each key in this life; 0: none */
    struct crowd_opinion *opinions;
    struct crowd_seen *seen; /* NULL in a bare flock */
};

struct crowd_place {
    node_id id;
    size_t node;
};

struct crowd {
    struct crowd_options options;
    struct simnet *net;
    size_t count;
    struct crowd_node *nodes;
    struct crowd_place *places; /* ascending by id */
    mono_t *sessions;           /* lower index * count + higher: there from then on; NULL: always */
    bool *revoked_at;           /* observer * count + subject; NULL: nobody is */
    struct membership_out *members_out;

    /* Statistics since crowd_reset_counts. */
    uint64_t deaths_false; /* (observer, subject) declared dead while up and not paused */
    uint64_t deaths_sick;  /* of them those that a sick node declared, or that it suffered */
    uint64_t suspicions_false;
    uint64_t conflicts;
    const char *broken; /* the invariant that failed, NULL: none */
};

struct crowd *crowd_create(const struct crowd_options *options);
void crowd_destroy(struct crowd *f);

/* Runs to @until; false when an invariant failed (f->broken). Scripted events go to @script. */
bool crowd_run(struct crowd *f, mono_t until,
               void (*script)(struct crowd *f, uint64_t tag, void *ctx), void *ctx);

void crowd_crash(struct crowd *f, size_t node);
/* @lost: the boot number falls below all that it ever had, as after the loss of the store. */
void crowd_restart(struct crowd *f, size_t node, bool lost);
void crowd_move(struct crowd *f, size_t node); /* it gets another address */
void crowd_leave(struct crowd *f, size_t node);
void crowd_revoke_at(struct crowd *f, size_t observer, size_t subject);
void crowd_write(struct crowd *f, size_t node);                  /* sets or deletes a random key */
void crowd_greet(struct crowd *f, size_t node, size_t other);    /* introduces itself once more */
void crowd_discover(struct crowd *f, size_t node, size_t other); /* learns its address by a hint */
void crowd_reset_counts(struct crowd *f);

/* Whether every running node sees exactly the running ones as alive, and all others not. */
bool crowd_views_whole(const struct crowd *f);
/* Whether every running node holds exactly what the running authors said in this life. */
bool crowd_records_equal(const struct crowd *f);
bool crowd_sees(const struct crowd *f, size_t observer, size_t subject, uint8_t state);
/* When the observer came to its present opinion. */
mono_t crowd_since(const struct crowd *f, size_t observer, size_t subject);
/* Whether the observer hears the subject over TCP alone. */
bool crowd_streams(const struct crowd *f, size_t observer, size_t subject);
/* Whether every running node holds what the author said last. */
bool crowd_heard(const struct crowd *f, size_t author);
/* Whether every running node has the node at its present address. */
bool crowd_located(const struct crowd *f, size_t node);

/* One line about the first difference, for a failed run. */
void crowd_explain(const struct crowd *f);

#endif
