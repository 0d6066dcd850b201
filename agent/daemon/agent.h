/* The daemon and its modules. Each module has one struct and one header, and calls only modules
 * listed above it. Calls in the other direction are callbacks that start.c sets.
 *
 *   runtime/        the journal, the event queue and the node's shared state
 *   persist/        reads and writes the persistent state
 *   folders/        the data folders and their claims
 *   disks/          mounts and watches the disks of cluster.yaml
 *   link/           datagrams, the TCP link to the peers and the timer
 *   trust/          keys, joining and admitting nodes
 *   repository      the cluster's commits
 *   log_retention   the size limit of the logs
 *   disk_watch      notices a full or failing disk
 *   server_watch    reports the problems that servers name themselves
 *   space_guard     stops the workload that is filling the disk
 *   space_peers     stops the app whose database is filling the disk of another node
 *   hardware_watch  notices undervoltage and I/O errors
 *   image_watch     reports newer images, and takes them in the owner's window
 *   opening_watch   reports what is open in apps that an earlier Covey has deployed
 *   hooks           the operator's hook programs
 *   names, ship     mDNS names and log shipping
 *   k3s             installs k3s; applies manifests and follows Services
 *   history         the last 24 hours, for the status page
 *   certifier       issues and renews the certificates of Routes
 *   proxy            configures HAProxy
 *   copier          copies data folders, and makes backups
 *   peer_images     gets images from other Pis, and sends them
 *   executor        executes the effects of the node's state machine
 *   data            moves, restores and removes data folders
 *   relocator       moves data between the card and a disk
 *   offsite         schedules the off-site backups
 *   upgrade         replaces the running agentd
 *   updater         finds replaced libraries, and takes part in system updates
 *   api/            the control socket and the status page
 *
 * start.c, network.c, activate.c and shutdown.c start and stop them. All run on the loop thread. */
#ifndef COVEY_DAEMON_AGENT_H
#define COVEY_DAEMON_AGENT_H

#include "agent/daemon/api/api.h"
#include "agent/daemon/disk_watch.h"
#include "agent/daemon/hardware_watch.h"
#include "agent/daemon/image_watch.h"
#include "agent/daemon/opening_watch.h"
#include "agent/daemon/server_watch.h"
#include "agent/daemon/space/space_guard.h"
#include "agent/daemon/system/uv_updater.h"
#include "agent/data/roots/uv_relocator.h"
#include "agent/data/uv_offsite_runner.h"
#include "agent/deploy/builds/peers/uv_peer_images.h"
#include "agent/network/certificates/uv_certifier.h"
#include "agent/network/proxy/uv_proxy.h"

struct agent {
    struct self self;
    struct journal journal;
    struct queue queue;
    struct persist persist;
    struct folders folders;
    struct disks disks;
    struct wire wire;
    struct trust trust;
    struct repository repository;
    struct log_retention retention;
    struct disk_watch disk;
    struct server_watch servers;
    struct space_guard space;
    struct hardware_watch hardware;
    struct opening_watch openings;
    struct image_watch images;
    struct history_recorder recorder;
    struct hooks hooks;
    struct names names;
    struct ship ship;
    struct k3s *k3s;
    struct certifier certifier;
    struct proxy proxy;
    struct copier copier;
    struct peer_images peer_images;
    struct executor executor;
    struct data_runner data;
    struct relocator relocator;
    struct offsite_runner offsite;
    struct uv_jobs jobs;
    struct job_table job_table;
    struct upgrade upgrade;
    struct updater updater;
    struct api api;
    struct alerts alerts; /* apart from .api, whose initializer would touch all its pages */

    char agentctl[4096], shim[4096], seccomp[4096], publisher[4096], shipper[4096],
        k3s_keeper[4096], applier[4096]; /* programs */
    char data_program[4096], packages_program[4096], build_program[4096], cert_program[4096];
    char system_program[4096], image_program[4096], layers_program[4096], disk_program[4096];
    char files_dir[4096 + 8]; /* of workloads */
    bool power_save_reported;
    char interface_problem[VALUE_REASON_MAX]; /* "" if the interface exists */
    bool problem_reported[3];                 /* interface, port, page */
    uv_timer_t periodic;                      /* checks and retries */
    long trimmed_faults; /* the page faults when free memory was last returned */
    uv_timer_t leave;
    uv_signal_t signals[3];
    bool released; /* the leases were released, so the next run resumes none */
    int exit_status;
};

/* Runs until a signal or a fatal error; returns the exit status. @argv and @path (of the
 * configuration) are borrowed: an upgrade passes them on. */
int agent_run(struct config *config, const char *path, char **argv, const struct os_trial *trial);

/* activate.c: creates the node and its executor, once it has the keys of a cluster. */
int agent_enter(void *agent, struct err *err);

/* network.c: checks the address, power save and sysctls, at the start and periodically. */
void network_open(struct agent *agent);
void network_check(struct agent *agent);
void network_check_address(struct agent *agent); /* also whenever the kernel reports a change */

/* shutdown.c */
/* Leaves the cluster and stops the agent. Workloads keep running. */
void agent_stop(struct agent *agent, int exit_status);
/* For a shutdown of the machine: stops the workloads in order, and then the agent. */
void agent_shut_down(struct agent *agent);
/* Stops the agent without leaving the cluster. The next run resumes its leases. */
void agent_end(struct agent *agent, int exit_status);
void agent_close(struct agent *agent); /* closes what is open, asynchronously */
void agent_free(struct agent *agent);  /* after the loop */

#endif
