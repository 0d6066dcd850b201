#include "agent/core/work/pairs.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/data/replaced.h"
#include "agent/core/data/systems.h"
#include "proto/base/quote.h"
#include "proto/base/shorten.h"

#define ADDRESS_KEY "pair-address/"
#define ADDRESS_SIZE 4
#define RETRY_SHOWN_MS 5000 /* a retry of "follow" that runs this long is shown as a copy */

/* ---- the list ---- */

static struct pair_copy *find_by_name(const struct work *work, const char *workload)
{
    for (size_t i = 0; i < work->pair_count; i++)
        if (strcmp(work->pairs[i].workload, workload) == 0)
            return &work->pairs[i];
    return NULL;
}

struct pair_copy *pairs_find(const struct work *work, const struct desired_workload *w)
{
    struct pair_copy *copy = w != NULL && !w->cron ? find_by_name(work, w->name) : NULL;

    if (copy == NULL || w->pair != NULL)
        return copy;
    /* After spec.pair is removed, the machine decides until its mark is gone too. */
    return copy->machine.mark.role != PAIR_ROLE_NONE || copy->machine.storing ? copy : NULL;
}

/* NULL: no memory. */
static struct pair_copy *obtain_copy(struct work *work, const char *workload)
{
    struct pair_copy *copy = find_by_name(work, workload);

    if (copy != NULL)
        return copy;
    copy = realloc(work->pairs, (work->pair_count + 1) * sizeof *copy);
    if (copy == NULL) {
        work->outbox->no_memory = true;
        return NULL;
    }
    work->pairs = copy;
    copy += work->pair_count++;
    *copy = (struct pair_copy){0};
    snprintf(copy->workload, sizeof copy->workload, "%s", workload);
    snprintf(copy->instance, sizeof copy->instance, "%.*s.0", NODE_NAME_MAX, workload);
    pair_init(&copy->machine, work->core->now, work->core->config.self, &(struct pair_mark){0},
              work->core->rng);
    return copy;
}

void pairs_desired(struct work *work)
{
    const struct desired *desired = work->core->desired;

    for (size_t i = 0; desired != NULL && i < desired->workload_count; i++)
        if (desired->workloads[i].pair != NULL)
            (void)obtain_copy(work, desired->workloads[i].name);
}

/* ---- the pair's address ---- */

static void publish_address(struct work *work, struct pair_copy *copy)
{
    struct addr address = {0};
    char key[RECORD_KEY_MAX];

    if (copy->published.role != PAIR_ROLE_NONE)
        address = pair_lease_address(work->addresses, copy->workload);
    if (addr_equal(&address, &copy->address))
        return;
    copy->address = address;
    snprintf(key, sizeof key, ADDRESS_KEY "%s", copy->workload);
    if (address.family == 0)
        flock_unpublish(work->flock, key);
    else
        flock_publish(work->flock, key, address.ip, ADDRESS_SIZE);
}

bool pairs_has_other_address(const struct work *work, node_id node, const char *workload)
{
    struct addr own = pair_lease_address(work->addresses, workload);
    struct record_view theirs;
    char key[RECORD_KEY_MAX];

    snprintf(key, sizeof key, ADDRESS_KEY "%s", workload);
    return records_get(work->flock->records, node, key, &theirs) == ERR_NONE &&
           (theirs.value_len != ADDRESS_SIZE || memcmp(theirs.value, own.ip, ADDRESS_SIZE) != 0);
}

/* R9. Each address has its own lease, so copies with different addresses can both hold one. */
static bool has_other_address(const struct work *work, const struct pair_copy *copy)
{
    return pairs_has_other_address(work, copy->machine.mark.partner, copy->workload);
}

/* ---- the view ---- */

static bool may_be_standby(const struct work *work, const struct desired_workload *w,
                           const struct peer *peer)
{
    if (peer == NULL || peer->self)
        return false;
    return !peer->quarantined && !peer->facts.draining && work_may_run(work, w, peer->id);
}

/* The first present node that may be the standby, and has the system of @claim unless that is NULL.
 */
static node_id find_standby(const struct work *work, const struct desired_workload *w,
                            const struct data_claim *claim)
{
    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];

        if (flock_present(peer) && may_be_standby(work, w, peer) &&
            systems_match(work->data, w, claim, peer->id))
            return peer->id;
    }
    return NODE_NONE;
}

/* The standby stays where it is, also while its node is briefly away. A node with another system
 * comes last. It may still have the same server, which only the hook "follow" can tell. */
static node_id choose_standby(const struct work *work, const struct desired_workload *w,
                              const struct data_claim *claim, const struct pair *m)
{
    const struct peer *last =
        flock_find(work->flock, node_id_none(m->peer.node) ? m->mark.partner : m->peer.node);
    int64_t hold_down_ms = (int64_t)work->core->desired->hold_down_s * 1000;
    node_id absent = may_be_standby(work, w, last) ? last->id : NODE_NONE;
    bool may_stay = !node_id_none(absent) &&
                    (flock_present(last) || mono_diff(work->core->now, last->since) < hold_down_ms);
    node_id other;

    if (may_stay && systems_match(work->data, w, claim, absent))
        return absent;
    other = find_standby(work, w, claim);
    if (node_id_none(other) && !may_stay)
        other = find_standby(work, w, NULL);
    return node_id_none(other) ? absent : other;
}

static void build_view(const struct work *work, const struct pair_copy *copy,
                       const struct desired_workload *w, struct pair_view *view)
{
    const struct pair *m = &copy->machine;
    const struct data_claim *claim = data_find(work->data, copy->instance);
    struct data_folder folder = data_folder_of(work->data, copy->instance);
    uint64_t id = m->mark.folder;
    bool is_wanted = w != NULL && !w->cron && w->replicas > 0;

    *view = (struct pair_view){.setting = PAIR_OFF,
                               .cannot_store = problem_is_disk_failure(work->flock->disk_problem),
                               .is_unwritten = !copy->is_written};
    pair_view_process(work, copy, view);
    if (!is_wanted || work->core->left || data_is_held(work->data, copy->instance))
        return;
    view->setting = w->pair != NULL ? PAIR_ON : PAIR_SINGLE;
    if (claim != NULL && claim->state == DATA_KEPT && work->data->caught_up) {
        view->claim.node = claim->node;
        view->claim.folder = claim->folder;
        view->claim.epoch = claim->epoch;
        view->claim.stored = work->data->stored == work->data->known;
        /* An epoch above the term is the owner's choice, which may be another folder. */
        if (data_is_own(work->data, claim) && (id == 0 || claim->epoch > m->mark.term))
            id = claim->folder;
    }
    view->folder_ok = id != 0 && data_folder_check(&folder, id) == DATA_FLAG_NONE;
    if (m->mark.role == PAIR_ROLE_NONE)
        return;
    view->is_in_doubt = replaced_doubts_folder(work->data, copy->instance);
    view->leaves =
        flock_self(work->flock)->facts.draining || !work_may_run(work, w, work->core->config.self);
    if (m->mark.role == PAIR_ROLE_SOLE || m->storing)
        view->candidate = choose_standby(work, w, claim, m);
    view->claims_from = leases_claims_from(work->addresses->leases);
    view->pause_ms = leases_longest_pause(work->addresses->leases, work->core->now, m->peer.node);
    if (!has_other_address(work, copy)) /* R9 */
        view->lease_epoch = pair_lease_held(work->addresses, w->name, &view->lease_end);
}

/* ---- effects ---- */

static void run_hook(struct work *work, const struct pair_copy *copy, enum pair_hook hook)
{
    struct effect_hook *effect = &outbox_add(work->outbox, EFFECT_HOOK)->hook;
    const struct desired_pair_hooks *hooks;

    memcpy(effect->instance, copy->instance, sizeof effect->instance);
    if (hook == PAIR_HOOK_NONE)
        return;
    hooks = instance_find(work, copy->instance)->process->judge->pair;
    assert(hooks != NULL); /* pair_view.has_hooks */
    effect->standby = copy->machine.hook.copy;
    if (hook == PAIR_HOOK_ALONE)
        effect->hook = &hooks->alone;
    else if (hook == PAIR_HOOK_PAIR)
        effect->hook = &hooks->pair;
    else
        effect->hook = &hooks->keeps_up;
}

/* R11: a mark is written only after the disk has passed a test. */
static void store_mark(struct work *work, const struct pair_copy *copy)
{
    struct effect_pair_mark *effect = &outbox_add(work->outbox, EFFECT_PAIR_MARK)->pair_mark;

    assert(copy->machine.storing);
    memcpy(effect->instance, copy->instance, sizeof effect->instance);
    effect->mark = copy->machine.next;
    effect->set_aside = copy->machine.setting_aside;
    effect->is_test = !copy->is_written;
    if (effect->set_aside && data_folder_of(work->data, copy->instance).has_files)
        outbox_app_event(work->outbox, EFFECT_WARNING, copy->instance,
                         "%s: the former folder on this Pi is set aside, and may have writes that "
                         "the primary lacks. See: agentctl data list %s",
                         copy->workload, copy->workload);
}

static void run_output(struct work *work, const struct pair_copy *copy, const struct pair_out *out)
{
    const struct pair *m = &copy->machine;

    if (out->kill_hook)
        run_hook(work, copy, PAIR_HOOK_NONE);
    if (out->store)
        store_mark(work, copy);
    if (out->hook != PAIR_HOOK_NONE)
        run_hook(work, copy, out->hook);
    if (out->claim != 0) {
        /* The claim follows a promotion only when its mark is on the disk. */
        assert(m->mark.role == PAIR_ROLE_SOLE && !m->storing);
        data_claim_here(work->data, copy->instance, m->mark.folder, out->claim);
    }
    for (size_t i = 0; i < out->send_count; i++) {
        struct effect_send send = {.to = out->sends[i].to,
                                   .stream = flock_streams(work->flock, out->sends[i].to),
                                   .msg = {.type = MSG_PAIR, .pair = out->sends[i].msg}};

        send.msg.pair.pair = hash64_string(copy->workload);
        if (flock_find(work->flock, send.to) != NULL)
            outbox_send(work->outbox, &send);
    }
}

static void report_role(struct work *work, const struct pair_copy *copy,
                        const struct value_pair *now)
{
    const char *partner = flock_name(work->flock, copy->machine.mark.partner);
    uint8_t before = copy->published.role;

    if (now->role == PAIR_ROLE_SOLE && before == PAIR_ROLE_STANDBY)
        outbox_app_event(work->outbox, EFFECT_WARNING, copy->instance,
                         "%s: the standby has taken over from %s (term %u)", copy->workload,
                         partner, (unsigned)now->term);
    else if (now->role == PAIR_ROLE_SOLE && before == PAIR_ROLE_PRIMARY)
        outbox_app_event(work->outbox, EFFECT_WARNING, copy->instance,
                         "%s continues without its standby on %s", copy->workload, partner);
    else if (now->role == PAIR_ROLE_PRIMARY && before == PAIR_ROLE_SOLE)
        outbox_app_event(work->outbox, EFFECT_INFO, copy->instance,
                         "%s is paired with its standby on %s", copy->workload, partner);
    else if (now->role == PAIR_ROLE_STANDBY && before != now->role)
        outbox_app_event(work->outbox, EFFECT_INFO, copy->instance,
                         "%s is the standby of %s (term %u)", copy->workload, partner,
                         (unsigned)now->term);
}

static bool values_equal(const struct value_pair *a, const struct value_pair *b)
{
    return a->origin == b->origin && a->term == b->term && a->role == b->role &&
           a->state == b->state && a->serves == b->serves && a->filled == b->filled &&
           node_id_equal(a->partner, b->partner) && strcmp(a->detail, b->detail) == 0;
}

static void publish_copy(struct work *work, struct pair_copy *copy, bool off)
{
    const struct pair *m = &copy->machine;
    struct value_pair value;
    char key[RECORD_KEY_MAX];

    memset(&value, 0, sizeof value);
    if (!off && m->mark.role != PAIR_ROLE_NONE) {
        value.origin = m->mark.origin;
        value.term = m->mark.term;
        value.role = m->mark.role;
        value.state = (uint8_t)m->state;
        value.serves = m->wants.serves;
        value.filled = m->mark.filled;
        value.partner = m->mark.role == PAIR_ROLE_SOLE ? m->peer.node : m->mark.partner;
        if (m->state != PAIR_PAIRED)
            snprintf(value.detail, sizeof value.detail, "%s", copy->detail);
    }
    if (values_equal(&value, &copy->published))
        return;
    report_role(work, copy, &value);
    work->endpoints_number++;
    work->dirty = true;
    memcpy(&copy->published, &value, sizeof value);
    snprintf(key, sizeof key, PAIR_KEY "%s", copy->workload);
    if (value.role == PAIR_ROLE_NONE)
        flock_unpublish(work->flock, key);
    else
        flock_publish_value(work->flock, key, &value_pair_codec, &value);
}

static bool is_under_way(const struct work *work, const struct supervise *machine)
{
    return machine->pid != 0 || (machine->state == SUPERVISE_STARTING &&
                                 mono_diff(work->core->now, machine->since) >= RETRY_SHOWN_MS);
}

/* The reason for a failed start stays until another one is under way. */
static void note_failed_start(const struct work *work, struct pair_copy *copy)
{
    const struct instance *instance = instance_find(work, copy->instance);
    const struct process *process = instance != NULL ? instance->process : NULL;

    if (process != NULL && process->machine.state == SUPERVISE_BACKOFF) {
        memcpy(copy->detail, process->before, sizeof copy->detail);
        copy->start_failed = true;
    } else if (copy->start_failed && (process == NULL || is_under_way(work, &process->machine))) {
        copy->detail[0] = '\0';
        copy->start_failed = false;
    }
}

static void step_copy(struct work *work, struct pair_copy *copy, const struct pair_event *event)
{
    const struct desired_workload *w = desired_workload(work->core->desired, copy->workload);
    struct pair *m = &copy->machine;
    const struct pair before = *m;
    struct pair_view view;
    struct pair_out out;
    bool is_standby, wants_lease;

    build_view(work, copy, w, &view);
    pair_step(m, work->core->now, &view, event, work->core->rng, &out);
    run_output(work, copy, &out);
    if (m->mark.role != before.mark.role || m->wants.placed != before.wants.placed)
        work->place_dirty = true;
    if (memcmp(&m->wants, &before.wants, sizeof m->wants) != 0 || m->mark.copy != before.mark.copy)
        work->dirty = true;
    /* R9: a standby would answer on an address that nobody else wants, and could not take over. */
    is_standby = m->mark.role == PAIR_ROLE_STANDBY && !m->storing;
    wants_lease = m->wants.lease && !(is_standby && has_other_address(work, copy));
    if (w != NULL && !work->core->left)
        pair_lease_want(work->addresses, w->name, wants_lease ? m->mark.role : PAIR_ROLE_NONE);
    note_failed_start(work, copy);
    if (work->core->left)
        return;
    publish_copy(work, copy, w == NULL || w->replicas == 0);
    publish_address(work, copy);
}

/* ---- events ---- */

void pairs_update(struct work *work)
{
    bool is_paired = false;

    _Static_assert(LEASE_FLOOR_MS >= PAIR_LEASE_MS, "R4 needs an unbroken lease");
    for (size_t i = 0; i < work->pair_count; i++) {
        const struct pair *m = &work->pairs[i].machine;

        step_copy(work, &work->pairs[i], &(struct pair_event){.type = PAIR_TICK});
        is_paired = is_paired || (m->mark.role == PAIR_ROLE_PRIMARY && m->wants.lease);
    }
    lease_set_floor(work->addresses, FLOOR_PAIR, is_paired);
}

mono_t pairs_deadline(const struct work *work)
{
    mono_t next = MONO_NEVER;

    for (size_t i = 0; !work->core->left && i < work->pair_count; i++)
        next = mono_min(next, pair_deadline(&work->pairs[i].machine));
    return next;
}

void pairs_message(struct work *work, node_id from, const struct msg *msg)
{
    for (size_t i = 0; i < work->pair_count; i++) {
        struct pair_copy *copy = &work->pairs[i];

        pair_heard(&copy->machine, work->core->now, from);
        if (msg != NULL && msg->type == MSG_PAIR && msg->pair.pair == hash64_string(copy->workload))
            step_copy(work, copy,
                      &(struct pair_event){.type = PAIR_MESSAGE, .from = from, .msg = &msg->pair});
    }
}

/* A damaged mark gets the claim's epoch as its term, so that only a new claim promotes it. */
static void load_mark(struct work *work, struct pair_copy *copy, struct pair_mark mark)
{
    const struct data_claim *claim = data_find(work->data, copy->instance);
    struct pair *m = &copy->machine;
    enum pair_hook running = m->hook.running;

    if (copy->is_written && mono_is_never(m->store_at)) /* the disk is being written */
        return;
    copy->is_written = false;
    if (mark.role == PAIR_ROLE_DAMAGED) {
        mark.term = claim != NULL ? claim->epoch : UINT32_MAX;
        mark.filled = true;
    }
    pair_init(m, work->core->now, work->core->config.self, &mark, work->core->rng);
    m->hook.running = running; /* its result no longer counts */
    m->hook.killed = true;
    work->place_dirty = true;
}

static const char *name_hook(enum pair_hook hook)
{
    if (hook == PAIR_HOOK_ALONE)
        return "alone";
    return hook == PAIR_HOOK_PAIR ? "pair" : "keepsUp";
}

/* Keeps a hook's last line for the status, and reports the first failure. */
static void note_hook(struct work *work, struct pair_copy *copy,
                      const struct node_event_pair *event)
{
    enum pair_hook hook = copy->machine.hook.running;
    char text[sizeof copy->detail] = "";
    char quote[sizeof copy->detail];

    if (copy->machine.hook.killed)
        return;
    quote_format(quote, sizeof quote, event->text);
    if (hook == PAIR_HOOK_KEEPS_UP && (event->code == 0 || event->code == 1))
        snprintf(text, sizeof text, "%s", event->text);
    else if (event->code != 0)
        shorten_format(text, sizeof text, "the hook %s failed: %s", name_hook(hook), quote);
    if (event->code != 0 && hook != PAIR_HOOK_KEEPS_UP && strcmp(text, copy->detail) != 0)
        outbox_app_event(work->outbox, EFFECT_WARNING, copy->instance, "%s: %s", copy->workload,
                         text);
    /* Why "pair" fails matters more than the hooks that succeed in between. */
    if (copy->machine.failures == 0 || hook == PAIR_HOOK_PAIR)
        memcpy(copy->detail, text, sizeof text);
}

static void promote_copy(struct work *work, const struct pair_copy *copy)
{
    const struct data_claim *claim = data_find(work->data, copy->instance);
    const struct pair_mark *mark = &copy->machine.mark;
    uint32_t epoch = claim != NULL ? claim->epoch : 0;
    uint64_t folder = data_folder_of(work->data, copy->instance).id;

    /* Only an epoch above the term counts as the owner's choice. A damaged mark has no term. */
    if (mark->role != PAIR_ROLE_DAMAGED && mark->term > epoch)
        epoch = mark->term;
    if (!mark->filled || folder == 0)
        return;
    data_claim_here(work->data, copy->instance, folder, epoch + 1);
    replaced_note_choice(work->data, copy->instance);
}

static void take_test(struct work *work, struct pair_copy *copy, int code)
{
    const struct pair *m = &copy->machine;

    if (!m->storing || copy->is_written || !mono_is_never(m->store_at))
        return; /* the mark that it was for was cancelled */
    /* A folder that is held may have been replaced since, and must not get this mark. */
    if (code != 0 || data_is_held(work->data, copy->instance)) {
        step_copy(work, copy, &(struct pair_event){.type = PAIR_STORED, .code = ERR_IO});
        return;
    }
    copy->is_written = true;
    store_mark(work, copy);
}

void pairs_event(struct work *work, const struct node_event_pair *event)
{
    char workload[NODE_NAME_MAX + 1];
    struct pair_event step = {.code = event->code};
    struct pair_copy *copy;
    uint32_t replica;

    if (!data_instance_parse(event->instance, workload, &replica) || replica != 0)
        return;
    copy = event->mark.role != PAIR_ROLE_NONE ? obtain_copy(work, workload)
                                              : find_by_name(work, workload);
    if (copy == NULL)
        return;
    switch (event->type) {
    case NODE_PAIR_LOADED:
        load_mark(work, copy, event->mark);
        return;
    case NODE_PAIR_PROMOTE:
        promote_copy(work, copy);
        return;
    case NODE_PAIR_TESTED:
        take_test(work, copy, event->code);
        return;
    case NODE_PAIR_STORED:
        copy->is_written = event->code != 0;
        step.type = PAIR_STORED;
        snprintf(copy->detail, sizeof copy->detail, "%s", event->text);
        break;
    case NODE_PAIR_HOOK:
        step.type = PAIR_HOOK_ENDED;
        note_hook(work, copy, event);
        break;
    case NODE_PAIR_SWITCH:
        step.type = PAIR_SWITCH;
        break;
    }
    step_copy(work, copy, &step);
}

/* ---- what the nodes report ---- */

bool pairs_read(const struct work *work, const struct peer *peer, const char *workload,
                struct value_pair *value)
{
    char key[RECORD_KEY_MAX];

    snprintf(key, sizeof key, PAIR_KEY "%s", workload);
    return flock_read(work->flock, peer->id, key, &value_pair_codec, value);
}

bool pairs_serves(const struct work *work, const struct peer *peer,
                  const struct desired_workload *w)
{
    struct value_pair value;

    return pairs_read(work, peer, w->name, &value) && value.serves;
}

bool pairs_endpoint(const struct work *work, const struct desired_workload *w, const char *port,
                    struct addr *endpoint)
{
    const struct desired *desired = work->core->desired;
    const struct desired_port *declared = desired_port(w, port, false);

    for (size_t i = 0; declared != NULL && i < desired->vip_count; i++)
        if (desired->vips[i].pair && strcmp(desired->vips[i].name, w->name) == 0) {
            *endpoint = *addresses_of(work->addresses, &desired->vips[i]);
            endpoint->port = declared->port;
            return endpoint->family != 0;
        }
    return false;
}
