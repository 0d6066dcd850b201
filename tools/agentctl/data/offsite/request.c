#include "tools/agentctl/data/offsite/request.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "proto/base/encoding.h"
#include "proto/base/id.h"
#include "tools/agentctl/data/job_order.h"
#include "tools/agentctl/data/offsite/sheet.h"
#include "tools/agentctl/lib/jobs/call.h"
#include "tools/agentctl/lib/wait.h"
#include "tools/agentctl/login/os_login.h"
#include "tools/agentctl/repository/branch/branch.h"
#include "tools/agentctl/repository/files/secret_file.h"

#define POLL_MS 200
#define INPUT_HINT_MS 1000 /* without input, after which the command says what it waits for */
#define PART_MAX 8192      /* more than the agent sends at once */

/* Returns the number of bytes that the Base64 @text has. @to may be NULL. */
static size_t print_part(const char *text, FILE *to)
{
    char bytes[PART_MAX];
    size_t size = 0;

    if (base64_decode(BASE64_STANDARD, text, strlen(text), bytes, sizeof bytes, &size) &&
        to != NULL) {
        (void)fwrite(bytes, 1, size, to);
        (void)fflush(to);
    }
    return size;
}

struct run { /* this client's job, or the one that it waits for */
    char id[NODE_ID_TEXT];
    size_t output_at, messages_at;
};

/* Of another client's job, only the messages are shown: its output may be a recovery sheet. */
static int read_run(struct job_call *call, struct err *err)
{
    struct run *run = call->own;
    struct offsite_progress progress;
    size_t before;

    do {
        char path[128];

        before = run->output_at + run->messages_at;
        snprintf(path, sizeof path, "/v1/offsite/requests?id=%s&output=%zu&messages=%zu", run->id,
                 run->output_at, run->messages_at);
        if (job_call_ask(call, "GET", path, NULL, err) != ERR_NONE)
            return err->code;
        progress = offsite_decode_progress(call->state);
        run->messages_at += print_part(progress.messages, stderr);
        run->output_at += print_part(progress.output, call->is_accepted ? stdout : NULL);
    } while (run->output_at + run->messages_at > before);
    call->is_done = !progress.is_running;
    return ERR_NONE;
}

static int submit_run(struct job_call *call, struct err *err)
{
    struct run *run = call->own;

    if (call->asked == 0 || call->is_done) {
        if (job_call_ask(call, "POST", "/v1/offsite/requests", call->order, err) != ERR_NONE)
            return err->code;
        *run = (struct run){0};
        snprintf(run->id, sizeof run->id, "%s", offsite_decode_progress(call->state).id);
        if (offsite_decode_progress(call->state).is_accepted)
            return ERR_NONE;
        fputs("An earlier off-site command is running, and this one waits for it:\n", stderr);
    }
    if (read_run(call, err) != ERR_NONE)
        return err->code;
    return err_set(err, ERR_BUSY, "the time is up, and the Pi goes on");
}

/* Takes @request over. */
static int submit(const struct context *context, json_t *request)
{
    static const struct job_route route = {submit_run, read_run, NULL, POLL_MS,
                                           .busy_code = ERR_BUSY};
    const struct context patient = branch_extend_timeout(context);
    struct run run = {0};
    struct job_call call = {&patient, &route, request, .own = &run};
    struct err err;
    int rc, status;

    if (context->timeout_given)
        call.end = wait_deadline(context->timeout_s * 1000LL);
    json_object_set_new(request, "quiet", json_boolean(context->quiet));
    json_object_set_new(request, "form", json_integer(context->form));
    rc = job_call_run(&call, &err);
    status = offsite_decode_progress(call.state).status;
    json_decref(call.state);
    json_decref(request);
    if (rc != ERR_NONE && call.is_accepted)
        return fail_with(ERR_TIMEOUT, "the result is not known (%s). To see it, run this again",
                         err.text);
    if (rc == ERR_BUSY)
        return fail_with(ERR_TIMEOUT, "%s", err.text);
    return rc == ERR_NONE ? status : fail(&err);
}

/* Without a terminal, ssh gives no sign that a command waits for input. */
static int read_sheet(const char *what, json_t *request, struct err *err)
{
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    const char *oddity = NULL;
    char *text = NULL;
    size_t len = 0;
    int rc;

    if (poll(&input, 1, INPUT_HINT_MS) == 0)
        fprintf(stderr, "Paste %s, then press Enter and Ctrl-D (Windows: Ctrl-Z and Enter).\n",
                what);
    rc = secret_file_read_text("-", SHEET_MAX, &text, &len, &oddity, err);
    if (rc != ERR_NONE)
        return rc;
    secret_warn_of_lost_letters(text, oddity);
    rc = sheet_parse(text, request, err);
    secret_free(text, len);
    return rc;
}

/* @input says what standard input has; NULL: it is not read. */
static int submit_sheet(const struct context *context, const char *verb, const char *destination,
                        const char *input)
{
    json_t *request = json_pack("{s:s, s:{}, s:s*, s:b}", "verb", verb, "secret", "snapshot",
                                option_value(context, "--snapshot"), "dryRun",
                                option_given(context, "--dry-run"));
    struct err err;
    int rc = input != NULL ? read_sheet(input, request, &err) : ERR_NONE;

    if (rc == ERR_NONE && destination != NULL)
        rc = sheet_set_destination(request, destination, &err);
    if (rc == ERR_NONE)
        return submit(context, request);
    json_decref(request);
    return fail_with(rc, "nothing was changed: %s", err.text);
}

/* The first option of the command itself that is not @allowed, or NULL. */
static const char *find_other_option(const struct context *context, const char *const *allowed)
{
    for (size_t i = 0; i < context->line->option_count; i++) {
        const struct parsed_option *parsed = &context->line->options[i];

        if (!parsed->global && !text_list_has(allowed, parsed->option->name))
            return parsed->option->name;
    }
    return NULL;
}

int offsite_request_add(const struct context *context, int argc, char **argv)
{
    const char *other = find_other_option(context, (const char *const[]){"--stdin", NULL});
    const char *destination = argc > 0 ? argv[0] : NULL;
    const char *input = option_given(context, "--stdin") ? "the line PASSWORD=..." : NULL;

    if (other != NULL)
        return usage("add", "takes no %s for offsite", other);
    if (argc > 1)
        return usage("add", "takes one destination after offsite, and reads its key from standard "
                            "input. Over ssh, quote a label with spaces twice: \"'usb:My Disk'\"");
    if (destination != NULL && text_starts_with(destination, "sftp:"))
        input = "the private SSH key";
    if (destination != NULL && text_starts_with(destination, "s3:"))
        input = "the lines AWS_ACCESS_KEY_ID=... and AWS_SECRET_ACCESS_KEY=...";
    return submit_sheet(context, "add", destination, input);
}

int offsite_request_recover(const struct context *context, const char *destination)
{
    return submit_sheet(context, "recover", destination, "the recovery sheet");
}

int offsite_restore_data(const struct context *context, const struct snapshot_order *order)
{
    static const char *const of_root[] = {"--from", "--password-file", "--ssh-key"};
    json_t *request;

    if (getenv(LOGIN_VARIABLE) == NULL && geteuid() == 0)
        return offsite_restore(context, order);
    for (size_t i = 0; i < sizeof of_root / sizeof of_root[0]; i++)
        if (option_given(context, of_root[i]))
            return fail_with(ERR_DENIED, "only root may use %s for a snapshot: use sudo",
                             of_root[i]);
    request = json_pack("{s:s, s:b, s:b}", "verb", OFFSITE_RESTORE_DATA, "dryRun", order->is_dry,
                        "force", order->is_forced);
    if (job_order_add_text(request, "name", order->name) &&
        job_order_add_text(request, "snapshot", order->snapshot) &&
        job_order_add_text(request, "node", order->node))
        return submit(context, request);
    json_decref(request);
    return usage("restore", "takes only arguments in UTF-8");
}

int offsite_serve_restore(const struct context *context, json_t *request)
{
    struct snapshot_order order = {0};
    int is_dry, is_forced;

    if (json_unpack(request, "{s?s, s?s, s?s, s:b, s:b}", "name", &order.name, "snapshot",
                    &order.snapshot, "node", &order.node, "dryRun", &is_dry, "force",
                    &is_forced) != 0)
        return fail_with(ERR_INVALID, "the order of the restore is not valid");
    order.is_dry = is_dry;
    order.is_forced = is_forced;
    return offsite_restore(context, &order);
}

/* The global options are this process's own. */
int offsite_request_command(const struct context *context)
{
    const struct command_line *line = context->line;
    json_t *words = json_pack("[s]", line->name);
    bool is_whole = true;

    for (int i = 0; i < line->argc; i++)
        is_whole = is_whole && json_array_append_new(words, json_string(line->argv[i])) == 0;
    for (size_t i = 0; i < line->option_count && is_whole; i++) {
        const struct parsed_option *parsed = &line->options[i];
        const char *name = parsed->option->name, *sign = parsed->option->value != NULL ? "=" : "";

        if (!parsed->global)
            is_whole =
                !json_array_append_new(words, json_sprintf("%s%s%s", name, sign, parsed->value));
    }
    if (is_whole)
        return submit(context, json_pack("{s:s, s:o}", "verb", "command", "words", words));
    json_decref(words);
    return usage("offsite", "takes only arguments in UTF-8");
}
