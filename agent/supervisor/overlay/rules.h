/* The decisions about a writable build (docs/design/writable.md). Pure.
 *
 * A program sees an overlay of its read-only build and a *layer*, the directory in its data folder
 * that receives all writes. The *base* of a layer is the build that it was last used with. */
#ifndef COVEY_OVERLAY_RULES_H
#define COVEY_OVERLAY_RULES_H

#include <stdbool.h>
#include <stddef.h>

/* Names in a data folder. */
#define OVERLAY_MAIN "app"              /* the usual layer, and where a program sees the overlay */
#define OVERLAY_SECOND "app-overlap"    /* the layer of a second version that runs meanwhile */
#define OVERLAY_REPLACED "app-replaced" /* files that were set aside */
#define OVERLAY_CONTAINERS "containers" /* has a folder with those three for each container */

#define OVERLAY_LAYERS 2
#define OVERLAY_PATTERNS_MAX 2048 /* bytes of a list of patterns, terminating zero included */
#define OVERLAY_NAMES_MAX 120     /* likewise, of a list of files in a message */

const char *overlay_layer_name(size_t layer);

/* Splits @path, which is relative to a data folder. Returns the path inside its layer ("" for the
 * layer itself) and sets *@layer. NULL: it is in no layer. */
const char *overlay_split_path(const char *path, size_t *layer);

/* The length of the "containers/NAME/" with which @path begins, or 0. That is the *place* of a
 * container's layers. Those of any other workload have the place "". */
size_t overlay_measure_place(const char *path);

/* Whether one of the space-separated @patterns matches @path or a directory above it. A pattern
 * without a slash matches a name at any depth, and another one matches from the top. */
bool overlay_matches(const char *patterns, const char *path);

/* Whether @path is in a folder in which apps keep data by convention. Nothing that a program writes
 * there is code: a CMS without a database stores its pages as .php, .js or .html files. */
bool overlay_is_data_path(const char *path);

/* ---- a file or link of a layer, when the layer gets another build ---- */

struct overlay_file {
    bool is_cache;
    bool is_code;
    bool is_database; /* it has SQLite's header */
    bool has_log;     /* a -wal or -journal file beside it is not empty */
    bool is_marked;   /* see OVERLAY_MARK */
    bool equals_base; /* false if the base is not on this node */
    bool equals_build;
    bool is_pushed;       /* the build has this path, and the base is not known to have the same */
    bool is_removed;      /* the base has this path, and the build has not */
    bool is_rewritten;    /* its time differs from the base's, which a chmod does not cause */
    bool hides_directory; /* the build has a directory there */
    bool is_reset; /* the image has this path, and the owner wants that version at each start */
};

enum overlay_action {
    OVERLAY_KEEP,
    OVERLAY_MARK,      /* keep it, and remember that it is the program's although a build has it */
    OVERLAY_DROP,      /* remove it: it holds nothing of the program's */
    OVERLAY_OVERRIDE,  /* a conflict: keep it, so that it hides the pushed version */
    OVERLAY_SET_ASIDE, /* a conflict: move it to OVERLAY_REPLACED */
    OVERLAY_SAVE,      /* move it there for a rollback; the build has the same content */
};

enum overlay_action overlay_judge_file(const struct overlay_file *file);

/* ---- a package of a layer, when the layer gets another build ---- */

/* Whether installers put each package into one entry of the directory @path, and whether @path is
 * such an entry. The files of two versions of a package do not work together. */
bool overlay_holds_packages(const char *path);
bool overlay_is_package(const char *path);

struct overlay_package {
    bool hides_pushed; /* the program has replaced it, or deleted some of its files */
    bool has_database;
    bool is_in_build;
    bool is_added;  /* the build has it, and the base is known to lack it */
    bool is_pushed; /* the base is not known to have the same as the build */
};

enum overlay_package_action {
    OVERLAY_PACKAGE_BY_FILE,   /* overlay_judge_file decides */
    OVERLAY_PACKAGE_KEEP,      /* the program goes on seeing only its own version */
    OVERLAY_PACKAGE_SET_ASIDE, /* move all of it to OVERLAY_REPLACED */
};

enum overlay_package_action overlay_judge_package(const struct overlay_package *package);

/* ---- the layer of a starting process ---- */

enum overlay_use {
    OVERLAY_FREE,
    OVERLAY_CLOSING, /* no program uses it, but it is being unmounted, or a backup reads it */
    OVERLAY_SAME,    /* it is mounted with the build of the starting process */
    OVERLAY_OTHER,   /* it is mounted with another build, and has no data */
    OVERLAY_OTHER_WITH_DATA,
};

enum overlay_step {
    OVERLAY_WAIT,
    OVERLAY_BLOCKED, /* the programs on that layer must end first */
    OVERLAY_JOIN,
    OVERLAY_MOUNT_ALONE, /* no layer is in use: merge them, and mount the main one */
    OVERLAY_MOUNT_BESIDE,
};

/* Returns the next step, and sets *@layer to the layer that it concerns. */
enum overlay_step overlay_choose_step(const enum overlay_use uses[OVERLAY_LAYERS], size_t *layer);

#endif
