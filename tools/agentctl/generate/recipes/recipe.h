/* Decides how an app is built and run, from its files and the recipes in provisioning/languages,
 * whose README describes their form. Pure. */
#ifndef COVEY_AGENTCTL_APPS_RECIPE_H
#define COVEY_AGENTCTL_APPS_RECIPE_H

#include <jansson.h>

#include "agent/desired/settings/recipe_keys.h"
#include "proto/base/text.h"

#define RECIPE_PROCESSES_MAX 16 /* of a Procfile */
#define RECIPE_FOLDERS_MAX 16   /* in which a back end is looked for */
#define RECIPE_HOST_MAX 80

#define RECIPE_PYTHON_PREFIX "python3-" /* of Debian's packages with modules */

struct recipe_platform {
    int debian;                  /* the release whose toolchains are assumed: 12 or 13 */
    const json_t *architectures; /* Debian's name for that of each Pi, or NULL */
    bool has_0_7;                /* a Pi may keep a current copy only if the manifest asks for it */
    char host[RECIPE_HOST_MAX];  /* of a Pi, for suggested commands; "": none is known */
    const struct tree_node *processes, *source; /* those sections of the app's settings, or NULL */
    bool has_python_modules; /* the settings name Debian packages with such modules */
};

struct recipe_plan {
    bool has_0_7;
    const char *language;
    const char *toolchain;    /* entries for spec.downloads; NULL: Debian's is used */
    const char *spec;         /* more lines for the spec of the web process, or NULL */
    const char *shared_files; /* more entries for the files in those lines, or NULL */
    const struct tree_node *path, *caches, *wrapper; /* lists of the recipe, or NULL */
    bool scratch;
    bool is_unclear; /* after an error: no recipe can tell what to run */
    bool has_proxy;  /* the web process runs behind a proxy of its own, on a second port */
    char folder[RECIPE_FOLDER_MAX];       /* that .script, .path and .caches are for; "": the top */
    bool runs_in_folder;                  /* the commands are for it too */
    char front_folder[RECIPE_FOLDER_MAX]; /* "": it has no front end */
    struct text front_script;             /* builds a front end, before .script */
    const char *front_toolchain;          /* as .toolchain */
    struct text script, packages, build_packages;
    struct text env;          /* lines NAME=VALUE */
    struct text inherited;    /* the entries of build.inheritEnv */
    struct text web, release; /* commands; empty: there is none */
    json_t *workers;          /* the Procfile's other processes: their commands by name */
    struct text notes;        /* lines for the person who pushes */
    struct arena arena;
};

/* Returns a new object whose keys are the paths that the recipes look at. NULL: out of memory. */
json_t *recipe_list_files(void);

/* The same for their globs. The value of each says whether a rule reads the files that it finds. */
json_t *recipe_list_globs(void);
bool recipe_matches_glob(const char *glob, const char *path);

/* Of an app's files at the top, and likewise of those in each folder there, the recipes need the
 * ones above. @files has the content of those that exist, in UTF-16, or with LF or CR line ends.
 * Free @plan with recipe_plan_free, also after an error. Errors: ERR_INVALID (.notes says what was
 * looked for), ERR_LIMIT, ERR_NOMEM. */
int recipe_plan(const json_t *files, const struct recipe_platform *platform,
                struct recipe_plan *plan, struct err *err);
void recipe_plan_free(struct recipe_plan *plan);

/* The value of the setting source.@name, or NULL. */
const char *recipe_read_setting(const struct recipe_platform *platform, const char *name);

/* Appends the notes that failures.yaml has for @logs, the files that it describes. */
void recipe_explain_failure(json_t *logs, struct text *notes);

#endif
