/* Carries out what the node decides about workload instances: shims, ports, environment, probes. */
#ifndef COVEY_INSTANCE_UV_INSTANCES_H
#define COVEY_INSTANCE_UV_INSTANCES_H

#include <sys/types.h>

#include "agent/core/effect.h"
#include "agent/core/machine/replica.h"
#include "agent/core/post.h"
#include "agent/network/container/network.h"
#include "agent/supervisor/process/os_cgroup.h"
#include "proto/base/err.h"
#include "proto/wire/keys.h"

struct uv_loop_s;
struct uv_instances;

struct uv_instances_config { /* strings are borrowed for the life of the object */
    const char *shim;        /* path of agent-shim */
    const char *run_dir;
    const char *state_dir; /* <state_dir>/instances/NAME is an instance's folder, logs in
                              <state_dir>/logs/NAME */
    const char *path;      /* PATH of workloads: where their commands are looked up */
    const char *node_name; /* NODE_NAME of the workloads' environment */
    const struct keys_identity *identity; /* that secrets are sealed to */
    struct addr address; /* HOST of workloads that listen on the node's own address */
    const char *user;    /* of workloads that name none, when agentd is root; NULL: each has one of
                            its own (os_users.h) */
    const struct platform *platform; /* whose results the placeholders name */
    const char *seccomp;             /* path of agent-seccomp; NULL: no filter of system calls */
    const char *image_program;       /* path of agent-image */
    void *report_context;
    /* Gets the report_context, and a sentence about the data @folder or its process.
     * May be NULL. */
    void (*report_conflict)(void *context, const char *folder, const char *text);
    /* The applied state or NULL, whose secrets are masked in quoted output. It gets the
     * report_context. May be NULL. */
    const struct desired *(*find_desired)(void *context);
    /* Gets the ports of a process, one for each of @workload's, before anything listens on them.
     * An error fails the start. May be NULL. */
    int (*guard)(void *context, const struct desired_workload *workload,
                 const struct value_port *ports, struct err *err);
    void *guard_context;
    /* Called when a process has its user and uv_instances_visit_ports lists it, before it runs.
     * @desired may be NULL. An error fails the start. May be NULL. */
    int (*admit)(void *context, const struct desired *desired,
                 const struct desired_workload *workload, struct err *err);
    void *admit_context;
};

/* Errors: ERR_NOMEM, ERR_IO. */
int uv_instances_create(struct uv_loop_s *loop, const struct uv_instances_config *config,
                        struct post post, struct uv_instances **instances, struct err *err);

/* Posts NODE_TROUBLE for each means of isolation that this node lacks. */
void uv_instances_report_lacks(struct uv_instances *instances);

/* Finds the shims of an earlier life and posts NODE_FOUND for those that live, and NODE_FOUND
 * followed by NODE_EXITED for workloads that ended meanwhile. Before any effect. */
int uv_instances_scan(struct uv_instances *instances, struct err *err);

/* EFFECT_START: picks ports (a declared one if it is free, one of 20000 to 29999 otherwise), builds
 * the environment (PATH, HOME, HOST, PORT, METRICS_PORT, PORT_<NAME>, NODE_NAME, INSTANCE,
 * CONFIG_DIR where there are files, then the effect's), starts a shim; posts NODE_STARTED with pid
 * and ports, or NODE_EXITED with SUPERVISE_EXIT_FAILED and a reason; later NODE_EXITED. */
void uv_instances_start(struct uv_instances *instances, const struct effect_start *effect);
/* The same for a one-off command, which gets copies of the three pipes in @streams as its standard
 * streams. Its arguments are passed as they are. */
void uv_instances_start_attached(struct uv_instances *instances, const struct effect_start *effect,
                                 const int *streams);
/* Whether the instance @name is a container that runs, and has not been told to stop. */
bool uv_instances_can_enter(struct uv_instances *instances, const char *name);
/* Starts a one-off command inside that @container. Of @effect, only the process's name, generation,
 * arguments, terminal and user count. */
void uv_instances_enter(struct uv_instances *instances, const char *container,
                        const struct effect_start *effect, const int *streams);
/* EFFECT_FILES: writes those that differ, and sends the document's signal if one of them wants it.
 */
void uv_instances_files(struct uv_instances *instances, const struct effect_files *effect);
/* Posts NODE_PORT at once for each EFFECT_PORT among @effects. */
void uv_instances_answer_ports(struct uv_instances *instances, const struct effect *effects,
                               size_t count);
void uv_instances_stop(struct uv_instances *instances, const struct effect_stop *effect);
void uv_instances_extend(struct uv_instances *instances, const struct effect_stop *effect);
void uv_instances_forget(struct uv_instances *instances, const struct effect_stop *effect);

/* For a disk that hangs, where neither a process nor its shim may be able to exit. Kills those that
 * were told to stop INSTANCE_ABANDON_MS ago, and posts NODE_EXITED without waiting: a killed
 * process never runs its own code again. */
#define INSTANCE_ABANDON_MS 1500
void uv_instances_abandon_stopping(struct uv_instances *instances);

/* The writers of @filler (proto/base/filler.h) are all processes that its stop includes. They get
 * their stop signal, and are killed after @timeout_ms. */
void uv_instances_stop_writers(struct uv_instances *instances, const struct desired *desired,
                               const char *filler, int64_t timeout_ms);
bool uv_instances_have_writer(const struct uv_instances *instances, const struct desired *desired,
                              const char *filler);

/* Appends the control group of each process that uses the data folder of the instance @folder, with
 * its terminating zero. They are for os_freezer.h. */
void uv_instances_list_groups(const struct uv_instances *instances, const char *folder,
                              struct text *groups);

/* EFFECT_PROBE: HTTP (GET, 200 to 399 is success, redirects are not followed), TCP or exec (run as
 * the workload's user: the owner of the instance's folder); bounded in time; posts NODE_PROBE with
 * a reason on failure. */
void uv_instances_probe(struct uv_instances *instances, const struct effect_probe *effect);

/* EFFECT_VERDICT, for the process @name. HEALTH_UNKNOWN removes what was kept. */
void uv_instances_keep_verdict(struct uv_instances *instances, const char *name,
                               enum health_verdict verdict);

/* EFFECT_HOOK: runs it as an exec probe is run, and posts NODE_PAIR_HOOK. */
void uv_instances_hook(struct uv_instances *instances, const struct effect_hook *effect);

struct instance_stats {
    char name[INSTANCE_MAX];
    struct os_cgroup_usage usage;
    uint64_t memory_limit; /* 0: none, or not known */
    uint64_t log_lines;    /* of this run; as its shim said last */
    uint64_t log_bytes;
    uint64_t log_dropped;
    int64_t probe_ms[HEALTH_PROBES]; /* of the newest answer; −1: none yet */
};

/* What the instances on this node use. *@stats is the caller's (free), NULL where memory ran out.
 */
void uv_instances_stats(struct uv_instances *instances, struct instance_stats **stats,
                        size_t *count);

/* Visits each process, and each set of sockets that is kept for the next one. @process has only its
 * ports, .here and .running. A process may be visited twice. */
typedef void uv_instances_visitor(void *context, const char *name, struct replica *process);
void uv_instances_visit_ports(const struct uv_instances *instances, uv_instances_visitor *visit,
                              void *context);

/* The networks of the processes of images, which the caller frees. An address may occur twice.
 * NULL: there is no memory. @instances may be NULL, here and below. */
struct container_network *uv_instances_list_networks(const struct uv_instances *instances,
                                                     size_t *count);
/* Any process that runs in the network of a container, which has *@address; 0: there is none. */
pid_t uv_instances_find_container(const struct uv_instances *instances, uint32_t *address);

/* The node's own address has changed: HOST of workloads that start from now on. */
void uv_instances_address(struct uv_instances *instances, const struct addr *address);

/* Whether shims that somebody else starts are found at once (best effort; on from the beginning).
 * Off before this process becomes another program: execve would wait 5 to 13 ms for the kernel to
 * close the watch, whose end costs nothing. NULL is allowed. */
void uv_instances_extras(struct uv_instances *instances, bool on);

/* Closes every connection and ends the probes; the shims and their workloads live on. Posts nothing
 * any more. Calls @closed on the loop. NULL is allowed. */
void uv_instances_close(struct uv_instances *instances, void (*closed)(void *context),
                        void *context);

#endif
