#include <stdio.h>
#include <unistd.h>

#include "agent/desired/points.h"
#include "proto/wire/one_off.h"
#include "proto/wire/points.h"
#include "tools/agentctl/apps/one_off/one_off.h"
#include "tools/agentctl/data/answers.h"
#include "tools/agentctl/data/db/db.h"

#define ARGUMENTS_MAX 32
#define FIXED_WORDS 6
#define OPERATION_TEXT 128

void db_name_dump(const struct app_link *link, const struct listing_entry *copy, struct text *path)
{
    if (text_ends_with(copy->name, POINTS_SUFFIX))
        text_put(path, "%s.dump", link->entry);
    else
        app_link_expand(link, tree_text(link->spec, "dump"), path);
}

/* The server's client only says that its connection was refused. */
static void explain_failure(const struct context *context, const struct app_link *link, int fd)
{
    json_t *status = client_get(context, "/v1/status", NULL);
    const struct answer_workload server = answer_find_workload(status, link->server);
    bool is_down = server.json != NULL && !server.has_ready;

    if (is_down || answer_find_pair(status, link->server).state == ANSWER_PAIR_WAITING)
        dprintf(fd, "%s is not ready. See: status\n", link->server);
    json_decref(status);
}

int db_try_script(const struct context *context, const struct app_link *link,
                  const struct db_script *script, int *status, struct err *err)
{
    char app[NODE_NAME_MAX + 2] = {link->shared[0] != '\0' ? POINTS_SHARED_MARK : '\0'};
    const char *argv[FIXED_WORDS + ARGUMENTS_MAX + 1] = {
        "/bin/sh", "-c", ONE_OFF_SCRIPT, tree_text(link->spec, "script"), script->verb, app};
    struct one_off run = {.workload = link->server,
                          .argv = argv,
                          .input = script->input,
                          .output = script->output,
                          .file = script->file,
                          .errors = script->errors};
    char operation[OPERATION_TEXT];
    int rc;

    text_join(app, sizeof app, "", "%s", link->app);
    for (size_t i = 0; script->arguments != NULL && script->arguments[i] != NULL; i++) {
        if (i == ARGUMENTS_MAX)
            return err_set(err, ERR_USAGE, "db passes at most %d arguments on", ARGUMENTS_MAX);
        argv[FIXED_WORDS + i] = script->arguments[i];
    }
    if (script->operation != NULL) {
        snprintf(operation, sizeof operation, "db %s %s", script->operation, link->app);
        run.operation = operation;
        run.needs_no_reader = script->input < 0;
        if (option_given(context, "--yes"))
            argv[FIXED_WORDS] = "--yes";
    }
    rc = one_off_run(context, &run, status, err);
    if (rc == ERR_NONE && *status != 0)
        explain_failure(context, link, script->errors != NULL ? *script->errors : STDERR_FILENO);
    return rc;
}

int db_run_script(const struct context *context, const struct app_link *link,
                  const struct db_script *script)
{
    struct err err;
    int status = 0;

    return db_try_script(context, link, script, &status, &err) == ERR_NONE ? status : fail(&err);
}
