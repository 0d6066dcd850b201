/* The executor of virtual addresses, seen by its files: uv_vip.c (fences and addresses),
 * uv_vip_loop.c (its life on the loop), uv_vip_watch.c (links and addresses that others change),
 * uv_vip_arp.c (what is said on the air), uv_vip_clients.c (whom to tell), uv_vip_gateway.c,
 * uv_vip_own.c (what the machine has of its own). */
#ifndef COVEY_VIP_UV_VIP_INSIDE_H
#define COVEY_VIP_UV_VIP_INSIDE_H

#include <uv.h>

#include "agent/core/node.h"
#include "agent/network/net/os_arp.h"
#include "agent/network/net/os_echo.h"
#include "agent/network/net/os_netlink.h"
#include "agent/network/net/os_watch.h"
#include "agent/network/vip/announce.h"
#include "agent/network/vip/gateway_test.h"
#include "agent/network/vip/os_fence.h"
#include "agent/network/vip/reach.h"
#include "agent/network/vip/uv_vip.h"

#define VIP_NEIGHBOURS_MAX 256 /* looked at for an announcement */

enum vip_news { VIP_NO_NEWS, VIP_LEFT_REMOVED, VIP_CORRECTED, VIP_BACK };

/* One that is held, watched, or under lease control from an earlier life. */
struct vip_address {
    struct addr address;
    struct ipv4 ip;
    uint64_t lease;
    bool guarded; /* known to the fence's rules */
    bool held;
    bool own; /* this machine has it anyway: it is neither fenced nor held */
    bool watched;
    bool was_last_here; /* no other machine has claimed it since this one held it */
    bool announced;     /* @announce has begun */
    bool present;       /* on the interface, as far as the kernel has told */
    bool leave;         /* it stays away if somebody removes it, */
    bool removed;       /* and somebody has */
    bool deleted;       /* by somebody in the events being read, and nobody else has set it since */
    enum vip_news news; /* that the node is to be told */
    mono_t until;       /* held: end of the lease */
    mono_t set_at;      /* when its lifetime was set last, */
    mono_t lives_till;  /* and to when */
    mono_t probe_at;    /* next probe for a foreign holder */
    unsigned probes;    /* that are to follow it soon: one alone may be lost */
    bool suspected;     /* claimed by a MAC that may be a member's which has not answered yet */
    mono_t suspected_at;
    bool writing;       /* the gateway was told of it and has not answered: uv_vip_write */
    bool reading;       /* its cache was read, and it has not answered: uv_vip_read, */
    mono_t read_sent;   /* asked for with this time */
    mono_t write_until; /* it is told as soon as its MAC is known, but not later; or zero */
    bool wrote_late;    /* a frame from it has left after the lease's end */
    bool conflict;      /* claimed by a foreign host */
    mono_t conflict_at;
    struct announce announce;
};

/* Somebody this host has talked with while it held an address. */
struct vip_client {
    struct value_client value;
    mono_t seen; /* in the kernel's table of neighbours, last */
};

struct vip_member {
    struct ipv4 ip;
    bool told; /* by itself; others may answer for it on another interface */
    bool known;
    bool asked;     /* by uv_vip_ask_host, and it has not answered */
    struct mac mac; /* if known */
    struct ipv4 moved_to; /* the other address that this MAC has used last; zero: none */
};

struct vip_source { /* one of them */
    struct os_packet *arp;
    struct os_packet *echo;
    struct os_watch *watch;
};

/* A socket on the loop. It outlives its use by the time that libuv needs to close the handle. */
struct vip_socket {
    uv_poll_t poll;
    struct uv_vip *vip;
    struct vip_source source;
};

struct uv_vip {
    uv_loop_t *loop;
    struct post post;
    char interface[OS_LINK_NAME];
    struct os_netlink *netlink;
    struct os_fence_begun *begun; /* NULL once it was used */
    struct os_fence *fence;
    mono_t fence_retry; /* the rules are not set up again before */

    struct os_link link; /* index 0: it is gone */
    mono_t down_at;      /* since when it has no connection; MONO_NEVER: it has one */
    bool was_down;       /* and has not come back since */
    bool twin_changed;   /* another interface has: it may have answered for this one's address */
    bool came_back;      /* or is another one: addresses are to be set anew */
    struct vip_socket *watch;
    struct vip_socket *arp;  /* NULL while there is no interface */
    struct vip_socket *echo; /* NULL until the gateway is asked for an echo */
    uv_timer_t timer;        /* announcements and probes */

    struct vip_address **addresses;
    size_t address_count;
    struct vip_member *members;
    size_t member_count;

    bool promiscuous;          /* the interface is kept so */
    struct node_event_own own; /* as the node was told */
    bool own_moved;            /* they may be others now */
    struct vip_client clients[VALUE_CLIENTS_MAX];
    size_t client_count;
    mono_t clients_at; /* when to look for further ones; MONO_NEVER while nothing is held */
    struct value_client told[VALUE_CLIENTS_MAX]; /* clients of an earlier holder */
    size_t told_count;

    mono_t looked_up; /* the gateway and our own address */
    struct ipv4 own_ip;
    bool own_known;
    struct vip_member gateway;
    bool gateway_known;
    unsigned gateway_unanswered; /* requests of uv_vip_poll_gateway in a row */
    struct reach reach;
    uint64_t echo_nonce; /* 0: none yet */
    uint16_t echo_sequence;
    struct gateway_test test;
    struct ipv4 tested;
    bool tested_unheld;

    unsigned handles; /* of libuv, not closed yet */
    bool closing;
    void (*closed)(void *context);
    void *closed_context;
};

/* uv_vip.c */
struct vip_address *vip_find(const struct uv_vip *vip, struct ipv4 ip);
struct vip_address *vip_find_addr(const struct uv_vip *vip, const struct addr *address);
void vip_stay_promiscuous(struct uv_vip *vip); /* if that is asked for */
int vip_set(struct uv_vip *vip, struct vip_address *a, mono_t until, struct err *err);
int vip_guard(struct uv_vip *vip, struct vip_address *a, struct err *err);
int vip_take_over(struct uv_vip *vip, const struct addr *resumed, size_t count, struct err *err);
void vip_tell_news(struct uv_vip *vip); /* the list of addresses may change within */
void vip_let_go(struct vip_address *a); /* it is not held any more */
int vip_shut_both(struct uv_vip *vip, const struct addr *address, struct err *err);

/* uv_vip_loop.c: a socket's new handle, and its end. Takes @source over, also on failure. */
int vip_socket_open(struct uv_vip *vip, const struct vip_source *source, uv_poll_cb readable,
                    struct vip_socket **socket, struct err *err);
void vip_socket_close(struct vip_socket *socket); /* NULL is allowed */

/* uv_vip_watch.c: begins to watch, and looks up how things are. */
int vip_watch_open(struct uv_vip *vip, struct err *err);

/* uv_vip_own.c */
bool vip_is_host_address(
    const struct os_address *address);            /* given by DHCP or by hand, and no virtual one */
void vip_scan_host_addresses(struct uv_vip *vip); /* after they may have changed */
void vip_note_router(struct uv_vip *vip);         /* a frame of the gateway has come */
bool vip_is_host_mac(const struct uv_vip *vip,
                     struct mac mac); /* an interface of this machine has it */

/* uv_vip_hosts.c */
void vip_hosts_take_frame(struct uv_vip *vip, const struct arp_frame *frame);
void vip_hosts_answered(struct uv_vip *vip, struct ipv4 ip); /* to a request of this host */
void vip_hosts_greet(struct uv_vip *vip); /* shows each member this host's present address */

/* uv_vip_arp.c */
void vip_say(struct uv_vip *vip, const struct arp_frame *frame);
struct vip_member *vip_find_member(const struct uv_vip *vip, struct ipv4 ip); /* NULL: none */
int vip_arp_open(struct uv_vip *vip, struct err *err); /* for the present link; closes the old */
void vip_arp_run(struct uv_vip *vip);                  /* sends what is due and sets the timer */
size_t vip_neighbours(struct uv_vip *vip, struct os_neighbour list[VIP_NEIGHBOURS_MAX]);
bool vip_is_member(const struct uv_vip *vip, struct ipv4 ip); /* or the gateway */
void vip_say_own(struct uv_vip *vip); /* to all: the interface's own addresses are here */
void vip_look_up(struct uv_vip *vip); /* the gateway and our own address, now and then */
void vip_ask(struct uv_vip *vip, struct ipv4 target, const struct mac *mac);
/* (Again) from the beginning, to everybody known now. */
void vip_announce(struct uv_vip *vip, struct vip_address *a);

/* uv_vip_gateway.c */
void vip_gateway_written(struct uv_vip *vip, struct vip_address *a); /* it answered a write */
/* A frame from the address writes the gateway's cache. If a stall has held it up beyond the lease's
 * end, the node must learn of it (rule 19). Reporting may change the list of addresses. */
void vip_note_write(struct vip_address *a);
void vip_report_late_writes(struct uv_vip *vip);
void vip_gateway_answered(struct uv_vip *vip); /* by ARP, to our own address */
/* Its MAC is known: what waits is written, and what a holder had from the one before, asked again.
 */
void vip_gateway_learned(struct uv_vip *vip, bool changed);
void vip_gateway_meet(struct uv_vip *vip);              /* asks for its MAC, unless that is known */
mono_t vip_gateway_run(struct uv_vip *vip, mono_t now); /* the test; returns when to call again */

/* uv_vip_clients.c: looks for clients if it is time; returns when to call it again. */
mono_t vip_clients_run(struct uv_vip *vip, mono_t now);

#endif
