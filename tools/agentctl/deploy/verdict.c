#include "tools/agentctl/deploy/verdict.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/git/os_git.h"
#include "agent/sys/os_clock.h"
#include "proto/base/earlier.h"
#include "proto/base/text.h"
#include "tools/agentctl/deploy/builds.h"
#include "tools/agentctl/lib/app_revisions.h"
#include "tools/agentctl/lib/failed_data.h"
#include "tools/agentctl/lib/limited_key.h"
#include "tools/agentctl/lib/repeats.h"

#define LOG_LINES 15      /* of the version that failed */
#define LOG_COMPARED 300  /* lines among which repeated ones are looked for */
#define LOG_SEARCHED 2000 /* lines from the end; the restored version may have written the last */
#define RETURN_POLLS 50   /* looks at the status until all nodes have left a failed commit */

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

static bool has_refused(const json_t *state, const char *commit)
{
    const json_t *holdup = json_object_get(state, "holdup");

    if (holdup != NULL)
        return member_is(holdup, "why", "Refused") && verdict_names(holdup, "commit", commit);
    return (member_is(state, "state", "failed") || member_is(state, "state", "diverged")) &&
           earlier_has_refused(member_string(state, "reason"), commit);
}

static enum verdict judge_node(const json_t *state, const char *commit)
{
    if (verdict_names(state, "givenUp", commit))
        return VERDICT_ROLLED_BACK;
    if (!verdict_names(state, "commit", commit))
        return has_refused(state, commit) ? VERDICT_REFUSED : VERDICT_PENDING;
    if (member_is(state, "health", "unhealthy"))
        return VERDICT_UNHEALTHY;
    return member_is(state, "health", "good") ? VERDICT_GOOD : VERDICT_PENDING;
}

/* The first live node with @verdict, or NULL. */
static const json_t *find_node(const json_t *status, const char *commit, enum verdict verdict)
{
    const json_t *node;
    size_t i;

    json_array_foreach(json_object_get(status, "nodes"), i, node)
    {
        if (verdict_state(node) != NULL && judge_node(verdict_state(node), commit) == verdict)
            return node;
    }
    return NULL;
}

/* By the records "commit" alone, which speak only of each node's newest commit. */
static enum verdict judge_nodes(const json_t *status, const char *commit)
{
    static const enum verdict order[] = {VERDICT_ROLLED_BACK, VERDICT_REFUSED, VERDICT_UNHEALTHY,
                                         VERDICT_PENDING, VERDICT_GOOD};

    for (size_t i = 0; i < sizeof order / sizeof order[0]; i++)
        if (find_node(status, commit, order[i]) != NULL)
            return order[i];
    return VERDICT_PENDING;
}

enum verdict verdict_of(const json_t *status, const char *commit)
{
    enum verdict of_nodes = judge_nodes(status, commit);

    switch (app_revisions_judge(status, commit).result) {
    case CHANGE_UNKNOWN:
        return of_nodes;
    case CHANGE_FAILED:
        return VERDICT_ROLLED_BACK;
    case CHANGE_UNHEALTHY:
        return VERDICT_UNHEALTHY;
    case CHANGE_PASSED:
    case CHANGE_SUSPENDED:
        return VERDICT_GOOD;
    default:
        /* Another node's health may be that of another app, unless it names this commit. */
        if (of_nodes == VERDICT_UNHEALTHY &&
            verdict_names(json_object_get(status, "failure"), "commit", commit))
            return of_nodes;
        return of_nodes == VERDICT_REFUSED ? of_nodes : VERDICT_PENDING;
    }
}

const json_t *verdict_find_blocked(const json_t *status, const char *commit)
{
    const json_t *node = find_node(status, commit, VERDICT_REFUSED);

    return node != NULL && member_is(verdict_state(node), "state", "failed") ? node : NULL;
}

const char *verdict_on_probation(const json_t *status)
{
    const json_t *node;
    size_t i;

    json_array_foreach(json_object_get(status, "nodes"), i, node)
    {
        const json_t *state = verdict_state(node);
        if (member_is(state, "health", "trying") || member_is(state, "health", "ready"))
            return member_string(state, "commit");
    }
    return NULL;
}

const char *verdict_replaced(const json_t *status, const char *commit)
{
    const json_t *node;
    size_t i;

    json_array_foreach(json_object_get(status, "nodes"), i, node)
    {
        const json_t *state = verdict_state(node);
        if (member_is(state, "health", "rolled back") && verdict_names(state, "commit", commit))
            return member_string(state, "givenUp");
    }
    return NULL;
}

/* ---- the report of a failure ---- */

/* The texts of the last LOG_LINES lines of @page that were written before @until. */
static json_t *select_lines(char *page, int64_t until)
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

bool verdict_print_log(const struct context *context, const char *log, const char *node,
                       int64_t since, int64_t until, const char *prefix)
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
    lines = select_lines(page, until);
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

static bool has_failed_to_start(const json_t *failure)
{
    const json_t *culprit = json_object_get(failure, "culprit");

    return culprit != NULL ? member_is(culprit, "stage", "Start")
                           : earlier_has_failed_to_start(member_string(failure, "cause"));
}

static bool has_failed_to_build(const json_t *failure)
{
    const json_t *culprit = json_object_get(failure, "culprit");

    return culprit != NULL ? member_is(culprit, "stage", "Build")
                           : member_string(failure, "log")[0] == '\0' &&
                                 earlier_has_failed_to_build(member_string(failure, "cause"));
}

static bool was_applied(const json_t *failure)
{
    const json_t *culprit = json_object_get(failure, "culprit");

    return culprit != NULL ? member_true(culprit, "applied") : !has_failed_to_build(failure);
}

static void print_log(const struct context *context, const json_t *failure, const char *prefix)
{
    const char *log = member_string(failure, "log");
    /* No older version writes to the log of a release step, which has ended and so has flushed. */
    bool is_step = text_ends_with(log, ".release");
    int64_t until = is_step ? INT64_MAX : member_time(failure, "until");

    if (log[0] != '\0' && !has_failed_to_start(failure) &&
        !verdict_print_log(context, log, member_string(failure, "node"),
                           member_time(failure, "since"), until, prefix) &&
        !is_step)
        fprintf(stderr,
                "%sno log lines of this version were found. If it prints any, flush standard "
                "output after each line, or use standard error\n",
                prefix);
}

/* A new reference to the recent commits with their results; NULL: they are not known. */
static json_t *read_deployments(const struct context *context)
{
    json_t *history = client_get(context, "/v1/history", NULL);
    json_t *deployments = json_incref(json_object_get(history, "deployments"));

    json_decref(history);
    return deployments;
}

/* The index of @commit, or the size of @deployments. */
static size_t find_deployment(const json_t *deployments, const char *commit)
{
    size_t i = 0;

    while (i < json_array_size(deployments) &&
           !verdict_names(json_array_get(deployments, i), "commit", commit))
        i++;
    return i;
}

bool verdict_is_undone(const struct context *context, const char *commit)
{
    json_t *deployments = read_deployments(context);
    bool undone = member_is(json_array_get(deployments, find_deployment(deployments, commit)),
                            "result", "undone");

    json_decref(deployments);
    return undone;
}

bool verdict_find_successor(const struct context *context, const char *commit,
                            char successor[COMMIT_TEXT])
{
    json_t *deployments = read_deployments(context), *repository = NULL;
    /* The history lacks a commit that was overtaken at a gate. */
    const json_t *entry = json_array_get(deployments, find_deployment(deployments, commit));
    char head[COMMIT_TEXT];
    bool found = false;

    if (!member_is(entry, "result", "ready") && !member_is(entry, "result", "failed"))
        repository = client_get(context, "/v1/repository", NULL);
    if (repository != NULL) {
        const struct git_repo repo = {.path = member_string(repository, "path"),
                                      .branch = member_string(repository, "branch")};

        if (git_head(&repo, head, NULL) == ERR_NONE && strcmp(head, commit) != 0)
            (void)git_is_ancestor(&repo, commit, head, &found, NULL);
    }
    if (found)
        memcpy(successor, head, COMMIT_TEXT);
    json_decref(deployments);
    json_decref(repository);
    return found;
}

/* Names the pushes before @commit that the rollback has undone too. If the same workload failed in
 * the push before, its fault may still be in the repository. */
static void print_earlier(const struct context *context, const char *commit, const json_t *culprit,
                          const char *prefix)
{
    json_t *deployments = read_deployments(context);
    size_t i = find_deployment(deployments, commit) + 1;
    const json_t *entry = json_array_get(deployments, i);

    if (member_is(entry, "result", "failed") &&
        member_is(entry, "commit", member_string(culprit, "failedBefore")))
        fprintf(stderr, "%sthat workload also failed in the commit before, %.10s (%s)\n", prefix,
                member_string(entry, "commit"), member_string(entry, "subject"));
    for (; member_is(entry, "result", "undone"); entry = json_array_get(deployments, ++i))
        fprintf(stderr, "%salso undone: %.10s (%s)\n", prefix, member_string(entry, "commit"),
                member_string(entry, "subject"));
    json_decref(deployments);
}

/* The state of a live node if all of them run one commit, which is not @failed; else NULL. */
static const json_t *find_restored(const json_t *status, const char *failed)
{
    const json_t *node, *restored = NULL;
    size_t i;

    json_array_foreach(json_object_get(status, "nodes"), i, node)
    {
        const json_t *state = verdict_state(node);
        if (state == NULL)
            continue;
        if (verdict_names(state, "commit", failed) ||
            (restored != NULL && !member_is(state, "commit", member_string(restored, "commit"))))
            return NULL;
        if (restored == NULL || member_true(node, "self"))
            restored = state;
    }
    return restored;
}

static bool has_returned(const json_t *status, const char *commit)
{
    const json_t *app = app_revisions_judge(status, commit).app;

    return json_object_get(app, "waitsFor") == NULL && find_restored(status, commit) != NULL;
}

/* Returns a new reference to a status in which the rollback of @commit is complete, or else to the
 * last one that was read. */
static json_t *await_return(const struct context *context, const json_t *first, const char *commit)
{
    json_t *status = json_incref((json_t *)first);
    json_t *next;

    for (int i = 0; i < RETURN_POLLS && !has_returned(status, commit); i++) {
        os_clock_sleep(VERDICT_POLL_MS);
        next = client_get(context, "/v1/status", NULL);
        if (next == NULL)
            break;
        json_decref(status);
        status = next;
    }
    return status;
}

/* Once a later commit runs, only the apps of the failed one are older. False: none is. */
static bool print_held_back(const json_t *status, const char *commit, const char *prefix)
{
    const json_t *apps = json_object_get(status, "revisions");
    char subject[NODE_NAME_MAX + sizeof "held/"];
    bool found = false;

    for (size_t i = 0; i < json_array_size(apps); i++) {
        const json_t *app = json_array_get(apps, i);
        const char *runs = member_string(app, "revision");

        snprintf(subject, sizeof subject, "held/%s", member_string(app, "app"));
        if (app_revisions_judge_app(app, commit).result != CHANGE_FAILED ||
            member_find(json_object_get(status, "troubles"), "subject", subject) == NULL)
            continue;
        fprintf(stderr, "%scommit %.10s was rolled back, and %s %s%.10s. Push a fix on top of it\n",
                prefix, commit, member_string(app, "app"),
                runs[0] != '\0' ? "stays at " : "does not run", runs);
        found = true;
    }
    return found;
}

static void print_outcome(const json_t *status, const char *commit, enum verdict verdict,
                          const char *prefix)
{
    const json_t *restored = find_restored(status, commit);
    const json_t *failure = json_object_get(status, "failure");
    const json_t *app = app_revisions_judge(status, commit).app;
    /* While a commit waits at a gate, the reason is about that one. */
    const char *undone =
        member_string(restored, "next")[0] == '\0' ? member_string(restored, "reason") : "";
    const char *runs = member_string(restored, "commit"), *own = member_string(app, "revision");
    char subject[GIT_SUBJECT_MAX];

    snprintf(subject, sizeof subject, "%s", member_string(restored, "subject"));
    /* The newest commit that runs may be a push to another app. */
    if (name_valid(member_string(app, "app")) && own[0] != '\0' && strcmp(own, runs) != 0) {
        runs = own;
        snprintf(subject, sizeof subject, "the previous revision of %s", member_string(app, "app"));
    }
    if (verdict == VERDICT_UNHEALTHY)
        fprintf(stderr,
                "%scommit %.10s stays applied, and may still become ready. See agentctl status, "
                "and push a fix\n",
                prefix, commit);
    else if (restored == NULL || member_string(restored, "commit")[0] == '\0')
        fprintf(stderr, "%scommit %.10s is being rolled back: see agentctl status\n", prefix,
                commit);
    else if (verdict_names(failure, "commit", commit) && !was_applied(failure))
        fprintf(stderr,
                "%scommit %.10s was not applied, and %.10s (%s) keeps running. Push a fix on top "
                "of it\n",
                prefix, commit, runs, subject);
    else
        fprintf(stderr,
                "%scommit %.10s was rolled back, and %.10s (%s) runs again. %s%sPush a fix on top "
                "of it\n",
                prefix, commit, runs, subject, undone, undone[0] != '\0' ? ". " : "");
}

/* Somebody who pushes only an app has no clone of the cluster's repository. */
static void print_merge(const json_t *status, const char *other, const char *prefix)
{
    const char *self = member_string(json_object_get(status, "self"), "name");

    if (strcmp(self, other) != 0)
        fprintf(stderr,
                "%s%s and %s have each accepted another push, and run different commits until you "
                "merge them:\n%s  git clone covey@%s.local:flock.git && cd flock\n"
                "%s  git pull --no-rebase --no-edit covey@%s.local:flock.git && git push\n",
                prefix, self, other, prefix, self, prefix, other);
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

void verdict_print_failure(const struct context *context, const json_t *status, const char *commit,
                           const char *prefix)
{
    enum verdict verdict = verdict_of(status, commit);
    const json_t *node = find_node(status, commit, verdict);
    const char *cause = member_string(app_revisions_judge(status, commit).candidate, "cause");
    const char *label = verdict == VERDICT_UNHEALTHY ? VERDICT_UNHEALTHY_TEXT : VERDICT_FAILED_TEXT;
    const json_t *failure;
    json_t *last;

    if (verdict == VERDICT_REFUSED) {
        fprintf(stderr, "%s" VERDICT_FAILED_TEXT "%s has not applied commit %s\n", prefix,
                member_string(node, "name"), member_string(verdict_state(node), "reason"));
        if (member_is(verdict_state(node), "state", "diverged"))
            print_merge(status, member_string(node, "name"), prefix);
        return;
    }
    last = verdict == VERDICT_ROLLED_BACK ? await_return(context, status, commit)
                                          : json_incref((json_t *)status);
    failure = json_object_get(last, "failure");
    if (!verdict_names(failure, "commit", commit))
        failure = json_object_get(status, "failure");
    if (verdict_names(failure, "commit", commit)) {
        const json_t *culprit = json_object_get(failure, "culprit");

        fprintf(stderr, "%s%s%s\n", prefix, label, member_string(failure, "cause"));
        print_log(context, failure, prefix);
        if (has_failed_to_build(failure))
            builds_print_failure(context, member_string(failure, "node"),
                                 member_string(culprit, "workload"), prefix);
        print_earlier(context, commit, culprit, prefix);
        failed_data_print(context, failure, prefix);
    } else if (cause[0] != '\0') { /* another app has failed since */
        fprintf(stderr, "%s%s%s\n", prefix, label, cause);
    } else {
        fprintf(stderr,
                "%s%sthe changes of commit %.10s were not ready in time: see agentctl events\n",
                prefix, label, commit);
    }
    if (!print_held_back(last, commit, prefix))
        print_outcome(last, commit, verdict, prefix);
    if (verdict == VERDICT_ROLLED_BACK)
        warn_of_silent_nodes(last, commit, prefix);
    json_decref(last);
}
