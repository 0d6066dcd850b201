#include "tools/agentctl/status/doctor/trials.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "proto/base/unicode.h"
#include "proto/wire/jobs.h"
#include "tools/agentctl/status/doctor/anonymize.h"
#include "tools/agentctl/status/doctor/os_doctor_inside.h"
#include "tools/agentctl/status/doctor/redact.h"

#define POLL_MS 50
#define COMMAND_MS 120000
#define COMMAND_WORDS_MAX 24
#define COMMAND_OUTPUT_MAX ((size_t)1 << 20)

static _Atomic bool is_interrupted; /* a signal handler can reach nothing else */

static void note_interruption(int number)
{
    (void)number;
    is_interrupted = true;
}

/* SIGPIPE tells of a lost ssh connection that has no terminal. */
static void catch_interruptions(void)
{
    static const int signals[] = {SIGINT, SIGTERM, SIGHUP, SIGPIPE};
    const struct sigaction action = {.sa_handler = note_interruption, .sa_flags = SA_RESTART};

    for (size_t i = 0; i < sizeof signals / sizeof signals[0]; i++)
        (void)sigaction(signals[i], &action, NULL);
}

bool trial_is_interrupted(void)
{
    return is_interrupted;
}

/* ---- results ---- */

void trial_say(const struct trials *t, const char *format, ...)
{
    va_list args;

    if (t->context->quiet)
        return;
    va_start(args, format);
    vfprintf(stderr, format, args);
    va_end(args);
    fputc('\n', stderr);
}

static void add_item(const struct trials *t, json_t *item, const char *node)
{
    if (node != NULL)
        json_object_set_new(item, "node", json_string(node));
    json_array_append_new(t->items, item);
}

void trial_add(const struct trials *t, const char *name, const char *node,
               const struct doctor_finding *finding)
{
    add_item(t, doctor_item(name, finding), node);
}

void trial_skip(const struct trials *t, const char *name, const char *node, const char *why,
                const char *fix)
{
    struct doctor_finding f = {0};

    doctor_wrong(&f, DOCTOR_SKIPPED, "This was not tried");
    doctor_seen(&f, "%s", is_interrupted ? "doctor was interrupted" : why);
    doctor_fix(&f, "%s", is_interrupted ? TRIAL_AGAIN : fix);
    trial_add(t, name, node, &f);
}

static json_t *clean_text(struct redactor *redactor, const char *text)
{
    struct text anonymous = {0};
    json_t *cleaned = NULL;
    char *redacted = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&redacted, &size);

    if (out == NULL)
        return NULL;
    anonymize(text, &anonymous);
    if (!anonymous.failed)
        redact(redactor, anonymous.data, out);
    if (fclose(out) == 0 && !anonymous.failed)
        cleaned = json_string(utf8_repair(redacted));
    free(redacted);
    text_free(&anonymous);
    return cleaned;
}

bool trials_clean(json_t *items)
{
    static const char *const texts[] = {"cause", "evidence", "fix", NULL};
    struct redactor *redactor = redactor_new();
    bool is_clean = redactor != NULL;
    json_t *item;
    size_t i;

    json_array_foreach(items, i, item)
    {
        for (const char *const *name = texts; is_clean && *name != NULL; name++)
            is_clean = json_object_set_new(item, *name,
                                           clean_text(redactor, member_string(item, *name))) == 0;
    }
    redactor_free(redactor);
    return is_clean;
}

/* ---- jobs and commands ---- */

struct trial_job {
    json_t *order; /* with "id" once it has started */
    json_t *result;
};

static enum wait_state check_job(struct wait *wait, struct err *err)
{
    struct trial_job *job = wait->subject;
    json_t *answer = NULL;
    bool has_ended;

    if (is_interrupted) { /* the job ends by itself, and leaves nothing */
        err_set(err, ERR_TIMEOUT, "doctor was interrupted");
        return WAIT_FAILED;
    }
    if (client_post(wait->context, "/v1/doctor", json_incref(job->order), &answer, err) != ERR_NONE)
        return WAIT_FAILED;
    if (json_object_get(answer, "id") != NULL)
        json_object_set(job->order, "id", json_object_get(answer, "id"));
    job->result = json_incref(json_object_get(answer, "result"));
    has_ended = job->result != NULL;
    json_decref(answer);
    return has_ended ? WAIT_DONE : wait_pending(err, "its trial has not ended in time");
}

json_t *trial_run_job(const struct trials *t, const char *node, const char *trial,
                      const char *address, struct err *err)
{
    struct trial_job job = {
        .order = json_pack("{s:s, s:s, s:s*}", "node", node, "trial", trial, "address", address)};
    /* It may have to wait for the job of another doctor. */
    struct wait wait = {t->context, &job, wait_deadline(2 * JOBS_DOCTOR_MS),
                        .interval_ms = POLL_MS};

    (void)wait_until(&wait, check_job, err);
    json_decref(job.order);
    return job.result;
}

int trial_run_command(const struct trials *t, const char *const *words, bool is_read_only,
                      char **output, struct err *err)
{
    const char *argv[COMMAND_WORDS_MAX] = {"/proc/self/exe", "--socket", t->context->socket};
    const struct child_spec spec = {.argv = argv,
                                    .env = (const char *const *)environ,
                                    .output_max = COMMAND_OUTPUT_MAX,
                                    .timeout_ms = COMMAND_MS,
                                    .cancel = is_read_only ? &is_interrupted : NULL};
    size_t own = text_list_count(argv), count = text_list_count(words);
    struct child_result result;
    int rc;

    assert(own + count < COMMAND_WORDS_MAX);
    memcpy(argv + own, words, count * sizeof *words);
    rc = child_run(&spec, &result, err);
    if (rc != ERR_NONE)
        return rc;
    if (result.status != 0)
        rc = child_failed(&result, ERR_IO, err, words[0]);
    if (output != NULL) {
        *output = result.output;
        result.output = NULL;
    }
    child_result_free(&result);
    return rc;
}

/* ---- the machines ---- */

bool trial_can_use(const json_t *node)
{
    return member_is(node, "state", "alive") && member_is(node, "role", "agent") &&
           !member_true(node, "draining");
}

static void try_machine(const struct trials *t, const char *node)
{
    json_t *result, *item;
    const char *name;
    struct err err;

    trial_say(t, "Trying the kernel and the card of %s", node);
    result = trial_run_job(t, node, DOCTOR_TRIAL_MACHINE, NULL, &err);
    if (result == NULL) {
        const char *fix = "switch that Pi on, or upgrade its Covey. Then " TRIAL_AGAIN;

        trial_skip(t, "kernel", node, err.text, fix);
        trial_skip(t, "card-speed", node, err.text, fix);
    }
    json_object_foreach(result, name, item)
    {
        add_item(t, json_incref(item), node);
    }
    json_decref(result);
}

void trials_run(const struct context *context, const json_t *status, json_t *items)
{
    static const char *const names[] = {"kernel", "card-speed", "address-move", "image", NULL};
    struct trials t = {context, status, items, option_given(context, "--yes")};
    const json_t *nodes = json_object_get(status, "nodes"), *node;
    size_t i;

    if (json_array_size(nodes) == 0) {
        for (const char *const *name = names; *name != NULL; name++)
            trial_skip(&t, *name, NULL, "the trials need an agent that is in a cluster",
                       "see agentctl status. Then " TRIAL_AGAIN);
        doctor_look_at_machine(items, status, false);
        return;
    }
    if (!t.may_interrupt && trial_address_interrupts(&t))
        t.may_interrupt = confirm("Move the virtual IP to another Pi and back? That ends the "
                                  "open connections to your apps.");
    catch_interruptions();
    json_array_foreach(nodes, i, node)
    {
        if (member_is(node, "role", "agent"))
            try_machine(&t, member_string(node, "name"));
    }
    trial_address(&t);
    trial_image(&t);
}
