#include "agent/core/work/trial/requests.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/commit/exchange.h"
#include "agent/core/work/trial/state.h"

#define KEY "requests"
#define TROUBLE "failing/requests"

struct traffic {   /* of one workload, at this node's proxy */
    uint64_t name; /* as a hash */
    uint64_t digest;
    mono_t answered_at;

    uint32_t period_all, period_failed;
    mono_t period_since;
    unsigned bad_periods;
    bool is_failing;

    uint64_t good_digest, good_generation; /* of its document, when no trial was under way */
    uint64_t good_replicas;                /* identify_replicas at that time */
    uint64_t replicas;                     /* the same at the last reading */
    bool is_old;                           /* the good version served then */
    bool is_published;
    struct compare_counts comparison;
};

static uint32_t key_of(const struct desired_workload *w)
{
    return (uint32_t)hash64_mix(hash64_string(w->name), w->digest);
}

/* ---- a workload whose requests mostly fail ---- */

static void count_period(struct traffic *t, const struct request_counts *counts, mono_t now)
{
    if (mono_diff(now, t->answered_at) >= REQUESTS_IDLE_MS)
        t->bad_periods = 0;
    t->period_all += counts->good + counts->refused + counts->failed;
    t->period_failed += counts->failed;
    if (mono_diff(now, t->period_since) >= REQUESTS_PERIOD_MS) {
        if (t->period_failed > t->period_all / 2)
            t->bad_periods += t->bad_periods < REQUESTS_BAD_PERIODS;
        else if (t->period_all > 0)
            t->bad_periods -= t->bad_periods < 2 ? t->bad_periods : 2;
        t->period_all = t->period_failed = 0;
        t->period_since = now;
    }
    t->is_failing = t->bad_periods >= (t->is_failing ? 1 : REQUESTS_BAD_PERIODS);
}

static void report_failing(struct work *work, const struct desired_workload *w)
{
    struct problem problem = {0};

    if (w != NULL) {
        problem_describe(&problem, "most requests to %.63s fail with a server error", w->name);
        advice_set(&problem.next, "; see {}");
        advice_add_command(&problem.next, "agentctl routes");
    }
    flock_problem(work->flock, TROUBLE, &problem);
}

/* ---- the answers of the old version and of the next ---- */

static bool is_any_trial(const struct work *work)
{
    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];

        if (flock_present(peer) && (exchange_has_state(work->commits, peer, CANDIDATE_TRYING) ||
                                    exchange_has_state(work->commits, peer, CANDIDATE_READY)))
            return true;
    }
    return commits_awaits_verdict(work->commits);
}

/* Whether any node may be trying a new version of @w. */
static bool is_on_trial(const struct work *work, const struct desired_workload *w)
{
    if (commits_may_undo(work->commits, w))
        return true;
    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];

        if (flock_present(peer) && exchange_is_trying(work->commits, peer, w->app))
            return true;
    }
    return false;
}

bool requests_are_urgent(const struct work *work)
{
    return work->core->desired != NULL && work->core->desired->sync.compare_requests &&
           mono_diff(work->core->now, work->desired_at) < REQUESTS_HURRY_MS && is_any_trial(work);
}

/* Changes when the ready replicas of @w begin or cease to run some version. */
static uint64_t identify_replicas(const struct work *work, const struct desired_workload *w)
{
    uint64_t low = UINT64_MAX, high = 0;
    char prefix[RECORD_KEY_MAX];
    struct value_instance value;
    struct records_walk walk;

    snprintf(prefix, sizeof prefix, "instance/%.100s.", w->name);
    walk = records_walk(work->flock->records, NODE_NONE, prefix);
    while (instance_next_record(work, &walk, &value) != NULL)
        if (value.state == VALUE_READY) {
            low = value.generation < low ? value.generation : low;
            high = value.generation > high ? value.generation : high;
        }
    return hash64_mix(low, high);
}

/* Right after a rollback the failed version still serves, so other replicas of an unchanged
 * document count as the good ones only when they have lasted from one reading to the next. */
static void note_good_version(const struct work *work, const struct desired_workload *w,
                              struct traffic *t, uint64_t replicas)
{
    if (commits_find_trial(work->commits, w) != NULL)
        return;
    if (w->digest != t->good_digest)
        compare_promote(&t->comparison);
    if (w->digest != t->good_digest || (replicas == t->replicas && !t->is_published))
        t->good_replicas = replicas;
    t->good_digest = w->digest;
    t->good_generation = w->generation;
}

/* A reload changes a process that keeps its generation, and another node may have the commit
 * first. So during a trial, only a new generation shows that the old one is as it was. */
static bool serves_old(const struct work *work, const struct desired_workload *w,
                       const struct traffic *t, uint64_t replicas)
{
    return replicas == t->good_replicas && (w->generation != t->good_generation ||
                                            (w->digest == t->good_digest && !is_on_trial(work, w)));
}

static void count_version(const struct work *work, const struct desired_workload *w,
                          struct traffic *t, struct answers reading, int64_t ms)
{
    uint64_t replicas = identify_replicas(work, w);

    /* If a trial began during the reading, a reload may have caused its failures. */
    if (t->is_old &&
        (reading.failed == 0 ? replicas == t->good_replicas : serves_old(work, w, t, replicas))) {
        compare_add_old(&t->comparison, reading, ms);
    } else {
        t->comparison.next.good += reading.good;
        t->comparison.next.failed += reading.failed;
    }
    if (!is_on_trial(work, w)) {
        note_good_version(work, w, t, replicas);
        t->is_published = false;
    } else if (w->digest != t->good_digest &&
               mono_diff(work->core->now, t->answered_at) < REQUESTS_RECENT_MS) {
        t->is_published = t->good_digest != 0;
    }
    t->replicas = replicas;
    t->is_old = serves_old(work, w, t, replicas);
}

/* ---- a reading ---- */

static struct traffic find_traffic(const struct work *work, const struct desired_workload *w)
{
    struct traffic t = {.name = hash64_string(w->name)};

    for (size_t i = 0; i < work->trials->traffic_count; i++)
        if (work->trials->traffic[i].name == t.name)
            t = work->trials->traffic[i];
    if (t.digest != w->digest) {
        t.digest = w->digest;
        t.period_all = t.period_failed = t.bad_periods = 0;
        t.comparison.next = (struct answers){0};
    }
    return t;
}

static struct traffic update_traffic(const struct work *work, const struct desired_workload *w,
                                     const struct node_event_requests *event)
{
    struct traffic t = find_traffic(work, w);
    struct request_counts counts = {0};

    for (size_t i = 0; i < event->count; i++)
        if (event->list[i].workload == t.name)
            counts = event->list[i];
    count_period(&t, &counts, work->core->now);
    if (counts.good > 0 || counts.failed > 0)
        t.answered_at = work->core->now;
    if (work->core->desired->sync.compare_requests)
        count_version(work, w, &t, (struct answers){counts.good, counts.failed}, event->ms);
    else
        t.is_published = t.is_old = false;
    return t;
}

void work_requests(struct work *work, const struct node_event_requests *event)
{
    const struct desired *desired = work->core->desired;
    const struct desired_workload *failing = NULL;
    uint8_t value[NODE_REQUESTS_MAX * COMPARE_BYTES];
    struct traffic *list;
    size_t count = 0, size = 0;

    static_assert(sizeof value <= RECORD_VALUE_MAX, "the comparisons fit one record");
    if (desired == NULL)
        return;
    list = calloc(desired->workload_count + 1, sizeof *list);
    if (list == NULL) {
        work->outbox->no_memory = true;
        return;
    }
    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        struct traffic *t = &list[count];

        if (w->port_count == 0 || w->replicas == 0)
            continue;
        *t = update_traffic(work, w, event);
        count++;
        if (t->is_failing && failing == NULL)
            failing = w;
        if (t->is_published && size < sizeof value) {
            compare_encode(&t->comparison, key_of(w), value + size);
            size += COMPARE_BYTES;
        }
    }
    free(work->trials->traffic);
    work->trials->traffic = list;
    work->trials->traffic_count = count;
    report_failing(work, failing);
    if (size > 0)
        flock_publish(work->flock, KEY, value, size);
    else
        flock_unpublish(work->flock, KEY);
}

/* ---- the trial ---- */

/* Returns the number of present nodes that publish counts for this version of @w. */
static unsigned sum_proxies(const struct work *work, const struct desired_workload *w,
                            struct compare_counts *sum)
{
    unsigned count = 0;

    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];
        struct record_view record;

        count += (peer->self || flock_present(peer)) &&
                 records_get(work->flock->records, peer->id, KEY, &record) == ERR_NONE &&
                 compare_decode(record.value, record.value_len, key_of(w), sum);
    }
    return count;
}

/* The records count from before the replica was ready, so the watch subtracts their state at its
 * own beginning. It begins again if a proxy comes or goes, or its agent has restarted. */
static enum compare_verdict update_watch(const struct work *work, const struct desired_workload *w,
                                         bool disturbed, struct request_watch *watch)
{
    mono_t now = work->core->now;
    struct compare_counts sum = {0};
    unsigned proxies = sum_proxies(work, w, &sum);

    if (disturbed || proxies != watch->proxies || sum.next.good < watch->last.good ||
        sum.next.failed < watch->last.failed)
        watch->since = mono_max(watch->since, now);
    if (!mono_before(watch->since, now)) {
        watch->first = sum.next;
        watch->first_at = now;
    }
    if (sum.next.good != watch->last.good || sum.next.failed != watch->last.failed)
        watch->last_at = now;
    watch->proxies = proxies;
    watch->last = sum.next;
    sum.next.good -= watch->first.good;
    sum.next.failed -= watch->first.failed;
    watch->seen = sum;
    return compare_versions(&sum, mono_diff(watch->last_at, watch->first_at));
}

void requests_examine(const struct work *work, struct instance *instance, bool disturbed,
                      struct evidence *item)
{
    struct request_watch *watch = &instance->trial->watch;
    const struct compare_counts *seen = &watch->seen;
    uint64_t trial = commits_find_trial(work->commits, instance->workload)->number;
    mono_t now = work->core->now;

    if (!work->core->desired->sync.compare_requests)
        return;
    if (watch->trial != trial)
        *watch = (struct request_watch){.trial = trial,
                                        .since = mono_add(now, REQUESTS_WARM_UP_MS),
                                        .last_at = now,
                                        .until = mono_add(now, REQUESTS_WATCH_MS)};
    if (watch->verdict != COMPARE_WORSE) /* that is final: the records end with the trial */
        watch->verdict = update_watch(work, instance->workload, disturbed, watch);
    if (watch->verdict == COMPARE_OPEN)
        item->at =
            mono_max(item->at, mono_min(watch->until, mono_add(watch->last_at, REQUESTS_QUIET_MS)));
    if (watch->verdict != COMPARE_WORSE)
        return;
    item->why = WHY_REQUESTS;
    item->at = now;
    snprintf(item->text, sizeof item->text,
             "%.50s answered %u of %u requests with a server error (%u%%; the old version: %u%%)",
             instance->workload->name, (unsigned)seen->next.failed,
             (unsigned)(seen->next.failed + seen->next.good), compare_percent(seen->next),
             compare_percent(seen->old));
    snprintf(item->log, sizeof item->log, "%s", instance->process->name);
    item->log_since = work->core->wall - mono_diff(now, watch->first_at) / 1000 - 1;
}
