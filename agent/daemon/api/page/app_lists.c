#include "agent/daemon/api/page/app_lists.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/status_disk.h"
#include "agent/sys/os_clock.h"

#define FRESH_MS 15000   /* a reading measures every data folder, so it is not repeated sooner */
#define USABLE_MS 60000  /* older lists are not shown */
#define PAUSE_MS 500     /* after a reading, in which those who have waited for it take it */
#define PATIENCE_MS 3000 /* after which a page is sent without waiting any longer */
#define TIMEOUT_MS 30000
#define NOT_STARTED "the program that reads it cannot be started"
#define OUTPUT_MAX 65536 /* bytes of both lists as JSON */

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

/* Takes @lines over. If they are NULL, the page shows @problem. */
static void end_reading(struct app_lists *lists, json_t *lines, const char *problem)
{
    struct app_listing *reading = &lists->reading;
    bool is_found;
    size_t replaced = find_kept(lists, reading->app, reading->has_output, &is_found);

    reading->lines = lines != NULL ? lines : json_pack("[{s:s}]", "problem", problem);
    reading->time = os_clock_now();
    json_decref(lists->kept[replaced].lines);
    memmove(&lists->kept[1], &lists->kept[0], replaced * sizeof lists->kept[0]);
    lists->kept[0] = *reading;
    *reading = (struct app_listing){0};
}

static void on_ended(void *context, struct agent_job *job)
{
    char *output = agent_job_read(job, AGENT_JOB_OUTPUT, 0, OUTPUT_MAX, NULL);
    bool has_succeeded = job->err.code == ERR_NONE && output != NULL;

    end_reading(context, has_succeeded ? json_loads(output, 0, NULL) : NULL,
                job->exit.status < 0 ? NOT_STARTED : "the program that reads it has failed");
    free(output);
}

static void start_reading(struct app_lists *lists, const struct status *status, const char *app,
                          bool has_output)
{
    struct agent_job_spec spec = {AGENT_JOB_PAGE, "",    NULL,
                                  on_ended,       lists, .timeout_ms = TIMEOUT_MS};

    lists->reading = (struct app_listing){
        .has_output = has_output, .state = digest_state(status, app), .time = os_clock_now()};
    snprintf(lists->reading.app, sizeof lists->reading.app, "%s", app);
    /* Starting a program from a card that hangs would stop the event loop. */
    if (problem_is_disk_failure(status_disk_problem(status, status->self))) {
        end_reading(lists, NULL, "the card of this Pi has failed. Open this page on another Pi");
        return;
    }
    spec.order = json_pack("{s:s, s:b}", "app", app, "output", has_output);
    if (job_table_start(lists->table, &spec, NULL) == NULL)
        end_reading(lists, NULL, NOT_STARTED);
}

bool app_lists_refresh(struct app_lists *lists, const struct status *status, const char *app,
                       bool has_output)
{
    bool is_found;
    const struct app_listing *kept = &lists->kept[find_kept(lists, app, has_output, &is_found)];
    /* Whoever has waited takes the result, or a state that keeps changing would hold them. */
    int64_t fresh_ms = kept->state == digest_state(status, app) ? FRESH_MS : PAUSE_MS;

    if ((is_found && age_ms(kept) < fresh_ms) || lists->table->self->stopping)
        return false;
    if (agent_job_is_running(job_table_next(lists->table, NULL, AGENT_JOB_PAGE, NULL)))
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
    for (size_t i = 0; i < APP_LISTS_KEPT; i++)
        json_decref(lists->kept[i].lines);
    *lists = (struct app_lists){.table = lists->table};
}
