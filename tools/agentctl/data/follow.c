/* Starts a data operation on an agent and shows its progress. The operation does not depend on
 * agentctl: it goes on if agentctl is killed or its ssh connection is lost. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "proto/base/encoding.h"
#include "proto/base/text.h"
#include "tools/agentctl/apps/catalog/catalog.h"
#include "tools/agentctl/data/data.h"
#include "tools/agentctl/lib/jobs/call.h"
#include "tools/agentctl/lib/wait.h"
#include "tools/agentctl/lib/suggest.h"

#define CLEAR_LINE "\r\033[K" /* written past the output filter */
#define POLL_MS 200
#define LINE_MS 5000      /* between progress lines, if stderr is no terminal */
#define SILENCE_MS 30000  /* after which agentctl stops waiting for the operation's node */
#define RESTARTS_MAX 2    /* a program that fails once more does not start from its data */
#define OLD_STATE_MS 5000 /* for so long, the status may be from before the restore */
#define READY_S 300       /* the default of --timeout for the start afterwards */

void data_end_progress(struct progress *progress)
{
    if (progress->open)
        fputc('\n', stderr);
    progress->open = false;
}

void data_print_progress(struct progress *progress, const json_t *operation)
{
    const struct answer_operation state = answer_read_operation(operation);
    bool changed = strcmp(state.step, progress->step) != 0;
    bool terminal = isatty(STDERR_FILENO);
    int64_t now = os_clock_now().ms;
    bool is_due = state.total > 0 && (terminal || now - progress->printed_ms >= LINE_MS);
    char done[SIZE_TEXT], all[SIZE_TEXT];

    if (state.doing[0] == '\0' || (!changed && !is_due))
        return;
    if (changed)
        data_end_progress(progress);
    if (terminal)
        (void)os_write_all(STDERR_FILENO, CLEAR_LINE, strlen(CLEAR_LINE));
    fputs(state.doing, stderr);
    if (state.total > 0)
        fprintf(stderr, ": %s of %s", size_format((uint64_t)state.bytes, done),
                size_format((uint64_t)state.total, all));
    fputs(terminal ? "" : "\n", stderr);
    snprintf(progress->step, sizeof progress->step, "%s", state.step);
    progress->printed_ms = now;
    progress->open = terminal;
}

int data_refresh(const struct context *context, json_t **operation, struct err *err)
{
    const struct answer_operation state = answer_read_operation(*operation);
    json_t *now = NULL;
    char path[256];
    int rc;

    snprintf(path, sizeof path, "/v1/data/operations?node=%.63s&id=%.64s", state.node, state.id);
    rc = client_request(context, "GET", path, NULL, &now, NULL, err);
    if (rc == ERR_NONE) {
        json_decref(*operation);
        *operation = now;
    }
    return rc;
}

int data_cancel(const struct context *context, const json_t *operation, struct err *err)
{
    const struct answer_operation state = answer_read_operation(operation);

    return client_post(context, "/v1/data/cancel",
                       json_pack("{s:s, s:s}", "node", state.node, "id", state.id), NULL, err);
}

static int submit_operation(struct job_call *call, struct err *err)
{
    return job_call_ask(call, "POST", "/v1/data/operations", call->order, err);
}

struct follower {
    struct progress progress;
    data_observer *began;
};

static int read_operation(struct job_call *call, struct err *err)
{
    struct follower *follower = call->own;
    struct answer_operation state;

    if (call->asked > 0 && data_refresh(call->context, &call->state, err) != ERR_NONE)
        return err_wrap(err, "the operation was interrupted, and no data is lost. See agentctl "
                             "data, and run this again if it is needed. The cause");
    state = answer_read_operation(call->state);
    call->is_done = state.is_done || state.is_offered;
    if (call->asked == 0 && follower->began != NULL)
        follower->began(call->state);
    if (!call->is_done && !call->context->quiet)
        data_print_progress(&follower->progress, call->state);
    return ERR_NONE;
}

static int cancel_operation(struct job_call *call, struct err *err)
{
    return data_cancel(call->context, call->state, err);
}

bool data_find_warning(const char *instance, const char *type, char warning[ERR_TEXT_MAX])
{
    char workload[NODE_NAME_MAX + 1];
    struct catalog catalog = {0};

    snprintf(workload, sizeof workload, "%.*s", (int)strcspn(instance, "."), instance);
    (void)catalog_load(&catalog, NULL); /* a restore must not fail for lack of a warning */
    snprintf(warning, ERR_TEXT_MAX, "%s",
             tree_text(tree_get(catalog_find(&catalog, workload), "warnings"), type));
    catalog_free(&catalog);
    return warning[0] != '\0';
}

int data_perform_observed(const struct context *context, json_t *request, data_observer *began,
                          json_t **operation, struct err *err)
{
    static const struct job_route route = {submit_operation, read_operation,  cancel_operation,
                                           POLL_MS,          ERR_UNREACHABLE, DATA_SETTLE_MS,
                                           SILENCE_MS};
    struct follower follower = {.began = began};
    struct job_call call = {context, &route, request, .own = &follower};
    int rc = job_call_run(&call, err);
    const struct answer_operation state = answer_read_operation(call.state);

    data_end_progress(&follower.progress);
    json_decref(request);
    if (rc == ERR_NONE && state.error[0] != '\0')
        rc = err_set(err, state.code == ERR_CORRUPT ? ERR_CORRUPT : ERR_IO, "%s", state.error);
    if (operation != NULL)
        *operation = call.state;
    else
        json_decref(call.state);
    return rc;
}

int data_perform(const struct context *context, json_t *request, json_t **operation,
                 struct err *err)
{
    return data_perform_observed(context, request, NULL, operation, err);
}

/* Sets @err to why @instance is not ready; or to ERR_NONE. */
static void check_ready(const struct answer_instance *instance, struct err *err)
{
    if (instance->json == NULL)
        err_set(err, ERR_TIMEOUT, "it has not started. See agentctl status");
    else if (instance->is_ready || instance->has_completed)
        err->code = ERR_NONE;
    else
        err_set(err, ERR_TIMEOUT, "it is %s%s%s. See agentctl logs %s", instance->state,
                instance->reason[0] != '\0' ? ": " : "", instance->reason, instance->name);
}

/* The primary of a pair is ready a moment before it takes clients. */
static void check_serving(const struct context *context, const char *name, struct err *err)
{
    json_t *status = client_get(context, "/v1/status", NULL);
    char workload[INSTANCE_MAX];
    struct answer_pair pair;

    snprintf(workload, sizeof workload, "%.*s", (int)strcspn(name, "."), name);
    pair = answer_find_pair(status, workload);
    if (pair.json != NULL && !pair.is_serving)
        err_set(err, ERR_TIMEOUT, "%s", pair.message);
    json_decref(status);
}

/* Returns whether @instance has crashed. The wait goes on, because a later start may succeed. */
static bool report_crash(const struct answer_instance *instance, long wait_s)
{
    if (!instance->backs_off && !instance->has_failed)
        return false;
    fprintf(stderr,
            "%s has crashed: %s\n"
            "To read its last output, run: agentctl logs -p %s\n"
            "Its data is in place. Waiting up to %ld s for it to be ready%s.\n",
            instance->name, instance->reason, instance->name, wait_s,
            suggest_unless_page("; Ctrl-C ends only the wait"));
    return true;
}

bool data_keeps_crashing(struct crash_count *count, const struct answer_instance *instance)
{
    if (instance->json == NULL)
        return false;
    if (!count->is_known || instance->restarts < count->restarts)
        *count = (struct crash_count){true, instance->restarts, os_clock_now()};
    if (instance->has_failed) /* it is not started again */
        return mono_diff(os_clock_now(), count->since) >= OLD_STATE_MS;
    return instance->backs_off && instance->restarts - count->restarts >= RESTARTS_MAX;
}

/* Replaces *@operation, which may be NULL, by its present state. */
static bool is_undone(const struct context *context, json_t **operation)
{
    return *operation != NULL && data_refresh(context, operation, NULL) == ERR_NONE &&
           answer_read_operation(*operation).is_undone;
}

struct start {
    const char *name, *node;
    json_t **operation;
    bool is_silent;
    struct crash_count crashes;
};

static enum wait_state check_start(struct wait *wait, struct err *err)
{
    struct start *start = wait->subject;
    /* A move waits until its agent takes it back. */
    bool is_restore = answer_read_operation(*start->operation).is_restore;
    json_t *apps = client_get(wait->context, "/v1/apps", err);
    bool has_failed = false;

    if (apps != NULL) {
        const struct answer_instance instance =
            answer_find_instance(apps, start->name, start->node);

        check_ready(&instance, err);
        if (err->code == ERR_NONE)
            check_serving(wait->context, start->name, err);
        if (!start->is_silent)
            start->is_silent = report_crash(&instance, wait_timeout_s(wait->context, READY_S));
        has_failed = is_restore && data_keeps_crashing(&start->crashes, &instance);
        if (has_failed)
            err_set(err, ERR_DEGRADED,
                    "it does not start from that copy: %.120s. See agentctl logs -p %s",
                    instance.reason, start->name);
    }
    json_decref(apps);
    if (has_failed)
        return WAIT_FAILED;
    if (err->code == ERR_NONE)
        return WAIT_DONE;
    return is_undone(wait->context, start->operation) ? WAIT_FAILED : WAIT_PENDING;
}

/* Also ends when the *@operation that has brought the instance is undone. */
static int wait_ready(const struct context *context, const char *name, const char *node,
                      json_t **operation, struct err *err)
{
    struct start start = {name, node, operation, .is_silent = context->quiet};
    struct wait wait = {context, &start, wait_deadline(wait_timeout_s(context, READY_S) * 1000LL),
                        POLL_MS, .pauses_first = true};

    if (wait_until(&wait, check_start, err) != ERR_NONE)
        return err_wrap(err, "the data of %s is on %s, but it is not ready", name, node);
    return ERR_NONE;
}

int data_wait_ready(const struct context *context, const char *name, const char *node,
                    struct err *err)
{
    json_t *none = NULL;

    return wait_ready(context, name, node, &none, err);
}

int data_wait_started(const struct context *context, const json_t *operation, struct err *err)
{
    const struct answer_operation ended = answer_read_operation(operation);
    const char *name = ended.name, *node = ended.node;
    json_t *state = json_deep_copy(operation);
    int rc = wait_ready(context, name, node, &state, err);
    const struct answer_operation last = answer_read_operation(state);

    if (last.is_undone && !context->quiet)
        fprintf(stderr, "Going back to its folder on %s\n", last.undo_node);
    if (last.is_undone)
        rc = data_wait_ready(context, name, last.undo_node, err);
    if (last.is_undone && rc == ERR_NONE)
        rc = err_set(err, ERR_CONFLICT,
                     "%s does not start on %s, so it runs on %s again, with its data: %.200s. To "
                     "read its output, run: agentctl logs %s --node %s",
                     name, node, last.undo_node, last.undo_cause, name, node);
    json_decref(state);
    return rc;
}
