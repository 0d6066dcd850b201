#include "tools/agentctl/status/cron_run.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "agent/sys/os_clock.h"
#include "proto/base/text.h"
#include "tools/agentctl/lib/wait.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define POLL_MS 200
#define SILENCE_MS 60000 /* how long a node may be out of reach, as while its agent restarts */

bool cron_print_waits(const json_t *apps, const char *before)
{
    const json_t *app, *instance;
    bool printed = false;
    size_t i, k;

    json_array_foreach(json_object_get(apps, "items"), i, app)
    {
        json_array_foreach(json_object_get(app, "instances"), k, instance)
        {
            const char *reason = member_string(instance, "reason");

            if (!member_is(app, "kind", "CronWorkload") || !member_true(instance, "nodeAlive") ||
                !member_true(instance, "waits"))
                continue;
            printf("%s%s %s\n", printed ? "" : before, member_string(instance, "name"), reason);
            printed = true;
        }
    }
    return printed;
}

/* Prints what the claimed @run waits for. False: that is not known. */
static bool report_wait(const struct context *context, const json_t *run)
{
    char path[128];
    struct err err;
    json_t *apps;
    bool printed;

    snprintf(path, sizeof path, "/v1/apps?name=%.100s", member_string(run, "name"));
    apps = client_get(context, path, &err);
    printed = cron_print_waits(apps, "");
    (void)fflush(stdout);
    json_decref(apps);
    return printed;
}

struct phase {
    const char *state;
    json_t **run;
    bool is_silent;
};

static enum wait_state check_run(struct wait *wait, struct err *err)
{
    struct phase *phase = wait->subject;

    if (wait->checks > 0) {
        json_t *next = NULL;

        if (client_request(wait->context, "POST", "/v1/run", *phase->run, &next, NULL, err) !=
            ERR_NONE)
            return WAIT_SILENT;
        json_decref(*phase->run);
        *phase->run = next;
    }
    if (!member_is(*phase->run, "state", phase->state))
        return WAIT_DONE;
    phase->is_silent = phase->is_silent || report_wait(wait->context, *phase->run);
    return wait_pending(err, "the run goes on");
}

/* Updates *@run for as long as it is in @state, until @end. */
static int wait_while(const struct context *context, const char *state, mono_t end, json_t **run,
                      struct err *err)
{
    struct phase phase = {state, run,
                          context->quiet || context->json || strcmp(state, "claimed") != 0};
    struct wait wait = {context, &phase, end, POLL_MS, .silence_ms = SILENCE_MS};
    int rc = wait_until(&wait, check_run, err);

    if (rc != ERR_NONE && mono_reached(os_clock_now(), end))
        return err_set(err, ERR_TIMEOUT, "the run is still %s, and goes on. See agentctl cron %s",
                       state, member_string(*run, "name"));
    return rc;
}

static int check_result(const json_t *run, struct err *err)
{
    const char *instance = member_string(run, "instance");

    if (member_is(run, "state", "skipped"))
        return err_set(err, ERR_CONFLICT,
                       "the run was not started: a scheduled run went first, or too few nodes "
                       "acknowledged it. See agentctl events");
    if (member_is(run, "state", "failed"))
        return err_set(err, ERR_IO, "%s failed with exit code %lld. See agentctl logs %s", instance,
                       member_integer(run, "exitCode"), instance);
    if (member_is(run, "state", "unknown"))
        return err_set(err, ERR_IO, "the result of the run is unknown. See agentctl logs %s",
                       instance);
    return ERR_NONE;
}

static void report(const struct context *context, const json_t *run, const char *what)
{
    if (context->quiet || context->json)
        return;
    printf("%s %s on %s\n", member_string(run, "instance"), what, member_string(run, "node"));
    (void)fflush(stdout);
}

int cron_run(const struct context *context, const char *name)
{
    mono_t end = context->timeout_given
                     ? mono_add(os_clock_now(), (int64_t)context->timeout_s * 1000)
                     : MONO_NEVER;
    bool waits = option_given(context, "--wait");
    json_t *run = NULL;
    int64_t start_us = (int64_t)time(NULL) * 1000000;
    struct err err;
    int rc = client_post(context, "/v1/run", json_pack("{s:s}", "name", name), &run, &err);

    if (rc == ERR_NONE)
        rc = wait_while(context, "claimed", end, &run, &err);
    if (rc == ERR_NONE && !member_is(run, "state", "skipped"))
        report(context, run, "was started");
    if (rc == ERR_NONE && waits)
        rc = wait_while(context, "running", end, &run, &err);
    if (rc == ERR_NONE && (waits || member_is(run, "state", "skipped")))
        rc = check_result(run, &err);
    if (waits && member_is(run, "state", "failed"))
        (void)verdict_print_log(context, member_string(run, "instance"), member_string(run, "node"),
                                start_us, INT64_MAX, "agentctl: ");
    if (rc == ERR_NONE && waits)
        report(context, run, "succeeded");
    if (run != NULL && context->json)
        print_json(context, run);
    json_decref(run);
    return rc == ERR_NONE ? 0 : fail(&err);
}
