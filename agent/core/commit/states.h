/* The parsed states that a node needs: the head's, the one to run, the one to fall back on, and one
 * for each group at a gate. Most of the time they are one and the same. The executor mixes and
 * parses the others, one at a time. */
#ifndef COVEY_CORE_COMMIT_STATES_H
#define COVEY_CORE_COMMIT_STATES_H

#include "agent/core/event.h"
#include "agent/core/outbox.h"
#include "agent/core/revision/revisions.h"

#define STATES_RETRY_MS 2000 /* after Git could not be read */

struct state {
    struct state *next;
    struct recipe *recipe;
    struct desired *desired; /* NULL: it is not loaded, or invalid */
    bool is_invalid, is_used;
    char error[VALUE_REASON_MAX]; /* why it is invalid */
    char parent[COMMIT_TEXT], subject[VALUE_REASON_MAX], canary[DESIRED_CANARY_MAX];
};

struct states { /* {0} is empty */
    struct state *first;
    uint64_t asked; /* the key of the recipe that the executor has; 0: none */
    mono_t retry_at;
};

typedef const char *states_selector(const struct app *app, const void *context);

/* The state named @commit with the revision of each app that @select returns. NULL: no memory. */
struct state *states_get(struct states *states, const struct revisions *all, const char *commit,
                         states_selector *select, const void *context);
void states_fill(struct state *state, const struct node_event_desired *event); /* takes .desired */

/* Asks for @state, which may be NULL, unless it is known or another one is on its way. */
void states_request(struct states *states, struct outbox *outbox, const struct state *state,
                    mono_t now);
void states_loaded(struct states *states, const struct node_event_desired *event);
void states_failed(struct states *states, const struct node_event_commit *event, mono_t now);

void states_use(struct state *state);     /* NULL is allowed */
void states_sweep(struct states *states); /* frees those that were not used since the last call */

static inline const struct desired *state_desired(const struct state *state)
{
    return state != NULL ? state->desired : NULL;
}

static inline bool state_is_loading(const struct state *state)
{
    return state != NULL && state->desired == NULL && !state->is_invalid;
}

#endif
