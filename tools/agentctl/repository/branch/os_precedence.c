#include "tools/agentctl/repository/branch/os_precedence.h"

#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/sys/os_folder.h"
#include "tools/agentctl/lib/wait.h"
#include "tools/agentctl/repository/branch/branch.h"

#define POLL_MS 50

struct lock_request {
    struct precedence *precedence;
    const char *folder;
};

/* The command has all its input, so it must get to its commit also if its connection is lost. */
static void announce(struct precedence *precedence)
{
    sighandler_t before;

    if (precedence->has_announced)
        return;
    precedence->has_announced = true;
    before = signal(SIGPIPE, SIG_IGN);
    fputs("covey: another change came first; this one waits for its turn\n", stderr);
    (void)signal(SIGPIPE, before);
}

static enum wait_state check_lock(struct wait *wait, struct err *err)
{
    const struct lock_request *request = wait->subject;
    int rc = os_folder_lock(request->folder, &request->precedence->lock, err);

    if (rc != ERR_BUSY)
        return rc == ERR_NONE ? WAIT_DONE : WAIT_FAILED;
    announce(request->precedence);
    return WAIT_PENDING;
}

static void take(const struct context *context, struct precedence *precedence)
{
    json_t *repository = client_get(context, "/v1/repository", NULL);
    struct lock_request request = {precedence, member_string(repository, "path")};
    struct wait wait = {context, &request, .interval_ms = POLL_MS,
                        .end = wait_deadline(wait_timeout_s(context, BRANCH_TURN_S) * 1000LL)};

    precedence->is_held = wait_until(&wait, check_lock, NULL) == ERR_NONE;
    json_decref(repository);
}

void precedence_begin_attempt(const struct context *context, struct precedence *precedence)
{
    bool is_first = precedence->attempts == 0, is_second = precedence->attempts == 1;
    bool is_on_pi = context->host == NULL;

    precedence->attempts++;
    if (is_second)
        announce(precedence);
    if (is_on_pi && (is_first || is_second))
        take(context, precedence);
    /* A large push that nothing has overtaken yet must not hold up a small one. */
    if (is_first)
        precedence_end(precedence);
}

void precedence_end(struct precedence *precedence)
{
    if (precedence->is_held)
        close(precedence->lock);
    precedence->is_held = false;
}
