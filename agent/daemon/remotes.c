#include "agent/daemon/remotes.h"

#include <stdio.h>
#include <string.h>

#include "agent/cluster/trust/trust.h"
#include "agent/core/commit/merger.h"
#include "agent/runtime/task.h"
#include "agent/supervisor/instance/instance_secret.h"
#include "agent/sys/os_clock.h"
#include "proto/base/shorten.h"

#define FIRST_POLL_MS 1000
#define GRACE_POLLS 4     /* poll periods without an answer before it counts as a problem */
#define REFUSED_POLLS 10  /* between two pushes of a commit that was refused */
#define UNOPENED_MS 1000  /* between the first tries to open a new connection */
#define UNOPENED_POLLS 60 /* of those, before it counts as a problem */
#define TROUBLE_SILENT "remote"

_Static_assert(NODE_ID_TEXT <= CONNECTION_ID_MAX, "a connection names its cluster by such an id");

static void on_timer(uv_timer_t *timer);

/* ---- the connection's values ---- */

static const struct desired_secret *find_connection(const struct desired *desired)
{
    const struct desired_secret *secret =
        desired != NULL ? desired_secret(desired, REMOTE_NAME) : NULL;

    return secret != NULL && strcmp(secret->app, REMOTE_NAME) == 0 ? secret : NULL;
}

static uint64_t digest_connection(const struct desired *desired)
{
    const struct desired_secret *secret = find_connection(desired);

    return secret != NULL ? secret->digest | 1U : 0;
}

static int open_value(const struct self *self, const char *name, char *value, size_t size,
                      struct err *err)
{
    char reference[sizeof REMOTE_NAME + 32], *filled = NULL;
    int rc;

    snprintf(reference, sizeof reference, "${secret:" REMOTE_NAME "/%s}", name);
    rc = instance_secret_text(&self->identity, node_desired(self->node), reference, &filled, err);
    if (rc == ERR_NONE && (filled == NULL || filled[0] == '\0' || strlen(filled) >= size))
        rc = err_set(err, ERR_INVALID, "its value %s is empty or too long", name);
    else if (rc == ERR_NONE)
        memcpy(value, filled, strlen(filled) + 1);
    instance_secret_free(filled);
    return rc;
}

static int open_branch(const struct self *self, struct connection *connection, struct err *err)
{
    char *branch = connection->branch;

    connection->is_without_history =
        open_value(self, CONNECTION_SNAPSHOT_BRANCH, branch, GIT_BRANCH_MAX, err) == ERR_NONE;
    return connection->is_without_history
               ? ERR_NONE
               : open_value(self, CONNECTION_BRANCH, branch, GIT_BRANCH_MAX, err);
}

int remotes_read_connection(const struct remotes *remotes, struct connection *connection,
                            struct err *err)
{
    const struct self *self = remotes->self;
    const struct {
        const char *name;
        char *value;
        size_t size;
    } values[] = {{"url", connection->url, sizeof connection->url},
                  {"key", connection->key, sizeof connection->key},
                  {"hostKey", connection->host_key, sizeof connection->host_key},
                  {"cluster", connection->cluster, sizeof connection->cluster},
                  {"id", connection->id, sizeof connection->id},
                  {"withSecrets", connection->with_secrets, sizeof connection->with_secrets}};
    char web_url[REMOTE_WEB_URL_MAX];

    if (remotes->head_digest == 0)
        return err_set(err, ERR_NOTFOUND, "no Git remote is connected");
    /* Only the applied state has the keys of a later card. If the head has ended or replaced its
     * connection, that one must not get the head. */
    if (digest_connection(node_desired(self->node)) != remotes->head_digest)
        return err_set(err, ERR_BUSY, "its commit is not applied yet");
    for (size_t i = 0; i < sizeof values / sizeof values[0]; i++)
        if (open_value(self, values[i].name, values[i].value, values[i].size, err) != ERR_NONE)
            return err->code = ERR_DENIED;
    if (open_branch(self, connection, err) != ERR_NONE)
        return err->code = ERR_DENIED;
    return remote_check_url(connection->url, web_url, err);
}

void remotes_name_cluster(const struct remotes *remotes, char id[CONNECTION_ID_MAX])
{
    const uint8_t *first_key = trust_find_first_key(remotes->trust);

    node_id_format(keys_node_id(first_key != NULL ? first_key : remotes->trust->cluster_key), id);
}

struct connection_site remotes_find_site(const struct remotes *remotes)
{
    return (struct connection_site){.repo = remotes->repo,
                                    .run_dir = remotes->self->config->run_dir,
                                    .state_dir = remotes->self->config->state_dir,
                                    .cancel = &remotes->is_closing};
}

/* ---- reports ---- */

static void set_state(struct remotes *remotes, enum remote_state state, const char *said)
{
    struct problem problem;
    const char *trouble;

    remote_clean_message(said, remotes->message, sizeof remotes->message);
    trouble = remote_describe(state, remotes->message, &problem);
    if (remotes->trouble != NULL && !text_equals(trouble, remotes->trouble))
        queue_trouble(remotes->queue, remotes->trouble, NULL);
    if (trouble != NULL)
        queue_problem(remotes->queue, trouble, &problem);
    remotes->trouble = trouble;
    remotes->state = state;
}

/* @reason: why no remote has answered, or NULL. */
static void note_answer(struct remotes *remotes, const char *reason)
{
    if (reason == NULL)
        remotes->answered_s = os_clock_wall_ms() / 1000;
    else if (!remotes->is_silent)
        remotes->silent_since = os_clock_now();
    if (reason == NULL && remotes->is_silent)
        journal_report(remotes->journal, EFFECT_INFO, "remote", "the remote answers again");
    snprintf(remotes->silence, sizeof remotes->silence, "%s", reason != NULL ? reason : "");
    remotes->is_silent = reason != NULL;
}

/* ---- the schedule ---- */

static void schedule(struct remotes *remotes, uint64_t delay_ms)
{
    if (!remotes->is_closing)
        uv_timer_start(&remotes->timer, on_timer, delay_ms, 0);
}

/* With 10% jitter, so that the nodes do not all poll at once. */
static void schedule_next(struct remotes *remotes)
{
    uint64_t period = (uint64_t)remotes->self->config->repository.poll_s * 1000;
    uint32_t random;

    keys_random(&random, sizeof random);
    schedule(remotes, period - period / 10 + random % (period / 5));
}

static void end_poll(struct remotes *remotes)
{
    remotes->is_polling = false;
    schedule_next(remotes);
    remotes_resume(remotes);
    remotes->idle(remotes->context);
}

int remotes_need_worker(struct remotes *remotes, struct err *err)
{
    if (remotes->is_closing)
        return err_set(err, ERR_BUSY, "agentd is stopping");
    return remotes->worker != NULL
               ? ERR_NONE
               : worker_create(remotes->self->loop, NULL, &remotes->worker, err);
}

static void start_task(struct remotes *remotes, void (*run)(void *value, struct store *store),
                       void (*done)(void *value), const void *value, size_t size)
{
    struct err err;

    remotes->is_polling = remotes_need_worker(remotes, &err) == ERR_NONE &&
                          task_start(remotes->worker, run, done, value, size, &err) == ERR_NONE;
    if (remotes->is_polling)
        return;
    journal_report(remotes->journal, EFFECT_WARNING, "remote", "%s", err.text);
    schedule_next(remotes);
}

/* ---- the remotes of agent.yaml ---- */

struct pull {
    struct remotes *remotes;
    struct effect_load offer;
    int rc;
    struct err err;
};

/* Asks them in their order until one answers. */
static void run_pull(void *value, struct store *store)
{
    struct pull *pull = value;
    const struct config *config = pull->remotes->self->config;

    (void)store;
    for (size_t i = 0; i < config->repository.remote_count && pull->rc != ERR_NONE; i++) {
        const struct config_remote *written = &config->repository.remotes[i];
        const struct git_remote remote = {.url = written->url,
                                          .branch = written->branch,
                                          .key = written->key,
                                          .known_hosts = written->known_hosts,
                                          .ca_file = written->ca_file,
                                          .cancel = &pull->remotes->is_closing};

        pull->rc =
            git_fetch_remote(pull->remotes->repo, &remote, pull->offer.commit, NULL, &pull->err);
    }
}

static void report_silence(struct remotes *remotes, const char *reason)
{
    int64_t grace_ms = GRACE_POLLS * 1000LL * remotes->self->config->repository.poll_s;
    char what[VALUE_REASON_MAX];

    if (!remotes->is_silent)
        journal_report(remotes->journal, EFFECT_WARNING, "remote",
                       "no remote answers, but you can push to a node: %s", reason);
    note_answer(remotes, reason);
    if (mono_diff(os_clock_now(), remotes->silent_since) < grace_ms)
        return;
    shorten_format(what, sizeof what, "no remote answers: %s", reason);
    queue_trouble(remotes->queue, TROUBLE_SILENT, what);
}

static void on_pulled(void *value)
{
    struct pull *pull = value;
    struct remotes *remotes = pull->remotes;
    bool is_current = !remotes->is_closing && remotes_are_read_only(remotes);

    if (is_current && pull->rc != ERR_NONE) {
        report_silence(remotes, pull->err.text);
    } else if (is_current) {
        note_answer(remotes, NULL);
        queue_trouble(remotes->queue, TROUBLE_SILENT, NULL);
        uv_sync_offer(remotes->sync, &pull->offer);
    }
    end_poll(remotes);
}

static void start_pull(struct remotes *remotes)
{
    const struct pull pull = {
        .remotes = remotes, .offer = {.merge = LOAD_MERGE_NEVER}, .rc = ERR_UNREACHABLE};

    start_task(remotes, run_pull, on_pulled, &pull, sizeof pull);
}

/* ---- the connected remote ---- */

struct exchange_task {
    struct remotes *remotes;
    uint64_t digest; /* of the connection */
    struct connection_site site;
    struct connection connection;
    struct exchange exchange;
};

static void run_exchange(void *value, struct store *store)
{
    struct exchange_task *task = value;

    (void)store;
    connection_discard_unused_key(&task->site);
    connection_exchange(&task->site, &task->connection, &task->exchange);
}

/* The node that merges for the peers merges for the remote too, and any other at its second try. */
static void offer_commit(struct remotes *remotes, const char commit[COMMIT_TEXT])
{
    struct effect_load offer = {0};

    memcpy(offer.commit, commit, sizeof offer.commit);
    merger_plan(node_commits(remotes->self->node), remotes->has_left_merge ? MERGER_PATIENCE_MS : 0,
                &offer);
    uv_sync_offer(remotes->sync, &offer);
}

void remotes_take_result(struct remotes *remotes, enum offer_result result, const char *reason)
{
    remotes->is_polling = false;
    remotes->has_left_merge = result == OFFER_LATER;
    if (result == OFFER_DIVERGED)
        set_state(remotes, REMOTE_DIVERGED, reason);
    else if (result == OFFER_REFUSED)
        set_state(remotes, REMOTE_COMMIT_REFUSED, reason);
    else
        set_state(remotes, REMOTE_SYNCING, "");
    if (result == OFFER_LATER)
        schedule(remotes, MERGER_PATIENCE_MS);
    else
        schedule_next(remotes);
}

static void take_exchange(struct remotes *remotes, const struct exchange *exchange)
{
    /* A key that may only read is refused before any file is sent, so that retry costs nothing. */
    bool is_costly = remote_is_push_refusal(exchange->state) && exchange->state != REMOTE_READ_ONLY;
    bool is_outdated = strcmp(exchange->head, remotes->head) != 0;

    if (exchange->has_pushed)
        journal_report(remotes->journal, EFFECT_INFO, "remote",
                       "commit %.10s was pushed to the Git remote", exchange->head);
    remotes->has_left_merge = false;
    if (exchange->state == REMOTE_BEHIND) /* the last refusal stands */
        return;
    remotes->polls_until_push = is_costly && !remotes->is_wanted ? REFUSED_POLLS : 0;
    set_state(remotes,
              exchange->state == REMOTE_IN_SYNC && is_outdated ? REMOTE_SYNCING : exchange->state,
              exchange->said);
}

static void on_exchanged(void *value)
{
    const struct exchange_task *task = value;
    const struct exchange *exchange = &task->exchange;
    struct remotes *remotes = task->remotes;

    if (remotes->is_closing || task->digest != remotes->head_digest) {
        end_poll(remotes);
        return;
    }
    if (exchange->has_answered)
        memcpy(remotes->commit, exchange->commit, sizeof remotes->commit);
    if (exchange->state == REMOTE_AHEAD) {
        note_answer(remotes, NULL);
        remotes->polls_until_push = 0;
        offer_commit(remotes, exchange->local);
        return;
    }
    take_exchange(remotes, exchange);
    note_answer(remotes, exchange->has_answered ? NULL : remotes->message);
    end_poll(remotes);
}

static bool is_reported_elsewhere(const struct self *self, const char *subject)
{
    struct status *status = self_status(self);
    bool is_found = status == NULL;

    for (size_t i = 0; !is_found && i < status->trouble_count; i++)
        is_found = strcmp(status->troubles[i].subject, subject) == 0 &&
                   strcmp(status->troubles[i].node_name, self->name) != 0;
    status_free(status);
    return is_found;
}

/* False: .state says why this node does not use the connection. */
static bool open_connection(struct remotes *remotes, struct connection *connection)
{
    char cluster[CONNECTION_ID_MAX];
    struct err err;

    if (git_is_strict(remotes->repo)) {
        set_state(remotes, REMOTE_SIGNED, "");
        return false;
    }
    if (remotes_read_connection(remotes, connection, &err) != ERR_NONE) {
        if (remotes->polls_unopened == UNOPENED_POLLS)
            set_state(remotes, REMOTE_SEALED, err.text);
        else
            remotes->polls_unopened++;
        return false;
    }
    remotes->polls_unopened = 0;
    /* A cluster that is recovered for a rehearsal has the connection of one that still runs. */
    remotes_name_cluster(remotes, cluster);
    if (strcmp(cluster, connection->cluster) == 0)
        return true;
    set_state(remotes, REMOTE_OTHER_CLUSTER, "");
    return false;
}

static bool start_exchange(struct remotes *remotes)
{
    struct exchange_task task = {
        .remotes = remotes, .digest = remotes->head_digest, .site = remotes_find_site(remotes)};
    bool is_open = open_connection(remotes, &task.connection);

    if (is_open) {
        memcpy(task.exchange.head, remotes->head, COMMIT_TEXT);
        task.exchange.is_rewritten_elsewhere =
            is_reported_elsewhere(remotes->self, REMOTE_TROUBLE_REWRITTEN);
        task.exchange.may_push = remotes->polls_until_push == 0;
        if (remotes->polls_until_push > 0)
            remotes->polls_until_push--;
        start_task(remotes, run_exchange, on_exchanged, &task, sizeof task);
    }
    keys_wipe(&task.connection, sizeof task.connection);
    return is_open;
}

/* ---- polls ---- */

static void start_poll(struct remotes *remotes)
{
    bool is_member = remotes->self->node != NULL;

    remotes->is_wanted = false;
    if (is_member && remotes->head_digest != 0 && start_exchange(remotes))
        return;
    if (is_member && remotes_are_read_only(remotes))
        start_pull(remotes);
    else if (remotes->head_digest != 0 && remotes->state == REMOTE_SYNCING)
        schedule(remotes, UNOPENED_MS);
    else if (remotes->head_digest != 0 || remotes->self->config->repository.remote_count > 0)
        schedule_next(remotes);
}

static void on_timer(uv_timer_t *timer)
{
    struct remotes *remotes = timer->data;

    if (!remotes->is_polling)
        start_poll(remotes);
}

void remotes_resume(struct remotes *remotes)
{
    if (remotes->is_wanted && !remotes->is_polling && !remotes->is_closing)
        start_poll(remotes);
}

void remotes_poll(struct remotes *remotes)
{
    remotes->is_wanted = true;
    remotes->polls_until_push = 0;
    remotes_resume(remotes);
}

void remotes_check(struct remotes *remotes)
{
    bool was_alone = remotes->is_alone_in_trouble;

    if (remotes->is_polling || remotes->is_closing)
        return;
    remotes->is_alone_in_trouble =
        remotes->trouble != NULL && !is_reported_elsewhere(remotes->self, remotes->trouble);
    if (remotes->is_alone_in_trouble && !was_alone)
        start_poll(remotes);
}

void remotes_note_head(struct remotes *remotes, const struct desired *head)
{
    uint64_t digest = digest_connection(head);
    bool is_other_connection = digest != remotes->head_digest;

    snprintf(remotes->head, sizeof remotes->head, "%s", head->commit);
    remotes->head_digest = digest;
    if (is_other_connection) {
        queue_trouble(remotes->queue, TROUBLE_SILENT, NULL);
        remotes->is_silent = false;
        remotes->commit[0] = '\0';
        remotes->polls_unopened = 0;
    }
    if (is_other_connection || remotes->state == REMOTE_IN_SYNC)
        set_state(remotes, REMOTE_SYNCING, "");
    remotes->polls_until_push = 0;
    remotes->is_wanted = remotes->is_wanted || is_other_connection || digest != 0;
}

bool remotes_are_busy(const struct remotes *remotes)
{
    return (remotes->is_polling || remotes->is_wanted) && !remotes->is_closing;
}

bool remotes_is_connected(const struct remotes *remotes)
{
    return remotes->head_digest != 0 && remotes->state != REMOTE_OTHER_CLUSTER &&
           !git_is_strict(remotes->repo);
}

bool remotes_are_read_only(const struct remotes *remotes)
{
    return remotes->self->config->repository.remote_count > 0 && !remotes_is_connected(remotes);
}

void remotes_open(struct remotes *remotes, struct uv_sync *sync)
{
    remotes->sync = sync;
    uv_timer_init(remotes->self->loop, &remotes->timer);
    remotes->timer.data = remotes;
    if (remotes->self->config->repository.remote_count > 0)
        schedule(remotes, FIRST_POLL_MS);
}

void remotes_close(struct remotes *remotes)
{
    remotes->is_closing = true;
}
