/* agentctl wait, sync: until the flock is as wanted. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_clock.h"
#include "tools/agentctl/lib/app_revisions.h"
#include "tools/agentctl/lib/wait.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define REMOTE_S 60 /* sync waits at least this long for the remotes */

struct condition {
    bool healthy;       /* all is good, and no living node has its commit on probation */
    long members;       /* this many alive; 0: not asked */
    const char *commit; /* applied by every living node; NULL: not asked */
    bool drained;       /* the asked node holds no address and runs nothing */
    bool settled;       /* no living node has pending work */
};

/* Errors: ERR_BUSY, with the first pending work; and those of the request. */
static int check_settled(const struct context *context, struct err *err)
{
    json_t *list = NULL;
    int rc = client_request(context, "GET", "/v1/pending", NULL, &list, NULL, err);
    const json_t *first = json_array_get(json_object_get(list, "items"), 0);
    const char *subject = member_string(first, "subject");

    if (rc == ERR_NONE && first != NULL)
        rc = err_set(err, ERR_BUSY, "%s has pending work: %s%s%s", member_string(first, "node"),
                     member_string(first, "code"), subject[0] != '\0' ? ": " : "", subject);
    json_decref(list);
    return rc;
}

static bool is_drained(const struct context *context, const json_t *status)
{
    const char *self = member_string(json_object_get(status, "self"), "name");
    json_t *apps;
    const json_t *item;
    const json_t *instance;
    bool empty;
    size_t i;
    size_t k;

    json_array_foreach(json_object_get(status, "vips"), i, item)
    {
        if (member_true(item, "here") && !member_true(item, "pair")) /* its instance counts */
            return false;
    }
    json_array_foreach(json_object_get(status, "data"), i, item)
    {
        if (member_true(item, "moves") && member_is(item, "node", self))
            return false;
    }
    apps = client_get(context, "/v1/apps", NULL);
    empty = apps != NULL;
    json_array_foreach(json_object_get(apps, "items"), i, item)
    {
        json_array_foreach(json_object_get(item, "instances"), k, instance)
        {
            if (strcmp(member_string(instance, "node"), self) == 0 &&
                json_is_integer(json_object_get(instance, "pid")) &&
                !json_is_true(json_object_get(instance, "kept")))
                empty = false;
        }
    }
    json_decref(apps);
    return empty;
}

/* The record of an app that runs something older than Git has because its change failed, if that
 * keeps @c from holding; else NULL. Until the commit is here, it may bring the fix. */
static const json_t *find_held_back(const struct condition *c, const json_t *status,
                                    const json_t *record)
{
    const char *self = member_string(json_object_get(status, "self"), "name");

    if (!c->healthy || c->commit == NULL)
        return NULL;
    if (!verdict_names(verdict_find_state(status, self), "commit", c->commit) &&
        verdict_exit_status(verdict_read(record)) != 0)
        return NULL;
    return app_revisions_find_state(status, "failed");
}

static int fail_held_back(const json_t *app)
{
    const json_t *candidate = json_object_get(app, "candidate");

    return fail_with(
        ERR_DEGRADED,
        "%s is held back, because its revision %.10s has failed: %s. Push a fix for it",
        member_string(app, "app"), member_string(candidate, "revision"),
        member_string(candidate, "cause"));
}

static bool holds(const struct condition *c, const json_t *status, const json_t *record)
{
    const json_t *nodes = json_object_get(status, "nodes");
    const json_t *node;
    /* A push to another app may have overtaken it. */
    bool has_passed = verdict_read(record) == VERDICT_GOOD && member_true(record, "current");
    long alive = 0;
    size_t i;

    json_array_foreach(nodes, i, node)
    {
        const json_t *commit = json_object_get(node, "commit");
        if (strcmp(member_string(node, "state"), "alive") != 0)
            continue;
        alive++;
        if (c->commit != NULL && !has_passed &&
            strcmp(member_string(node, "role"), "witness") != 0 &&
            strncmp(member_string(commit, "commit"), c->commit, strlen(c->commit)) != 0)
            return false;
    }
    if (find_held_back(c, status, record) != NULL || (c->healthy && app_revisions_are_open(status)))
        return false;
    if ((c->members > 0 && alive < c->members) || (c->healthy && app_revisions_await_node(status)))
        return false;
    return !c->healthy || strcmp(member_string(status, "health"), "ok") == 0;
}

/* Reads the status, and the record of the commit @followed unless that is "". A commit that a later
 * one contains gets the verdict of that one, which is followed from then on. */
static int fetch_state(const struct context *context, char followed[COMMIT_TEXT], json_t **status,
                       json_t **record, struct err *err)
{
    int rc = client_request(context, "GET", "/v1/status", NULL, status, NULL, err);

    if (rc != ERR_NONE || followed[0] == '\0')
        return rc;
    *record = verdict_fetch(context, followed, err);
    if (verdict_read(*record) == VERDICT_REPLACED)
        snprintf(followed, COMMIT_TEXT, "%s", member_string(*record, "replacedBy"));
    return *record != NULL ? ERR_NONE : err->code;
}

/* If @c, which does not hold, never will, says why and returns the exit status; else 0. */
static int report_failure(const struct context *context, const struct condition *c,
                          const json_t *status, const json_t *record)
{
    enum verdict verdict = verdict_read(record);
    bool is_checking = verdict_on_probation(status) != NULL;
    bool has_failed = c->commit != NULL
                          ? verdict == VERDICT_ROLLED_BACK || verdict == VERDICT_UNDONE
                          : verdict == VERDICT_ROLLED_BACK && !is_checking;
    const json_t *held = is_checking ? NULL : find_held_back(c, status, record);
    const char *self = member_string(json_object_get(status, "self"), "name");
    bool is_over =
        verdict == VERDICT_GOOD && json_is_false(json_object_get(record, "current")) &&
        !verdict_names(verdict_find_state(status, self), "commit", member_string(record, "commit"));
    const char *later = NULL;
    json_t *failed = NULL;
    struct err err;

    if (c->healthy && record != NULL)
        later = verdict_replaced(status, member_string(record, "commit"));
    if (has_failed)
        failed = json_incref((json_t *)record);
    else if (later != NULL)
        failed = verdict_fetch(context, later, &err);
    has_failed = verdict_has_failed(verdict_read(failed));
    if (has_failed)
        verdict_print_failure(context, failed, "agentctl: ", "");
    json_decref(failed);
    if (has_failed)
        return err_exit_status(ERR_DEGRADED);
    if (held != NULL)
        return fail_held_back(held);
    if (c->commit != NULL && is_over && !is_checking)
        return fail_with(
            ERR_TIMEOUT,
            "%.10s has passed, but a later release has replaced it. See agentctl history",
            c->commit);
    return 0;
}

struct awaited {
    const struct condition *condition;
    mono_t start;
    char headline[ERR_TEXT_MAX], followed[COMMIT_TEXT];
    int failure; /* the exit status, once it has been reported */
};

static void follow_probation(struct wait *wait, const json_t *status)
{
    struct awaited *a = wait->subject;
    const char *probation = a->condition->healthy ? verdict_on_probation(status) : NULL;

    /* A rollback from before this command does not count, because its fix may be on the way. */
    if (probation != NULL && a->condition->commit == NULL)
        snprintf(a->followed, sizeof a->followed, "%s", probation);
    /* The default timeout is shorter than a health check, so it starts when that ends. */
    if (probation != NULL && !wait->context->timeout_given)
        wait->end = mono_min(wait_deadline(wait->context->timeout_s * 1000LL),
                             mono_add(a->start, VERDICT_WAIT_S * 1000LL));
}

static enum wait_state check_condition(struct wait *wait, struct err *err)
{
    const struct context *context = wait->context;
    struct awaited *a = wait->subject;
    const struct condition *c = a->condition;
    json_t *status = NULL, *record = NULL;
    int rc = fetch_state(context, a->followed, &status, &record, err);
    bool met =
        rc == ERR_NONE && holds(c, status, record) && (!c->drained || is_drained(context, status));
    bool shows_progress = !context->quiet && isatty(STDERR_FILENO);
    const char *now;

    if (met && c->settled) {
        rc = check_settled(context, err);
        met = rc == ERR_NONE;
    }
    now = rc == ERR_NONE ? member_string(status, "headline") : err->text;
    a->failure = met ? 0 : report_failure(context, c, status, record);
    follow_probation(wait, status);
    if (!met && a->failure == 0 && shows_progress && strcmp(a->headline, now) != 0)
        fprintf(stderr, "waiting: %s\n", now);
    snprintf(a->headline, sizeof a->headline, "%s", now);
    if (met && context->json)
        print_json(context, status);
    else if (met && !context->quiet)
        printf("%s\n", a->headline);
    json_decref(record);
    json_decref(status);
    if (a->failure == 0 && rc == ERR_DENIED)
        a->failure = fail(err);
    return met || a->failure != 0 ? WAIT_DONE : wait_pending(err, "%s", a->headline);
}

/* Polls until @c holds, or its commit is rolled back; says on a terminal what is still missing. */
static int await(const struct context *context, const struct condition *c)
{
    struct awaited a = {c, .start = os_clock_now()};
    struct wait wait = {context, &a, mono_add(a.start, context->timeout_s * 1000LL),
                        .interval_ms = VERDICT_POLL_MS};

    snprintf(a.followed, sizeof a.followed, "%s", c->commit != NULL ? c->commit : "");
    if (wait_until(&wait, check_condition, NULL) == ERR_NONE)
        return a.failure;
    return fail_with(ERR_TIMEOUT, "after %lld s: %s",
                     (long long)mono_diff(wait.end, a.start) / 1000, a.headline);
}

static int cmd_wait(const struct context *context, int argc, char **argv)
{
    struct condition c = {0};

    if (argc < 1)
        return usage("wait",
                     "needs a condition: healthy, settled, drained, members=N or commit=REV");
    for (int i = 0; i < argc; i++) {
        if (strcmp(argv[i], "healthy") == 0)
            c.healthy = true;
        else if (strcmp(argv[i], "drained") == 0)
            c.drained = true;
        else if (strcmp(argv[i], "settled") == 0)
            c.settled = true;
        else if (strncmp(argv[i], "members=", 8) == 0 && strtol(argv[i] + 8, NULL, 10) > 0)
            c.members = strtol(argv[i] + 8, NULL, 10);
        else if (strncmp(argv[i], "commit=", 7) == 0 && strlen(argv[i]) > 10)
            c.commit = argv[i] + 7;
        else
            return usage("wait", "has no condition \"%s\"", argv[i]);
    }
    return await(context, &c);
}

static int cmd_sync(const struct context *context, int argc, char **argv)
{
    struct context patient = *context;
    struct condition c = {.healthy = true};
    bool wait = option_given(context, "--wait");
    json_t *document = NULL;
    char commit[64];
    struct err err;
    bool silent;

    if (argc > 0)
        return usage("sync", "does not understand \"%s\"", argv[0]);
    if (patient.timeout_s < REMOTE_S)
        patient.timeout_s = REMOTE_S;
    if (client_post(&patient, "/v1/sync?remotes=1", NULL, &document, &err) != ERR_NONE)
        return fail(&err);
    snprintf(commit, sizeof commit, "%s", member_string(document, "commit"));
    silent = member_string(document, "remoteError")[0] != '\0';
    if (silent)
        fprintf(stderr, "agentctl sync: no Git remote is reachable: %s\n",
                member_string(document, "remoteError"));
    if (!wait || silent) {
        if (context->json)
            print_json(context, document);
        else if (!context->quiet)
            printf("%s\n", member_string(document, "message"));
        json_decref(document);
        return silent ? err_exit_status(ERR_DEGRADED) : 0;
    }
    json_decref(document);
    if (commit[0] != '\0')
        c.commit = commit;
    return await(context, &c);
}

static const struct command_option sync_options[] = {
    {"--wait", .help = "wait until the commit has passed its health check"},
    {0},
};

const struct command sync_command = {
    .name = "sync",
    .arguments = "[--wait]",
    .summary = "apply the latest commit of the repository's branch now",
    .help = "--wait waits until every live node has applied it, it can no longer be rolled\n"
            "back, and all is good. Without --timeout, it waits up to five minutes while the\n"
            "commit's health check runs. If the commit is rolled back, it prints the cause\n"
            "and exits with 3.\n",
    .examples = "  agentctl sync\n"
                "  agentctl --timeout 60 sync --wait\n",
    .options = sync_options,
    .run = cmd_sync,
};

const struct command wait_command = {
    .name = "wait",
    .arguments = "CONDITION...",
    .summary = "wait until: healthy, settled, drained, members=N, commit=REV",
    .help = "healthy: all is good, and the commit has passed its health check. Without\n"
            "--timeout, it waits up to five minutes while that check runs. If the commit is\n"
            "rolled back meanwhile, it prints the cause and exits with 3.\n"
            "commit=REV: every live node has applied that commit. Exits with 3 at once if\n"
            "that commit was rolled back. With healthy, it also exits with 3 while an app\n"
            "runs something older because its change has failed.\n"
            "settled: no live node has pending work, such as a health check, a build, a\n"
            "reload of the reverse proxy or a backup. A settled cluster may be unhealthy.\n"
            "drained: the node that agentctl talks to holds no virtual IP, and runs only\n"
            "instances that stay with their data.\n",
    .examples = "  agentctl --timeout 30 wait members=2 healthy\n"
                "  agentctl wait healthy commit=$(git rev-parse HEAD)\n",
    .run = cmd_wait,
};
