/* Keeps the verdict of each process's probes in the runtime folder, for the next agent. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/supervisor/instance/uv_instances_inside.h"
#include "agent/supervisor/process/os_shim.h"
#include "agent/sys/os_file.h"

#define TEXT_MAX 32

static bool format_path(const struct uv_instances *instances, const char *name, char path[PATH_MAX])
{
    return os_path_format(path, NULL, OS_SHIM_VERDICT, instances->config.run_dir, name) == ERR_NONE;
}

/* The pid tells the process from one that an older release has started since. */
static void format_verdict(enum health_verdict verdict, pid_t pid, char text[TEXT_MAX])
{
    if (verdict == HEALTH_STARTING) /* written before there is a process */
        snprintf(text, TEXT_MAX, "starting\n");
    else
        snprintf(text, TEXT_MAX, "%s %ld\n", verdict == HEALTH_READY ? "ready" : "unready",
                 (long)pid);
}

void uv_instances_keep_verdict(struct uv_instances *instances, const char *name,
                               enum health_verdict verdict)
{
    const struct run *run = uv_instances_run(instances, name);
    char path[PATH_MAX], text[TEXT_MAX];

    if (!format_path(instances, name, path))
        return;
    format_verdict(verdict, run != NULL ? run->pid : 0, text);
    /* After a failed write, no verdict is better than an outdated one. */
    if (verdict == HEALTH_UNKNOWN ||
        os_file_replace(AT_FDCWD, path, text, strlen(text), 0600, OS_VOLATILE, NULL) != ERR_NONE)
        (void)unlink(path);
}

enum health_verdict instance_read_verdict(const struct run *run)
{
    char path[PATH_MAX], kept[TEXT_MAX], text[TEXT_MAX];

    if (!format_path(run->owner, run->name, path) ||
        os_file_read_into(AT_FDCWD, path, O_NOFOLLOW, kept, sizeof kept) < 0)
        return HEALTH_UNKNOWN;
    for (enum health_verdict verdict = HEALTH_STARTING; verdict <= HEALTH_READY; verdict++) {
        format_verdict(verdict, run->pid, text);
        if (strcmp(text, kept) == 0)
            return verdict;
    }
    return HEALTH_UNKNOWN;
}
