/* agentctl db unlink: the app's commit, and then the server's. An app that fails without its link
 * runs on in its earlier revision. While that needs the password, no revision of the server without
 * it could be applied, so the login goes only when nothing uses it. */
#include <stdio.h>

#include "tools/agentctl/apps/apps.h"
#include "tools/agentctl/db/db.h"
#include "tools/agentctl/deploy/verdict.h"

#define INSTEAD "Remove the link's files in a clone (docs/databases.md), and push that."
#define SUBJECT_SIZE 192

static int commit_app(const struct context *context, const struct app_link *link,
                      const struct link_repository *repository)
{
    char subject[SUBJECT_SIZE];
    struct err err;
    int status;

    if (apps_withdraw_failed_code(context, link->app, &err) != ERR_NONE)
        return fail(&err);
    snprintf(subject, sizeof subject, "Unlink %.63s from %.63s", link->app, link->entry);
    status = apps_commit_files(context, repository->before, repository->files, subject, link->app);
    if (status != 0)
        fprintf(stderr,
                VERDICT_PREFIX "%s keeps its login. Push a version that runs without it and repeat "
                               "this command, or put the variable back: add %s --for %s\n",
                link->app, link->entry, link->app);
    return status;
}

static int check_unused(const struct context *context, const struct app_link *link, struct err *err)
{
    struct desired *applied = fetch_desired(context, "/v1/files", NULL, err);
    const struct desired_workload *user = app_link_find_user(link, applied);
    int rc = applied != NULL ? ERR_NONE : err->code;

    if (user != NULL)
        rc = err_set(err, ERR_CONFLICT,
                     "the login stays, because the running version of %s uses it", user->name);
    desired_free(applied);
    return rc;
}

static int commit_server(const struct context *context, const struct app_link *link)
{
    struct link_repository now = {.files = json_object()};
    char subject[SUBJECT_SIZE];
    struct text notes = {0};
    struct err err;
    int status = 0;

    snprintf(subject, sizeof subject, "Remove the login of %.63s to %.63s", link->app, link->entry);
    now.desired = fetch_desired(context, "/v1/files?rev=branch", &now.before, &err);
    if (now.desired == NULL || check_unused(context, link, &err) != ERR_NONE)
        status = fail(&err);
    else
        app_link_remove_login(link, &now, &notes);
    if (json_object_size(now.files) > 0)
        status = apps_commit_files(context, now.before, now.files, subject, "");
    if (status == 0)
        print_prefixed(VERDICT_PREFIX, notes.data);
    text_free(&notes);
    desired_free(now.desired);
    json_decref(now.before);
    json_decref(now.files);
    return status;
}

int db_unlink(const struct context *context, const struct app_link *link,
              const struct link_repository *repository)
{
    const json_t *login = json_object_get(json_object_get(repository->before, "files"), link->file);
    json_t *answer = NULL;
    struct err err;
    int rc = apps_get_repository(context, option_given(context, "--key"), INSTEAD, &answer, &err);
    int status = 0;

    json_decref(answer);
    if (rc != ERR_NONE || app_link_remove_variables(link, repository, &err) != ERR_NONE)
        return fail(&err);
    if (json_object_size(repository->files) > 0)
        status = commit_app(context, link, repository);
    else if (login == NULL)
        status =
            fail_with(ERR_NOTFOUND, "%s is not linked to %s. See: db list", link->app, link->entry);
    return status == 0 ? commit_server(context, link) : status;
}
