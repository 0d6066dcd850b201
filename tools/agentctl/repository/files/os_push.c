#include "tools/agentctl/repository/files/os_push.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define LINE_SIZE 1024
#define REMOTE "remote: "
#define HOOK_LINE REMOTE VERDICT_PREFIX
#define NO_OPTIONS "fatal: the receiving end does not support push options"

struct reader {
    struct push_result *result;
    bool no_options;  /* Git has said NO_OPTIONS: the push is repeated, so the rest is not shown */
    bool continued;   /* .line is the rest of a long line */
    bool relay;       /* only the hook's lines and Git's errors are shown, without "remote: " */
    bool is_followed; /* with .relay: the caller goes on to print what becomes of the commit */
    size_t size;
    char line[LINE_SIZE];
};

/* Starts git with @errors as its standard error. False: it cannot run. */
static bool start_git(const char *const argv[], int errors, pid_t *child)
{
    posix_spawn_file_actions_t actions;
    int rc = posix_spawn_file_actions_init(&actions);

    if (rc == 0) {
        rc = posix_spawn_file_actions_adddup2(&actions, errors, STDERR_FILENO);
        if (rc == 0)
            rc = posix_spawnp(child, "git", &actions, NULL, (char *const *)argv, environ);
        posix_spawn_file_actions_destroy(&actions);
    }
    if (rc != 0)
        fprintf(stderr, "agentctl: cannot run git: %s\n", strerror(rc));
    return rc == 0;
}

static int await_git(pid_t child)
{
    int status;

    return waitpid(child, &status, 0) == child && WIFEXITED(status) ? WEXITSTATUS(status) : 127;
}

int os_push_git(const char *const argv[])
{
    pid_t child;

    return start_git(argv, STDERR_FILENO, &child) ? await_git(child) : 127;
}

static bool begins(const struct reader *reader, const char *text)
{
    return !reader->continued && reader->size >= strlen(text) &&
           memcmp(reader->line, text, strlen(text)) == 0;
}

/* Another push has moved the branch first. The caller of os_push_relay then pushes again. */
static bool reports_lost_race(const struct reader *reader)
{
    return begins(reader, REMOTE "error: cannot lock ref") &&
           memmem(reader->line, reader->size, "but expected", strlen("but expected")) != NULL;
}

static void relay_line(const struct reader *reader, bool whole)
{
    size_t start = begins(reader, REMOTE) ? strlen(REMOTE) : 0, end = reader->size;

    if (begins(reader, "To ") || begins(reader, " ! [") ||
        begins(reader, "error: failed to push") || begins(reader, "hint: ") ||
        reports_lost_race(reader) || end == 0)
        return;
    if (reader->is_followed && begins(reader, HOOK_LINE VERDICT_ACCEPTED_HERE_TEXT))
        return;
    while (whole && end > start && strchr(" \r\n", reader->line[end - 1]) != NULL)
        end--;
    fprintf(stderr, "%.*s%s", (int)(end - start), reader->line + start, whole ? "\n" : "");
}

/* Git gives a hook no other way to another computer than its messages, so their tags are fixed. */
static void read_tag(const struct reader *reader, struct push_result *result)
{
    static const struct {
        const char *tag;
        enum verdict verdict;
    } tags[] = {{HOOK_LINE VERDICT_READY_TEXT, VERDICT_GOOD},
                {HOOK_LINE VERDICT_FAILED_TEXT, VERDICT_ROLLED_BACK},
                {HOOK_LINE VERDICT_PENDING_TEXT, VERDICT_PENDING},
                {HOOK_LINE VERDICT_UNHEALTHY_TEXT, VERDICT_UNHEALTHY}};

    result->accepted |= begins(reader, HOOK_LINE VERDICT_ACCEPTED_TEXT);
    for (size_t i = 0; i < sizeof tags / sizeof tags[0]; i++)
        if (begins(reader, tags[i].tag)) {
            result->was_followed = true;
            result->verdict = tags[i].verdict;
        }
}

/* Git's own bytes pass unfiltered, as they would without this program. */
static void end_line(struct reader *reader, bool whole)
{
    reader->no_options |= begins(reader, NO_OPTIONS);
    if (!reader->relay)
        read_tag(reader, reader->result);
    if (reader->relay)
        relay_line(reader, whole);
    else if (!reader->no_options)
        (void)os_write_all(STDERR_FILENO, reader->line, reader->size);
    reader->continued = !whole;
    reader->size = 0;
}

static void read_messages(int fd, struct reader *reader)
{
    char c;

    while (os_read_all(fd, &c, 1) == 1) {
        reader->line[reader->size++] = c;
        if (c == '\n' || c == '\r' || reader->size == LINE_SIZE)
            end_line(reader, c == '\n' || c == '\r');
    }
    end_line(reader, true);
}

static void run_push(const char *const *argv, struct reader *reader)
{
    struct push_result *result = reader->result;
    int ends[2];
    pid_t child;
    bool started;

    if (pipe2(ends, O_CLOEXEC) != 0) {
        fprintf(stderr, "agentctl: cannot run git: %s\n", strerror(errno));
        return;
    }
    started = start_git(argv, ends[1], &child);
    close(ends[1]);
    read_messages(ends[0], reader);
    close(ends[0]);
    if (started && await_git(child) == 0)
        result->accepted = true;
    else if (result->accepted)
        result->was_followed = true; /* the connection broke while the hook followed the commit */
}

/* False: the repository takes no push options, and nothing was pushed. */
static bool try_push(const char *repository, const char *option, struct push_result *result)
{
    const char *argv[] = {"git", "push", repository, "HEAD:main", NULL, NULL, NULL, NULL};
    struct reader reader = {.result = result};
    size_t count = 4;

    if (isatty(STDERR_FILENO))
        argv[count++] = "--progress";
    if (option != NULL) {
        argv[count++] = "--push-option";
        argv[count] = option;
    }
    run_push(argv, &reader);
    return !reader.no_options;
}

bool os_push_relay(const char *repository, const char *refspec, bool follows)
{
    const char *const argv[] = {"git",     "--git-dir", repository, "push",
                                "--quiet", repository,  refspec,    NULL};
    struct push_result result = {0};
    struct reader reader = {.result = &result, .relay = true, .is_followed = follows};

    /* Its hooks inherit the options of the push that this hook serves. */
    (void)setenv("GIT_PUSH_OPTION_0", "no-wait", 1);
    (void)unsetenv("GIT_PUSH_OPTION_1");
    run_push(argv, &reader);
    return result.accepted;
}

void os_push(const char *repository, const char *option, struct push_result *result)
{
    *result = (struct push_result){0};
    if (option != NULL)
        (void)setenv("LANGUAGE", "C", 1); /* NO_OPTIONS must not be translated */
    if (!try_push(repository, option, result))
        (void)try_push(repository, NULL, result);
}

bool os_push_read_options(long *seconds)
{
    bool follow = true;

    *seconds = 0;
    for (unsigned i = 0;; i++) {
        char name[32], *end = NULL;
        const char *option;
        long value;

        snprintf(name, sizeof name, "GIT_PUSH_OPTION_%u", i);
        option = getenv(name);
        if (option == NULL)
            return follow;
        value = strncmp(option, "wait=", 5) == 0 ? strtol(option + 5, &end, 10) : -1;
        if (strcmp(option, "no-wait") == 0) {
            follow = false;
        } else if (value >= 0 && value <= PROGRESS_WAIT_MAX_S && end != option + 5 &&
                   *end == '\0') {
            follow = value > 0;
            *seconds = value;
        } else {
            fprintf(stderr,
                    "covey: warning: the push option \"%.60s\" is ignored. Use no-wait, or "
                    "wait=SECONDS with at most %d\n",
                    option, PROGRESS_WAIT_MAX_S);
        }
    }
}
