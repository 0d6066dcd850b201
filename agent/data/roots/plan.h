/* Decides where a node keeps one workload's data root (sys/os_data_root.h). Pure;
 * docs/design/disks.md has the rules. */
#ifndef COVEY_DATA_ROOTS_PLAN_H
#define COVEY_DATA_ROOTS_PLAN_H

#include <stdbool.h>
#include <stddef.h>

struct root_place { /* one disk of this node, as it concerns the workload */
    bool is_usable; /* it works, can hold data, and its roots have been listed */
    bool is_unplugged;
    bool is_named;     /* by spec.disk */
    bool has_own_root; /* the one that the workload's link names */
    bool own_has_folder;
    const char *other_root; /* of the workload, and one with a folder if there is any; or NULL */
    bool other_has_folder;
};

struct root_view {
    bool exists; /* the workload does */
    bool wants_disk;
    bool is_pair;
    bool has_claim;  /* one of its claims names this node */
    bool has_folder; /* that is not empty, in its present root */
    bool has_current_copy;
    bool is_linked;                  /* its root is on a disk, */
    bool is_declared;                /* which cluster.yaml has */
    const struct root_place *linked; /* that disk; NULL: this node has not had it */
    const struct root_place *places;
    size_t place_count;
};

enum root_change {
    ROOT_STAYS,
    ROOT_IS_COPIED,  /* to a new root, or to the card; the old one is then removed */
    ROOT_IS_ADOPTED, /* a root that exists takes the card's place, and gets its backups */
    ROOT_IS_SWAPPED, /* a root that exists takes the place of another, which stays on its disk */
    ROOT_IS_DROPPED, /* the link goes, and the workload has nothing on this node */
};

struct root_plan {
    enum root_change change;
    const struct root_place *target; /* NULL: the card */
};

struct root_plan root_plan_make(const struct root_view *view);

#endif
