/* The start of a one-off command. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/data/folders/os_folders.h"
#include "agent/deploy/builds/helper/os_results.h"
#include "agent/desired/results.h"
#include "agent/runtime/task.h"
#include "agent/supervisor/one_off/uv_one_offs_inside.h"
#include "agent/supervisor/shim/shim.h"

/* ---- a workload that is not applied ---- */

struct loading {
    struct one_offs *all;
    const struct git_repo *repo;
    json_int_t id;
    struct desired *head;
};

static void load_head(void *value, struct store *store)
{
    struct loading *loading = value;
    char commit[COMMIT_TEXT], signer[GIT_AUTHOR_MAX];
    struct err err;

    (void)store;
    if (git_head(loading->repo, commit, &err) != ERR_NONE)
        return;
    if (!git_is_strict(loading->repo) ||
        git_verify(loading->repo, commit, signer, &err) == ERR_NONE)
        loading->head = git_load_desired(loading->repo, commit);
}

static void on_loaded(void *value)
{
    const struct loading *loading = value;
    struct one_off_session *session = one_offs_find(loading->all, loading->id);

    if (session == NULL || session->state != ONE_OFF_LOADING) {
        desired_free(loading->head);
        return;
    }
    session->head = loading->head;
    session->state = ONE_OFF_LOADED;
}

static int check_results(const struct one_offs *all, const struct desired_workload *w,
                         struct err *err)
{
    for (size_t i = 0; i < w->result_count; i++) {
        char id[RESULT_ID_MAX];
        struct result_info info;

        result_format_id(&w->results[i], all->platform, id);
        if (!results_read(all->self->config->state_dir, id, &info) || !info.ready)
            return err_set(
                err, ERR_CONFLICT,
                "%s has no finished build on %s. See agentctl builds %s, or push it again", w->name,
                all->self->name, w->name);
    }
    return ERR_NONE;
}

/* ---- the process ---- */

struct launch {
    struct one_off_session *session;
    const struct desired *desired;
    const char *args[SHIM_ARGS_MAX + 1];
    struct pipes streams;
    char container[INSTANCE_MAX]; /* the instance that it enters; "": it has its own sandbox */
};

static const char *read_order(const struct one_off_session *session, const char *name)
{
    return json_string_value(json_object_get(session->order, name));
}

static int read_command(const json_t *command, const char **args, struct err *err)
{
    size_t count = json_array_size(command);

    for (size_t i = 0; i < count && i < SHIM_ARGS_MAX; i++)
        args[i] = json_string_value(json_array_get(command, i));
    if (count == 0 || text_list_count(args) != count)
        return err_set(err, ERR_INVALID, "a command has 1 to %d words", SHIM_ARGS_MAX);
    return ERR_NONE;
}

/* From here on, a failure arrives as NODE_EXITED. */
static void launch_process(void *context, const struct effect_start *rendered)
{
    const struct launch *launch = context;
    struct one_off_session *session = launch->session;
    struct effect_start start = *rendered;

    start.desired = launch->desired;
    start.args = launch->args;
    start.is_beside_image = json_is_true(json_object_get(session->order, "besideImage"));
    start.terminal = read_order(session, "terminal");
    start.image_user = read_order(session, "user");
    start.generation = session->place.generation;
    session->state = ONE_OFF_RUNNING;
    /* The arguments may hold a password, and the status page shows the events. */
    journal_report(session->all->journal, EFFECT_INFO, start.workload->name,
                   "%s runs a one-off command", start.workload->name);
    if (launch->container[0] != '\0')
        uv_instances_enter(session->all->instances, launch->container, &start, launch->streams.fd);
    else
        uv_instances_start_attached(session->all->instances, &start, launch->streams.fd);
}

static int choose_container(struct launch *launch, const struct desired_workload *w,
                            struct err *err)
{
    struct one_off_session *session = launch->session;

    if (w->image == NULL && read_order(session, "user") != NULL)
        return err_set(err, ERR_INVALID, "%s is no container and has only one user: remove --user",
                       w->name);
    if (w->image == NULL || !json_is_true(json_object_get(session->order, "enters")))
        return ERR_NONE;
    snprintf(launch->container, sizeof launch->container, "%s.0", w->name);
    session->is_new = !uv_instances_can_enter(session->all->instances, launch->container);
    if (session->is_new)
        launch->container[0] = '\0';
    return ERR_NONE;
}

static int check_folder(const struct one_off_session *session, struct err *err)
{
    const struct self *self = session->all->self;
    const char *obstacle = node_find_one_off_obstacle(self->node, session->process);
    struct data_folder folder;

    os_folders_read(self->config->state_dir, session->folder, &folder);
    if (obstacle == NULL && session->place.folder != 0 &&
        data_folder_check(&folder, session->place.folder) != DATA_FLAG_NONE)
        obstacle = "its data folder is missing or was emptied";
    if (obstacle != NULL)
        return err_set(err, ERR_CONFLICT, "the command was not started, because %s", obstacle);
    return ERR_NONE;
}

/* Leaves *@fd alone unless the order has the member @name. */
static int open_named_file(const struct one_off_session *session, const char *name, int flags,
                           int *fd, struct err *err)
{
    const char *path = read_order(session, name);

    if (path == NULL)
        return ERR_NONE;
    *fd = open(path, flags | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    return *fd >= 0 ? ERR_NONE : err_errno(err, ERR_IO, errno, "open %s", path);
}

static int open_streams(struct one_off_session *session, struct pipes *command, struct err *err)
{
    int rc = ERR_NONE;

    if (read_order(session, "terminal") != NULL)
        return pipes_open_terminal(&session->streams, command, session->order, err);
    if (session->has_fifo) {
        bool is_input = json_integer_value(json_object_get(session->order, "direct")) == 0;

        rc = pipes_open_fifo(&session->streams, command, session->fifo,
                             is_input ? STDIN_FILENO : STDOUT_FILENO, err);
        (void)unlink(session->fifo); /* the shim gives it to the app's user */
    } else if (session->operation != NULL) {
        rc = pipes_open_guarded_input(&session->streams, command, err);
    } else {
        rc = open_named_file(session, "inputFile", O_RDONLY, &command->fd[STDIN_FILENO], err);
        session->reads_file = command->fd[STDIN_FILENO] >= 0;
    }
    if (rc == ERR_NONE && !session->has_fifo)
        rc = open_named_file(session, "outputFile", O_WRONLY, &command->fd[STDOUT_FILENO], err);
    return rc == ERR_NONE ? pipes_open(&session->streams, command, err) : rc;
}

static int start_here(struct one_off_session *session, const struct desired *desired,
                      const struct desired_workload *w, struct err *err)
{
    static const char *const no_words[] = {NULL};
    struct launch launch = {.session = session, .desired = desired, .streams = pipes_closed};
    struct desired_workload workload = *w;
    int rc = read_command(json_object_get(session->order, "command"), launch.args, err);

    snprintf(session->process, sizeof session->process, "%s" ONE_OFF_INFIX "%u",
             session->place.owner, session->slot);
    (void)one_off_parse_name(session->process, session->folder);
    workload.data_from = session->place.owner; /* its folder and user */
    workload.command = no_words; /* the client's words are not searched for references */
    workload.port_count = 0;
    workload.hand_over = false;
    workload.pre_start = workload.post_stop = (struct desired_hook){0};
    if (rc == ERR_NONE)
        rc = choose_container(&launch, w, err);
    if (rc == ERR_NONE)
        rc = check_results(session->all, w, err);
    if (rc == ERR_NONE)
        rc = check_folder(session, err);
    if (rc == ERR_NONE)
        rc = open_streams(session, &launch.streams, err);
    if (rc == ERR_NONE)
        rc = node_render(session->all->self->node, &workload, session->process, launch_process,
                         &launch, err);
    pipes_close(&launch.streams);
    return rc;
}

/* The shim reports the start later, and no operation may take the folder for closed until then. */
static void report_open_folder(const struct one_off_session *session)
{
    const struct node_event started = {
        .type = NODE_STARTED,
        .instance = {.instance = session->process, .generation = session->place.generation}};

    queue_submit(session->all->queue, &started);
}

int one_off_start(struct one_off_session *session, struct err *err)
{
    const char *name = read_order(session, "name");
    const char *app = read_order(session, "app");
    struct one_offs *all = session->all;
    const struct desired *desired = node_desired(all->self->node);
    const struct desired_workload *w = desired_workload(desired, name);
    int rc;

    /* An app that was never ready has been rolled back to nothing, but the branch still has it. */
    if (w == NULL && session->state == ONE_OFF_NEW) {
        const struct loading loading = {.all = all, .repo = all->repo, .id = session->id};

        session->state = ONE_OFF_LOADING;
        return task_start(*all->git, load_head, on_loaded, &loading, sizeof loading, err);
    }
    if (w == NULL) {
        desired = session->head;
        w = desired_workload(desired, name);
    }
    if (w == NULL || (app != NULL && strcmp(w->app, app) != 0))
        return err_set(err, ERR_NOTFOUND, "there is no workload %.63s. See agentctl apps", name);
    rc = node_place_one_off(all->self->node, desired, w, &session->place, err);
    if (rc == ERR_NONE && session->place.elsewhere[0] != '\0')
        session->state = ONE_OFF_ELSEWHERE;
    else if (rc == ERR_NONE)
        rc = start_here(session, desired, w, err);
    if (session->state == ONE_OFF_RUNNING)
        report_open_folder(session);
    session->place.owner = NULL;
    desired_free(session->head);
    session->head = NULL;
    return rc;
}
