/* What a restore does and how far it is, as its job stores it. The journals of Covey 0.6 and 0.7
 * have the same form. Pure. A text that is missing is "". */
#ifndef COVEY_AGENTCTL_POINTS_JOURNAL_H
#define COVEY_AGENTCTL_POINTS_JOURNAL_H

#include "agent/data/restore/machine.h"
#include "tools/agentctl/data/label.h"

#define JOURNAL_FULL "the restore has too many parts"

struct journal_folder {
    char name[INSTANCE_MAX], node[NODE_NAME_MAX + 1];
    json_t *order;  /* a folder_order, if the command has chosen the source; or NULL */
    json_t *source; /* or else the listing's entry; NULL: it gets an empty folder */

    /* From before the restore. */
    json_t *others; /* the ids of its folders that were out of use */
    int64_t epoch;
};

struct job_journal { /* begins as {0}, and owns its JSON */
    char id[NODE_ID_TEXT];

    /* The plan. */
    char of[LABEL_OF_TEXT]; /* what the app goes back to */
    char databases[RESTORE_PARTS_MAX][INSTANCE_MAX];
    size_t database_count;
    struct journal_folder folders[RESTORE_PARTS_MAX];
    size_t folder_count;
    char file_instance[INSTANCE_MAX], file[LABEL_FILE_TEXT];
    char ran[LABEL_ID_TEXT];       /* the commit whose code and data the app gets */
    char release[LABEL_ID_TEXT];   /* the same, if that takes a rollback */
    char retried[LABEL_ID_TEXT];   /* a failed rollback to that code, which is repeated */
    char withdrawn[LABEL_ID_TEXT]; /* a failed push that is taken out of the branch */

    json_t *nodes;            /* the app's states when it was held (answers.h) */
    json_t *other_apps;       /* that are held too, each with the name of a database that it uses */
    struct point_label label; /* of the point with what is replaced */
    struct restore_journal progress;
};

/* Each returns NULL or false if there are too many. */
struct journal_folder *journal_add_folder(struct job_journal *journal, const char *name,
                                          const char *node);
bool journal_add_database(struct job_journal *journal, const char *name);

struct restore_parts journal_count_parts(const struct job_journal *journal);

/* The first folder of @item that the restore has set aside; or NULL. */
const struct listing_entry *journal_find_aside(const struct journal_folder *folder,
                                               const struct listing_item *item);

json_t *journal_encode(const struct job_journal *journal); /* NULL: as from label_encode */
/* False: it cannot be resumed. .id is set all the same if it has one. Free it in either case. */
bool journal_decode(json_t *json, struct job_journal *journal);
void journal_free(struct job_journal *journal);

#endif
