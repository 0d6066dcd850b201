#include "tools/agentctl/repository/progress/verdict.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/text.h"
#include "tools/agentctl/lib/app_revisions.h"
#include "tools/agentctl/lib/failed_data.h"
#include "tools/agentctl/lib/limited_key.h"
#include "tools/agentctl/lib/repeats.h"
#include "tools/agentctl/lib/suggest.h"
#include "tools/agentctl/lib/wait.h"
#include "tools/agentctl/repository/progress/builds.h"
#include "tools/agentctl/repository/progress/remedies.h"

#define LOG_LINES 15      /* of the version that failed */
#define LOG_COMPARED 300  /* lines among which repeated ones are looked for */
#define LOG_SEARCHED 2000 /* lines from the end; the restored version may have written the last */
#define RETURN_POLLS 50   /* requests until all nodes have left a failed or replaced commit */

const json_t *verdict_state(const json_t *node)
{
    bool live = member_is(node, "state", "alive") || member_is(node, "state", "suspect");

    return live && !member_is(node, "role", "witness") ? json_object_get(node, "commit") : NULL;
}

const json_t *verdict_find_state(const json_t *status, const char *name)
{
    return verdict_state(member_find(json_object_get(status, "nodes"), "name", name));
}

bool verdict_names(const json_t *state, const char *name, const char *commit)
{
    return strncmp(member_string(state, name), commit, strlen(commit)) == 0;
}

enum verdict verdict_read(const json_t *record)
{
    static const struct {
        const char *state;
        enum verdict verdict;
    } verdicts[] = {{"ready", VERDICT_GOOD},         {"untried", VERDICT_GOOD},
                    {"suspended", VERDICT_DEFERRED}, {"replaced", VERDICT_REPLACED},
                    {"dropped", VERDICT_REPLACED},   {"set aside", VERDICT_SET_ASIDE},
                    {"blocked", VERDICT_BLOCKED},    {"unhealthy", VERDICT_UNHEALTHY},
                    {"failed", VERDICT_ROLLED_BACK}, {"undone", VERDICT_UNDONE},
                    {"diverged", VERDICT_REFUSED}};

    for (size_t i = 0; i < sizeof verdicts / sizeof verdicts[0]; i++)
        if (member_is(record, "state", verdicts[i].state))
            return verdicts[i].verdict;
    return VERDICT_PENDING;
}

bool verdict_has_app(const json_t *record, const char *app)
{
    return listing_has_name(json_object_get(record, "apps"), app);
}

bool verdict_has_earlier_version(const json_t *status, const json_t *record)
{
    const json_t *workloads = json_object_get(status, "apps");

    /* The revision before an app's first push has only its settings. */
    return member_string(record, "runs")[0] != '\0' &&
           member_find(workloads, "app", member_string(record, "app")) != NULL;
}

bool verdict_has_failed(enum verdict verdict)
{
    return verdict == VERDICT_ROLLED_BACK || verdict == VERDICT_UNDONE ||
           verdict == VERDICT_REFUSED;
}

int verdict_exit_status(enum verdict verdict)
{
    if (verdict == VERDICT_GOOD || verdict == VERDICT_DEFERRED)
        return 0;
    if (verdict_has_failed(verdict) || verdict == VERDICT_UNHEALTHY || verdict == VERDICT_BLOCKED)
        return err_exit_status(ERR_DEGRADED);
    return err_exit_status(ERR_TIMEOUT);
}

/* The commit is over, but a node has yet to leave it, or to say what it knows of it. */
static bool is_settling(const json_t *record)
{
    enum verdict verdict = verdict_read(record);

    return (verdict == VERDICT_ROLLED_BACK || verdict == VERDICT_REPLACED) &&
           json_object_get(record, "waitsFor") != NULL;
}

struct settling {
    const char *path;
    json_t *record;
};

static enum wait_state check_settling(struct wait *wait, struct err *err)
{
    struct settling *settling = wait->subject;
    json_t *next = client_get(wait->context, settling->path, err);

    if (next == NULL)
        return WAIT_FAILED;
    json_decref(settling->record);
    settling->record = next;
    return is_settling(next) && wait->checks + 1 < RETURN_POLLS ? WAIT_PENDING : WAIT_DONE;
}

json_t *verdict_fetch(const struct context *context, const char *commit, struct err *err)
{
    char path[32 + COMMIT_TEXT];
    json_t *record;

    snprintf(path, sizeof path, "/v1/verdict?commit=%.40s", commit);
    record = client_get(context, path, err);
    if (record == NULL)
        return NULL;
    if (is_settling(record)) {
        struct settling settling = {path, record};
        struct wait wait = {context, &settling, MONO_NEVER, VERDICT_POLL_MS, .pauses_first = true};

        (void)wait_until(&wait, check_settling, NULL); /* else the last record stands */
        return settling.record;
    }
    return record;
}

const char *verdict_on_probation(const json_t *status)
{
    const json_t *app = app_revisions_find_state(status, "checking");

    return app != NULL ? member_string(json_object_get(app, "candidate"), "commit") : NULL;
}

const char *verdict_replaced(const json_t *status, const char *commit)
{
    const json_t *failed = json_object_get(status, "failedPush");
    const char *self = member_string(json_object_get(status, "self"), "name");

    if (failed == NULL || !verdict_names(verdict_find_state(status, self), "commit", commit))
        return NULL;
    return member_string(failed, "commit");
}

/* ---- the report of a failure ---- */

/* The texts of the last LOG_LINES lines of @page that were written before @until. Earlier ones are
 * appended to @output too. */
static json_t *select_lines(char *page, int64_t until, struct text *output)
{
    json_t *texts = json_array();
    const char *json;

    while ((json = strsep(&page, "\n")) != NULL) {
        json_t *line = json_loads(json, JSON_ALLOW_NUL, NULL);
        json_t *text = json_object_get(line, "text");
        if (json_is_string(text) && member_time(line, "time") < until)
            json_array_append(texts, text);
        if (json_array_size(texts) > LOG_COMPARED)
            json_array_remove(texts, 0);
        json_decref(line);
    }
    repeats_remove(texts);
    for (size_t i = 0; i < json_array_size(texts); i++)
        text_put(output, "%s\n", json_string_value(json_array_get(texts, i)));
    if (json_array_size(texts) > LOG_LINES)
        repeats_remove_frames(texts);
    while (json_array_size(texts) > LOG_LINES)
        json_array_remove(texts, 0);
    return texts;
}

void verdict_put_log_line(const char *prefix, const char *at, const char *end, struct text *out)
{
    text_put(out, "%s  | ", prefix);
    for (; at < end; at++)
        if (at[0] == '\033' && at[1] == '[')
            at += 2 + strspn(at + 2, "0123456789;?");
        else
            text_append(out, at, 1);
    text_put(out, "\n");
}

static bool quote_log(const struct context *context, const char *log, const char *node,
                      int64_t since, int64_t until, const char *prefix, struct text *output)
{
    int name_len = (int)strcspn(log, "_"); /* the second process of an instance is "web.0_" */
    char path[512], text[ERR_TEXT_MAX];
    struct text quoted = {0};
    char *page = NULL;
    const json_t *line;
    struct err err;
    json_t *lines;
    size_t i;

    if (!limited_key_may_read(context, log)) {
        fprintf(stderr, "%sthis key may not read the log of another app\n", prefix);
        return true;
    }
    snprintf(path, sizeof path, "/v1/logs?name=%.128s&node=%.64s&lines=%d&since=%lld", log, node,
             LOG_SEARCHED, (long long)(since / 1000));
    if (client_request(context, "GET", path, NULL, NULL, &page, &err) != ERR_NONE) {
        fprintf(stderr, "%sits log cannot be read: %s\n", prefix, err.text);
        return true;
    }
    lines = select_lines(page, until, output);
    if (json_array_size(lines) > 0)
        fprintf(stderr, "%sthe last log lines of %.*s on %s:\n", prefix, name_len, log, node);
    json_array_foreach(lines, i, line)
    {
        snprintf(text, sizeof text, "%s", json_string_value(line));
        verdict_put_log_line(prefix, harmless(text), text + strlen(text), &quoted);
    }
    if (quoted.size > 0)
        fputs(quoted.data, stderr);
    text_free(&quoted);
    json_decref(lines);
    free(page);
    return i > 0;
}

bool verdict_print_log(const struct context *context, const char *log, const char *node,
                       int64_t since, int64_t until, const char *prefix)
{
    struct text output = {0};
    bool has_lines = quote_log(context, log, node, since, until, prefix, &output);

    text_free(&output);
    return has_lines;
}

static void print_log(const struct context *context, const json_t *status, const json_t *record,
                      const char *prefix, struct text *output)
{
    const json_t *failure = json_object_get(record, "cause");
    const char *log = member_string(failure, "log");
    /* No older version writes to the log of a release step, which has ended and so has flushed. */
    bool is_step = text_ends_with(log, ".release");
    bool is_first =
        name_valid(member_string(record, "app")) && !verdict_has_earlier_version(status, record);
    int64_t until = is_step || is_first ? INT64_MAX : member_time(failure, "until");

    if (log[0] != '\0' && !member_is(failure, "code", "Start") &&
        !quote_log(context, log, member_string(failure, "node"), member_time(failure, "since"),
                   until, prefix, output) &&
        !is_step)
        fprintf(stderr,
                "%sno log lines of this version were found. If it prints any, flush standard "
                "output after each line, or use standard error\n",
                prefix);
}

/* Names the pushes that the rollback has undone too. If the same workload failed in the push
 * before, its fault may still be in the repository. */
static void print_earlier(const struct context *context, const json_t *record, const char *prefix)
{
    json_t *history = client_get(context, "/v1/history", NULL); /* for the subjects */
    const json_t *entry;
    size_t i;

    json_array_foreach(json_object_get(history, "deployments"), i, entry)
    {
        const char *commit = member_string(entry, "commit");

        if (member_is(record, "failedBefore", commit))
            fprintf(stderr, "%sthat workload also failed in the commit before, %.10s (%s)\n",
                    prefix, commit, member_string(entry, "subject"));
        if (listing_has_name(json_object_get(record, "alsoUndone"), commit))
            fprintf(stderr, "%salso undone: %.10s (%s)\n", prefix, commit,
                    member_string(entry, "subject"));
    }
    json_decref(history);
}

static bool is_stopped(const json_t *status, const char *app)
{
    const json_t *workloads = json_object_get(status, "apps"), *workload;
    size_t i;

    json_array_foreach(workloads, i, workload)
    {
        if (member_is(workload, "app", app) && !member_true(workload, "off"))
            return false;
    }
    return member_find(workloads, "app", app) != NULL;
}

bool verdict_is_of_push(const struct context *context)
{
    static const char *const committing[] = {"add",      "config", "image", "rollback",
                                             "settings", "start",  NULL};

    return context->line == NULL || context->line->name == NULL ||
           !text_list_has(committing, context->line->name);
}

static void print_outcome(const struct context *context, const json_t *status, const json_t *record,
                          const char *prefix)
{
    const json_t *own =
        verdict_find_state(status, member_string(json_object_get(status, "self"), "name"));
    const char *commit = member_string(record, "commit"), *app = member_string(record, "app");
    const char *previous =
        verdict_has_earlier_version(status, record) ? member_string(record, "runs") : "";
    const char *runs = name_valid(app) ? previous : member_string(own, "commit");
    bool was_applied = member_true(record, "applied");
    const json_t *failed = json_object_get(status, "failedPush");
    bool has_note =
        was_applied && verdict_names(failed, "commit", commit) && !member_is(failed, "undone", "");
    char rest[ERR_TEXT_MAX];

    if (json_object_get(record, "waitsFor") != NULL) {
        fprintf(stderr, "%scommit %.10s is being rolled back: see %s status\n", prefix, commit,
                suggest_program());
        return;
    }
    if (runs[0] == '\0')
        snprintf(rest, sizeof rest, "%s does not run", name_valid(app) ? app : "it");
    else if (is_stopped(status, app))
        snprintf(rest, sizeof rest, "%s stays stopped", app);
    else if (member_is(own, "commit", runs))
        snprintf(rest, sizeof rest, "%.10s (%s)", runs, member_string(own, "subject"));
    else
        snprintf(rest, sizeof rest, "%.10s (the previous revision of %s)", runs, app);
    if (runs[0] != '\0' && !is_stopped(status, app))
        text_join(rest, sizeof rest, " ", "%s", was_applied ? "runs again" : "keeps running");
    if (has_note)
        text_join(rest, sizeof rest, ". ", "%s", member_string(failed, "undone"));
    fprintf(stderr, "%scommit %.10s was %s, and %s%s\n", prefix, commit,
            was_applied ? "rolled back" : "not applied", rest,
            verdict_is_of_push(context) ? ". Push a fix on top of it" : "");
}

/* Somebody who pushes only an app has no clone of the cluster's repository. */
static void print_merge(const json_t *status, const char *other, const char *prefix)
{
    const char *self = member_string(json_object_get(status, "self"), "name");

    if (strcmp(self, other) != 0)
        fprintf(stderr,
                "%s%s and %s have each accepted another push, and run different commits until you "
                "merge them:\n%s  git clone covey@%s.local:flock.git\n%s  cd flock\n"
                "%s  git pull --no-rebase --no-edit covey@%s.local:flock.git\n%s  git push\n",
                prefix, self, other, prefix, self, prefix, prefix, other, prefix);
}

/* A revision that is good on one node cannot fail on another, because it may have changed data. */
static void warn_of_silent_nodes(const json_t *status, const char *commit, const char *prefix)
{
    const json_t *nodes = json_object_get(status, "nodes");

    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i), *state = json_object_get(node, "commit");
        bool has_commit =
            verdict_names(state, "commit", commit) || verdict_names(state, "next", commit);

        if (has_commit && verdict_state(node) == NULL)
            fprintf(stderr,
                    "%swarning: %s got this commit and does not respond. If it passes there, it "
                    "goes live after all, unless you push a fix or roll it back\n",
                    prefix, member_string(node, "name"));
    }
}

/* Appends the log of what has failed to @output. */
static void print_cause(const struct context *context, const json_t *status, const json_t *record,
                        const char *label, const char *prefix, const char *shown_build,
                        struct text *output)
{
    const json_t *cause = json_object_get(record, "cause");

    if (member_string(cause, "message")[0] != '\0')
        fprintf(stderr, "%s%s%s\n", prefix, label, member_string(cause, "message"));
    else
        fprintf(stderr, "%s%sthe changes of commit %.10s were not ready in time: see %s events\n",
                prefix, label, member_string(record, "commit"), suggest_program());
    print_log(context, status, record, prefix, output);
    if (member_is(cause, "code", "Build"))
        builds_print_failure(context, member_string(cause, "node"),
                             member_string(cause, "workload"), prefix, shown_build, output);
    print_earlier(context, record, prefix);
    failed_data_print(context, record, prefix);
}

void verdict_print_failure(const struct context *context, const json_t *record, const char *prefix,
                           const char *shown_build)
{
    json_t *status = client_get(context, "/v1/status", NULL);
    const json_t *cause = json_object_get(record, "cause");
    const char *commit = member_string(record, "commit");
    struct text output = {0};

    switch (verdict_read(record)) {
    case VERDICT_REFUSED:
        fprintf(stderr, "%s" VERDICT_FAILED_TEXT "%s has not applied commit %s\n", prefix,
                member_string(cause, "node"), member_string(cause, "message"));
        print_merge(status, member_string(cause, "node"), prefix);
        break;
    case VERDICT_UNDONE:
        fprintf(stderr,
                "%s" VERDICT_FAILED_TEXT "commit %.10s was undone before its verdict: %.10s "
                "has taken back its change of %s. To try it, make that change again\n",
                prefix, commit, member_string(record, "replacedBy"), member_string(record, "app"));
        break;
    case VERDICT_UNHEALTHY:
        print_cause(context, status, record, VERDICT_UNHEALTHY_TEXT, prefix, shown_build, &output);
        fprintf(stderr,
                "%scommit %.10s stays applied, and may still become ready. See %s status, "
                "and push a fix\n",
                prefix, commit, suggest_program());
        break;
    default:
        print_cause(context, status, record, VERDICT_FAILED_TEXT, prefix, shown_build, &output);
        if (member_true(record, "current"))
            print_outcome(context, status, record, prefix);
        warn_of_silent_nodes(status, commit, prefix);
        if (member_true(record, "current")) {
            remedies_print_timeout(context, record, prefix);
            remedies_print(context, status, record, output.size > 0 ? output.data : "", prefix);
        }
    }
    text_free(&output);
    json_decref(status);
}
