/* The invariant: a node's status, the verdicts that its pushes get, and its processes agree.
 *
 * - A push that the status lists has no verdict "ready", and the one that it calls failed has
 * failed.
 * - While a push gets "checking" or "waiting", the status has it pending.
 * - Once a push has "ready", no other version of its app goes on running. */
#include <string.h>

#include "agent/core/commit/release_view.h"
#include "agent/core/health/pending.h"
#include "tests/sim/cluster_internal.h"

static bool is_ready(const struct release_view *view)
{
    return view->state == RELEASE_STATE_READY && view->wait.code == CAUSE_UNKNOWN;
}

static void note_pending_commit(void *is_pending, enum pending_code code, const char *subject)
{
    (void)subject;
    if (code == PENDING_COMMIT)
        *(bool *)is_pending = true;
}

static void check_listed(struct machine *m, const struct status *status)
{
    const struct commits *commits = &m->node->commits;
    const char *failed = status->failed_push.commit;

    for (size_t i = 0; i < status->push_count; i++) {
        const struct release_view view = release_view_commit(commits, status->pushes[i].commit);

        if (is_ready(&view))
            cluster_break(m->cluster, "pi%zu lists commit %d as open, but its verdict is ready",
                          m->index + 1, git_find(m->cluster, status->pushes[i].commit));
    }
    if (failed != NULL && release_view_commit(commits, failed).state < RELEASE_STATE_BLOCKED)
        cluster_break(m->cluster, "pi%zu says that commit %d has failed, but its verdict is %s",
                      m->index + 1, git_find(m->cluster, failed),
                      release_state_name(release_view_commit(commits, failed).state));
}

static void check_newest(struct machine *m, const struct status *status)
{
    const struct commits *commits = &m->node->commits;
    const char *head = commits->revisions.summary.head;
    const struct release_view view = release_view_commit(commits, head);
    bool is_open = view.state >= RELEASE_STATE_CHECKING && view.state <= RELEASE_STATE_BUILDING;
    bool is_pending = false;

    pending_check(status, note_pending_commit, &is_pending);
    if (head[0] != '\0' && is_open && !is_pending)
        cluster_break(m->cluster, "pi%zu has nothing pending, but commit %d is %s", m->index + 1,
                      git_find(m->cluster, head), release_state_name(view.state));
}

static void check_status(struct machine *m)
{
    const struct commits *commits = &m->node->commits;
    uint64_t news = hash64_mix(hash64_mix(commits->revisions.number, commits->group_number),
                               commits->releases.log.number);
    struct status *status;

    /* Computing a status is slow, and what is checked here changes only with these. */
    if (news == m->checked_verdicts)
        return;
    m->checked_verdicts = news;
    if (node_status(m->node, world_local(m), world_wall(m->cluster), &status) != ERR_NONE)
        return;
    check_listed(m, status);
    check_newest(m, status);
    status_free(status);
}

static void check_processes(struct machine *m, size_t workload)
{
    const struct commits *commits = &m->node->commits;
    const char name[] = {(char)('a' + cluster_folder_of(workload)), '\0'};
    const struct app *app = revisions_find(&commits->revisions, name);
    unsigned running = cluster_app_stays_on(m->cluster, m->index, workload);
    struct release_view view;
    int good;

    if (running == 0 || app == NULL || app->value.count > 0)
        return;
    good = git_find(m->cluster, app->value.good);
    if (good < 0 || running == m->cluster->commits[good].spec.apps[workload].revision)
        return;
    view = release_view_commit(commits, app->value.good);
    if (is_ready(&view))
        cluster_break(m->cluster, "pi%zu calls commit %d of %s ready, but keeps version %u running",
                      m->index + 1, good, name, running);
}

void verdicts_check(struct machine *m)
{
    if (node_is_unsettled(m->node) || m->node->commits.head == NULL)
        return;
    check_status(m);
    for (size_t i = 0; i < CLUSTER_APPS; i++)
        check_processes(m, i);
}
