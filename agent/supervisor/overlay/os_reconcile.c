#include "agent/supervisor/overlay/os_reconcile.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "agent/supervisor/overlay/os_entry.h"
#include "agent/supervisor/overlay/os_package.h"
#include "agent/supervisor/overlay/os_reset.h"
#include "agent/supervisor/overlay/os_stack.h"
#include "agent/supervisor/overlay/os_volumes.h"
#include "agent/sys/namespaces/os_root.h"

#define ID_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789-_"
#define INPUTS_DIGITS 16        /* the part of a build's id that is the same on every node */
#define UNKNOWN_BASE "unknown"  /* for the id of a base that was not recorded */
#define OVERLAP_LABEL "overlap" /* below OVERLAY_REPLACED: the older of two files in a merge */

/* ---- another build ---- */

struct rebase {
    const struct reconciliation *job;
    int base; /* -1: it is not on this node */
    int build;
    char base_inputs[INPUTS_DIGITS + 1];
    bool is_same_version; /* the layer comes from a copy, or has another user */
    char old_caches[OVERLAY_PATTERNS_MAX];
    struct text obsolete; /* directories that are removed if they end up empty */
    struct text hiding;   /* those among them that the build has replaced by a file */
    bool has_entries;
};

/* One path in the layer, the base and the build. */
struct versions {
    const struct tree_entry *own;
    struct tree_entry base, build;
};

/* Both versions must agree, or a rollback would delete what has been declared as data since. */
static bool is_cache(const struct rebase *r, const char *path)
{
    return overlay_matches(r->old_caches, path) && overlay_matches(r->job->spec->caches, path);
}

static bool is_pushed(const struct rebase *r, const struct versions *v)
{
    return !r->is_same_version && v->build.stat.st_mode != 0 &&
           !os_entry_equals(&v->base, &v->build);
}

static int search_missing(void *own, const struct tree_entry *pushed, struct err *err)
{
    struct tree_entry twin;

    (void)err;
    os_entry_find(*(const int *)own, pushed, &twin);
    os_entry_close(&twin);
    return twin.stat.st_mode == 0 ? ERR_NOTFOUND : ERR_NONE;
}

/* Whether the program has replaced a pushed directory by @own, and left out some of its files. */
static bool hides_pushed_files(const struct versions *v, int own)
{
    bool is_replaced = S_ISDIR(v->base.stat.st_mode) && os_entry_is_opaque(v->own);
    int pushed = is_replaced ? os_layer_open(v->base.dir, v->base.name) : -1;
    bool hides;

    if (pushed < 0)
        return false;
    hides = os_folder_walk(pushed, WALK_LENIENT, search_missing, &own, NULL) == ERR_NOTFOUND;
    close(pushed);
    return hides;
}

/* The program may have deleted an installer, or a page that must no longer be public. */
static void report_returned(const struct rebase *r, const struct versions *v)
{
    if (overlay_is_of_image(r->job->spec)) /* a new container has all of its files too */
        return;
    if (v->build.stat.st_mode != 0 && !is_cache(r, v->own->path))
        os_entry_list(v->own, r->job->conflicts->returned);
}

static int rebase_whiteout(const struct rebase *r, const struct versions *v, struct err *err)
{
    report_returned(r, v);
    return os_entry_remove(v->own, err);
}

static int rebase_directory(struct rebase *r, const struct versions *v, struct err *err)
{
    const struct tree_entry *own = v->own;
    int fd, rc = ERR_NONE;

    if (S_ISDIR(v->base.stat.st_mode) || is_cache(r, own->path))
        (void)text_append(&r->obsolete, own->path, strlen(own->path) + 1);
    if (!S_ISDIR(v->build.stat.st_mode)) {
        if (!S_ISDIR(v->base.stat.st_mode) && is_pushed(r, v))
            os_entry_list(own, r->job->conflicts->kept);
        else if (S_ISDIR(v->base.stat.st_mode) && v->build.stat.st_mode != 0)
            (void)text_append(&r->hiding, own->path, strlen(own->path) + 1);
        return ERR_NONE;
    }
    fd = os_layer_open(own->dir, own->name);
    if (fd >= 0 && hides_pushed_files(v, fd))
        report_returned(r, v);
    /* An installer has made all of these packages anew, so none may show pushed files. */
    if (fd >= 0 && overlay_holds_packages(own->path) && os_entry_is_opaque(own))
        rc = os_package_mark_replaced(fd, &v->base, err);
    if (fd < 0 || (rc == ERR_NONE && fremovexattr(fd, LAYER_OPAQUE) != 0 && errno != ENODATA))
        rc = err_errno(err, ERR_IO, errno, "show the pushed files in %.100s", own->path);
    if (fd >= 0)
        close(fd);
    return rc;
}

static bool is_marked(const struct tree_entry *entry)
{
    int fd = os_entry_open(entry);
    bool found = fd >= 0 && fgetxattr(fd, LAYER_MARK, NULL, 0) >= 0;

    if (fd >= 0)
        close(fd);
    return found;
}

/* A link cannot have the attribute. */
static int mark_file(const struct tree_entry *entry, struct err *err)
{
    int fd = os_entry_open(entry);
    int rc = ERR_NONE;

    if (S_ISREG(entry->stat.st_mode) && (fd < 0 || !os_layer_write(fd, LAYER_MARK, "1")))
        rc = err_errno(err, ERR_IO, errno, "mark %.100s as data", entry->path);
    if (fd >= 0)
        close(fd);
    return rc;
}

static bool is_code(const struct rebase *r, const struct versions *v)
{
    if (overlay_is_data_path(v->own->path))
        return false;
    return overlay_matches(r->job->spec->code, v->own->path) || os_entry_is_program(&v->build);
}

static struct overlay_file describe_file(const struct rebase *r, const struct versions *v)
{
    struct overlay_file file = {.is_cache = is_cache(r, v->own->path)};

    /* No build has an upload, so most files need not be opened. */
    if (file.is_cache || (v->base.stat.st_mode == 0 && v->build.stat.st_mode == 0))
        return file;
    file.is_code = is_code(r, v);
    file.is_database = os_entry_is_database(v->own);
    file.has_log = os_entry_has_log(v->own);
    file.is_marked = is_marked(v->own);
    file.equals_base = os_entry_equals(v->own, &v->base);
    file.equals_build = os_entry_equals(v->own, &v->build);
    file.is_pushed = is_pushed(r, v);
    file.is_removed = v->build.stat.st_mode == 0;
    file.is_reset = r->job->spec->resets && !file.is_removed;
    file.is_rewritten = v->own->stat.st_mtime != v->base.stat.st_mtime;
    /* A link may stand for a committed directory on purpose, as uploads -> $HOME/uploads does. */
    file.hides_directory = S_ISDIR(v->build.stat.st_mode) && !S_ISLNK(v->own->stat.st_mode);
    return file;
}

static int rebase_file(const struct rebase *r, const struct versions *v, struct err *err)
{
    const struct overlay_file file = describe_file(r, v);
    int rc = ERR_NONE;

    switch (overlay_judge_file(&file)) {
    case OVERLAY_DROP:
        return os_entry_remove(v->own, err);
    case OVERLAY_SET_ASIDE:
        os_entry_list(v->own, r->job->conflicts->replaced);
        return os_entry_set_aside(v->own, r->job->home, r->base_inputs, err);
    case OVERLAY_SAVE:
        return os_entry_set_aside(v->own, r->job->home, r->base_inputs, err);
    case OVERLAY_OVERRIDE:
        os_entry_list(v->own, r->job->conflicts->kept);
        break;
    case OVERLAY_MARK:
        rc = mark_file(v->own, err);
        break;
    case OVERLAY_KEEP:
        /* Most images edit some of their own files when they start. */
        if (file.is_code && !file.is_database && !file.is_removed &&
            !overlay_is_of_image(r->job->spec))
            os_entry_list(v->own, r->job->conflicts->edited);
        break;
    }
    return rc == ERR_NONE ? os_entry_hide_companions(v->own, v->build.dir, err) : rc;
}

static enum overlay_package_action judge_package(const struct rebase *r, const struct versions *v)
{
    bool is_whiteout = os_layer_is_whiteout(&v->own->stat);
    struct overlay_package package = {.is_in_build = v->build.stat.st_mode != 0};
    bool has_two_versions = package.is_in_build || v->base.stat.st_mode != 0;

    if (!has_two_versions || !(is_whiteout || S_ISDIR(v->own->stat.st_mode)) ||
        !overlay_is_package(v->own->path))
        return OVERLAY_PACKAGE_BY_FILE;
    os_package_inspect(v->own, &package);
    package.is_added = !r->is_same_version && r->base >= 0 && v->base.stat.st_mode == 0;
    /* Most packages in a layer have only caches, and need not be compared. */
    package.is_pushed =
        package.is_added || (package.hides_pushed && !r->is_same_version &&
                             !os_package_equals(&v->base, &v->build, r->job->spec->caches));
    return overlay_judge_package(&package);
}

/* Returns WALK_SKIP or an error. */
static int rebase_package(const struct rebase *r, const struct versions *v, bool sets_aside,
                          struct err *err)
{
    int rc;

    if (v->build.stat.st_mode != 0)
        os_entry_list(v->own, sets_aside ? r->job->conflicts->replaced : r->job->conflicts->edited);
    rc = sets_aside ? os_entry_set_aside(v->own, r->job->home, r->base_inputs, err) : ERR_NONE;
    return rc == ERR_NONE ? WALK_SKIP : rc;
}

static int rebase_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    struct rebase *r = context;
    struct versions v = {.own = entry};
    enum overlay_package_action package;
    int rc;

    r->has_entries = true;
    if (overlay_is_of_image(r->job->spec)) {
        rc = os_volumes_detach(entry, err);
        /* After a move or a restore, a file whose owner alone was changed must stay too. */
        if (rc != ERR_NONE || (r->is_same_version && !r->job->spec->resets))
            return rc;
    }
    if (os_entry_is_companion(entry))
        return ERR_NONE;
    os_entry_find(r->base, entry, &v.base);
    os_entry_find(r->build, entry, &v.build);
    package = judge_package(r, &v);
    if (package != OVERLAY_PACKAGE_BY_FILE)
        rc = rebase_package(r, &v, package == OVERLAY_PACKAGE_SET_ASIDE, err);
    else if (os_layer_is_whiteout(&entry->stat))
        rc = rebase_whiteout(r, &v, err);
    else if (S_ISDIR(entry->stat.st_mode))
        rc = rebase_directory(r, &v, err);
    else
        rc = rebase_file(r, &v, err);
    os_entry_close(&v.base);
    os_entry_close(&v.build);
    return rc;
}

/* Only a layer that comes from a copy depends on LAYER_BASE, which its program can change. */
static void open_base(struct rebase *r, int layer)
{
    char id[LAYER_STAMP_MAX], path[PATH_MAX];

    os_layer_read(layer, LAYER_STAMP, id, sizeof id);
    if (id[0] == '\0')
        os_layer_read(layer, LAYER_BASE, id, sizeof id);
    id[strspn(id, ID_CHARACTERS)] = '\0';
    if (strlen(id) < INPUTS_DIGITS)
        memcpy(id, UNKNOWN_BASE, sizeof UNKNOWN_BASE);
    snprintf(r->base_inputs, sizeof r->base_inputs, "%.*s", INPUTS_DIGITS, id);
    r->is_same_version = text_starts_with(basename(r->job->spec->build), r->base_inputs);
    r->base = os_path_format(path, NULL, "%s/../%s", r->job->spec->build, id) == ERR_NONE
                  ? os_stack_open_files(path, NULL)
                  : -1;
}

/* A directory that still has files of the program stays, and hides the build's file. */
static void report_hiding(const struct rebase *r, int layer)
{
    for (size_t at = 0; at < r->hiding.size; at += strlen(r->hiding.data + at) + 1) {
        const char *path = r->hiding.data + at;
        struct tree_entry left;

        os_entry_find(layer, &(struct tree_entry){.name = basename(path), .path = path}, &left);
        if (left.stat.st_mode != 0)
            os_entry_list(&left, r->job->conflicts->kept);
        os_entry_close(&left);
    }
}

static int rebase_layer(const struct reconciliation *job, int layer, struct err *err)
{
    struct rebase r = {.job = job, .build = os_stack_open_files(job->spec->build, err)};
    int rc;

    if (r.build < 0)
        return err->code;
    open_base(&r, layer);
    os_layer_read(layer, LAYER_CACHES, r.old_caches, sizeof r.old_caches);
    /* What is nested too deeply for a walk is in no build, and stays. */
    rc = os_folder_walk(layer, WALK_LENIENT | WALK_ONE_DEVICE, rebase_entry, &r, err);
    os_entry_prune(layer, &r.obsolete);
    report_hiding(&r, layer);
    if (rc == ERR_NONE && r.has_entries && syncfs(layer) != 0)
        rc = err_errno(err, ERR_IO, errno, "sync its files");
    text_free(&r.obsolete);
    text_free(&r.hiding);
    if (r.base >= 0)
        close(r.base);
    close(r.build);
    return rc;
}

static void format_stamp(const struct reconciliation *job, char stamp[LAYER_STAMP_MAX])
{
    struct stat home = {0};

    (void)os_fstat(job->home, &home);
    snprintf(stamp, LAYER_STAMP_MAX, "%.100s %lu", basename(job->spec->build),
             (unsigned long)home.st_uid);
}

bool os_reconcile_is_done(const struct reconciliation *job, int layer)
{
    char wanted[LAYER_STAMP_MAX], found[LAYER_STAMP_MAX];

    format_stamp(job, wanted);
    os_layer_read(layer, LAYER_STAMP, found, sizeof found);
    return strcmp(wanted, found) == 0 && os_reset_is_done(job->spec, layer);
}

static int record_base(const struct reconciliation *job, int layer, struct err *err)
{
    char stamp[LAYER_STAMP_MAX];

    format_stamp(job, stamp);
    if (os_layer_write(layer, LAYER_CACHES, job->spec->caches) &&
        os_layer_write(layer, LAYER_BASE, basename(job->spec->build)) &&
        os_layer_write(layer, LAYER_STAMP, stamp) && fsync(layer) == 0)
        return ERR_NONE;
    return err_errno(err, errno == EOPNOTSUPP || errno == EPERM ? ERR_DENIED : ERR_IO, errno,
                     "set extended attributes in its data folder");
}

static bool has_volume_in_run(const struct overlay_spec *spec)
{
    char path[PATH_MAX];

    for (const char *rest = spec->volumes; text_next_line(&rest, path, sizeof path);)
        if (strcmp(path, "/run") == 0 || text_starts_with(path, "/run/") ||
            text_starts_with(path, "/var/run"))
            return true;
    return false;
}

/* s6-overlay deletes its files in /run at each start, with a setuid program that has no effect
 * here. So it could not start after a change of its user. */
static int clear_run_of_s6_overlay(int layer, struct err *err)
{
    int found = os_root_open_without_links(layer, "run/s6", O_PATH | O_DIRECTORY | O_CLOEXEC);
    char run[sizeof "/proc/2147483647/fd/2147483647/run"];

    if (found < 0)
        return ERR_NONE;
    close(found);
    snprintf(run, sizeof run, "/proc/%d/fd/%d/run", (int)getpid(), layer); /* for a child */
    return os_folder_remove(run, err);
}

int os_reconcile_layer(const struct reconciliation *job, size_t index, struct err *err)
{
    char inside[sizeof OVERLAY_SECOND "/"];
    int layer, rc;

    snprintf(inside, sizeof inside, "%s/", overlay_layer_name(index));
    layer = os_layer_open_parent(job->home, inside, true);
    if (layer < 0 && errno == ENOTDIR)
        return err_set(err, ERR_IO, "$HOME/%s is reserved for a directory: rename that file",
                       overlay_layer_name(index));
    if (layer < 0)
        return err_errno(err, ERR_IO, errno, "create $HOME/%s", inside);
    rc = os_reset_layer(job->spec, job->home, layer, err);
    if (rc == ERR_NONE && overlay_is_of_image(job->spec) && !has_volume_in_run(job->spec))
        rc = clear_run_of_s6_overlay(layer, err);
    if (rc == ERR_NONE && (!os_reconcile_is_done(job, layer) || job->spec->resets))
        rc = rebase_layer(job, layer, err);
    if (rc == ERR_NONE)
        rc = record_base(job, layer, err);
    close(layer);
    return rc;
}

/* ---- merging into the main layer ---- */

struct merge {
    const struct reconciliation *job;
    int layer;
    struct text emptied; /* directories of the source */
};

static bool is_newer(const struct stat *a, const struct stat *b)
{
    if (a->st_mtim.tv_sec != b->st_mtim.tv_sec)
        return a->st_mtim.tv_sec > b->st_mtim.tv_sec;
    return a->st_mtim.tv_nsec > b->st_mtim.tv_nsec;
}

static bool is_redundant(const struct merge *m, const struct tree_entry *entry,
                         const struct tree_entry *other)
{
    if (S_ISDIR(entry->stat.st_mode))
        return false;
    return os_layer_is_whiteout(&entry->stat) ||
           overlay_matches(m->job->spec->caches, entry->path) ||
           (os_entry_equals(entry, other) && !os_entry_has_log(entry));
}

/* Takes @entry out of the source. Of two different files, the one that was written last stays. */
static int merge_file(const struct merge *m, const struct tree_entry *entry,
                      const struct tree_entry *present, struct err *err)
{
    int rc;

    if (present->stat.st_mode == 0)
        return os_entry_move(entry, present->dir, err);
    if (is_redundant(m, entry, present))
        return os_entry_remove(entry, err);
    if (is_redundant(m, present, entry)) {
        rc = os_entry_remove(present, err);
    } else {
        os_entry_list(entry, m->job->conflicts->replaced);
        if (is_newer(&present->stat, &entry->stat))
            return os_entry_set_aside(entry, m->job->home, OVERLAP_LABEL, err);
        rc = os_entry_set_aside(present, m->job->home, OVERLAP_LABEL, err);
    }
    return rc == ERR_NONE ? os_entry_move(entry, present->dir, err) : rc;
}

/* A package that its program has replaced does not take the files of another version. */
static int merge_package(const struct merge *m, const struct tree_entry *entry,
                         const struct tree_entry *present, struct err *err)
{
    int rc = os_entry_set_aside(present, m->job->home, OVERLAP_LABEL, err);

    os_entry_list(entry, m->job->conflicts->replaced);
    return rc == ERR_NONE ? os_entry_move(entry, present->dir, err) : rc;
}

static int merge_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    struct merge *m = context;
    struct tree_entry present;
    int rc = ERR_NONE;

    if (os_entry_is_companion(entry))
        return WALK_SKIP;
    os_entry_find(m->layer, entry, &present);
    if (S_ISDIR(present.stat.st_mode) && overlay_is_package(entry->path) &&
        os_entry_is_opaque(entry))
        rc = merge_package(m, entry, &present, err);
    else if (S_ISDIR(entry->stat.st_mode) && S_ISDIR(present.stat.st_mode))
        (void)text_append(&m->emptied, entry->path, strlen(entry->path) + 1);
    else
        rc = merge_file(m, entry, &present, err);
    os_entry_close(&present);
    return rc;
}

/* Empties and removes the directory @name in @parent, if there is one. */
static int merge_directory(const struct reconciliation *job, int parent, const char *name,
                           struct err *err)
{
    struct merge m = {.job = job};
    int source = os_layer_open(parent, name);
    int rc;

    if (source < 0)
        return errno == ENOENT ? ERR_NONE : err_errno(err, ERR_IO, errno, "open %s", name);
    m.layer = os_layer_open(job->home, OVERLAY_MAIN);
    if (m.layer < 0) {
        rc = err_errno(err, ERR_IO, errno, "open $HOME/" OVERLAY_MAIN);
        goto out_after_source;
    }
    rc = os_folder_walk(source, WALK_ONE_DEVICE, merge_entry, &m, err);
    os_entry_prune(source, &m.emptied);
    (void)unlinkat(parent, name, AT_REMOVEDIR);
    if (rc == ERR_NONE && syncfs(m.layer) != 0)
        rc = err_errno(err, ERR_IO, errno, "sync its files");
    text_free(&m.emptied);
    close(m.layer);
out_after_source:
    close(source);
    return rc;
}

/* After a rollback, the old version gets back the code that it had changed, and the files that
 * a reset has taken from it. */
static int take_back(const struct reconciliation *job, struct err *err)
{
    int replaced = os_layer_open(job->home, OVERLAY_REPLACED);
    char inputs[INPUTS_DIGITS + 1], label[RESET_LABEL_MAX];
    int rc;

    if (replaced < 0)
        return ERR_NONE;
    snprintf(inputs, sizeof inputs, "%.*s", INPUTS_DIGITS, basename(job->spec->build));
    rc = merge_directory(job, replaced, inputs, err);
    if (rc == ERR_NONE)
        rc = merge_directory(job, replaced, os_reset_format_label(job->spec, label), err);
    close(replaced);
    (void)unlinkat(job->home, OVERLAY_REPLACED, AT_REMOVEDIR);
    return rc;
}

int os_reconcile_all(const struct reconciliation *job, struct err *err)
{
    struct stat info;
    int rc = os_reconcile_layer(job, 0, err);

    if (rc == ERR_NONE && os_fstatat(job->home, OVERLAY_SECOND, &info, AT_SYMLINK_NOFOLLOW) == 0)
        rc = os_reconcile_layer(job, 1, err);
    if (rc == ERR_NONE)
        rc = merge_directory(job, job->home, OVERLAY_SECOND, err);
    return rc == ERR_NONE ? take_back(job, err) : rc;
}
