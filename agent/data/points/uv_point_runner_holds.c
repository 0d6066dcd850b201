/* Stores the holds of restores (agent/data/machine/hold.h), and keeps them equal on all nodes. One
 * is the file APP.hold with the ids of the restore and of its node. A third word names the app that
 * is restored, which is another one if APP only uses its database. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/data/points/uv_point_runner_inside.h"
#include "agent/runtime/task.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define HOLD_TEXT (2 * NODE_ID_TEXT + NODE_NAME_MAX + 3)

struct hold_task {
    struct point_runner *runner;
    struct data_hold hold; /* a copy */
    bool is_over;
};

bool point_hold_is_for_other(const struct point_runner *runner, const struct data_hold *hold)
{
    const struct data_hold *first = hold_find(runner->data, hold->restored, true);

    return first != NULL && first != hold && strcmp(first->id, hold->id) == 0;
}

static struct data_hold *find_original(const struct hold_task *task)
{
    struct data_hold *hold = hold_find(task->runner->data, task->hold.name, true);

    return task->runner->is_open && hold != NULL && strcmp(hold->id, task->hold.id) == 0 ? hold
                                                                                         : NULL;
}

/* ---- the file ---- */

static void write_hold(void *value, struct store *store)
{
    struct hold_task *task = value;
    char path[PATH_MAX], owner[NODE_ID_TEXT], text[HOLD_TEXT];

    (void)store;
    if (os_path_format(path, NULL, "%s/" POINTS_AREA "/%s.hold",
                       task->runner->self->config->state_dir, task->hold.name) != ERR_NONE)
        return;
    node_id_format(task->hold.owner, owner);
    snprintf(text, sizeof text, "%s %s %s\n", task->hold.id, owner, task->hold.restored);
    if (task->is_over && unlink(path) == 0)
        (void)os_file_sync_parent(AT_FDCWD, path, NULL); /* else its owner ends it again */
    else if (!task->is_over && os_folder_make_parents(path, 0700, true, NULL) == ERR_NONE)
        task->hold.is_written =
            os_file_replace(AT_FDCWD, path, text, strlen(text), 0600, OS_DURABLE, NULL) == ERR_NONE;
}

/* A bad card in another Pi must not prevent a restore. Its own node needs the file to resume it. */
static void on_written(void *value)
{
    const struct hold_task *task = value;
    struct data_hold *hold = find_original(task);

    if (hold != NULL)
        hold->is_written =
            task->hold.is_written || !node_id_equal(hold->owner, task->runner->self->identity.id);
}

static int store_hold(struct point_runner *runner, const struct data_hold *hold, bool is_over,
                      struct err *err)
{
    const struct hold_task task = {runner, *hold, is_over};

    return task_start_durable(*runner->worker, hash64_string(hold->name) | 1U, write_hold,
                              on_written, &task, sizeof task, err);
}

/* ---- the node ---- */

static void report_hold(const struct point_runner *runner, const struct data_hold *hold, bool on)
{
    char subject[sizeof POINTS_TROUBLE + DATA_INSTANCE_MAX];
    struct problem problem = {0};

    snprintf(subject, sizeof subject, POINTS_TROUBLE "%s", hold->name);
    if (on) {
        problem_describe(&problem, "%s is stopped for a restore", hold->name);
        advice_set(&problem.next, "To see how far it is, run: {}");
        advice_add_command(&problem.next, "agentctl restore %s --list", hold->restored);
    }
    queue_problem(runner->queue, subject, &problem);
}

static int add_hold(struct point_runner *runner, const struct data_hold *wanted, struct err *err)
{
    if (hold_add(runner->data, wanted, err) == NULL)
        return err->code;
    report_hold(runner, wanted, true);
    return ERR_NONE;
}

int point_hold_begin(struct point_runner *runner, const json_t *request, struct err *err)
{
    const struct data_hold *present = hold_find(runner->data, listing_text(request, "app"), true);
    const char *restored = listing_text(request, "restored");
    struct data_hold hold = {.is_stored = true};
    node_id id;

    if (node_id_parse(listing_text(request, "id"), &id) != ERR_NONE ||
        node_id_parse(listing_text(request, "owner"), &hold.owner) != ERR_NONE)
        return err_set(err, ERR_INVALID, "expected the ids of a restore and of its node");
    snprintf(hold.name, sizeof hold.name, "%s", listing_text(request, "app"));
    snprintf(hold.restored, sizeof hold.restored, "%.63s",
             name_valid(restored) ? restored : hold.name);
    node_id_format(id, hold.id);
    if (present != NULL && strcmp(present->id, hold.id) != 0)
        return err_set(err, ERR_CONFLICT,
                       "another restore of %s has not ended. See: agentctl restore %s --list",
                       present->restored, present->restored);
    if (present != NULL)
        return ERR_NONE;
    if (add_hold(runner, &hold, err) != ERR_NONE)
        return err->code;
    return store_hold(runner, &hold, false, err);
}

/* The holds of the apps that use its databases end with it. */
void point_hold_end(struct point_runner *runner, struct data_hold *hold)
{
    const struct data_hold ended = *hold;
    struct data_hold *next;
    struct err ignored; /* the next agentd finds that the restore is over */

    for (hold = hold_next_stored(runner->data, NULL); hold != NULL; hold = next) {
        bool belongs_to_it =
            strcmp(hold->name, ended.name) == 0 || strcmp(hold->restored, ended.name) == 0;

        next = hold_next_stored(runner->data, hold);
        if (!belongs_to_it || strcmp(hold->id, ended.id) != 0)
            continue;
        (void)store_hold(runner, hold, true, &ignored);
        report_hold(runner, hold, false);
        hold_remove(hold);
    }
}

/* ---- a release that this node has missed ---- */

static void on_owner_answered(void *context, int code, uint8_t *data, size_t size,
                              const char *reason)
{
    struct hold_task *task = context;
    struct data_hold *hold = find_original(task);
    json_t *state = code == ERR_NONE ? json_loadb((char *)data, size, 0, NULL) : NULL;
    bool goes_on = text_equals(listing_text(state, "hold"), task->hold.id) ||
                   text_equals(listing_text(state, "job"), task->hold.id);

    (void)reason;
    if (hold != NULL && json_object_get(state, "hold") != NULL && !goes_on)
        point_hold_end(task->runner, hold);
    json_decref(state);
    free(data);
    free(task);
}

void point_hold_ask_owner(struct point_runner *runner, const struct data_hold *hold)
{
    struct hold_task *task = malloc(sizeof *task);
    char line[DATA_INSTANCE_MAX + 64];

    if (task == NULL)
        return;
    *task = (struct hold_task){.runner = runner, .hold = *hold};
    snprintf(line, sizeof line, "points {\"verb\":\"state\",\"app\":\"%s\"}", hold->name);
    wire_query(runner->wire, hold->owner, line, on_owner_answered, task);
}

/* ---- a node that has missed the beginning ---- */

void point_hold_extend(struct point_runner *runner, const struct data_hold *hold)
{
    const struct agent_job *job = point_jobs_find(runner, hold->restored);
    char line[2 * DATA_INSTANCE_MAX + 128], owner[NODE_ID_TEXT];
    node_id peer;

    /* To a job that resumes the restore, a missing hold means that the owner has cancelled it. */
    if (!agent_job_is_running(job) || strcmp(job->id, hold->id) != 0)
        return;
    node_id_format(hold->owner, owner);
    snprintf(line, sizeof line,
             "points {\"verb\":\"hold\",\"app\":\"%s\",\"id\":\"%s\",\"owner\":\"%s\","
             "\"restored\":\"%s\"}",
             hold->name, hold->id, owner, hold->restored);
    /* The peer's record shows the result. */
    for (size_t at = 0; node_next_unheld_peer(runner->self->node, hold->name, &at, &peer);)
        wire_query(runner->wire, peer, line, wire_ignore_answer, NULL);
}

/* ---- the start and the end of agentd ---- */

/* A file that cannot be read still holds its app, until the owner cancels the restore. */
static void load_hold(struct point_runner *runner, const char *path)
{
    struct data_hold hold = {.is_stored = true, .is_written = true, .is_inherited = true};
    char text[HOLD_TEXT] = "", owner[NODE_ID_TEXT];
    const char *name = strrchr(path, '/') + 1, *at = text;
    struct err ignored; /* no more are ever stored than fit */

    snprintf(hold.name, sizeof hold.name, "%.*s", (int)strcspn(name, "."), name);
    (void)os_file_read_into(AT_FDCWD, path, O_NOFOLLOW, text, sizeof text);
    if (copy_read_word(&at, hold.id, sizeof hold.id) && copy_read_word(&at, owner, sizeof owner))
        (void)node_id_parse(owner, &hold.owner);
    if (!copy_read_word(&at, hold.restored, sizeof hold.restored) || !name_valid(hold.restored))
        (void)snprintf(hold.restored, sizeof hold.restored, "%.63s", hold.name);
    if (name_valid(hold.name) && hold_find(runner->data, hold.name, true) == NULL)
        (void)add_hold(runner, &hold, &ignored);
}

void point_holds_load(struct point_runner *runner)
{
    glob_t found;

    (void)os_folder_glob(runner->self->config->state_dir, POINTS_AREA "/*.hold", 0, &found, NULL);
    for (size_t i = 0; i < found.gl_pathc; i++)
        load_hold(runner, found.gl_pathv[i]);
    globfree(&found);
}
