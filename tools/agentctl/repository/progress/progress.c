/* What git push shows after the commit was accepted: each change of its instances, and the outcome.
 * It only reads the commit's record and the status, so ending it changes nothing. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/deploy/git/os_git_merge.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "proto/base/text.h"
#include "tools/agentctl/lib/app_revisions.h"
#include "tools/agentctl/lib/status_poll.h"
#include "tools/agentctl/lib/suggest.h"
#include "tools/agentctl/lib/wait.h"
#include "tools/agentctl/repository/progress/build_output.h"
#include "tools/agentctl/repository/progress/package_line.h"
#include "tools/agentctl/repository/progress/passed.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define SILENCE_MS 15000 /* a line at least so often, which also detects a client that has gone */
#define AWAY_MS 10000    /* the agent may be unreachable so long, as during its restart */
#define AWAITED_LOOKS 10 /* a commit that waits for no node is good before so many looks */
#define START_MS 40000   /* a longer start is unusual, also on a Pi */
#define COPY_MS 10000    /* and so is a longer wait before it */
#define ADVICE_MS 20000  /* an idle program may wait so long for a name server that is down */
#define LINE_SIZE 512

struct progress {
    const struct context *context;
    json_t *last_status;        /* for status_poll */
    char commit[COMMIT_TEXT];   /* the one that is followed now */
    json_t *record;             /* of that commit, at the last look */
    char replaced[COMMIT_TEXT]; /* the first that was followed to its successor, or "" */
    json_t *passed;             /* that of the push's last commit, once it has passed */
    const char *earlier;        /* the push's other commits that are still to be followed */
    const char *app;            /* NULL: the push is one to the cluster's repository */
    enum verdict verdict;       /* of the whole push */
    json_t *seen;               /* subject: its text at the previous look */
    json_t *printed;            /* the lines that were printed, as keys */
    json_t *changed;        /* the names of the workloads that the commit has changed, as keys */
    bool is_brief;          /* it leaves out the steps that every good commit passes */
    bool is_first;          /* it is the first push of .app */
    bool has_timeout;       /* else the time at a gate does not count */
    char advice[LINE_SIZE]; /* of report_port, */
    mono_t advised_at;      /* and since when it holds; 0 ms: it does not */
    mono_t start, printed_at;
    mono_t held_at;         /* when the commit was last seen at a gate */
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

    build_output_poll(p->builds, status, p->record, &lines);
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

/* Every commit waits for its builds on all nodes. If that takes long, break_silence says why. */
static bool is_usual_holdup(const json_t *holdup)
{
    return holdup == NULL || member_is(holdup, "why", "Building") ||
           member_is(holdup, "why", "Waiting");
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
    if (!is_replaced && !(p->app != NULL && is_usual_holdup(holdup)))
        report_once(p, node, reason, true);
}

static bool may_be_starting(const struct progress *p)
{
    return mono_diff(os_clock_now(), p->held_at) < START_MS;
}

/* Every new version waits for the copy of its data, and fails its probe until it has started. */
static bool is_usual_start(const struct progress *p, const json_t *instance)
{
    if (member_true(instance, "waits"))
        return mono_diff(os_clock_now(), p->held_at) < COPY_MS;
    return may_be_starting(p) && !member_is(instance, "state", "backoff");
}

static void report_instance(struct progress *p, const json_t *instance)
{
    const char *state = member_string(instance, "state");
    const char *reason = member_string(instance, "reason");
    char subject[LINE_SIZE], text[LINE_SIZE];

    if (package_line_take(&p->packages, instance))
        return;
    if (p->is_brief && is_usual_start(p, instance))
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
    const char *app = member_string(item, "app");

    if (verdict_has_app(p->record, app))
        return false;
    return p->app != NULL ||
           json_is_object(json_object_get(app_revisions_find(status, app), "candidate"));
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
        if (member_true(app, "waived") && !p->is_brief)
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
    return member_is(json_object_get(state, "holdup"), "why", "CanaryAway");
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

void progress_print_pending(const char *commit, const char *why)
{
    fprintf(stderr,
            VERDICT_PREFIX VERDICT_PENDING_TEXT
            "%s\n" VERDICT_PREFIX
            "the push is pending; to wait for it: %s wait healthy commit=%.10s\n",
            why, suggest_program(), commit);
}

/* Why a changed workload runs nowhere, if a node is away and the live ones have done their part.
 * The commit then waits for that node, for any length of time. NULL: that is not so. */
static const char *find_awaited(const struct progress *p, const json_t *status)
{
    const json_t *item;
    const json_t *wait = json_object_get(p->record, "waitsFor");
    bool away = member_is(wait, "code", "NodeAway");
    size_t i;

    json_array_foreach(json_object_get(status, "apps"), i, item)
    {
        bool is_changed = member_true(item, "changed") && !is_of_other_push(p, status, item);
        const json_t *there =
            member_find(json_object_get(item, "instances"), "node", member_string(wait, "node"));
        bool is_on_failed_card = member_true(there, "nodeAlive") && member_true(there, "kept") &&
                                 member_integer(item, "desired") == 1;

        if (away && is_changed && is_on_failed_card)
            return member_string(wait, "message");
        if (away && is_changed && member_integer(item, "ready") == 0 &&
            member_string(item, "pending")[0] != '\0')
            return member_string(item, "pending");
    }
    return NULL;
}

static void print_set_aside(const struct progress *p, const json_t *status)
{
    const char *app = member_string(p->record, "app");
    char subject[LINE_SIZE];
    const json_t *conflict;

    snprintf(subject, sizeof subject, GIT_CONFLICT_TROUBLE "%s", app);
    conflict = member_find(json_object_get(status, "troubles"), "subject", subject);
    if (conflict != NULL)
        fprintf(stderr, VERDICT_PREFIX VERDICT_PENDING_TEXT "%s\n",
                member_string(conflict, "what"));
    else
        fprintf(stderr,
                VERDICT_PREFIX VERDICT_PENDING_TEXT
                "another Pi got a push to %s at the same time, and this one is set aside. "
                "See %s status\n",
                app, suggest_program());
}

static void print_verdict(struct progress *p, const json_t *status)
{
    const json_t *cause = json_object_get(p->record, "cause");
    char why[LINE_SIZE];

    if (p->verdict == VERDICT_GOOD || p->verdict == VERDICT_DEFERRED) {
        /* The verdict may have come after that status. */
        json_t *newer = status_poll(p->context, &p->last_status, NULL);

        p->verdict = passed_print(&(struct passed_push){p->record, p->app, p->changed},
                                  newer != NULL ? newer : status);
        json_decref(newer);
    } else if (p->verdict == VERDICT_BLOCKED) { /* it may still go live */
        snprintf(why, sizeof why, "%s has not applied commit %s", member_string(cause, "node"),
                 member_string(cause, "message"));
        progress_print_pending(p->commit, why);
    } else if (p->verdict == VERDICT_SET_ASIDE) {
        print_set_aside(p, status);
    } else {
        verdict_print_failure(p->context, p->record, VERDICT_PREFIX,
                              build_output_shown_failure(p->builds));
    }
}

/* Follows the last commit of the push or its successor, and then each earlier commit that is still
 * open or has failed. False: the agent does not answer. */
static bool fetch_record(struct progress *p, struct err *err)
{
    for (;;) {
        enum verdict verdict;
        bool has_passed, is_over;

        json_decref(p->record);
        p->record = verdict_fetch(p->context, p->commit, err);
        verdict = verdict_read(p->record);
        has_passed = verdict == VERDICT_GOOD || verdict == VERDICT_DEFERRED;
        is_over = p->passed != NULL && !member_true(p->record, "current");
        if (p->record == NULL || !(has_passed || is_over))
            return p->record != NULL;
        if (p->passed == NULL)
            p->passed = json_incref(p->record);
        if (strnlen(p->earlier, COMMIT_TEXT) < COMMIT_TEXT)
            break;
        memcpy(p->commit, p->earlier, COMMIT_TEXT - 1);
        p->earlier += COMMIT_TEXT;
    }
    json_decref(p->record);
    p->record = json_incref(p->passed);
    return true;
}

/* The change of one app says what goes on, and not what is missing, while its wait is usual. */
static const char *describe_wait(const struct progress *p)
{
    const json_t *wait = json_object_get(p->record, "waitsFor");
    const char *message = member_string(wait, "message"), *colon = strchr(message, ':');

    if (p->app == NULL)
        return message;
    if (member_is(wait, "code", "NotReady") && may_be_starting(p))
        return "it is starting";
    if (member_is(wait, "code", "Node"))
        return "another Pi has not found it ready yet";
    if (colon != NULL && (member_is(wait, "code", "Build") || member_is(wait, "code", "Gate")))
        return colon + 1 + strspn(colon + 1, " "); /* after the commit's id and state */
    return message;
}

static void break_silence(struct progress *p)
{
    const char *why = describe_wait(p);

    update_packages(p, package_line_draw);
    if (mono_diff(os_clock_now(), p->printed_at) < SILENCE_MS)
        return;
    if (p->packages.shown[0] != '\0') {
        update_packages(p, package_line_erase); /* the next look draws it again */
        return;
    }
    p->printed_at = os_clock_now();
    fprintf(stderr, VERDICT_PREFIX "  still waiting after %lld s%s%s\n",
            (long long)mono_diff(p->printed_at, p->start) / 1000, why[0] != '\0' ? ": " : "", why);
}

/* Prints what an app needs that opens another port than its own, or none. Returns it too if that
 * lasts and the app has no earlier version to go back to, because waiting would show nothing more.
 */
static const char *report_port(struct progress *p, const json_t *status)
{
    const json_t *trouble;
    const char *what, *command;
    char subject[LINE_SIZE];

    if (p->app == NULL)
        return NULL;
    snprintf(subject, sizeof subject, "failing/port/%s", p->app);
    trouble = member_find(json_object_get(status, "troubles"), "subject", subject);
    if (trouble == NULL || mono_is_zero(p->advised_at))
        p->advised_at = trouble != NULL ? os_clock_now() : (mono_t){0};
    if (trouble == NULL)
        return NULL;
    what = member_string(trouble, "what");
    command = member_string(json_array_get(json_object_get(trouble, "commands"), 0), "command");
    if (text_ends_with(what, command))
        snprintf(p->advice, sizeof p->advice, "%s", what);
    else /* long names have cut the sentence */
        snprintf(p->advice, sizeof p->advice, "%.160s\n" VERDICT_PREFIX "  %.300s", what, command);
    report(p, p->app, p->advice);
    return p->is_first && mono_diff(os_clock_now(), p->advised_at) >= ADVICE_MS ? p->advice : NULL;
}

/* Reports a commit without a verdict. Returns why it may get none for a long time, or NULL. */
static const char *report_open(struct progress *p, const json_t *status, bool *held)
{
    const char *self = member_string(json_object_get(status, "self"), "name");
    const json_t *wait = json_object_get(p->record, "waitsFor"), *holder = report_held(p, status);
    bool is_at_gate =
        member_is(p->record, "state", "waiting") || member_is(p->record, "state", "building");
    const char *running = member_string(verdict_find_state(status, self), "commit");
    const char *reason = find_awaited(p, status);
    /* An app waits at a gate while its new database is being checked. */
    bool may_wait_for_own_app =
        p->app != NULL && json_array_size(json_object_get(p->record, "apps")) > 1;

    *held = holder != NULL || is_at_gate;
    if (*held)
        p->held_at = os_clock_now();
    if (holder == NULL && is_at_gate && wait != NULL)
        report_node(p, status, self, member_string(wait, "message"));
    if (member_is(wait, "code", "CanaryAway"))
        return member_string(wait, "message");
    if (holder != NULL && misses_canary(holder))
        return member_string(holder, "reason");
    p->awaited_looks = reason != NULL ? p->awaited_looks + 1 : 0;
    if (p->awaited_looks >= AWAITED_LOOKS)
        return reason;
    if (member_is(p->record, "state", "checking") || may_wait_for_own_app ||
        strcmp(running, p->commit) == 0)
        report_apps(p, status, running);
    reason = *held ? NULL : report_port(p, status); /* at a gate, it is about an earlier push */
    if (reason == NULL)
        break_silence(p);
    return reason;
}

/* A successor of the successor may have taken back what this push has brought. That record then
 * replaces p->record. */
static bool take_undone(struct progress *p)
{
    struct err err;
    json_t *own = p->replaced[0] != '\0' ? verdict_fetch(p->context, p->replaced, &err) : NULL;

    if (verdict_read(own) != VERDICT_UNDONE) {
        json_decref(own);
        return false;
    }
    json_decref(p->record);
    p->record = own;
    return true;
}

/* Reports @status. True: that was the last line. *@held: the commit waits at a gate on a node. */
static bool look(struct progress *p, const json_t *status, bool *held)
{
    enum verdict verdict = verdict_read(p->record);

    report_builds(p, status);
    if (verdict == VERDICT_PENDING) {
        const char *reason = report_open(p, status, held);

        if (reason == p->advice) /* it has the next command */
            fprintf(stderr, VERDICT_PREFIX VERDICT_PENDING_TEXT "%s\n", reason);
        else if (reason != NULL)
            progress_print_pending(p->commit, reason);
        return reason != NULL;
    }
    update_packages(p, package_line_erase);
    if (verdict == VERDICT_REPLACED) {
        if (p->replaced[0] == '\0')
            memcpy(p->replaced, p->commit, sizeof p->replaced);
        snprintf(p->commit, sizeof p->commit, "%s", member_string(p->record, "replacedBy"));
        fprintf(stderr,
                VERDICT_PREFIX
                "a later push, %.10s, contains this one: they pass or fail together\n",
                p->commit);
        return false;
    }
    p->verdict = verdict == VERDICT_GOOD && take_undone(p) ? VERDICT_UNDONE : verdict;
    print_verdict(p, status);
    return true;
}

static mono_t limit_wait(const struct progress *p, mono_t end)
{
    return mono_min(end, mono_add(p->start, PROGRESS_WAIT_MAX_S * 1000LL));
}

static enum wait_state check_push(struct wait *wait, struct err *err)
{
    struct progress *p = wait->subject;
    enum wait_state state = WAIT_SILENT;
    bool held = false;
    json_t *status;

    if (ferror(stderr)) {
        err_set(err, ERR_IO, "the reader has gone");
        return WAIT_FAILED;
    }
    status = status_poll(p->context, &p->last_status, err);
    if (status != NULL && fetch_record(p, err))
        state = look(p, status, &held) ? WAIT_DONE : wait_pending(err, "there is no verdict yet");
    json_decref(status);
    if (held && !p->has_timeout)
        wait->end = limit_wait(p, wait_deadline(VERDICT_WAIT_S * 1000LL));
    return state;
}

static void follow(struct progress *p, long seconds)
{
    int64_t wait_s = seconds > 0 ? seconds : VERDICT_WAIT_S;
    struct wait wait = {p->context, p, limit_wait(p, mono_add(p->start, wait_s * 1000)),
                        VERDICT_POLL_MS, .silence_ms = AWAY_MS};
    struct err err;

    p->has_timeout = seconds != 0;
    if (wait_until(&wait, check_push, &err) == ERR_NONE)
        return;
    progress_print_pending(p->commit, mono_reached(os_clock_now(), wait.end) || ferror(stderr)
                                          ? "the health check continues without this push"
                                          : err.text);
}

/* @p has only the context, and what is to be followed. */
static enum verdict follow_push(struct progress *p, const char *commit, long seconds)
{
    p->seen = json_object();
    p->printed = json_object();
    p->changed = json_object();
    p->builds = build_output_new(p->context);
    p->start = p->printed_at = p->held_at = os_clock_now();
    snprintf(p->commit, sizeof p->commit, "%s", commit);
    fprintf(stderr, VERDICT_PREFIX "waiting for its health check%s\n",
            suggest_unless_page(". Ctrl-C ends only the waiting"));
    follow(p, seconds);
    json_decref(p->last_status);
    json_decref(p->record);
    json_decref(p->passed);
    build_output_free(p->builds);
    json_decref(p->packages.steps);
    json_decref(p->seen);
    json_decref(p->printed);
    json_decref(p->changed);
    return p->verdict;
}

enum verdict progress_follow_app(const struct context *context, const char *commit, const char *app,
                                 long seconds)
{
    /* An entry of the catalogue may have many workloads, which get ready one by one. */
    bool is_add = context->line != NULL && text_equals(context->line->name, "add");
    bool is_brief = !is_add || option_given(context, "--for");
    struct progress p = {.context = context, .earlier = "", .app = app, .is_brief = is_brief};

    return follow_push(&p, commit, seconds);
}

enum verdict progress_follow_push(const struct context *context, const char *commit,
                                  const char *app, bool is_first, long seconds)
{
    struct progress p = {
        .context = context, .earlier = "", .app = app, .is_brief = true, .is_first = is_first};

    return follow_push(&p, commit, seconds);
}

void progress_follow_all(const struct context *context, const char *commit, const char *earlier,
                         long seconds)
{
    struct progress p = {.context = context, .earlier = earlier};

    (void)follow_push(&p, commit, seconds);
}
