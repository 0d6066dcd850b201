#include "agent/deploy/builds/helper/os_reuse.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include "agent/deploy/builds/helper/os_results.h"
#include "agent/supervisor/overlay/rules.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/id.h"

#define DECLARATION "dependencies"
#define NOTE_MAX (2 * REUSE_DECLARATION_MAX)
#define CHANGES_MAX (1 << 20) /* bytes of the changed files' names; with more, it installs */
#define COPY_BLOCK (1 << 20)
#define LINKS "link"
#define COPIES "copy"

/* ---- the note beside a result: "OWNER SETTINGS", "TREE link|copy", and the declaration ---- */

static uint64_t mix_words(uint64_t hash, const char *const *words)
{
    for (; *words != NULL; words++)
        hash = hash64_mix(hash, hash64_string(*words));
    return hash64_mix(hash, 0);
}

/* The cache's name contains the app's. It stays text, because an app could forge a hash. */
static void put_heading(const struct job_order *order, struct text *out)
{
    uint64_t hash = mix_words(hash64_string(order->basis), order->command);

    hash = mix_words(mix_words(hash, order->env), order->uses);
    text_put(out, "%s %016" PRIx64 "\n", order->cache, hash);
}

/* Appends the patterns of each line that begins with @word. */
static void collect_patterns(const char *lines, const char *word, struct text *patterns)
{
    text_truncate(patterns, 0);
    text_put(patterns, "%s", "");
    for (size_t length; *lines != '\0'; lines += length + (lines[length] == '\n')) {
        const char *rest = text_starts_with(lines, word) ? lines + strlen(word) : NULL;

        length = strcspn(lines, "\n");
        if (rest == NULL)
            continue;
        rest += strspn(rest, " ");
        text_put(patterns, "%s%.*s", patterns->size > 0 ? " " : "", (int)strcspn(rest, "\n"), rest);
    }
}

void reuse_remember(const struct job *job, const struct reuse *reuse)
{
    const struct job_order *order = job->order;
    struct text declared, note = {0};
    char path[PATH_MAX];

    /* The build's user has made that file, which may be a link or a FIFO. */
    if (order->basis == NULL ||
        os_path_format(path, NULL, "%s/" DECLARATION, job->work) != ERR_NONE ||
        os_file_read(AT_FDCWD, path, O_NOFOLLOW | O_NONBLOCK, REUSE_DECLARATION_MAX, &declared,
                     NULL) != ERR_NONE)
        return;
    put_heading(order, &note);
    text_put(&note, "%s %s\n%s", order->tree, reuse->copies_all ? COPIES : LINKS,
             declared.size > 0 ? declared.data : "");
    if (!note.failed && results_path(order->state_dir, RESULTS_NOTES, order->id, path))
        (void)os_file_replace(AT_FDCWD, path, note.data, note.size, 0600, OS_DURABLE, NULL);
    text_free(&note);
    text_free(&declared);
}

/* ---- choosing a result ---- */

struct candidate {
    int64_t written_ns; /* of its note; 0: this place is free */
    char id[RESULTS_ID_MAX];
};

struct search {
    const char *state_dir;
    struct text heading;
    struct candidate newest[REUSE_CANDIDATES_MAX]; /* the newest first */
};

static void add_candidate(void *context, const char *id, const struct result_info *info)
{
    struct search *search = context;
    struct candidate candidate;
    char path[PATH_MAX], start[NOTE_MAX];
    struct stat note;

    if (!info->ready || !results_path(search->state_dir, RESULTS_NOTES, id, path) ||
        os_lstat(path, &note) != 0 ||
        os_file_read_into(AT_FDCWD, path, 0, start, sizeof start) <= 0 ||
        !text_starts_with(start, search->heading.data))
        return;
    candidate.written_ns = (int64_t)note.st_mtim.tv_sec * 1000000000 + note.st_mtim.tv_nsec;
    snprintf(candidate.id, sizeof candidate.id, "%s", id);
    for (size_t i = 0; i < REUSE_CANDIDATES_MAX; i++) {
        const struct candidate other = search->newest[i];

        if (candidate.written_ns > other.written_ns) {
            search->newest[i] = candidate;
            candidate = other;
        }
    }
}

/* ERR_NONE: no file that decides the dependencies differs from that in @tree. */
static int compare_sources(struct job *job, const char *tree, const struct reuse *reuse,
                           struct err *err)
{
    const struct job_order *order = job->order;
    char path[PATH_MAX];
    const char *const git[] = {"git", "--git-dir",   order->repository,  "diff-tree", "-r",
                               "-z",  "--name-only", "--end-of-options", tree,        order->tree,
                               NULL};
    struct text changed = {0};
    int rc = os_path_format(path, err, "%s/changes", job->work);

    if (rc != ERR_NONE)
        return rc;
    rc = job_run_git(job, git, path, "compare the sources", err);
    if (rc == ERR_NONE)
        rc = os_file_read(AT_FDCWD, path, O_NOFOLLOW, CHANGES_MAX, &changed, err);
    (void)unlink(path);
    for (size_t at = 0; rc == ERR_NONE && at < changed.size; at += strlen(changed.data + at) + 1)
        if (overlay_matches(reuse->from.data, changed.data + at) ||
            overlay_matches(reuse->keep.data, changed.data + at))
            rc = ERR_CONFLICT;
    text_free(&changed);
    return rc;
}

static int try_candidate(struct job *job, const char *id, struct reuse *reuse, struct err *err)
{
    char path[PATH_MAX], tree[65], mode[5];
    const char *second;
    struct text note;
    int rc = ERR_INVALID;

    if (!results_path(job->order->state_dir, RESULTS_NOTES, id, path) ||
        os_file_read(AT_FDCWD, path, 0, NOTE_MAX, &note, NULL) != ERR_NONE)
        return ERR_NOTFOUND;
    second = note.size > 0 ? strchr(note.data, '\n') : NULL;
    if (second != NULL && sscanf(second, "%64s %4s", tree, mode) == 2) {
        const char *declared = second + 1 + strcspn(second + 1, "\n");

        collect_patterns(declared, "keep ", &reuse->keep);
        collect_patterns(declared, "from ", &reuse->from);
        collect_patterns(declared, "copy ", &reuse->copy);
        collect_patterns(declared, "move ", &reuse->move);
        if (reuse->keep.size > 0 && !reuse->keep.failed && !reuse->from.failed &&
            !reuse->copy.failed && !reuse->move.failed)
            rc = compare_sources(job, tree, reuse, err);
    }
    if (rc == ERR_NONE && results_folder(job->order->state_dir, id, reuse->folder))
        reuse->copies_all = strcmp(mode, COPIES) == 0;
    text_free(&note);
    return rc;
}

int reuse_find(struct job *job, struct reuse *reuse, struct err *err)
{
    struct search search = {.state_dir = job->order->state_dir};
    int rc = ERR_NOTFOUND;

    if (job->order->basis == NULL)
        return ERR_NONE;
    put_heading(job->order, &search.heading);
    if (!search.heading.failed)
        results_list(search.state_dir, add_candidate, &search);
    text_free(&search.heading);
    for (size_t i = 0; i < REUSE_CANDIDATES_MAX && rc != ERR_NONE && rc != ERR_BUSY; i++)
        if (search.newest[i].written_ns != 0)
            rc = try_candidate(job, search.newest[i].id, reuse, err);
    return rc == ERR_BUSY ? rc : ERR_NONE;
}

/* ---- filling the new result ---- */

struct filling {
    const struct job *job;
    const struct reuse *reuse;
    int top; /* the new result */
};

static bool give_to_build(const struct filling *filling, const char *path)
{
    const struct job *job = filling->job;

    return !job->root || fchownat(filling->top, path, job->uid, job->uid, AT_SYMLINK_NOFOLLOW) == 0;
}

static int create_file(const struct filling *filling, const struct tree_entry *entry)
{
    return openat(filling->top, entry->path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
                  entry->stat.st_mode & 0755);
}

/* Python compares the times of its sources with those in their compiled files. */
static bool copy_file(const struct filling *filling, const struct tree_entry *entry)
{
    const struct timespec times[] = {entry->stat.st_atim, entry->stat.st_mtim};
    int from = openat(entry->dir, entry->name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    int to = from < 0 ? -1 : create_file(filling, entry);
    ssize_t sent = -1;
    bool is_copied;

    while (to >= 0 && (sent = sendfile(to, from, NULL, COPY_BLOCK)) > 0)
        continue;
    is_copied = sent == 0 && futimens(to, times) == 0 && give_to_build(filling, entry->path);
    if (to >= 0)
        close(to);
    if (from >= 0)
        close(from);
    return is_copied;
}

/* A link into the earlier result leads into the new one. */
static bool copy_symlink(const struct filling *filling, const struct tree_entry *entry)
{
    const char *earlier = filling->reuse->folder;
    char target[PATH_MAX], moved[PATH_MAX];
    ssize_t length = readlinkat(entry->dir, entry->name, target, sizeof target - 1);
    const char *rest;
    bool is_moved;

    if (length < 0)
        return false;
    target[length] = '\0';
    rest = text_starts_with(target, earlier) ? target + strlen(earlier) : NULL;
    is_moved = rest != NULL && (*rest == '/' || *rest == '\0') &&
               os_path_format(moved, NULL, "%s%s", filling->job->result, rest) == ERR_NONE;
    return symlinkat(is_moved ? moved : target, filling->top, entry->path) == 0 &&
           give_to_build(filling, entry->path);
}

/* Sets @moved to the file's text with the new result's path. False: it lacks the earlier one. */
static bool replace_path(const struct filling *filling, const struct tree_entry *entry,
                         struct text *moved)
{
    const char *earlier = filling->reuse->folder, *at, *found;
    struct text text;
    bool has_path;

    if (entry->stat.st_size > REUSE_MOVED_MAX ||
        !overlay_matches(filling->reuse->move.data, entry->path) ||
        os_file_read(entry->dir, entry->name, O_NOFOLLOW, REUSE_MOVED_MAX, &text, NULL) != ERR_NONE)
        return false;
    has_path =
        text.size > 0 && strlen(text.data) == text.size && strstr(text.data, earlier) != NULL;
    for (at = text.data; has_path && (found = strstr(at, earlier)) != NULL;
         at = found + strlen(earlier))
        text_put(moved, "%.*s%s", (int)(found - at), at, filling->job->result);
    if (has_path)
        text_put(moved, "%s", at);
    text_free(&text);
    return has_path;
}

static bool write_moved(const struct filling *filling, const struct tree_entry *entry,
                        struct text *moved)
{
    int to = moved->failed ? -1 : create_file(filling, entry);
    bool is_written = to >= 0 && os_write_all(to, moved->data, moved->size) &&
                      give_to_build(filling, entry->path);

    if (to >= 0)
        close(to);
    text_free(moved);
    return is_written;
}

static bool add_entry(const struct filling *filling, const struct tree_entry *entry)
{
    /* Without root, the earlier result belongs to the user of the build. */
    bool may_link = filling->job->root && !filling->reuse->copies_all &&
                    !overlay_matches(filling->reuse->copy.data, entry->path);
    struct text moved = {0};

    if (S_ISDIR(entry->stat.st_mode))
        return mkdirat(filling->top, entry->path, 0755) == 0 && give_to_build(filling, entry->path);
    if (S_ISLNK(entry->stat.st_mode))
        return copy_symlink(filling, entry);
    if (!S_ISREG(entry->stat.st_mode))
        return true;
    if (replace_path(filling, entry, &moved))
        return write_moved(filling, entry, &moved);
    if (may_link && linkat(entry->dir, entry->name, filling->top, entry->path, 0) == 0)
        return true;
    return copy_file(filling, entry);
}

/* It enters only what is a directory in both results, so no path leads through a pushed link. */
static int visit_earlier(void *context, const struct tree_entry *entry, struct err *err)
{
    const struct filling *filling = context;
    bool is_kept = overlay_matches(filling->reuse->keep.data, entry->path);
    struct stat pushed;
    bool is_pushed = os_fstatat(filling->top, entry->path, &pushed, AT_SYMLINK_NOFOLLOW) == 0;
    char path[PATH_MAX];

    if (!is_kept) {
        bool is_gone = S_ISDIR(entry->stat.st_mode) && !(is_pushed && S_ISDIR(pushed.st_mode));

        return is_gone ? WALK_SKIP : ERR_NONE;
    }
    /* The app has committed such a folder, and the earlier build has installed over it. */
    if (is_pushed &&
        (os_path_format(path, err, "%s/%s", filling->job->result, entry->path) != ERR_NONE ||
         os_folder_remove(path, err) != ERR_NONE))
        return err->code;
    if (!add_entry(filling, entry))
        return err_errno(err, ERR_IO, errno, "take over %.200s", entry->path);
    return ERR_NONE;
}

int reuse_fill(const struct job *job, const struct reuse *reuse, struct err *err)
{
    struct filling filling = {job, reuse, open(job->result, O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
    int rc;

    if (filling.top < 0)
        return err_errno(err, ERR_IO, errno, "open %s", job->result);
    rc = os_folder_walk_path(reuse->folder, 0, visit_earlier, &filling, err);
    close(filling.top);
    return rc;
}

void reuse_free(struct reuse *reuse)
{
    text_free(&reuse->keep);
    text_free(&reuse->from);
    text_free(&reuse->copy);
    text_free(&reuse->move);
}
