/* The parts of agentctl data. The agents perform the operations; this folder chooses their
 * arguments from the list of GET /v1/data and shows their progress. */
#ifndef COVEY_AGENTCTL_DATA_DATA_H
#define COVEY_AGENTCTL_DATA_DATA_H

#include "proto/base/mono.h"
#include "tools/agentctl/data/answers.h"
#include "tools/agentctl/data/choose.h"
#include "tools/agentctl/data/job_order.h"
#include "tools/agentctl/data/source.h"
#include "tools/agentctl/data/sources.h"
#include "tools/agentctl/lib/agentctl.h"

/* How long a command waits for a card that has just joined, or for a commit that was just pushed.
 */
#define DATA_SETTLE_MS 20000
#define DATA_DRY_RUN "This was a dry run, so nothing has changed."

/* ---- list.c ---- */

/* Prints all items, or with @name every copy of that one. Returns the exit status. */
int data_list(const struct context *context, const char *name);

/* Prints to stderr the nodes that are missing from @list. */
void data_warn_incomplete(const struct listing *list);

void data_warn_of_choice(const struct restore_choice *choice); /* as source_format_warning */

/* Prints a warning if a folder of @item was set aside after @copy was made. */
void data_warn_predates(const struct listing_item *item, const struct listing_entry *copy);

/* Prints to stderr the data that would be lost with @node. Returns how many folders those are: the
 * ones without a copy elsewhere, and the ones in use, which may be newer than their copies. */
size_t data_warn_only_on(const struct context *context, const char *node);

/* Prints the workloads that no other node takes over while theirs is upgraded. */
void data_warn_downtime(const struct context *context);

/* ---- settle.c ---- */

/* Fetches the whole list. A restore usually follows a join or a push at once, so this waits until
 * the item @name, or with NULL every item, is settled. */
int data_fetch_settled(const struct context *context, const char *name, struct listing *list,
                       struct err *err);
/* The same for every item. The list has the restore points of @app too. */
int data_fetch_settled_with_points(const struct context *context, const char *app,
                                   struct listing *list, struct err *err);

/* ---- install.c ---- */

/* Makes a copy or a dump of @item now. *@operation is as in data_perform. */
int data_back_up(const struct context *context, const struct listing_item *item, json_t **operation,
                 struct err *err);

int data_refuse_busy(const struct listing_item *item, struct err *err); /* it has an operation */
int data_require_kept(const struct listing_item *item, struct err *err);
json_t *data_make_request(const struct listing_item *item, const char *type, const char *node);

/* Waits for the instance after @operation has given it a folder, and prints "NAME @outcome". */
int data_report_installed(const struct context *context, const struct listing_item *item,
                          const json_t *operation, const char *outcome, struct err *err);
/* The same, but it first performs @request, which it takes over. */
int data_install_and_wait(const struct context *context, const struct listing_item *item,
                          json_t *request, const char *outcome, struct err *err);
int data_move(const struct context *context, const struct listing_item *item, const char *node,
              struct err *err);

/* ---- ask.c ---- */

#define POINTS_POLL_MS 100

/* Sends @request, which it releases, to @node, or with NULL to all. Sets *@answers to an object
 * with the answer of each node that gave one. The caller releases that in any case; @answers may be
 * NULL. A refusal is an error, and so is the silence of @node. */
int points_ask(const struct context *context, const char *verb, const char *app, const char *node,
               json_t *request, json_t **answers, struct err *err);

/* The states of @app on the nodes that answer, which the caller releases. @err may be NULL. */
json_t *points_ask_states(const struct context *context, const char *app, struct err *err);

/* Has the agent on @node run a job, and prints what the job says. Releases @order. The caller
 * releases *@result, which is NULL after a failure. @result may be NULL. */
int points_run_job(const struct context *context, const char *app, const char *node, json_t *order,
                   json_t **result, struct err *err);

/* ---- replace.c ---- */

/* Has the job of a restore give @item the folder of @order, whose .is_alone it decides. It does not
 * wait for the workload to start. *@operation, unless @operation is NULL, is the state of the
 * operation that has replaced the folder, which the caller releases; NULL after a failure. */
int data_replace_folder(const struct context *context, const struct listing_item *item,
                        struct job_order order, json_t **operation, struct err *err);

struct left_folder {
    const char *name;    /* of the instance, or of its workload */
    const char *node;    /* on which it goes on */
    const char *left_on; /* NULL: the Pi that does not answer, which may have a folder */
    const char *by, *of; /* as in struct job_order */
    const struct listing_item *before; /* its item from before, if .left_on has answered; or NULL */
};

/* Stores a point that names the folder which the instance goes on without. If that fails, an undo
 * refuses and names the folder. */
void data_note_left_folder(const struct context *context, const struct left_folder *left);

/* ---- upgrade.c: the first two return the exit status ---- */

int data_upgrade(const struct context *context, const char *name,
                 const char *node); /* NULL: all workloads */
int data_move_all(const struct context *context, const char *node);

/* Whether a restore of @item on @node would lose writes that an upgrade keeps. @err then says so.
 */
bool data_refuse_as_upgrade(const struct context *context, const struct listing_item *item,
                            const char *node, struct err *err);

/* Whether @source is a folder that was set aside on another system than that of @node, which could
 * not open it. @err then says so. */
bool data_refuse_other_system(const struct context *context, const struct listing_item *item,
                              const struct listing_entry *source, const char *node,
                              struct err *err);

/* Says on standard error what follows if this node has another system than the others. */
void data_warn_of_system(const struct context *context);

/* ---- loading.c: ERR_DEGRADED says what is wrong with the instance @name ---- */

/* Waits for the verification of its newest dump, if that has asked for one. */
int data_check_new_dump(const struct context *context, const char *name, struct err *err);
/* Tests the newest copy of the item @name now. Returns the exit status. */
int data_verify(const struct context *context, const struct listing *list, const char *name);
/* Only a server can tell whether a failed card has damaged its files, and a dump makes it read
 * them.
 * @item is from before the move. Errors: ERR_DEGRADED. */
bool data_move_needs_check(const struct context *context, const struct listing_item *item);
int data_check_moved(const struct context *context, const struct listing_item *item,
                     struct err *err);

/* Whether the card of @node has a problem other than being full. */
bool data_has_disk_failure(const struct context *context, const char *node);

/* For an instance that has become ready after a restore; with NULL, for all. */
int data_check_restored(const struct context *context, const char *name, struct err *err);

/* ---- nodes/give_up.c ---- */

/* As confirm_node_is_gone, for the process of @item, which outlives the agent of its node. */
bool confirm_instance_is_gone(const struct context *context, const struct listing_item *item);

/* ---- follow.c ---- */

/* Sets @warning to what the catalogue says of an operation of @type, "restore" or "new", on the
 * folder of @instance. False: it says nothing. */
bool data_find_warning(const char *instance, const char *type, char warning[ERR_TEXT_MAX]);

/* Starts the operation @request (taken over) and prints its progress until it ends, or until an
 * export is ready to be read. SIGINT cancels it. Unless @operation is NULL, *@operation is its last
 * state, which the caller frees, also after a failure. */
int data_perform(const struct context *context, json_t *request, json_t **operation,
                 struct err *err);

/* The same, and calls @began with the operation's first state. */
typedef void data_observer(const json_t *operation);
int data_perform_observed(const struct context *context, json_t *request, data_observer *began,
                          json_t **operation, struct err *err);

struct progress {  /* of an operation, on standard error; begins as {0} */
    char step[32]; /* the last one that was printed */
    int64_t printed_ms;
    bool open; /* the terminal's line has no newline yet */
};

void data_print_progress(struct progress *progress, const json_t *operation);
void data_end_progress(struct progress *progress);

/* Replaces *@operation by its present state. Errors: ERR_NOTFOUND (its agent was restarted). */
int data_refresh(const struct context *context, json_t **operation, struct err *err);
int data_cancel(const struct context *context, const json_t *operation, struct err *err);

struct crash_count { /* of one instance; begins as {0} */
    bool is_known;
    long long restarts; /* at the first sight */
    mono_t since;
};

/* Whether @instance, which may be missing, has failed so often since the first call that
 * its program counts as not starting. */
bool data_keeps_crashing(struct crash_count *count, const struct answer_instance *instance);

/* Waits until the instance @name is ready on @node. */
int data_wait_ready(const struct context *context, const char *name, const char *node,
                    struct err *err);

/* The same for the instance of @operation, which has ended. Errors: also ERR_CONFLICT, when the
 * operation was undone because the program does not start; ERR_DEGRADED, when it keeps crashing on
 * a restored folder. */
int data_wait_started(const struct context *context, const json_t *operation, struct err *err);

/* ---- points.c ---- */

/* Deletes the stored point @id of @app on all nodes, or with NULL all, and counts the copies. */
int data_remove_points(const struct context *context, const char *app, const char *id,
                       size_t *count, struct err *err);
/* The same as a command, which needs --yes. Returns the exit status. */
int data_remove_points_if_confirmed(const struct context *context, const char *app, const char *id);

/* Says so if the app that is named like @name, which may be an instance, has stored points. */
void data_note_points(const struct context *context, const char *name);

/* If @workload has a database, says that it is left out, and that this @verb of points has it. */
void data_note_database(const struct context *context, const char *workload, bool backs_up);

/* ---- pair.c ---- */

/* Prints the pairs of a status or a list after an empty line, if there are any. With @name, it
 * prints only that one. */
void data_print_pairs(const struct context *context, const json_t *document, const char *name);

bool data_pair_is_whole(const struct context *context,
                        const char *name); /* with a current standby */
int data_switch_over(const struct context *context, const char *name, struct err *err);
/* Starts @name on the folder that the node @chosen, or any, has of it. Returns the exit status. */
int data_promote(const struct context *context, const char *name, const char *chosen, bool is_dry);
/* The same for each folder and pair that waits because an absent Pi may have newer data. */
int data_promote_waiting(const struct context *context, bool is_dry);
/* Says if such a folder waits, and returns whether one does. */
bool data_report_doubts(const struct context *context);

/* ---- k3s.c: for k3s' datastore and volumes ---- */

/* Performs @verb (backup, restore or new) on the item @name of @list. @id may be NULL. */
int data_k3s(const struct context *context, const struct listing *list, const char *verb,
             const char *name, const char *id, struct err *err);

/* Deletes a directory that a restore has set aside. */
int data_k3s_remove(const struct context *context, const struct listing_entry *entry,
                    struct err *err);

/* Has a server delete the Node of the replaced @node, and says on standard error how that went.
 * @status is from before the node was revoked, and may be NULL. */
void data_k3s_delete_node(const struct context *context, const json_t *status, const char *node);

/* ---- archive.c: these need root, and run on the Pi whose agent they ask ---- */

#define DATA_PATH_MAX (sizeof "instances/" + INSTANCE_MAX)
#define DATA_DESCRIPTION "covey-export.json" /* beside the directory "files" of an export */

/* Writes DATA_DESCRIPTION of the entry @source into @folder. @munged: the links of its files are
 * those of a stored copy (agent/data/copy/os_copies.h). */
int data_describe_export(const struct listing_entry *source, const char *folder, bool munged,
                         struct err *err);

/* The folder that the instance @item has in use, as a source. It borrows @path. */
struct listing_entry data_own_folder(const struct listing_item *item, char path[DATA_PATH_MAX]);

/* Copies @source, an entry of @item, to the new directory @to in the state directory. @only,
 * unless it is NULL, is the one path that is needed. */
int data_export_folder(const struct context *context, const struct listing_item *item,
                       const struct listing_entry *source, const char *only, const char *to,
                       struct err *err);

/* Writes @source, an entry of @item, to the file or directory @to; NULL: standard output. */
int data_export(const struct context *context, const struct listing_item *item,
                const struct listing_entry *source, const char *to, struct err *err);

/* Writes an export into the empty @folder. */
typedef int data_unpacker(void *context, const char *folder, struct err *err);
/* Takes a struct context, whose --from is an export, "-", or the data folder of an old card. */
data_unpacker data_unpack_archive;

/* Stores the export that @unpack writes as a copy of @item on this node. Messages call it @from.
 * @copy describes it as the list would; the caller frees its .json. */
int data_import(const struct context *context, const struct listing_item *item,
                data_unpacker *unpack, void *unpack_context, const char *from,
                struct listing_entry *copy, struct err *err);

/* Waits up to DATA_SETTLE_MS on a node that has just joined, to which all data would seem to have
 * no owner. Errors: ERR_BUSY. */
int data_await_first_commit(const struct context *context, struct err *err);

/* k3s_job.c: has @node do @verb for @name, with the copy @entry unless that is NULL. Writes the
 * message of a successful job to @done. */
int data_await_k3s_job(const struct context *context, const char *node, const char *verb,
                       const char *name, const struct listing_entry *entry, char done[ERR_TEXT_MAX],
                       struct err *err);

#endif
