/* The jobs that copy and restore k3s' datastore and volumes. agentd runs them as root, on the node
 * that has the data (agent/k3s/storage/uv_k3s_jobs.h), and performs their transfers. */
#ifndef COVEY_AGENTCTL_K3S_JOB_H
#define COVEY_AGENTCTL_K3S_JOB_H

#include "agent/data/copy/os_copies.h"
#include "agent/k3s/storage/os_storage.h"
#include "proto/base/text.h"
#include "tools/agentctl/data/choose.h"
#include "tools/agentctl/lib/agentctl.h"
#include "tools/agentctl/worker/k3s/decode.h"

#define JOB_LONG_MS (6 * 3600 * 1000) /* the limit of a transfer, a dump or its restore */

struct job {
    struct context context;
    json_t *status;      /* GET /v1/status, as of the job's start */
    struct listing list; /* likewise */
    const char *node;    /* this one; borrowed from status, like the two directories */
    const char *state_dir, *run_dir;
    char dir[PATH_MAX]; /* K3S_DATA_DIR */
    int lock;           /* on that directory */
    char out[PATH_MAX]; /* below it: what is being sent */
    bool needs_copies;  /* job_is_due has been asked about something */
    json_t *folders;    /* the ids of those that do */
    unsigned failures;  /* of the nightly job before this one, in a row */
    struct text done;   /* the message of a successful job */
    /* kubectl.c; set by its first call */
    char k3s[PATH_MAX], kubeconfig[PATH_MAX], server[128];
};

/* ---- job.c ---- */

/* Errors: ERR_IO, and those of client_request. Call job_close after a failure too. */
int job_open(struct job *job, const struct context *context, struct err *err);
void job_close(struct job *job);

void job_progress(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Whether @node is another one that can hold copies. */
bool job_can_hold(const struct job *job, const struct answer_member *node);

/* Whether the nightly job must copy this folder now. It also names the folder to agentd. */
bool job_is_due(struct job *job, const char *name, const char *folder);

/* Fails unless another node can take a copy now. Call it before disturbing a pod. */
int job_require_holder(const struct job *job, const struct copy_request *request, struct err *err);

/* Sends @request to another node as a new copy, and adds that to job->done. */
int job_send(struct job *job, const struct copy_request *request, struct err *err);

/* Stages @request's source, which is on the node @from, here. Writes the directory's @path. */
int job_stage(struct job *job, const char *from, const struct copy_request *request,
              char path[PATH_MAX], struct err *err);

/* Stages the @copy (an entry of the list) here, after it has been verified. */
int job_fetch(struct job *job, const struct listing_entry *copy, char path[PATH_MAX],
              struct err *err);

/* Makes @path an empty directory. */
int job_empty_dir(const char *path, mode_t mode, struct err *err);

/* ---- kubectl.c ---- */

struct kubectl_call {
    const char *words[14]; /* NULL-terminated */
    const char *input;     /* a file for standard input, or NULL */
    const char *output;    /* a file for standard output, or NULL */
    int timeout_ms;        /* 0: a minute */
};

/* Runs kubectl as the administrator. *@document (may be NULL) is its output as JSON. */
int kubectl_run(struct job *job, const struct kubectl_call *call, json_t **document,
                struct err *err);

/* ---- exec.c ---- */

struct exec_call {
    const char *command; /* for sh -c */
    const char *input;   /* a file for its standard input, or NULL */
    const char *output;  /* a file for its standard output; NULL if @input is set */
};

/* Runs @call in the default container of a pod. Success means that the command has succeeded, and
 * that no part of its input or output was lost. */
int exec_run(struct job *job, const char *space, const char *pod, const struct exec_call *call,
             struct err *err);

/* ---- datastore.c ---- */

int datastore_backup(struct job *job, struct err *err);
int datastore_restore(struct job *job, const struct listing_entry *source, struct err *err);

/* Succeeds if no other node has, or may have, a copy of a datastore. */
int datastore_check_fresh(const struct job *job, struct err *err);

/* ---- node.c ---- */

/* Deletes the Node @node, and names the volumes that were on it in job->done. */
int node_delete(struct job *job, const char *node, struct err *err);

/* ---- volumes.c ---- */

/* Copies the volume @name, or with NULL each annotated volume of this node that is due. */
int volumes_backup(struct job *job, const char *name, struct err *err);
int volumes_restore(struct job *job, const struct listing_entry *source, struct err *err);

/* ---- pods.c ---- */

/* Lists the pods in the namespace of @claim, for k3s_next_pod. Free *@pods with json_decref. */
int pods_list(struct job *job, const struct claim *claim, json_t **pods, struct err *err);

/* Deletes the pods of @claim and waits until they are gone. Their controllers create new ones.
 * Errors: ERR_CONFLICT (one of them has no controller; none was deleted). With @dry_run it only
 * checks. */
int pods_delete(struct job *job, const struct claim *claim, bool dry_run, struct err *err);

/* Runs @call in the first ready pod of @claim. Waits up to @wait_s for such a pod. */
int pods_exec(struct job *job, const struct claim *claim, const struct exec_call *call, int wait_s,
              struct err *err);

/* Keeps new pods off this node by a taint, or allows them again. A file records the taint, so that
 * the next job removes it after a crash. */
int pods_block(struct job *job, struct err *err);
int pods_unblock(struct job *job, struct err *err);

#endif
