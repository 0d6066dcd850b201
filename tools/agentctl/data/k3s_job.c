/* Has a node run a job for k3s' datastore or a volume, and shows its progress. */
#include <stdio.h>
#include <string.h>

#include "agent/sys/os_clock.h"
#include "tools/agentctl/data/data.h"

#define POLL_MS 250
#define QUIET_POLLS 8 /* before the user is told that another job is running */

static int poll_job(const struct context *context, const json_t *body, json_t **job,
                    struct err *err)
{
    if (*job != NULL)
        os_clock_sleep(POLL_MS);
    json_decref(*job);
    *job = NULL;
    return client_request(context, "POST", "/v1/k3s/job", body, job, NULL, err);
}

static void show_progress(const struct context *context, const char *text, char shown[ERR_TEXT_MAX])
{
    if (context->quiet || text[0] == '\0' || strncmp(text, shown, ERR_TEXT_MAX - 1) == 0)
        return;
    snprintf(shown, ERR_TEXT_MAX, "%s", text);
    fprintf(stderr, "%s\n", harmless(shown));
}

int data_await_k3s_job(const struct context *context, const char *node, const char *verb,
                       const char *name, const struct listing_entry *entry, char done[ERR_TEXT_MAX],
                       struct err *err)
{
    json_t *body = json_pack("{s:s, s:s, s:s}", "node", node, "verb", verb, "name", name);
    char shown[ERR_TEXT_MAX] = "";
    json_t *job = NULL;
    json_int_t number;
    int rc;

    if (entry != NULL)
        json_object_set_new(body, "copy", json_sprintf("%s@%s", entry->id, entry->node));
    rc = poll_job(context, body, &job, err);
    for (int polls = 0; rc == ERR_NONE && member_is(job, "state", "busy"); polls++) {
        if (polls == QUIET_POLLS)
            show_progress(context, "Waiting for another copy or restore on that Pi", shown);
        rc = poll_job(context, body, &job, err);
    }
    number = json_integer_value(json_object_get(job, "number"));
    json_object_del(body, "verb");
    while (rc == ERR_NONE && member_is(job, "state", "running")) {
        show_progress(context, member_string(job, "message"), shown);
        rc = poll_job(context, body, &job, err);
        if (rc == ERR_NONE && json_integer_value(json_object_get(job, "number")) != number)
            rc = err_set(err, ERR_UNREACHABLE,
                         "%s no longer has the result of the job: see agentctl events", node);
    }
    if (rc == ERR_NONE && !member_is(job, "state", "done"))
        rc = err_set(err, ERR_IO, "%s: %s", name, member_string(job, "message"));
    snprintf(done, ERR_TEXT_MAX, "%s", member_string(job, "message"));
    json_decref(job);
    json_decref(body);
    return rc;
}
