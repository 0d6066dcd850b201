/* The elements of the nftables sets that the network rules look up. Pure. */
#ifndef COVEY_POLICY_SETS_H
#define COVEY_POLICY_SETS_H

#include "agent/network/policy/view.h"

#define POLICY_KEY_MAX 16 /* bytes */
#define POLICY_VALUE_BYTES 8

enum policy_set {
    POLICY_SET_GRANTED, /* the first three kinds have one set for each enum policy_scope */
    POLICY_SET_OPEN = POLICY_SET_GRANTED + POLICY_SCOPES,
    POLICY_SET_CLOSED = POLICY_SET_OPEN + POLICY_SCOPES,
    POLICY_SET_PUBLIC = POLICY_SET_CLOSED + POLICY_SCOPES,
    POLICY_SET_MACHINES,
    POLICY_SET_NAMED_USERS,
    POLICY_SET_TO_ALL,
    POLICY_SET_NO_HOME,
    POLICY_SET_NO_INTERNET,
    POLICY_SET_FOR_HOME,
    POLICY_SET_SUBNETS,     /* in which a container has an address */
    POLICY_SET_OWN_SUBNETS, /* the same, each with its app */
    POLICY_SET_FORWARDS,    /* maps an assigned port to a container */
    POLICY_SET_PEERS,       /* maps what a container calls a port of another app to its place */
    POLICY_SET_INTERNAL,    /* the addresses of containers that connect only within their app */
    POLICY_SET_MANAGED,     /* those of networks that their containers may change */
    POLICY_SET_APART,       /* pairs of containers that share no network */
    /* nftables compares a user only with a user. So these repeat the elements of id blocks, for the
     * group of a container's interface. */
    POLICY_SET_GROUP_GRANTED,
    POLICY_SET_GROUP_TO_ALL = POLICY_SET_GROUP_GRANTED + POLICY_SCOPES,
    POLICY_SET_GROUP_NO_HOME,
    POLICY_SET_GROUP_NO_INTERNET,
    POLICY_SETS,
};

struct policy_set_type {
    const char *name;
    bool has_uid, has_ip, has_port; /* the parts of its key; a port comes with its protocol */
    bool is_by_group;               /* its user is the group of an interface */
    bool has_source;                /* a second address comes first */
    bool is_map;
    uint8_t twin; /* the set that repeats it by group; 0: none */
};

extern const struct policy_set_type policy_set_types[POLICY_SETS];

struct policy_element { /* the parts that its set lacks are zero */
    uint32_t uid, ip;
    uint16_t port;
    bool udp;
    uint8_t set;      /* enum policy_set */
    uint16_t to_port; /* these two are the value in a map */
    uint32_t to_ip;
    uint32_t source;
};

struct policy_elements { /* starts as {0} */
    struct policy_element *items;
    size_t count, capacity;
    bool failed; /* memory ran out */
};

void policy_elements_add(struct policy_elements *elements, struct policy_element element);
void policy_elements_sort(struct policy_elements *elements); /* and removes duplicates */
/* @elements must be sorted. Both this and the adding ignore the parts that the set lacks. */
bool policy_elements_has(const struct policy_elements *elements, struct policy_element element);
void policy_elements_free(struct policy_elements *elements);

/* Converts to and from the kernel's key. The first returns its size. */
size_t policy_element_encode(const struct policy_element *element, uint8_t key[POLICY_KEY_MAX]);
struct policy_element policy_element_decode(enum policy_set set, const uint8_t key[POLICY_KEY_MAX],
                                            const uint8_t value[POLICY_VALUE_BYTES]);
void policy_element_encode_value(const struct policy_element *element,
                                 uint8_t value[POLICY_VALUE_BYTES]);

/* Fills and sorts @elements, and sorts the endpoints of @view. @before is what the kernel has; some
 * of it stays where @view is silent. */
void policy_elements_make(struct policy_view *view, const struct policy_elements *before,
                          struct policy_elements *elements);

#endif
