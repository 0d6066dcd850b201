/* The pipeline's table in PostgreSQL (docs/design/pipeline.md). An order is in it from before it is
 * published, and gets one outcome, however often the broker delivers it.
 *
 *     DATABASE_URL  of the ledger; without it there is none
 *     LEDGER_DAYS   for which a finished order is kept (30)
 *
 * One thread at a time may use a ledger. Each call waits until the database has answered, and the
 * program is not ready meanwhile. It returns false only if the program was asked to stop. */
#ifndef COVEY_WORKLOADS_ORDERS_LEDGER_H
#define COVEY_WORKLOADS_ORDERS_LEDGER_H

#include "workloads/orders/app.h"

#define LEDGER_PAGE 100 /* unfinished orders that one call reads */

struct ledger;

struct ledger_outcome {
    const char *order_id;
    int64_t ordered_us;
    const char *tracking_number; /* "": it is not shipped, because of .failure_reason */
    const char *failure_reason;
};

enum ledger_answer {
    LEDGER_RECORDED,
    LEDGER_SHIPPED_BEFORE,
    LEDGER_FAILED_BEFORE,
    LEDGER_TOO_OLD, /* it is not in the ledger, but may have been */
};

/* Reads the variables, so call it before app_start. Sets *@out to NULL if there is no ledger.
 * Returns 0 or an exit code. */
int ledger_new(struct app *app, struct ledger **out);
void ledger_free(struct ledger *ledger); /* NULL is allowed */

/* Connects, and creates the table if there is none. It comes before the calls below. */
bool ledger_open(struct ledger *ledger);

/* Stores an order that is about to be published. It may have been stored before. */
bool ledger_accept(struct ledger *ledger, const char *order_id, const char *body);

/* Calls @take for the next unfinished orders, oldest first. *@position is 0 at first. */
bool ledger_read_unfinished(struct ledger *ledger, int64_t *position,
                            void (*take)(void *context, const char *order_id, struct span body),
                            void *context);

/* Records @outcome, unless the order has one. */
bool ledger_finish(struct ledger *ledger, const struct ledger_outcome *outcome,
                   enum ledger_answer *answer);

#endif
