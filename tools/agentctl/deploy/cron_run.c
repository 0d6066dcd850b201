#include "tools/agentctl/deploy/cron_run.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "agent/sys/os_clock.h"
#include "proto/base/earlier.h"
#include "proto/base/text.h"
#include "tools/agentctl/deploy/verdict.h"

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
            const json_t *code = json_object_get(instance, "waits");
            bool waits = code != NULL ? json_is_true(code) : earlier_is_waiting(reason);

            if (!member_is(app, "kind", "CronWorkload") || !member_true(instance, "nodeAlive") ||
                !waits)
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

/* Updates *@run for as long as it is in @state, until @end. */
static int wait_while(const struct context *context, const char *state, mono_t end, json_t **run,
                      struct err *err)
{
    mono_t heard = os_clock_now();
    bool silent = context->quiet || context->json || strcmp(state, "claimed") != 0;

    while (member_is(*run, "state", state)) {
        json_t *next = NULL;
        int rc;

        silent = silent || report_wait(context, *run);
        if (mono_reached(os_clock_now(), end))
            return err_set(err, ERR_TIMEOUT,
                           "the run is still %s, and goes on. See agentctl cron %s", state,
                           member_string(*run, "name"));
        os_clock_sleep(POLL_MS);
        rc = client_request(context, "POST", "/v1/run", *run, &next, NULL, err);
        if (rc != ERR_NONE && mono_diff(os_clock_now(), heard) > SILENCE_MS)
            return rc;
        if (rc != ERR_NONE)
            continue;
        heard = os_clock_now();
        json_decref(*run);
        *run = next;
    }
    return ERR_NONE;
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
