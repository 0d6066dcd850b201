/* The pods that use a volume.
 *
 * A pod is stopped by deleting it while its node has a taint. Its replacement can only run on that
 * node, where the volume is, and so it waits. Unlike scaling to zero, this works with any
 * controller and changes no object that a commit or an operator would change back. */
#include <errno.h>
#include <unistd.h>

#include "agent/k3s/install/os_node_name.h"
#include "agent/sys/os_file.h"
#include "tools/agentctl/lib/wait.h"
#include "tools/agentctl/worker/k3s/job.h"

#define TAINT "covey.dev/backup"
#define DELETE_MS 900000 /* Prometheus asks for ten minutes to shut down */
#define POLL_MS 2000

int pods_list(struct job *job, const struct claim *claim, json_t **pods, struct err *err)
{
    const struct kubectl_call call = {.words = {"get", "pods", "-n", claim->space, "-o", "json"}};

    *pods = NULL;
    return kubectl_run(job, &call, pods, err);
}

int pods_delete(struct job *job, const struct claim *claim, bool dry_run, struct err *err)
{
    json_t *pods;
    int rc = pods_list(job, claim, &pods, err);

    for (struct pod pod = {0}; k3s_next_pod(pods, claim, &pod);)
        if (!pod.has_controller)
            rc = err_set(
                err, ERR_CONFLICT,
                "the pod %s has no controller that would start it again: delete it yourself first",
                pod.name);
    for (struct pod pod = {0}; rc == ERR_NONE && !dry_run && k3s_next_pod(pods, claim, &pod);) {
        const struct kubectl_call call = {
            .words = {"delete", "pod", pod.name, "-n", claim->space, "--ignore-not-found"},
            .timeout_ms = DELETE_MS};

        job_progress("Stopping the pod %s", pod.name);
        rc = kubectl_run(job, &call, NULL, err);
    }
    json_decref(pods);
    return rc;
}

struct search {
    struct job *job;
    const struct claim *claim;
    json_t *pods;
    struct pod ready; /* one of them */
};

static enum wait_state check_pods(struct wait *wait, struct err *err)
{
    struct search *search = wait->subject;

    json_decref(search->pods);
    if (pods_list(search->job, search->claim, &search->pods, err) != ERR_NONE)
        return WAIT_FAILED;
    for (search->ready.next = 0; k3s_next_pod(search->pods, search->claim, &search->ready);)
        if (search->ready.is_ready)
            return WAIT_DONE;
    err_set(err, ERR_UNREACHABLE, "no pod that uses the volume is ready");
    return WAIT_PENDING;
}

int pods_exec(struct job *job, const struct claim *claim, const struct exec_call *call, int wait_s,
              struct err *err)
{
    struct search search = {.job = job, .claim = claim};
    struct wait wait = {NULL, &search, wait_deadline(wait_s * 1000LL), .interval_ms = POLL_MS};
    int rc = wait_until(&wait, check_pods, err);

    if (rc == ERR_NONE) {
        job_progress("Running its command in the pod %s", search.ready.name);
        rc = exec_run(job, claim->space, search.ready.name, call, err);
    }
    json_decref(search.pods);
    return rc;
}

static int set_taint(struct job *job, struct err *err)
{
    static const char taint[] = TAINT ":NoSchedule";
    char node[NODE_NAME_TEXT];
    const struct kubectl_call call = {.words = {"taint", "--overwrite", "node", node, taint}};

    os_node_name_read(job->node, node);
    return kubectl_run(job, &call, NULL, err);
}

int pods_block(struct job *job, struct err *err)
{
    char mark[PATH_MAX];
    int rc = os_path_format(mark, err, "%s/" K3S_TAINTED, job->dir);

    if (rc == ERR_NONE)
        rc = os_file_replace(AT_FDCWD, mark, "", 0, 0600, OS_DURABLE, err);
    return rc == ERR_NONE ? set_taint(job, err) : rc;
}

int pods_unblock(struct job *job, struct err *err)
{
    static const char removal[] = TAINT "-";
    char node[NODE_NAME_TEXT];
    const struct kubectl_call call = {.words = {"taint", "node", node, removal}};
    char mark[PATH_MAX];
    int rc = os_path_format(mark, err, "%s/" K3S_TAINTED, job->dir);

    if (rc != ERR_NONE || access(mark, F_OK) != 0)
        return rc;
    os_node_name_read(job->node, node);
    /* kubectl fails to remove a taint that is not there. */
    rc = set_taint(job, err);
    if (rc == ERR_NONE)
        rc = kubectl_run(job, &call, NULL, err);
    if (rc != ERR_NONE)
        return err_wrap(err, "remove the taint " TAINT " from %s", job->node);
    return unlink(mark) == 0 ? ERR_NONE : err_errno(err, ERR_IO, errno, "remove %s", mark);
}
