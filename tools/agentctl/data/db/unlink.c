/* agentctl db unlink: one commit removes the variable and the login. The agent keeps the server at
 * a gate until the app has passed, so an app that fails without its link runs on with both. */
#include <stdio.h>

#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/change/change.h"
#include "tools/agentctl/data/answers.h"
#include "tools/agentctl/data/db/db.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define INSTEAD "Remove the link's files in a clone (docs/reference/databases.md), and push that."
#define SUBJECT_SIZE 192

struct unlinking {
    const struct app_link *link;
    struct file_change change;
    struct text notes, trailers;
};

/* Errors: ERR_CONFLICT (the app still uses its login), and those of fetch_desired. */
static int find_running_login(const struct context *context, const struct app_link *link,
                              bool *exists, struct err *err)
{
    json_t *running = NULL;
    struct desired *applied = fetch_desired(context, "/v1/files", &running, err);
    const struct desired_workload *user = app_link_find_user(link, applied);
    int rc = applied != NULL ? ERR_NONE : err->code;

    *exists = answer_find_file(running, link->file) != NULL;
    if (user != NULL)
        rc = err_set(err, ERR_CONFLICT,
                     "the login stays, because the running version of %s uses it", user->name);
    desired_free(applied);
    json_decref(running);
    return rc;
}

static int commit_unlinking(const struct context *context, struct unlinking *u)
{
    const struct app_link *link = u->link;
    struct err err;
    bool exists;
    int status;

    if (u->trailers.failed)
        return fail_with(ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    u->change.trailers = u->trailers.data;
    status = change_deploy(context, &u->change);
    if (status == 0)
        print_prefixed(VERDICT_PREFIX, u->notes.data);
    else if (status == err_exit_status(ERR_DEGRADED) &&
             find_running_login(context, link, &exists, &err) == ERR_CONFLICT)
        fprintf(stderr,
                VERDICT_PREFIX "%s keeps its login. Push a version that runs without it and repeat "
                               "this command, or put the variable back: add %s --for %s\n",
                link->app, link->entry, link->app);
    return status;
}

/* The branch has the app without the variable, perhaps because this command was typed before. */
static int finish_unlinking(const struct context *context, struct unlinking *u)
{
    const struct app_link *link = u->link;
    bool was_open = false, exists;
    struct err err;
    int status = change_await_open(context, link->app, &was_open);

    if (status == 0)
        status = change_await_open(context, link->server, &was_open);
    if (status != 0)
        return status;
    if (find_running_login(context, link, &exists, &err) != ERR_NONE)
        return fail(&err);
    if (exists || json_object_size(u->change.files) > 0) {
        text_put(&u->trailers, "Retry: %s\n", link->server);
        u->change.app = "";
        return commit_unlinking(context, u);
    }
    if (was_open)
        return 0;
    return fail_with(ERR_NOTFOUND, "%s is not linked to %s. See: db list", link->app, link->entry);
}

int db_unlink(const struct context *context, const struct app_link *link,
              const struct link_repository *repository)
{
    char subject[SUBJECT_SIZE];
    struct unlinking u = {.link = link,
                          .change = {.before = repository->before,
                                     .files = repository->files,
                                     .subject = subject,
                                     .app = link->app}};
    json_t *answer = NULL;
    struct err err;
    int rc = apps_get_repository(context, option_given(context, "--key"), INSTEAD, &answer, &err);
    int status;

    json_decref(answer);
    if (rc != ERR_NONE || app_link_remove_variables(link, repository, &err) != ERR_NONE)
        return fail(&err);
    snprintf(subject, sizeof subject, "Unlink %.63s from %.63s", link->app, link->entry);
    u.change.is_setting = json_object_size(repository->files) > 0;
    app_link_remove_login(link, repository, &u.notes, &u.trailers);
    status = u.change.is_setting ? commit_unlinking(context, &u) : finish_unlinking(context, &u);
    text_free(&u.notes);
    text_free(&u.trailers);
    return status;
}
