/* Restores one file or directory. This runs as root in a folder that an app has filled, so it
 * follows no link in there. The app is stopped, and cannot make one meanwhile. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "agent/data/copy/os_copies.h"
#include "agent/desired/image/container.h"
#include "agent/desired/kinds.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_data_root.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "tools/agentctl/data/file_path.h"
#include "tools/agentctl/worker/points/job.h"

#define COPY_MS 86400000
#define FETCHED JOB_LOAD "/" POINT_FILES

/* SQLite would apply another version's journal to the file. */
static const char *const suffixes[] = {"", "-wal", "-shm", "-journal", NULL};

/* ---- fetching ---- */

static int take_export(const char *top, struct err *err)
{
    if (rename(top, FETCHED) == 0)
        return ERR_NONE;
    return errno == ENOENT ? os_folder_make(FETCHED, 0700, 0700, err)
                           : err_errno(err, ERR_IO, errno, "rename %s", top);
}

static int note_path(struct job_journal *journal, const char *path, struct err *err)
{
    return LABEL_COPY(journal->file, path) ? ERR_NONE
                                           : err_set(err, ERR_LIMIT, "the path is too long");
}

int file_fetch(const struct job *job, const struct restore_source *source, const char *path,
               struct job_journal *journal, struct err *err)
{
    /* Of a Compose file, the app's own workload is the service with the web page. */
    const struct desired_workload *w = desired_workload(job->survey.desired, job->app);
    const struct kind_container *container = w != NULL ? w->spec->container : NULL;
    char as_seen[PATH_MAX];
    const char *const places[] = {path, as_seen, NULL};
    struct stat info;
    int rc;

    if (!copy_path_valid(path))
        return err_set(err, ERR_USAGE,
                       "--file needs a path in the data folder, such as uploads/logo.png, without "
                       "\".\", \"..\" or a \"/\" at either end");
    /* If the point of an earlier restore lacks its file, that restore has created it. */
    if (source->kind == RESTORE_FROM_POINT) {
        if (job_export(job, source->origin, POINT_FILES, err) != ERR_NONE ||
            take_export(JOB_SCRATCH "/" POINT_FILES, err) != ERR_NONE)
            return err->code;
        return note_path(journal, path, err);
    }
    rc = file_path_locate(w, path, as_seen, err);
    if (rc != ERR_NONE)
        return rc;
    for (size_t i = 0; places[i] != NULL && source->origin != NULL; i++) {
        const char *full = places[i];

        if (job_export(job, source->origin, full, err) != ERR_NONE)
            return err->code;
        if (!os_tree_stat(JOB_SCRATCH, full, &info))
            continue;
        if (take_export(JOB_SCRATCH, err) != ERR_NONE)
            return err->code;
        return note_path(journal, full, err);
    }
    if (container != NULL)
        return err_set(err, ERR_NOTFOUND,
                       "the service %s had no file /%.200s then. For a file of another service, "
                       "write volumes/VOLUME/PATH, or project/PATH for ./PATH",
                       container->name, path);
    return err_set(err, ERR_NOTFOUND, "the app had no file %.200s then", path);
}

/* ---- the app's folder ---- */

static int find_folder(const struct job *job, const struct job_journal *journal,
                       char folder[PATH_MAX], struct err *err)
{
    char parent[PATH_MAX];
    struct stat info;

    if (os_data_path(folder, err, job->state_dir, "instances/%s", journal->file_instance) !=
            ERR_NONE ||
        os_path_format(parent, err, "%s", journal->file) != ERR_NONE)
        return ERR_LIMIT;
    for (char *slash; (slash = strrchr(parent, '/')) != NULL;) {
        *slash = '\0';
        if (os_tree_stat(folder, parent, &info) && !S_ISDIR(info.st_mode))
            return err_set(err, ERR_CONFLICT,
                           "%.100s is no directory now. To restore all of it: --file %.100s",
                           parent, parent);
    }
    return ERR_NONE;
}

/* Makes @path below the absolute @to what it is below @from, where it may be missing. */
static int mirror(const char *from, const char *to, const char *path, struct err *err)
{
    char name[PATH_MAX], old[PATH_MAX];
    const char *const argv[] = {"env", "-C", from, "cp", "-a", "--parents", "--", name, to, NULL};
    struct stat info;
    int rc = ERR_NONE;

    for (size_t i = 0; suffixes[i] != NULL && rc == ERR_NONE; i++) {
        rc = os_path_format(name, err, "%s%s", path, suffixes[i]);
        if (rc == ERR_NONE)
            rc = os_path_format(old, err, "%s/%s", to, name);
        if (rc == ERR_NONE)
            rc = os_folder_remove(old, err);
        if (rc == ERR_NONE && os_tree_stat(from, name, &info))
            rc = child_call(argv, "", COPY_MS, err);
    }
    return rc;
}

int file_keep(const struct job *job, const struct job_journal *journal, struct err *err)
{
    char folder[PATH_MAX], kept[PATH_MAX];
    int rc = find_folder(job, journal, folder, err);

    if (rc == ERR_NONE)
        rc = os_path_format(kept, err, "%s/" POINTS_AREA "/%s/" POINTS_NEW "/" POINT_FILES,
                            job->state_dir, job->app);
    if (rc == ERR_NONE)
        rc = os_folder_make(kept, 0700, 0700, err);
    return rc == ERR_NONE ? mirror(folder, kept, journal->file, err) : rc;
}

int file_replace(const struct job *job, const struct job_journal *journal, struct err *err)
{
    char folder[PATH_MAX];
    struct stat owner;
    int rc = find_folder(job, journal, folder, err);

    if (rc != ERR_NONE)
        return rc;
    if (os_stat(folder, &owner) != 0)
        return err_errno(err, ERR_IO, errno, "find %s", folder);
    job_say("Replacing %s", journal->file);
    rc = os_folder_give(FETCHED, owner.st_uid, owner.st_gid, NULL, err);
    if (rc == ERR_NONE)
        rc = mirror(FETCHED, folder, journal->file, err);
    return rc == ERR_NONE ? os_folder_sync(folder, err) : rc;
}
