#include "agent/deploy/git/objects/os_git_listing.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/deploy/git/os_git_run.h"
#include "proto/base/array.h"

/* The folders are entries of the listing until the walk has ended. */
struct walk {
    struct git_reader *reader;
    const char *commit;
    const struct git_part *part;
    struct git_listing *listing;
    size_t level;                    /* the index of the first entry of the deepest level */
    size_t files_size, folders_size; /* counted against GIT_LISTING_MAX */
    size_t manifests_size;           /* counted against DESIRED_TREE_MAX */
};

static int report_no_memory(struct err *err)
{
    return err_set(err, ERR_NOMEM, "cannot read the commit's files: out of memory");
}

static int report_damage(const char *path, struct err *err)
{
    return err_set(err, ERR_IO, "%s: its content cannot be read; the repository is damaged",
                   path[0] != '\0' ? path : "the commit");
}

static int report_too_many(struct err *err)
{
    return err_set(err, ERR_LIMIT, "the commit has more than %d files, or very long paths",
                   DESIRED_FILES_MAX);
}

/* ---- files ---- */

/* Whether a step of the walk is about @file. */
typedef bool file_filter(const struct git_listing *listing, const struct git_file *file);

static bool is_wanted(const struct git_listing *listing, const struct git_file *file)
{
    (void)listing;
    return file->kind == GIT_ENTRY_FILE && desired_wants(file->path);
}

static bool may_be_manifest(const struct git_listing *listing, const struct git_file *file)
{
    return file->kind == GIT_ENTRY_FILE && file->size <= DESIRED_FILE_MAX &&
           sources_may_name(&listing->sources, file->path);
}

static bool lacks_data(const struct git_listing *listing, const struct git_file *file)
{
    (void)listing;
    return file->data == NULL;
}

/* The listing takes the data of @blobs over. */
static int keep_output(struct git_listing *listing, struct git_objects *blobs, struct err *err)
{
    char **grown = (char **)array_grow((void *)listing->outputs, listing->output_count,
                                       &listing->output_room, sizeof *grown);

    if (grown == NULL)
        return report_no_memory(err);
    listing->outputs = grown;
    listing->outputs[listing->output_count++] = blobs->output;
    blobs->output = NULL;
    return ERR_NONE;
}

/* Sets the size, and @with_data the data, of the chosen files from the index @first on. */
static int read_blobs(struct git_reader *reader, struct git_listing *listing, size_t first,
                      file_filter *is_chosen, bool with_data, struct err *err)
{
    struct git_objects blobs = {0};
    size_t total = 0, next = 0;
    int rc;

    for (size_t i = first; i < listing->count; i++)
        if (is_chosen(listing, &listing->files[i])) {
            git_objects_add(&blobs, "%s", listing->files[i].id);
            total += listing->files[i].size;
        }
    rc = with_data ? git_reader_read(reader, &blobs, total, err)
                   : git_reader_identify(reader, &blobs, err);
    for (size_t i = first; rc == ERR_NONE && next < blobs.count; i++) {
        struct git_file *file = &listing->files[i];

        if (!is_chosen(listing, file))
            continue;
        if (blobs.items[next].type != GIT_BLOB)
            rc = report_damage(file->path, err);
        file->size = blobs.items[next].size;
        file->data = blobs.items[next++].data;
    }
    if (rc == ERR_NONE && with_data)
        rc = keep_output(listing, &blobs, err);
    git_objects_free(&blobs);
    return rc;
}

/* Adds the source folders that the manifests of the deepest level name. */
static int scan_manifests(struct walk *walk, struct err *err)
{
    struct git_listing *listing = walk->listing;
    int rc = read_blobs(walk->reader, listing, walk->level, is_wanted, false, err);

    for (size_t i = walk->level; rc == ERR_NONE && i < listing->count; i++) {
        if (may_be_manifest(listing, &listing->files[i]))
            walk->manifests_size += listing->files[i].size;
        if (walk->manifests_size > DESIRED_TREE_MAX)
            rc = err_set(err, ERR_LIMIT, "%s: with it the files of the commit exceed %d bytes",
                         listing->files[i].path, DESIRED_TREE_MAX);
    }
    if (rc == ERR_NONE)
        rc = read_blobs(walk->reader, listing, walk->level, may_be_manifest, true, err);
    for (size_t i = walk->level; rc == ERR_NONE && i < listing->count; i++) {
        const struct git_file *file = &listing->files[i];

        if (file->data != NULL)
            rc = sources_scan(&listing->sources,
                              &(struct desired_file){file->path, file->data, file->size}, err);
    }
    return rc;
}

/* ---- folders ---- */

static int add_entry(struct walk *walk, const char *folder, const struct git_entry *entry,
                     struct err *err)
{
    struct git_listing *listing = walk->listing;
    size_t *counted = entry->kind == GIT_ENTRY_FOLDER ? &walk->folders_size : &walk->files_size;
    size_t size = strlen(folder) + strlen(entry->name) + sizeof "/";
    struct git_file *grown;
    char *path;

    *counted += size + GIT_LISTED_MAX;
    if (*counted > GIT_LISTING_MAX)
        return report_too_many(err);
    path = arena_alloc(&listing->paths, size);
    if (path == NULL)
        return report_no_memory(err);
    grown = array_grow(listing->files, listing->count, &listing->room, sizeof *grown);
    if (grown == NULL)
        return report_no_memory(err);
    listing->files = grown;
    snprintf(path, size, "%s%s%s", folder, folder[0] != '\0' ? "/" : "", entry->name);
    grown[listing->count] = (struct git_file){.path = path, .kind = entry->kind};
    memcpy(grown[listing->count++].id, entry->id, COMMIT_TEXT);
    return ERR_NONE;
}

/* @folder is "" for the root. */
static bool is_listed(const struct walk *walk, const char *folder, const struct git_entry *entry)
{
    static const char *const read_at_root[] = {"cluster.yaml", "apps", DESIRED_BESIDE,
                                               DESIRED_CLUSTERS_ASTRAY, NULL};
    bool is_app = strcmp(folder, "apps") == 0 && entry->kind == GIT_ENTRY_FOLDER;

    if (is_app && walk->part != NULL)
        return walk->part->has_app(walk->part->context, entry->name);
    return folder[0] != '\0' || text_list_has(read_at_root, entry->name);
}

static int add_entries(struct walk *walk, const char *folder, const struct git_object *tree,
                       struct err *err)
{
    struct git_entries entries = git_entries_begin(tree);
    struct git_entry entry;
    int rc = tree->type == GIT_TREE ? ERR_NONE : report_damage(folder, err);

    while (rc == ERR_NONE && git_entries_next(&entries, &entry))
        if (is_listed(walk, folder, &entry))
            rc = add_entry(walk, folder, &entry, err);
    if (entries.is_malformed)
        return err_set(err, ERR_INVALID,
                       "a file is twice in the commit, out of order, or has no plain name");
    return rc;
}

static int read_trees(struct walk *walk, struct git_objects *trees, struct err *err)
{
    int rc = git_reader_read(walk->reader, trees, GIT_LISTING_MAX, err);

    return rc == ERR_LIMIT ? report_too_many(err) : rc;
}

static int enter_root(struct walk *walk, struct err *err)
{
    struct git_objects root = {0};
    int rc;

    git_objects_add(&root, "%s^{tree}", walk->commit);
    rc = read_trees(walk, &root, err);
    if (rc == ERR_NONE && root.items[0].type == GIT_MISSING)
        rc = git_commit_exists(walk->reader->repo, walk->commit, err);
    if (rc == ERR_NONE)
        rc = add_entries(walk, "", &root.items[0], err);
    git_objects_free(&root);
    return rc;
}

/* Adds the pushed folders of the deepest level that no manifest has named. */
static int add_pushed(struct walk *walk, struct err *err)
{
    struct git_listing *listing = walk->listing;
    int rc = ERR_NONE;

    for (size_t i = walk->level; rc == ERR_NONE && i < listing->count; i++) {
        const char *folder = listing->files[i].path;
        const struct git_call call = {.args = {SOURCES_FIND_PUSH, walk->commit, "--", folder},
                                      .commits = {walk->commit}};
        bool was_pushed = false;

        if (listing->files[i].kind == GIT_ENTRY_FOLDER &&
            sources_is_unclaimed(&listing->sources, folder))
            rc = git_finds_any(walk->reader->repo, &call, &was_pushed, err);
        if (was_pushed)
            rc = sources_add_pushed(&listing->sources, folder, err);
    }
    return rc;
}

static bool is_entered(const struct git_listing *listing, const struct git_file *file)
{
    return file->kind == GIT_ENTRY_FOLDER && !sources_contain(&listing->sources, file->path);
}

/* Adds the next level. */
static int enter_folders(struct walk *walk, struct err *err)
{
    struct git_listing *listing = walk->listing;
    struct git_objects trees = {0};
    size_t first = walk->level, next = 0;
    int rc;

    walk->level = listing->count;
    for (size_t i = first; i < walk->level; i++)
        if (is_entered(listing, &listing->files[i]))
            git_objects_add(&trees, "%s", listing->files[i].id);
    rc = read_trees(walk, &trees, err);
    for (size_t i = first; rc == ERR_NONE && next < trees.count; i++)
        if (is_entered(listing, &listing->files[i]))
            rc = add_entries(walk, listing->files[i].path, &trees.items[next++], err);
    git_objects_free(&trees);
    return rc;
}

/* ---- the result ---- */

/* The walk has not seen a source folder that lies outside apps/, or in another one. */
static int identify_sources(struct walk *walk, struct err *err)
{
    const struct git_listing *listing = walk->listing;
    const struct sources *sources = &listing->sources;
    struct git_objects unseen = {0};
    size_t next = 0;
    int rc;

    for (struct source *s = sources->items; s < sources->items + sources->count; s++) {
        const struct git_file *seen = array_find(listing->files, listing->count, sizeof *seen,
                                                 offsetof(struct git_file, path), s->folder);

        if (seen != NULL && seen->kind == GIT_ENTRY_FOLDER)
            memcpy(s->tree, seen->id, COMMIT_TEXT);
        else
            git_objects_add(&unseen, "%s:%s", walk->commit, s->folder);
    }
    rc = git_reader_identify(walk->reader, &unseen, err);
    for (struct source *s = sources->items; rc == ERR_NONE && next < unseen.count; s++) {
        const struct git_object *folder = s->tree[0] == '\0' ? &unseen.items[next++] : NULL;

        if (folder != NULL && folder->type == GIT_TREE)
            memcpy(s->tree, folder->id, COMMIT_TEXT);
    }
    git_objects_free(&unseen);
    return rc;
}

/* A manifest can name a folder that the walk has entered before it. A submodule stays, and is
 * refused, because it may be the source folder itself. */
static void drop_folders_and_sources(struct git_listing *listing)
{
    size_t kept = 0;

    for (size_t i = 0; i < listing->count; i++) {
        const struct git_file *file = &listing->files[i];

        if (file->kind == GIT_ENTRY_SUBMODULE ||
            (file->kind != GIT_ENTRY_FOLDER && !sources_contain(&listing->sources, file->path)))
            listing->files[kept++] = *file;
    }
    listing->count = kept;
}

int git_listing_walk(struct git_reader *reader, const char *commit, const struct git_part *part,
                     struct git_listing *listing, struct err *err)
{
    struct walk walk = {.reader = reader, .commit = commit, .part = part, .listing = listing};
    int rc = git_check_commit(commit, err);

    if (rc == ERR_NONE)
        rc = enter_root(&walk, err);
    while (rc == ERR_NONE && walk.level < listing->count) {
        rc = scan_manifests(&walk, err);
        if (rc == ERR_NONE)
            rc = add_pushed(&walk, err);
        if (rc == ERR_NONE)
            rc = enter_folders(&walk, err);
    }
    if (rc != ERR_NONE)
        return rc;
    array_sort(listing->files, listing->count, sizeof *listing->files,
               offsetof(struct git_file, path));
    rc = identify_sources(&walk, err);
    drop_folders_and_sources(listing);
    return rc;
}

int git_listing_read_data(struct git_reader *reader, struct git_listing *listing, struct err *err)
{
    return read_blobs(reader, listing, 0, lacks_data, true, err);
}

void git_listing_free(struct git_listing *listing)
{
    for (size_t i = 0; i < listing->output_count; i++)
        free(listing->outputs[i]);
    free((void *)listing->outputs);
    free(listing->files);
    sources_free(&listing->sources);
    arena_free(&listing->paths);
}
