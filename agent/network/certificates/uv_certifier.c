#include "agent/network/certificates/uv_certifier.h"

#include <stdlib.h>
#include <string.h>

#include "agent/network/certificates/os_saved.h"
#include "agent/network/certificates/os_time_service.h"
#include "agent/runtime/task.h"
#include "agent/sys/os_clock.h"

#define COALESCE_MS 5
#define BUSY_MS 250   /* between checks while something is awaited */
#define IDLE_MS 30000 /* and otherwise: the clock may be set, and members may leave */
#define FETCH_RETRY_MS 2000
#define SAVE_RETRY_MS 60000
#define MISSING_MS 1000 /* is not reported: the cluster CA takes less */

static void on_timer(uv_timer_t *timer);

void certifier_wake(struct certifier *certifier, int64_t delay_ms)
{
    if (certifier->open && (!uv_is_active((uv_handle_t *)&certifier->timer) ||
                            uv_timer_get_due_in(&certifier->timer) > (uint64_t)delay_ms))
        uv_timer_start(&certifier->timer, on_timer, (uint64_t)delay_ms, 0);
}

/* ---- the disk ---- */

struct saving {
    struct certifier *certifier;
    struct text plain;
    struct err err;
};

static void run_save(void *value, struct store *store)
{
    struct saving *saving = value;
    const struct self *self = saving->certifier->self;

    (void)store;
    (void)os_certificates_save(self->config->state_dir, self->identity.public_key, &saving->plain,
                               &saving->err);
}

static void on_saved(void *value)
{
    struct saving *saving = value;
    struct certifier *certifier = saving->certifier;

    entries_wipe(&saving->plain);
    certifier->saving = false;
    if (saving->err.code != ERR_NONE) {
        journal_report(certifier->journal, EFFECT_WARNING, "https",
                       "the certificates are served, but not stored: %s", saving->err.text);
        certifier->saved = 0;
        certifier->save_after = mono_add(os_clock_now(), SAVE_RETRY_MS);
    }
    certifier_wake(certifier, 0);
}

static void save(struct certifier *certifier, uint64_t digest)
{
    struct saving saving = {.certifier = certifier};

    if (certifier->saving || digest == certifier->saved ||
        !mono_reached(os_clock_now(), certifier->save_after))
        return;
    certifier->saving = true;
    certifier->saved = digest;
    entries_format(&certifier->entries, &saving.plain);
    if (task_start(*certifier->disk, run_save, on_saved, &saving, sizeof saving, &saving.err) !=
        ERR_NONE)
        on_saved(&saving);
}

/* ---- the other members ---- */

char *certifier_serve(void *context, node_id peer, struct err *err)
{
    const struct certifier *certifier = context;
    const struct node *node = certifier->self->node;
    const struct value_head *head = node != NULL ? node_peer(node, peer) : NULL;
    struct text text = {0};

    if (head == NULL || head->role == VALUE_ROLE_WITNESS || !certifier->open) {
        err_set(err, ERR_DENIED, "only nodes that run the reverse proxy get certificates");
        return NULL;
    }
    entries_format(&certifier->entries, &text);
    if (text.failed)
        err_set(err, ERR_NOMEM, "send the certificates: %s", err_text(ERR_NOMEM));
    return text_take(&text);
}

static void on_fetched(void *context, int code, uint8_t *data, size_t size, const char *reason)
{
    struct certifier *certifier = context;
    const struct desired *desired = certifier->open ? node_desired(certifier->self->node) : NULL;
    struct text text = {0};

    (void)reason;
    if (code == ERR_NONE && desired != NULL)
        code = text_append(&text, data, size) && text.data != NULL
                   ? entries_parse(&certifier->entries, text.data,
                                   desired_certificates(desired).generation)
                   : ERR_NOMEM;
    if (code != ERR_NONE) {
        certifier->seen_count = 0;
        certifier->fetch_after = mono_add(os_clock_now(), FETCH_RETRY_MS);
    }
    entries_wipe(&text);
    if (data != NULL)
        keys_wipe(data, size);
    free(data);
    certifier->fetching = false;
    certifier_wake(certifier, 0);
}

static bool has_news(const struct certifier *certifier, const struct certificate_member *member)
{
    uint64_t held = member->record.held;

    for (size_t i = 0; i < certifier->seen_count && i < CERTIFIER_SEEN_MAX; i++)
        if (certifier->seen[i] == held)
            return false;
    return member->present && !member->self && held != 0 && held != certifier->record.held;
}

/* Asks one member that has other entries. False: there is none. */
static bool fetch(struct certifier *certifier, const struct renewal_view *view)
{
    size_t first;

    keys_random(&first, sizeof first); /* so that a member that fails does not hide the others */
    for (size_t i = 0; i < view->member_count; i++) {
        const struct certificate_member *member =
            &view->members[(first % view->member_count + i) % view->member_count];

        if (!has_news(certifier, member))
            continue;
        if (!certifier->fetching && mono_reached(os_clock_now(), certifier->fetch_after)) {
            certifier->fetching = true;
            certifier->seen[certifier->seen_count++ % CERTIFIER_SEEN_MAX] = member->record.held;
            wire_certificates(certifier->wire, member->id, on_fetched, certifier);
        }
        return true;
    }
    return certifier->fetching;
}

/* ---- one step ---- */

/* Returns for how long @condition has been true. */
static int64_t measure(mono_t *since, bool condition)
{
    if (!condition || mono_is_zero(*since))
        *since = condition ? os_clock_now() : MONO_ZERO;
    return condition ? mono_diff(os_clock_now(), *since) : 0;
}

/* Fills in what this node says about itself, except what the step decides. */
static void describe_self(struct certifier *certifier, const struct renewal_view *view,
                          struct value_certificates *record)
{
    uint64_t wanted = wanted_digest(view->desired);

    *record = certifier->record;
    if (wanted != record->wanted)
        certifier->seen_count = 0; /* an authority of another generation was left out */
    record->wanted = wanted;
    record->clock = VALUE_CLOCK_WRONG;
    record->hour = 0;
    if (wanted != 0)
        record->clock = (uint8_t)renewal_judge_clock(
            os_time_service("/run", &certifier->clock_was_set), view->now);
    if (record->clock != VALUE_CLOCK_WRONG)
        record->hour = (uint32_t)(view->now / 3600);
    record->opens = wanted != 0 && certifier_opens_secret(certifier, view->desired);
}

static enum renewal_action start_job(struct certifier *certifier, struct renewal_view *view,
                                     bool behind)
{
    struct renewal_subject subject;
    enum renewal_action action = renewal_decide(view, &subject);

    if (action == RENEWAL_WAIT || action == RENEWAL_ORDER) {
        view->waited_ms = measure(&certifier->waiting_since, true);
        view->addresses_held = node_addresses_held(certifier->self->node, os_clock_now());
        action = renewal_decide(view, &subject);
    } else if (action != RENEWAL_NOTHING && behind) {
        view->waited_ms = measure(&certifier->waiting_since, true);
    }
    /* A member that cannot be asked must not stop renewals for ever. */
    if (action != RENEWAL_NOTHING && behind &&
        (certifier->fetching || view->waited_ms < RENEWAL_PATIENCE_MS))
        action = RENEWAL_WAIT;
    if (action == RENEWAL_WAIT)
        return action;
    certifier->waiting_since = MONO_ZERO;
    if (action == RENEWAL_NOTHING)
        certifier->failure[0] = '\0';
    else
        certifier_prepare_job(certifier, view, action, &subject);
    return action;
}

static void report(struct certifier *certifier, const char *subject, char *reported,
                   const char *what)
{
    if (strcmp(reported, what) == 0)
        return;
    memcpy(reported, what, strlen(what) + 1);
    queue_trouble(certifier->queue, subject, reported);
}

/* Hands the entries to the disk and the reverse proxy. */
static void deliver(struct certifier *certifier, const struct desired *desired,
                    struct value_certificates *record)
{
    const char *thumbprint = wanted_thumbprint(&certifier->entries, desired);
    uint64_t challenges = hash64_mix(record->wanted, hash64_string(thumbprint ? thumbprint : ""));

    record->held = entries_digest(&certifier->entries);
    save(certifier, record->held);
    if (certifier->serve(certifier->context, record->held))
        certifier->answering = challenges;
    record->answers = certifier->answering == challenges &&
                      wanted_authority(&certifier->entries, desired) != NULL;
}

static void publish(struct certifier *certifier, const struct value_certificates *record)
{
    const struct value_certificates *old = &certifier->record;
    struct node_event event = {.type = NODE_CERTIFICATES, .certificates = *record};

    if (old->held == record->held && old->wanted == record->wanted && old->hour == record->hour &&
        old->clock == record->clock && old->opens == record->opens &&
        old->answers == record->answers && old->ordering == record->ordering)
        return;
    certifier->record = *record;
    queue_submit(certifier->queue, &event);
}

/* Returns whether something is awaited. It submits no event, because that would end @view. */
static bool step(struct certifier *certifier, struct renewal_view *view,
                 struct certificate_member *self, struct renewal_problems *problems)
{
    struct value_certificates *record = &self->record;
    struct certifier_job *job = &certifier->job;
    bool busy;

    describe_self(certifier, view, record);
    if (renewal_trusts_clock(view, self))
        wanted_prune(&certifier->entries, view->desired, view->now);
    busy = record->wanted != 0 && fetch(certifier, view);
    record->ordering = false;
    if (job->action == RENEWAL_NOTHING && mono_reached(os_clock_now(), certifier->job_after))
        busy = start_job(certifier, view, busy) == RENEWAL_WAIT || busy;
    record->ordering = job->action == RENEWAL_ORDER;
    /* The cluster CA's certificates come in quick succession, and are delivered together. */
    if (job->action == RENEWAL_NOTHING || job->action == RENEWAL_ORDER)
        deliver(certifier, view->desired, record);
    renewal_find_problems(view, certifier->failure, problems);
    job_queue_set_due(&certifier->jobs->queue, &job->queued, JOB_RENEWAL,
                      job->action == RENEWAL_ORDER ? !certifier->saving
                                                   : job->action != RENEWAL_NOTHING,
                      os_clock_now());
    if (measure(&certifier->missing_since, problems->missing[0] != '\0') < MISSING_MS) {
        busy = busy || problems->missing[0] != '\0';
        problems->missing[0] = '\0';
    }
    return busy || (record->wanted != 0 && !record->answers && record->held != 0);
}

/* A short life needs frequent checks, and so does a problem, whose cause may end at any time. */
static int64_t idle_ms(const struct certifier *certifier, const struct renewal_view *view)
{
    int64_t ms = (int64_t)desired_certificates(view->desired).lifetime_s * 50;

    ms = ms < IDLE_MS ? ms : IDLE_MS;
    for (size_t i = 0; i < view->entries->count; i++) {
        const struct entry *entry = &view->entries->items[i];

        if (entry->kind == ENTRY_CERTIFICATE && (entry->expires - entry->issued) * 50 < ms)
            ms = (entry->expires - entry->issued) * 50;
    }
    if (certifier->problems.missing[0] != '\0' || certifier->problems.overdue[0] != '\0' ||
        certifier->failure[0] != '\0')
        ms = ms < 2000 ? ms : 2000;
    return ms > BUSY_MS ? ms : BUSY_MS;
}

/* Returns this node among *@members, which the caller frees; NULL if it is not one of them. */
static struct certificate_member *make_view(struct certifier *certifier, struct renewal_view *view,
                                            struct certificate_member **members)
{
    const struct node *node = certifier->self->node;

    *view = (struct renewal_view){.desired = node_desired(node),
                                  .entries = &certifier->entries,
                                  .now = os_clock_wall_ms() / 1000,
                                  .addresses = node_addresses_digest(node)};
    view->members = *members = node_certificate_members(node, &view->member_count);
    for (size_t i = 0; i < view->member_count; i++)
        if ((*members)[i].self)
            return &(*members)[i];
    return NULL;
}

static void on_timer(uv_timer_t *timer)
{
    struct certifier *certifier = timer->data;
    struct certificate_member *members;
    struct certificate_member *self;
    struct renewal_problems problems;
    struct renewal_view view;

    if (node_desired(certifier->self->node) == NULL || certifier->self->stopping ||
        certifier->self->revoked)
        return;
    self = make_view(certifier, &view, &members);
    if (self != NULL) {
        bool busy = step(certifier, &view, self, &problems);

        certifier->is_waiting = busy && self->record.wanted != 0;
        publish(certifier, &self->record);
        report(certifier, "https", certifier->problems.missing, problems.missing);
        report(certifier, "renewal", certifier->problems.overdue, problems.overdue);
        if (self->record.wanted != 0)
            certifier_wake(certifier, busy ? BUSY_MS : idle_ms(certifier, &view));
    } else if (members == NULL) {
        certifier_wake(certifier, BUSY_MS);
    }
    free(members);
}

int certifier_retry(struct certifier *certifier, struct text *lines, struct err *err)
{
    struct certificate_member *members = NULL;
    struct renewal_view view;
    int rc = ERR_NOTFOUND;

    if (certifier->open && node_desired(certifier->self->node) != NULL &&
        make_view(certifier, &view, &members) != NULL)
        rc = renewal_retry_orders(&certifier->entries, view.now);
    if (rc == ERR_NONE)
        renewal_put_schedule(&view, lines);
    free(members);
    certifier_wake(certifier, 0);
    if (rc == ERR_NOTFOUND && certifier->open && node_desired(certifier->self->node) == NULL)
        return err_set(err, rc, "this node has not loaded a commit yet. See agentctl status");
    if (rc == ERR_NOTFOUND)
        return err_set(err, rc, "this node keeps no certificates: ask a node that runs workloads");
    return rc == ERR_NONE ? rc : err_set(err, rc, "repeat the orders: %s", err_text(rc));
}

void certifier_sync(struct certifier *certifier)
{
    uint64_t records = certifier->open ? node_records_digest(certifier->self->node) : 0;
    const struct desired *desired;

    if (records == certifier->records)
        return;
    certifier->records = records;
    desired = certifier->open ? node_desired(certifier->self->node) : NULL;
    if (desired != NULL && certifier_keep_sealed(certifier, desired))
        (void)certifier->serve(certifier->context, entries_digest(&certifier->entries));
    if (desired != NULL && (certifier->record.wanted != 0 || wanted_digest(desired) != 0))
        certifier_wake(certifier, COALESCE_MS);
}

void certifier_open(struct certifier *certifier)
{
    const struct self *self = certifier->self;
    struct err err;

    uv_timer_init(self->loop, &certifier->timer);
    certifier->timer.data = certifier;
    certifier->open = true;
    certifier->jobs->owners[JOB_RENEWAL] = (struct job_owner){certifier_run_job, NULL, certifier};
    if (os_certificates_load(self->config->state_dir, &self->identity, &certifier->entries, &err) !=
        ERR_NONE)
        journal_report(certifier->journal, EFFECT_WARNING, "https",
                       "%s; the certificates are fetched from the other nodes, or issued again",
                       err.text);
    certifier->saved = entries_digest(&certifier->entries);
}

void certifier_close(struct certifier *certifier)
{
    if (!certifier->open)
        return;
    certifier->save_after = MONO_ZERO;
    certifier->saving = false; /* the worker runs its jobs in order */
    save(certifier, entries_digest(&certifier->entries));
    certifier->open = false;
    uv_close((uv_handle_t *)&certifier->timer, NULL);
    certifier_drop_job(certifier);
    entries_free(&certifier->entries);
    entries_free(&certifier->sealed);
}
