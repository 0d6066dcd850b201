/* The JSON files in OFFSITE_FOLDER. Only root can read them. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "tools/agentctl/data/offsite/offsite.h"
#include "tools/agentctl/repository/files/secret_file.h"

int offsite_load(const struct offsite *offsite, const char *file, json_t **value, struct err *err)
{
    char path[PATH_MAX];
    int rc = os_path_format(path, err, "%s/%s", offsite->state_dir, file);

    *value = NULL;
    if (rc != ERR_NONE || (access(path, F_OK) != 0 && errno == ENOENT))
        return rc;
    *value = json_load_file(path, 0, NULL);
    if (*value == NULL)
        return err_set(err, ERR_CORRUPT, "%s cannot be read. Delete it, and run this again", path);
    return ERR_NONE;
}

int offsite_store(const struct offsite *offsite, const char *file, const json_t *value,
                  struct err *err)
{
    char path[PATH_MAX], *text = json_dumps(value, JSON_COMPACT);
    int rc;

    if (text == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    rc = os_path_format(path, err, "%s/%s", offsite->state_dir, file);
    if (rc == ERR_NONE)
        rc = os_file_sync_parent(AT_FDCWD, offsite->folder, err); /* the folder may be new */
    if (rc == ERR_NONE)
        rc = os_file_replace(AT_FDCWD, path, text, strlen(text), 0600, OS_DURABLE, err);
    secret_free(text, strlen(text));
    return rc;
}

int offsite_discard(const struct offsite *offsite, const char *file, struct err *err)
{
    char path[PATH_MAX];
    int rc = os_path_format(path, err, "%s/%s", offsite->state_dir, file);

    if (rc == ERR_NONE && unlink(path) != 0)
        return errno == ENOENT ? ERR_NONE : err_errno(err, ERR_IO, errno, "remove %s", path);
    return rc == ERR_NONE ? os_file_sync_parent(AT_FDCWD, path, err) : rc;
}
