#include "tools/agentctl/repository/progress/remedies.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/kinds.h"
#include "agent/desired/settings/settings.h"
#include "tools/agentctl/generate/recipes/link_advice.h"
#include "tools/agentctl/generate/recipes/recipe.h"
#include "tools/agentctl/lib/limited_key.h"
#include "tools/agentctl/lib/suggest.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define SUGGESTED_TIMEOUT_MIN_S 600

/* @log_name is that by which the rules know @log. */
static void print_advice(const struct context *context, const json_t *status, const char *app,
                         const char *log_name, const char *log, const char *prefix)
{
    char path[DESIRED_PATH_MAX], host[RECIPE_HOST_MAX];
    struct text notes = {0}, lines = {0};
    json_t *branch, *files, *evidence;

    branch = client_get(context, "/v1/files?rev=branch", NULL);
    files = json_object_get(branch, "files");
    generated_path(app, path);
    evidence = json_pack("{s:s}", "manifest", member_string(files, path));
    json_object_set_new(evidence, log_name, json_string_nocheck(log));
    recipe_explain_failure(evidence, &notes);
    snprintf(host, sizeof host, "%s.local", member_string(json_object_get(status, "self"), "name"));
    settings_path(app, path);
    if (notes.size > 0)
        link_advice_complete(notes.data, host, app, member_string(files, path), &lines);
    print_prefixed(prefix, lines.data);
    text_free(&lines);
    text_free(&notes);
    json_decref(evidence);
    json_decref(branch);
}

/* Docker would have started the new version without the files that earlier ones have created. */
static void print_reset(const struct context *context, const json_t *cause, const char *prefix)
{
    const char *name = member_string(cause, "workload");
    struct desired *branch, *running;
    const struct desired_workload *failed, *before;

    if (!member_is(cause, "code", "Exited") && !member_is(cause, "code", "NotReady"))
        return;
    branch = fetch_desired(context, "/v1/files?rev=branch", NULL, NULL);
    running = fetch_desired(context, "/v1/files", NULL, NULL);
    failed = desired_workload(branch, name);
    before = desired_workload(running, name);
    if (failed != NULL && failed->image != NULL && before != NULL && before->image != NULL &&
        (failed->spec->reset_revision == NULL ||
         text_equals(failed->spec->reset_revision, before->spec->reset_revision)))
        fprintf(stderr,
                "%sunlike Docker, Covey keeps what %s has written outside its volumes. If such a "
                "file is the cause, try this change again without them: %s image reset %s\n",
                prefix, name, suggest_program(), name);
    desired_free(branch);
    desired_free(running);
}

void remedies_print(const struct context *context, const json_t *status, const json_t *record,
                    const char *log, const char *prefix)
{
    const char *app = member_string(record, "app");
    bool is_build = member_is(json_object_get(record, "cause"), "code", "Build");

    if (name_valid(app) && !verdict_has_earlier_version(status, record))
        print_advice(context, status, app, is_build ? "build.log" : "process.log", log, prefix);
    else if (getenv(LIMITED_KEY_VARIABLE) == NULL)
        print_reset(context, json_object_get(record, "cause"), prefix);
}

void remedies_print_timeout(const struct context *context, const json_t *record, const char *prefix)
{
    struct desired *desired;
    unsigned present, longer;

    if (!member_is(json_object_get(record, "cause"), "code", "NotReady"))
        return;
    desired = fetch_desired(context, "/v1/files?rev=branch", NULL, &(struct err){0});
    present = desired != NULL ? desired->sync.health_timeout_s : 0;
    desired_free(desired);
    if (present == 0 || present >= HEALTH_TIMEOUT_MAX_S)
        return;
    longer = 2 * present > SUGGESTED_TIMEOUT_MIN_S ? 2 * present : SUGGESTED_TIMEOUT_MIN_S;
    fprintf(stderr, "%sif it only starts slowly, %sraise healthTimeoutSeconds: %s timeout %u\n",
            prefix, getenv(LIMITED_KEY_VARIABLE) != NULL ? "ask the cluster's owner to " : "",
            suggest_program(), longer < HEALTH_TIMEOUT_MAX_S ? longer : HEALTH_TIMEOUT_MAX_S);
}
