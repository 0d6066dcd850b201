/* Runs restic 0.14 or newer, and reads its messages and its list of snapshots. Its exit status
 * tells errors apart only since 0.17, so they are recognised by their text. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/data/os_offsite.h"
#include "agent/sys/os_file.h"
#include "proto/base/rfc3339.h"
#include "tools/agentctl/data/offsite/messages.h"
#include "tools/agentctl/data/offsite/offsite.h"
#include "tools/agentctl/data/offsite/wait.h"

#define EXIT_INCOMPLETE 3 /* the snapshot lacks files that could not be read */
#define MESSAGES_MAX (16 << 20)
#define PACKS_IN_FLIGHT (64 << 20) /* bytes that restic may be writing to a disk at once */

/* restic shares the terminal, for ssh's questions and for Ctrl-C. It removes its lock on SIGINT. */
static void exec_restic(const char *const *argv, const char *cwd, int output, int errors)
{
    sigset_t none;

    sigemptyset(&none);
    if (sigprocmask(SIG_SETMASK, &none, NULL) == 0 && prctl(PR_SET_PDEATHSIG, SIGINT) == 0 &&
        dup2(errors, STDERR_FILENO) >= 0 && dup2(output, STDOUT_FILENO) >= 0 &&
        (cwd == NULL || chdir(cwd) == 0))
        execv(OFFSITE_RESTIC, (char *const *)argv);
    _exit(127);
}

static int spawn_restic(const struct offsite *offsite, const struct restic_call *call, int errors,
                        int *status, struct err *err)
{
    bool shows = call->shows_progress && !offsite->context->quiet && isatty(STDERR_FILENO);
    long long rate = offsite->settings.max_rate;
    char cache[PATH_MAX + 32], limit[48];
    size_t count = text_list_count(call->args), used = 0;
    const char **argv = call->args != NULL ? (const char **)calloc(count + 5, sizeof *argv) : NULL;
    int output;
    pid_t pid;

    if (argv == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    snprintf(cache, sizeof cache, "--cache-dir=%s/cache", offsite->folder);
    snprintf(limit, sizeof limit, "--limit-upload=%lld", (rate + 1023) / 1024);
    argv[used++] = "restic";
    argv[used++] = offsite->settings.json != NULL && !call->ignores_cache ? cache : "--no-cache";
    argv[used++] = limit;
    if (!shows && !call->prints_summary)
        argv[used++] = "--quiet";
    memcpy((void *)(argv + used), (const void *)call->args, count * sizeof *argv);
    output = call->output != 0 || shows
                 ? fcntl(shows ? STDERR_FILENO : call->output, F_DUPFD_CLOEXEC, 3)
                 : open("/dev/null", O_WRONLY | O_CLOEXEC);
    pid = output >= 0 ? fork() : -1;
    if (pid == 0)
        exec_restic(argv, call->cwd, output, errors);
    if (pid < 0)
        err_errno(err, ERR_IO, errno, "run restic");
    if (output >= 0)
        close(output);
    free((void *)argv);
    return pid > 0 ? restic_wait(pid, errors, call->timeout_s, RESTIC_STALL_S, status, err)
                   : err->code;
}

/* The first line that is about something else than a file that has vanished, or NULL. ssh's own
 * message comes before restic's. */
static const char *find_complaint(char *messages, bool may_vanish)
{
    char *rest = NULL;

    for (char *line = strtok_r(messages, "\r\n", &rest); line != NULL;
         line = strtok_r(NULL, "\r\n", &rest)) {
        /* Debian 12's restic lacks "repair index", and later ones object to its old name. */
        if (text_starts_with(line, "Command \"rebuild-index\" is deprecated"))
            continue;
        if (!may_vanish || (strstr(line, "no such file or directory") == NULL &&
                            strstr(line, "at least one source file could not be read") == NULL))
            return line;
    }
    return NULL;
}

/* restic may crash or hang while it handles a failed write, and then does not print the cause. */
static bool is_disk_full(const struct offsite *offsite)
{
    struct statvfs disk;

    return offsite->repository[0] == '/' && statvfs(offsite->repository, &disk) == 0 &&
           (uint64_t)disk.f_bavail * disk.f_frsize < PACKS_IN_FLIGHT;
}

static int explain_missing(const struct offsite *offsite, struct err *err)
{
    const char *maker = offsite->settings.maker;
    bool is_disk = offsite->repository[0] == '/';

    if (is_disk && maker[0] != '\0' && !offsite->settings.makes_backups &&
        !option_given(offsite->context, "--from"))
        return err_set(err, ERR_NOTFOUND,
                       "there is no restic repository at %s. %s makes the backups: run this there, "
                       "or mount its disk on this Pi",
                       offsite->repository, maker);
    return err_set(err, ERR_NOTFOUND, "there is no restic repository at %s%s", offsite->repository,
                   is_disk ? ". Is its disk mounted on this Pi?" : "");
}

static int explain_status(const struct offsite *offsite, const struct restic_call *call, int status,
                          char *messages, struct err *err)
{
    static const char *const prefixes[] = {
        "subprocess ssh: ", "Fatal: ", "unable to open config file: ", "Stat: "};
    bool is_incomplete = WIFEXITED(status) && WEXITSTATUS(status) == EXIT_INCOMPLETE;
    int code = messages_classify(messages, call->is_one_read);
    const char *line;

    if (strstr(messages, "wrong password or no key found") != NULL)
        return err_set(err, ERR_AUTH, "the password does not open %s", offsite->repository);
    if (strstr(messages, "Host key verification failed") != NULL && offsite->settings.json != NULL)
        return err_set(err, ERR_DENIED,
                       "the server has a new host key. If that is right, delete %s/%s",
                       offsite->folder, "known_hosts");
    if (strstr(messages, "bucket does not exist") != NULL ||
        (strstr(messages, "unable to open config file") != NULL &&
         (strstr(messages, "not exist") != NULL || strstr(messages, "no such file") != NULL)))
        return explain_missing(offsite, err);
    if (strstr(messages, "panic: ") != NULL && is_disk_full(offsite))
        return err_set(err, ERR_NOSPACE, "restic has crashed, with no space left in %s",
                       offsite->repository);
    line = find_complaint(messages, is_incomplete);
    if (line == NULL && is_incomplete)
        return ERR_NONE;
    if (line == NULL)
        return err_set(err, ERR_IO, "restic ended with %s %d",
                       WIFEXITED(status) ? "exit code" : "signal",
                       WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
    if (strstr(line, MESSAGE_RETRYING) != NULL &&
        strstr(strstr(line, MESSAGE_RETRYING), ": ") != NULL)
        line = strstr(strstr(line, MESSAGE_RETRYING), ": ") + 2;
    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++)
        if (strncmp(line, prefixes[i], strlen(prefixes[i])) == 0)
            line += strlen(prefixes[i]);
    return err_set(err, code, "restic: %s", line);
}

int restic_run_once(const struct offsite *offsite, const struct restic_call *call, struct err *err)
{
    int errors = memfd_create("restic", MFD_CLOEXEC);
    char *messages = calloc(1, MESSAGES_MAX);
    int status = 0;
    int rc = errors >= 0 && messages != NULL ? spawn_restic(offsite, call, errors, &status, err)
                                             : err_errno(err, ERR_IO, errno, "run restic");

    if (rc == ERR_TIMEOUT && call->timeout_s == 0 && is_disk_full(offsite))
        rc =
            err_set(err, ERR_NOSPACE, "restic hung, with no space left in %s", offsite->repository);
    if (rc == ERR_NONE && status != 0 && messages != NULL) {
        if (pread(errors, messages, MESSAGES_MAX - 1, 0) < 0)
            messages[0] = '\0';
        if (call->messages != NULL) {
            text_truncate(call->messages, 0);
            text_put(call->messages, "%s", messages);
        }
        rc = call->messages != NULL && call->messages->failed
                 ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
                 : explain_status(offsite, call, status, messages, err);
    }
    if (errors >= 0)
        close(errors);
    free(messages);
    return rc;
}

/* A power cut leaves a lock behind. */
int restic_run(const struct offsite *offsite, const struct restic_call *call, struct err *err)
{
    int rc = restic_run_once(offsite, call, err);

    if (rc != ERR_BUSY || text_list_has(call->args, "--no-lock"))
        return rc;
    if (locks_remove_stale(offsite, err) != ERR_NONE)
        return err->code;
    rc = restic_run_once(offsite, call, err);
    return rc == ERR_BUSY ? locks_explain(offsite, err) : rc;
}

/* ---- arguments and output ---- */

const char **restic_add_arguments(const char *const *args, json_t *more)
{
    size_t count = text_list_count(args), i;
    const json_t *value;
    const char **all, *key;

    all = (const char **)calloc(count + json_array_size(more) + json_object_size(more) + 1,
                                sizeof *all);
    if (all == NULL)
        return NULL;
    memcpy((void *)all, (const void *)args, count * sizeof *all);
    json_array_foreach(more, i, value) all[count++] = json_string_value(value);
    json_object_foreach(more, key, value) all[count++] = key;
    return all;
}

void restic_put_pattern(struct text *pattern, const char *path)
{
    for (; *path != '\0'; path++)
        text_put(pattern, "%s%c", strchr("\\[]*?", *path) != NULL ? "\\" : "", *path);
}

void restic_name_file(char *name, size_t size, const char *kind, const char *id)
{
    if (strcmp(kind, "data") == 0)
        snprintf(name, size, "data/%.2s/%.64s", id, id);
    else
        snprintf(name, size, "%s/%.64s", kind, id);
}

int restic_open_output(const struct offsite *offsite, const char *const *args, int timeout_s,
                       FILE **output, struct err *err)
{
    int fd = memfd_create("output", MFD_CLOEXEC);
    int rc;

    *output = NULL;
    if (fd < 0)
        return err_errno(err, ERR_IO, errno, "run restic");
    rc = restic_run(offsite,
                    &(struct restic_call){.args = args, .output = fd, .timeout_s = timeout_s}, err);
    if (rc == ERR_NONE && lseek(fd, 0, SEEK_SET) == 0)
        *output = fdopen(fd, "r");
    if (*output != NULL)
        return ERR_NONE;
    if (rc == ERR_NONE)
        rc = err_errno(err, ERR_IO, errno, "read restic's output");
    close(fd);
    return rc;
}

/* The whole array may be too large for memory, and restic prints warnings into it. */
int restic_read_objects(const struct offsite *offsite, const char *const *args,
                        void (*visit)(void *context, const json_t *object), void *context,
                        struct err *err)
{
    FILE *output;
    int c, rc = restic_open_output(offsite, args, 0, &output, err);

    if (output == NULL)
        return rc;
    while (rc == ERR_NONE && (c = getc(output)) != EOF) {
        json_t *object;

        if (c != '{' || ungetc(c, output) == EOF)
            continue;
        object = json_loadf(output, JSON_DISABLE_EOF_CHECK | JSON_DECODE_INT_AS_REAL, NULL);
        if (object != NULL)
            visit(context, object);
        else
            rc = err_set(err, ERR_IO, "the output of restic %s is not JSON", args[0]);
        json_decref(object);
    }
    (void)fclose(output);
    return rc;
}

json_t *restic_read_object(const struct offsite *offsite, const char *const *args)
{
    struct err ignored;
    json_t *object;
    FILE *output;

    if (restic_open_output(offsite, args, RESTIC_READ_TIMEOUT_S, &output, &ignored) != ERR_NONE)
        return NULL;
    object = json_loadf(output, 0, NULL);
    (void)fclose(output);
    return object;
}

int restic_find_path(const struct offsite *offsite, const char *path,
                     void (*visit)(void *context, const json_t *found), void *context,
                     struct err *err)
{
    const char *args[] = {"find", "--no-lock", "--json", NULL, NULL};
    struct text pattern = {0};
    int rc;

    restic_put_pattern(&pattern, path);
    args[text_list_count(args)] = pattern.data;
    rc = pattern.failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
                        : restic_read_objects(offsite, args, visit, context, err);
    text_free(&pattern);
    return rc;
}

/* ---- snapshots ---- */

/* Keeps @snapshots sorted. The times are in UTC and of one length, so they compare as text. */
static void add_snapshot(json_t *snapshots, struct restic_snapshot listed)
{
    struct answer_snapshot other = {0};
    json_t *data = json_array();
    char time[RFC3339_TEXT];
    size_t i;
    json_t *tag;

    rfc3339_format(listed.time_us, 6, time);
    json_array_foreach(listed.tags, i, tag)
    {
        if (json_is_string(tag) && strcmp(json_string_value(tag), OFFSITE_TAG) != 0)
            json_array_append(data, tag);
    }
    while (answer_next_snapshot(snapshots, &other) && strcmp(other.utc, time) > 0)
        continue;
    json_array_insert_new(snapshots, other.next - 1,
                          json_pack("{s:s, s:s, s:s, s:o}", "id", listed.id, "time", time,
                                    "cluster", listed.host, "data", data));
}

static int list_tagged(const struct offsite *offsite, const char *tag, json_t **snapshots,
                       struct err *err)
{
    const char *const args[] = {"snapshots", "--no-lock", "--json", "--tag", tag, NULL};
    const json_t *item;
    json_t *listed;
    FILE *output;
    size_t i;
    int rc = restic_open_output(offsite, args, RESTIC_READ_TIMEOUT_S, &output, err);

    *snapshots = NULL;
    if (output == NULL)
        return rc;
    listed = json_loadf(output, JSON_DECODE_ANY, NULL);
    (void)fclose(output);
    if (listed == NULL)
        return err_set(err, ERR_IO, "restic's list of snapshots is not JSON");
    *snapshots = json_array();
    json_array_foreach(listed, i, item) add_snapshot(*snapshots, restic_decode_snapshot(item));
    json_decref(listed);
    return ERR_NONE;
}

int restic_snapshots(const struct offsite *offsite, json_t **snapshots, struct err *err)
{
    return list_tagged(offsite, OFFSITE_TAG, snapshots, err);
}

int restic_forget(const struct offsite *offsite, json_t *ids, struct err *err)
{
    static const char *const forget[] = {"forget", NULL};
    const char **args = ids != NULL ? restic_add_arguments(forget, ids) : NULL;
    int rc = args != NULL && args[1] == NULL
                 ? ERR_NONE
                 : restic_run(offsite, &(struct restic_call){.args = args}, err);

    free((void *)args);
    return rc;
}

int restic_forget_tagged(const struct offsite *offsite, const char *tag, struct err *err)
{
    json_t *ids = json_array(), *snapshots;
    int rc = list_tagged(offsite, tag, &snapshots, err);

    for (struct answer_snapshot snapshot = {0}; answer_next_snapshot(snapshots, &snapshot);)
        json_array_append_new(ids, json_string(snapshot.id));
    if (rc == ERR_NONE)
        rc = restic_forget(offsite, ids, err);
    json_decref(snapshots);
    json_decref(ids);
    return rc;
}
