/* The verdict on each key of the Compose specification. keys.c enforces it, and tools/reference.py
 * makes docs/reference/compose-keys.md of it. */
#ifndef COVEY_AGENTCTL_COMPOSE_SPECIFICATION_H
#define COVEY_AGENTCTL_COMPOSE_SPECIFICATION_H

enum key_verdict {
    KEY_HONOURED,
    KEY_PASSED_OVER, /* it cannot change the result */
    KEY_REFUSED,
};

enum key_shape { SHAPE_ANY, SHAPE_LIST, SHAPE_MAP };

/* A key without rows below it has its verdict for all that it contains. */
struct specification_key {
    /* With dots between the keys. "*" is any name, and an item of a list has the list's path. */
    const char *path;
    enum key_verdict verdict;
    const char *text;     /* what it does here; or why it is passed over, or refused */
    const char *cost;     /* of running without it; NULL: source.without cannot leave it out */
    const char *except;   /* the values that are not refused, with commas between them */
    enum key_shape shape; /* after merge_normalize */
};

/* The paths of the second begin at a service. Each ends with a row without a path. */
extern const struct specification_key specification_top[], specification_service[];

#endif
