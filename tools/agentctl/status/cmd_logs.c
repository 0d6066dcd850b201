/* agentctl logs: lines of a workload or an app from all nodes, in the order of time. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "agent/supervisor/logs/line_json.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_terminal.h"
#include "proto/base/calendar.h"
#include "proto/base/text.h"
#include "tools/agentctl/lib/agentctl.h"
#include "tools/agentctl/lib/app_workloads.h"
#include "tools/agentctl/lib/limited_key.h"
#include "tools/agentctl/lib/suggest.h"
#include "tools/agentctl/lib/wait.h"

#define LINES_DEFAULT 100
#define LINES_MAX 10000
#define FOLLOW_MS 200
#define RETRY_MS 1000

struct logs {
    const struct context *context;
    const char *app;
    const char *node;
    const char *level;
    long lines; /* −1: not said; 0: all */
    long long since_ms;
    bool follow;
    bool previous;
    bool raw;
    bool hides_probes;
    bool any;        /* line was printed */
    bool incomplete; /* a living node did not answer */
    bool is_away;    /* the agent did not answer the last request */
    char **last;     /* while the whole log is searched: a ring of the last .lines lines */
    size_t found;    /* lines that were put into it */
    char *cursor;
    json_t *problems; /* that were told last */
};

/* ---- how a line looks ---- */

/* A field's line break must not look like the start of another log line. */
static void put_text(const char *text, size_t len)
{
    for (const char *end; len > 0 && (end = memchr(text, '\n', len)) != NULL; text = end + 1) {
        fwrite(text, 1, (size_t)(end - text), stdout);
        putchar('?');
        len -= (size_t)(end + 1 - text);
    }
    if (len > 0)
        fwrite(text, 1, len, stdout);
}

static void put_fields(const char *level, const json_t *fields)
{
    struct text text = {0};

    log_json_describe(&text, fields);
    printf("%-7s ", level);
    put_text(text.data, text.size);
    text_free(&text);
}

static const char *color_of(const char *level, const char *stream)
{
    if (strcmp(level, "error") == 0 || strcmp(level, "fatal") == 0)
        return TERMINAL_RED;
    if (strcmp(level, "warning") == 0 || strcmp(stream, "shim") == 0)
        return TERMINAL_YELLOW;
    return strcmp(level, "debug") == 0 || strcmp(level, "trace") == 0 ? TERMINAL_DIM : NULL;
}

/* @fields may be NULL. */
static void print_text(const struct logs *logs, const struct log_json_line *line,
                       const json_t *fields)
{
    const char *color = logs->context->color ? color_of(line->level, line->stream) : NULL;

    if (!logs->raw)
        printf("%s %s@%s ", line->time, line->instance, line->node);
    if (color != NULL)
        fputs(color, stdout);
    if (!logs->raw && strcmp(line->stream, "shim") == 0)
        fputs("agent-shim: ", stdout);
    if (json_is_object(fields) && !logs->raw)
        put_fields(line->level, fields);
    else
        put_text(line->text, line->len);
    puts(color != NULL ? TERMINAL_RESET : "");
}

static int print_line(struct logs *logs, char *json, struct err *err)
{
    struct log_json_line line;
    json_t *object;

    logs->any = true;
    if (logs->context->json && logs->context->form != FORM_YAML) {
        puts(json);
        return ERR_NONE;
    }
    if (!logs->context->json && log_json_split(json, &line)) {
        print_text(logs, &line, NULL);
        return ERR_NONE;
    }
    object = json_loads(json, JSON_ALLOW_NUL, NULL);
    if (object == NULL)
        return err_set(err, ERR_IO, "the agent's answer is not valid JSON");
    line = (struct log_json_line){.time = member_string(object, "time"),
                                  .node = member_string(object, "node"),
                                  .instance = member_string(object, "instance"),
                                  .stream = member_string(object, "stream"),
                                  .level = member_string(object, "level"),
                                  .text = json_string_value(json_object_get(object, "text")),
                                  .len = json_string_length(json_object_get(object, "text"))};
    if (logs->context->form == FORM_YAML)
        print_next(logs->context, object);
    else
        print_text(logs, &line, json_object_get(object, "fields"));
    json_decref(object);
    return ERR_NONE;
}

/* ---- searching the whole log for its last lines ---- */

/* An agent searches only the newest part of a log for the last lines, so that it answers in time.
 * If that has too few, agentctl reads all matching lines page by page and keeps the last ones. */
static int begin_search(struct logs *logs, struct err *err)
{
    logs->last = (char **)calloc((size_t)logs->lines, sizeof *logs->last);
    return logs->last != NULL ? ERR_NONE : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
}

static int keep_line(struct logs *logs, const char *json, struct err *err)
{
    char **slot = &logs->last[logs->found++ % (size_t)logs->lines];

    free(*slot);
    *slot = strdup(json);
    return *slot != NULL ? ERR_NONE : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
}

/* Prints the lines that were kept, unless @rc is an error. */
static int end_search(struct logs *logs, int rc, struct err *err)
{
    for (size_t i = 0; logs->last != NULL && i < (size_t)logs->lines; i++) {
        char *json = logs->last[(logs->found + i) % (size_t)logs->lines];
        if (json != NULL && rc == ERR_NONE)
            rc = print_line(logs, json, err);
        free(json);
    }
    free((void *)logs->last);
    logs->last = NULL;
    return rc;
}

/* ---- asking ---- */

/* To standard error, once until it changes. */
static void tell_problems(struct logs *logs, const json_t *page)
{
    json_t *problems = json_object_get(page, "problems");
    const json_t *problem;
    size_t i;

    if (json_equal(problems, logs->problems))
        return;
    fflush(stdout);
    json_array_foreach(problems, i, problem)
    {
        fprintf(stderr, "agentctl: %s\n", json_string_value(problem));
    }
    json_decref(logs->problems);
    logs->problems = json_incref(problems);
}

/* Takes the last line, the LogPage, off @text. NULL: there is none. */
static json_t *take_summary(char *text)
{
    size_t len = strlen(text);
    char *last = len > 0 ? memrchr(text, '\n', len - 1) : NULL;
    json_t *summary;

    last = last != NULL ? last + 1 : text;
    summary = json_loads(last, 0, NULL);
    *last = '\0';
    return summary;
}

static int print_lines(struct logs *logs, char *text, struct err *err)
{
    int rc = ERR_NONE;

    for (char *end; rc == ERR_NONE && (end = strchr(text, '\n')) != NULL; text = end + 1) {
        *end = '\0';
        rc = logs->last != NULL ? keep_line(logs, text, err) : print_line(logs, text, err);
    }
    return rc;
}

/* Prints a page; *more: there is more already. */
static int print_page(struct logs *logs, char *text, bool *more, struct err *err)
{
    json_t *summary = take_summary(text);
    int rc;

    if (summary == NULL)
        return err_set(err, ERR_IO, "the agent's answer is not valid JSON");
    *more = member_true(summary, "more");
    if (member_true(summary, "partial") && logs->lines > 0 && logs->last == NULL) {
        *more = true;
        json_decref(summary);
        return begin_search(logs, err);
    }
    rc = print_lines(logs, text, err);
    if (!*more)
        rc = end_search(logs, rc, err);
    free(logs->cursor);
    logs->cursor = strdup(member_string(summary, "cursor"));
    logs->incomplete |= json_array_size(json_object_get(summary, "missing")) > 0;
    tell_problems(logs, summary);
    if (rc == ERR_NONE && (*more || logs->follow) &&
        json_is_false(json_object_get(summary, "resumable")))
        rc = err_set(err, ERR_LIMIT, "too many instances: name one of them, or a node");
    json_decref(summary);
    fflush(stdout);
    return rc;
}

static int ask(struct logs *logs, bool *more, struct err *err)
{
    struct text path = {0};
    char *text = NULL;
    int rc;

    text_put(&path, "/v1/logs?name=%s&lines=%ld&since=%lld&follow=%d%s", logs->app,
             logs->last != NULL ? 0 : logs->lines, logs->since_ms, logs->follow,
             logs->previous ? "&previous=1" : "");
    /* A limited key can give a workload that does not run yet the name of another app. */
    if (getenv(LIMITED_KEY_VARIABLE) == NULL)
        text_put(&path, "&apps=1");
    if (logs->hides_probes)
        text_put(&path, "&probes=0");
    if (logs->node != NULL)
        text_put(&path, "&node=%s", logs->node);
    if (logs->level != NULL)
        text_put(&path, "&level=%s", logs->level);
    if (logs->cursor != NULL)
        text_put(&path, "&after=%s", logs->cursor);
    if (path.failed) {
        text_free(&path);
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    }
    rc = client_request(logs->context, "GET", path.data, NULL, NULL, &text, err);
    text_free(&path);
    if (rc == ERR_NONE)
        rc = print_page(logs, text, more, err);
    free(text);
    return rc;
}

/* An agent that restarts is waited for by whoever follows: the cursor is good for the next one. */
static enum wait_state show_more(struct wait *wait, struct err *err)
{
    struct logs *logs = wait->subject;
    bool more = true;
    int rc = ask(logs, &more, err);
    bool may_return = rc == ERR_UNREACHABLE || rc == ERR_TIMEOUT;

    if (rc != ERR_NONE && !(logs->follow && logs->cursor != NULL && may_return))
        return WAIT_FAILED;
    if (rc != ERR_NONE && !logs->is_away)
        fprintf(stderr, "agentctl: %s; waiting for it\n", err->text);
    logs->is_away = rc != ERR_NONE;
    if (logs->is_away)
        wait->interval_ms = RETRY_MS;
    else
        wait->interval_ms = more ? 0 : FOLLOW_MS;
    return more || logs->follow ? WAIT_PENDING : WAIT_DONE;
}

static int run(struct logs *logs)
{
    struct wait wait = {logs->context, logs, .end = MONO_NEVER};
    struct err err;

    if (wait_until(&wait, show_more, &err) != ERR_NONE)
        return fail(&err);
    if (logs->previous && !logs->any)
        fprintf(stderr, "agentctl: %s: no previous run has written a log line\n", logs->app);
    return logs->incomplete ? err_exit_status(ERR_DEGRADED) : 0;
}

/* ---- arguments ---- */

/* "90s", "10m", "1h30m", "2d": seconds, or −1. */
static long long read_duration(const char *text)
{
    long long total = 0;

    while (*text != '\0') {
        char *end;
        long long n = *text >= '0' && *text <= '9' ? strtoll(text, &end, 10) : -1;
        int unit = n < 0         ? 0
                   : *end == 's' ? 1
                   : *end == 'm' ? 60
                   : *end == 'h' ? 3600
                   : *end == 'd' ? 86400
                                 : 0;
        if (unit == 0 || n > 100000000)
            return -1;
        total += n * unit;
        text = end + 1;
    }
    return total;
}

/* RFC 3339 ("2026-01-31T13:37:00Z", "…+01:00"), or the same without zone, seconds or time of day as
 * the local clock reads: milliseconds, or −1. */
static long long read_moment(const char *text)
{
    static const char *const forms[] = {"%Y-%m-%dT%H:%M:%S", "%Y-%m-%d %H:%M:%S", "%Y-%m-%dT%H:%M",
                                        "%Y-%m-%d %H:%M", "%Y-%m-%d"};

    for (size_t i = 0; i < sizeof forms / sizeof forms[0]; i++) {
        struct tm tm = {.tm_isdst = -1};
        const char *end = strptime(text, forms[i], &tm);
        struct tm zone = {0};
        int64_t utc, seconds;
        long long ms = 0;
        if (end == NULL)
            continue;
        if (*end == '.') {
            size_t digits = strspn(++end, "0123456789");
            for (size_t d = 0; d < 3; d++)
                ms = ms * 10 + (d < digits ? end[d] - '0' : 0);
            end += digits;
        }
        utc = calendar_seconds((struct calendar_time){
            {tm.tm_year + 1900, (unsigned)tm.tm_mon + 1, (unsigned)tm.tm_mday},
            (unsigned)tm.tm_hour,
            (unsigned)tm.tm_min,
            (unsigned)tm.tm_sec});
        if (*end == '\0') /* the zone of a time that time_t cannot hold is unknown */
            seconds = utc > INT32_MAX - CALENDAR_DAY_S && sizeof(time_t) == 4 ? utc : mktime(&tm);
        else if (strcmp(end, "Z") == 0)
            seconds = utc;
        else if ((end = strptime(end, "%z", &zone)) != NULL && *end == '\0')
            seconds = utc - zone.tm_gmtoff;
        else
            continue;
        return seconds < 0 ? -1 : (long long)seconds * 1000 + ms;
    }
    return -1;
}

static bool read_since(const char *text, long long *ms)
{
    long long ago = read_duration(text);

    *ms = ago >= 0 && *text != '\0' ? os_clock_wall_ms() - ago * 1000 : read_moment(text);
    return *ms > 0;
}

static bool read_lines(const char *text, long *lines)
{
    char *end;

    if (strcmp(text, "all") == 0 || strcmp(text, "-1") == 0) {
        *lines = 0;
        return true;
    }
    *lines = strtol(text, &end, 10);
    return end != text && *end == '\0' && *lines > 0 && *lines <= LINES_MAX;
}

static bool is_name(const char *text)
{
    return text[0] != '\0' && strlen(text) < 128 && strcspn(text, " ?#%&+,:~@") == strlen(text);
}

static int read_arguments(struct logs *logs, int argc, char **argv)
{
    const struct context *context = logs->context;
    const char *tail = option_value(context, "--tail");
    const char *since = option_value(context, "--since");

    logs->app = argv[0];
    logs->follow = context->watch || option_given(context, "--follow");
    logs->previous = option_given(context, "--previous");
    logs->raw = option_given(context, "--raw");
    logs->hides_probes = !logs->raw && !context->json && !option_given(context, "--probes");
    logs->node = option_value(context, "--node");
    logs->level = option_value(context, "--level");
    if (argc > 1)
        return usage("logs", "does not understand \"%s\"", argv[1]);
    if (tail != NULL && !read_lines(tail, &logs->lines))
        return usage(
            "logs",
            "-n and --tail expect a number up to %d, or all. To follow the lines: logs NAME -f",
            LINES_MAX);
    if (since != NULL && !read_since(since, &logs->since_ms))
        return usage("logs", "--since expects a time such as 10m, 1h30m, 2d, 2026-01-31T13:37:00Z "
                             "or \"2026-01-31 13:37\"");
    if (logs->node != NULL && !is_name(logs->node))
        return usage("logs", "\"%s\" is not a valid node name", logs->node);
    if (logs->level != NULL && !is_name(logs->level))
        return usage("logs", "\"%s\" is not a valid log level", logs->level);
    if (logs->previous && logs->follow)
        return usage("logs",
                     "-p cannot be combined with -f: a run that has ended cannot be followed");
    if (logs->app == NULL)
        return usage("logs", "needs the name of an app, a workload or an instance");
    if (!is_name(logs->app))
        return usage("logs", "\"%s\" is not a valid workload name", logs->app);
    if (logs->lines < 0) /* as journalctl: who says since when wants all of it */
        logs->lines = logs->since_ms > 0 ? 0 : LINES_DEFAULT;
    return 0;
}

static int cmd_logs(const struct context *context, int argc, char **argv)
{
    struct logs logs = {.context = context, .lines = -1};
    int status = read_arguments(&logs, argc, argv);

    if (status == 0)
        status = run(&logs);
    /* Who has pushed an app has not chosen the names of its workloads. */
    if (status == 0 && getenv(LOGIN_VARIABLE) != NULL && !context->json && !logs.raw)
        app_workloads_name_other_logs(context, logs.app);
    (void)end_search(&logs, ERR_IO, NULL);
    free(logs.cursor);
    json_decref(logs.problems);
    return status;
}

static const struct command_option logs_options[] = {
    {"--follow", .alias = "-f", .help = "follow new lines, across restarts and moves"},
    {"--previous", .alias = "-p",
     .help = "the last finished run of each instance, to see why it restarted"},
    {"--tail", .alias = "-n", .value = "N", .help = "the last N lines (up to 10000), or all"},
    {"--since", "TIME", .help = "10m, 1h30m, 2d; 2026-01-31T13:37:00Z; \"2026-01-31 13:37\""},
    {"--node", "NODE", .help = "only the lines on this node"},
    {"--level", "LEVEL",
     .help = "trace, debug, info, warning, error, fatal: this level and higher.\n"
             "A JSON line has it in level or severity, other lines in a word\n"
             "such as ERROR or [warn]; a line without a level counts as info"},
    {"--raw", .help = "the lines as they were written, without a prefix"},
    {"--probes", .help = "also the lines about health checks that have passed, which\n"
                         "--raw and -o json always have"},
    {0},
};

const struct command logs_command = {
    .name = "logs",
    .arguments =
        "NAME [-f|-p] [-n N|all] [--since TIME] [--node NODE] [--level LEVEL] [--raw] [--probes]",
    .summary = "print the logs of an app, workload or instance from all nodes",
    .help = "Without -n or --since, prints the last 100 lines. NAME is an instance, a\n"
            "workload, or else an app with all its workloads. It may be a removed workload,\n"
            "as long as its logs are kept. Earlier runs of an instance come before its\n"
            "current run. The exit status is 3 if the lines of a live node are missing.\n",
    .examples = "  agentctl logs rest-api\n"
                "  agentctl logs rest-api.0 -n 20\n"
                "  agentctl logs rest-api -f --since 10m --level warning\n"
                "  agentctl -o json logs rest-api | jq -r '.fields.path // .text'\n",
    .options = logs_options,
    .watch = WATCH_FOLLOW,
    .run = cmd_logs,
};
