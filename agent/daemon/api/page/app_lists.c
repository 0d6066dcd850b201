#include "agent/daemon/api/page/app_lists.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "agent/core/status_disk.h"
#include "agent/runtime/uv_job.h"
#include "agent/sys/os_clock.h"

#define FRESH_MS 15000   /* a reading measures every data folder, so it is not repeated sooner */
#define USABLE_MS 60000  /* older lists are not shown */
#define PAUSE_MS 500     /* after a reading, in which those who have waited for it take it */
#define PATIENCE_MS 3000 /* after which a page is sent without waiting any longer */
#define TIMEOUT_MS 30000

/* It changes with each new release, and with its result. */
static uint64_t digest_state(const struct status *status, const char *app)
{
    uint64_t state = 0;

    for (size_t i = 0; i < status->revision_count; i++) {
        const struct status_revision *revision = &status->revisions[i];

        if (strcmp(revision->app, app) != 0)
            continue;
        state = hash64(revision->good, strlen(revision->good));
        for (size_t k = 0; k < revision->count; k++) {
            const struct status_candidate *candidate = &revision->candidates[k];

            state = hash64_mix(state, hash64(candidate->commit, strlen(candidate->commit)));
            state = hash64_mix(state, hash64(candidate->state, strlen(candidate->state)));
        }
    }
    return state;
}

static int64_t age_ms(const struct app_listing *listing)
{
    return mono_diff(os_clock_now(), listing->time);
}

/* The lists are kept newest first. Without a match, this is the index of the oldest. */
static size_t find_kept(const struct app_lists *lists, const char *app, bool has_output,
                        bool *is_found)
{
    for (size_t i = 0; i < APP_LISTS_KEPT; i++) {
        *is_found = strcmp(lists->kept[i].app, app) == 0 && lists->kept[i].has_output == has_output;
        if (*is_found)
            return i;
    }
    return APP_LISTS_KEPT - 1;
}

/* @problem is NULL after a success. */
static void end_reading(struct app_lists *lists, const char *problem)
{
    struct app_listing *reading = &lists->reading;
    bool is_found;
    size_t replaced = find_kept(lists, reading->app, reading->has_output, &is_found);

    if (problem != NULL)
        json_array_append_new(reading->lines, json_pack("{s:s}", "problem", problem));
    reading->time = os_clock_now();
    json_decref(lists->kept[replaced].lines);
    memmove(&lists->kept[1], &lists->kept[0], replaced * sizeof lists->kept[0]);
    lists->kept[0] = *reading;
    *reading = (struct app_listing){0};
    lists->job = NULL;
}

static void on_line(void *context, const char *line)
{
    struct app_lists *lists = context;

    json_array_append_new(lists->reading.lines, json_loads(line, 0, NULL));
}

static void on_done(void *context, const struct uv_job_result *result)
{
    bool has_succeeded = result->status == 0 && result->signal == 0;

    end_reading(context, has_succeeded ? NULL : "the program that reads it has failed");
}

static void start_reading(struct app_lists *lists, const struct status *status, const char *app,
                          bool has_output)
{
    char socket[PATH_MAX];
    const char *const args[] = {lists->agentctl,
                                "--socket",
                                socket,
                                "-q",
                                "page-work",
                                app,
                                has_output ? "output" : NULL,
                                NULL};
    const struct uv_job_spec spec = {
        .args = args, .timeout_ms = TIMEOUT_MS, .line = on_line, .done = on_done, .context = lists};
    struct err err;

    snprintf(socket, sizeof socket, "%.4000s/agent.sock", lists->self->config->run_dir);
    lists->reading = (struct app_listing){.has_output = has_output,
                                          .state = digest_state(status, app),
                                          .time = os_clock_now(),
                                          .lines = json_array()};
    snprintf(lists->reading.app, sizeof lists->reading.app, "%s", app);
    /* Starting a program from a card that hangs would stop the event loop. */
    if (problem_is_disk_failure(status_disk_problem(status, status->self)))
        end_reading(lists, "the card of this Pi has failed. Open this page on another Pi");
    else if (uv_job_start(lists->self->loop, &spec, &lists->job, &err) != ERR_NONE)
        end_reading(lists, "the program that reads it cannot be started");
}

bool app_lists_refresh(struct app_lists *lists, const struct status *status, const char *app,
                       bool has_output)
{
    bool is_found;
    const struct app_listing *kept = &lists->kept[find_kept(lists, app, has_output, &is_found)];
    /* Whoever has waited takes the result, or a state that keeps changing would hold them. */
    int64_t fresh_ms = kept->state == digest_state(status, app) ? FRESH_MS : PAUSE_MS;

    if ((is_found && age_ms(kept) < fresh_ms) || lists->self->stopping)
        return false;
    if (lists->job != NULL)
        return age_ms(&lists->reading) < PATIENCE_MS;
    if (age_ms(&lists->kept[0]) >= PAUSE_MS)
        start_reading(lists, status, app, has_output);
    return true;
}

const json_t *app_lists_get(const struct app_lists *lists, const char *app, bool has_output)
{
    bool is_found;
    const struct app_listing *kept = &lists->kept[find_kept(lists, app, has_output, &is_found)];

    return is_found && age_ms(kept) < USABLE_MS ? kept->lines : NULL;
}

void app_lists_close(struct app_lists *lists)
{
    uv_job_close(lists->job, SIGKILL);
    json_decref(lists->reading.lines);
    for (size_t i = 0; i < APP_LISTS_KEPT; i++)
        json_decref(lists->kept[i].lines);
    *lists = (struct app_lists){.self = lists->self};
}
