#include "agent/sys/os_backup_age.h"

#include <stdio.h>
#include <sys/stat.h>

#include "agent/sys/os_file.h"

#define PATH_SIZE 4096
#define DAY_S 86400

/* The modification time of @name in Unix seconds, or 0 if it does not exist. */
static int64_t read_mtime(const char *state_dir, const char *name)
{
    char path[PATH_SIZE];
    struct stat st;

    if (snprintf(path, sizeof path, "%s/%s", state_dir, name) >= (int)sizeof path ||
        os_stat(path, &st) != 0)
        return 0;
    return st.st_mtime;
}

enum os_backup os_backup_check(const char *state_dir, int64_t now, int *days)
{
    int64_t key = read_mtime(state_dir, "cluster.key");
    int64_t backup = read_mtime(state_dir, BACKUP_MARK);

    *days = (int)((now - (backup != 0 ? backup : key)) / DAY_S);
    if (key == 0)
        return BACKUP_NOT_NEEDED;
    if (backup == 0)
        return BACKUP_MISSING;
    if (backup < key || backup < read_mtime(state_dir, "flock.git.signers"))
        return BACKUP_OUTDATED;
    return *days > BACKUP_DAYS_MAX ? BACKUP_OLD : BACKUP_GOOD;
}

void os_backup_format_warning(const char *state_dir, int64_t now, const char *node, char *text,
                              size_t size)
{
    int days;

    text[0] = '\0';
    switch (os_backup_check(state_dir, now, &days)) {
    case BACKUP_MISSING:
        if (days > 0)
            snprintf(text, size, "no backup of %s: agentctl doctor", node);
        break;
    case BACKUP_OUTDATED:
        snprintf(text, size, "the backup of %s is out of date: agentctl doctor", node);
        break;
    case BACKUP_OLD:
        snprintf(text, size, "the backup of %s is %d days old: agentctl doctor", node, days);
        break;
    default:
        break;
    }
}
