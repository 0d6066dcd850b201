/* The inside of struct uv_instances, shared by uv_instances*.c alone. */
#ifndef COVEY_INSTANCE_UV_INSTANCES_INSIDE_H
#define COVEY_INSTANCE_UV_INSTANCES_INSIDE_H

#include <sys/stat.h>
#include <sys/types.h>
#include <uv.h>

#include "agent/supervisor/instance/instance_env.h"
#include "agent/supervisor/instance/instance_spec.h"
#include "agent/supervisor/instance/placeholders.h"
#include "agent/supervisor/instance/uv_instances.h"
#include "agent/supervisor/process/os_enter.h"
#include "agent/supervisor/process/os_shim.h"

#define PATH_SIZE 4096
/* The note of a process that runs beside an image, or in the container of another process. */
#define INSTANCE_NO_NETWORK "none"

struct memory_kills { /* of an instance that has lived on */
    uint64_t count;   /* since its start, as of the last look */
    uint64_t limit_hits;
    bool is_new; /* the last look has found one */
    char note[VALUE_REASON_MAX];
};

struct run { /* one instance with a shim, or with what a killed shim left */
    struct uv_instances *owner;
    char name[INSTANCE_MAX];
    char folder[INSTANCE_MAX]; /* whose data folder it uses; "" if an earlier agent started it */
    struct os_shim *shim;
    uv_poll_t poll;
    uv_timer_t sweep;
    int handles;
    bool started;               /* NODE_STARTED or NODE_FOUND was posted */
    bool over;                  /* NODE_EXITED was posted */
    bool starved;               /* the kernel ended some of it for want of memory */
    bool quotes_error;          /* the reason for its end is its own output */
    bool fills_disk;            /* it was stopped for that reason */
    mono_t stopped_at;          /* when it was first told to stop; 0 ms: it was not */
    pid_t pid, shim_pid;        /* 0: not known */
    struct instance_note known; /* and to be known by the next agent too */
    struct os_files_owner user; /* of its process; not set for an earlier agent's */
    bool udp[VALUE_PORTS_MAX];  /* of known.ports; false for an earlier agent's */
    bool found;                 /* by a scan, while it had no main process yet */
    bool is_image;
    bool is_pushed_image;          /* of a Compose file or a Dockerfile */
    bool follows;                  /* it is a pair's standby, whose hook "follow" runs first */
    bool shows_error;              /* a dump, a restore or a pair: its error is quoted */
    bool wanted;                   /* found so, and its start was asked for since */
    char *secrets;                 /* of a release step, whose commit is not applied; or NULL */
    struct os_cgroup_usage before; /* at its start */
    uint64_t memory_limit;         /* as it was started with; 0: none, or not known */
    uint64_t open_files;           /* likewise */
    struct shim_record counts;     /* as the shim said last */
    bool seen;                     /* seen_…: at the last look */
    uint64_t seen_lines;
    uint64_t seen_bytes;
    uint64_t seen_dropped;
    bool is_losing_lines;            /* of its log */
    char note[VALUE_REASON_MAX];     /* that the node was told last */
    int64_t probe_ms[HEALTH_PROBES]; /* −1: none answered yet */
    mono_t search_at; /* when a failed probe may next look for its other port; 0 ms: none failed */
    struct port_search {     /* what the last such search has found */
        uint16_t other_port; /* see struct node_event_probe */
        bool is_other_local, is_idle, is_computing;
        bool was_busy; /* see struct os_listener */
        uint64_t cpu_us;
        mono_t at;
    } search;
    struct memory_kills kills;
    struct container_network network;
    struct run *next;
};

struct uv_instances {
    uv_loop_t *loop;
    struct uv_instances_config config;
    struct instance_keeper keeper;
    struct os_shims where;
    char log_dir[PATH_SIZE];
    struct post post;
    struct run *runs;
    struct socket_set *sockets;
    struct group_left *groups_left;
    bool logs_lost; /* the node was told */
    uv_timer_t look;
    uv_fs_event_t folder; /* of the shims: somebody may start one */
    uv_timer_t extra;
    unsigned handles;            /* of these three, not closed yet */
    struct probe_ticket *probes; /* under way */
    struct hook *hooks;          /* likewise */
    struct check *checks;        /* likewise */
    void (*closed)(void *context);
    void *closed_context;
};

struct probe_ticket {
    struct uv_instances *instances;
    struct uv_probe *probe;
    char name[INSTANCE_MAX];
    enum health_probe which;
    uint32_t ticket;
    bool seeks_port;   /* if it fails, the program may have opened another one */
    uint64_t began_ms; /* of the loop's clock */
    struct probe_ticket *next;
};

/* uv_instances_notes.c: why @run ended, where more is known than its exit status; NULL: nothing.
 * Sets run->starved and run->quotes_error. */
const char *instance_explain_end(struct run *run, const struct shim_record *record, char *text,
                                 size_t size);
/* Whether the last output of the run that has ended says that an address is in use. */
bool instance_found_port_in_use(const struct run *run, const struct shim_record *record);
/* Looks at those that run from now on, and tells the node what is wrong with them. */
void instance_notes_begin(struct uv_instances *instances);

/* uv_instances_notes.c: removes the control groups of @name, of which nothing runs any more; those
 * in which somebody is still dying, later. */
void instance_groups_remove(struct uv_instances *instances, const char *name);
void instance_groups_close(struct uv_instances *instances);

/* uv_instances_extra.c: from now on finds shims that somebody else starts: at once if that makes
 * their folder, else when it is asked to look. Best effort. */
void instance_extras_begin(struct uv_instances *instances);
void instance_extras_look(struct uv_instances *instances);
/* A shim that this agent has not started, or not in this life. */
void uv_instances_found(void *instances, enum os_shim_found kind, const struct shim_record *record);

/* uv_instances_probe.c: prepares @command to run beside the process @name. @enter borrows
 * @place. Errors: as os_enter. */
int instance_enter(struct uv_instances *instances, const char *name, const char *const *command,
                   struct os_cgroup_place *place, struct os_enter *enter, struct err *err);

/* The owner of the folder of @process, who is its user, also after a restart of the agent. */
bool instance_find_owner(const struct uv_instances *instances, const char *process,
                         struct stat *info);

/* uv_instances_network.c: gives @run, which has its ports, the network of its image. Errors:
 * ERR_IO, ERR_FULL, ERR_LIMIT, ERR_NOMEM. */
int uv_instances_connect_image(struct run *run, const struct effect_start *effect,
                               struct instance_spec *spec, struct err *err);
void instance_find_network(struct run *run, const struct shim_record *record); /* after a restart */
uint16_t instance_find_inside_port(const struct run *run, uint16_t given);     /* else @given */

/* uv_instances_hook.c */
void instance_hooks_close(struct uv_instances *instances); /* kills them, and posts nothing */
/* If the shim's @record says that "follow" has failed, replaces it by the hook's last line. */
void instance_explain_follow(const struct run *run, struct shim_record *record);

/* uv_instances_check.c: runs the hook preReload, and posts its result. */
void instance_check_files(struct run *run, const struct effect_files *effect,
                          const struct os_files_owner *owner);
void instance_checks_close(struct uv_instances *instances); /* kills them, and posts nothing */

/* The run of instance @name that is not over; NULL: there is none. */
struct run *uv_instances_run(struct uv_instances *instances, const char *name);

/* Sets @p, which need not be zeroed, to the values of @run. placeholders_free frees it. */
void uv_instances_placeholders(const struct run *run, const struct desired_workload *workload,
                               struct placeholders *p);

/* NULL: no memory. */
struct run *uv_instances_add(struct uv_instances *instances, const char *name);
int uv_instances_watch(struct run *run, struct err *err); /* its shim */
/* It could not be started: posts that, and closes it. */
void uv_instances_failed(struct run *run, int errnum, const char *reason);

/* Gives @run its ports. Where the document says handOver, with sockets that listen there, and one
 * for its probes alone as the last: those of @spec->sockets; all but the last are kept. Errors:
 * ERR_FULL, ERR_EXISTS, ERR_IO, ERR_NOMEM. */
int uv_instances_ports(struct run *run, const struct desired_workload *workload,
                       struct shim_spec *spec, struct err *err);
/* Lets a pushed app bind a declared port although it was given another. Any other process
 * loses the redirects of an earlier one. Errors, only for an image with grants: ERR_IO. */
int uv_instances_redirect_ports(const struct run *run, const struct desired_workload *workload,
                                struct err *err);
/* Calls the .admit of the configuration. */
int uv_instances_admit(const struct run *run, const struct desired *desired,
                       const struct desired_workload *workload, struct err *err);
void uv_instances_keep_sockets(struct run *run); /* that its shim has sent */
void uv_instances_forget_sockets(struct uv_instances *instances, const char *process);
void uv_instances_close_sockets(struct uv_instances *instances);

/* uv_instances_verdict.c: what an earlier agent has kept for the process of @run. */
enum health_verdict instance_read_verdict(const struct run *run);

#endif
