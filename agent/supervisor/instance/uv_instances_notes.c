/* What people are told of an instance beside its state: why it ended, where more is known than its
 * exit status; and what is wrong with one that runs. */
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "agent/supervisor/instance/run_output.h"
#include "agent/supervisor/instance/uv_instances_inside.h"
#include "agent/supervisor/instance/uv_instances_quote.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/shorten.h"

#define LOOK_MS 5000
#define FLOOD_LINES 1000           /* a second */
#define FLOOD_BYTES (1024 * 1024)  /* a second */
#define FULL_PART 100              /* a disk with less than this part left is full */
#define FOLDER_FILES_MAX 20000     /* looked at, to find who has filled it */
#define FOLDER_LEAST (16ull << 20) /* bytes: less is not worth a word */
#define TAIL_BYTES 8192            /* of a log, in which the cause of an exit is looked for */

#define RAISE_LIMIT "raise resources.limits.memory"

/* Reads the end of the log of @run; "" if that run has written nothing. */
static void read_log_tail(const struct run *run, const struct shim_record *record,
                          char tail[TAIL_BYTES])
{
    char path[PATH_MAX];
    ssize_t size = -1;
    int fd = -1;

    if (record->log_lines > 0 &&
        os_path_format(path, NULL, "%s/%s/" SHIM_LOG, run->owner->log_dir, run->name) == ERR_NONE)
        fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd >= 0) {
        off_t end = lseek(fd, 0, SEEK_END);
        size = pread(fd, tail, TAIL_BYTES - 1, end >= TAIL_BYTES ? end - (TAIL_BYTES - 1) : 0);
        close(fd);
    }
    tail[size > 0 ? size : 0] = '\0';
}

/* The output of other workloads stays in the logs, which have their own access rules. */
static bool quote_error(struct run *run, const struct shim_record *record, char *text, size_t size)
{
    char tail[TAIL_BYTES], line[TAIL_BYTES];

    if (!run->shows_error || record->exit != SHIM_EXIT_CODE || record->exit_value == 0)
        return false;
    read_log_tail(run, record, tail);
    if (!run_output_error(tail, line, sizeof line))
        return false;
    instance_quote(run->owner, run->name, line, text, size);
    run->quotes_error = true;
    return true;
}

static void explain_kill(const struct run *run, bool is_at_limit, char *text, size_t size)
{
    uint64_t limit = run->memory_limit >> 20;

    if (!is_at_limit)
        snprintf(text, size, "out of memory, because its node had none left: see agentctl top");
    else if (limit > 0)
        snprintf(text, size, "out of memory, at its limit of %" PRIu64 " MiB: " RAISE_LIMIT, limit);
    else
        snprintf(text, size, "out of memory, at its limit: " RAISE_LIMIT);
}

const char *instance_explain_end(struct run *run, const struct shim_record *record, char *text,
                                 size_t size)
{
    struct os_cgroup_usage now;

    os_cgroup_refused(run->owner->keeper.cgroup, run->name, &now);
    /* A kill that the instance has survived for a whole look is not why it has ended. */
    run->starved = run->kills.is_new || now.oom_kills > run->before.oom_kills + run->kills.count;
    if (run->fills_disk)
        snprintf(text, size, "because it was filling the disk");
    else if (run->starved)
        explain_kill(run, now.limit_hits > run->before.limit_hits, text, size);
    else if (record->killed) /* before the forks: the shim refuses those while it kills */
        snprintf(text, size, "because it did not stop within its grace period");
    else if (now.pids_refused > run->before.pids_refused)
        snprintf(text, size, "after %" PRIu64 " forks were refused, at its limit of processes",
                 now.pids_refused - run->before.pids_refused);
    else if (quote_error(run, record, text, size))
        return text;
    else if (record->left > 0 && record->exit != SHIM_EXIT_SIGNAL && record->exit_value == 0)
        snprintf(text, size,
                 "and left %d process%s behind, which had to be killed: a workload must stay in "
                 "the foreground",
                 record->left, record->left > 1 ? "es" : "");
    else
        return NULL;
    return text;
}

bool instance_found_port_in_use(const struct run *run, const struct shim_record *record)
{
    char tail[TAIL_BYTES];
    const char *own;

    read_log_tail(run, record, tail);
    own = run_output_own(tail);
    return strcasestr(own, "address already in use") != NULL ||
           strcasestr(own, "address in use") != NULL || strstr(own, "EADDRINUSE") != NULL ||
           strstr(own, "AddrInUse") != NULL;
}

/* ---- of one that runs ---- */

struct notes {
    char text[VALUE_REASON_MAX];
    size_t used;
};

static void add(struct notes *notes, const char *format, ...) __attribute__((format(printf, 2, 3)));

static void add(struct notes *notes, const char *format, ...)
{
    size_t room = sizeof notes->text - notes->used;
    int n = notes->used > 0 ? snprintf(notes->text + notes->used, room, "; ") : 0;
    va_list args;

    if (n < 0 || (size_t)n >= room)
        return;
    va_start(args, format);
    n += vsnprintf(notes->text + notes->used + n, room - (size_t)n, format, args);
    va_end(args);
    notes->used += (size_t)n < room ? (size_t)n : room - 1;
}

/* Rounded down, so that a steady flood is told of once: 1000, 10000 … */
static uint64_t magnitude(uint64_t n)
{
    uint64_t step = 1;

    while (step <= n / 10)
        step *= 10;
    return step;
}

static void note_log(struct run *run, uint64_t seconds, bool is_disk_full, struct notes *notes)
{
    const struct shim_record *now = &run->counts;
    uint64_t lines = now->log_lines + now->log_dropped - run->seen_lines;
    uint64_t bytes = now->log_bytes - run->seen_bytes;
    /* A shim that an earlier agentd has started may have lost its lines long ago. */
    bool has_new_loss = now->log_dropped > run->seen_dropped && (run->seen || is_disk_full);

    /* A quiet program would lose its next line too, for as long as the disk is full. */
    run->is_losing_lines = has_new_loss || (run->is_losing_lines && is_disk_full);
    if (run->is_losing_lines)
        add(notes, "%" PRIu64 " lines of its log were lost: %s", now->log_dropped,
            strerror(now->log_errnum));
    if (run->seen && lines / seconds >= FLOOD_LINES)
        add(notes, "floods its log: more than %" PRIu64 " lines a second",
            magnitude(lines / seconds));
    else if (run->seen && bytes / seconds >= FLOOD_BYTES)
        add(notes, "floods its log: more than %" PRIu64 " MiB a second",
            magnitude(bytes / seconds >> 20));
    run->seen_dropped = now->log_dropped;
    if (now->log_binary > 0)
        add(notes, "writes binary data to its output");
    run->seen = true;
    run->seen_lines = now->log_lines + now->log_dropped;
    run->seen_bytes = now->log_bytes;
}

static void look_at_kills(struct run *run, const struct os_cgroup_usage *now)
{
    struct memory_kills *kills = &run->kills;
    char process[48] = "a process", others[48] = "", why[96];

    kills->is_new = now->oom_kills > run->before.oom_kills + kills->count;
    if (!kills->is_new)
        return;
    explain_kill(run, now->limit_hits > run->before.limit_hits + kills->limit_hits, why,
                 sizeof why);
    kills->count = now->oom_kills - run->before.oom_kills;
    kills->limit_hits = now->limit_hits - run->before.limit_hits;
    (void)os_cgroup_last_killed(run->owner->keeper.cgroup, run->name, process, sizeof process);
    if (kills->count > 1)
        snprintf(others, sizeof others, " (%" PRIu64 " kills since its start)", kills->count);
    shorten_format(kills->note, sizeof kills->note, "%s was killed %s%s", process, why, others);
}

static void note_limits(struct run *run, struct notes *notes)
{
    struct os_cgroup_usage now;

    os_cgroup_refused(run->owner->keeper.cgroup, run->name, &now);
    look_at_kills(run, &now);
    if (run->kills.count > 0)
        add(notes, "%s", run->kills.note);
    if (now.pids_refused > run->before.pids_refused)
        add(notes, "%" PRIu64 " forks were refused, at its limit of processes",
            now.pids_refused - run->before.pids_refused);
}

/* As prlimit(2) would tell a privileged agentd. UINT64_MAX: not known. */
static uint64_t may_open(pid_t pid)
{
    char path[32];
    char line[160];
    uint64_t most = UINT64_MAX;
    FILE *file;

    snprintf(path, sizeof path, "/proc/%d/limits", (int)pid);
    file = fopen(path, "re");
    while (file != NULL && fgets(line, sizeof line, file) != NULL)
        if (sscanf(line, "Max open files %*u %" SCNu64, &most) == 1)
            break;
    if (file != NULL)
        fclose(file);
    return most;
}

/* The shim sets as many as it may: fs.nr_open, or agentd's own where that is not privileged. */
static void note_files(const struct run *run, struct notes *notes)
{
    uint64_t most = run->open_files > 0 && run->pid > 0 ? may_open(run->pid) : UINT64_MAX;

    if (most < run->open_files)
        add(notes,
            "may open %" PRIu64 " files, not the %" PRIu64
            " of openFiles: the limit of agentd, or fs.nr_open",
            most, run->open_files);
}

static void note_disk(const struct run *run, struct notes *notes)
{
    char path[PATH_SIZE];
    uint64_t bytes;

    snprintf(path, sizeof path, "%.3800s/instances/%s", run->owner->config.state_dir, run->name);
    bytes = os_folder_bytes(path, FOLDER_FILES_MAX);
    if (bytes >= FOLDER_LEAST)
        add(notes, "the disk is full, and its folder holds %" PRIu64 " MiB", bytes >> 20);
}

static bool is_full(const char *folder)
{
    struct statvfs disk;

    return statvfs(folder, &disk) == 0 && disk.f_blocks > 0 &&
           disk.f_bavail < disk.f_blocks / FULL_PART;
}

static void tell(struct run *run, const char *text)
{
    struct node_event event = {.type = NODE_NOTE};

    if (strcmp(run->note, text) == 0)
        return;
    snprintf(run->note, sizeof run->note, "%s", text);
    event.instance.instance = run->name;
    event.instance.reason = run->note;
    event.instance.starved = run->kills.is_new;
    run->owner->post.event(run->owner->post.context, &event);
}

/* ---- control groups that could not be removed at once ---- */

struct group_left {
    struct group_left *next;
    char name[INSTANCE_MAX];
};

/* True: there is nothing more to be done about it. */
static bool has_gone(struct uv_instances *instances, const char *name)
{
    return uv_instances_run(instances, name) != NULL || /* it is in use again */
           os_cgroup_remove(instances->keeper.cgroup, name);
}

/* What a probe has left is killed with its workload, and may take some time to die: the limit of
 * the processor that it had holds for that, too. */
void instance_groups_remove(struct uv_instances *instances, const char *name)
{
    struct group_left *left = instances->groups_left;

    while (left != NULL && strcmp(left->name, name) != 0)
        left = left->next;
    if (left != NULL || has_gone(instances, name))
        return;
    left = calloc(1, sizeof *left);
    if (left == NULL)
        return; /* an empty group costs little */
    snprintf(left->name, sizeof left->name, "%s", name);
    left->next = instances->groups_left;
    instances->groups_left = left;
}

static void look_at_groups(struct uv_instances *instances)
{
    struct group_left **at = &instances->groups_left;

    while (*at != NULL) {
        struct group_left *left = *at;
        if (has_gone(instances, left->name)) {
            *at = left->next;
            free(left);
        } else {
            at = &left->next;
        }
    }
}

void instance_groups_close(struct uv_instances *instances)
{
    while (instances->groups_left != NULL) {
        struct group_left *left = instances->groups_left;
        instances->groups_left = left->next;
        free(left);
    }
}

static void tell_lost(struct uv_instances *instances)
{
    struct node_event event = {.type = NODE_TROUBLE, .trouble.subject = "logs"};
    const struct run *first = NULL;
    char what[VALUE_REASON_MAX];
    unsigned count = 0;

    for (const struct run *run = instances->runs; run != NULL; run = run->next)
        if (!run->over && run->is_losing_lines) {
            first = run;
            count++;
        }
    if (count == 0 && !instances->logs_lost)
        return;
    instances->logs_lost = count > 0;
    if (count > 0)
        snprintf(what, sizeof what, "log lines are lost (%.60s%s): %s", first->name,
                 count > 1 ? " and others" : "", strerror(first->counts.log_errnum));
    event.trouble.what = count > 0 ? what : NULL;
    instances->post.event(instances->post.context, &event);
}

static void on_look(uv_timer_t *timer)
{
    struct uv_instances *instances = timer->data;
    bool full = is_full(instances->config.state_dir);

    instance_extras_look(instances);
    look_at_groups(instances);
    for (struct run *run = instances->runs; run != NULL; run = run->next) {
        struct notes notes = {.used = 0};
        if (run->over || run->shim == NULL || !run->started)
            continue;
        note_limits(run, &notes);
        note_log(run, LOOK_MS / 1000, full, &notes);
        note_files(run, &notes);
        if (full)
            note_disk(run, &notes);
        tell(run, notes.text);
        (void)os_shim_ask(run->shim, NULL); /* its counts, for the next time */
    }
    tell_lost(instances);
}

void instance_notes_begin(struct uv_instances *instances)
{
    uv_timer_init(instances->loop, &instances->look);
    instances->look.data = instances;
    instances->handles++;
    uv_timer_start(&instances->look, on_look, LOOK_MS, LOOK_MS);
}

static void report_lack(struct uv_instances *instances, const char *subject, const char *what)
{
    const struct node_event event = {.type = NODE_TROUBLE,
                                     .trouble = {.subject = subject, .what = what}};

    if (what[0] != '\0')
        instances->post.event(instances->post.context, &event);
}

void uv_instances_report_lacks(struct uv_instances *instances)
{
    report_lack(instances, "unenforced/limits", instances->keeper.lacks_limits);
    report_lack(instances, "unenforced/system-calls", instances->keeper.lacks_filter);
    if (!instances->keeper.root)
        report_lack(instances, "unenforced/users",
                    "agentd is not root: workloads run as its own user, with its privileges");
}
