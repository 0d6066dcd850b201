#include "agent/core/machine/health.h"

#include <assert.h>

struct health_policy health_policy_default(void)
{
    return (struct health_policy){
        .period_ms = 10000,
        .timeout_ms = 1000,
        .success_threshold = 1,
        .failure_threshold = 3,
    };
}

void health_init(struct health *h, const struct health_policy policy[HEALTH_PROBES])
{
    *h = (struct health){.active = false};
    for (int i = 0; i < HEALTH_PROBES; i++) {
        assert(!policy[i].present ||
               (policy[i].period_ms >= 1 && policy[i].timeout_ms >= 1 &&
                policy[i].success_threshold >= 1 && policy[i].failure_threshold >= 1));
        h->probe[i] =
            (struct health_track){.policy = policy[i], .next = MONO_NEVER, .timeout = MONO_NEVER};
    }
}

void health_adopt(struct health *h, enum health_verdict verdict)
{
    h->adopted = true;
    h->inherited = verdict;
}

void health_set_policy(struct health *h, const struct health_policy policy[HEALTH_PROBES])
{
    const struct health before = *h;

    health_init(h, policy);
    h->ready = before.ready;
    h->adopted = before.adopted;
    h->inherited = before.inherited;
}

enum health_verdict health_verdict(const struct health *h)
{
    if (h->adopted)
        return h->inherited;
    if (!h->active || !h->started)
        return HEALTH_STARTING;
    return h->ready ? HEALTH_READY : HEALTH_UNREADY;
}

bool health_presumes_ready(const struct health *h)
{
    return h->adopted && (h->inherited == HEALTH_READY || h->inherited == HEALTH_UNKNOWN);
}

static bool in_flight(const struct health_track *t)
{
    return !mono_is_never(t->timeout);
}

bool health_refuses_writes(const struct health *h)
{
    const struct health_track *t = &h->probe[HEALTH_WRITE];

    return h->active && h->ready && t->policy.present && t->failures >= t->policy.failure_threshold;
}

static mono_t next_run(const struct health *h, int probe)
{
    return probe == HEALTH_WRITE && !h->ready ? MONO_NEVER : h->probe[probe].next;
}

static void schedule(struct health_track *t, mono_t at)
{
    t->next = at;
    t->regular = at;
}

static void set_ready(struct health *h, bool ready, struct health_out *out)
{
    if (h->ready == ready)
        return;
    h->ready = ready;
    h->probe[HEALTH_WRITE].failures = 0; /* whatever has made it unready may have caused them */
    out->ready_changed = true;
}

/* A verdict of this agent's own probes. */
static void conclude(struct health *h, bool ready, struct health_out *out)
{
    h->adopted = false;
    set_ready(h, ready, out);
}

/* The startup probe has succeeded, or there is none: the others begin. */
static void begin_others(struct health *h, mono_t now, struct health_out *out)
{
    h->started = true;
    for (int i = HEALTH_READINESS; i < HEALTH_PROBES; i++) {
        struct health_track *t = &h->probe[i];
        if (t->policy.present)
            schedule(t, mono_max(now, mono_add(h->started_at, t->policy.initial_delay_ms)));
    }
    if (!h->probe[HEALTH_READINESS].policy.present)
        conclude(h, true, out);
}

/* Without a kept verdict, the age tells: the startup probe would have given the process up. */
static bool has_passed_startup(const struct health *h, mono_t now)
{
    const struct health_policy *p = &h->probe[HEALTH_STARTUP].policy;
    int64_t run_ms = p->period_ms + p->timeout_ms + HEALTH_RESULT_GRACE_MS;

    if (!p->present || !h->adopted || h->inherited == HEALTH_STARTING)
        return !p->present;
    return h->inherited != HEALTH_UNKNOWN ||
           (mono_diff(now, h->started_at) - p->initial_delay_ms) / run_ms >= p->failure_threshold;
}

static void give_up(struct health *h, struct health_out *out)
{
    health_end(h);
    set_ready(h, false, out);
    out->dead = true;
}

static void judge(struct health *h, mono_t now, enum health_probe probe, bool success,
                  struct health_out *out)
{
    struct health_track *t = &h->probe[probe];

    t->timeout = MONO_NEVER;
    schedule(t, mono_max(t->regular, now));
    if (probe == HEALTH_WRITE) {
        t->has_passed = t->has_passed || success;
        t->failures = success ? 0 : t->failures + 1;
        return;
    }
    if (probe == HEALTH_STARTUP && h->started) { /* it ran only for its answer */
        if (success)
            schedule(t, MONO_NEVER);
        return;
    }
    if (!success && probe != HEALTH_LIVENESS && h->inherited != HEALTH_READY)
        h->adopted = false;
    if (success) {
        t->eager_ms = 0;
        t->has_passed = true;
    } else if (t->eager_ms > 0) {
        t->next = mono_min(t->regular, mono_add(now, t->eager_ms));
        /* So a program is found ready only about a quarter of its starting time late. */
        if (t->eager_ms < t->policy.period_ms)
            t->eager_ms += t->eager_ms / 4;
        if (!t->counts)
            return;
    }
    t->successes = success ? t->successes + 1 : 0;
    t->failures = success ? 0 : t->failures + 1;
    if (t->successes >= t->policy.success_threshold) {
        if (probe == HEALTH_READINESS) {
            conclude(h, true, out);
        } else if (probe == HEALTH_STARTUP) {
            schedule(t, MONO_NEVER);
            begin_others(h, now, out);
        }
    } else if (t->failures >= t->policy.failure_threshold) {
        if (probe == HEALTH_READINESS)
            conclude(h, false, out);
        else
            give_up(h, out);
    }
}

/* Starts what is due. A regular run's successor is due a period after its start. */
static void run_due(struct health *h, mono_t now, struct health_out *out)
{
    for (int i = 0; i < HEALTH_PROBES; i++) {
        struct health_track *t = &h->probe[i];
        if (!h->active || in_flight(t) || !mono_reached(now, next_run(h, i)))
            continue;
        t->counts = mono_reached(now, t->regular);
        if (t->counts)
            t->regular = mono_add(now, t->policy.period_ms);
        t->timeout = mono_add(now, t->policy.timeout_ms + HEALTH_RESULT_GRACE_MS);
        t->ticket++;
        out->probe[i] = (struct health_run){.run = true, .ticket = t->ticket};
    }
}

void health_begin(struct health *h, mono_t now, mono_t started_at, struct health_out *out)
{
    struct health_track *startup = &h->probe[HEALTH_STARTUP];
    bool adopted = h->adopted;

    *out = (struct health_out){.dead = false};
    health_end(h);
    set_ready(h, false, out);
    h->adopted = adopted;
    h->active = true;
    h->started_at = started_at;
    h->started = false;
    for (int i = 0; i < HEALTH_PROBES; i++) {
        h->probe[i].successes = 0;
        h->probe[i].failures = 0;
        h->probe[i].has_passed = false;
        h->probe[i].eager_ms = i <= HEALTH_READINESS ? HEALTH_EAGER_MS : 0;
    }
    if (has_passed_startup(h, now))
        begin_others(h, now, out);
    if (!h->started || startup->policy.informs)
        schedule(startup, mono_max(now, mono_add(started_at, startup->policy.initial_delay_ms)));
    run_due(h, now, out);
}

void health_end(struct health *h)
{
    h->active = h->adopted = false;
    for (int i = 0; i < HEALTH_PROBES; i++) {
        schedule(&h->probe[i], MONO_NEVER);
        h->probe[i].timeout = MONO_NEVER;
    }
}

bool health_awaits(const struct health *h, enum health_probe probe, uint32_t ticket)
{
    return h->active && in_flight(&h->probe[probe]) && ticket == h->probe[probe].ticket;
}

void health_result(struct health *h, mono_t now, enum health_probe probe, uint32_t ticket,
                   bool success, struct health_out *out)
{
    *out = (struct health_out){.dead = false};
    if (!health_awaits(h, probe, ticket))
        return;
    judge(h, now, probe, success, out);
    run_due(h, now, out);
}

void health_hurry(struct health *h, mono_t now, enum health_probe probe)
{
    struct health_track *t = &h->probe[probe];

    if (h->active && !in_flight(t) && t->successes + t->failures > 0)
        t->next = mono_min(t->next, now);
}

void health_try_early(struct health *h, mono_t now, enum health_probe probe)
{
    struct health_track *t = &h->probe[probe];

    if (!h->active || !h->started || !t->policy.present || t->has_passed || t->eager_ms > 0)
        return;
    t->eager_ms = HEALTH_EAGER_MS;
    t->next = mono_min(t->next, now);
}

void health_forget(struct health *h, enum health_probe probe)
{
    struct health_track *t = &h->probe[probe];

    t->has_passed = false;
    t->timeout = MONO_NEVER;
    t->next = t->regular;
}

void health_tick(struct health *h, mono_t now, struct health_out *out)
{
    *out = (struct health_out){.dead = false};
    for (int i = 0; i < HEALTH_PROBES; i++) {
        if (h->active && in_flight(&h->probe[i]) && mono_reached(now, h->probe[i].timeout))
            judge(h, now, (enum health_probe)i, false, out);
    }
    run_due(h, now, out);
}

mono_t health_deadline(const struct health *h)
{
    mono_t wake = MONO_NEVER;

    for (int i = 0; i < HEALTH_PROBES && h->active; i++) {
        const struct health_track *t = &h->probe[i];
        wake = mono_min(wake, in_flight(t) ? t->timeout : next_run(h, i));
    }
    return wake;
}
