/* agentctl points: gives an agent the order, and prints what its job says. */
#include <stdio.h>
#include <string.h>

#include "agent/sys/os_clock.h"
#include "tools/agentctl/data/data.h"
#include "tools/agentctl/data/points/points.h"
#include "tools/agentctl/lib/wait.h"

#define TIME_WORDS_MAX 128

struct call {
    const struct context *context;
    const char *app;
    char *const *words; /* after the app */
    const char *self;   /* the agent's node */
};

/* ---- restore ---- */

/* ssh drops the quotes of --at "10 minutes ago", so the words after the app belong to the time. */
static int read_time(const struct call *call, int64_t *time, struct err *err)
{
    char text[TIME_WORDS_MAX];

    snprintf(text, sizeof text, "%s", option_value(call->context, "--at"));
    for (char *const *word = call->words; *word != NULL; word++)
        text_join(text, sizeof text, " ", "%s", *word);
    return point_time_parse(text, os_clock_wall_ms() / 1000, time, err);
}

/* The snapshot that is asked for, by its id or because the Pis have nothing as old; or NULL. */
static const struct point *find_snapshot(const struct timeline *timeline, const json_t *order)
{
    const struct point *found = timeline_find(timeline, member_string(order, "point"));

    for (size_t i = timeline->count; i-- > 0;) {
        const struct point *point = &timeline->points[i];

        if (point->time > member_integer(order, "at"))
            break;
        if (strcmp(point->reason, POINT_OFFSITE) != 0)
            return NULL;
        found = point;
    }
    return found != NULL && found->snapshot != NULL ? found : NULL;
}

/* A snapshot first becomes a point on the Pis, which changes nothing of the app. */
static int fetch_snapshot(const struct call *call, const struct survey *survey, json_t *order,
                          struct err *err)
{
    const struct point *point = find_snapshot(&survey->timeline, order);
    json_t *result = NULL;
    int rc = ERR_NONE;

    if (point == NULL)
        return ERR_NONE;
    json_object_set_new(order, "point", json_string(point->id));
    if (!member_true(order, "dryRun"))
        rc = points_run_job(call->context, call->app,
                            json_pack("{s:s, s:s, s:s}", "type", "fetch", "point", point->id,
                                      "node", member_string(survey->offsite, "node")),
                            &result, err);
    json_decref(result);
    return rc;
}

/* A Pi that needs signatures loads no dump for another, so the owner chooses the Pi there. */
static bool stays_here(const struct context *context, bool is_one_file)
{
    json_t *repository = client_get(context, "/v1/repository", NULL);
    bool needs_signatures = member_true(repository, "mustBeSigned");

    json_decref(repository);
    return needs_signatures && !is_one_file;
}

/* Beside the first database, its three dumps need not cross the network. Only the node of the files
 * can replace one of them. */
static const char *choose_job_node(const struct timeline *timeline, bool is_one_file)
{
    for (size_t i = 0; i < timeline->part_count && !is_one_file; i++)
        if (!part_is_folder(&timeline->parts[i]))
            return timeline->parts[i].item.node;
    return timeline->part_count > 0 ? timeline->parts[0].item.node : "";
}

/* The point that undoes the restore of one file has only that file. */
static bool restores_one_file(const struct timeline *timeline, const json_t *order)
{
    const struct point *point = timeline_find(timeline, member_string(order, "point"));

    return json_object_get(order, "file") != NULL ||
           (point != NULL && json_object_get(point->label, "file") != NULL);
}

static int prepare_order(const struct call *call, const char *target, json_t *order,
                         struct err *err)
{
    struct survey survey = {0};
    const char *node;
    json_t *states = NULL;
    int rc = survey_read(call->context, call->app, &survey, err);
    bool is_one_file = restores_one_file(&survey.timeline, order);

    if (rc == ERR_NONE)
        rc = fetch_snapshot(call, &survey, order, err);
    if (rc == ERR_NONE && strcmp(target, call->app) != 0)
        rc = survey_read(call->context, target, &survey, err);
    if (rc == ERR_NONE)
        rc = points_ask(call->context, "state", target, json_object(), &states, err);
    node = choose_job_node(&survey.timeline, is_one_file);
    if (rc == ERR_NONE && json_object_get(states, node) != NULL &&
        !stays_here(call->context, is_one_file))
        json_object_set_new(order, "node", json_string(node));
    json_decref(states);
    survey_free(&survey);
    return rc;
}

/* A value that got lost would make the restore take everything. */
static int add_option(const struct context *context, const char *option, json_t *order,
                      struct err *err)
{
    const char *value = option_value(context, option);

    if (value != NULL && strcmp(option, "--file") == 0) /* as an image's paths are written */
        value += strspn(value, "/");
    if (value != NULL && json_object_set_new(order, option + strlen("--"), json_string(value)) != 0)
        return err_set(err, ERR_USAGE, "the value of %s must be UTF-8", option);
    return ERR_NONE;
}

/* Releases @order. Returns the exit status. */
static int perform_restore(const struct call *call, const char *target, json_t *order)
{
    const struct context *context = call->context;
    bool is_dry = member_true(order, "dryRun");
    json_t *result = NULL;
    struct err err;
    int status, rc = prepare_order(call, target, order, &err);

    json_object_set_new(order, "force", json_boolean(option_given(context, "--force")));
    if (rc == ERR_NONE)
        rc = points_run_job(context, target, json_incref(order), &result, &err);
    if (rc != ERR_NONE)
        status = fail(&err);
    else
        status = is_dry ? 0 : points_await_start(context, target, order, result);
    json_decref(order);
    if (rc == ERR_NONE && context->json)
        print_document(context, "Restore", json_incref(result));
    json_decref(result);
    return status;
}

int points_restore(const struct context *context, const char *app, json_t *order)
{
    const struct call call = {.context = context, .app = app};
    struct err err;
    json_t *status = client_get(context, "/v1/status", &err);
    int exit_status;

    json_object_update_new(order,
                           json_pack("{s:s, s:s, s:s}", "type", "restore", "from", app, "node",
                                     member_string(json_object_get(status, "self"), "name")));
    if (status == NULL)
        exit_status = fail(&err);
    else if (!confirm_node_is_gone(context))
        exit_status = err_exit_status(ERR_CONFLICT);
    else
        exit_status = perform_restore(&call, app, json_incref(order));
    json_decref(order);
    json_decref(status);
    return exit_status;
}

static int run_restore(const struct call *call)
{
    const struct context *context = call->context;
    const char *into = option_value(context, "--into"), *target = into != NULL ? into : call->app;
    bool has_time = option_given(context, "--at"), is_dry = option_given(context, "--dry-run");
    json_t *order;
    int64_t time = 0;
    struct err err;
    int rc;

    if (!has_time && (call->words[0] == NULL || call->words[1] != NULL))
        return usage("points",
                     "restore needs --at TIME, or one id from: agentctl restore %s --list",
                     call->app);
    if (!name_valid(target))
        return usage("points", "--into needs the name of an app");
    if (option_given(context, "--file") && option_given(context, "--only"))
        return usage("points", "restore takes either --file or --only");
    if (has_time && read_time(call, &time, &err) != ERR_NONE)
        return fail(&err);
    if (!is_dry && !confirm_node_is_gone(context))
        return err_exit_status(ERR_CONFLICT);
    order = json_pack("{s:s, s:s, s:s, s:s, s:I, s:b, s:b}", "type", "restore", "node", call->self,
                      "from", call->app, "point", has_time ? "" : call->words[0], "at",
                      (json_int_t)time, "keepCode", option_given(context, "--keep-code"), "dryRun",
                      is_dry);
    rc = add_option(context, "--only", order, &err);
    if (rc == ERR_NONE)
        rc = add_option(context, "--file", order, &err);
    if (rc == ERR_NONE)
        return perform_restore(call, target, order);
    json_decref(order);
    return fail(&err);
}

/* ---- the other verbs ---- */

static int run_cancel(const struct call *call)
{
    bool force = option_given(call->context, "--force"), has_job = false, is_held = false;
    const char *node, *outcome = "The work is cancelled, and the app stays as it was.";
    json_t *states, *state;
    struct err err;
    int rc = points_ask(call->context, "cancel", call->app, json_pack("{s:b}", "force", force),
                        &states, &err);

    json_object_foreach(states, node, state)
    {
        has_job = has_job || !member_is(state, "job", "");
        is_held = is_held || !member_is(state, "hold", "");
    }
    json_decref(states);
    if (rc != ERR_NONE)
        return fail(&err);
    if (!has_job && !is_held)
        return fail_with(ERR_NOTFOUND, "no restore point of %s is being made or restored",
                         call->app);
    if (is_held && force)
        outcome = "The app starts again. Its files and databases may be from different times, "
                  "until you restore a point.";
    else if (is_held)
        outcome = "The restore is being undone, or finished if it has replaced files already.";
    if (call->context->json)
        print_member(call->context, "RestoreCancel", "message", outcome);
    else if (!call->context->quiet)
        print_paragraph("%s", outcome);
    return 0;
}

static int cmd_points(const struct context *context, int argc, char **argv)
{
    static const struct {
        const char *name;
        int (*run)(const struct call *call);
        int words_max;
    } verbs[] = {{"restore", run_restore, TIME_WORDS_MAX}, {"cancel", run_cancel, 0}};

    if (argc == 3 && strcmp(argv[0], "work") == 0)
        return points_work_for_0_6(context, argv[1], argv[2]);
    for (size_t i = 0; argc >= 2 && i < sizeof verbs / sizeof verbs[0]; i++) {
        struct call call = {.context = context, .app = argv[1], .words = argv + 2};
        json_t *document;
        struct err err;
        int status;

        if (strcmp(argv[0], verbs[i].name) != 0 || !name_valid(argv[1]) ||
            argc - 2 > verbs[i].words_max)
            continue;
        document = client_get(context, "/v1/status", &err);
        call.self = member_string(json_object_get(document, "self"), "name");
        status = document != NULL ? verbs[i].run(&call) : fail(&err);
        json_decref(document);
        return status;
    }
    return usage("points", "needs restore or cancel, and then an app");
}

static const struct command_option points_options[] = {
    {"--at", "TIME", .help = "such as 16:55, yesterday 16:55 or 10 minutes ago", .verb = "restore"},
    {"--only", "PARTS", .help = "some of files,db,redis,code", .verb = "restore"},
    {"--file", "PATH", .help = "only this file or directory", .verb = "restore"},
    {"--into", "APP", .help = "fill that app instead", .verb = "restore"},
    {"--keep-code", .help = "do not go back to the release that ran then", .verb = "restore"},
    {"--dry-run", .help = "only say where each part would come from", .verb = "restore"},
    {"--force",
     .help = "go on although a silent node is still running, or the\nother Pi cannot store what is "
             "replaced",
     .verb = "restore"},
    {"--force", .help = "start the app on its data as it is", .verb = "cancel"},
    {0},
};

const struct command points_command = {
    .name = "points",
    .arguments = "restore|cancel APP [ID]",
    .summary = "take an app back in time, with its files and databases",
    .help = "A restore point has an app's files, its linked PostgreSQL and Redis, and the\n"
            "release that ran. Covey makes one before each release step.\n\n"
            "  restore APP ID     go back to that point, or with --at to a time\n"
            "  cancel APP         end a restore that is under way\n\n"
            "A restore stops the app, and keeps what it replaces as another point. It goes\n"
            "on if you press Ctrl-C or lose the connection.\n",
    .examples = "  agentctl points restore shop 20260131T093000Z\n"
                "  agentctl points restore shop --at 16:55 --only db\n",
    .options = points_options,
    .hidden = true,
    .run = cmd_points,
};
