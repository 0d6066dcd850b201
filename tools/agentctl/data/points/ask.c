/* Requests to the agents (proto/wire/points.h), and to the scripts of the servers. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "tools/agentctl/data/db/db.h"
#include "tools/agentctl/data/points/points.h"
#include "tools/agentctl/lib/jobs/call.h"

#define BUSY_MS 30000      /* the wait for another job, such as the point of a push */
#define SILENCE_MS 30000   /* after which the job's node counts as lost */
#define LAST_WORDS_MAX 200 /* bytes */

static int take_answer(const json_t *item, bool is_needed, json_t *answers, struct err *err)
{
    json_t *answer = json_object_get(item, "answer");
    long long code = member_integer(answer, "code");

    if (answer == NULL && is_needed)
        return err_set(err, ERR_UNREACHABLE, "%s: %s", member_string(item, "node"),
                       member_string(item, "problem"));
    if (code > ERR_NONE && json_object_get(answer, "id") == NULL)
        return err_set(err, code < ERR_CODES ? (int)code : ERR_IO, "%s",
                       member_string(answer, "error"));
    json_object_set(answers, member_string(item, "node"), answer);
    return ERR_NONE;
}

int points_ask(const struct context *context, const char *verb, const char *app, json_t *request,
               json_t **answers, struct err *err)
{
    bool names_node = json_object_get(request, "node") != NULL;
    json_t *document = NULL, *by_node = json_object();
    const json_t *items;
    int rc;

    json_object_set_new(request, "verb", json_string(verb));
    json_object_set_new(request, "app", json_string(app));
    rc = client_post(context, "/v1/points", request, &document, err);
    items = json_object_get(document, "items");
    for (size_t i = 0; i < json_array_size(items) && rc == ERR_NONE; i++)
        rc = take_answer(json_array_get(items, i), names_node, by_node, err);
    json_decref(document);
    if (answers != NULL)
        *answers = by_node;
    else
        json_decref(by_node);
    return rc;
}

static bool has_job_elsewhere(const struct context *context, const char *app, const char *own)
{
    json_t *states, *state;
    bool found = false;
    const char *node;
    struct err ignored; /* the start fails likewise */

    (void)points_ask(context, "state", app, json_object(), &states, &ignored);
    json_object_foreach(states, node, state)
    {
        found = found || (strcmp(node, own) != 0 && !member_is(state, "job", ""));
    }
    json_decref(states);
    return found;
}

/* Releases @request, and prints what the job has said since the last answer. */
static int ask_about_job(struct job_call *call, const char *verb, json_t *request, struct err *err)
{
    size_t printed = strlen(member_string(call->state, "output"));
    json_t *answers;
    int rc = points_ask(call->context, verb, *(const char **)call->own, request, &answers, err);

    if (rc == ERR_NONE) {
        const char *output;

        json_decref(call->state);
        call->state = json_incref(json_object_get(answers, member_string(call->order, "node")));
        call->is_done = member_true(call->state, "done");
        output = member_string(call->state, "output");
        if (strlen(output) > printed && !call->context->quiet)
            fputs(output + printed, call->context->json ? stderr : stdout);
        fflush(stdout);
    }
    json_decref(answers);
    return rc;
}

static int submit_job(struct job_call *call, struct err *err)
{
    const char *app = *(const char **)call->own;

    if (!call->is_late && has_job_elsewhere(call->context, app, member_string(call->order, "node")))
        return err_set(err, ERR_BUSY, "another command works on the restore points of %s", app);
    return ask_about_job(call, "start", json_incref(call->order), err);
}

static int read_job(struct job_call *call, struct err *err)
{
    return ask_about_job(call, "progress",
                         json_pack("{s:s, s:s}", "node", member_string(call->order, "node"), "id",
                                   member_string(call->state, "id")),
                         err);
}

int points_run_job(const struct context *context, const char *app, json_t *order, json_t **result,
                   struct err *err)
{
    static const struct job_route route = {submit_job, read_job, NULL,      POINTS_POLL_MS,
                                           ERR_BUSY,   BUSY_MS,  SILENCE_MS};
    struct job_call call = {context, &route, order, .own = &app};
    int rc = order != NULL ? job_call_run(&call, err)
                           : err_set(err, ERR_USAGE, "the arguments must be UTF-8");
    long long code = member_integer(call.state, "code");

    if (rc != ERR_NONE && call.is_accepted)
        err_wrap(err,
                 "the result is unknown. %s finishes or undoes the work by itself, and it is safe "
                 "to run this again. The cause",
                 member_string(order, "node"));
    else if (rc == ERR_NONE && code != ERR_NONE)
        rc = err_set(err, code > 0 && code < ERR_CODES ? (int)code : ERR_IO, "%s",
                     member_string(call.state, "error"));
    *result = rc == ERR_NONE ? json_incref(json_object_get(call.state, "result")) : NULL;
    json_decref(call.state);
    json_decref(order);
    return rc;
}

/* The last whole lines of @fd that fit, as one line. */
static const char *read_last_words(int fd, char text[LAST_WORDS_MAX + 1])
{
    off_t size = lseek(fd, 0, SEEK_END), from = size > LAST_WORDS_MAX ? size - LAST_WORDS_MAX : 0;
    ssize_t len = pread(fd, text, LAST_WORDS_MAX, from);
    const char *first_end;

    while (len > 0 && (text[len - 1] == '\n' || text[len - 1] == '.'))
        len--;
    text[len > 0 ? len : 0] = '\0';
    first_end = strchr(text, '\n');
    for (char *at = text; (at = strchr(at, '\n')) != NULL;)
        *at = ' ';
    return from > 0 && first_end != NULL ? first_end + 1 : text;
}

int points_run_script(const struct context *context, const struct part *part,
                      const struct db_script *script, int *status, struct err *err)
{
    int messages = memfd_create("messages", MFD_CLOEXEC), rc;
    struct db_script quiet = *script;
    char text[LAST_WORDS_MAX + 1];

    *status = -1;
    if (messages < 0)
        return err_errno(err, ERR_IO, errno, "make a file in memory");
    quiet.errors = &messages;
    quiet.output = script->output >= 0 ? script->output : messages;
    rc = db_try_script(context, &part->link, &quiet, status, err);
    if (rc == ERR_NONE && *status != 0)
        rc = err_set(err, ERR_IO, "%s: %s", part->link.server, read_last_words(messages, text));
    close(messages);
    return rc;
}
