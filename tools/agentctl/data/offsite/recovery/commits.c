/* The commits of a recovery. */
#include <string.h>

#include "agent/sys/os_clock.h"
#include "tools/agentctl/data/offsite/recovery/recovery.h"
#include "tools/agentctl/lib/wait.h"
#include "tools/agentctl/repository/branch/branch.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define TRAILER "Recovered-From: "

/* Returns the commit's object, which the caller frees. */
static struct text format_commit(const char *tree, const char *const parents[2],
                                 const char *message)
{
    long long now = os_clock_wall_ms() / 1000;
    struct text text = {0};

    text_put(&text, "tree %s\n", tree);
    for (size_t i = 0; i < 2; i++)
        if (parents[i][0] != '\0')
            text_put(&text, "parent %s\n", parents[i]);
    text_put(&text, "author agentctl <agentctl@localhost> %lld +0000\n", now);
    text_put(&text, "committer agentctl <agentctl@localhost> %lld +0000\n\n%s\n", now, message);
    return text;
}

int recovery_write_commit(const struct git_repo *repo, const char *tree,
                          const char *const parents[2], const char *message,
                          char commit[COMMIT_TEXT], struct err *err)
{
    struct text text = format_commit(tree, parents, message);
    int rc = text.failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
                         : git_write_commit(repo, text.data, text.size, commit, err);

    text_free(&text);
    return rc;
}

int recovery_read_head(const struct recovery *recovery, char head[COMMIT_TEXT],
                       char tree[COMMIT_TEXT], struct err *err)
{
    int rc = git_head(&recovery->repo, head, err);

    return rc == ERR_NONE ? git_change_tree(&recovery->repo, head, NULL, 0, tree, err) : rc;
}

int recovery_is_committed(const struct recovery *recovery, const char *snapshot, bool *is_committed,
                          struct err *err)
{
    char head[COMMIT_TEXT], pattern[128];
    const struct git_call call = {.args = {"rev-list", "-1", "--first-parent", pattern, head}};
    int rc = git_head(&recovery->repo, head, err);

    *is_committed = false;
    snprintf(pattern, sizeof pattern, "--grep=^" TRAILER "%.64s$", snapshot);
    if (rc != ERR_NONE)
        return rc == ERR_NOTFOUND ? ERR_NONE : rc;
    return git_finds_any(&recovery->repo, &call, is_committed, err);
}

/* Commits on top of @head, and sets that to the new commit. */
static int advance(const struct recovery *recovery, char head[COMMIT_TEXT], const char *merged,
                   const char *tree, const char *message, struct err *err)
{
    struct text text = format_commit(tree, (const char *const[]){head, merged}, message);
    json_t *proposal = text.failed ? NULL : json_pack("{s:s}", "text", text.data), *done = NULL;
    int rc = branch_move(recovery->context, proposal, &done, err);

    if (rc == ERR_NONE) {
        snprintf(head, COMMIT_TEXT, "%s", offsite_decode_commit(done));
        rc = branch_await_load(recovery->context, err);
    }
    text_free(&text);
    json_decref(proposal);
    json_decref(done);
    return rc;
}

static enum wait_state check_verdict(struct wait *wait, struct err *err)
{
    const char *commit = *(const char **)wait->subject;
    json_t *record = verdict_fetch(wait->context, commit, err);
    enum verdict verdict = verdict_read(record);

    json_decref(record);
    if (verdict != VERDICT_PENDING)
        return WAIT_DONE;
    return wait_pending(err, "the commit %.10s has no verdict yet: see agentctl status", commit);
}

/* Apps are judged one by one only after a commit has passed, and only if few arrive at once. */
static int await_verdict(const struct recovery *recovery, const char *commit, struct err *err)
{
    struct wait wait = {recovery->context, &commit, wait_deadline(VERDICT_WAIT_S * 1000LL),
                        .interval_ms = VERDICT_POLL_MS};

    return wait_until(&wait, check_verdict, err);
}

/* Each app is a group of its own, so its failure takes no other app along. */
static int commit_apps(const struct recovery *recovery, char head[COMMIT_TEXT], struct err *err)
{
    const struct recovery_plan plan = recovery_decode_plan(recovery->plan);
    struct text message = {0};
    const char *app;
    json_t *value;
    int rc;

    text_put(&message, "Recover the apps from the off-site backup\n\n" TRAILER "%s", plan.snapshot);
    json_object_foreach(plan.apps, app, value) text_put(&message, "\nDeploy-Later: %s", app);
    rc = message.failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
                        : advance(recovery, head, "", plan.tree, message.data, err);
    if (rc == ERR_NONE)
        offsite_say(recovery->offsite, "Code, settings and secrets are committed as %.10s", head);
    text_free(&message);
    return rc;
}

int recovery_commit(const struct recovery *recovery, struct err *err)
{
    const struct recovery_plan plan = recovery_decode_plan(recovery->plan);
    const char *history = plan.history;
    char head[COMMIT_TEXT], tree[COMMIT_TEXT];
    bool is_merged = true;
    int rc = recovery_read_head(recovery, head, tree, err);

    if (rc == ERR_NONE && strcmp(plan.base, tree) != 0)
        return err_set(err, ERR_EXISTS, "another commit has come first. Run this again");
    if (rc == ERR_NONE)
        rc = recovery_claim_folders(recovery, err);
    if (rc == ERR_NONE && history[0] != '\0')
        rc = git_is_ancestor(&recovery->repo, history, head, &is_merged, err);
    if (rc == ERR_NONE && !is_merged)
        rc = advance(recovery, head, history, tree, "Add the history of the lost cluster", err);
    if (rc == ERR_NONE)
        rc = await_verdict(recovery, head, err);
    return rc == ERR_NONE ? commit_apps(recovery, head, err) : rc;
}

int recovery_retry_apps(const struct recovery *recovery, struct err *err)
{
    char head[COMMIT_TEXT], tree[COMMIT_TEXT];
    int rc = recovery_read_head(recovery, head, tree, err);

    offsite_say(recovery->offsite, "Trying the failed apps again, now that more data is back");
    return rc == ERR_NONE ? advance(recovery, head, "", tree, "Try the recovered apps again", err)
                          : rc;
}
