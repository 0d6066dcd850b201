/* Decides whether a commit may follow another, in the pre-receive hook and after a fetch. */
#include <stdlib.h>
#include <string.h>

#include "agent/deploy/git/os_git_run.h"
#include "agent/desired/kinds.h"
#include "agent/desired/policy/policy.h"
#include "proto/base/text.h"

#define TRAILERS_MAX (64 * 1024)

/* Whether a commit after @before has the trailer "Allow-Empty: yes". */
static bool has_allow_empty(const struct git_repo *repo, const char *before, const char *commit)
{
    char not_before[COMMIT_TEXT + 1] = "^";
    struct git_call call = {.args = {"log", "--no-show-signature",
                                     "--format=%(trailers:key=Allow-Empty,valueonly)", commit,
                                     not_before, "--"},
                            .output_max = TRAILERS_MAX};
    struct child_result result;
    bool allowed;

    if (before[0] == '\0')
        call.args[4] = "--";
    else
        memcpy(not_before + 1, before, COMMIT_TEXT);
    if (git_run(repo, &call, &result, NULL) != ERR_NONE)
        return false;
    allowed = result.status == 0 && strcasestr(result.output, "yes") != NULL;
    child_result_free(&result);
    return allowed;
}

int git_parse_commit(const struct git_repo *repo, const char *commit, struct desired **desired,
                     struct err *err)
{
    const struct desired_file *files;
    struct git_tree *tree;
    size_t count;
    int rc = git_read_tree(repo, commit, &tree, err);

    if (rc != ERR_NONE)
        return rc;
    files = git_tree_files(tree, &count);
    rc = desired_parse(commit, files, count, desired, NULL, err);
    git_tree_free(tree);
    return rc;
}

struct desired *git_load_desired(const struct git_repo *repo, const char *commit)
{
    struct desired *desired = NULL;

    if (commit[0] != '\0')
        (void)git_parse_commit(repo, commit, &desired, NULL);
    return desired;
}

static void put_removed(struct text *lines, const char *kind, const char *name, const char *file)
{
    text_put(lines, "this push removes the %s %s, which was in %s\n", kind, name, file);
}

static bool has_foreign(const struct desired *desired, const struct desired_foreign *wanted)
{
    for (size_t i = 0; i < desired->foreign_count; i++)
        if (strcmp(desired->foreign[i].kind, wanted->kind) == 0 &&
            strcmp(desired->foreign[i].name, wanted->name) == 0)
            return true;
    return false;
}

static void warn_of_changed_crons(const struct desired *old, const struct desired *next,
                                  struct text *lines)
{
    for (const struct desired_workload *w = next->workloads;
         w < next->workloads + next->workload_count; w++) {
        const struct desired_workload *before = desired_workload(old, w->name);
        const struct desired_workload *first = desired_workload(next, w->app);

        /* Each push of an app changes its jobs, so that is no news. */
        if (first != NULL && first->links->is_pushed && w->spec->build_from != NULL)
            continue;
        if (w->spec->image_from != NULL)
            continue;
        if (w->cron && w->apart_from == NULL && !w->schedule.suspend && before != NULL &&
            before->generation != w->generation)
            text_put(lines,
                     "this push changes the CronWorkload %s, and does not try it. To try it: "
                     "agentctl cron run %s --wait\n",
                     w->name, w->name);
    }
}

/* Appends a warning for each object of @old that @next lacks. A file that was emptied or renamed
 * by mistake is valid, so nothing else would mention it. Nor would a changed CronWorkload be. */
static int warn_of_removed(const struct desired *old, const struct desired *next, char **warnings,
                           struct err *err)
{
    struct text lines = {0};

    text_put(&lines, "%s", *warnings != NULL ? *warnings : "");
    for (const struct desired_workload *w = old->workloads;
         w < old->workloads + old->workload_count; w++)
        if (w->apart_from == NULL && desired_workload(next, w->name) == NULL)
            put_removed(&lines, w->cron ? "CronWorkload" : "Workload", w->name, w->file);
    warn_of_changed_crons(old, next, &lines);
    for (const struct desired_vip *v = old->vips; v < old->vips + old->vip_count; v++) {
        size_t k = 0;

        while (k < next->vip_count && strcmp(next->vips[k].name, v->name) != 0)
            k++;
        if (k == next->vip_count && !v->pair)
            put_removed(&lines, "VirtualIP", v->name, v->file);
    }
    for (const struct desired_route *r = old->routes; r < old->routes + old->route_count; r++) {
        size_t k = 0;

        while (k < next->route_count && strcmp(next->routes[k].name, r->name) != 0)
            k++;
        if (k == next->route_count)
            put_removed(&lines, "Route", r->name, r->file);
    }
    if (old->k3s_count > 0 && next->k3s_count == 0)
        put_removed(&lines, "K3s", old->k3s[0].name, old->k3s[0].file);
    for (size_t i = 0; i < old->foreign_count; i++)
        if (!has_foreign(next, &old->foreign[i]))
            put_removed(&lines, old->foreign[i].kind, old->foreign[i].name, old->foreign[i].file);
    if (lines.size == 0 && !lines.failed) {
        text_free(&lines);
        return ERR_NONE;
    }
    free(*warnings);
    *warnings = text_take(&lines);
    return *warnings != NULL ? ERR_NONE : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
}

int git_admit(const struct git_repo *repo, const char *before, const char *commit,
              const struct desired *desired, const struct desired_network *network,
              const struct outdated_members *outdated, char **warnings, char **report,
              struct err *err)
{
    struct desired *old = git_load_desired(repo, before);
    int rc = desired_admit(old, desired, false, network, warnings, report, err);

    /* The trailer is searched only after a rejection, because that reads every new commit. */
    if (rc != ERR_NONE && rc != ERR_NOMEM && has_allow_empty(repo, before, commit)) {
        free(*warnings);
        if (report != NULL)
            free(*report);
        rc = desired_admit(old, desired, true, network, warnings, report, err);
    }
    if (rc == ERR_NONE)
        rc = git_refuse_submodules(repo, before, commit, err);
    if (rc == ERR_NONE)
        rc = versions_check_ages(outdated, err);
    if (rc == ERR_NONE)
        rc = versions_check_members(old, desired, outdated, report, err);
    if (rc == ERR_NONE && old != NULL)
        rc = warn_of_removed(old, desired, warnings, err);
    desired_free(old);
    return rc;
}
