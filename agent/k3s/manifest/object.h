/* A Kubernetes object of a commit, and its reconciliation state. Pure. */
#ifndef COVEY_K3S_MANIFEST_OBJECT_H
#define COVEY_K3S_MANIFEST_OBJECT_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/err.h"

#define OBJECTS_MAX 4096
#define OBJECT_WHY_MAX 256
#define OBJECT_APP "covey.dev/app" /* the label that marks the objects that Covey manages */
#define OBJECT_FLUX "kustomize.toolkit.fluxcd.io/" /* the prefix of Flux's annotations */
#define OBJECT_DEPENDS_ON "covey.dev/depends-on"

enum object_state {
    OBJECT_WAITING,  /* waits for a dependency; see why */
    OBJECT_DUE,      /* needs to be applied */
    OBJECT_PROGRESS, /* applied, but not ready yet */
    OBJECT_READY,
    OBJECT_UNHEALTHY, /* applied, but fails to become ready; see why */
    OBJECT_FAILED,    /* the apply failed and will be retried; see why */
    OBJECT_REFUSED,   /* the API server rejects it; see why */
};

/* Drift that is not corrected, because of the app's drift mode. */
enum object_drift {
    OBJECT_DRIFT_NONE,
    OBJECT_DRIFT_CHANGED,
    OBJECT_DRIFT_REMOVED,
};

/* What the manifest allows, by Flux's annotations "ssa" and "reconcile". */
enum object_mode {
    OBJECT_MODE_ALWAYS,
    OBJECT_MODE_IF_ABSENT,
    OBJECT_MODE_NEVER,
};

/* Why an object counts as ready although Covey does not apply it. */
enum object_skip {
    OBJECT_SKIP_NONE,
    OBJECT_SKIP_MANIFEST, /* OBJECT_MODE_NEVER */
    OBJECT_SKIP_EXISTS,   /* OBJECT_MODE_IF_ABSENT, and the cluster has it */
    OBJECT_SKIP_MARKED,   /* the object in the cluster is excluded by an annotation or label */
    OBJECT_SKIP_FINISHED, /* a Job that has completed, and that its TTL removes */
};

struct object_chart { /* used only for a HelmChart */
    char target[64];  /* the release's namespace */
    bool failed;      /* the HelmChart's status reports a failure */
    uint64_t old_job; /* the install Job that existed before the apply, which is ignored */
    int64_t old_until_ms;
    uint64_t release;      /* hash of the name of its HelmRelease, or 0 */
    char release_ns[64];   /* that HelmRelease's own namespace, or "" */
    bool unblocked;        /* the Kustomizations that its own depends on are ready */
    bool unpinned;         /* its version is empty or a range */
    char version[64];      /* if unpinned: the version that Helm has installed, or "" */
    uint64_t version_job;  /* the install Job after which @version was read */
    uint64_t error_source; /* identifies the revision or log from which the reason was read */
    uint64_t error_hash;   /* of that reason, which a later one may have replaced */
    int64_t retry_ms;      /* when a failed installation is tried again; 0: none has failed */
    uint64_t config;       /* hash of what its install Job installs */
    char since[24];        /* when k3s created the first Job for that, or "" */
    bool helm_failed;      /* a revision has failed since then, and none has been deployed */
    bool job_replaced;     /* Covey has had its Job run again, without success so far */
};

struct object {
    char *api_version, *kind, *name;
    char *ns;     /* "" if it has no namespace */
    char *app;    /* value of the label OBJECT_APP */
    char *text;   /* the JSON that is applied */
    char *needs;  /* dependencies ("Deployment/db, HelmChart/x"), or NULL */
    char *source; /* its file or folder, relative to the repository's root */
    unsigned set; /* index into plan.sets */
    bool keep;    /* it is not pruned when it leaves the repository */
    bool force;   /* it is recreated when an immutable field changes */
    bool expires; /* a Job with ttlSecondsAfterFinished */
    bool secret;  /* it has decrypted values or variables from a Secret, which no message quotes */
    bool changed; /* this commit changed it, so it counts toward the commit's health */
    uint64_t digest;  /* hash of @text */
    uint64_t fields;  /* hash of the fields that the API server lists as ours; 0: unknown */
    int64_t revision; /* the cluster revision of our last apply */
    enum object_state state;
    char why[OBJECT_WHY_MAX];
    bool held;        /* it waits for a dependency, and meanwhile blocks no other object */
    bool incomplete;  /* some values are missing, so it is not applied; see why */
    bool terminating; /* it is being deleted in the cluster */
    enum object_drift left;
    enum object_mode mode;
    enum object_skip skip;
    int64_t recheck_ms;  /* when it is due again although it counts as applied; 0: never */
    bool failing;        /* it is not ready, and a pod or its status gives the reason */
    int64_t due_ms;      /* time of the next retry; 0: none is scheduled */
    int64_t pause_ms;    /* the last retry delay, which doubles each time */
    int64_t drifted_ms;  /* when someone else last changed it */
    int replicas, ready; /* -1 for kinds without replicas */
    struct object_chart chart;
};

struct objects { /* in apply order */
    struct object *list;
    size_t count, capacity;
};

/* Return the value at a dotted @path ("metadata.name"), borrowed. If it is missing, they return "",
 * NULL and @otherwise respectively. */
const char *object_text(const json_t *value, const char *path);
const json_t *object_at(const json_t *value, const char *path);
long object_number(const json_t *value, const char *path, long otherwise);

/* Like object_text, but returns @otherwise instead of "". */
const char *object_text_or(const json_t *value, const char *path, const char *otherwise);

bool object_is(const json_t *value, const char *path, const char *text);

/* Return a part of the metadata of @document, borrowed, or "". */
const char *object_name(const json_t *document);
const char *object_namespace(const json_t *document);
const char *object_label(const json_t *document, const char *name);
const char *object_annotation(const json_t *document, const char *name);

/* Returns the object that is the member @name of @value, borrowed. Creates it if necessary. */
json_t *object_ensure(json_t *value, const char *name);

/* Returns the first item of the array @list that has @text at @path, or NULL. */
const json_t *object_find_item(const json_t *list, const char *path, const char *text);

/* Whether @document has the annotation or label @name with @value, in any case, as Flux tests it.
 */
bool object_has_mark(const json_t *document, const char *name, const char *value);

/* Whether @document is marked "reconcile: disabled" or "ssa: Ignore". */
bool object_is_excluded(const json_t *document);

/* Whether @version names one version of a chart, and not a range or the newest. */
bool object_is_exact_version(const char *version);

/* Adds @body and modifies it: the app label is set, stringData becomes data, and server-generated
 * fields are removed. @app and @source are copied. Errors: ERR_INVALID (apiVersion, kind or name is
 * missing), ERR_LIMIT, ERR_NOMEM. */
int objects_add(struct objects *objects, json_t *body, const char *app, const char *source,
                unsigned set, struct err *err);
void objects_sort(struct objects *objects); /* by stage and kind, as Flux does */
void objects_free(struct objects *objects);

/* Replaces the objects of @app in @to by moving those of @from, except any that now belong to
 * another app. Returns false if memory runs out; @to is then incomplete. */
bool objects_replace_app(struct objects *to, struct objects *from, const char *app);

/* Returns NULL if there is no such object. Only the group of @api_version is compared. */
struct object *objects_find(const struct objects *objects, const char *api_version,
                            const char *kind, const char *ns, const char *name);

/* Whether there is a chart called @name, in whatever namespace. */
bool objects_have_chart(const struct objects *objects, const char *name);

bool object_is_called(const struct object *object, const char *name); /* "Deployment/db" */
bool object_is_applied(const struct object *object);
bool object_is_chart(const struct object *object);

/* Returns the namespace of the release of the HelmChart @chart. Borrowed. */
const char *object_chart_target(const json_t *chart);

/* Returns the apply stage: 0 for CRDs, Namespaces and ClusterRoles, 1 for classes, 2 for the rest.
 * A stage waits for the previous one. */
unsigned object_stage(const char *kind);

/* Writes the API group: "apps" for "apps/v1", "" for "v1". */
void object_group(const char *api_version, char *group, size_t size);
bool object_in_group(const char *api_version, const char *group);

/* Formats the object's name for messages ("Deployment smartbiz/postgres") and returns @text. */
const char *object_title(const struct object *object, char *text, size_t size);

/* Returns the status condition of @type, or NULL. */
const json_t *object_condition(const json_t *object, const char *type);
bool object_has_condition(const json_t *object, const char *type); /* with the status "True" */

#endif
