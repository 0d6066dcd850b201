/* What the files of this folder share. */
#ifndef COVEY_ONE_OFF_UV_ONE_OFFS_INSIDE_H
#define COVEY_ONE_OFF_UV_ONE_OFFS_INSIDE_H

#include "agent/supervisor/one_off/os_pipes.h"
#include "agent/supervisor/one_off/uv_one_offs.h"

enum one_off_state {
    ONE_OFF_NEW,
    ONE_OFF_LOADING, /* the branch's head, because the workload is not applied */
    ONE_OFF_LOADED,
    ONE_OFF_RUNNING,
    ONE_OFF_ENDED,
    ONE_OFF_ELSEWHERE,
};

struct one_off_session {
    struct one_offs *all;
    unsigned slot;
    json_int_t id, sequence;
    json_t *order;         /* the first request */
    json_t *answer;        /* to the request with .sequence */
    const char *operation; /* its name, in .order; NULL: the command ends with its client */
    enum one_off_state state;
    struct desired *head; /* while it is ONE_OFF_LOADED; NULL: there is no valid one */
    struct one_off_place place;
    char process[INSTANCE_MAX], folder[INSTANCE_MAX];
    struct pipes streams;
    int status;
    char message[VALUE_REASON_MAX]; /* about that status */
    struct err failure;
    bool is_stopping;
    bool reads_file; /* the order's inputFile */
    bool is_new;     /* it was to enter a container that does not run */
    char *fifo;      /* the path that the client was offered, or NULL */
    bool has_fifo;   /* it has opened that */
    mono_t expires;
    uv_timer_t timer;
};

struct one_off_session *one_offs_find(const struct one_offs *all, json_int_t id); /* or NULL */

/* Takes a session that is new or loaded to its next state. */
int one_off_start(struct one_off_session *session, struct err *err);

#endif
