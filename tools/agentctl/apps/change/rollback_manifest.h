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
    const char *settings; /* likewise: the text that replaces the branch's; or NULL */
    bool is_trial;        /* likewise: it prints nothing, and asks no registry */
    char head[COMMIT_TEXT];
    enum manifest_change change;
    bool has_other_settings; /* the release has, compared with the branch */
};

/* Fills in the rest of @manifest. Errors: those of client_request. */
int rollback_manifest_compare(const struct context *context, struct rollback_manifest *manifest,
                              struct err *err);

/* Has the agent prepare the commit. The caller releases *@proposal. @with_settings: the whole
 * folder goes back. Errors: those of apps_plan_push and of client_request. */
int rollback_manifest_propose(const struct context *context,
                              const struct rollback_manifest *manifest, bool with_settings,
                              json_t **proposal, struct err *err);

#endif
