/* Derives an app's manifest from its Compose file or its Dockerfile (docs/design/compose.md). All
 * in this folder is pure: files and registries are reached through the caller's functions. */
#ifndef COVEY_AGENTCTL_COMPOSE_COMPOSE_H
#define COVEY_AGENTCTL_COMPOSE_COMPOSE_H

#include <jansson.h>

#include "agent/desired/image/fields.h"
#include "agent/desired/image/name.h"
#include "agent/desired/yaml/tree.h"
#include "agent/desired/yaml/values.h"
#include "proto/base/text.h"

#define COMPOSE_FILE_MAX ((size_t)1 << 20) /* bytes of each file that is read */
#define COMPOSE_PINS ".covey-images.json"  /* in the cluster's copy of the app's files */

enum compose_occasion {
    COMPOSE_COMMAND, /* the files stay, and a variable or a setting may change */
    COMPOSE_PUSH,
    COMPOSE_PROTECT, /* the files stay, and get what a push would give them, but no higher limits */
    COMPOSE_ROLLBACK,
};

struct compose_input {
    const char *app;
    const char *host;               /* of a Pi, for suggested commands */
    const struct tree_node *source; /* that section of the app's settings, or NULL */
    const struct tree_node *devices, *folders, *grants; /* those settings, or NULL */
    const char *previous; /* the manifest that this one replaces, or NULL */
    json_t *listing;      /* "MODE ID" for the path of each of the app's files */
    json_t *variables;    /* of its config; a sealed one is a reference */
    bool reads_env_file;  /* a pushed .env has the variables that those lack */
    bool is_worker;       /* its source opens no port, as far as the recipes can tell */
    bool is_stopped;      /* by its settings, so this change starts nothing */
    bool has_0_7;         /* as in struct recipe_platform */

    enum compose_occasion occasion;
    const char *renews_bases_of; /* a workload whose base images follow their tags, or NULL */
    const char *release;         /* for a rollback, the manifest that these files had */
    /* What compose_list_protections makes of the deployed files and settings. NULL: these are
     * those. */
    const json_t *asked_before;
    bool is_limited;                   /* a limited key makes the change */
    bool has_limited_key;              /* such a key may push the app */
    uint64_t default_memory;           /* the cluster's, in bytes; 0: it has none */
    const struct tree_node *workloads; /* that section of the app's settings, or NULL */
    /* The settings of the app's Route, and those from before a command. Each may be NULL. */
    const struct tree_node *route, *deployed_route;

    void *context;
    /* The file as UTF-8 with LF, which the context keeps; NULL: it cannot be read. */
    const char *(*read)(void *context, const char *path);
    /* The bytes of the file as a string, which the context keeps; NULL: it cannot be read. */
    const json_t *(*read_bytes)(void *context, const char *path);
    /* Sets *@description, which is borrowed, to {"image": the name with its digest, "config"}. */
    int (*describe)(void *context, const struct image_name *name, const json_t **description,
                    struct err *err);
    /* The same for a base image, as its registry has it now. NULL: none is pinned. */
    int (*describe_base)(void *context, const struct image_name *name, const json_t **description,
                         struct err *err);
    /* The app's imageBits, once all its images are known. May be NULL. */
    unsigned (*choose_word_size)(void *context);
    /* NULL, or else why the port cannot be published. @was_opened: the owner has opened it before.
     */
    const char *(*refuse_port)(void *context, struct image_port port, bool was_opened);
};

struct compose_output {
    struct text manifest;
    struct text notes;    /* lines for the person who pushes; after ERR_INVALID, the reasons */
    struct text warnings; /* lines for whoever makes the change, also by a command */
    struct text openings; /* a line for each way in which .previous is more open than the file */
    /* Why the caller must give the app's Route a password; empty: it need not. */
    struct text password_reason;
    bool has_base;      /* a Dockerfile begins with an image */
    struct text unused; /* the names of the config's variables that reach no service */
    /* What the app takes from the pushed .env, by name: the values that a manifest must have in
     * clear, and the others. */
    json_t *clear, *private;
    json_t *in_manifest;             /* the set of all variables that must not be sealed */
    char env_file[DESIRED_PATH_MAX]; /* the path of that file; "": the app does not use it */
    struct text env_file_notes;      /* lines about that file, which a later plan does not have */
};

/* The path of the app's Compose file, or of its Dockerfile. False: it has none. */
bool compose_find_file(const struct compose_input *input, char path[DESIRED_PATH_MAX]);
bool compose_find_dockerfile(const struct compose_input *input, char path[DESIRED_PATH_MAX]);

/* The caller frees @output, also after an error. Errors: ERR_INVALID, ERR_NOMEM. */
int compose_plan(const struct compose_input *input, struct compose_output *output, struct err *err);
int compose_plan_dockerfile(const struct compose_input *input, struct compose_output *output,
                            struct err *err);

/* Whether the Compose file builds nothing and serves no pages. It asks no registry. */
bool compose_has_only_servers(const struct compose_input *input);

/* A new set with the protections that each service of the Compose file asks for, and the names of
 * its volumes; or NULL if there is no memory. It asks no registry. */
json_t *compose_list_protections(const struct compose_input *input);

void compose_output_free(struct compose_output *output);

#endif
