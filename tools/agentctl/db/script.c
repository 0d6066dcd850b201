#include <unistd.h>

#include "tools/agentctl/db/db.h"
#include "tools/agentctl/shell/one_off.h"

#define ARGUMENTS_MAX 32
#define FIXED_WORDS 6

int db_run_script(const struct context *context, const struct app_link *link,
                  const struct db_script *script)
{
    const char *argv[FIXED_WORDS + ARGUMENTS_MAX + 1] = {"/bin/sh",
                                                         "-c",
                                                         "exec /bin/sh \"$CONFIG_DIR/$0\" \"$@\"",
                                                         tree_text(link->spec, "script"),
                                                         script->verb,
                                                         link->app};
    const struct one_off run = {
        .workload = link->server, .argv = argv, .input = script->input, .output = script->output};
    struct err err;
    int status = 0;

    for (size_t i = 0; script->arguments != NULL && script->arguments[i] != NULL; i++) {
        if (i == ARGUMENTS_MAX)
            return usage("db", "passes at most %d arguments on", ARGUMENTS_MAX);
        argv[FIXED_WORDS + i] = script->arguments[i];
    }
    return one_off_run(context, &run, &status, &err) == ERR_NONE ? status : fail(&err);
}

int db_run_import(const struct context *context, const struct app_link *link, int input)
{
    char yes[] = "--yes";
    char *const consent[] = {yes, NULL};
    const struct db_script script = {.verb = "import",
                                     .arguments = option_given(context, yes) ? consent : NULL,
                                     .input = input,
                                     .output = STDOUT_FILENO};

    return db_run_script(context, link, &script);
}
