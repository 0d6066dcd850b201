/* The manifest with which a pushed app goes back. The agent restores a generated one by itself. For
 * a release whose manifest was not generated, or had other settings, it is generated again. */
#ifndef COVEY_AGENTCTL_APPS_ROLLBACK_MANIFEST_H
#define COVEY_AGENTCTL_APPS_ROLLBACK_MANIFEST_H

#include "tools/agentctl/lib/agentctl.h"

/* What has happened to an app's manifest between one of its releases and the branch. */
enum manifest_change {
    MANIFEST_KEPT,         /* nothing, or it is the owner's now */
    MANIFEST_REGENERATED,  /* both are generated */
    MANIFEST_RECONFIGURED, /* the settings that it is generated from have changed since */
    MANIFEST_CONVERTED,    /* only the branch's is */
};

struct rollback_manifest {
    const char *app, *to; /* set by the caller: .to is the release's commit */
    char head[COMMIT_TEXT];
    enum manifest_change change;
    bool has_other_settings; /* the release has, compared with the branch */
};

/* Fills in the rest of @manifest. Errors: those of client_request. */
int rollback_manifest_compare(const struct context *context, struct rollback_manifest *manifest,
                              struct err *err);

/* Sets *@body to that of POST /v1/releases/rollback, or to NULL if the agent needs no manifest.
 * Errors: those of apps_plan_push. */
int rollback_manifest_generate(const struct context *context,
                               const struct rollback_manifest *manifest, json_t **body,
                               struct err *err);

#endif
