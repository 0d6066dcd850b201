/* Gets the certificates of Routes with tls.issuer: copies the other members' entries, has
 * agent-cert issue what is due, and stores the result. While no Route has an issuer, it has no
 * timer and no record. Loop thread only. */
#ifndef COVEY_CERTIFICATES_UV_CERTIFIER_H
#define COVEY_CERTIFICATES_UV_CERTIFIER_H

#include "agent/cluster/link/wire.h"
#include "agent/network/certificates/renewal.h"
#include "agent/runtime/jobs/uv_jobs.h"

#define CERTIFIER_SEEN_MAX 16

struct certifier_job {
    enum renewal_action action; /* RENEWAL_NOTHING: there is no job */
    struct queued_job queued;   /* not pending while an order waits until it is on the disk */
    char route[NODE_NAME_MAX + 1];
    struct entry entry; /* the kind, key and source of the result */
    struct text request, reply;
};

struct certifier {
    struct self *self;
    struct journal *journal;
    struct queue *queue;
    struct wire *wire;
    struct uv_jobs *jobs;
    struct worker **disk;                /* the store's worker */
    const struct keys_identity *cluster; /* the cluster key; read only on its holder */
    const char *program;                 /* agent-cert */
    const char *packages;                /* agent-packages, which installs lego */
    /* Gives the reverse proxy the entries of .digest. Returns whether it has applied them. */
    bool (*serve)(void *context, uint64_t digest);
    void *context;

    struct entries entries;
    struct entries
        sealed; /* the valid sealed certificates of .mixture, for uv_certifier_sealed.c */
    uint64_t mixture;
    uv_timer_t timer;
    bool open;
    uint64_t records;                 /* node_records_digest at the last certifier_sync */
    struct value_certificates record; /* as published */
    uint64_t answering;               /* hash of the challenges that the reverse proxy answers */
    uint64_t saved;                   /* digest of the entries on the disk, or on their way */
    bool saving;
    bool fetching;
    bool is_waiting;                   /* for a certificate, another member or the reverse proxy */
    bool clock_was_set;                /* see os_time_service */
    uint64_t seen[CERTIFIER_SEEN_MAX]; /* digests of other members that have been merged */
    size_t seen_count;
    mono_t fetch_after, save_after, job_after; /* they follow a failure */
    mono_t waiting_since, missing_since;       /* MONO_ZERO: it is not so */
    struct certifier_job job;
    char failure[VALUE_REASON_MAX];   /* of the last job that was not an order, or "" */
    struct renewal_problems problems; /* as reported */
};

void certifier_open(struct certifier *certifier); /* reads the stored entries */
void certifier_sync(struct certifier *certifier); /* call after each step of the node */
char *certifier_serve(void *certifier, node_id peer, struct err *err); /* wire.certificates */
void certifier_close(struct certifier *certifier);

/* Has failed orders repeated now, by whichever node orders. Appends a line for each host whose
 * certificate is due. Errors: ERR_NOMEM, ERR_NOTFOUND (this node keeps no certificates). */
int certifier_retry(struct certifier *certifier, struct text *lines, struct err *err);

/* ---- uv_certifier_sealed.c ---- */

/* Call it with each commit. If a host has had a sealed certificate and now has an issuer, that
 * certificate becomes an entry, so that it is served until its successor exists. Returns whether
 * the entries have changed. */
bool certifier_keep_sealed(struct certifier *certifier, const struct desired *desired);

/* ---- uv_certifier_job.c ---- */

/* Whether this node can open the secret of the DNS provider, if there is one. */
bool certifier_opens_secret(const struct certifier *certifier, const struct desired *desired);

/* Prepares certifier->job. An order is recorded in the entries; the job is due when they are on
 * the disk. */
void certifier_prepare_job(struct certifier *certifier, const struct renewal_view *view,
                           enum renewal_action action, const struct renewal_subject *subject);
void certifier_run_job(void *certifier, struct queued_job *queued); /* job_owner.start */
void certifier_drop_job(struct certifier *certifier);

void certifier_wake(struct certifier *certifier, int64_t delay_ms);

#endif
