/* The label of a stored point, which is a copy with the dumps ENTRY.dump. Pure. Times are Unix
 * seconds, and a text that is missing is "". The comments name the members of the stored JSON. */
#ifndef COVEY_AGENTCTL_DATA_LABEL_H
#define COVEY_AGENTCTL_DATA_LABEL_H

#include "agent/data/listing.h"
#include "agent/data/restore/plan.h"
#include "proto/base/id.h"

#define LABEL_ID_TEXT                                                                              \
    (sizeof LISTING_FOLDER_ON + NODE_NAME_MAX) /* the longest, and of a commit                     \
                                                */
#define LABEL_OF_TEXT 512
#define LABEL_FILE_TEXT 1024

enum point_reason {
    POINT_OTHER, /* of a newer version */
    POINT_FIRST,
    POINT_CREATE,
    POINT_PUSH,
    POINT_RESTORE, /* it has what a restore, an import or an undo has replaced */
    POINT_OFFSITE,
    POINT_COPY, /* these two are not stored points */
    POINT_DUMP,
};

extern const char *const point_reason_names[];

struct label_part { /* an instance, or an entry of the catalogue */
    char name[INSTANCE_MAX];
    struct label_files { /* files */
        bool exists;
        char id[LABEL_ID_TEXT]; /* of a copy, or with .node of a folder; "": there were none */
        int64_t time;
        char node[NODE_NAME_MAX + 1];
        char copy[LABEL_ID_TEXT];        /* of that folder, which is only on one Pi */
        char empty_aside[LABEL_ID_TEXT]; /* the folder without files that was set aside */
        bool is_left;                    /* that folder was out of reach, and has stayed on .node */
    } files;
    int64_t dumped;  /* dumps; 0: it has none */
    int64_t step_ms; /* steps: when the release step began, by the server's clock; or 0 */
    bool has_epoch;  /* epochs: of its claim, when the command had ended */
    int64_t epoch;
};

struct point_label {
    char id[LABEL_ID_TEXT]; /* "": there is no label */
    int64_t time;
    enum point_reason reason;
    bool has_release;
    char release[LABEL_ID_TEXT];                    /* the commit that ran */
    char before[LABEL_ID_TEXT];                     /* of a push: its commit */
    struct label_part parts[RESTORE_PARTS_MAX + 1]; /* with the last one, it has too many */
    size_t part_count;
    bool has_steps, has_epochs;

    /* Of POINT_RESTORE. */
    char by[LABEL_ID_TEXT];         /* what to call the command. "": it has restored a point */
    char of[LABEL_OF_TEXT];         /* what it has gone back to, once it has */
    char file[LABEL_FILE_TEXT];     /* its one path, which is in POINT_FILES */
    char former[NODE_NAME_MAX + 1]; /* the app whose data it has taken over */
    char restored[LABEL_ID_TEXT];   /* the point of which it has restored all the data */
    char part[INSTANCE_MAX];        /* the one that it has replaced by itself, while the app ran */
    bool has_replaced;              /* that is known to have taken effect */
    /* folder: if that part is one, its node. Until then, none was set aside there after that time.
     */
    char part_node[NODE_NAME_MAX + 1];
    int64_t part_after_us;
};

/* False: it is no label, and @label is all zero. */
bool label_decode(json_t *json, struct point_label *label);
bool label_read(const struct listing_entry *copy, struct point_label *label);
/* NULL: it has too many parts, a text is not UTF-8, or there is no memory. */
json_t *label_encode(const struct point_label *label);

/* A part that @label lacks is all zero. label_add_part adds it. */
const struct label_part *label_find_part(const struct point_label *label, const char *name);
struct label_part *label_add_part(struct point_label *label, const char *name);

bool label_is_settled(const struct point_label *label);   /* its command has taken effect */
bool label_has_contents(const struct point_label *label); /* and does not only name other copies */

/* The folder of @item that the command which replaced .part has set aside; or NULL. */
const struct listing_entry *label_find_aside(const struct point_label *label,
                                             const struct listing_item *item);

/* The undamaged copy or folder of @item that @label names, or NULL. */
const struct listing_entry *label_find_files(const struct point_label *label,
                                             const struct listing_item *item);

/* Copies @from, which may be NULL, to the array @to. False: it is too long. */
#define LABEL_COPY(to, from) label_copy_text(to, sizeof(to), from)
bool label_copy_text(char *to, size_t size, const char *from);

#endif
