#include "tools/agentctl/apps/change/os_rollback_note.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/deploy/git/os_git.h"
#include "agent/sys/os_file.h"
#include "tools/agentctl/lib/agentctl.h"

#define NOTE_SIZE 128

static bool find_path(const json_t *repository, const char *app, char path[PATH_MAX])
{
    return repository != NULL && os_path_format(path, NULL, "%s" GIT_APPS_SUFFIX "/%s.rollback",
                                                member_string(repository, "path"), app) == ERR_NONE;
}

/* The id of the rollback is not known in time, so it is named by its predecessor and its code. */
static void format_note(const json_t *previous, const json_t *release, char note[NOTE_SIZE])
{
    snprintf(note, NOTE_SIZE, "%.40s %.40s\n", member_string(previous, "commit"),
             member_string(release, "code"));
}

void rollback_note_write(const json_t *repository, const char *app, const json_t *releases,
                         const json_t *to)
{
    char path[PATH_MAX], note[NOTE_SIZE];

    format_note(json_array_get(releases, 0), to, note);
    if (find_path(repository, app, path))
        (void)os_file_replace(AT_FDCWD, path, note, strlen(note), 0644, OS_DURABLE, NULL);
}

const json_t *rollback_note_find(const json_t *repository, const char *app, const json_t *releases)
{
    char path[PATH_MAX], note[NOTE_SIZE], expected[NOTE_SIZE];
    const json_t *newest = json_array_get(releases, 0);

    if (!find_path(repository, app, path) ||
        os_file_read_into(AT_FDCWD, path, O_NOFOLLOW, note, sizeof note) < 0)
        return NULL;
    format_note(json_array_get(releases, 1), newest, expected);
    return strcmp(note, expected) == 0 ? newest : NULL;
}

void rollback_note_remove(const json_t *repository, const char *app)
{
    char path[PATH_MAX];

    if (find_path(repository, app, path))
        (void)unlink(path);
}
