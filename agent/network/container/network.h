/* The addresses of containers, and the ports of the Pi that lead to them
 * (docs/design/container-networks.md). Addresses are in host order. Pure. */
#ifndef COVEY_CONTAINER_NETWORK_H
#define COVEY_CONTAINER_NETWORK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/id.h"

#define CONTAINER_LINK_PREFIX "covey"                    /* of the Pi's end of each veth pair */
#define CONTAINER_LINKS "\"" CONTAINER_LINK_PREFIX "*\"" /* all of them, for nftables */
#define CONTAINER_INTERFACE "eth0"                       /* the other end */
#define CONTAINER_LINK_MAX 16                            /* bytes of such a name */
/* The policy gives this mark to each packet of a container that it has judged. */
#define CONTAINER_JUDGED_MARK UINT32_C(0x01000000)
/* Each socket of a container that may send only through a tunnel has this one. */
#define CONTAINER_CONFINED_MARK UINT32_C(0x04000000)

#define CONTAINER_NETWORKS "networks"   /* a folder in run_dir */
#define CONTAINER_CLUSTER_NAMES "names" /* a file there, in the format of /etc/hosts */
#define CONTAINER_PEER_NAMES ".peers"   /* ends the name of another, after an address */
#define CONTAINER_NAME_SERVER "127.0.0.11"

/* A Pi has one range for its containers, in which each id block has a subnet. */
#define CONTAINER_RANGE_MASK UINT32_C(0xfff80000)
#define CONTAINER_SUBNET_MASK UINT32_C(0xffffff00)
/* The hosts of a subnet. Those up to the first spare one follow from the number of a container or a
 * replica. */
#define CONTAINER_FIRST_SPARE_HOST 129
#define CONTAINER_GATEWAY_HOST 254
/* In an app with containers, the hosts from this one up to the spare ones stand for the containers
 * of other apps. */
#define CONTAINER_FIRST_PEER_HOST 65

#define CONTAINER_FORWARDS_MAX 8
#define CONTAINER_NOTE_MAX 160

struct container_forward {
    uint16_t given, inside; /* the port of the Pi, and the one to which it leads */
    bool udp;
};

/* The network of one process. */
struct container_network {
    uint32_t address; /* 0: it has none */
    /* Covey 0.7 has started it in the Pi's network. Its address is the one of its next start. */
    bool is_shared;
    bool is_internal; /* it connects only to the containers of its app */
    bool is_managed;  /* its containers may change it, and so route all else into a tunnel */
    uint32_t apart;   /* bit n: it and the host n + 1 of its subnet must not connect */
    uint8_t forward_count;
    struct container_forward forwards[CONTAINER_FORWARDS_MAX];
};

struct container_route {
    uint32_t first, mask;
};

/* The first address of a range that overlaps none of the Pi's @routes; 0: there is none. */
uint32_t container_choose_range(const struct container_route *routes, size_t count);

uint32_t container_make_address(uint32_t range, uint32_t uid, uint32_t host);
uint32_t container_find_user(uint32_t address); /* the first id of its block */
uint32_t container_find_gateway(uint32_t address);
/* The address from which it connects to stable addresses. k3s, and many firewalls, let only a
 * loopback address connect to another. */
uint32_t container_find_link_source(uint32_t address);
/* What localhost is for a container of Covey 0.7 that will have @address. */
uint32_t container_find_loopback(uint32_t address);
void container_name_link(uint32_t address, char name[CONTAINER_LINK_MAX]);
const char *container_format_address(uint32_t address, char text[ADDR_TEXT]);

/* A shim keeps this text for the next agentd: "172.24.1.1 t21001:80 u21002:53". " i", " m" and
 * " aHEX" may follow the address, for .is_internal, .is_managed and .apart. The reader takes any
 * text, and returns whether it is such a note. */
void container_write_note(const struct container_network *network, char note[CONTAINER_NOTE_MAX]);
bool container_read_note(const char *note, struct container_network *network);

/* Where the port @given of the Pi leads; family 0: to none of the @count @networks. */
struct addr container_follow_port(const struct container_network *networks, size_t count,
                                  uint16_t given, bool udp);

#endif
