#include "agent/network/certificates/renewal.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/backoff.h"
#include "proto/base/rfc3339.h"
#include "proto/base/shorten.h"

#define HOUR_S 3600
#define SLACK_S ((int64_t)RENEWAL_CLOCK_SLACK_H * HOUR_S)
#define ORDER_KEPT_S                                                                               \
    (RENEWAL_LIMITED_MAX_S + 86400) /* after its start; a failure counts for as long */

/* ---- clocks ---- */

/* Stored certificates say nothing about it: one from the future may be the work of a wrong clock.
 */
enum value_clock renewal_judge_clock(enum renewal_time_service service, int64_t now)
{
    if (now < RENEWAL_CLOCK_FLOOR || now > ENTRY_TIME_MAX / 2 || service == RENEWAL_TIME_NOT_SET)
        return VALUE_CLOCK_WRONG;
    return service == RENEWAL_TIME_SET ? VALUE_CLOCK_SYNCHRONIZED : VALUE_CLOCK_UNCHECKED;
}

bool renewal_trusts_clock(const struct renewal_view *view, const struct certificate_member *member)
{
    if (member->record.clock != VALUE_CLOCK_UNCHECKED)
        return member->record.clock == VALUE_CLOCK_SYNCHRONIZED;
    for (size_t i = 0; i < view->member_count; i++) {
        const struct certificate_member *other = &view->members[i];

        if (other->present && other->record.clock != VALUE_CLOCK_WRONG &&
            llabs((long long)other->record.hour - member->record.hour) > RENEWAL_CLOCK_SLACK_H)
            return false;
    }
    return true;
}

/* ---- who issues ---- */

static const struct certificate_member *find_self(const struct renewal_view *view)
{
    size_t i = 0;

    while (!view->members[i].self) {
        i++;
        assert(i < view->member_count);
    }
    return &view->members[i];
}

static bool is_able(const struct renewal_view *view, const struct certificate_member *member,
                    bool acme)
{
    return member->present && (!acme || member->record.opens) && renewal_trusts_clock(view, member);
}

/* The first able member that needs the same certificates as this node, or NULL. */
static const struct certificate_member *find_issuer(const struct renewal_view *view, bool acme)
{
    uint64_t wanted = find_self(view)->record.wanted;

    for (size_t i = 0; i < view->member_count; i++)
        if (view->members[i].record.wanted == wanted && is_able(view, &view->members[i], acme))
            return &view->members[i];
    return NULL;
}

static const struct certificate_member *find_holder(const struct renewal_view *view)
{
    for (size_t i = 0; i < view->member_count; i++)
        if (view->members[i].present && view->members[i].holder)
            return &view->members[i];
    return NULL;
}

/* Another member may know of a later order, may be about to start one, or may get the challenge.
 * Members that run different commits each see themselves as the issuer, so they take turns. */
static bool may_order(const struct renewal_view *view, const struct desired_acme *acme)
{
    const struct certificate_member *self = find_self(view);
    bool ready = acme->dns != NULL || view->addresses_held;
    int64_t patience_ms = RENEWAL_PATIENCE_MS;

    for (size_t i = 0; i < view->member_count; i++) {
        const struct certificate_member *member = &view->members[i];

        if (member->present && member->record.ordering)
            return false;
        ready = ready && member->present && member->record.wanted == self->record.wanted &&
                member->record.answers;
        if (member < self && is_able(view, member, true))
            patience_ms += RENEWAL_TURN_MS;
    }
    return ready || view->waited_ms >= patience_ms;
}

/* ---- when ---- */

static int64_t later(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* A certificate is renewed after two thirds of its life. If the clock that recorded it was ahead,
 * its life counts from its first day, and it is replaced at once if that has not come. */
static bool is_fresh(const struct renewal_view *view, const struct desired_route *route,
                     const struct entry *certificate)
{
    int64_t limit = desired_certificates(view->desired).lifetime_s;
    int64_t start = certificate->issued;
    int64_t life;

    if (start > view->now + SLACK_S) {
        start = certificate->from;
        if (start > view->now)
            return false;
    }
    life = certificate->expires - start;
    if (route->issuer == DESIRED_ISSUER_CLUSTER && limit < life)
        life = limit;
    return view->now < start + life - life / 3;
}

/* Whether @host lacks a fresh certificate of the issuer of @route. The cluster CA, which costs
 * nothing, always signs for exactly the Route's hosts. */
static bool is_due(const struct renewal_view *view, const struct desired_route *route,
                   const char *host)
{
    const struct entry *own =
        entries_find(view->entries, ENTRY_CERTIFICATE, wanted_key(view->desired, route, NULL));
    uint64_t source = wanted_source(view->desired, route);

    if (own != NULL && is_fresh(view, route, own))
        return false;
    for (size_t i = 0; route->issuer == DESIRED_ISSUER_ACME && i < view->entries->count; i++) {
        const struct entry *entry = &view->entries->items[i];

        if (entry->kind == ENTRY_CERTIFICATE && entry->source == source &&
            is_fresh(view, route, entry) && leaf_covers(entry->names, host))
            return false;
    }
    return true;
}

/* If the earlier certificate is not valid now, this clock or the one that issued it may be wrong.
 * The new one then covers both periods, so that clients accept it whichever is right. */
struct leaf renewal_choose_period(const struct renewal_view *view,
                                  const struct desired_route *route)
{
    const struct entry *old =
        entries_find(view->entries, ENTRY_CERTIFICATE, wanted_key(view->desired, route, NULL));
    struct leaf usual = {view->now - RENEWAL_BACKDATED_S,
                         view->now + desired_certificates(view->desired).lifetime_s};
    struct leaf both = usual;

    if (old != NULL && !wanted_is_valid(old, view->now))
        both = (struct leaf){old->from < usual.from ? old->from : usual.from,
                             later(old->expires, usual.expires)};
    return both.expires - both.from <= RENEWAL_SPAN_MAX_S ? both : usual;
}

/* ---- orders ---- */

int64_t renewal_next_order(const struct entry *order, uint64_t settings)
{
    unsigned doublings;
    int64_t next;

    if (order == NULL)
        return 0;
    next = later(order->retry, order->started[ENTRY_ORDERS - 1] + HOUR_S);
    if (order->failures == 0 || order->source != settings) /* the cause may have been fixed */
        return next;
    doublings = order->failures < 32 ? 2 * ((unsigned)order->failures - 1) : 62;
    return later(next, order->started[0] +
                           backoff_after(RENEWAL_RETRY_FIRST_S, doublings, RENEWAL_RETRY_MAX_S));
}

/* Any push may have repaired a challenge: it may change an address, a tunnel or a DNS server. */
static uint64_t hash_settings(const struct renewal_view *view, const struct desired_route *route)
{
    return hash64_mix(desired_certificates_hash(wanted_origin(view->desired, route)),
                      hash64_mix(hash64_string(view->desired->commit), view->addresses));
}

/* An order that a clock far ahead has recorded does not count. */
static bool counts(const struct renewal_view *view, const struct entry *order)
{
    return order != NULL && order->started[0] <= view->now + SLACK_S;
}

static const struct entry *find_order(const struct renewal_view *view,
                                      const struct renewal_subject *subject)
{
    const struct entry *order = entries_find(
        view->entries, ENTRY_ORDER, wanted_key(view->desired, subject->route, subject->host));

    return counts(view, order) ? order : NULL;
}

/* The recent failures of orders that included a host, with or without others. */
struct failures {
    const struct entry *last; /* the latest that has an error, or NULL */
    bool any;
    int64_t next; /* the CA's limits allow no order before this time */
};

/* Keeps @times sorted, newest first. */
static void add_time(int64_t times[ENTRY_ORDERS], int64_t time)
{
    for (size_t i = 0; i < ENTRY_ORDERS; i++)
        if (time > times[i]) {
            int64_t older = times[i];

            times[i] = time;
            time = older;
        }
}

static struct failures find_failures(const struct renewal_view *view,
                                     const struct desired_route *route, const char *host)
{
    uint64_t source = wanted_source(view->desired, route);
    uint64_t key = wanted_key(view->desired, route, NULL);
    int64_t times[ENTRY_ORDERS] = {0};
    struct failures found = {0};

    for (size_t i = 0; i < view->entries->count; i++) {
        const struct entry *order = &view->entries->items[i];

        if (order->kind != ENTRY_ORDER || order->failures == 0 || !counts(view, order) ||
            order->expires <= view->now ||
            (order->key != key && !(leaf_covers(order->names, host) &&
                                    order->key == wanted_key_of_names(source, order->names))))
            continue;
        found.any = true;
        found.next = later(found.next, order->retry);
        if (order->body[0] != '\0' &&
            (found.last == NULL || order->started[0] > found.last->started[0]))
            found.last = order;
        for (size_t k = 0; k < ENTRY_ORDERS; k++)
            add_time(times, order->started[k]);
    }
    found.next = later(found.next, times[ENTRY_ORDERS - 1] + HOUR_S);
    return found;
}

/* Returns when @host, which is due, is ordered, and in which @subject. The hosts of a Route are
 * ordered together. After a failure each is ordered alone, so that one cannot hold up the others.
 */
static int64_t plan_order(const struct renewal_view *view, const struct desired_route *route,
                          const char *host, struct renewal_subject *subject)
{
    *subject = (struct renewal_subject){route, NULL};
    for (const char *const *own = route->hosts; *own != NULL && subject->host == NULL; own++)
        if (find_failures(view, route, *own).any)
            subject->host = host;
    return later(find_failures(view, route, host).next,
                 renewal_next_order(find_order(view, subject), hash_settings(view, route)));
}

enum renewal_action renewal_decide(const struct renewal_view *view, struct renewal_subject *subject)
{
    const struct certificate_member *self = find_self(view);
    struct renewal_subject order = {0};
    int64_t earliest = view->now + 1;
    bool signs;
    bool orders;

    *subject = order;
    if (self->record.wanted == 0)
        return RENEWAL_NOTHING;
    if (wanted_authority(view->entries, view->desired) == NULL) /* it needs no clock */
        return self->holder ? RENEWAL_AUTHORITY : RENEWAL_NOTHING;
    signs = find_issuer(view, false) == self;
    orders = find_issuer(view, true) == self;
    for (size_t i = 0; desired_site(view->desired, i) != NULL; i++) {
        const struct desired_route *route = desired_site(view->desired, i);

        if (route->issuer == DESIRED_ISSUER_CLUSTER && signs && is_due(view, route, NULL)) {
            *subject = (struct renewal_subject){route, NULL};
            return RENEWAL_ISSUE;
        }
        for (const char *const *host = route->hosts;
             route->issuer == DESIRED_ISSUER_ACME && orders && *host != NULL; host++) {
            int64_t at =
                is_due(view, route, *host) ? plan_order(view, route, *host, &order) : earliest;

            if (at < earliest) { /* a slow failure must not come first every time */
                earliest = at;
                *subject = order;
            }
        }
    }
    if (subject->route == NULL)
        return RENEWAL_NOTHING;
    return may_order(view, wanted_acme(view->desired, subject->route)) ? RENEWAL_ORDER
                                                                       : RENEWAL_WAIT;
}

void renewal_put_names(const struct renewal_subject *subject, struct text *names)
{
    for (const char *const *host = subject->route->hosts; *host != NULL; host++)
        if (subject->host == NULL || subject->host == *host)
            text_put(names, "%s ", *host);
}

int renewal_begin_order(const struct renewal_view *view, const struct renewal_subject *subject,
                        struct entries *entries)
{
    const struct entry *last = find_order(view, subject);
    struct entry order = {.kind = ENTRY_ORDER,
                          .key = wanted_key(view->desired, subject->route, subject->host),
                          .source = hash_settings(view, subject->route),
                          .expires = view->now + ORDER_KEPT_S,
                          .failures = 1,
                          .started = {view->now},
                          .body = last != NULL ? last->body : ""};
    struct text names = {0};
    int rc;

    assert(view->now >= renewal_next_order(last, order.source));
    if (last != NULL && last->source == order.source)
        order.failures = last->failures + 1;
    for (size_t i = 1; last != NULL && i < ENTRY_ORDERS; i++)
        order.started[i] = last->started[i - 1];
    renewal_put_names(subject, &names);
    order.names = names.data;
    rc = names.failed ? ERR_NOMEM : entries_replace(entries, order, view->now);
    text_free(&names);
    return rc;
}

int renewal_retry_orders(struct entries *entries, int64_t now)
{
    int rc = ERR_NONE;

    for (size_t i = 0; rc == ERR_NONE && i < entries->count; i++) {
        struct entry order = entries->items[i];

        if (order.kind != ENTRY_ORDER || order.failures == 0 || order.source == 0)
            continue;
        order.source = 0;
        rc = entries_replace(entries, order, now);
    }
    return rc;
}

void renewal_end_order(struct entry *order, int64_t now, const char *error, int64_t retry)
{
    order->body = error;
    order->retry = retry < now + RENEWAL_LIMITED_MAX_S ? retry : now + RENEWAL_LIMITED_MAX_S;
    if (error[0] != '\0')
        return;
    order->failures = 0;
    memset(order->started, 0, sizeof order->started);
}

/* ---- problems ---- */

#define NO_CLOCK "no node's clock is known to be right: see timedatectl"

/* Why no node can issue a certificate for @route; NULL: one can. */
static const char *find_obstacle(const struct renewal_view *view, const struct desired_route *route)
{
    if (wanted_authority(view->entries, view->desired) == NULL && find_holder(view) == NULL)
        return "the node with the cluster key must be up for the first one";
    if (find_issuer(view, false) == NULL)
        return NO_CLOCK;
    if (route->issuer == DESIRED_ISSUER_ACME && find_issuer(view, true) == NULL)
        return "no node can open the DNS provider's secret: seal it again";
    return NULL;
}

/* Why the certificate of @host, which is due, is not issued; NULL: it is about to be. */
static const char *find_cause(const struct renewal_view *view, const struct desired_route *route,
                              const char *host, const char *failure)
{
    const char *obstacle = find_obstacle(view, route);
    const struct entry *own = find_order(view, &(struct renewal_subject){route, host});
    const struct entry *last = find_failures(view, route, host).last;

    if (obstacle != NULL || failure[0] != '\0')
        return obstacle != NULL ? obstacle : failure;
    if (own != NULL && own->body[0] != '\0')
        return own->body;
    return last != NULL ? last->body : NULL;
}

/* Writes the first problem of a kind. A long one loses its end. */
__attribute__((format(printf, 2, 3))) static void describe(char problem[VALUE_REASON_MAX],
                                                           const char *format, ...)
{
    va_list args;

    va_start(args, format);
    if (problem[0] == '\0')
        shorten_vformat(problem, VALUE_REASON_MAX, format, args);
    va_end(args);
}

static const char *format_time(int64_t seconds, char text[RFC3339_TEXT])
{
    rfc3339_format(seconds * RFC3339_SECOND, 0, text);
    return text;
}

/* A node leaves the dates to another one if only that one knows the time. */
static void judge_host(const struct renewal_view *view, const struct desired_route *route,
                       const char *host, const char *failure, struct renewal_problems *problems)
{
    const struct entry *served =
        wanted_served(view->entries, view->desired, route, host, view->now);
    bool due = is_due(view, route, host);
    const char *why = due ? find_cause(view, route, host, failure) : NULL;
    const char *cause = why != NULL ? why : due ? "it is being issued" : "check the clocks";
    bool anyone_knows_time = find_issuer(view, false) != NULL;
    char day[RFC3339_TEXT];

    if (served == NULL) {
        describe(problems->missing, "%.50s of the Route %.20s has no certificate: %s", host,
                 route->name, cause);
    } else if (anyone_knows_time && !renewal_trusts_clock(view, find_self(view))) {
        return;
    } else if (served->expires <= view->now) {
        describe(problems->missing, "the certificate of %.50s expired on %.10s: %s", host,
                 format_time(served->expires, day), cause);
    } else if (served->from > view->now) {
        describe(problems->missing, "the certificate of %.50s is not valid before %.10s: %s", host,
                 format_time(served->from, day), anyone_knows_time ? cause : NO_CLOCK);
    } else if (due && (why != NULL ||
                       served->expires - view->now < (served->expires - served->issued) / 6)) {
        describe(problems->overdue, "renewal of %.50s (valid to %.10s) fails: %s", host,
                 format_time(served->expires, day), why != NULL ? why : "see agentctl events");
    } else if (!anyone_knows_time) {
        describe(problems->overdue, "the certificate of %.50s ends on %.10s, and " NO_CLOCK, host,
                 format_time(served->expires, day));
    }
}

void renewal_find_problems(const struct renewal_view *view, const char *failure,
                           struct renewal_problems *problems)
{
    *problems = (struct renewal_problems){.missing = ""};
    for (size_t i = 0; desired_site(view->desired, i) != NULL; i++) {
        const struct desired_route *route = desired_site(view->desired, i);

        for (const char *const *host = route->hosts;
             route->issuer != DESIRED_ISSUER_NONE && *host != NULL; host++)
            judge_host(view, route, *host, failure, problems);
    }
}

static void put_next_try(const struct renewal_view *view, const struct desired_route *route,
                         const char *host, struct text *out)
{
    const char *obstacle = find_obstacle(view, route);
    struct renewal_subject subject;
    int64_t at = route->issuer == DESIRED_ISSUER_ACME ? plan_order(view, route, host, &subject) : 0;
    char time[RFC3339_TEXT];

    if (obstacle != NULL)
        text_put(out, "%s cannot be tried: %s\n", host, obstacle);
    else if (at > view->now)
        text_put(out, "%s is tried at %s, because of the CA's rate limits\n", host,
                 format_time(at, time));
    else
        text_put(out, "%s is tried now\n", host);
}

void renewal_put_schedule(const struct renewal_view *view, struct text *out)
{
    for (size_t i = 0; desired_site(view->desired, i) != NULL; i++) {
        const struct desired_route *route = desired_site(view->desired, i);

        for (const char *const *host = route->hosts; *host != NULL; host++)
            if (route->issuer != DESIRED_ISSUER_NONE && is_due(view, route, *host))
                put_next_try(view, route, *host, out);
    }
}
