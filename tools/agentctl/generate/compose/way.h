/* The one rule that chooses how a pushed app runs. Pure. */
#ifndef COVEY_AGENTCTL_COMPOSE_WAY_H
#define COVEY_AGENTCTL_COMPOSE_WAY_H

#include <stdbool.h>

/* What follows MANIFEST_HEADER. */
#define WAY_COMPOSE "Compose"
#define WAY_DOCKERFILE "Dockerfile"

enum way { WAY_BY_LANGUAGE, WAY_BY_DOCKERFILE, WAY_BY_COMPOSE };

extern const char *const way_names[]; /* as the setting source.way has them; ends with NULL */

struct way_facts {
    const char *setting;  /* source.way, or NULL */
    const char *manifest; /* that the app has; "": it is new */
    bool can_run_images;  /* a registry can be asked */
    bool names_processes; /* it has a Procfile, or settings in its place */
    bool has_compose_file, has_dockerfile;
    bool has_language;     /* a recipe can run it */
    bool has_only_servers; /* its Compose file builds nothing and serves no pages */
};

struct way_choice {
    enum way way;
    const char *why; /* completes "because" */
};

struct way_choice way_choose(const struct way_facts *facts);

enum way way_of_manifest(const char *manifest);

#endif
