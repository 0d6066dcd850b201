/* What the records of a node say, decoded. The keys are a vocabulary shared by all agents:
 *
 *   ""                the head: who the author is, where it listens (struct value_head)
 *   "node"            facts about the machine and its labels (struct value_node)
 *   "architecture"    Debian's name for it, as text
 *   "kernel-64"       its kernel has 64 bits, whichever its system has (no value)
 *   "progress"        the commit that the node applies, and its revisions: value_progress.h
 *   "failure"         why the latest commit that failed did so: value_failure.h
 *   "instance/NAME"   one workload instance that the node runs or wants to (struct value_instance)
 *   "vip/ADDRESS"     a virtual address that the node holds, or last held (struct value_vip)
 *   "clients"         the neighbours of a node that holds an address (struct value_clients)
 *   "own"             what the machine has of its own in the network (struct value_clients)
 *   "voters"          the voter set, by who decides on it and by each voter (struct value_voters)
 *   "adopted"         the number of the voter set that the node has adopted (struct value_adopted)
 *   "stage"           that the node follows rule 20 for its set of three voters (struct
 *                     value_stage); none: it may take a lease with any two votes
 *   "register"        whether the gateway keeps its ARP cache by the last writer, as the node has
 *                     tested it (struct value_register)
 *   "door"            whether the node's reverse proxy is open (struct value_proxy); none: it has
 *                     nothing to serve. The record "trouble/door" says why it is not
 *   "returning"       the node takes clients' own packets for its published ports (no value)
 *   "keys"            the newest key epoch that the node has (struct value_keys)
 *   "paths"           which nodes it hears, and how well (struct value_paths)
 *   "turn/WORKLOAD"   which replicas it replaces or wants to, and whom it lets (struct value_turn)
 *   "cron/WORKLOAD"   ticks that it has claimed, and whose claim it accepts (struct value_cron)
 *   "suspend/APP"     what was said last of whether commits reach the app (struct value_suspend)
 *   "pool/NAME"       the address that a VirtualIP was given (struct value_pool)
 *   "pair-address/WORKLOAD" the address whose lease the node's copy of a pair uses (4 bytes)
 *   "drift/SUBJECT"   what is not as the repository says on the node, and is left so (struct
 *                     value_drift); the subject as in events: "app/rest-api.0", "vip/ADDRESS"
 *   "load"            how busy the node's machine is (struct value_load)
 *   "trouble/SUBJECT" what is wrong with the node itself, as a full disk (struct value_trouble)
 *   "k3s"             how what the commit asks of k3s is doing, by the node that applies it (struct
 *                     value_k3s; this and the next three are in value_k3s.h)
 *   "k3s/KIND/NAMESPACE/NAME" an object of it that runs something, or is ill (struct value_object)
 *   "lb"              that the author has told all Services of k3s that are to have an address of
 *                     their own, and where k3s runs (struct value_services)
 *   "lb/NAMESPACE/NAME" such a Service (struct value_service)
 *   "hosts/N"         .local hosts of Ingresses, as text (struct ingress_hosts)
 *   "unsealed/SECRET" the secret's document names the node, which cannot open it (no value)
 *   "certificates"    which certificates it has and needs: value_certificates.h
 *   "installing"      the node is installing packages, or will as soon as it can (no value)
 *   "data", "claims/N", "copies", "current/INSTANCE", "folder/INSTANCE"  where the data folders
 *                     and their copies are: value_data.h
 *
 * The other files value_NAME.h describe further keys.
 * An agent keeps and passes on keys that it does not know. Codec: value_codec.h. */
#ifndef COVEY_RECORD_VALUE_H
#define COVEY_RECORD_VALUE_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/id.h"
#include "proto/record/fields.h"
#include "proto/wire/msg.h"

#define VALUE_LABELS_MAX 16
#define VALUE_LABEL_MAX 64 /* bytes of a label's key or value, terminating zero included */
#define VALUE_PORTS_MAX 8
#define VALUE_PORT_NAME_MAX 16
#define VALUE_REASON_MAX 160 /* bytes of a sentence for people, terminating zero included */
#define VALUE_VERSION_MAX 24
#define VALUE_MAC 6
#define VALUE_CLIENTS_MAX 64

enum value_role { VALUE_ROLE_AGENT = 1, VALUE_ROLE_WITNESS = 2 };

/* An admission: the cluster key's signature on a node's key and name (wire/keys.h makes and checks
 * it). Carried in the head, so that whoever receives the head can admit the node. */
struct value_head {
    uint8_t public_key[32];
    char name[NODE_NAME_MAX + 1];
    uint8_t role;                     /* enum value_role */
    uint32_t serial;                  /* of the admission; higher replaces lower for one key */
    uint8_t admission[MSG_SIGNATURE]; /* by the cluster key */
    struct addr addr;                 /* gossip address */
    char version[VALUE_VERSION_MAX];  /* agentd's */
};

static const struct field value_head_fields[] = {
    {FIELD(value_head, public_key)},
    {FIELD(value_head, name), .form = TEXT_NAME},
    {FIELD(value_head, role), .min = VALUE_ROLE_AGENT, .max = VALUE_ROLE_WITNESS},
    {FIELD(value_head, serial)},
    {FIELD(value_head, admission)},
    {FIELD(value_head, addr)},
    {FIELD(value_head, version)},
};

struct value_label {
    char key[VALUE_LABEL_MAX];
    char value[VALUE_LABEL_MAX];
};

struct value_facts {
    int64_t started; /* Unix seconds: start of agentd */
    uint32_t cpus;
    uint32_t memory_mib;
    bool draining; /* takes no new work, gives its leases away */
    bool gateway;  /* the gateway answered lately */
};

struct value_node {
    struct value_facts facts;
    uint8_t label_count;
    struct value_label labels[VALUE_LABELS_MAX];
};

static const struct field value_node_fields[] = {
    {FIELD(value_node, facts.started), .min = INT64_MIN},
    {FIELD(value_node, facts.cpus)},
    {FIELD(value_node, facts.memory_mib)},
    {FIELD(value_node, facts.draining)},
    {FIELD(value_node, facts.gateway)},
    {FIELD_ARRAY(value_node, labels, label_count), .kind = FIELD_LIST},
    {FIELD(value_node, labels[0].key), .form = TEXT_EXACT},
    {FIELD(value_node, labels[0].value), .form = TEXT_EXACT},
};

enum value_commit_state {
    VALUE_COMMIT_NONE = 0,
    VALUE_COMMIT_APPLIED = 1,
    VALUE_COMMIT_FAILED = 2,   /* the newest commit could not be applied: reason says why */
    VALUE_COMMIT_DIVERGED = 3, /* a peer's history is no continuation of ours, nor ours of it */
};

/* How what the applied commit changed is doing here. */
enum value_commit_health {
    VALUE_HEALTH_NONE = 0,
    VALUE_HEALTH_TRYING = 1,    /* not all of it is ready yet */
    VALUE_HEALTH_READY = 2,     /* it is, here */
    VALUE_HEALTH_GOOD = 3,      /* and on the other nodes */
    VALUE_HEALTH_UNHEALTHY = 4, /* not in its time, and it stays all the same */
    VALUE_HEALTH_BACK = 5,      /* the commit "bad" was given up; "commit" is the last good one */
    VALUE_HEALTH_HELD = 6,      /* the commit "next" waits until another node has tried it */
};

struct value_commit {
    char commit[COMMIT_TEXT]; /* applied; "" for none */
    uint8_t state;            /* enum value_commit_state */
    uint8_t health;           /* enum value_commit_health */
    char bad[COMMIT_TEXT];    /* the latest that was given up; "" for none */
    char next[COMMIT_TEXT];   /* accepted but not applied; "" for none */
    int64_t applied;          /* Unix seconds */
    char subject[VALUE_REASON_MAX];
    char reason[VALUE_REASON_MAX];
};

/* States as people see them; agent/core/machine/supervise.h has the finer machine. */
enum value_instance_state {
    VALUE_WAITING = 1, /* for a dependency, a lease or a free port */
    VALUE_STARTING = 2,
    VALUE_RUNNING = 3, /* not ready yet */
    VALUE_READY = 4,
    VALUE_STOPPING = 5,
    VALUE_BACKOFF = 6,
    VALUE_FAILED = 7,
    VALUE_COMPLETED = 8, /* a cron run that ended well */
};

struct value_port {
    char name[VALUE_PORT_NAME_MAX];
    uint16_t port;
};

struct value_instance {
    uint8_t state;       /* enum value_instance_state */
    uint64_t generation; /* hash of the specification that it runs */
    uint32_t pid;
    uint32_t restarts;
    int64_t since;     /* Unix seconds: since when in this state */
    int32_t exit_code; /* of the last run: 0..255, or 128 + signal; -1: none that counts */
    uint8_t port_count;
    struct value_port ports[VALUE_PORTS_MAX]; /* with spec.page, the page's comes first */
    char reason[VALUE_REASON_MAX];
};

static const struct field value_instance_fields[] = {
    {FIELD(value_instance, state), .min = VALUE_WAITING, .max = VALUE_COMPLETED},
    {FIELD(value_instance, generation)},
    {FIELD(value_instance, pid)},
    {FIELD(value_instance, restarts)},
    {FIELD(value_instance, since), .min = INT64_MIN},
    {FIELD(value_instance, exit_code), .min = INT32_MIN},
    {FIELD_ARRAY(value_instance, ports, port_count), .kind = FIELD_LIST},
    {FIELD(value_instance, ports[0].name), .form = TEXT_EXACT},
    {FIELD(value_instance, ports[0].port)},
    {FIELD(value_instance, reason)},
};

struct value_vip {
    bool holding;
    uint64_t epoch;
    int64_t since; /* Unix seconds */
    char reason[VALUE_REASON_MAX];
    node_id before; /* who held it before this change, as far as is known; NODE_NONE: nobody */
    bool foreign;   /* a host that is no member answers for it: nobody claims it */
    uint8_t foreign_mac[VALUE_MAC]; /* zero unless foreign */
};

static const struct field value_vip_fields[] = {
    {FIELD(value_vip, holding)},
    {FIELD(value_vip, epoch)},
    {FIELD(value_vip, since), .min = INT64_MIN},
    {FIELD(value_vip, reason)},
    {FIELD(value_vip, before.v)},
    /* A list of one MAC address or none. */
    {FIELD_AT(value_vip, foreign_mac), .kind = FIELD_PACKED, .max = 1,
     .count_offset = offsetof(struct value_vip, foreign)},
    {FIELD(value_vip, foreign_mac)},
};

struct value_client {
    uint8_t ip[4];
    uint8_t mac[VALUE_MAC];
};

/* Whom the holder of an address talks with: the next one, who has never heard of them, tells each
 * of them where the address is. */
struct value_clients {
    uint8_t count;
    struct value_client clients[VALUE_CLIENTS_MAX];
};

static const struct field value_clients_fields[] = {
    {FIELD_ARRAY(value_clients, clients, count), .kind = FIELD_PACKED},
    {FIELD(value_clients, clients[0].ip)},
    {FIELD(value_clients, clients[0].mac)},
};

struct value_voters {
    uint32_t number;
    uint8_t count;
    node_id voters[MSG_VOTERS_MAX];
};

static const struct field value_voters_fields[] = {
    {FIELD(value_voters, number)},
    {FIELD_ARRAY(value_voters, voters, count), .kind = FIELD_LIST},
    {FIELD(value_voters, voters[0].v), .min = 1},
};

struct value_adopted {
    uint32_t number;
};

static const struct field value_adopted_fields[] = {
    {FIELD(value_adopted, number)},
};

struct value_stage {
    uint32_t number; /* of the voter set */
    bool joint;      /* false: the joint stage is over, or the set needs none */
};

static const struct field value_stage_fields[] = {
    {FIELD(value_stage, number)},
    {FIELD(value_stage, joint)},
};

struct value_register {
    bool kept;
};

static const struct field value_register_fields[] = {
    {FIELD(value_register, kept)},
};

struct value_proxy {
    bool open;
};

static const struct field value_proxy_fields[] = {
    {FIELD(value_proxy, open)},
};

struct value_keys {
    uint32_t epoch;
    bool holder; /* of the cluster key */
};

static const struct field value_keys_fields[] = {
    {FIELD(value_keys, epoch)},
    {FIELD(value_keys, holder)},
};

/* Every node publishes the newest that it knows of an app. */
struct value_suspend {
    bool on;                    /* false: resumed */
    _Alignas(8) int64_t stamp;  /* milliseconds since 1970, and later than what was said before */
    int64_t until;              /* Unix seconds; 0: until it is resumed */
    char commit[COMMIT_TEXT];   /* whose documents the app keeps; "": none was applied */
    char by[NODE_NAME_MAX + 1]; /* node on which it was said */
    char reason[VALUE_REASON_MAX];
};

static const struct field value_suspend_fields[] = {
    {FIELD(value_suspend, on)},
    {FIELD(value_suspend, stamp)},
    {FIELD(value_suspend, until)},
    {FIELD(value_suspend, commit), .form = TEXT_COMMIT},
    {FIELD(value_suspend, by), .form = TEXT_NAME},
    {FIELD(value_suspend, reason)},
};

/* Every node publishes what it knows of each name, of those that left the desired state too: a name
 * that comes back gets its address again. */
struct value_pool {
    uint8_t ip[4];
    uint64_t number; /* from 1: a higher one replaces lower ones, of the name and of the address */
    int64_t stamp;   /* Unix seconds; of two with one number the earlier counts */
};

static const struct field value_pool_fields[] = {
    {FIELD(value_pool, ip)},
    {FIELD(value_pool, number), .min = 1, .max = INT64_MAX},
    {FIELD(value_pool, stamp)},
};

struct value_drift {
    int64_t since;               /* Unix seconds */
    char app[NODE_NAME_MAX + 1]; /* whose drift mode says that it is left; "": of none */
    char what[VALUE_REASON_MAX];
};

static const struct field value_drift_fields[] = {
    {FIELD(value_drift, since)},
    {FIELD(value_drift, app)},
    {FIELD(value_drift, what), .min = 1},
};

struct value_trouble {
    int64_t since; /* Unix seconds */
    char what[VALUE_REASON_MAX];
};

static const struct field value_trouble_fields[] = {
    {FIELD(value_trouble, since)},
    {FIELD(value_trouble, what), .min = 1},
};

#define VALUE_LOAD_NONE 255

/* Each from 0 to 254, or VALUE_LOAD_NONE where the machine does not say. */
struct value_load {
    uint8_t cpu_pct; /* busy processors, of all */
    uint8_t memory_pct;
    uint8_t disk_pct;    /* of the state folder's file system */
    uint8_t temperature; /* degrees Celsius, of the processor */
};

static const struct field value_load_fields[] = {
    {FIELD(value_load, cpu_pct)},
    {FIELD(value_load, memory_pct)},
    {FIELD(value_load, disk_pct)},
    {FIELD(value_load, temperature)},
};

#define VALUE_PATHS_MAX 32

#define VALUE_PATH_STREAM 100 /* per cent: no datagram comes through */

/* What comes to the author from one node, or does not. */
struct value_path {
    node_id from;
    bool hears; /* false: it answers others, or nobody, but not the author */
    uint16_t rtt_ms;
    uint8_t loss_pct; /* of round trips by datagram; 100, and it hears: over TCP alone */
};

static inline bool value_path_streams(const struct value_path *path)
{
    return path->hears && path->loss_pct == VALUE_PATH_STREAM;
}

struct value_paths {
    uint8_t count;
    struct value_path paths[VALUE_PATHS_MAX]; /* ascending by node */
};

static const struct field value_paths_fields[] = {
    {FIELD_ARRAY(value_paths, paths, count), .kind = FIELD_LIST, .bare = true},
    {FIELD(value_paths, paths[0].from.v), .min = 1},
    {FIELD(value_paths, paths[0].hears)},
    {FIELD(value_paths, paths[0].rtt_ms)},
    {FIELD(value_paths, paths[0].loss_pct), .max = 100},
};

#define VALUE_TURN_REPLICAS_MAX 8
#define VALUE_TURN_SEEN_MAX 16

struct value_seen {
    node_id node;
    uint64_t number;
};

/* The author wants to take these replicas of a workload away for a while
 * (agent/core/work/turns.c). */
struct value_turn {
    uint64_t number; /* of this wish, never used twice; 0: none */
    bool inside;     /* its turn has come */
    uint8_t count;
    uint16_t replicas[VALUE_TURN_REPLICAS_MAX]; /* ascending */
    uint8_t seen_count;
    struct value_seen seen[VALUE_TURN_SEEN_MAX]; /* wishes of others it knows; ascending by node */
};

static const struct field value_turn_fields[] = {
    {FIELD(value_turn, number)},
    {FIELD(value_turn, inside)},
    {FIELD_ARRAY(value_turn, replicas, count), .kind = FIELD_LIST},
    {FIELD(value_turn, replicas[0])},
    {FIELD_ARRAY(value_turn, seen, seen_count), .kind = FIELD_LIST},
    {FIELD(value_turn, seen[0].node.v), .min = 1},
    {FIELD(value_turn, seen[0].number), .min = 1},
};

#define VALUE_RUNS_MAX 20
#define VALUE_RUN_PROCESSES_MAX 8 /* runs of one CronWorkload side by side */

enum value_run_state {
    VALUE_RUN_CLAIMED = 1,   /* waits for others to accept the claim */
    VALUE_RUN_RUNNING = 2,   /* was accepted, and started */
    VALUE_RUN_ENDED = 3,     /* exit_code says how */
    VALUE_RUN_WITHDRAWN = 4, /* was not started, and never will be */
    VALUE_RUN_UNKNOWN = 5,   /* may have been started; how it ended nobody knows */
};

/* A tick of a CronWorkload that the author has claimed. */
struct value_run {
    int64_t tick;           /* Unix seconds */
    uint64_t number;        /* of the claim, never used twice */
    uint8_t state;          /* enum value_run_state */
    uint8_t attempt;        /* from 1; higher ones are made of ticks whose end nobody knows */
    uint8_t process;        /* it runs as the instance WORKLOAD.process */
    int16_t exit_code;      /* 0..255, or 128 + signal; -1 for none yet */
    int64_t started, ended; /* Unix seconds; 0: not yet */
};

/* The promise: nobody else's claim of that tick, nor of an earlier one, is accepted by the author.
 * Made durable before it is published. */
struct value_claim {
    int64_t tick; /* 0: none so far */
    node_id node;
    uint64_t number;
    uint8_t attempt;
};

struct value_cron {
    struct value_claim accepted;
    uint8_t count;
    struct value_run runs[VALUE_RUNS_MAX]; /* newest first */
};

static const struct field value_cron_fields[] = {
    {FIELD(value_cron, accepted.tick)},
    {FIELD(value_cron, accepted.node.v)},
    {FIELD(value_cron, accepted.number)},
    {FIELD(value_cron, accepted.attempt)},
    {FIELD_ARRAY(value_cron, runs, count), .kind = FIELD_LIST},
    {FIELD(value_cron, runs[0].tick), .min = 1},
    {FIELD(value_cron, runs[0].number), .min = 1},
    {FIELD(value_cron, runs[0].state), .min = VALUE_RUN_CLAIMED, .max = VALUE_RUN_UNKNOWN},
    {FIELD(value_cron, runs[0].attempt), .min = 1},
    {FIELD(value_cron, runs[0].exit_code), .min = -1, .max = 255},
    {FIELD(value_cron, runs[0].started)},
    {FIELD(value_cron, runs[0].ended)},
    {FIELD(value_cron, runs[0].process), .max = VALUE_RUN_PROCESSES_MAX - 1, .optional = true},
};

#endif
