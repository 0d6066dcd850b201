/* Turns a commit of an app's own repository into changes of the cluster's: its files go to
 * apps/NAME/src, and its manifest is generated unless the owner has one. */
#ifndef COVEY_AGENTCTL_APPS_OS_IMPORT_H
#define COVEY_AGENTCTL_APPS_OS_IMPORT_H

#include "agent/deploy/git/os_git_run.h"
#include "agent/desired/parse/sources.h"
#include "tools/agentctl/generate/recipes/manifest.h"
#include "tools/agentctl/repository/files/login_secret.h"

#define IMPORT_TRAILER SOURCES_TRAILER
#define IMPORT_TOP "" /* in place of a path: the folder itself */
#define IMPORT_PATH_SIZE (2 * APP_NAME_MAX + 16)
#define IMPORT_LISTING_MAX ((size_t)32 << 20) /* bytes of the list of an app's files */
#define IMPORT_EARLIER_SECRETS_MAX 16         /* passwords of an app that comes back */

struct context;

struct import {
    const char *name;
    const struct context *context; /* NULL: there is no agent to ask */
    char commit[COMMIT_TEXT];      /* of the app */
    char tree[COMMIT_TEXT];     /* its files, which the cluster's repository must be able to read */
    char precedes[COMMIT_TEXT]; /* the commit that it replaces, if that descends from it; or "" */
    struct git_commit info;
    struct recipe_platform platform;
    const char *settings;     /* replaces settings.yaml, and only the manifest is wanted; or NULL */
    const char *new_settings; /* replaces it for a push, whose caller commits that too; or NULL */
    const char *release;      /* for a rollback, the cluster's commit that has these files */
    const char *given_env;    /* the text of a .env whose values replace the config's; or NULL */
    const char *renews_bases_of; /* as in struct compose_input */
    bool is_repeated;            /* another commit came first, and the notes were printed already */
    bool has_made_env;  /* a command has written the .env, so the owner knows of no such file */
    bool is_rollback;   /* only the manifest is wanted, and only if it is Covey's */
    bool renews_images; /* it takes what the tags of a Compose file stand for now */
    const char *renews_only; /* with that: an image whose tag alone is followed, or NULL */
    bool is_stored; /* protect repeats the push of the cluster's files, which opens no port */
    bool asks_no_registry; /* an image without a pin is an error */
};

struct import_changes {
    struct git_change list[6 + IMPORT_EARLIER_SECRETS_MAX];
    size_t count;
    bool is_first;              /* the app had no manifest */
    bool is_unchanged;          /* the cluster has these files already */
    bool has_unused_dockerfile; /* it runs by the recipe for its language all the same */
    char message[GIT_SUBJECT_MAX + 2 * IMPORT_PATH_SIZE + 7 * COMMIT_TEXT];
    char source[IMPORT_PATH_SIZE], manifest_path[DESIRED_PATH_MAX], settings_path[DESIRED_PATH_MAX];
    char tree[COMMIT_TEXT]; /* the app's files without its submodules */
    char steps_path[DESIRED_PATH_MAX];
    struct text manifest, settings, steps;
    json_t *earlier_secrets; /* of an app that comes back: contents by path */

    /* These are for an app that runs in containers. */
    struct text pins;  /* the file COMPOSE_PINS */
    bool has_new_pins; /* that differs from the one before */
    char secret_path[DESIRED_PATH_MAX];
    struct text secret;        /* with the values of a pushed .env */
    struct login_secret login; /* for a page that the file keeps private; or without a document */
    json_t *clear_variables;   /* the set of those that its manifest has in clear */
    struct text openings;      /* as in struct compose_output; also after an error */
    struct text notes;         /* the lines on the file that were printed; likewise */
    struct text notice;        /* lines that are printed once, when the commit has been made */
};

/* Lists the file @path, in place of an earlier entry for it. Both texts are borrowed. */
void import_changes_add(struct import_changes *changes, const char *path, const char *content);

/* Adds the files that @changes writes beside the app's source to @files, contents by path. Errors:
 * ERR_NOMEM. */
int import_changes_add_texts(const struct import_changes *changes, json_t *files, struct err *err);

void import_changes_free(struct import_changes *changes);

/* Runs Git, which must succeed. Free @result with child_result_free, also after an error. @what
 * completes "cannot …". */
int import_run_git(const struct git_repo *repo, const struct git_call *call, const char *what,
                   struct child_result *result, struct err *err);

/* The same for a call that prints an object's id. */
int import_read_id(const struct git_repo *repo, const struct git_call *call, const char *what,
                   char id[COMMIT_TEXT], struct err *err);

/* Sets "MODE blob ID" in @listing for the path of each file of @tree. */
int import_list_files(const struct git_repo *repo, const char *tree, json_t *listing,
                      struct err *err);

/* Sets *@document, which the caller releases, to the files of @commit, as GET /v1/files answers. */
int import_read_commit(const struct git_repo *repo, const char *commit, json_t **document,
                       struct err *err);

/* Lists the submodules of @tree in @result, as "160000 commit ID\tPATH\0" each. */
int import_list_submodules(const struct git_repo *repo, const char *tree,
                           struct child_result *result, struct err *err);

/* Sets each key of @files to the content of that file in the @folder of @tree, with LF line ends,
 * or to null. IMPORT_TOP gets the folder's id. */
int import_read_files(const struct git_repo *repo, const char *tree, const char *folder,
                      json_t *files, struct err *err);

/* The same. With @keeps_cr, a file whose lines end in CR alone stays as it is, so that the recipe
 * can convert it for the build too. */
int import_read_texts(const struct git_repo *repo, const char *tree, const char *folder,
                      bool keeps_cr, json_t *files, struct err *err);

/* os_app_files.c: the same, and it adds the files that the globs of the recipes match. Those whose
 * content no rule needs, or that are too large, count as empty. */
int import_read_app(const struct git_repo *repo, const char *tree, const char *folder,
                    json_t *files, struct err *err);

/* The same, and it also adds those of the folders that the app's settings name. Errors: also
 * ERR_NOTFOUND if @folder is IMPORT_TOP and lacks one. */
int import_read_parts(const struct git_repo *repo, const char *tree, const char *folder,
                      const struct recipe_platform *platform, json_t *files, struct err *err);

/* Sets @tree to the files of @import without its submodules. Errors: ERR_INVALID (it has one, and
 * !@may_skip), and those of Git. */
int import_drop_submodules(const struct git_repo *repo, const struct import *import, bool may_skip,
                           char tree[COMMIT_TEXT], struct err *err);

/* os_steps.c: adds the file of earlier release steps to @changes, if the app needs one. Errors:
 * those of Git and of desired_parse. */
int import_add_steps(const struct git_repo *repo, const char *head, const struct git_tree *tree,
                     const struct import *import, struct import_changes *changes, struct err *err);

/* ---- os_plan.c ---- */

/* Works out what @import changes in the commit @head of @repo, and prints notes on it to standard
 * error. The caller frees @changes, also after an error. Errors: those of recipe_plan and
 * of Git; ERR_EXISTS (an app of this name is not built from its src); ERR_CONFLICT (an edit or the
 * release step would be lost). */
int import_plan(const struct git_repo *repo, const char *head, const struct import *import,
                struct import_changes *changes, struct err *err);

#endif
