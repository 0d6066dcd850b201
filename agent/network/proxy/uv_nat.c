#include "agent/network/proxy/uv_nat.h"

#include <assert.h>
#include <stdlib.h>

#include "agent/network/proxy/os_nat.h"
#include "agent/runtime/uv_worker.h"

struct uv_nat {
    struct worker_job job; /* must be first */
    struct worker *worker;
    const char *folder;
    uv_nat_applied *applied;
    void (*closed)(void *context); /* not NULL: it is closing */
    void *context;
    bool is_busy;
    bool has_next, has_current;
    struct proxy_target next;    /* waits for the job */
    struct proxy_target current; /* is passed on after the job */

    /* The worker thread owns these while the job runs. */
    const char *interface;
    struct proxy_udp wanted, in_force;
    struct err err;
};

static void run_job(struct worker_job *job, struct store *store)
{
    struct uv_nat *nat = (struct uv_nat *)job;

    (void)store;
    nat->err = (struct err){.code = ERR_NONE};
    (void)os_nat_apply(nat->folder, nat->interface, &nat->wanted, &nat->in_force, &nat->err);
}

static void on_job_done(struct worker_job *job)
{
    struct uv_nat *nat = (struct uv_nat *)job;
    struct proxy_target passed = nat->current;
    const struct err err = nat->err;
    bool has_target = nat->has_current;

    if (nat->closed != NULL)
        return;
    nat->current = (struct proxy_target){0};
    nat->is_busy = nat->has_current = false;
    if (nat->has_next)
        uv_nat_repeat(nat);
    nat->applied(nat->context, has_target ? &passed : NULL, &err);
}

void uv_nat_repeat(struct uv_nat *nat)
{
    if (nat->is_busy || nat->closed != NULL)
        return;
    if (nat->has_next) {
        nat->current = nat->next;
        nat->next = (struct proxy_target){0};
        nat->has_current = true;
        nat->has_next = false;
        proxy_udp_free(&nat->wanted);
        nat->wanted = nat->current.udp;
        nat->current.udp = (struct proxy_udp){0};
        nat->interface = nat->current.interface;
    }
    nat->is_busy = worker_submit(nat->worker, &nat->job, NULL) == ERR_NONE;
    assert(nat->is_busy); /* this worker has no other job */
}

void uv_nat_set_target(struct uv_nat *nat, struct proxy_target *target)
{
    proxy_target_free(&nat->next);
    nat->next = *target;
    *target = (struct proxy_target){0};
    nat->has_next = true;
    uv_nat_repeat(nat);
}

bool uv_nat_is_busy(const struct uv_nat *nat)
{
    return nat->is_busy;
}

void uv_nat_forget_rules(struct uv_nat *nat)
{
    assert(!nat->is_busy);
    text_free(&nat->in_force.rules);
}

int uv_nat_create(struct uv_loop_s *loop, const char *folder, uv_nat_applied *applied,
                  void *context, struct uv_nat **result, struct err *err)
{
    struct uv_nat *nat = malloc(sizeof *nat);
    int rc;

    if (nat == NULL)
        return err_set(err, ERR_NOMEM, "open the reverse proxy");
    *nat = (struct uv_nat){.job = {.run = run_job, .done = on_job_done},
                           .folder = folder,
                           .applied = applied,
                           .context = context};
    rc = worker_create(loop, NULL, &nat->worker, err);
    if (rc == ERR_NONE)
        *result = nat;
    else
        free(nat);
    return rc;
}

static void on_worker_stopped(void *context)
{
    struct uv_nat *nat = context;

    proxy_target_free(&nat->next);
    proxy_target_free(&nat->current);
    proxy_udp_free(&nat->wanted);
    proxy_udp_free(&nat->in_force);
    nat->closed(nat->context);
    free(nat);
}

void uv_nat_close(struct uv_nat *nat, void (*closed)(void *context))
{
    nat->closed = closed;
    worker_stop(nat->worker, on_worker_stopped, nat);
}
