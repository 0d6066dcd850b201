#include "tools/agentctl/apps/compose/os_deployment.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/desired/settings/settings.h"
#include "proto/base/unicode.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/change/change.h"
#include "tools/agentctl/apps/change/regenerate.h"
#include "tools/agentctl/apps/compose/messages.h"
#include "tools/agentctl/apps/push/os_import.h"
#include "tools/agentctl/apps/push/os_release.h"
#include "tools/agentctl/apps/push/os_scratch_repository.h"
#include "tools/agentctl/apps/push/summary.h"
#include "tools/agentctl/generate/compose/compose.h"
#include "tools/agentctl/generate/compose/way.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define SETTINGS_MAX 16
#define NEW_FILE "compose.yaml"
#define INSTEAD "Sign this command's commit with --key, on a Pi."

/* ---- what the branch has ---- */

static const char *read_settings(const json_t *commit, const char *app)
{
    char path[DESIRED_PATH_MAX];

    settings_path(app, path);
    return member_string(json_object_get(commit, "files"), path);
}

const char *deployment_read_settings(const struct deployment *d)
{
    return read_settings(d->before, d->app);
}

/* Sets @tree to the app's files in @commit, or to "" if it has none. */
static void find_source(const struct git_repo *repo, const json_t *commit, const char *app,
                        char tree[COMMIT_TEXT])
{
    char name[COMMIT_TEXT + IMPORT_PATH_SIZE];
    const struct git_call find = {.args = {"rev-parse", "--verify", name}};

    snprintf(name, sizeof name, "%.40s:apps/%s/src", member_string(commit, "commit"), app);
    if (!regenerate_is_compose(commit, app) || import_read_id(repo, &find, "", tree, NULL) != 0)
        tree[0] = '\0';
}

/* The settings may name another folder or file than the usual one, also for a new app. */
static void choose_path(struct deployment *d, json_t *listing)
{
    const char *settings = deployment_read_settings(d), *folder;
    const struct tree_document *documents = NULL;
    struct compose_input input = {.listing = listing};
    struct arena arena = {0};

    if (tree_parse(&arena, "", settings, strlen(settings), &documents, NULL) == ERR_NONE)
        input.source = tree_get(tree_get(settings_find(documents), "spec"), "source");
    folder = tree_text(input.source, "folder");
    if (!compose_find_file(&input, d->path))
        snprintf(d->path, sizeof d->path, "%.200s%s" NEW_FILE, folder,
                 folder[0] != '\0' ? "/" : "");
    arena_free(&arena);
}

static int read_deployed(struct deployment *d, struct err *err)
{
    const struct git_repo repo = {.path = member_string(d->repository, "path")};
    json_t *listing = json_object(), *files = NULL;
    char tree[COMMIT_TEXT];
    int rc = ERR_NONE;

    find_source(&repo, d->before, d->app, tree);
    if (tree[0] != '\0')
        rc = import_list_files(&repo, tree, listing, err);
    choose_path(d, listing);
    if (rc == ERR_NONE && tree[0] != '\0') {
        const json_t *bytes;

        files = json_pack("{s:n}", d->path);
        rc = import_read_files(&repo, tree, IMPORT_TOP, files, err);
        bytes = json_object_get(files, d->path);
        if (rc == ERR_NONE && (!json_is_string(bytes) ||
                               !unicode_make_plain(json_string_value(bytes),
                                                   json_string_length(bytes), &d->deployed)))
            rc = err_set(err, ERR_INVALID, "cannot read %.200s of %s as text", d->path, d->app);
    }
    json_decref(files);
    json_decref(listing);
    return rc;
}

/* One file must not take the place of all that another kind of app has. */
static int check_kind(const json_t *commit, const struct desired *desired, const char *app,
                      struct err *err)
{
    if (!apps_has_workloads(desired, app) || regenerate_is_compose(commit, app))
        return ERR_NONE;
    return err_set(err, ERR_EXISTS,
                   "the cluster has an app %s, which is not generated from a Compose file", app);
}

int deployment_open(struct deployment *d, const struct context *context, const char *app,
                    bool will_commit, struct err *err)
{
    json_t *unused = NULL;
    int rc = manifest_check_name(app, err);

    *d = (struct deployment){.context = context, .app = app};
    if (rc == ERR_NONE && will_commit) {
        rc = apps_get_repository(context, option_given(context, "--key"), INSTEAD, &unused, err);
        json_decref(unused);
    }
    if (rc == ERR_NONE)
        rc = apps_find_readable_repository(context, &d->repository, err);
    if (rc != ERR_NONE)
        return rc;
    d->desired = will_commit ? branch_read_for_change(context, &d->before, err)
                             : fetch_desired(context, "/v1/files?rev=branch", &d->before, err);
    if (d->desired == NULL)
        return err->code;
    rc = check_kind(d->before, d->desired, app, err);
    return rc == ERR_NONE ? read_deployed(d, err) : rc;
}

void deployment_close(struct deployment *d)
{
    json_decref(d->repository);
    json_decref(d->before);
    desired_free(d->desired);
    text_free(&d->deployed);
    text_free(&d->notice);
}

int deployment_find_leftovers(const struct deployment *d, struct text *lines, struct err *err)
{
    struct listing list = {0};
    int rc = d->deployed.size == 0 ? client_get_data(d->context, "/v1/data", &list, err) : ERR_NONE;

    summary_describe_leftovers(d->app, &list, lines);
    listing_free(&list);
    return rc;
}

/* ---- the answers to an earlier refusal ---- */

/* That command knows which Pi has a device or a folder. Standard output is for the result. */
static int run_settings(const struct deployment *d, int argc, char **argv)
{
    struct context plain = *d->context;
    int status, output = dup(STDOUT_FILENO);

    plain.json = false;
    if (output < 0)
        return fail_with(ERR_IO, "%s", strerror(errno));
    (void)dup2(STDERR_FILENO, STDOUT_FILENO);
    status = command_named("settings")->run(&plain, argc, argv);
    (void)fflush(stdout);
    (void)dup2(output, STDOUT_FILENO);
    close(output);
    return status;
}

/* Commits those of --set, and reads the branch again. */
static int apply_settings(struct deployment *d, struct err *err)
{
    char *argv[SETTINGS_MAX + 3] = {(char *)d->app, "set"};
    size_t cursor = 0;
    int argc = 2, rc = ERR_NONE;

    for (const char *word; (word = option_next(d->context, "--set", &cursor)) != NULL; argc++) {
        if (argc == SETTINGS_MAX + 2 || option_given(d->context, "--dry-run"))
            return err_set(err, ERR_INVALID,
                           "--set can be given at most %d times, and not with --dry-run",
                           SETTINGS_MAX);
        argv[argc] = (char *)word;
    }
    if (argc == 2)
        return ERR_NONE;
    if (run_settings(d, argc, argv) != 0)
        rc = err_set(err, ERR_INVALID, "its setting was refused, or has failed");
    json_decref(d->before);
    desired_free(d->desired);
    d->before = NULL;
    d->desired = rc == ERR_NONE ? branch_read_for_change(d->context, &d->before, err) : NULL;
    return d->desired != NULL ? ERR_NONE : err->code;
}

/* ---- the plan ---- */

struct plan {
    struct deployment *deployment;
    struct file_change change;
    struct text subject, trailers, notice, notes;
    bool is_repeated;
    bool is_running; /* with the same files */
};

/* The app's other files stay. */
static int write_tree(const struct deployment *d, const struct git_repo *repo, const json_t *base,
                      char env_path[DESIRED_PATH_MAX], char tree[COMMIT_TEXT], struct err *err)
{
    const char *slash = strrchr(d->path, '/');
    const struct git_change files[] = {{.path = d->path, .content = d->compose},
                                       {.path = env_path, .content = d->env}};
    char deployed[COMMIT_TEXT];

    snprintf(env_path, DESIRED_PATH_MAX, "%.*s.env", slash != NULL ? (int)(slash + 1 - d->path) : 0,
             d->path);
    find_source(repo, base, d->app, deployed);
    return git_change_tree(repo, deployed, files, d->env != NULL ? 2 : 1, tree, err);
}

static bool add_file(json_t *files, const char *folder, const char *name, const char *text)
{
    char path[2 * DESIRED_PATH_MAX];

    snprintf(path, sizeof path, "%s/%s", folder, name);
    return json_object_set_new(files, path, json_string(text)) == 0;
}

/* The .env is never among them, even if the plan has had no use for it. */
static int list_files(struct plan *plan, const struct import_changes *changes, const char *settings,
                      struct err *err)
{
    const struct deployment *d = plan->deployment;
    json_t *files = plan->change.files;
    bool is_listed =
        json_object_clear(files) == 0 && add_file(files, changes->source, d->path, d->compose) &&
        (changes->pins.size == 0 ||
         add_file(files, changes->source, COMPOSE_PINS, changes->pins.data)) &&
        (settings == NULL ||
         json_object_set_new(files, changes->settings_path, json_string(settings)) == 0);

    return is_listed ? import_changes_add_texts(changes, files, err)
                     : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
}

static void write_message(struct plan *plan, const struct git_repo *repo, const json_t *base,
                          struct import_changes *changes, bool has_same_settings)
{
    const struct deployment *d = plan->deployment;
    const char *trailers = strstr(changes->message, "\n\n");
    bool is_unchanged = text_equals(d->deployed.data, d->compose) && changes->count == 1 &&
                        !changes->has_new_pins && has_same_settings;

    changes->is_unchanged = is_unchanged;
    release_add_trailers(d->context, d->app, changes);
    plan->is_running =
        is_unchanged && release_is_running(d->context, repo, member_string(base, "commit"), d->app);
    text_truncate(&plan->subject, 0);
    text_truncate(&plan->trailers, 0);
    text_truncate(&plan->notice, 0);
    text_put(&plan->subject, "%.*s", (int)(trailers - changes->message), changes->message);
    text_put(&plan->trailers, "%s\n", trailers + 2);
    text_put(&plan->notice, "%s%s", d->notice.size > 0 ? d->notice.data : "",
             changes->notice.size > 0 ? changes->notice.data : "");
    plan->change.subject = plan->subject.data;
    plan->change.trailers = plan->trailers.data;
    plan->change.notice = plan->notice.data;
}

/* The plan takes a .env that it uses out of @tree. */
static int check_env_is_used(const struct git_repo *repo, const char *tree, const char *env_path,
                             struct err *err)
{
    json_t *files = json_pack("{s:n}", env_path);
    int rc = import_read_files(repo, tree, IMPORT_TOP, files, err);

    if (rc == ERR_NONE && json_is_string(json_object_get(files, env_path)))
        rc = err_set(err, ERR_INVALID,
                     "the Compose file uses no variable of the .env. Pass one on, as in "
                     "\"NAME: ${NAME}\", or leave the .env out");
    json_decref(files);
    return rc;
}

static int plan_in(struct plan *plan, const struct git_repo *repo, const json_t *base,
                   struct err *err)
{
    const struct deployment *d = plan->deployment;
    struct import import = {.name = d->app,
                            .context = d->context,
                            .is_repeated = plan->is_repeated,
                            .given_env = d->has_made_env ? NULL : d->env,
                            .has_made_env = d->has_made_env};
    json_t *architectures = apps_read_platform(d->context, &import.platform);
    char path[DESIRED_PATH_MAX], env_path[DESIRED_PATH_MAX];
    struct import_changes changes = {0};
    struct text settings = {0};
    int rc = write_tree(d, repo, base, env_path, import.tree, err);

    settings_path(d->app, path);
    text_put(&settings, "%s", read_settings(base, d->app));
    if (rc == ERR_NONE && d->edit_settings != NULL)
        rc = d->edit_settings(d->editor, &settings, path, err);
    if (settings.size > 0 && strcmp(settings.data, read_settings(base, d->app)) != 0)
        import.new_settings = settings.data;
    /* No commit of the app exists. This id must not depend on the .env, which can be guessed. */
    if (rc == ERR_NONE)
        rc = git_change_tree(repo, import.tree, &(struct git_change){.path = env_path}, 1,
                             import.commit, err);
    snprintf(import.info.subject, sizeof import.info.subject, "%s", d->subject);
    if (rc == ERR_NONE)
        rc = import_plan(repo, member_string(base, "commit"), &import, &changes, err);
    if (!plan->is_repeated)
        text_append(&plan->notes, changes.notes.data, changes.notes.size);
    if (rc == ERR_NONE &&
        way_of_manifest(changes.manifest.size > 0 ? changes.manifest.data : "") != WAY_BY_COMPOSE)
        rc = err_set(err, ERR_CONFLICT,
                     "the settings of %s choose another way than a Compose file. See: settings %s",
                     d->app, d->app);
    if (rc == ERR_NONE)
        rc = list_files(plan, &changes, import.new_settings, err);
    if (rc == ERR_NONE && import.given_env != NULL)
        rc = check_env_is_used(repo, changes.tree, env_path, err);
    if (rc == ERR_NONE)
        write_message(plan, repo, base, &changes, import.new_settings == NULL);
    if (settings.failed || plan->subject.failed || plan->trailers.failed || plan->notice.failed)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    import_changes_free(&changes);
    text_free(&settings);
    json_decref(architectures);
    return rc;
}

/* Another commit may come first, and then this is called again. */
static int make_plan(void *editor, json_t *base, struct err *err)
{
    struct plan *plan = editor;
    const struct deployment *d = plan->deployment;
    struct scratch_repository scratch;
    char read[COMMIT_TEXT], now[COMMIT_TEXT];
    int rc = scratch_repository_open(&scratch, SCRATCH_IN_MEMORY,
                                     member_string(d->repository, "path"), err);

    if (rc == ERR_NONE && plan->is_repeated) {
        find_source(&scratch.repo, d->before, d->app, read);
        find_source(&scratch.repo, base, d->app, now);
        if (strcmp(read, now) != 0)
            rc = err_set(err, ERR_CONFLICT,
                         "another commit has just changed %s, so nothing was changed: try again",
                         d->app);
    }
    if (rc == ERR_NONE)
        rc = plan_in(plan, &scratch.repo, base, err);
    scratch_repository_close(&scratch);
    plan->is_repeated = true;
    return rc;
}

/* ---- the result ---- */

static void print_result(const struct deployment *d, const char *result, const char *error,
                         const char *notes, const char *last_notes)
{
    json_t *messages;

    if (!d->context->json)
        return;
    messages = json_array();
    messages_add(messages, d->app, notes);
    messages_add(messages, d->app, last_notes);
    print_document(d->context, "ComposeDeployment",
                   json_pack("{s:s, s:s, s:s*, s:o, s:s, s:o*, s:O*}", "app", d->app, "result",
                             result, "error", error, "messages", messages, "path", d->path, "text",
                             d->compose != NULL ? json_string(d->compose) : NULL, "entry",
                             d->entry));
}

static int refuse(const struct deployment *d, const char *notes, const struct err *err)
{
    print_prefixed(VERDICT_PREFIX, d->advice);
    print_result(d, "refused", err->text, notes, d->advice);
    if (option_given(d->context, "--set"))
        return fail_with(err->code, "the file was not deployed: %s", err->text);
    return fail_with(err->code, "nothing was changed: %s", err->text);
}

int deployment_refuse(const struct deployment *d, const struct err *err)
{
    return refuse(d, NULL, err);
}

static int commit(struct plan *plan)
{
    const struct deployment *d = plan->deployment;
    struct text leftovers = {0};
    int status;

    (void)deployment_find_leftovers(d, &leftovers, NULL);
    print_prefixed(VERDICT_PREFIX, leftovers.data);
    text_append(&plan->notes, leftovers.data, leftovers.size);
    text_free(&leftovers);
    status = change_deploy(d->context, &plan->change);
    if (!plan->change.is_committed)
        print_result(d, "refused", NULL, plan->notes.data, NULL);
    else
        print_result(d, status == 0 ? "ready" : "not ready", NULL, plan->notes.data,
                     plan->notice.data);
    return status;
}

static int plan_and_commit(struct deployment *d)
{
    struct plan plan = {d, .change = {.before = d->before,
                                      .files = json_object(),
                                      .app = d->app,
                                      .has_manifest = true,
                                      .is_new_app = d->deployed.size == 0,
                                      .edit = make_plan,
                                      .editor = &plan}};
    struct desired *next = NULL;
    struct err err;
    int status = 0, rc = make_plan(&plan, d->before, &err);

    if (rc == ERR_NONE)
        rc = apps_check_files(d->before, plan.change.files, false, &next, &err);
    desired_free(next);
    if (rc != ERR_NONE) {
        status = refuse(d, plan.notes.data, &err);
    } else if (option_given(d->context, "--dry-run")) {
        fputs(VERDICT_PREFIX "this would be accepted. Nothing was changed\n", stderr);
        print_result(d, "accepted", NULL, plan.notes.data, NULL);
    } else if (plan.is_running) {
        fprintf(stderr, VERDICT_PREFIX VERDICT_READY_TEXT "%s runs this file already\n", d->app);
        print_result(d, "ready", NULL, plan.notes.data, NULL);
    } else {
        status = commit(&plan);
    }
    json_decref(plan.change.files);
    text_free(&plan.subject);
    text_free(&plan.trailers);
    text_free(&plan.notice);
    text_free(&plan.notes);
    return status;
}

int deployment_run(struct deployment *d)
{
    struct err err;

    return apply_settings(d, &err) == ERR_NONE ? plan_and_commit(d) : refuse(d, NULL, &err);
}
