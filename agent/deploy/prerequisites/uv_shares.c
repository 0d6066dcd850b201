#include "agent/deploy/prerequisites/uv_shares.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/yaml/values.h"
#include "agent/runtime/uv_job.h"
#include "agent/sys/os_disk_probe.h"

#define SUBJECT "shares"
#define LOOK_MS 10000
#define SILENT_LOOKS 2 /* for which a probe may wait. The disks of a NAS need time to spin up */

struct share {
    struct share *next;
    struct shares *all;
    char path[DESIRED_PATH_MAX];
    struct uv_job *probe; /* or NULL */
    unsigned waited_looks;
    uint64_t device, finished; /* its number, and its finished requests at the last look */
    unsigned stalled_looks;
    bool is_needed;
    bool has_answered; /* ever: a share may let the workload in, and not root */
    bool is_failing;
};

static bool is_hanging(const struct share *share)
{
    return share->is_needed && (share->is_failing || share->stalled_looks >= SILENT_LOOKS);
}

static void report(struct shares *shares)
{
    const struct share *share = shares->first;
    struct problem problem = {0};

    while (share != NULL && !is_hanging(share))
        share = share->next;
    if (share != NULL) {
        problem_describe(&problem, "the folder %.100s does not answer", share->path);
        advice_set(&problem.next, "Check that its NAS or disk is switched on and mounted.");
    }
    if (share != NULL || shares->has_reported)
        queue_problem(shares->queue, SUBJECT, &problem);
    shares->has_reported = share != NULL;
}

static void on_probed(void *context, const struct uv_job_result *result)
{
    struct share *share = context;
    bool answers = result->status == 0 && result->signal == 0;

    share->probe = NULL;
    share->is_failing = !answers && share->has_answered;
    share->has_answered = share->has_answered || answers;
    report(share->all);
}

static void on_device(void *context, const char *line)
{
    ((struct share *)context)->device = strtoull(line, NULL, 10);
}

/* A process asks, because a thread that hangs would keep agentd from ending or upgrading. */
static void start_probe(struct share *share)
{
    const char *const args[] = {"sh", "-c",
                                "exec stat --cached=never --format=%d -- \"$0\" 2>/dev/null",
                                share->path, NULL};
    const struct uv_job_spec spec = {
        .args = args, .line = on_device, .done = on_probed, .context = share};
    struct err err;

    share->waited_looks = 0;
    if (uv_job_start(share->all->timer.loop, &spec, &share->probe, &err) != ERR_NONE)
        share->probe = NULL; /* the next look tries again */
}

/* On a local disk, the kernel answers the probe from its cache while the device hangs. */
static void look_at_device(struct share *share)
{
    uint64_t before = share->finished;
    bool has_requests = share->device != 0 && os_disk_has_requests(share->device, &share->finished);

    share->stalled_looks = has_requests && share->finished == before ? share->stalled_looks + 1 : 0;
}

static void look(uv_timer_t *timer)
{
    struct shares *shares = timer->data;

    for (struct share **at = &shares->first, *share; (share = *at) != NULL;) {
        if (share->probe == NULL && !share->is_needed) {
            *at = share->next;
            free(share);
            continue;
        }
        if (share->probe == NULL)
            start_probe(share);
        else if (++share->waited_looks >= SILENT_LOOKS)
            share->is_failing = true;
        look_at_device(share);
        at = &share->next;
    }
    if (shares->first == NULL)
        (void)uv_timer_stop(timer);
    report(shares);
}

static struct share *find_or_add(struct shares *shares, const char *path)
{
    struct share **at = &shares->first;

    while (*at != NULL && strcmp((*at)->path, path) != 0)
        at = &(*at)->next;
    if (*at == NULL && (*at = calloc(1, sizeof **at)) != NULL) {
        (*at)->all = shares;
        snprintf((*at)->path, sizeof(*at)->path, "%s", path);
    }
    return *at;
}

int shares_watch(struct shares *shares, uv_loop_t *loop, struct queue *queue,
                 const struct effect_prerequisites *needed, struct err *err)
{
    int rc = ERR_NONE;

    if (shares->queue == NULL) {
        shares->queue = queue;
        (void)uv_timer_init(loop, &shares->timer);
        shares->timer.data = shares;
    }
    for (struct share *share = shares->first; share != NULL; share = share->next)
        share->is_needed = false;
    for (size_t i = 0; i < needed->count; i++) {
        struct share *share;

        if (needed->items[i].mount == NULL)
            continue;
        share = find_or_add(shares, needed->items[i].mount);
        if (share != NULL)
            share->is_needed = true;
        else
            rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    }
    if (shares->first != NULL && !uv_is_active((uv_handle_t *)&shares->timer))
        (void)uv_timer_start(&shares->timer, look, 0, LOOK_MS);
    return rc;
}

void shares_close(struct shares *shares)
{
    if (shares->queue != NULL && !uv_is_closing((uv_handle_t *)&shares->timer))
        uv_close((uv_handle_t *)&shares->timer, NULL);
    while (shares->first != NULL) {
        struct share *share = shares->first;

        shares->first = share->next;
        uv_job_close(share->probe, SIGKILL);
        free(share);
    }
}
