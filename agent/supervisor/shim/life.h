/* One workload under its shim, from its start to its recorded end. */
#ifndef COVEY_SHIM_LIFE_H
#define COVEY_SHIM_LIFE_H

#include <sys/types.h>
#include <time.h>

#include "agent/supervisor/shim/clients.h"
#include "agent/supervisor/shim/log.h"
#include "agent/supervisor/shim/processes.h"
#include "agent/supervisor/shim/shim.h"

/* Nothing lives between two phases; within one, whatever descends from the shim is of that phase.
 */
enum life_phase { LIFE_PRE_START, LIFE_MAIN, LIFE_POST_STOP };

struct shim {
    struct shim_record record;
    struct shim_clients clients;
    struct shim_log log;
    struct shim_stream output;
    struct shim_stream error;
    int dir;
    int lock;
    int signals;
    int timer;
    int walls;                     /* the mount namespace of what runs; -1: none */
    int cgroups[SHIM_CGROUPS_MAX]; /* their folders; -1: none */
    enum life_phase phase;
    const struct shim_spec *spec; /* while anything of it is to be started; else NULL */
    void *spec_text;              /* what it borrows from: may hold secrets */
    size_t spec_size;
    pid_t hook; /* the hook's process while it lives; else 0 */
    int hook_status;
    int preparing;     /* while the hook is the child of os_prepare.c, its socket; else -1 */
    int overlay_locks; /* agent/supervisor/overlay/os_locks.h; -1: it has no overlay */
    int outer_mounts;  /* the mount namespace that it has left for the overlay's; -1: none */
    int holder;        /* the socket of the program spec->network; -1: there is none */
    int network, outer_network; /* the namespace that it has sent, and the Pi's; -1: none yet */
    bool asked_to_stop;
    bool is_attached;
    int stop_signal;
    int64_t stop_timeout_ms;
    int64_t armed;   /* what the timer is set to; 0: nothing */
    int64_t kill_at; /* CLOCK_BOOTTIME ms; 0: nobody is to be killed */
    int64_t kill_again_ms;
    int64_t record_at; /* next attempt to write the exit record; 0: none is due */
    bool killing;      /* SIGKILL was sent */
    bool done;
};

#define LIFE_KILL_AGAIN_MIN_MS 20 /* between one SIGKILL to everything and the next: doubles */

/* Starts the first of: the preparation of the folder, the pre-start hook, the program. @s is
 * prepared; its spec stays borrowed until it is forgotten. Errors: as shim_process_start. */
int life_begin(struct shim *s, struct err *err);

/* Serves until all of it has ended and that is recorded, or it could not be started. */
void life_run(struct shim *s);

/* The last words: it could not be started. */
void life_fail(struct shim *s, int code, const struct err *err);

/* ---- shared by os_begin.c and os_life.c alone ---- */

/* Errors of this and the next: as shim_process_start; the second: ERR_TIMEOUT too, its lease is
 * over. */
int life_start_hook(struct shim *s, enum life_phase phase, const struct shim_hook *hook,
                    struct err *err);
int life_start_main(struct shim *s, struct err *err);
int life_start_prepared(struct shim *s, struct err *err); /* when the preparing child has ended */
void life_forget_spec(struct shim *s);

/* ---- os_network.c; each does nothing without spec->network. Errors: ERR_IO. ---- */

/* Call it before the shim becomes a subreaper, because the holder must outlive each phase. */
int life_start_network(struct shim *s, struct err *err);
int life_take_network(struct shim *s, struct err *err); /* once s->holder is readable */

/* A process that is started between these two is in the container's network. */
int life_enter_network(const struct shim *s, struct err *err);
void life_leave_network(const struct shim *s);

/* ---- os_prepare.c ---- */

/* Errors of both: as os_folder_give and os_overlay_acquire. */
int life_mount_folders(const struct shim_spec *spec, struct err *err); /* spec->on_disk */
int life_start_preparing(struct shim *s, struct err *err);
int life_end_preparing(struct shim *s, struct err *err);

/* Call the first before the end of the run is reported, so that the next run does not take this one
 * for a running version. The second may unmount the overlay, which syncs the card. */
void life_withdraw_overlay(const struct shim *s);
void life_leave_overlay(struct shim *s);

#endif
