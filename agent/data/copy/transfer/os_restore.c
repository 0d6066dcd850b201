#include "agent/data/copy/transfer/os_restore.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/data/copy/instant/os_sqlite.h"
#include "agent/data/copy/os_copies.h"
#include "agent/sys/os_data_root.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

struct paths {
    char folder[PATH_MAX], dump[PATH_MAX], home[PATH_MAX], staged[PATH_MAX], prepared[PATH_MAX];
};

static void name_test(const char *name, char staged[INSTANCE_MAX])
{
    snprintf(staged, INSTANCE_MAX, VERIFY_STAGED "%s", name);
}

static int find_paths(const char *state_dir, const char *name, bool is_test, struct paths *p,
                      struct err *err)
{
    char test[INSTANCE_MAX];
    int rc = os_staged_path(state_dir, name, p->staged, err); /* this checks the name */

    name_test(name, test);
    if (rc == ERR_NONE && is_test)
        rc = os_staged_path(state_dir, test, p->staged, err);
    if (rc == ERR_NONE)
        rc = os_data_path(p->folder, err, state_dir, "instances/%s%s", name,
                          is_test ? VERIFY_SUFFIX : RESTORE_SUFFIX);
    if (rc == ERR_NONE)
        rc = os_path_format(p->prepared, err, "%s.prepared", p->staged);
    if (rc == ERR_NONE)
        rc = os_path_format(p->dump, err, "%s/" RESTORE_DUMP, p->folder);
    return rc == ERR_NONE ? os_path_format(p->home, err, "%s/" RESTORE_HOME, p->folder) : rc;
}

/* Makes the folder anew, with an empty HOME. */
static int make_folder(const struct paths *p, struct err *err)
{
    char instances[PATH_MAX];
    int rc = os_path_format(instances, err, "%.*s", (int)(strrchr(p->folder, '/') - p->folder),
                            p->folder);

    if (rc == ERR_NONE)
        rc = os_folder_remove(p->folder, err);
    if (rc != ERR_NONE)
        return rc;
    (void)umask(0);
    if ((mkdir(instances, 0711) != 0 && errno != EEXIST) || mkdir(p->folder, 0750) != 0 ||
        mkdir(p->home, 0750) != 0)
        return err_errno(err, ERR_IO, errno, "prepare %s", p->folder);
    return ERR_NONE;
}

int os_restore_begin(const char *state_dir, const char *name, bool is_test, bool is_dump,
                     struct err *err)
{
    struct paths p;
    int rc = find_paths(state_dir, name, is_test, &p, err);

    if (rc == ERR_NONE)
        rc = make_folder(&p, err);
    if (rc != ERR_NONE)
        return rc;
    /* Only a directory can replace the empty HOME, so a link that a hook has left there fails. */
    if ((rename(p.prepared, p.home) != 0 && errno != ENOENT) ||
        rename(p.staged, is_dump ? p.dump : p.home) != 0)
        return err_errno(err, ERR_IO, errno, "prepare %s", p.folder);
    return ERR_NONE;
}

static int stop_at_file(void *context, const struct tree_entry *entry, struct err *err)
{
    (void)context;
    (void)err;
    return S_ISDIR(entry->stat.st_mode) ? ERR_NONE : ERR_EXISTS;
}

/* The command may have replaced its HOME by a link, or left it empty by mistake. */
static int check_home(const struct paths *p, int code, struct err *err)
{
    if (os_folder_walk_path(p->home, 0, stop_at_file, NULL, NULL) == ERR_EXISTS)
        return ERR_NONE;
    return err_set(err, code, "backup.restore has written no file below its HOME");
}

static int stage_home(const struct paths *p, struct err *err)
{
    int rc = check_home(p, ERR_INVALID, err);

    if (rc == ERR_NONE)
        rc = os_folder_sync(p->folder, err);
    if (rc == ERR_NONE && rename(p->home, p->staged) != 0)
        rc = err_errno(err, ERR_IO, errno, "create %s", p->staged);
    return rc == ERR_NONE ? os_file_sync_parent(AT_FDCWD, p->staged, err) : rc;
}

int os_restore_end(const char *state_dir, const char *instance, bool succeeded, struct err *err)
{
    struct paths p;
    int rc = find_paths(state_dir, instance, false, &p, err);

    if (rc != ERR_NONE)
        return rc;
    if (succeeded)
        rc = stage_home(&p, err);
    (void)os_folder_remove(p.folder, NULL);
    return rc;
}

int os_prepare_begin(const char *state_dir, const char *instance, struct err *err)
{
    struct paths p;
    int rc = find_paths(state_dir, instance, false, &p, err);

    return rc == ERR_NONE ? make_folder(&p, err) : rc;
}

int os_prepare_end(const char *state_dir, const char *instance, struct err *err)
{
    char staging[PATH_MAX];
    struct paths p;
    int lock, rc = find_paths(state_dir, instance, false, &p, err);

    if (rc != ERR_NONE)
        return rc;
    rc = os_copies_lock(state_dir, "staging", instance, NULL, staging, &lock, err);
    if (rc == ERR_NONE) {
        /* What is synced now need not be while the instance is stopped. */
        rc = rename(p.home, p.prepared) == 0
                 ? os_folder_sync(staging, err)
                 : err_errno(err, ERR_IO, errno, "create %s", p.prepared);
        close(lock);
    }
    (void)os_folder_remove(p.folder, NULL);
    return rc;
}

int os_export_remove(const char *state_dir, const char *instance, struct err *err)
{
    char path[PATH_MAX];
    int rc = os_staged_path(state_dir, instance, path, err); /* this checks the name */

    if (rc == ERR_NONE)
        rc = os_data_path(path, err, state_dir, "instances/%s" COPY_EXPORT_SUFFIX, instance);
    return rc == ERR_NONE ? os_folder_remove(path, err) : rc;
}

/* ---- test restores ---- */

static int check_file(void *context, const struct tree_entry *entry, struct err *err)
{
    (void)context;
    return os_sqlite_check(entry, err);
}

int os_verify_check(const char *state_dir, const char *name, bool needs_home, struct err *err)
{
    struct paths p;
    int rc = find_paths(state_dir, name, true, &p, err);

    if (rc == ERR_NONE && needs_home)
        rc = check_home(&p, ERR_CORRUPT, err);
    if (rc == ERR_NONE && !needs_home && access(p.dump, F_OK) == 0)
        rc = os_folder_walk_path(p.dump, WALK_ONE_DEVICE, check_file, NULL, err);
    return rc == ERR_NONE ? os_folder_walk_path(p.home, WALK_ONE_DEVICE, check_file, NULL, err)
                          : rc;
}

void os_verify_end(const char *state_dir, const char *name)
{
    char test[INSTANCE_MAX];
    struct paths p;

    name_test(name, test);
    if (find_paths(state_dir, name, true, &p, NULL) == ERR_NONE)
        (void)os_folder_remove(p.folder, NULL);
    (void)os_staged_remove(state_dir, test, NULL);
}
