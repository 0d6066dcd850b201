/* What the commits of the branch change, and from which commits a state is mixed. The core and
 * whoever reads Git for it exchange these. Pure. */
#ifndef COVEY_CORE_REVISION_CHANGES_H
#define COVEY_CORE_REVISION_CHANGES_H

#include "agent/desired/desired.h"

/* These parts of the repository have revisions as an app has. No app can have such a name. */
#define PART_CLUSTER "cluster.yaml"
#define PART_K3S "k3s.objects"
#define PART_OTHER "other.files" /* stands for a commit that deploys nothing */

#define CHANGES_COMMITS_MAX 256 /* commits that are told apart when they arrive at once */
#define CHANGES_LATER_TRAILER "Deploy-Later" /* rule 11 of revisions.h */

struct app_names { /* a set; {0} is empty */
    char (*names)[NODE_NAME_MAX + 1];
    size_t count;
    bool no_memory; /* a name is missing */
};

struct change {
    char commit[COMMIT_TEXT];
    uint32_t place;
    struct app_names apps;   /* whose files it changes, or that its trailer "Retry:" names */
    struct app_names failed; /* of which a merge has taken a failed version: its "Failed:" */
    struct app_names later;  /* that its CHANGES_LATER_TRAILER names */
    bool is_empty;           /* it changes no file, names no app and is no merge */
    bool names_canary;
};

struct changes {          /* the commits after the head that the node had before */
    uint32_t since_place; /* of that head */
    size_t count;
    struct change items[]; /* parents come before their children */
};

struct app_source {
    char app[NODE_NAME_MAX + 1];
    char commit[COMMIT_TEXT]; /* "": the app is left out */
};

struct recipe {               /* the files of .head, with some apps from earlier commits */
    uint64_t key;             /* equal for recipes with the same result */
    char commit[COMMIT_TEXT]; /* by which the result is known */
    char head[COMMIT_TEXT];
    size_t count;
    struct app_source sources[];
};

void app_names_add(struct app_names *set, const char *name);
bool app_names_contain(const struct app_names *set, const char *name);
void app_names_free(struct app_names *set);

/* Adds the apps that a change of the file @path changes. @head tells which app builds what. */
void changes_add_path(struct app_names *set, const struct desired *head, const char *path);
void changes_add_all(struct app_names *set, const struct desired *head); /* its apps and parts */

struct merge_side {
    struct app_names changed;   /* by the commits that only this parent has */
    struct app_names different; /* between this parent and the merge */
};

/* Adds the apps that a merge itself changes: those that it does not simply take from the only side
 * that has changed them. */
void changes_add_merge(struct app_names *set, const struct merge_side sides[2]);

struct changes *changes_create(size_t room); /* NULL: there is no memory */
void changes_free(struct changes *changes);  /* NULL is allowed */

size_t recipe_size(size_t count); /* in bytes, with @count sources */
/* The commit from which the file @path is taken; "": it is left out. */
const char *recipe_find_source(const struct recipe *recipe, const char *path);

#endif
