/* agentctl settings, stop and start: change an app's settings.yaml, as a commit. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/policy/policy.h"
#include "tools/agentctl/apps/change/change.h"
#include "tools/agentctl/apps/change/first_push.h"
#include "tools/agentctl/apps/change/regenerate.h"
#include "tools/agentctl/apps/change/stopped.h"
#include "tools/agentctl/apps/change/variable_seal.h"
#include "tools/agentctl/apps/push/os_import.h"
#include "tools/agentctl/apps/settings_storage.h"
#include "tools/agentctl/generate/setting.h"
#include "tools/agentctl/generate/settings_file.h"
#include "tools/agentctl/lib/limited_key.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define INSTEAD                                                                                    \
    "Change the app's settings.yaml in a clone of the cluster's repository, and push that."

struct assignment {
    struct setting setting;
    struct text yaml; /* empty: the setting is removed */
};

struct request {
    const struct context *context;
    const char *app;
    char path[DESIRED_PATH_MAX]; /* of its settings */
    json_t *before;              /* the answer to GET /v1/files */
    struct desired *desired;     /* of those files */
    json_t *files;               /* the changes */
    struct assignment *assignments;
    size_t count;
    struct device_home home; /* if it sets devices or folders */
};

static const char *read_file(const json_t *commit, const char *path)
{
    return member_string(json_object_get(commit, "files"), path);
}

/* Sets *@generated to the app's manifest in @commit, or to "" before its first push. */
static int find_manifest(const struct request *r, const json_t *commit, const char **generated,
                         struct err *err)
{
    char path[DESIRED_PATH_MAX];

    generated_path(r->app, path);
    *generated = read_file(commit, path);
    if (generated_has_checksum(*generated, strlen(*generated)) ||
        !apps_has_workloads(r->desired, r->app))
        return ERR_NONE;
    if (commit != r->before && **generated == '\0')
        return err_set(err, ERR_CONFLICT, "%s has just been removed, so nothing was changed",
                       r->app);
    return err_set(err, ERR_CONFLICT,
                   "Covey does not generate the manifest of %s, so it has no settings. Edit it in "
                   "a clone of the cluster's repository, or let Covey generate it "
                   "(docs/reference/settings.md)",
                   r->app);
}

/* The parser only warns of a process that the Procfile lacks, because that may return. */
static int check_object(const struct setting *setting, const char *generated, struct err *err)
{
    const char *section = setting->keys[SETTING_SECTION], *name = setting->keys[SETTING_OBJECT];
    const struct tree_document *document = NULL;
    char known[ERR_TEXT_MAX / 2] = "";
    struct arena arena = {0};
    int rc;

    if (generated[0] == '\0' || name == NULL || strcmp(section, "jobs") == 0 ||
        setting_is_for_recipe(setting))
        return ERR_NONE;
    rc = tree_parse(&arena, "the manifest", generated, strlen(generated), &document, err);
    if (rc == ERR_NONE && settings_find_target(document, section, name) == NULL) {
        for (; document != NULL; document = document->next)
            if (strcmp(settings_section(document->root), section) == 0)
                text_join(known, sizeof known, ", ", "%s.%s", section,
                          settings_name_of(document->root));
        rc = err_set(err, ERR_USAGE, "the app has no %s.%s. It has: %s", section, name,
                     known[0] != '\0' ? known : "none");
    }
    arena_free(&arena);
    return rc;
}

static int apply_assignment(const struct request *r, const struct assignment *a,
                            const char *generated, struct text *file, struct err *err)
{
    int rc;

    if (a->yaml.size == 0) {
        rc = settings_file_unset(file, r->path, a->setting.keys, err);
        return rc == ERR_NOTFOUND ? ERR_NONE : rc; /* so the command can be repeated */
    }
    rc = check_object(&a->setting, generated, err);
    return rc == ERR_NONE ? settings_file_set(file, r->path, a->setting.keys, a->yaml.data, err)
                          : rc;
}

/* The parser would name the fields of the CronWorkload, which the user has never seen. */
static int check_job(const struct request *r, const struct setting *setting, const char *file,
                     struct err *err)
{
    const char *name = setting->keys[SETTING_OBJECT];
    const struct tree_document *document = NULL;
    const struct tree_node *job = NULL;
    struct arena arena = {0};
    int rc = ERR_NONE;

    if (name == NULL || strcmp(setting->keys[SETTING_SECTION], "jobs") != 0)
        return ERR_NONE;
    if (tree_parse(&arena, r->path, file, strlen(file), &document, NULL) == ERR_NONE &&
        document != NULL)
        job = tree_get(tree_get(tree_get(document->root, "spec"), "jobs"), name);
    if (job != NULL && (tree_get(job, "schedule") == NULL || tree_get(job, "command") == NULL))
        rc = err_set(err, ERR_USAGE,
                     "a job needs both a schedule and a command. Set them together: settings %s "
                     "set jobs.%s.schedule=@daily jobs.%s.command=./job",
                     r->app, name, name);
    arena_free(&arena);
    return rc;
}

/* Adds the manifest that a push of the app's files in @base would generate with @settings. */
static int generate_again(const struct request *r, const json_t *base, const char *settings,
                          struct err *err)
{
    struct import import = {.name = r->app, .settings = settings};
    char path[DESIRED_PATH_MAX];

    generated_path(r->app, path);
    import.is_repeated = json_object_get(r->files, path) != NULL;
    return regenerate_app(r->context, base, &import, r->files, err);
}

static bool changes_field(const struct assignment *a, const char *name)
{
    return text_equals(a->setting.keys[SETTING_SECTION], "workloads") &&
           text_equals(a->setting.keys[SETTING_FIELD], name);
}

static bool sets_field(const struct assignment *a, const char *name)
{
    return a->yaml.size > 0 && changes_field(a, name);
}

static bool needs_selector(const struct request *r)
{
    return r->home.node[0] != '\0' && r->home.setting != NULL;
}

static bool changes_recipe(const struct request *r)
{
    for (const struct assignment *a = r->assignments; a < r->assignments + r->count; a++) {
        bool adds_modules = sets_field(a, "packages") && !a->setting.is_for_image &&
                            strstr(a->yaml.data, RECIPE_PYTHON_PREFIX) != NULL;
        bool changes_grant = (changes_field(a, "devices") || changes_field(a, "folders") ||
                              changes_field(a, "grants")) &&
                             regenerate_is_compose(r->before, r->app);

        if (setting_is_for_recipe(&a->setting) || adds_modules || changes_grant)
            return true;
    }
    return false;
}

static int select_node(const struct request *r, struct text *file, struct err *err)
{
    const char *const keys[] = {"spec", "workloads", r->home.workload, "nodeSelector", NULL};
    char selector[NODE_NAME_MAX + sizeof "{covey.dev/node: ''}"];

    snprintf(selector, sizeof selector, "{covey.dev/node: '%s'}", r->home.node);
    return settings_file_set(file, r->path, keys, selector, err);
}

/* Fills the files of the struct request @editor, on top of @base. */
static int edit_settings(void *editor, json_t *base, struct err *err)
{
    const struct request *r = editor;
    const char *generated;
    struct text file = {0};
    int rc = find_manifest(r, base, &generated, err);

    text_put(&file, "%s", read_file(base, r->path));
    if (rc == ERR_NONE)
        rc = apps_prepare_settings(base, r->app, generated, &file, err);
    for (size_t i = 0; i < r->count && rc == ERR_NONE; i++)
        rc = apply_assignment(r, &r->assignments[i], generated, &file, err);
    if (rc == ERR_NONE && needs_selector(r))
        rc = select_node(r, &file, err);
    for (size_t i = 0; i < r->count && rc == ERR_NONE; i++)
        rc = check_job(r, &r->assignments[i].setting, file.data, err);
    if (rc == ERR_NONE && json_object_set_new(r->files, r->path, json_string(file.data)) != 0)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE && generated[0] != '\0' && changes_recipe(r))
        rc = generate_again(r, base, file.data, err);
    text_free(&file);
    return rc;
}

/* A job runs any command, which is nothing new only for a key that can push the app's code. */
static bool is_allowed(const struct request *r, const struct assignment *a)
{
    const struct desired_workload *first = desired_workload(r->desired, r->app);
    bool takes_pushes = first == NULL || first->links->is_pushed;
    bool is_job = strcmp(a->setting.keys[SETTING_SECTION], "jobs") == 0;

    return getenv(LIMITED_KEY_VARIABLE) == NULL ||
           (setting_is_confined(&a->setting, a->yaml.data) && (takes_pushes || !is_job));
}

/* @word is KEY, or with @sets KEY=VALUE, and is split in place. */
static int parse_assignment(const struct request *r, bool sets, char *word, struct assignment *a,
                            struct err *err)
{
    const char *app = r->app;
    const struct desired_workload *first = desired_workload(r->desired, app);
    char *value = word;
    const char *key = strsep(&value, "=");
    int rc;

    if (sets && value == NULL)
        return err_set(err, ERR_USAGE,
                       "expected KEY=VALUE in place of \"%.60s\". Over ssh, quote a value with "
                       "spaces twice: \"backup.schedule='0 3 * * *'\"",
                       key);
    if (!sets && value != NULL)
        return err_set(err, ERR_USAGE, "unset takes only the key: settings %s unset %.100s", app,
                       key);
    rc = setting_parse_key(&a->setting, app, key, err);
    a->setting.is_for_image = first != NULL && first->image != NULL;
    if (rc == ERR_NONE && sets)
        rc = setting_parse_value(&a->setting, app, value, &a->yaml, err);
    if (rc == ERR_NONE && !is_allowed(r, a))
        return err_set(err, ERR_DENIED,
                       "this key is limited to %s, so only the cluster's owner can change %.100s. "
                       "It may change the path and times of health checks, and the schedule and "
                       "command of jobs, in values without \"${\"",
                       app, key);
    return rc;
}

/* A new package restarts no workload, but a program finds its libraries and extensions only when it
 * starts. Returns the exit status. */
static int restart_for_packages(const struct request *r, const struct assignment *a)
{
    const struct desired_workload *w;
    char name[NODE_NAME_MAX + 1], *words[] = {name, NULL};

    if (!sets_field(a, "packages"))
        return 0;
    w = desired_workload(r->desired, a->setting.keys[SETTING_OBJECT]);
    if (w == NULL || w->cron || w->replicas == 0)
        return 0;
    snprintf(name, sizeof name, "%s", w->name);
    if (!option_given(r->context, "--no-wait"))
        return command_named("restart")->run(r->context, 1, words);
    fprintf(stderr, VERDICT_PREFIX "once the packages are installed, run: restart %s\n", name);
    return 0;
}

/* Devices are this Pi's, unless the same command names another. */
static int find_device_home(struct request *r, struct err *err)
{
    const struct assignment *devices = NULL, *selector = NULL;

    for (const struct assignment *a = r->assignments; a < r->assignments + r->count; a++) {
        if (sets_field(a, "devices"))
            devices = a;
        if (sets_field(a, "nodeSelector"))
            selector = a;
    }
    if (selector != NULL && devices == NULL)
        return devices_check_selector(r->desired, selector->setting.keys[SETTING_OBJECT], err);
    if (selector != NULL || devices == NULL)
        return ERR_NONE;
    return devices_find_home(r->context, r->desired, r->app, devices->setting.keys[SETTING_OBJECT],
                             devices->yaml.data, &r->home, err);
}

static struct storage_setting describe_storage(const struct request *r, const struct assignment *a)
{
    return (struct storage_setting){r->context, r->desired, r->app, a->setting.keys[SETTING_OBJECT],
                                    .yaml = a->yaml.size > 0 ? a->yaml.data : NULL};
}

static int check_storage(struct request *r, const struct assignment *a, struct err *err)
{
    const struct storage_setting setting = describe_storage(r, a);

    if (sets_field(a, "folders"))
        return storage_find_home(&setting, &r->home, err);
    return sets_field(a, "disk") ? storage_check_disk(&setting, err) : ERR_NONE;
}

/* Returns the exit status. */
static int move_for_disk(const struct request *r, const struct assignment *a)
{
    const struct storage_setting setting = describe_storage(r, a);

    return changes_field(a, "disk") ? storage_move_data(&setting) : 0;
}

static int seal_variables(const struct request *r, struct assignment *a, struct err *err)
{
    const struct variable_seal seal = {r->context, r->app, r->before, r->desired};
    const char *key = a->setting.keys[text_list_count(a->setting.keys) - 1];

    return a->yaml.size > 0 ? variable_seal_setting(&seal, key, &a->yaml, r->files, err) : ERR_NONE;
}

static int commit_request(const struct context *context, struct request *r, const char *subject)
{
    struct file_change change = {.before = r->before,
                                 .files = r->files,
                                 .subject = subject,
                                 .app = r->app,
                                 .is_setting = true,
                                 .is_for_routes = true,
                                 .edit = edit_settings,
                                 .editor = r};
    json_t *repository = NULL;
    struct err err;
    int status, rc = apps_get_repository(context, option_given(context, "--key"), INSTEAD,
                                         &repository, &err);

    json_decref(repository);
    for (size_t i = 0; i < r->count; i++)
        if (strcmp(r->assignments[i].setting.keys[SETTING_SECTION], "routes") != 0)
            change.is_for_routes = false;
    if (rc == ERR_NONE)
        rc = find_device_home(r, &err);
    for (size_t i = 0; i < r->count && rc == ERR_NONE; i++)
        rc = check_storage(r, &r->assignments[i], &err);
    for (size_t i = 0; i < r->count && rc == ERR_NONE; i++)
        rc = seal_variables(r, &r->assignments[i], &err);
    if (rc != ERR_NONE || edit_settings(r, r->before, &err) != ERR_NONE)
        return fail(&err);
    status = r->home.is_kept_off ? 0 : devices_fetch_data(context, &r->home);
    if (status != 0)
        return status;
    status = change_deploy(context, &change);
    if (status == 0 && r->home.is_kept_off)
        return devices_fetch_data(context, &r->home);
    if (status == 0 && needs_selector(r))
        fprintf(stderr,
                VERDICT_PREFIX "%s now runs only on %s. To undo both: settings %s unset %s "
                               "nodeSelector\n",
                r->home.workload, r->home.node, r->app, r->home.setting);
    if (status == 0)
        first_push_print_note(r->desired, r->app);
    if (status == err_exit_status(ERR_DEGRADED))
        fprintf(stderr,
                VERDICT_PREFIX "the change stays in the settings, so the next push or setting of "
                               "%s has it too. To take it back: settings %s set, or unset\n",
                r->app, r->app);
    for (size_t i = 0; i < r->count && status == 0 && change.is_committed; i++)
        status = restart_for_packages(r, &r->assignments[i]);
    for (size_t i = 0; i < r->count && status == 0; i++)
        if (sets_field(&r->assignments[i], "nodeSelector"))
            devices_warn_misplaced(context, r->assignments[i].setting.keys[SETTING_OBJECT]);
    for (size_t i = 0; i < r->count && status == 0; i++)
        status = move_for_disk(r, &r->assignments[i]);
    return status;
}

static int open_request(const struct context *context, const char *app, bool may_begin,
                        struct request *r, struct err *err)
{
    *r = (struct request){.context = context, .app = app, .files = json_object()};
    settings_path(app, r->path);
    r->desired = branch_read_for_change(context, &r->before, err);
    if (r->desired == NULL && err->code != ERR_NOTFOUND)
        return err->code;
    return first_push_check_app(r->before, r->desired, app, may_begin, err);
}

static void close_request(struct request *r)
{
    for (size_t i = 0; i < r->count; i++)
        text_free(&r->assignments[i].yaml);
    free(r->assignments);
    desired_free(r->desired);
    json_decref(r->before);
    json_decref(r->files);
}

/* @words ends with NULL. @title is the commit's subject; NULL: that lists the keys. */
static int change_settings(const struct context *context, const char *app, bool sets, char **words,
                           const char *title)
{
    size_t count = text_list_count((const char *const *)words);
    struct text subject = {0};
    struct request r;
    struct err err;
    int status, rc = open_request(context, app, sets, &r, &err);

    if (rc == ERR_NONE && text_equals(title, "stop"))
        rc = first_push_check_stop(r.before, r.desired, app, &err);
    r.assignments = calloc(count + 1, sizeof *r.assignments);
    r.count = r.assignments != NULL ? count : 0;
    text_put(&subject, "Configure %s: %s", app, title != NULL ? title : sets ? "set" : "unset");
    for (size_t i = 0; i < r.count && rc == ERR_NONE; i++) {
        rc = parse_assignment(&r, sets, words[i], &r.assignments[i], &err);
        if (title == NULL)
            text_put(&subject, " %s", words[i]); /* now only its key */
    }
    if (rc == ERR_NONE && (r.assignments == NULL || subject.failed))
        rc = err_set(&err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    status = rc == ERR_NONE ? commit_request(context, &r, subject.data) : fail(&err);
    text_free(&subject);
    close_request(&r);
    return status;
}

static int print_lines(const char *file, const char *app, struct err *err)
{
    struct text lines = {0};
    int rc = setting_list(file, app, &lines, err);

    if (rc == ERR_NONE && lines.size > 0)
        fputs(lines.data, stdout);
    else if (rc == ERR_NONE)
        fprintf(stderr, "%s has only the defaults. For examples: help settings\n", app);
    text_free(&lines);
    return rc;
}

static void add_member(void *object, const char *key, const char *value)
{
    json_object_set_new(object, key, json_string(value));
}

static int print_object(const struct context *context, const char *file, const char *app,
                        struct err *err)
{
    json_t *settings = json_object();
    int rc = setting_each(file, app, add_member, settings, err);

    if (rc == ERR_NONE)
        print_document(context, "SettingList",
                       json_pack("{s:s, s:O}", "app", app, "settings", settings));
    json_decref(settings);
    return rc;
}

static int print_settings(const struct context *context, const char *app)
{
    const char *generated;
    struct request r;
    struct err err;
    int rc = open_request(context, app, false, &r, &err);

    if (rc == ERR_NONE)
        rc = find_manifest(&r, r.before, &generated, &err);
    if (rc == ERR_NONE && context->json)
        rc = print_object(context, read_file(r.before, r.path), app, &err);
    else if (rc == ERR_NONE)
        rc = print_lines(read_file(r.before, r.path), app, &err);
    close_request(&r);
    return rc == ERR_NONE ? 0 : fail(&err);
}

static int cmd_settings(const struct context *context, int argc, char **argv)
{
    bool sets = argc >= 3 && strcmp(argv[1], "set") == 0;
    bool unsets = argc >= 3 && strcmp(argv[1], "unset") == 0;

    if (!(argc == 1 || sets || unsets) || !name_valid(argv[0]))
        return usage("settings",
                     "needs an app, and then nothing, set KEY=VALUE... or unset KEY...");
    return argc == 1 ? print_settings(context, argv[0])
                     : change_settings(context, argv[0], sets, argv + 2, NULL);
}

static int cmd_stop(const struct context *context, int argc, char **argv)
{
    char word[] = "stopped=true", *words[] = {word, NULL};
    struct err err;
    int status;

    if (argc != 1 || !name_valid(argv[0]))
        return usage("stop", "needs the name of an app");
    status = change_settings(context, argv[0], true, words, "stop");
    if (status == 0 && !option_given(context, "--no-wait") &&
        stopped_wait(context, argv[0], &err) != ERR_NONE)
        return fail(&err);
    if (status == 0)
        fprintf(stderr, VERDICT_PREFIX "%s stays stopped, also after a push, until: start %s\n",
                argv[0], argv[0]);
    return status;
}

static int cmd_start(const struct context *context, int argc, char **argv)
{
    char word[] = "stopped", *words[] = {word, NULL};

    if (argc != 1 || !name_valid(argv[0]))
        return usage("start", "needs the name of an app");
    return change_settings(context, argv[0], false, words, "start");
}

static const struct command_option options[] = {
    {"--no-wait", .help = "do not wait for the health check"},
    {"--key", "FILE", .help = "the key of an allowed signer, if commits must be signed"},
    {0},
};

const struct command settings_command = {
    .name = "settings",
    .arguments = "APP [set KEY=VALUE... | unset KEY...]",
    .summary = "show or change an app's limits, health check, packages and jobs",
    .help = "Each change is a commit to the app's settings.yaml, also before its first push.\n"
            "KEY is a field of the app's first workload or of its Route, with dots between\n"
            "the names. Another process is workloads.APP-TYPE.FIELD, and a scheduled job is\n"
            "jobs.NAME.FIELD. A job runs with the app's folder, variables and data.\n\n"
            "These keys say what Covey cannot find in the app's files:\n"
            "  processes.TYPE     a line of a Procfile: web, release, static, php or a worker\n"
            "  source.folder      the folder of the program\n"
            "  source.frontEnd    the folder of its front end, or null\n"
            "  source.version     the version of its language\n"
            "  source.install     the command that installs its Python or Node.js packages\n"
            "  source.build       the command that builds it after that\n"
            "  source.proxy       true, if it listens only on localhost\n"
            "  source.submodules  skip, to leave them out\n\n"
            "VALUE is text, a list such as a,b, or YAML in brackets or braces. A command is\n"
            "a line for bash. null removes a generated field, and unset brings it back.\n"
            "Packages are added to those that are set, and restart their workload.\n"
            "devices are those of the Pi that runs this command, and the app moves there.\n"
            "disk moves its data to a USB disk, and folders gives it existing ones: help disk\n"
            "grants gives an image NET_ADMIN, tun, hostNetwork or a socket of the Pi.\n\n"
            "Over ssh, quote a value with spaces twice: \"backup.schedule='0 3 * * *'\"\n",
    .examples = "  agentctl settings shop set resources.limits.memory=256Mi\n"
                "  agentctl settings shop set readinessProbe.httpGet.path=/health\n"
                "  agentctl settings shop set packages=imagemagick,ffmpeg\n"
                "  agentctl settings meter set devices=/dev/gpiochip0,/dev/i2c-1\n"
                "  agentctl settings shop set jobs.mail.schedule=@daily jobs.mail.command=./mail\n"
                "  agentctl settings shop set processes.worker=./worker.sh\n"
                "  agentctl settings shop unset jobs.mail\n"
                "  agentctl settings shop -o json\n",
    .options = options,
    .run = cmd_settings,
};

const struct command stop_command = {
    .name = "stop",
    .arguments = "APP",
    .summary = "stop all processes and jobs of an app, and keep its data",
    .help = "This commits the setting stopped=true, which lasts through pushes and reboots.\n"
            "One-off commands and files still work. Stop an app before its first push to\n"
            "bring its data in before it starts.\n",
    .examples = "  agentctl stop shop\n",
    .options = options,
    .run = cmd_stop,
};

const struct command start_command = {
    .name = "start",
    .arguments = "APP",
    .summary = "start a stopped app again",
    .examples = "  agentctl start shop\n",
    .options = options,
    .run = cmd_start,
};
