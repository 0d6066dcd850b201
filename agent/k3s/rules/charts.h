/* Decides whether a chart is ready. The status of k3s' HelmChart only shows that an install Job
 * exists, and that Job does not wait for pods. A chart is ready when the Job of its current version
 * is complete, Helm's newest revision is deployed by that Job, and all workloads of its release are
 * ready. A complete Job alone proves nothing: since k3s v1.34.7 it also succeeds without running
 * Helm, if it finds another revision than it expects. Pure. */
#ifndef COVEY_K3S_RULES_CHARTS_H
#define COVEY_K3S_RULES_CHARTS_H

#include "agent/k3s/manifest/object.h"

/* How long to wait for k3s to replace the Job after an apply. Not every change causes a new Job. */
#define CHARTS_NEW_JOB_MS 20000
#define CHARTS_RETRY_MS 300000 /* until Helm may try again after it has failed */
#define CHARTS_RERUN_MS 5000   /* until a Job that has installed nothing is replaced */
/* With this annotation k3s ignores a HelmChart, and does not uninstall it when it is deleted. */
#define CHARTS_UNMANAGED "helmcharts.helm.cattle.io/unmanaged"

struct charts {
    json_t *parts;     /* install Jobs and Helm's workloads, by "KIND/NAME\tNAMESPACE" */
    json_t *revisions; /* {"NAMESPACE/RELEASE": {SECRET: {"version", "status", "created"}}} */
};

/* Replaces all known objects of @kind with the list @items. */
void charts_replace_kind(struct charts *charts, const char *kind, const json_t *items);
/* Records one watch event. A Secret is the metadata of a revision. */
void charts_observe(struct charts *charts, const json_t *live, bool gone);
void charts_free(struct charts *charts);

/* Call before applying @chart: notes that the existing Job belongs to the previous version. Returns
 * true unless that Job has installed it. */
bool charts_begin_apply(const struct charts *charts, struct object *chart, int64_t now_ms);

/* Updates the state of @chart if it is applied. Returns the Job or workload that it waits for, with
 * its "space" and its pods' "labels" (borrowed), or NULL if it waits for no existing object. */
const json_t *charts_evaluate(const struct charts *charts, struct object *chart, int64_t now_ms);

/* Returns the install Job of the current version of @chart, with its "uid" (borrowed), or NULL. */
const json_t *charts_find_job(const struct charts *charts, const struct object *chart,
                              int64_t now_ms);
/* Whether @job, which may be NULL, is complete and has deployed the newest revision of @chart. */
bool charts_is_installed(const struct charts *charts, const struct object *chart,
                         const json_t *job);

/* ---- failed installations ----
 * With failurePolicy abort, k3s does not touch a release whose last revision has failed. Helm
 * continues from the last good revision anyway, so a failed one is deleted: at once if it is of an
 * earlier version of the chart, and otherwise after CHARTS_RETRY_MS. @job may be NULL. */

/* Whether the current version of @chart wrote @revision, the Secret of a Helm release. k3s may have
 * replaced its Job since then. */
bool charts_owns_revision(const struct object *chart, const json_t *revision);

/* Starts the delay if @job has ended without installing @chart, or has written a failed revision
 * (@blocked). */
void charts_schedule_retry(struct object *chart, const json_t *job, bool blocked, int64_t now_ms);
bool charts_is_retry_due(const struct object *chart, int64_t now_ms);

/* Whether @job has ended, unless it gave up as the manifest of @chart asks with backOffLimit. */
bool charts_must_replace_job(const struct object *chart, const json_t *job);

/* Returns why the API server refuses the pod of a Job, from the Job's @events, or NULL. Borrowed.
 */
const char *charts_find_refusal(const json_t *events);

/* ---- charts that move ---- */

/* Whether the HelmChart @old, which may be NULL, has the release of @chart, and @objects no longer
 * want it for that release. */
bool charts_is_predecessor(const struct objects *objects, const struct object *chart,
                           const json_t *old);

/* Returns the name of a PersistentVolumeClaim in the list @claims that belongs to the release of
 * @chart and must not be given up, or NULL. Borrowed. */
const char *charts_find_claim(const struct object *chart, const json_t *claims);

/* Returns the name of the chart that owns @part ("Deployment/web"), or "". Borrowed. */
const char *charts_owner(const struct charts *charts, const char *part, const char *ns);

#endif
