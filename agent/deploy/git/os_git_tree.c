/* The files of a commit. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/deploy/git/objects/os_git_listing.h"
#include "agent/deploy/git/os_git_run.h"
#include "agent/desired/yaml/formats.h"
#include "proto/base/array.h"

#define WHAT "read the commit's files"

struct git_tree {
    struct git_listing listing; /* owns the paths and the data */
    size_t count;
    struct desired_file *files;
};

static int refuse_path(const char *path, struct err *err)
{
    if (strlen(path) >= DESIRED_PATH_MAX)
        return err_set(err, ERR_LIMIT, "%.80s...: the path is longer than %d bytes", path,
                       DESIRED_PATH_MAX - 1);
    for (const char *p = path; *p != '\0'; p++) {
        if ((unsigned char)*p < ' ' || *p == 127)
            return err_set(err, ERR_INVALID,
                           "a path has a control character after \"%.*s\"; rename that file",
                           (int)(p - path), path);
    }
    /* Git's own checks on arrival refuse these too; a repository may have been filled without. */
    if (!format_has_plain_parts(path))
        return err_set(err, ERR_INVALID, "%s: not a plain path", path);
    return ERR_NONE;
}

static int refuse_submodule(const char *path, struct err *err)
{
    return err_set(err, ERR_INVALID, "%s: a submodule; put its files into this repository instead",
                   path);
}

static int refuse_mode(const struct git_file *entry, struct err *err)
{
    if (entry->kind == GIT_ENTRY_FILE)
        return ERR_NONE;
    if (entry->kind == GIT_ENTRY_LINK)
        return err_set(err, ERR_INVALID,
                       "%s: a symbolic link; put the file itself there, links are not followed",
                       entry->path);
    return refuse_submodule(entry->path, err);
}

static int check_entry(const struct git_file *entry, size_t *total, struct err *err)
{
    int rc = refuse_path(entry->path, err);

    if (rc == ERR_NONE)
        rc = refuse_mode(entry, err);
    if (rc != ERR_NONE)
        return rc;
    if (!desired_wants(entry->path)) /* a photo of the rack may be as large as it likes */
        return ERR_NONE;
    if (entry->size > DESIRED_FILE_MAX)
        return err_set(err, ERR_LIMIT, "%s: %zu bytes, more than %d; keep large files elsewhere",
                       entry->path, entry->size, DESIRED_FILE_MAX);
    *total += entry->size;
    if (*total > DESIRED_TREE_MAX && !desired_beside(entry->path))
        return err_set(err, ERR_LIMIT, "%s: with it the files of the commit exceed %d bytes",
                       entry->path, DESIRED_TREE_MAX);
    return ERR_NONE;
}

/* Refuses no commit: what is odd there is nobody's business. It comes behind all that counts. */
static bool is_passed_over(const struct git_file *entry, size_t total)
{
    return desired_beside(entry->path) &&
           (entry->size > DESIRED_BESIDE_MAX || total + entry->size > 2 * DESIRED_TREE_MAX ||
            refuse_path(entry->path, NULL) != ERR_NONE || refuse_mode(entry, NULL) != ERR_NONE);
}

static int check_count(const struct git_listing *listing, struct err *err)
{
    size_t counted = 0;

    for (size_t i = 0; i < listing->count; i++)
        counted += !desired_beside(listing->files[i].path);
    if (counted > DESIRED_FILES_MAX)
        return err_set(err, ERR_LIMIT, "the commit has %zu files, more than %d", counted,
                       DESIRED_FILES_MAX);
    return ERR_NONE;
}

/* Leaves only the files that desired_parse wants. */
static int choose_files(struct git_listing *listing, struct err *err)
{
    size_t kept = 0, total = 0;
    int rc = check_count(listing, err);

    for (size_t i = 0; rc == ERR_NONE && i < listing->count; i++) {
        const struct git_file *file = &listing->files[i];

        if (is_passed_over(file, total))
            continue;
        rc = check_entry(file, &total, err);
        if (desired_wants(file->path))
            listing->files[kept++] = *file;
    }
    listing->count = kept;
    return rc;
}

/* A marker stands for the files of each source folder. */
static int fill_tree(struct git_tree *tree, struct err *err)
{
    const struct git_listing *listing = &tree->listing;
    const struct sources *sources = &listing->sources;

    tree->files = calloc(listing->count + sources->count + 1, sizeof *tree->files);
    if (tree->files == NULL)
        return err_set(err, ERR_NOMEM, "cannot " WHAT ": out of memory");
    for (const struct git_file *f = listing->files; f < listing->files + listing->count; f++)
        tree->files[tree->count++] = (struct desired_file){f->path, f->data, f->size};
    for (const struct source *s = sources->items; s < sources->items + sources->count; s++)
        if (s->tree[0] != '\0')
            tree->files[tree->count++] = (struct desired_file){s->marker, s->tree, COMMIT_TEXT - 1};
    array_sort(tree->files, tree->count, sizeof *tree->files, offsetof(struct desired_file, path));
    return ERR_NONE;
}

int git_read_tree(const struct git_repo *repo, const char *commit, struct git_tree **tree,
                  struct err *err)
{
    return git_read_part(repo, commit, NULL, tree, err);
}

static bool is_named(const void *name, const char *app)
{
    return strcmp(name, app) == 0;
}

int git_read_app(const struct git_repo *repo, const char *commit, const char *app,
                 struct git_tree **tree, struct err *err)
{
    return git_read_part(repo, commit, &(struct git_part){is_named, app}, tree, err);
}

int git_read_part(const struct git_repo *repo, const char *commit, const struct git_part *part,
                  struct git_tree **tree, struct err *err)
{
    struct git_reader reader = {.repo = repo, .what = WHAT};
    struct git_tree *found = calloc(1, sizeof *found);
    const struct err *unreadable;
    int rc;

    if (found == NULL)
        return err_set(err, ERR_NOMEM, "cannot " WHAT ": out of memory");
    rc = git_listing_walk(&reader, commit, part, &found->listing, err);
    if (rc == ERR_NONE)
        rc = choose_files(&found->listing, err);
    if (rc == ERR_NONE)
        rc = git_listing_read_data(&reader, &found->listing, err);
    git_reader_close(&reader);
    if (rc == ERR_NONE)
        rc = fill_tree(found, err);
    if (rc == ERR_NONE) {
        *tree = found;
        return ERR_NONE;
    }
    unreadable = &found->listing.sources.unreadable;
    if ((rc == ERR_INVALID || rc == ERR_LIMIT) && unreadable->code != ERR_NONE)
        rc = err_set(err, unreadable->code, "%s", unreadable->text);
    git_tree_free(found);
    return rc;
}

/* The records of git diff-tree are ":MODE MODE ID ID STATUS" and a path, in turns. */
struct submodule_search {
    bool is_at_path, is_submodule;
};

static bool is_path_of_submodule(const void *context, const char *record)
{
    struct submodule_search *search = *(struct submodule_search *const *)context;
    bool is_path = search->is_at_path;

    search->is_at_path = !is_path;
    if (!is_path)
        search->is_submodule = text_starts_with(record + strcspn(record, " "), " 160000 ");
    return is_path && search->is_submodule;
}

int git_refuse_submodules(const struct git_repo *repo, const char *before, const char *commit,
                          struct err *err)
{
    struct submodule_search state = {0}, *search = &state;
    const char *base = before[0] != '\0' ? before : GIT_EMPTY_TREE;
    const struct git_call call = {
        .args = {"diff-tree", "-r", "-z", "--ignore-submodules=none", base, commit, "--", "apps"},
        .commits = {commit, before[0] != '\0' ? before : NULL},
        .keep = is_path_of_submodule,
        .context = (const void *)&search,
        .output_max = GIT_LISTING_MAX};
    struct child_result paths;
    int rc = git_read(repo, &call, &paths, err, "list the commit's changes");

    if (rc != ERR_NONE)
        return rc;
    if (paths.output_size > 0)
        rc = refuse_path(paths.output, err);
    if (paths.output_size > 0 && rc == ERR_NONE)
        rc = refuse_submodule(paths.output, err);
    child_result_free(&paths);
    return rc;
}

int git_list_blobs(const struct git_repo *repo, const char *commit,
                   void (*each)(void *context, const char *path, const char *id), void *context,
                   struct err *err)
{
    struct git_call call = {.args = {"ls-tree", "-r", "-z", "--full-tree", commit},
                            .output_max = GIT_LISTING_MAX};
    struct child_result listing;
    int rc = git_read(repo, &call, &listing, err, "list the commit's files");

    if (rc != ERR_NONE)
        return rc;
    for (size_t at = 0; at < listing.output_size; at += strlen(listing.output + at) + 1) {
        const char *record = listing.output + at, *tab = strchr(record, '\t');
        char id[COMMIT_TEXT];

        if (tab != NULL && sscanf(record, "%*s %*s %40s", id) == 1) /* "MODE TYPE ID\tPATH" */
            each(context, tab + 1, id);
    }
    child_result_free(&listing);
    return rc;
}

bool git_tree_builds(const struct git_tree *tree, const char *folder)
{
    return sources_is_built(&tree->listing.sources, folder);
}

const struct desired_file *git_tree_files(const struct git_tree *tree, size_t *count)
{
    *count = tree->count;
    return tree->files;
}

void git_tree_free(struct git_tree *tree)
{
    if (tree == NULL)
        return;
    git_listing_free(&tree->listing);
    free(tree->files);
    free(tree);
}
