/* agentctl releases, and agentctl rollback for one app. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/deploy/git/releases/os_git_releases.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/change/os_rollback_note.h"
#include "tools/agentctl/apps/change/releases.h"
#include "tools/agentctl/apps/change/removed_app.h"
#include "tools/agentctl/apps/change/rollback_images.h"
#include "tools/agentctl/generate/recipes/manifest.h"
#include "tools/agentctl/lib/app_revisions.h"
#include "tools/agentctl/lib/failed_data.h"
#include "tools/agentctl/lib/wait.h"
#include "tools/agentctl/lib/limited_key.h"
#include "tools/agentctl/repository/branch/branch.h"
#include "tools/agentctl/repository/branch/os_precedence.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define PATH_SIZE 256
#define INSTEAD "Revert the app's change in a clone of the cluster's repository, and push that."

static json_t *fetch_releases(const struct context *context, const char *app, struct err *err)
{
    char path[PATH_SIZE];

    snprintf(path, sizeof path, "/v1/releases?app=%s", app);
    return client_get(context, path, err);
}

static void print_releases(const struct context *context, const char *app, const json_t *releases)
{
    static const char *const columns[] = {"",       "RELEASE", "SOURCE", "AGE",
                                          "RESULT", "SUBJECT", NULL};
    const json_t *release, *newest = json_array_get(releases, 0);
    struct table *table = table_new(context, columns);
    size_t i;

    json_array_foreach(releases, i, release)
    {
        const json_t *push = releases_find_push(releases, release);
        const char *result = member_string(release, "result");

        table_cell(table, TABLE_PLAIN, "%s", member_true(release, "running") ? "*" : " ");
        table_cell(table, TABLE_PLAIN, "%.10s", member_string(release, "commit"));
        table_cell(table, TABLE_PLAIN, "%.7s", member_string(push, "sourceCommit"));
        table_age(table, json_object_get(release, "time"));
        table_cell(table, state_color(result), "%s", result);
        table_cell(table, TABLE_PLAIN, "%s", member_string(release, "subject"));
    }
    table_print(table);
    if (!member_is(newest, "reason", ""))
        print_paragraph("%.10s: %s", member_string(newest, "commit"),
                        member_string(newest, "reason"));
    if (member_is(newest, "result", "failed"))
        (void)failed_data_print_point(context, app, member_string(newest, "commit"));
}

static int cmd_releases(const struct context *context, int argc, char **argv)
{
    json_t *document;
    struct err err;

    if (argc != 1 || !name_valid(argv[0]))
        return usage("releases", "needs the name of one app");
    document = fetch_releases(context, argv[0], &err);
    if (document == NULL)
        return fail(&err);
    if (context->json)
        print_json(context, document);
    else
        print_releases(context, argv[0], json_object_get(document, "items"));
    json_decref(document);
    return 0;
}

/* ---- rollback ---- */

bool apps_has_releases(const struct context *context, const char *app)
{
    char path[PATH_SIZE];
    json_t *document;
    bool found;

    if (!name_valid(app))
        return false;
    snprintf(path, sizeof path, "/v1/releases?app=%s", app);
    document = client_get(context, path, NULL);
    found = document != NULL;
    json_decref(document);
    return found;
}

/* The text of @proposal ends with its trailers. */
static void name_dropped(const struct context *context, const char *app, json_t *proposal)
{
    json_t *status = client_get(context, "/v1/status", NULL);
    const char *dropped = releases_find_unbuilt(status, app);

    if (dropped != NULL)
        json_object_set_new(proposal, "text",
                            json_sprintf("%s" GIT_DROPS_TRAILER ": %s\n",
                                         member_string(proposal, "text"), dropped));
    json_decref(status);
}

/* The conversion may be what has failed, so the app gets back the very manifest that runs. */
static bool unconverts(const struct release_choice *choice,
                       const struct rollback_manifest *manifest)
{
    return choice->may_unconvert && manifest->change == MANIFEST_CONVERTED;
}

/* @restored is as for rollback_images_propose. */
static int fetch_proposal(const struct context *context, const struct release_choice *choice,
                          const struct rollback_manifest *manifest, json_t **proposal,
                          struct text *restored, struct err *err)
{
    if (choice->with_settings || unconverts(choice, manifest))
        return rollback_manifest_propose(context, manifest, true, proposal, err);
    return rollback_images_propose(context, manifest, proposal, restored, err);
}

static json_t *describe_rollback(const struct release_choice *choice, const char *app,
                                 bool restores_some)
{
    const char *to = member_string(choice->release, "commit");
    const char *subject = member_string(choice->release, "subject");

    if (choice->is_for_setting)
        return json_sprintf("the last release of %s has failed, so this applies to the code that "
                            "runs: %.10s (%s). To try the other code with it, repeat that change\n",
                            app, to, subject);
    if (choice->withdraws)
        return json_sprintf("this takes back the changes of %s since %.10s (%s), which "
                            "stays in place; to go further back, roll back again\n",
                            app, to, subject);
    if (choice->push != NULL && !choice->with_settings && !choice->is_removed)
        return json_sprintf("rolling %s back to the code of %.7s (%s). Its %ssettings and "
                            "data stay as they are\n",
                            app, member_string(choice->push, "sourceCommit"),
                            member_string(choice->push, "subject"), restores_some ? "other " : "");
    return json_sprintf("rolling %s back to %.10s (%s). Its data stays as it is\n", app, to,
                        subject);
}

static int propose_rollback(const struct context *context, const struct release_choice *choice,
                            const struct rollback_manifest *manifest, json_t **proposal,
                            struct err *err)
{
    struct text restored = {0};
    json_t *note;
    int rc;

    if (member_is(choice->release, "result", "failed") && !option_given(context, "--again"))
        return err_set(err, ERR_CONFLICT,
                       "%.10s has failed, so nothing was changed. To try it once more, push it "
                       "again, or add --again to agentctl rollback",
                       manifest->to);
    rc = fetch_proposal(context, choice, manifest, proposal, &restored, err);
    if (rc == ERR_NONE) {
        note = describe_rollback(choice, manifest->app, restored.size > 0);
        json_object_set_new(
            *proposal, "note",
            json_sprintf("%s%s", json_string_value(note), restored.size > 0 ? restored.data : ""));
        json_decref(note);
        name_dropped(context, manifest->app, *proposal);
    }
    text_free(&restored);
    return rc;
}

/* A release was chosen from the list that began with @newest, so that must still be the list. */
static int check_newest(const struct context *context, const char *app, const char *newest,
                        struct err *err)
{
    json_t *document = fetch_releases(context, app, err);
    const json_t *first = json_array_get(json_object_get(document, "items"), 0);
    int rc = document != NULL ? ERR_NONE : err->code;

    if (rc == ERR_NONE && !member_is(first, "commit", newest))
        rc = err_set(err, ERR_CONFLICT,
                     "another change of %s has just arrived, so nothing was changed. See: "
                     "releases %s",
                     app, app);
    json_decref(document);
    return rc;
}

static int commit_rollback(const struct context *context, const struct release_choice *choice,
                           const struct rollback_manifest *manifest, const char *newest,
                           json_t **done, struct err *err)
{
    struct precedence precedence = {0};
    int rc = BRANCH_MOVED;

    for (int tries = 0; rc == BRANCH_MOVED && tries < APP_COMMIT_TRIES_MAX; tries++) {
        json_t *proposal = NULL;

        precedence_begin_attempt(context, &precedence);
        rc = propose_rollback(context, choice, manifest, &proposal, err);
        if (rc == ERR_NONE)
            rc = check_newest(context, manifest->app, newest, err);
        if (rc == ERR_NONE && done != NULL)
            rc = branch_move(context, proposal, done, err);
        if (rc == ERR_NONE && done != NULL)
            print_prefixed(VERDICT_PREFIX, member_string(proposal, "note"));
        json_decref(proposal);
    }
    precedence_end(&precedence);
    return rc;
}

static int refuse_setting(const char *app, struct err *err)
{
    return err_set(err, ERR_CONFLICT,
                   "a push is pending, so this setting would not reach the code that runs, and "
                   "nothing was changed. Repeat it after the verdict (see: releases %s), or first "
                   "take the push back: rollback %s",
                   app, app);
}

/* A failed setting stays, because the next one may correct it. */
static int withdraw(const struct context *context, const char *app,
                    const struct release_choice *choice, json_t **proposal, struct err *err)
{
    struct rollback_manifest manifest = {.app = app,
                                         .to = member_string(choice->release, "commit")};
    int rc = rollback_manifest_compare(context, &manifest, err);
    bool has_failed_manifest =
        manifest.change == MANIFEST_REGENERATED || unconverts(choice, &manifest);

    if (rc == ERR_NONE && (!choice->has_same_code || has_failed_manifest))
        rc = propose_rollback(context, choice, &manifest, proposal, err);
    return rc;
}

int apps_propose_withdrawal(const struct context *context, const char *app, bool may_unconvert,
                            json_t **proposal, struct err *err)
{
    json_t *status = client_get(context, "/v1/status", err), *document;
    const json_t *candidate = json_object_get(app_revisions_find(status, app), "candidate");
    bool has_failed = member_is(candidate, "state", "failed");
    bool is_pending =
        member_is(candidate, "state", "building") || member_is(candidate, "state", "waiting");
    struct release_choice choice;
    int rc = status != NULL ? ERR_NONE : err->code;

    json_decref(status);
    if (!has_failed && !is_pending)
        return rc;
    document = fetch_releases(context, app, err);
    if (document == NULL)
        return err->code;
    if (releases_choose_for_setting(json_object_get(document, "items"), &choice)) {
        choice.may_unconvert = choice.may_unconvert && may_unconvert;
        if (has_failed)
            rc = withdraw(context, app, &choice, proposal, err);
        else if (!choice.has_same_code)
            rc = refuse_setting(app, err);
    }
    json_decref(document);
    return rc;
}

/* Returns what the agent has answered to the earlier command. */
static json_t *resume_rollback(const char *app, const json_t *release)
{
    fprintf(stderr,
            VERDICT_PREFIX "the last rollback of %s was committed, but has not shown its result. "
                           "This shows it, and makes no other rollback\n",
            app);
    return json_pack("{s:s, s:s, s:s, s:b, s:s}", "apiVersion", "covey.dev/v1", "kind", "Commit",
                     "commit", member_string(release, "commit"), "durable", true, "message",
                     "an earlier command has made it");
}

static int refuse_limited_key(const char *app, struct err *err)
{
    return err_set(err, ERR_DENIED,
                   "this key is limited to %s, so it cannot take back settings, which may be the "
                   "owner's",
                   app);
}

/* An app that has had no push goes back with its whole folder. */
static int check_limited_key(const struct context *context, const json_t *releases,
                             struct rollback_manifest manifest, struct err *err)
{
    int rc;

    if (getenv(LIMITED_KEY_VARIABLE) == NULL || releases_have_push(releases))
        return ERR_NONE;
    rc = rollback_manifest_compare(context, &manifest, err);
    return rc == ERR_NONE && manifest.has_other_settings ? refuse_limited_key(manifest.app, err)
                                                         : rc;
}

/* @prefix is that of a release's commit, or NULL. With one, @done may be NULL for a dry run. */
static int roll_back(const struct context *context, const json_t *repository, const char *app,
                     const char *prefix, bool with_settings, json_t **done, bool *withdraws,
                     struct err *err)
{
    json_t *document = fetch_releases(context, app, err);
    const json_t *releases = json_object_get(document, "items");
    const json_t *unreported = rollback_note_find(repository, app, releases);
    struct rollback_manifest manifest = {.app = app};
    struct release_choice choice;
    int rc;

    if (document == NULL)
        return err->code;
    if (prefix == NULL && unreported != NULL) {
        *done = resume_rollback(app, unreported);
        json_decref(document);
        return ERR_NONE;
    }
    if (prefix == NULL && with_settings)
        rollback_images_mark_pins(context, app, releases);
    else if (prefix == NULL)
        rollback_images_mark_releases(context, app, releases);
    if (prefix != NULL)
        rc = releases_find(releases, app, prefix, &choice, err);
    else if (with_settings)
        rc = releases_choose_settings(releases, app, &choice, err);
    else
        rc = releases_choose(releases, app, &choice, err);
    if (rc == ERR_NONE) {
        *withdraws = choice.withdraws;
        choice.with_settings |= with_settings;
        choice.is_removed = member_is(json_array_get(releases, 0), "code", "");
        choice.push = releases_find_push(releases, choice.release);
        manifest.to = member_string(choice.release, "commit");
        rc = check_limited_key(context, releases, manifest, err);
    }
    if (rc == ERR_NONE && choice.push != NULL)
        rc = rollback_manifest_compare(context, &manifest, err);
    if (rc == ERR_NONE && prefix == NULL)
        rollback_note_write(repository, app, releases, choice.release);
    if (rc == ERR_NONE)
        rc = commit_rollback(context, &choice, &manifest,
                             member_string(json_array_get(releases, 0), "commit"), done, err);
    json_decref(document);
    return rc;
}

int apps_roll_back_to(const struct context *context, const char *app, const char *release,
                      json_t **done, struct err *err)
{
    json_t *repository = NULL;
    bool withdraws;
    int rc = apps_get_repository(context, false, INSTEAD, &repository, err);

    if (rc == ERR_NONE)
        rc = roll_back(context, repository, app, release, false, done, &withdraws, err);
    json_decref(repository);
    return rc;
}

/* Taking a failed change back restarts nothing, so its health check passes even if the app is down.
 */
static int await_rollback(const struct context *context, const char *commit, const char *app,
                          bool withdraws)
{
    struct err err;
    int status;

    if (withdraws &&
        failed_data_await_app(context, app, 1000 * wait_timeout_s(context, VERDICT_WAIT_S), &err) !=
            ERR_NONE) {
        err_wrap(&err, "the failed change is taken back, but the previous release is not ready");
        return fail(&err);
    }
    status = apps_await_commit(context, commit, app);
    if (status == err_exit_status(ERR_DEGRADED))
        fprintf(stderr,
                VERDICT_PREFIX "older code may not fit data that a migration has changed. To take "
                               "both back, choose a point: restore %s --list\n",
                app);
    return status;
}

int apps_rollback(const struct context *context, int argc, char **argv)
{
    const struct context patient = branch_extend_timeout(context);
    json_t *repository = NULL, *done = NULL, *earlier = NULL;
    struct err err;
    bool with_settings = option_given(context, "--settings"), withdraws = false, is_reported;
    int rc, status;

    if (argc < 1 || argc > 2 || !name_valid(argv[0]))
        return usage("rollback", "needs an app, and at most one of its releases");
    if (manifest_check_reserved(argv[0], &err) != ERR_NONE)
        return fail(&err);
    if (with_settings && getenv(LIMITED_KEY_VARIABLE) != NULL) {
        (void)refuse_limited_key(argv[0], &err);
        return fail(&err);
    }
    if (!context->quiet) /* with a long history, the next line may take seconds */
        fprintf(stderr, VERDICT_PREFIX "reading the releases of %s\n", argv[0]);
    branch_take_remote_commits(context);
    rc = apps_get_repository(context, option_given(context, "--key"), INSTEAD, &repository, &err);
    if (rc == ERR_NONE)
        rc = removed_app_fetch(&patient, argv[0], &earlier, &err);
    if (rc == ERR_NONE)
        rc = roll_back(&patient, repository, argv[0], argc == 2 ? argv[1] : NULL, with_settings,
                       &done, &withdraws, &err);
    if (rc == ERR_NONE && earlier != NULL)
        fprintf(stderr,
                VERDICT_PREFIX "%s was removed, and gets back its settings, with any password, "
                               "allowed networks and network policy\n",
                argv[0]);
    json_decref(earlier);
    status = rc == ERR_NONE
                 ? await_rollback(context, member_string(done, "commit"), argv[0], withdraws)
                 : fail(&err);
    is_reported =
        status != err_exit_status(ERR_TIMEOUT) && rc != ERR_UNREACHABLE && !ferror(stderr);
    if (is_reported)
        rollback_note_remove(repository, argv[0]);
    if (rc == ERR_NONE && context->json)
        print_json(context, done);
    json_decref(done);
    json_decref(repository);
    return status;
}

const struct command releases_command = {
    .name = "releases",
    .arguments = "APP",
    .summary = "list the commits that changed one app",
    .help = "* marks the release that runs. SOURCE is the commit of the app's own repository.\n"
            "The result is unknown if no Pi that this one has asked has a record of it.\n\n"
            "From your PC: ssh covey@pi1.local releases APP\n",
    .examples = "  agentctl releases shop\n",
    .run = cmd_releases,
};
