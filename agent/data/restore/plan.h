/* Chooses what a restore takes. Every command that restores or reads a backup describes what there
 * is and what the owner has asked for, and gets a plan or a refusal. Pure.
 * docs/design/restore-points.md has the rules. Times are Unix seconds. Texts are borrowed, and one
 * that is missing is NULL. */
#ifndef COVEY_DATA_RESTORE_PLAN_H
#define COVEY_DATA_RESTORE_PLAN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define RESTORE_PARTS_MAX 16
/* The parts of a stored point are saved one after the other. Within this, they are one moment. */
#define RESTORE_POINT_SPREAD_S 10

enum restore_kind {
    RESTORE_FROM_NOTHING,  /* no source: the part stays as it is */
    RESTORE_FROM_EMPTY,    /* the app had no files */
    RESTORE_FROM_FOLDER,   /* a data folder itself, which is newer than all its copies */
    RESTORE_FROM_ASIDE,    /* a folder that is out of use. Its time says nothing about its data */
    RESTORE_FROM_STANDBY,  /* the folder of a pair's standby, which only a promotion takes */
    RESTORE_FROM_CURRENT,  /* a current copy */
    RESTORE_FROM_BACKUP,   /* a copy of the files, or a dump of a server */
    RESTORE_FROM_POINT,    /* a dump or a file in a stored point */
    RESTORE_FROM_SNAPSHOT, /* off-site */
    RESTORE_FROM_ARCHIVE, /* a span of the log archive, which has every time from .since to .time */
};

struct restore_source {
    enum restore_kind kind;
    size_t part; /* its index in the request */
    const char *id, *place;
    const char *folder; /* the identity of the folder that it is of. NULL: the present one */
    const char *point;  /* the stored point or the snapshot that it belongs to */
    int64_t time, since;
    int64_t step_ms;    /* of a dump before a release step: when the step began */
    bool is_damaged;    /* it does not match its checksum, or is gone */
    bool has_failed;    /* its test restore has failed */
    bool needs_name;    /* it is taken only by its id or as a part of its point */
    bool is_emptied;    /* a folder that has lost all its files */
    bool is_at_rest;    /* the app was stopped while its point was made */
    const void *origin; /* the caller's own description */
};

struct restore_sources { /* begins as {0}. Of two with the same time, the first counts as newer */
    struct restore_source *items;
    size_t count, room;
    bool is_incomplete; /* memory has run out, and every request is refused */
};

void restore_sources_add(struct restore_sources *sources, struct restore_source source);
void restore_sources_free(struct restore_sources *sources);

struct restore_part {   /* a data folder or a database */
    const char *id;     /* the source that the owner has named: ID or ID@PLACE */
    const char *folder; /* the identity of its present folder */
    bool is_unwanted;
    bool is_lost;         /* its workload waits for the folder */
    bool is_on_silent_pi; /* the Pi that has the folder does not answer */
    bool is_repeated;     /* it runs on its current copy already, and no other source is named */
    bool never_had_files;
};

/* A part gets the source that it names; or else its part of .point; or else the best one that is
 * not after .time; or else, without a time, its newest. */
struct restore_request {
    const struct restore_sources *sources;
    struct restore_part parts[RESTORE_PARTS_MAX];
    size_t part_count;
    const char *point;
    int64_t time;
    bool only_reads;           /* nothing is replaced, so a damaged source may be named */
    bool accepts_failed;       /* nobody could answer a refusal */
    bool wants_present_folder; /* the copies of an earlier folder raise no doubt */
    bool wants_snapshot;       /* nothing on the Pis is taken */
    bool only_if_lost;         /* and the Pis must have nothing that could be newer */
};

/* The comments say what .source and .other of the choice are. .other may be missing. */
enum restore_refusal {
    RESTORE_ACCEPTED,
    RESTORE_NO_MEMORY,
    RESTORE_NO_SOURCE, /* .other: a folder that the owner could name */
    RESTORE_NO_SUCH_ID,
    RESTORE_AMBIGUOUS,      /* both fit */
    RESTORE_DAMAGED,        /* .source is named, or is the newest and all are; see .before */
    RESTORE_FAILED_TEST,    /* .source would be taken; see .before */
    RESTORE_EARLIER_FOLDER, /* .source, if there is one, would be taken; .other is of that folder */
    RESTORE_NEWER_STANDBY,  /* .source would be taken; .other may be newer */
    RESTORE_NEWER_FOLDER,   /* the same */
    RESTORE_REPEATED,       /* any backup is older than the current copy that it has got */
    RESTORE_NOT_ARCHIVED,   /* .other: the last span. A dump instead could be a day older */
    RESTORE_NOT_LOST,       /* .source: the snapshot, as for the next two */
    RESTORE_PI_IS_SILENT,
    RESTORE_PIS_HAVE_DATA,
};

struct restore_choice { /* a source that is missing has the kind RESTORE_FROM_NOTHING */
    enum restore_refusal refusal;
    struct restore_source source;
    int64_t moment_ms;             /* what the part goes back to */
    struct restore_source other;   /* without a refusal: the dump to take if the archive fails */
    struct restore_source before;  /* as from restore_find_before */
    struct restore_source skipped; /* a newer source that is damaged. The owner must be told */
};

struct restore_plan {
    struct restore_choice choices[RESTORE_PARTS_MAX];
    enum restore_refusal refusal; /* that of the first part that has one */
    size_t refused_part;
    int64_t moment; /* of the newest part */
    bool is_one_moment;
};

/* Returns the refusal of @plan. An accepted source is never after the request's time. It is damaged
 * only if it is named for reading. The caller must warn if it has failed its test. */
enum restore_refusal restore_plan_make(const struct restore_request *request,
                                       struct restore_plan *plan);

/* The replay of @part has failed, so it gets its .other. */
void restore_plan_fall_back(struct restore_plan *plan, size_t part);

/* The newest sound backup of the same part and folder that is older than @source, or NULL. */
const struct restore_source *restore_find_before(const struct restore_request *request,
                                                 const struct restore_source *source);

/* The last time up to @limit at which all wanted parts are from one moment, or 0. */
int64_t restore_find_common_moment(const struct restore_request *request, int64_t limit);

#endif
