/* What the node knows and decides about restore points. agent/data/points makes them. */
#ifndef COVEY_CORE_POINTS_POINTS_H
#define COVEY_CORE_POINTS_POINTS_H

#include "agent/core/node.h"

struct work;

struct point_request { /* of a release step that is due on this node; the texts are borrowed */
    const char *app, *workload;
    uint64_t number; /* for NODE_POINT_MADE */
    bool is_made;
};

/* Reads the next request, and advances *@at, which begins as 0. False: there is none. */
bool node_next_point_request(const struct node *node, size_t *at, struct point_request *request);

struct file_request { /* to restore a folder of this node after a failed update; likewise */
    const char *app, *folder;
    int64_t copy_time; /* Unix seconds */
};

bool node_next_file_request(const struct node *node, size_t *at, struct file_request *request);

bool points_is_step_of(const char *process, const char *workload);

enum first_point {
    FIRST_POINT_NOT_HERE, /* the app has one or needs none, or another node makes it */
    FIRST_POINT_WAITS,    /* for the app or its servers */
    FIRST_POINT_DUE,
};

enum first_point node_check_first_point(const struct node *node, const struct desired_workload *w);

/* Whether this node is the one that does what the cluster needs only once, such as a first point.
 */
bool node_is_first_present(const struct node *node);

/* The end of the open window for updates of images, in Unix seconds as @wall is; 0: none is open.
 */
int64_t node_find_image_window(const struct node *node, int64_t wall);

bool node_has_stopped_app(const struct node *node, const char *app);

/* Reads the next present peer that could hold @app and does not. *@at is as above. */
bool node_next_unheld_peer(const struct node *node, const char *app, size_t *at, node_id *id);

/* ---- for the core ---- */

/* Whether @w uses a database of which no member has a restore point. */
bool points_lack_first(const struct work *work, const struct desired_workload *w);
void points_take_event(struct work *work, const struct node_event_point *event);

#endif
