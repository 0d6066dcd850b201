#include "agent/daemon/os_start_backoff.h"

#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "proto/base/backoff.h"

#define PAUSE_MAX_S 60 /* below the 90 s that systemd waits for a start */
#define PATH_MAX 4096

struct failure {
    unsigned count; /* consecutive starts that failed with the same error */
    char text[OS_START_ERROR_TEXT];
};

static bool find_file(char path[PATH_MAX])
{
    const char *folder = getenv("RUNTIME_DIRECTORY");

    return folder != NULL && folder[0] == '/' &&
           snprintf(path, PATH_MAX, "%s/failed", folder) < PATH_MAX;
}

static void read_failure(const char *path, struct failure *failure)
{
    char content[16 + OS_START_ERROR_TEXT];
    char *end;

    (void)os_file_read_into(AT_FDCWD, path, 0, content, sizeof content);
    failure->count = (unsigned)strtoul(content, &end, 10);
    snprintf(failure->text, sizeof failure->text, "%.*s", OS_START_ERROR_TEXT - 1,
             end + (*end == '\n'));
}

void os_start_backoff_report(const char *text, const char *more)
{
    struct failure before;
    char path[PATH_MAX];
    char now[OS_START_ERROR_TEXT];
    bool known;
    FILE *file;

    snprintf(now, sizeof now, "%s\n%s", text, more);
    if (!find_file(path)) {
        fprintf(stderr, "agentd: %s\n%s", text, more);
        return;
    }
    read_failure(path, &before);
    known = before.count > 0 && strcmp(before.text, now) == 0;
    if (!known)
        fprintf(stderr, "agentd: %s\n%s", text, more);
    file = fopen(path, "we");
    if (file == NULL)
        return;
    fprintf(file, "%u\n%s", known ? before.count + 1 : 1, now);
    fclose(file);
}

void os_start_backoff_reset(void)
{
    char path[PATH_MAX];

    if (find_file(path))
        (void)unlink(path);
}

static bool has_changed(const char *path, const struct stat *before)
{
    struct stat now = {0};

    (void)os_stat(path, &now);
    return now.st_ino != before->st_ino || now.st_size != before->st_size ||
           now.st_mtim.tv_sec != before->st_mtim.tv_sec ||
           now.st_mtim.tv_nsec != before->st_mtim.tv_nsec;
}

void os_start_backoff_wait(const char *config)
{
    const struct timespec second = {.tv_sec = 1};
    struct stat before = {0};
    struct failure failure;
    char path[PATH_MAX];
    sigset_t ends;
    int pause_s;

    if (!find_file(path))
        return;
    read_failure(path, &failure);
    if (failure.count < 2)
        return;
    pause_s = (int)backoff_after(1, failure.count - 2, PAUSE_MAX_S);
    sigemptyset(&ends);
    sigaddset(&ends, SIGTERM);
    sigaddset(&ends, SIGINT);
    sigprocmask(SIG_BLOCK, &ends, NULL);
    (void)os_stat(config, &before);
    for (int i = 0; i < pause_s; i++)
        if (sigtimedwait(&ends, NULL, &second) > 0 || has_changed(config, &before)) {
            os_start_backoff_reset();
            return;
        }
}
