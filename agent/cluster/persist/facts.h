/* Small values that the store keeps for the next start. Each has a member in struct known and a row
 * in the table in facts.c, which says how it is read and written. */
#ifndef COVEY_PERSIST_FACTS_H
#define COVEY_PERSIST_FACTS_H

#include "agent/core/commit/migration.h"
#include "agent/core/machine/suspend.h"
#include "agent/core/node.h"
#include "agent/core/revision/release_log.h"
#include "store/store.h"

enum fact {                /* each with the type of its value */
            FACT_DRAIN,    /* bool: a node stays drained across restarts */
            FACT_REGISTER, /* bool: EFFECT_GATEWAY_KEEP */
            FACT_ROUTER,   /* VALUE_MAC bytes: EFFECT_ROUTER */
            FACT_MARKS,    /* struct rollout_marks, without its failure */
            FACT_FAILURE,  /* struct value_failure */
            FACT_SUSPEND,  /* struct suspension, one for each app */
            /* struct pool_entry, one for each name; names that are not listed are deleted */
            FACT_POOL,
            FACT_CRON,        /* struct effect_cron, one for each workload; answered by NODE_CRON */
            FACT_VERSION,     /* struct peer_version, one for each peer */
            FACT_STANDING,    /* struct standing; only release 0.4 writes them */
            FACT_RELEASE,     /* struct node_release, one for each workload */
            FACT_REVISION,    /* struct app, one for each app; others are deleted */
            FACT_HEAD,        /* struct value_revisions */
            FACT_COPY_BEFORE, /* struct node_copy_before, one for each data folder */
            FACT_APP_RELEASE, /* struct stored_app_release, one for each app and commit */
            FACTS
};

struct peer_version { /* the last version that a peer reported, for when it is dead */
    char id[NODE_ID_TEXT];
    char version[VALUE_VERSION_MAX]; /* "" deletes it */
};

struct known { /* the state that was loaded at the start */
    bool drain;
    bool register_kept;
    uint8_t router[VALUE_MAC];
    struct rollout_marks marks;
    struct suspension suspended[SUSPEND_MAX];
    size_t suspended_count;
    struct standings standings;
    struct revisions revisions;
    struct release_log app_releases; /* until the node has them */
    struct pool pool;
    struct node_cron *crons; /* malloc */
    size_t cron_count;
    struct node_release *releases; /* malloc */
    size_t release_count;
    struct node_copy_before *copies_before; /* malloc */
    size_t copy_before_count;
    struct peer_version *versions; /* malloc */
    size_t version_count;
    /* The remaining members are not in the table of facts. */
    struct store_peer *peers; /* malloc */
    size_t peer_count;
    struct voters_state voters;
    bool has_applied; /* a commit */
};

/* Loads all facts. A missing or unreadable one is left unchanged in @known: peers supply it, or it
 * is set again. Errors: those of store_meta_list. */
int facts_load(struct store *store, struct known *known, struct err *err);

/* Writes a fact unless it is unchanged. Errors: those of store_meta_set. */
int fact_write(struct store *store, enum fact fact, const void *values, size_t count,
               struct err *err);

size_t fact_size(enum fact fact); /* of one value in memory */
/* The name of @value, if the values of @fact are written one by one; else "". */
const char *fact_subject(enum fact fact, const void *value);

#endif
