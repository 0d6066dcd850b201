/* What git push shows after the commit was accepted: each change of its instances, and the outcome.
 * It only reads the status, so ending it changes nothing. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "proto/base/earlier.h"
#include "proto/base/text.h"
#include "tools/agentctl/deploy/progress/build_output.h"
#include "tools/agentctl/deploy/progress/package_line.h"
#include "tools/agentctl/deploy/verdict.h"
#include "tools/agentctl/lib/app_revisions.h"
#include "tools/agentctl/lib/status_poll.h"

#define SILENCE_MS 15000 /* a line at least so often, which also detects a client that has gone */
#define AWAY_MS 10000    /* the agent may be unreachable so long, as during its restart */
#define REPLACED_MS 3000 /* this node runs another commit so long: a later push has replaced it */
#define AWAITED_LOOKS 10 /* a commit that waits for no node is good before so many looks */
#define LINE_SIZE 512
#define HELD "held/" /* begins the subject of the trouble of an app that is held back */

struct progress {
    const struct context *context;
    json_t *last_status;          /* for status_poll */
    const char *commit;           /* the one that is followed now */
    const char *last, *earlier;   /* of the push, as given to progress_follow_all */
    char unfinished[COMMIT_TEXT]; /* .commit, if that is one of .earlier */
    char app[NODE_NAME_MAX + 1];  /* one that .last has changed; "": not known */
    char successor[COMMIT_TEXT];  /* .last, once a later push has taken this one along */
    json_t *seen;                 /* subject: its text at the previous look */
    json_t *printed;              /* the lines that were printed, as keys */
    json_t *changed; /* the names of the workloads that the commit has changed, as keys */
    mono_t start, printed_at, applied_at;
    unsigned awaited_looks; /* in a row at which find_awaited had a reason */
    struct build_output *builds;
    struct package_line packages;
};

/* @update is package_line_draw or package_line_erase. */
static void update_packages(struct progress *p,
                            void (*update)(struct package_line *line, struct text *out))
{
    struct text out = {0};

    update(&p->packages, &out);
    if (out.size > 0 && os_write_all(STDERR_FILENO, out.data, out.size))
        p->printed_at = os_clock_now();
    text_free(&out);
}

static void report_builds(struct progress *p, const json_t *status)
{
    struct text lines = {0};

    build_output_poll(p->builds, status, p->commit, &lines);
    if (lines.size > 0) {
        update_packages(p, package_line_erase);
        fputs(lines.data, stderr);
        p->printed_at = os_clock_now();
    }
    text_free(&lines);
}

/* Cuts out the words that are numbers, such as the age of a copy. */
static void remove_numbers(char *line)
{
    for (char *space = line; (space = strchr(space, ' ')) != NULL; space++) {
        const char *end = space + 1 + strspn(space + 1, "0123456789");

        if (*end == ' ')
            memmove(space + 1, end, strlen(end) + 1);
    }
}

/* Prints @text when it has lasted for two looks, so that short states are left out, and only once,
 * because a program that crashes passes the same states again and again. The line about a wait is
 * not new for its numbers alone. */
static void report_once(struct progress *p, const char *subject, const char *text, bool is_wait)
{
    char line[2 * LINE_SIZE];

    snprintf(line, sizeof line, "%.500s: %.500s", subject, text);
    if (is_wait)
        remove_numbers(line);
    if (!member_is(p->seen, subject, text)) {
        json_object_set_new(p->seen, subject, json_string_nocheck(text));
    } else if (json_object_get(p->printed, line) == NULL) {
        json_object_set_new_nocheck(p->printed, line, json_true());
        update_packages(p, package_line_erase);
        fprintf(stderr, VERDICT_PREFIX "  %.500s: %.500s\n", subject, text);
        p->printed_at = os_clock_now();
    }
}

static void report(struct progress *p, const char *subject, const char *text)
{
    report_once(p, subject, text, false);
}

/* While the commit waits for packages, their line replaces @reason, unless @node builds. */
static void report_node(struct progress *p, const json_t *status, const char *node,
                        const char *reason)
{
    const json_t *holdup = json_object_get(verdict_find_state(status, node), "holdup"), *install;
    bool is_replaced = false;
    size_t i;

    json_array_foreach(json_object_get(status, "installs"), i, install)
    {
        if (verdict_names(install, "commit", p->commit) && package_line_take(&p->packages, install))
            is_replaced |=
                member_is(install, "node", node) || !member_is(holdup, "why", "Building");
    }
    if (!is_replaced)
        report_once(p, node, reason, true);
}

static void report_instance(struct progress *p, const json_t *instance)
{
    const char *state = member_string(instance, "state");
    const char *reason = member_string(instance, "reason");
    char subject[LINE_SIZE], text[LINE_SIZE];

    if (package_line_take(&p->packages, instance))
        return;
    snprintf(subject, sizeof subject, "%s on %s", member_string(instance, "name"),
             member_string(instance, "node"));
    if (strcmp(state, "ready") == 0 && member_true(instance, "outdated"))
        state = "the old version serves";
    else if (strcmp(state, "ready") == 0 && reason[0] != '\0' &&
             member_integer(instance, "exitCode") > 0)
        state = "restarted";
    else if (strcmp(state, "backoff") == 0)
        state = "waits for its restart";
    snprintf(text, sizeof text, "%s%s%s", state, reason[0] != '\0' ? "; " : "", reason);
    report_once(p, subject, text, member_true(instance, "waits"));
}

/* An object in k3s is shown from when it is not ready. */
static void report_object(struct progress *p, const json_t *app)
{
    const char *reason = member_string(app, "pending");
    char subject[LINE_SIZE], text[LINE_SIZE];

    snprintf(subject, sizeof subject, "%s %s", member_string(app, "kind"),
             member_string(app, "name"));
    snprintf(text, sizeof text, "%lld of %lld ready%s%s", member_integer(app, "ready"),
             member_integer(app, "desired"), reason[0] != '\0' ? "; " : "", reason);
    if (member_integer(app, "ready") < member_integer(app, "desired") ||
        json_object_get(p->seen, subject) != NULL)
        report(p, subject, text);
}

/* Whether the workload @item belongs to another push, which is checked at the same time. */
static bool is_of_other_push(const struct progress *p, const json_t *status, const json_t *item)
{
    const json_t *app = app_revisions_find(status, member_string(item, "app"));

    return json_is_object(json_object_get(app, "candidate")) &&
           app_revisions_judge_app(app, p->commit).result == CHANGE_UNKNOWN;
}

static void report_apps(struct progress *p, const json_t *status, const char *running)
{
    const json_t *app, *instance;
    size_t i, k;

    json_array_foreach(json_object_get(status, "apps"), i, app)
    {
        if (is_of_other_push(p, status, app))
            continue;
        if (json_object_get(app, "namespace") != NULL)
            report_object(p, app);
        if (member_true(app, "waived"))
            report(p, member_string(app, "name"), "untried: a CronWorkload has no health check");
        if (!member_true(app, "changed"))
            continue;
        json_object_set_new(p->changed, member_string(app, "name"), json_true());
        if (member_string(app, "pending")[0] != '\0')
            report_once(p, member_string(app, "name"), member_string(app, "pending"), true);
        json_array_foreach(json_object_get(app, "instances"), k, instance)
        {
            const json_t *state = verdict_find_state(status, member_string(instance, "node"));
            if (verdict_names(state, "commit", running))
                report_instance(p, instance);
        }
    }
}

static bool misses_canary(const json_t *state)
{
    const json_t *holdup = json_object_get(state, "holdup");

    return holdup != NULL ? member_is(holdup, "why", "CanaryAway")
                          : earlier_misses_canary(member_string(state, "reason"));
}

/* Prints why nodes hold the commit back. Returns the state of the last such node, or NULL. */
static const json_t *report_held(struct progress *p, const json_t *status)
{
    const json_t *node, *holder = NULL;
    size_t i;

    json_array_foreach(json_object_get(status, "nodes"), i, node)
    {
        const json_t *state = verdict_state(node);
        if (!verdict_names(state, "next", p->commit))
            continue;
        holder = state;
        report_node(p, status, member_string(node, "name"), member_string(state, "reason"));
    }
    return holder;
}

/* Lists the live nodes: all if the commit has @passed, or else those on which it has not. */
static void list_nodes(const struct progress *p, const json_t *status, bool passed,
                       char text[LINE_SIZE])
{
    const json_t *node;
    size_t i;

    text[0] = '\0';
    json_array_foreach(json_object_get(status, "nodes"), i, node)
    {
        const json_t *state = verdict_state(node);
        bool is_good =
            verdict_names(state, "commit", p->commit) && member_is(state, "health", "good");

        if (state != NULL && (passed || !is_good))
            text_join(text, LINE_SIZE, ", ", "%s", member_string(node, "name"));
    }
}

/* Names what the commit holds but does not run, and what runs but has passed no health check. */
static void print_exceptions(const json_t *status)
{
    const char *self = member_string(json_object_get(status, "self"), "name");
    const json_t *item;
    size_t i;

    json_array_foreach(json_object_get(status, "troubles"), i, item)
    {
        if (member_is(item, "node", self) &&
            strncmp(member_string(item, "subject"), HELD, strlen(HELD)) == 0)
            fprintf(stderr,
                    VERDICT_PREFIX "%s\n" VERDICT_PREFIX
                                   "  push a fix for it, or an empty commit to try it again\n",
                    member_string(item, "what"));
    }
    json_array_foreach(json_object_get(status, "apps"), i, item)
    {
        const char *name = member_string(item, "name"), *pending = member_string(item, "pending");

        if (json_is_object(json_object_get(item, "suspended")))
            fprintf(stderr,
                    VERDICT_PREFIX "untried: %s gets no change while its app is suspended\n", name);
        else if (member_true(item, "untried"))
            fprintf(stderr, VERDICT_PREFIX "untried: %s is judged when it next starts: %s\n", name,
                    pending[0] != '\0'
                        ? pending
                        : "no process has started with this version and become ready");
    }
}

/* Those about certificates, and about data on an excluded node, may leave the health as it is, or
 * be hidden by a worse one. */
static void print_warnings(const json_t *status)
{
    const char *self = member_string(json_object_get(status, "self"), "name");
    const char *headline =
        member_is(status, "health", "ok") ? "" : member_string(status, "headline");
    const json_t *item;
    size_t i;

    if (headline[0] != '\0')
        fprintf(stderr, VERDICT_PREFIX "warning: %s\n", headline);
    json_array_foreach(json_object_get(status, "troubles"), i, item)
    {
        if (member_is(item, "node", self) &&
            strstr(headline, member_string(item, "what")) == NULL &&
            (member_is(item, "subject", "certificate") || member_is(item, "subject", "https") ||
             member_is(item, "subject", "renewal")))
            fprintf(stderr, VERDICT_PREFIX "warning: %s\n", member_string(item, "what"));
    }
    json_array_foreach(json_object_get(status, "data"), i, item)
    {
        if (member_is(item, "problem", "misplaced") &&
            strstr(headline, member_string(item, "message")) == NULL)
            fprintf(stderr, VERDICT_PREFIX "warning: %s\n", member_string(item, "message"));
    }
}

static void print_pending(const struct progress *p, const char *why)
{
    fprintf(stderr,
            VERDICT_PREFIX VERDICT_PENDING_TEXT
            "%s\n" VERDICT_PREFIX
            "the push is pending; to wait for it: agentctl wait healthy commit=%.10s\n",
            why, p->commit);
}

/* A replica that no node can run does not fail the health check, but the push is not ready. */
static void print_passed(const struct progress *p, const json_t *status)
{
    struct change_outcome outcome = app_revisions_judge(status, p->commit);
    char nodes[LINE_SIZE], why[LINE_SIZE];
    const json_t *app;
    size_t i;

    print_exceptions(status);
    if (outcome.result == CHANGE_SUSPENDED) {
        snprintf(why, sizeof why, "%s is suspended, and gets this change when it is resumed",
                 member_string(outcome.app, "app"));
        print_pending(p, why);
        return;
    }
    json_array_foreach(json_object_get(status, "apps"), i, app)
    {
        const char *name = member_string(app, "name");
        if (json_object_get(p->changed, name) == NULL || member_string(app, "pending")[0] == '\0')
            continue;
        snprintf(why, sizeof why,
                 "commit %.10s is applied, but %s has %lld of %lld replicas ready: %s", p->commit,
                 name, member_integer(app, "ready"), member_integer(app, "desired"),
                 member_string(app, "pending"));
        print_pending(p, why);
        return;
    }
    list_nodes(p, status, true, nodes);
    fprintf(stderr, VERDICT_PREFIX VERDICT_READY_TEXT "commit %.10s runs on %s\n", p->commit,
            nodes);
    print_warnings(status);
}

/* Why a changed workload runs nowhere, if a node is away and the live ones have done their part.
 * The commit then waits for that node, for any length of time. NULL: that is not so. */
static const char *find_awaited(const struct progress *p, const json_t *status)
{
    const json_t *item;
    bool away = false;
    size_t i;

    json_array_foreach(json_object_get(status, "nodes"), i, item)
    {
        const json_t *state = verdict_state(item);
        if (state == NULL)
            away = away || !member_is(item, "role", "witness");
        else if (!member_is(state, "health", "ready") && !member_is(state, "health", "good"))
            return NULL;
    }
    json_array_foreach(json_object_get(status, "apps"), i, item)
    {
        bool is_changed = member_true(item, "changed") && !is_of_other_push(p, status, item);

        if (away && is_changed && member_integer(item, "ready") == 0 &&
            member_string(item, "pending")[0] != '\0')
            return member_string(item, "pending");
    }
    return NULL;
}

/* Follows the last commit of the push, and then each earlier one that has not passed. */
static void choose_commit(struct progress *p, const json_t *status)
{
    struct change_outcome outcome = app_revisions_judge(status, p->last);

    if (outcome.app != NULL)
        snprintf(p->app, sizeof p->app, "%s", member_string(outcome.app, "app"));
    p->commit = p->last;
    if (verdict_of(status, p->last) != VERDICT_GOOD)
        return;
    for (const char *id = p->earlier; strnlen(id, COMMIT_TEXT) == COMMIT_TEXT; id += COMMIT_TEXT) {
        memcpy(p->unfinished, id, COMMIT_TEXT - 1);
        if (app_revisions_judge(status, p->unfinished).result > CHANGE_SUSPENDED) {
            p->commit = p->unfinished;
            return;
        }
    }
}

/* Returns whether there was a verdict to print. */
static bool print_verdict(struct progress *p, const json_t *status)
{
    enum verdict verdict = verdict_of(status, p->commit);
    const json_t *blocked = verdict_find_blocked(status, p->commit);
    char why[LINE_SIZE];

    if (verdict != VERDICT_PENDING)
        update_packages(p, package_line_erase);
    if (verdict == VERDICT_GOOD) {
        print_passed(p, status);
    } else if (verdict == VERDICT_REFUSED && blocked != NULL) { /* it may still go live */
        snprintf(why, sizeof why, "%s has not applied commit %s", member_string(blocked, "name"),
                 member_string(verdict_state(blocked), "reason"));
        print_pending(p, why);
    } else if (verdict != VERDICT_PENDING) {
        verdict_print_failure(p->context, status, p->commit, VERDICT_PREFIX);
    }
    return verdict != VERDICT_PENDING;
}

/* A later commit has replaced this one. False: it is not followed, and that was the last line. */
static bool follow_successor(struct progress *p, const json_t *status)
{
    const char *next = app_revisions_last_commit(app_revisions_find(status, p->app));
    char subject[LINE_SIZE];
    const json_t *conflict;

    snprintf(subject, sizeof subject, "conflict/%s", p->app);
    conflict = member_find(json_object_get(status, "troubles"), "subject", subject);
    if (conflict != NULL) {
        fprintf(stderr, VERDICT_PREFIX VERDICT_PENDING_TEXT "%s\n",
                member_string(conflict, "what"));
        return false;
    }
    if (next[0] != '\0') {
        snprintf(p->successor, sizeof p->successor, "%s", next);
    } else if (!verdict_find_successor(p->context, p->commit, p->successor)) {
        fprintf(stderr, VERDICT_PREFIX VERDICT_PENDING_TEXT
                "a later commit has replaced this one. To wait for it: agentctl wait healthy\n");
        return false;
    }
    p->last = p->successor;
    p->applied_at = os_clock_now();
    fprintf(stderr,
            VERDICT_PREFIX "a later push, %.10s, contains this one: they pass or fail together\n",
            p->last);
    return true;
}

/* Reports @status. True: that was the last line. *@held: the commit waits at a gate on a node. */
static bool look(struct progress *p, const json_t *status, bool *held)
{
    const char *self = member_string(json_object_get(status, "self"), "name");
    const json_t *own = verdict_find_state(status, self), *holder;
    struct change_outcome outcome;
    char nodes[LINE_SIZE];
    const char *reason;
    bool runs;

    choose_commit(p, status);
    report_builds(p, status);
    if (print_verdict(p, status))
        return true;
    outcome = app_revisions_judge(status, p->commit);
    holder = report_held(p, status);
    *held = holder != NULL || outcome.result == CHANGE_WAITING;
    if (holder == NULL && member_string(outcome.candidate, "cause")[0] != '\0')
        report_node(p, status, self, member_string(outcome.candidate, "cause"));
    if (holder != NULL && misses_canary(holder)) {
        print_pending(p, member_string(holder, "reason"));
        return true;
    }
    runs = outcome.result == CHANGE_CHECKING || verdict_names(own, "commit", p->commit);
    reason = runs && !*held ? find_awaited(p, status) : NULL;
    p->awaited_looks = reason != NULL ? p->awaited_looks + 1 : 0;
    if (p->awaited_looks >= AWAITED_LOOKS) {
        print_pending(p, reason);
        return true;
    }
    if (runs)
        report_apps(p, status, member_string(own, "commit"));
    if (runs || *held || outcome.result != CHANGE_UNKNOWN ||
        member_string(own, "commit")[0] == '\0')
        p->applied_at = os_clock_now();
    if (mono_diff(os_clock_now(), p->applied_at) >= REPLACED_MS)
        return !follow_successor(p, status);
    update_packages(p, package_line_draw);
    if (mono_diff(os_clock_now(), p->printed_at) < SILENCE_MS)
        return false;
    if (p->packages.shown[0] != '\0') {
        update_packages(p, package_line_erase); /* the next look draws it again */
    } else {
        list_nodes(p, status, false, nodes);
        p->printed_at = os_clock_now();
        fprintf(stderr, VERDICT_PREFIX "  still waiting for %s after %lld s\n", nodes,
                (long long)mono_diff(p->printed_at, p->start) / 1000);
    }
    return false;
}

static void follow(struct progress *p, long seconds)
{
    mono_t limit = mono_add(p->start, PROGRESS_WAIT_MAX_S * 1000LL);
    mono_t end = mono_add(p->start, (seconds > 0 ? seconds : VERDICT_WAIT_S) * 1000LL);
    mono_t answered = p->start;
    struct err err;

    while (!mono_reached(os_clock_now(), mono_min(end, limit)) && !ferror(stderr)) {
        json_t *status = status_poll(p->context, &p->last_status, &err);
        bool held = false, done = false;

        if (status != NULL) {
            answered = os_clock_now();
            done = look(p, status, &held);
            json_decref(status);
        } else if (mono_diff(os_clock_now(), answered) >= AWAY_MS) {
            print_pending(p, err.text);
            done = true;
        }
        if (done)
            return;
        if (held && seconds == 0)
            end = mono_add(os_clock_now(), VERDICT_WAIT_S * 1000LL);
        os_clock_sleep(VERDICT_POLL_MS);
    }
    print_pending(p, "the health check continues without this push");
}

void progress_follow(const struct context *context, const char *commit, long seconds)
{
    progress_follow_all(context, commit, "", seconds);
}

void progress_follow_all(const struct context *context, const char *commit, const char *earlier,
                         long seconds)
{
    mono_t now = os_clock_now();
    struct progress p = {.context = context,
                         .commit = commit,
                         .last = commit,
                         .earlier = earlier,
                         .seen = json_object(),
                         .printed = json_object(),
                         .changed = json_object(),
                         .builds = build_output_new(context),
                         .start = now,
                         .printed_at = now,
                         .applied_at = now};

    fprintf(stderr, VERDICT_PREFIX "waiting for its health check. Ctrl-C ends only the waiting\n");
    follow(&p, seconds);
    json_decref(p.last_status);
    build_output_free(p.builds);
    json_decref(p.packages.steps);
    json_decref(p.seen);
    json_decref(p.printed);
    json_decref(p.changed);
}
