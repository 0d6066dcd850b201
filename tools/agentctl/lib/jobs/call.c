#include "tools/agentctl/lib/jobs/call.h"

#include "agent/sys/os_clock.h"
#include "tools/agentctl/lib/wait.h"

int job_call_ask(struct job_call *call, const char *method, const char *path, const json_t *body,
                 struct err *err)
{
    json_t *answer = NULL;
    int rc = client_request(call->context, method, path, body, &answer, NULL, err);

    if (rc == ERR_NONE) {
        json_decref(call->state);
        call->state = answer;
    }
    return rc;
}

static enum wait_state try_to_submit(struct wait *wait, struct err *err)
{
    struct job_call *call = wait->subject;
    int rc;

    call->asked = wait->checks;
    call->is_late = mono_reached(os_clock_now(), call->busy_end);
    rc = call->route->submit(call, err);
    call->is_accepted = rc == ERR_NONE;
    if (rc == call->route->busy_code && !call->is_late && !wait->is_interrupted)
        return WAIT_PENDING;
    return call->is_accepted ? WAIT_DONE : WAIT_FAILED;
}

static enum wait_state check_progress(struct wait *wait, struct err *err)
{
    struct job_call *call = wait->subject;
    int rc;

    call->asked = wait->checks;
    if (wait->is_interrupted && call->route->cancel(call, err) != ERR_NONE)
        return WAIT_FAILED;
    rc = call->route->read(call, err);
    if (rc != ERR_NONE)
        return rc == ERR_NOTFOUND ? WAIT_FAILED : WAIT_SILENT;
    return call->is_done ? WAIT_DONE : wait_pending(err, "the time is up, and the Pi goes on");
}

int job_call_run(struct job_call *call, struct err *err)
{
    const struct job_route *route = call->route;
    mono_t end = mono_is_zero(call->end) ? MONO_NEVER : call->end;
    struct wait wait = {call->context, call, end, route->interval_ms,
                        .silence_ms = route->silence_ms};
    sigset_t interrupt, before;
    int rc;

    sigemptyset(&interrupt);
    if (route->cancel != NULL) {
        sigaddset(&interrupt, SIGINT);
        wait.signals = &interrupt;
    }
    sigprocmask(SIG_BLOCK, &interrupt, &before);
    call->busy_end = route->busy_ms > 0 ? wait_deadline(route->busy_ms) : MONO_NEVER;
    rc = wait_until(&wait, try_to_submit, err);
    if (rc == ERR_NONE)
        rc = wait_until(&wait, check_progress, err);
    sigprocmask(SIG_SETMASK, &before, NULL);
    return rc;
}
