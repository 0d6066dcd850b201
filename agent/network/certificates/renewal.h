/* Decides which node issues a certificate, when, and what is reported while one is missing or
 * overdue. docs/design/certificates.md has the reasons. Pure. */
#ifndef COVEY_CERTIFICATES_RENEWAL_H
#define COVEY_CERTIFICATES_RENEWAL_H

#include "agent/core/node_certificates.h"
#include "agent/network/certificates/leaf.h"
#include "agent/network/certificates/wanted.h"

#define RENEWAL_CLOCK_FLOOR INT64_C(1767225600) /* 2026-01-01, before this code was written */
#define RENEWAL_CLOCK_SLACK_H 2                 /* by which clocks may differ */
#define RENEWAL_BACKDATED_S 86400               /* for clients whose clock is behind */
#define RENEWAL_SPAN_MAX_S (825 * 86400)        /* the longest validity that Apple accepts */
#define RENEWAL_RETRY_FIRST_S 120               /* four times as long after each failure */
#define RENEWAL_RETRY_MAX_S (12 * 3600)
#define RENEWAL_LIMITED_MAX_S (8 * 86400) /* the longest wait that a CA can ask for */
#define RENEWAL_PATIENCE_MS 20000         /* with members that are not ready for an order */
#define RENEWAL_TURN_MS 10000             /* more for each able member that comes earlier */

enum renewal_time_service {
    RENEWAL_NO_TIME_SERVICE,
    RENEWAL_TIME_NOT_SET, /* there is one, and it has not reached a time server yet */
    RENEWAL_TIME_SET,
};

struct renewal_view {
    const struct desired *desired;
    const struct entries *entries;
    const struct certificate_member *members; /* sorted by id; this node is one of them */
    size_t member_count;
    int64_t now;         /* Unix seconds */
    int64_t waited_ms;   /* for how long the answer has been RENEWAL_WAIT */
    bool addresses_held; /* a CA can reach the reverse proxy */
    uint64_t addresses;  /* a digest of the virtual IPs */
};

/* What one certificate is issued for. */
struct renewal_subject {
    const struct desired_route *route;
    const char *host; /* only this one of its hosts; NULL: all */
};

enum renewal_action {
    RENEWAL_NOTHING,
    RENEWAL_WAIT,      /* an order is due here, but other members may not be ready for it */
    RENEWAL_AUTHORITY, /* create the cluster CA and the ACME account */
    RENEWAL_ISSUE,     /* have the cluster CA sign the certificate of the Route */
    RENEWAL_ORDER,     /* order it from the ACME server */
};

struct renewal_problems {           /* each is "" if there is none */
    char missing[VALUE_REASON_MAX]; /* a host has no valid certificate */
    char overdue[VALUE_REASON_MAX]; /* one cannot be renewed, or cannot be judged */
};

enum value_clock renewal_judge_clock(enum renewal_time_service service, int64_t now);

/* Whether @member may issue and remove certificates, as far as its clock goes. */
bool renewal_trusts_clock(const struct renewal_view *view, const struct certificate_member *member);

/* What this node does next, and for which *@subject. Merge the other members' entries first. */
enum renewal_action renewal_decide(const struct renewal_view *view,
                                   struct renewal_subject *subject);

/* Appends the hosts of @subject, each followed by a space. */
void renewal_put_names(const struct renewal_subject *subject, struct text *names);

/* The period for which the cluster CA signs the certificate of @route. */
struct leaf renewal_choose_period(const struct renewal_view *view,
                                  const struct desired_route *route);

/* The time before which no order with these @settings may follow @order, which may be NULL. */
int64_t renewal_next_order(const struct entry *order, uint64_t settings);

/* Records an order for @subject at view->now in @entries, which are those of @view. It counts as
 * failed until it has succeeded, so a node that dies meanwhile delays the next one too. Errors: as
 * entries_merge. */
int renewal_begin_order(const struct renewal_view *view, const struct renewal_subject *subject,
                        struct entries *entries);

/* Makes all failed orders due, as a change of their settings does. The CA's limits still hold.
 * Errors: ERR_NOMEM. */
int renewal_retry_orders(struct entries *entries, int64_t now);

/* Appends a sentence for each host that is due: when it is tried, or why it is not. */
void renewal_put_schedule(const struct renewal_view *view, struct text *out);

/* Records the result in @order. @error is borrowed, and "" after a success. @retry is the time that
 * the CA has named, or 0. */
void renewal_end_order(struct entry *order, int64_t now, const char *error, int64_t retry);

/* @failure is the error of this node's last job that was not an order, or "". */
void renewal_find_problems(const struct renewal_view *view, const char *failure,
                           struct renewal_problems *problems);

#endif
