/* Finds out what an order means for this cluster: which folders it is about, and whether its id is
 * a point, a folder or a former name. Pure. */
#ifndef COVEY_AGENTCTL_RESTORE_DECIDE_ROUTE_H
#define COVEY_AGENTCTL_RESTORE_DECIDE_ROUTE_H

#include "agent/data/listing.h"
#include "agent/desired/desired.h"
#include "tools/agentctl/data/restore/order.h"

struct route_facts {
    const struct order *order; /* has a name */
    const struct desired *desired;
    const struct listing *list;
};

enum route_kind {
    ROUTE_POINT,  /* the app goes back to a point or a time */
    ROUTE_FOLDER, /* one folder is replaced */
    ROUTE_LOST,   /* each folder for which route_is_lost holds gets its newest data */
    ROUTE_RENAME, /* the app gets the data of .former */
    ROUTE_ASK,    /* the app has its data, and the order names none */
};

struct route {
    enum route_kind kind;
    char former[NODE_NAME_MAX + 1];
    char id[2 * INSTANCE_MAX]; /* "NAME/ID" if the order's id is a former name's folder; else "" */
};

/* For ORDER_NEWEST, ORDER_ID, ORDER_TIME, ORDER_EMPTY and ORDER_EXPORT. Errors: ERR_USAGE as from
 * order_parse, ERR_CONFLICT. */
int route_decide(const struct route_facts *facts, struct route *route, struct err *err);

bool route_is_app(const struct desired *desired, const char *name);

/* Whether the order names the instance of @item, its workload or its app. */
bool route_names(const struct route_facts *facts, const struct listing_item *item);

/* Whether the app needs the folder of @item, which is out of reach. It may be a server's. */
bool route_is_lost(const struct route_facts *facts, const struct listing_item *item);

/* A point has an app's plain files and linked databases. Other data only has copies. */
bool route_has_points(const struct route_facts *facts);

bool route_has_folder(const struct listing *list, const char *workload);

#endif
