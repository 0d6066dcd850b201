/* What trials remember of each process, of each instance and of the node. Private to trial/. */
#ifndef COVEY_CORE_WORK_TRIAL_STATE_H
#define COVEY_CORE_WORK_TRIAL_STATE_H

#include "agent/core/work/trial/compare.h"
#include "agent/core/work/trial/port_advice.h"
#include "agent/core/work/work.h"

struct visit {    /* the readiness probe's latest answer for the host of its Route (probes.c) */
    uint64_t url; /* as a hash; 0: none */
    bool is_answered;
    uint16_t refusal; /* these two as in struct node_event_probe */
    bool is_redirected;
    mono_t first, last; /* of the answers in a row with that refusal */
};

struct exit_tally { /* the exits of a new version that count against its commit (trial.c) */
    uint64_t trial; /* .number of its group */
    unsigned count;
    mono_t first;
    int64_t since; /* Unix seconds: the start of the run that exited first */
};

struct crash_tally { /* the latest crashes of a version that had been ready (serving.c) */
    uint64_t generation;
    unsigned count;
};

struct restart_tally { /* the latest restarts of one version by its liveness probe (probes.c) */
    uint64_t digest;
    unsigned count;
    mono_t last;
    uint64_t trial;  /* .number of its group at that time */
    bool has_passed; /* the probe passed in the run that was ended last, or since */
};

struct request_watch { /* the answers since a new version became ready (requests.c) */
    uint64_t trial;    /* .number of its group */
    mono_t since, until;
    unsigned proxies;           /* that publish counts */
    struct answers first, last; /* the sums of those counts at .since, and now */
    mono_t first_at, last_at;
    struct compare_counts seen;
    enum compare_verdict verdict;
};

struct missed_port {     /* what a process does instead of opening its only port (port_advice.c) */
    uint16_t other_port; /* these three as in struct node_event_probe */
    bool is_other_local, is_idle;
    bool lacks_http;    /* the port is open, but does not answer HTTP */
    mono_t first, last; /* of the probes in a row that have found so */
};

struct page_search {                /* see page_search.h */
    char port[VALUE_PORT_NAME_MAX]; /* that has the page; "": none has answered HTTP */
    bool has_no_page;
    bool has_started;       /* the program has finished its start */
    mono_t computed_at;     /* when a probe last found it computing */
    bool awaits_page;       /* the health check has passed, and the page has not */
    uint8_t foreign;        /* bit i: the page's port i speaks another protocol */
    int64_t renewed_age_ms; /* of the process, when those bits were last cleared */
    /* The run in flight: */
    bool is_checking; /* it asks the health check, */
    uint8_t index;    /* or else this port of the page */
    bool has_met_foreign;
    struct node_event_probe failure; /* at the first port */
    char reason[VALUE_REASON_MAX];   /* of that */
};

struct process_trial {
    struct page_search page;
    struct visit visit;
    struct missed_port missed;
    mono_t asked_at;     /* when serving.c last asked where it listens */
    mono_t computing_at; /* of its latest probe, if that found it computing (slow_start.c) */
};

struct instance_trial {
    struct exit_tally exits;
    struct crash_tally crashes;
    struct restart_tally restarts;
    uint64_t bad_request_url; /* the visit.url that its good version answers with 400; 0: none */
    char page_port[VALUE_PORT_NAME_MAX]; /* the latest .port of its processes' page_search */
    struct request_watch watch;
    uint64_t slow_trial; /* .number of the group in whose trial it got more time (slow_start.c) */
};

struct trials {
    bool reports_trouble;               /* serving.c */
    char crash_subject[RECORD_KEY_MAX]; /* that it reports, or "" */
    struct traffic *traffic;            /* requests.c */
    size_t traffic_count;
    char advised[PORT_ADVICE_MAX][NODE_NAME_MAX + 1]; /* the apps; "": free (port_advice.c) */
};

#endif
