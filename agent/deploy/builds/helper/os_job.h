/* One build or download: its folders, its log, and the commands that it runs in the sandbox.
 *
 * The code of an error says who is at fault. ERR_INVALID, ERR_LIMIT and ERR_TIMEOUT: the commit, so
 * another try would end in the same way. Any other: this node or its network. */
#ifndef COVEY_BUILDS_HELPER_OS_JOB_H
#define COVEY_BUILDS_HELPER_OS_JOB_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "agent/deploy/builds/helper/cause.h"
#include "agent/deploy/builds/helper/os_log.h"
#include "agent/supervisor/process/os_cgroup.h"
#include "proto/base/err.h"
#include "proto/base/mask.h"
#include "proto/base/mono.h"

#define JOB_TIMEOUT_DEFAULT_S 3600
#define JOB_DISK_DEFAULT (UINT64_C(2) << 30)
#define JOB_PEER 3 /* the descriptor on which another Pi's image arrives, or which just ends */
#define JOB_PROCESSES_MAX 1024
#define JOB_COMPILER_MEMORY (UINT64_C(512) << 20) /* that is planned for each of $BUILD_JOBS */
#define JOB_SIGNAL_STATUS 128
#define JOB_ENV_MAX 128
#define JOB_VISIBLE_MAX 8
#define JOB_USES_MAX 8
#define JOB_SECRETS_MAX 16
#define JOB_BASES_MAX 64

/* What the command line asks for. Strings are borrowed, and lists end with NULL. */
struct job_order {
    const char *id;
    const char *state_dir;
    const char *run_dir;
    uint64_t timeout_s;
    uint64_t memory; /* bytes */
    uint64_t disk;   /* bytes */

    const char *app;   /* whose user runs the job; NULL: that of downloads */
    const char *cache; /* its name */
    const char *basis; /* what else its dependencies depend on; NULL: they are not reused */
    const char *repository;
    const char *tree;
    const char *path; /* for PATH, or NULL */
    const char *env[JOB_ENV_MAX + 1];
    const char *visible[JOB_VISIBLE_MAX + 1];
    const char *uses[JOB_USES_MAX + 1];       /* ids of downloads */
    const char *secrets[JOB_SECRETS_MAX + 1]; /* texts in .env that stand for secrets */
    const char *values[JOB_SECRETS_MAX + 1];  /* of those, from standard input */
    const char *const *command;

    const char *url;
    const char *sha256;
    const char *name;
    const char *format; /* NULL: by the ending of the URL */

    const char *image; /* its login, if it has one, is the first secret */
    const char *architecture;
    const char *dockerfile, *target;      /* in place of a command; the target may be NULL */
    const char *bases[JOB_BASES_MAX + 1]; /* of the Dockerfile, with their digests */
    const char *program;                  /* agent-layers; NULL: the result is no image */
    /* The cluster's, from standard input, as agent-layers takes them; or NULL. */
    const char *logins;
    bool has_logins;
    bool asks_peers; /* it has JOB_PEER */
};

static inline bool job_makes_image(const struct job_order *order)
{
    return order->program != NULL;
}

struct job {
    const struct job_order *order;
    char result[PATH_MAX];
    char work[PATH_MAX];
    char cache[PATH_MAX];
    const char *reused; /* the result whose dependencies the build starts with, or NULL */
    bool root;
    uid_t uid; /* of the commands, and their group */
    struct os_cgroup *cgroup;
    int signals; /* a signalfd */
    mono_t started;
    uint64_t usable; /* free bytes at the start */
    struct mask mask;
    struct build_log log;
    struct build_cause cause; /* of the last command */
};

struct job_command {
    const char *const *argv;
    const char *folder;     /* the working directory, and besides @work the only writable one */
    const char *output;     /* the file that gets standard output; NULL: the log */
    const char *const *env; /* added to the default environment; may be NULL */
    bool is_build;          /* the owner's command: it gets the cache and the order's PATH */
    const char *owner_of;   /* not NULL: runs outside the sandbox, as the owner of this path */
    bool speaks_to_peer;    /* JOB_PEER is its standard output */
};

/* Runs @command until it and all processes that it started have ended. Success means that it ended
 * by itself; *@status is then its exit code, or 128 + a signal. Errors: ERR_NOTFOUND (no such
 * program), ERR_DENIED, ERR_INVALID, ERR_TIMEOUT, ERR_LIMIT (memory or disk), ERR_NOSPACE, ERR_BUSY
 * (SIGTERM has cancelled the job), ERR_IO. */
int job_run(struct job *job, const struct job_command *command, int *status, struct err *err);

/* job_run for a tool that must succeed. If it does not, the error has @code, @what and the tool's
 * message. */
int job_run_tool(struct job *job, const struct job_command *command, int code, const char *what,
                 struct err *err);

/* job_run_tool for @argv, which is Git and reads the order's repository. It writes the new file
 * @output. */
int job_run_git(struct job *job, const char *const *argv, const char *output, const char *what,
                struct err *err);

/* The name of the job's temporary folder and control group: a build's app, or a download's id. */
const char *job_name_sandbox(const struct job_order *order);

/* Kills what an earlier agent-build has left there, and prepares the control group. Errors: ERR_IO.
 */
int job_begin_sandbox(struct job *job, struct err *err);
void job_end_sandbox(struct job *job);

/* Creates a folder that the commands may write to. Errors: ERR_IO, ERR_NOSPACE. */
int job_make_folder(const struct job *job, const char *path, struct err *err);

/* Prints a line for agentd. */
void job_report(const char *event, const char *text);

/* Each fills job->result, which does not exist yet. */
int job_build(struct job *job, struct err *err);
int job_download(struct job *job, struct err *err);
/* The same for an image, whose result needs no finish_result. Sets *@bytes to its size. */
/* ERR_NOTFOUND: no other Pi has sent it, so this one must make it. */
int job_receive_image(struct job *job, uint64_t *bytes, struct err *err);
int job_pull(struct job *job, uint64_t *bytes, struct err *err);
int job_build_image(struct job *job, uint64_t *bytes, struct err *err);

/* os_build.c: copies the sources to the new @folder. */
int job_copy_sources(struct job *job, const char *folder, struct err *err);

/* Runs @argv in @folder as the command of a build: with the cache, the order's variables, and the
 * further one @variable, which may be NULL. */
int job_run_build(struct job *job, const char *const *argv, const char *folder,
                  const char *variable, struct err *err);

#endif
