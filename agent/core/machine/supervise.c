#include "agent/core/machine/supervise.h"
#include "agent/core/machine/supervise_inside.h"

#include <assert.h>
#include <signal.h>

/* Changes the machine, adds effects and returns the next state; never sets m->state itself. */
typedef enum supervise_state action(struct supervise *m, const struct step *s);

static struct supervise_effect *emit(const struct step *s, enum supervise_effect_type type)
{
    struct supervise_effect *effect;

    assert(s->out->effects < SUPERVISE_EFFECTS_MAX);
    effect = &s->out->effect[s->out->effects++];
    *effect = (struct supervise_effect){.type = type};
    return effect;
}

static void probes_begin(struct supervise *m, const struct step *s)
{
    if (m->probing)
        return;
    m->probing = true;
    emit(s, SUPERVISE_DO_PROBE_BEGIN)->started_at = m->started_at;
}

void supervise_probes_end(struct supervise *m, const struct step *s)
{
    if (!m->probing)
        return;
    m->probing = false;
    emit(s, SUPERVISE_DO_PROBE_END);
}

enum supervise_state supervise_start(struct supervise *m, const struct step *s)
{
    if (!m->wanted)
        return SUPERVISE_STOPPED;
    if (!m->permitted || m->throttled || (m->policy.needs_lease && !m->leased))
        return SUPERVISE_WAITING;
    if (m->starts > 0)
        m->restarts++;
    m->starts++;
    m->run_generation = m->generation;
    m->unhealthy = false;
    m->left = false;
    emit(s, SUPERVISE_DO_START)->generation = m->generation;
    return SUPERVISE_STARTING;
}

static enum supervise_state stop(struct supervise *m, const struct step *s)
{
    struct supervise_effect *effect;

    supervise_probes_end(m, s);
    m->untold = s->event->notice_ms > 0;
    if (m->untold) {
        m->wake_at = mono_add(s->now, s->event->notice_ms);
        return SUPERVISE_STOPPING;
    }
    effect = emit(s, SUPERVISE_DO_STOP);
    effect->signal = m->policy.stop_signal != 0 ? m->policy.stop_signal : SIGTERM;
    effect->timeout_ms = m->policy.stop_timeout_ms;
    m->wake_at = mono_add(s->now, m->policy.stop_timeout_ms + SUPERVISE_KILL_AGAIN_MS);
    return SUPERVISE_STOPPING;
}

static enum supervise_state kill_now(struct supervise *m, const struct step *s)
{
    supervise_probes_end(m, s);
    m->untold = false;
    emit(s, SUPERVISE_DO_KILL);
    m->wake_at = mono_add(s->now, SUPERVISE_KILL_AGAIN_MS);
    return SUPERVISE_STOPPING;
}

/* A process lives: is it the one that is wanted? */
static enum supervise_state settle(struct supervise *m, const struct step *s)
{
    if (!m->wanted || m->generation != m->run_generation)
        return stop(m, s);
    probes_begin(m, s);
    return m->policy.probed ? SUPERVISE_RUNNING : SUPERVISE_READY;
}

static void take_wish(struct supervise *m, const struct step *s)
{
    m->wanted = true;
    m->generation = s->event->generation;
    m->policy = s->event->policy;
}

/* ---- actions of the table ---- */

static enum supervise_state stay(struct supervise *m, const struct step *s)
{
    (void)s;
    return m->state;
}

/* WANT_RUN where no process lives. A run of that very generation may have ended before its wish
 * was known (the agent was away): then its policy speaks first. */
static enum supervise_state want_fresh(struct supervise *m, const struct step *s)
{
    take_wish(m, s);
    if (m->unjudged && m->generation == m->run_generation)
        return supervise_judge(m, s);
    m->unjudged = false;
    m->failures = 0;
    return supervise_start(m, s);
}

/* WANT_RUN after a run of this instance: only another generation starts at once, and what was left
 * killed, but shall not be any more. */
static enum supervise_state want_other(struct supervise *m, const struct step *s)
{
    bool other =
        s->event->generation != m->run_generation || (m->left && !s->event->policy.leave_killed);

    take_wish(m, s);
    if (!other)
        return m->state;
    m->failures = 0;
    return supervise_start(m, s);
}

static enum supervise_state want_note(struct supervise *m, const struct step *s)
{
    take_wish(m, s);
    return m->state;
}

/* A process that was to leave is wanted again before it has got its signal, as when the node that
 * it was moving to has failed. Nothing serves in its place, so its notice must not run on. */
static enum supervise_state want_stopping(struct supervise *m, const struct step *s)
{
    bool was_leaving = m->untold && !m->wanted;

    take_wish(m, s);
    if (!was_leaving)
        return m->state;
    if (m->generation != m->run_generation) {
        m->wake_at = s->now;
        return m->state;
    }
    m->untold = false;
    return settle(m, s);
}

static enum supervise_state want_alive(struct supervise *m, const struct step *s)
{
    bool known = m->wanted;
    bool probed = m->policy.probed;

    take_wish(m, s);
    if (!known || m->generation != m->run_generation)
        return settle(m, s);
    /* Ready is what the present policy calls so. */
    if (probed == m->policy.probed)
        return m->state;
    return m->policy.probed ? SUPERVISE_RUNNING : SUPERVISE_READY;
}

static enum supervise_state unwant_note(struct supervise *m, const struct step *s)
{
    (void)s;
    m->wanted = false;
    return m->state;
}

/* A hook before its start may take long: the shim is told at once. What it answers is the end. */
static enum supervise_state unwant_starting(struct supervise *m, const struct step *s)
{
    struct supervise_effect *effect = emit(s, SUPERVISE_DO_STOP);

    effect->signal = m->policy.stop_signal != 0 ? m->policy.stop_signal : SIGTERM;
    effect->timeout_ms = m->policy.stop_timeout_ms;
    m->wanted = false;
    return m->state;
}

static enum supervise_state unwant_idle(struct supervise *m, const struct step *s)
{
    (void)s;
    m->wanted = false;
    return SUPERVISE_STOPPED;
}

static enum supervise_state unwant_alive(struct supervise *m, const struct step *s)
{
    m->wanted = false;
    return stop(m, s);
}

static enum supervise_state permit(struct supervise *m, const struct step *s)
{
    m->permitted = true;
    return m->state == SUPERVISE_WAITING ? supervise_start(m, s) : m->state;
}

static enum supervise_state forbid(struct supervise *m, const struct step *s)
{
    (void)s;
    m->permitted = false;
    return m->state;
}

static enum supervise_state lease_gained(struct supervise *m, const struct step *s)
{
    m->leased = true;
    return m->state == SUPERVISE_WAITING ? supervise_start(m, s) : m->state;
}

static enum supervise_state lease_lost(struct supervise *m, const struct step *s)
{
    (void)s;
    m->leased = false;
    return m->state;
}

static enum supervise_state lease_lost_alive(struct supervise *m, const struct step *s)
{
    m->leased = false;
    return m->policy.needs_lease ? kill_now(m, s) : m->state;
}

static enum supervise_state started(struct supervise *m, const struct step *s)
{
    m->pid = s->event->pid;
    m->started_at = s->now;
    if (m->policy.needs_lease && !m->leased)
        return kill_now(m, s);
    return settle(m, s);
}

static enum supervise_state found(struct supervise *m, const struct step *s)
{
    m->pid = s->event->pid;
    m->started_at = s->event->started_at;
    m->run_generation = s->event->generation;
    m->unhealthy = false;
    m->unjudged = false; /* an end before this one needs no judgement */
    if (m->starts == 0)
        m->starts = 1;
    if (s->event->stopping)
        return stop(m, s);
    /* Before the first wish nothing is known: it runs on, and no probe judges it. */
    if (!m->wanted && m->state == SUPERVISE_STOPPED)
        return SUPERVISE_RUNNING;
    return settle(m, s);
}

static enum supervise_state probe_ready(struct supervise *m, const struct step *s)
{
    (void)m;
    (void)s;
    return SUPERVISE_READY;
}

static enum supervise_state probe_unready(struct supervise *m, const struct step *s)
{
    (void)m;
    (void)s;
    return SUPERVISE_RUNNING;
}

static enum supervise_state probe_dead(struct supervise *m, const struct step *s)
{
    m->unhealthy = true;
    return stop(m, s);
}

static enum supervise_state tick_retry(struct supervise *m, const struct step *s)
{
    return mono_reached(s->now, m->wake_at) ? supervise_start(m, s) : m->state;
}

static enum supervise_state tick_run(struct supervise *m, const struct step *s)
{
    if (mono_diff(s->now, m->started_at) >= m->policy.stable_ms)
        m->failures = 0;
    return m->state;
}

static enum supervise_state tick_stopping(struct supervise *m, const struct step *s)
{
    if (!mono_reached(s->now, m->wake_at))
        return m->state;
    return m->untold ? stop(m, s) : kill_now(m, s);
}

/* ---- the table ---- */

enum {
    STOPPED = 1 << SUPERVISE_STOPPED,
    WAITING = 1 << SUPERVISE_WAITING,
    STARTING = 1 << SUPERVISE_STARTING,
    RUNNING = 1 << SUPERVISE_RUNNING,
    READY = 1 << SUPERVISE_READY,
    STOPPING = 1 << SUPERVISE_STOPPING,
    BACKOFF = 1 << SUPERVISE_BACKOFF,
    FAILED = 1 << SUPERVISE_FAILED,
    COMPLETED = 1 << SUPERVISE_COMPLETED,
    SAME = 1 << SUPERVISE_STATES, /* the state stays as it is */
    ANY = SAME - 1,
    RUNS = RUNNING | READY,
    RESTING = BACKOFF | FAILED | COMPLETED, /* a run has ended */
    /* What may follow where nothing lives, where something was just found to live, and an end. */
    BEGIN = WAITING | STARTING,
    SETTLED = RUNS | STOPPING,
    ENDED = STOPPED | BEGIN | RESTING
};

/* An event without a row for the present state is refused and counted. */
static const struct rule {
    enum supervise_event_type event;
    unsigned states; /* in which the row applies */
    action *act;
    unsigned next; /* the states that the action may lead to */
} rules[] = {
    {SUPERVISE_WANT_RUN, STOPPED, want_fresh, BEGIN | RESTING},
    {SUPERVISE_WANT_RUN, WAITING, want_fresh, BEGIN},
    {SUPERVISE_WANT_RUN, STARTING, want_note, SAME},
    {SUPERVISE_WANT_RUN, STOPPING, want_stopping, SETTLED},
    {SUPERVISE_WANT_RUN, RUNS, want_alive, SETTLED},
    {SUPERVISE_WANT_RUN, RESTING, want_other, SAME | BEGIN},

    {SUPERVISE_WANT_STOP, STOPPED | WAITING | RESTING, unwant_idle, STOPPED},
    {SUPERVISE_WANT_STOP, STARTING, unwant_starting, SAME},
    {SUPERVISE_WANT_STOP, RUNS, unwant_alive, STOPPING},
    {SUPERVISE_WANT_STOP, STOPPING, unwant_note, SAME},

    {SUPERVISE_PERMIT, WAITING, permit, BEGIN},
    {SUPERVISE_PERMIT, ANY & ~WAITING, permit, SAME},
    {SUPERVISE_FORBID, ANY, forbid, SAME},
    {SUPERVISE_LEASE_GAINED, WAITING, lease_gained, BEGIN},
    {SUPERVISE_LEASE_GAINED, ANY & ~WAITING, lease_gained, SAME},
    {SUPERVISE_LEASE_LOST, SETTLED, lease_lost_alive, SAME | STOPPING},
    {SUPERVISE_LEASE_LOST, ANY & ~SETTLED, lease_lost, SAME},

    {SUPERVISE_STARTED, STARTING, started, SETTLED},
    {SUPERVISE_START_FAILED, STARTING, supervise_exited, ENDED},
    {SUPERVISE_EXITED, STARTING | RUNS, supervise_exited, ENDED},
    {SUPERVISE_EXITED, STOPPING, supervise_exited_stopping, ENDED},
    {SUPERVISE_FOUND, STOPPED, found, RUNNING | STOPPING},
    {SUPERVISE_FOUND, BEGIN | RESTING, found, SETTLED},

    {SUPERVISE_PROBE_READY, RUNS, probe_ready, READY},
    {SUPERVISE_PROBE_UNREADY, RUNS, probe_unready, RUNNING},
    {SUPERVISE_PROBE_DEAD, RUNS, probe_dead, STOPPING},

    {SUPERVISE_TICK, STOPPED | BEGIN | COMPLETED, stay, SAME},
    {SUPERVISE_TICK, RUNS, tick_run, SAME},
    {SUPERVISE_TICK, STOPPING, tick_stopping, SAME},
    {SUPERVISE_TICK, BACKOFF | FAILED, tick_retry, SAME | BEGIN},
};

static const struct rule *find_rule(enum supervise_state state, enum supervise_event_type event)
{
    for (size_t i = 0; i < sizeof rules / sizeof rules[0]; i++)
        if (rules[i].event == event && (rules[i].states & 1u << state) != 0)
            return &rules[i];
    return NULL;
}

/* ---- */

struct supervise_policy supervise_policy_default(void)
{
    return (struct supervise_policy){
        .restart = SUPERVISE_ALWAYS,
        .stop_signal = SIGTERM,
        .stop_timeout_ms = SUPERVISE_STOP_TIMEOUT_MS,
        .backoff_min_ms = SUPERVISE_BACKOFF_MIN_MS,
        .backoff_max_ms = SUPERVISE_BACKOFF_MAX_MS,
        .stable_ms = SUPERVISE_STABLE_MS,
        .start_limit = SUPERVISE_START_LIMIT,
    };
}

void supervise_init(struct supervise *m, mono_t now)
{
    *m = (struct supervise){
        .state = SUPERVISE_STOPPED,
        .since = now,
        .permitted = true,
        .policy = supervise_policy_default(),
    };
}

void supervise_step(struct supervise *m, mono_t now, const struct supervise_event *event,
                    struct rng *rng, struct supervise_out *out)
{
    const struct step s = {.now = now, .event = event, .rng = rng, .out = out};
    const struct rule *rule = find_rule(m->state, event->type);
    enum supervise_state next;

    assert((unsigned)event->type < SUPERVISE_EVENTS);
    *out = (struct supervise_out){.from = m->state, .to = m->state};
    if (rule == NULL) {
        out->illegal = true;
        m->illegal++;
        return;
    }
    next = rule->act(m, &s);
    assert((rule->next & (1u << next | (next == m->state ? SAME : 0))) != 0);
    assert((m->pid != 0) == ((1u << next & (RUNNING | READY | STOPPING)) != 0));
    if (next != m->state)
        m->since = now;
    m->state = next;
    out->to = next;
}

mono_t supervise_deadline(const struct supervise *m)
{
    switch (m->state) {
    case SUPERVISE_STOPPING:
    case SUPERVISE_BACKOFF:
    case SUPERVISE_FAILED:
        return m->wake_at;
    case SUPERVISE_RUNNING:
    case SUPERVISE_READY:
        return m->failures > 0 ? mono_add(m->started_at, m->policy.stable_ms) : MONO_NEVER;
    default:
        return MONO_NEVER;
    }
}

bool supervise_notice_ends(const struct supervise *m, mono_t now)
{
    return m->state == SUPERVISE_STOPPING && m->untold && mono_reached(now, m->wake_at);
}

void supervise_extend_notice(struct supervise *m, mono_t until)
{
    assert(m->state == SUPERVISE_STOPPING && m->untold);
    m->wake_at = until;
}

bool supervise_left(const struct supervise *m)
{
    return m->state == SUPERVISE_COMPLETED && m->left;
}

bool supervise_alive(const struct supervise *m)
{
    return (1u << m->state & (STARTING | RUNNING | READY | STOPPING)) != 0;
}
