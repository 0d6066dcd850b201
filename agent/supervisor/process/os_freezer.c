#include "agent/supervisor/process/os_freezer.h"

#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"

#define SWITCH "cgroup.freeze"

static int open_group(int dir, const char *path)
{
    return openat(dir, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

static bool try_lock(int group)
{
    return flock(group, LOCK_EX | LOCK_NB) == 0;
}

/* A group that was removed has no processes left to wait for. */
static bool is_frozen(int group)
{
    char events[128];

    return os_file_read_into(group, "cgroup.events", 0, events, sizeof events) < 0 ||
           strstr(events, "frozen 1") != NULL;
}

/* The kernel reports a change of cgroup.events at most every 10 ms, so polling is faster. */
static bool await_all(const struct freezer *freezer, bool (*condition)(int group), mono_t deadline)
{
    for (size_t i = 0; i < freezer->count; i++) {
        while (!condition(freezer->groups[i])) {
            if (mono_reached(os_clock_now(), deadline))
                return false;
            os_clock_sleep(1);
        }
    }
    return true;
}

static void close_all(struct freezer *freezer)
{
    while (freezer->count > 0)
        close(freezer->groups[--freezer->count]);
}

bool os_freezer_exists(const char *group)
{
    char path[PATH_MAX];

    return os_path_format(path, NULL, "%s/" SWITCH, group) == ERR_NONE && access(path, W_OK) == 0;
}

bool os_freezer_freeze(struct freezer *freezer, const char *const *groups, mono_t deadline)
{
    freezer->count = 0;
    for (; *groups != NULL && freezer->count < FREEZER_GROUPS_MAX; groups++) {
        int group = open_group(AT_FDCWD, *groups);

        if (group >= 0)
            freezer->groups[freezer->count++] = group;
    }
    if (!await_all(freezer, try_lock, deadline)) {
        close_all(freezer); /* so that the other freezer's groups are not thawed */
        return false;
    }
    for (size_t i = 0; i < freezer->count; i++)
        (void)os_file_set(freezer->groups[i], SWITCH, "1");
    return await_all(freezer, is_frozen, deadline);
}

void os_freezer_thaw(struct freezer *freezer)
{
    for (size_t i = 0; i < freezer->count; i++)
        (void)os_file_set(freezer->groups[i], SWITCH, "0");
    close_all(freezer);
}

void os_freezer_thaw_abandoned(int dir, const char *path)
{
    int group = open_group(dir, path);

    if (group < 0)
        return;
    if (try_lock(group))
        (void)os_file_set(group, SWITCH, "0");
    close(group);
}
