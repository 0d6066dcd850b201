#include "agent/data/copy/os_relocation.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/data/copy/request.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_data_root.h"
#include "agent/sys/os_folder.h"

#define CARD "-"
#define PART ".part"
#define OLD ".old"
#define DISCARDED "data/discarded"
/* Only root writes in these, so a plain rsync can copy them. */
#define COPIES "data/{copies,current,aside}"
#define EVERYTHING "{instances,data/{copies,current,aside,ids}}"
#define TOOL_MS (7 * 86400000)
#define OUTPUT_MAX 65536
#define ID_MAX 64 /* bytes of a folder's identity */

struct relocation_paths {
    const char *state_dir;
    enum relocation_mode mode;
    char workload[NODE_NAME_MAX + 1];
    bool is_from_card, is_to_card;
    char link[PATH_MAX];   /* the workload's */
    char from[PATH_MAX];   /* its present root */
    char target[PATH_MAX]; /* its next one */
    char filled[PATH_MAX]; /* the same, until it is complete */
};

/* ---- the order ---- */

void relocation_write_order(char order[RELOCATION_ORDER_MAX], enum relocation_mode mode,
                            const char *workload, const char *uuid, const char *root)
{
    snprintf(order, RELOCATION_ORDER_MAX, "%d %s %s %s", (int)mode, workload,
             uuid != NULL ? uuid : CARD, uuid != NULL ? root : CARD);
}

static int read_order(const char *state_dir, const char *run_dir, const char *order,
                      struct relocation_paths *p, struct err *err)
{
    char uuid[INSTANCE_MAX], root[INSTANCE_MAX], instance[INSTANCE_MAX];
    uint64_t mode;
    int rc;

    *p = (struct relocation_paths){0};
    if (!copy_read_number(&order, &mode) || mode > RELOCATION_ONLY_LINKS ||
        !copy_read_word(&order, p->workload, sizeof p->workload) || !name_valid(p->workload) ||
        !copy_read_word(&order, uuid, sizeof uuid) || !copy_read_word(&order, root, sizeof root))
        return err_set(err, ERR_INVALID, "expected a mode, a workload, a UUID and a root");
    snprintf(instance, sizeof instance, "%s.0", p->workload);
    p->state_dir = state_dir;
    p->mode = (enum relocation_mode)mode;
    p->is_from_card = !os_data_is_on_disk(state_dir, instance);
    p->is_to_card = strcmp(uuid, CARD) == 0;
    rc = os_data_root(p->from, err, state_dir, instance);
    if (rc == ERR_NONE)
        rc = os_path_format(p->link, err, "%s/" DATA_ROOT_LINKS "/%s", state_dir, p->workload);
    if (rc == ERR_NONE)
        rc = p->is_to_card ? os_path_format(p->target, err, "%s", state_dir)
                           : os_path_format(p->target, err, "%s/" DATA_ROOT_LINKS "/%s/%s", run_dir,
                                            uuid, root);
    if (rc == ERR_NONE)
        rc = os_path_format(p->filled, err, "%s%s", p->target,
                            p->mode == RELOCATION_COPIES && !p->is_to_card ? PART : "");
    return rc == ERR_NONE && p->mode != RELOCATION_ONLY_LINKS
               ? os_data_check(state_dir, instance, err)
               : rc;
}

/* ---- parts of a root ---- */

/* Finds the entries of @workload in the directories @areas of @root. */
static int find_entries(const char *root, const char *areas, const char *workload, glob_t *found,
                        struct err *err)
{
    char pattern[PATH_MAX];

    snprintf(pattern, sizeof pattern, "%s/%s.[0-9]*", areas, workload);
    return os_folder_glob(root, pattern, GLOB_BRACE, found, err);
}

/* Sets @to to the place in the next root of @path, which is in the present one. */
static int find_counterpart(const struct relocation_paths *p, const char *path, char to[PATH_MAX],
                            struct err *err)
{
    const char *relative = path + strlen(p->from) + 1;
    int rc = os_path_format(to, err, "%s/%s", p->filled, relative);

    return rc == ERR_NONE ? os_folder_make_parents(
                                to, text_starts_with(relative, "data/") ? 0700 : 0711, false, err)
                          : rc;
}

static int move_entry(const char *from, const char *to, struct err *err)
{
    if (rename(from, to) != 0)
        return err_errno(err, ERR_IO, errno, "move %s to %s", from, to);
    return os_file_sync_parent(AT_FDCWD, to, err);
}

static int replace_link(const char *link, const char *target, struct err *err)
{
    char temporary[PATH_MAX];
    int rc = os_folder_make_parents(link, 0700, true, err);

    if (rc == ERR_NONE)
        rc = os_path_format(temporary, err, "%.*s/.new", (int)(strrchr(link, '/') - link), link);
    if (rc != ERR_NONE)
        return rc;
    (void)unlink(temporary);
    if (symlink(target, temporary) != 0)
        return err_errno(err, ERR_IO, errno, "create %s", temporary);
    return move_entry(temporary, link, err);
}

static bool is_empty_folder(const char *path)
{
    return strstr(path, "/instances/") != NULL && os_folder_check_empty_path(path) == ERR_NONE;
}

static int discard_entry(const char *state_dir, const char *path, struct err *err)
{
    char place[PATH_MAX], to[PATH_MAX];
    int rc = os_path_format(place, err, "%s/" DISCARDED "/XXXXXX", state_dir);

    if (rc == ERR_NONE)
        rc = os_folder_make_parents(place, 0700, false, err);
    if (rc == ERR_NONE && mkdtemp(place) == NULL)
        rc = err_errno(err, ERR_IO, errno, "create %s", place);
    if (rc == ERR_NONE)
        rc = os_path_format(to, err, "%s/entry", place);
    return rc == ERR_NONE ? move_entry(path, to, err) : rc;
}

/* An empty folder stays, because a running workload has its real one mounted on it. */
int os_relocation_clear_card(const char *state_dir, const char *workload, struct err *err)
{
    char instance[INSTANCE_MAX];
    glob_t found = {0};
    int rc = ERR_NONE;

    snprintf(instance, sizeof instance, "%s.0", workload);
    if (os_data_is_on_disk(state_dir, instance))
        rc = find_entries(state_dir, EVERYTHING, workload, &found, err);
    for (size_t i = 0; rc == ERR_NONE && i < found.gl_pathc; i++)
        if (!is_empty_folder(found.gl_pathv[i]))
            rc = discard_entry(state_dir, found.gl_pathv[i], err);
    globfree(&found);
    return rc;
}

/* ---- preparing ---- */

/* du counts a file once, however many backups share it. */
static int measure_entry(const char *path, uint64_t *bytes, struct err *err)
{
    const char *const argv[] = {"du", "-sx", "--block-size=1", "--", path, NULL};
    const struct child_spec spec = {.argv = argv, .output_max = OUTPUT_MAX, .timeout_ms = TOOL_MS};
    struct child_result result;
    int rc = child_run(&spec, &result, err);

    if (rc != ERR_NONE)
        return rc;
    *bytes += strtoull(result.output, NULL, 10); /* it also fails if a file vanishes meanwhile */
    child_result_free(&result);
    return ERR_NONE;
}

static int check_room(const struct relocation_paths *p, struct err *err)
{
    uint64_t bytes = 0, size, usable = 0;
    glob_t found;
    int rc = find_entries(p->from, EVERYTHING, p->workload, &found, err);

    for (size_t i = 0; rc == ERR_NONE && i < found.gl_pathc; i++)
        rc = measure_entry(found.gl_pathv[i], &bytes, err);
    globfree(&found);
    if (rc == ERR_NONE)
        rc = os_folder_space(p->filled, &size, &usable, err);
    if (rc == ERR_NONE && bytes > usable)
        return err_set(err, ERR_NOSPACE, "%" PRIu64 " MiB are needed, and %" PRIu64 " MiB are free",
                       (bytes >> 20) + 1, usable >> 20);
    return rc;
}

static int copy_backups(const struct relocation_paths *p, struct err *err)
{
    char from[PATH_MAX], to[PATH_MAX];
    const char *const argv[] = {"rsync", "-aHXS", "--numeric-ids", "--ignore-existing", from,
                                to,      NULL};
    glob_t found;
    int rc = find_entries(p->from, COPIES, p->workload, &found, err);

    for (size_t i = 0; rc == ERR_NONE && i < found.gl_pathc; i++) {
        rc = os_path_format(from, err, "%s/", found.gl_pathv[i]);
        if (rc == ERR_NONE)
            rc = find_counterpart(p, found.gl_pathv[i], to, err);
        if (rc == ERR_NONE)
            rc = child_call(argv, "", TOOL_MS, err);
    }
    globfree(&found);
    return rc;
}

int os_relocation_prepare(const char *state_dir, const char *run_dir, const char *order,
                          struct err *err)
{
    struct relocation_paths p;
    char next[PATH_MAX];
    int rc = read_order(state_dir, run_dir, order, &p, err);

    if (rc == ERR_NONE)
        rc = os_relocation_clear_card(state_dir, p.workload, err);
    if (rc != ERR_NONE || p.mode == RELOCATION_ONLY_LINKS)
        return rc;
    if (p.mode == RELOCATION_COPIES && !p.is_to_card && mkdir(p.filled, 0700) != 0)
        return err_errno(err, ERR_IO, errno, "create %s", p.filled);
    rc = check_room(&p, err);
    if (rc == ERR_NONE)
        rc = os_path_format(next, err, "%s/" DATA_NEXT_LINK, state_dir);
    if (rc == ERR_NONE)
        rc = replace_link(next, p.filled, err);
    return rc == ERR_NONE ? copy_backups(&p, err) : rc;
}

/* ---- switching ---- */

/* A folder that has appeared since the caller's list would be lost. */
static int install_folder(const struct relocation_paths *p, const char *folder, struct err *err)
{
    const char *instance = strrchr(folder, '/') + 1;
    char staged[PATH_MAX], to[PATH_MAX];
    int rc = os_path_format(staged, err, "%s/data/staging/" DATA_NEXT_PREFIX "%s/files", p->filled,
                            instance);

    if (rc != ERR_NONE || !data_instance_valid(instance))
        return rc;
    if (access(staged, F_OK) != 0)
        return is_empty_folder(folder)
                   ? ERR_NONE
                   : err_set(err, ERR_CONFLICT, "%s has got a folder meanwhile", instance);
    rc = find_counterpart(p, folder, to, err);
    if (rc == ERR_NONE)
        rc = move_entry(staged, to, err);
    *strrchr(staged, '/') = '\0';
    (void)rmdir(staged);
    return rc;
}

static int copy_identity(const struct relocation_paths *p, const char *path, struct err *err)
{
    char to[PATH_MAX];
    struct text id;
    int rc = os_file_read(AT_FDCWD, path, 0, ID_MAX, &id, err);

    if (rc != ERR_NONE)
        return rc;
    rc = find_counterpart(p, path, to, err);
    if (rc == ERR_NONE)
        rc = os_file_replace(AT_FDCWD, to, id.data, id.size, 0600, OS_VOLATILE, err);
    text_free(&id);
    return rc;
}

static int visit_entries(const struct relocation_paths *p, const char *area,
                         int (*visit)(const struct relocation_paths *, const char *, struct err *),
                         struct err *err)
{
    glob_t found;
    int rc = find_entries(p->from, area, p->workload, &found, err);

    for (size_t i = 0; rc == ERR_NONE && i < found.gl_pathc; i++)
        rc = visit(p, found.gl_pathv[i], err);
    globfree(&found);
    return rc;
}

/* A disk that has failed meanwhile looks empty, so its root is checked once more. */
static int complete_target(const struct relocation_paths *p, struct err *err)
{
    int rc = visit_entries(p, "instances", install_folder, err);

    if (rc == ERR_NONE && p->mode == RELOCATION_COPIES)
        rc = visit_entries(p, "data/ids", copy_identity, err);
    if (rc == ERR_NONE)
        rc = os_folder_sync(p->from, err);
    if (rc == ERR_NONE)
        rc = os_folder_sync(p->filled, err);
    if (rc == ERR_NONE && strcmp(p->filled, p->target) != 0)
        rc = move_entry(p->filled, p->target, err);
    return rc;
}

static bool share_disk(const char *one, const char *other)
{
    struct stat a, b;

    return os_stat(one, &a) == 0 && os_stat(other, &b) == 0 && a.st_dev == b.st_dev;
}

/* The backups of the root that is left stay listed, if a rename can bring them along. What remains
 * is reported as unused, so a failure loses nothing. */
static void bring_backups(const struct relocation_paths *p)
{
    char pattern[PATH_MAX], to[PATH_MAX];
    glob_t found;

    if (p->is_from_card || p->is_to_card || !share_disk(p->from, p->target))
        return;
    snprintf(pattern, sizeof pattern, "data/{copies/%s.[0-9]*/*/*Z,aside/%s.[0-9]*/*}", p->workload,
             p->workload);
    (void)os_folder_glob(p->from, pattern, GLOB_BRACE, &found, NULL);
    for (size_t i = 0; i < found.gl_pathc; i++)
        if (find_counterpart(p, found.gl_pathv[i], to, NULL) == ERR_NONE && access(to, F_OK) != 0)
            (void)move_entry(found.gl_pathv[i], to, NULL);
    globfree(&found);
}

static int change_link(const struct relocation_paths *p, struct err *err)
{
    if (!p->is_to_card)
        return replace_link(p->link, p->target, err);
    if (unlink(p->link) != 0)
        return err_errno(err, ERR_IO, errno, "remove %s", p->link);
    return os_file_sync_parent(AT_FDCWD, p->link, err);
}

int os_relocation_switch(const char *state_dir, const char *run_dir, const char *order,
                         struct err *err)
{
    char left[PATH_MAX] = "", old[PATH_MAX];
    struct relocation_paths p;
    int rc = read_order(state_dir, run_dir, order, &p, err);

    if (rc == ERR_NONE && p.mode != RELOCATION_ONLY_LINKS)
        rc = complete_target(&p, err);
    else if (rc == ERR_NONE)
        bring_backups(&p);
    if (rc == ERR_NONE && !p.is_from_card && readlink(p.link, left, sizeof left - 1) < 0)
        rc = err_errno(err, ERR_IO, errno, "read %s", p.link);
    if (rc == ERR_NONE)
        rc = change_link(&p, err);
    if (rc != ERR_NONE || p.mode == RELOCATION_ONLY_LINKS)
        return rc;
    if (p.is_from_card)
        return os_relocation_clear_card(state_dir, p.workload, err);
    rc = os_path_format(old, err, "%s" OLD, left);
    return rc == ERR_NONE ? move_entry(left, old, err) : rc;
}

/* ---- sweeping ---- */

static void remove_matching(const char *dir, const char *pattern)
{
    glob_t found;

    (void)os_folder_glob(dir, pattern, GLOB_BRACE, &found, NULL);
    for (size_t i = 0; i < found.gl_pathc; i++)
        (void)os_folder_remove(found.gl_pathv[i], NULL);
    globfree(&found);
}

void os_relocation_sweep(const char *state_dir, const char *run_dir)
{
    glob_t links;

    (void)os_folder_glob(state_dir, DATA_ROOT_LINKS "/*", 0, &links, NULL);
    for (size_t i = 0; i < links.gl_pathc; i++)
        (void)os_relocation_clear_card(state_dir, strrchr(links.gl_pathv[i], '/') + 1, NULL);
    globfree(&links);
    remove_matching(state_dir,
                    "{" DATA_NEXT_LINK "," DISCARDED ",data/staging/" DATA_NEXT_PREFIX "*}");
    remove_matching(run_dir, DATA_ROOT_LINKS "/*/*.*{" PART "," OLD "}");
}
