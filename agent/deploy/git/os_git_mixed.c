#include "agent/deploy/git/os_git_mixed.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct origin {
    const struct recipe *recipe;
    const char *commit;
};

static bool is_from_origin(const void *context, const char *app)
{
    const struct origin *origin = context;
    char folder[DESIRED_PATH_MAX];

    snprintf(folder, sizeof folder, "apps/%s/", app);
    return strcmp(recipe_find_source(origin->recipe, folder), origin->commit) == 0;
}

/* Adds the files that @recipe takes from @commit. */
static int add_commit(const struct git_repo *repo, const struct recipe *recipe, const char *commit,
                      bool is_partial, struct git_mixed *mixed, struct err *err)
{
    const struct git_part part = {is_from_origin, &(struct origin){recipe, commit}};
    const struct desired_file *files;
    struct desired_file *grown;
    size_t count;
    int rc = git_read_part(repo, commit, is_partial ? &part : NULL,
                           &mixed->trees[mixed->tree_count], err);

    if (rc != ERR_NONE)
        return rc;
    files = git_tree_files(mixed->trees[mixed->tree_count++], &count);
    grown = realloc(mixed->files, (mixed->count + count + 1) * sizeof *grown);
    if (grown == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    mixed->files = grown;
    for (size_t i = 0; i < count; i++)
        if (strcmp(recipe_find_source(recipe, files[i].path), commit) == 0)
            mixed->files[mixed->count++] = files[i];
    return ERR_NONE;
}

/* A source may be another node's word, so only what the branch has accepted counts. */
static int check_source(const struct git_repo *repo, const struct app_source *source,
                        const char *head, struct err *err)
{
    bool is_earlier = false;
    int rc = git_is_ancestor(repo, source->commit, head, &is_earlier, err);

    if (rc == ERR_NOTFOUND || (rc == ERR_NONE && !is_earlier))
        return err_set(err, ERR_INVALID, "the revision %.10s of %s is not in the history of %.10s",
                       source->commit, source->app, head);
    return rc;
}

static bool needs_reading(const struct recipe *recipe, size_t at)
{
    const char *commit = recipe->sources[at].commit;

    for (size_t i = 0; i < at; i++)
        if (strcmp(recipe->sources[i].commit, commit) == 0)
            return false;
    return commit[0] != '\0' && strcmp(commit, recipe->head) != 0;
}

static int read_commits(const struct git_repo *repo, const struct recipe *recipe, bool is_partial,
                        struct git_mixed *mixed, struct err *err)
{
    int rc;

    *mixed = (struct git_mixed){.trees = calloc(recipe->count + 1, sizeof(struct git_tree *))};
    if (mixed->trees == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    rc = add_commit(repo, recipe, recipe->head, is_partial, mixed, err);
    for (size_t i = 0; rc == ERR_NONE && i < recipe->count; i++) {
        if (!needs_reading(recipe, i))
            continue;
        rc = check_source(repo, &recipe->sources[i], recipe->head, err);
        if (rc == ERR_NONE)
            rc = add_commit(repo, recipe, recipe->sources[i].commit, is_partial, mixed, err);
    }
    return rc;
}

int git_mixed_read(const struct git_repo *repo, const struct recipe *recipe,
                   struct git_mixed *mixed, struct err *err)
{
    return read_commits(repo, recipe, false, mixed, err);
}

int git_mixed_read_part(const struct git_repo *repo, const struct recipe *recipe,
                        struct git_mixed *mixed, struct err *err)
{
    return read_commits(repo, recipe, true, mixed, err);
}

void git_mixed_free(struct git_mixed *mixed)
{
    for (size_t t = 0; t < mixed->tree_count; t++)
        git_tree_free(mixed->trees[t]);
    free(mixed->trees);
    free(mixed->files);
}
