/* Asks Git for the facts that merge_choose needs, and writes its choices as a commit. */
#include "agent/deploy/git/os_git_merge.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/deploy/git/os_git_run.h"
#include "agent/deploy/git/three_way/os_git_file.h"
#include "agent/desired/earlier_steps.h"
#include "agent/desired/parse/sources.h"
#include "agent/desired/protection.h"
#include "agent/desired/settings/settings.h"

#define DIFFERENCES_MAX ((size_t)256 << 10) /* bytes that list the differences of one folder */
#define MODE_TEXT 7
#define MODE_ABSENT "000000"
#define MODE_FOLDER "040000"
#define MODE_SUBMODULE "160000"
#define MODE_FILE "100644"
#define MODE_PROGRAM "100755"
#define APPS "apps/"
#define EXCLUDE ":(exclude)"

struct merging {
    const struct git_repo *repo;
    const char *heads[MERGE_SIDES]; /* sorted, for M5 */
    struct desired *desired[MERGE_SIDES];
    char base[COMMIT_TEXT]; /* "": there are several */
    int64_t time;           /* of the later head */
    char tree[COMMIT_TEXT]; /* begins as that of the first head */
    struct text trailers;
    struct git_failed_versions failed;
    bool may_combine, has_combined; /* M7 */
};

/* An entry of a folder that differs between the sides. */
struct difference {
    char path[DESIRED_PATH_MAX];
    char modes[MERGE_SIDES][MODE_TEXT];
    char ids[MERGE_SIDES][COMMIT_TEXT];
};

/* ---- facts ---- */

int git_find_version(const struct git_repo *repo, const char *head, const char *path,
                     struct merge_version *version, struct err *err)
{
    const struct git_call call = {
        .args = {"--literal-pathspecs", "rev-list", "-1", "--timestamp", head, "--", path},
        .commits = {head}};
    struct child_result result;
    char *id;
    int rc = git_read(repo, &call, &result, err, "find the last change of a folder");

    if (rc != ERR_NONE)
        return rc;
    version->time = strtoll(result.output, &id, 10);
    snprintf(version->commit, sizeof version->commit, "%.40s", id + strspn(id, " "));
    child_result_free(&result);
    return ERR_NONE;
}

struct base_entry {
    char mode[MODE_TEXT], id[COMMIT_TEXT];
};

static int read_base_entry(const struct merging *m, const char *path, struct base_entry *base,
                           struct err *err)
{
    const struct git_call call = {.args = {"--literal-pathspecs", "ls-tree", m->base, "--", path}};
    struct child_result result;
    int rc = git_read(m->repo, &call, &result, err, "read the merge base");

    *base = (struct base_entry){MODE_ABSENT, GIT_ZERO_ID};
    if (rc != ERR_NONE)
        return rc;
    (void)sscanf(result.output, "%6s %*s %40s", base->mode, base->id); /* or the base lacks it */
    child_result_free(&result);
    return ERR_NONE;
}

static bool is_as_base(const struct difference *entry, unsigned side, const struct base_entry *base)
{
    return strcmp(base->mode, entry->modes[side]) == 0 && strcmp(base->id, entry->ids[side]) == 0;
}

static int read_version(const struct merging *m, const struct difference *entry, unsigned side,
                        struct merge_version *version, struct err *err)
{
    const char *head = m->heads[side], *other = m->heads[1 - side];
    const struct git_call changes = {.args = {"--literal-pathspecs", "rev-list", "-1",
                                              "--full-history", "--no-merges", head, "--not", other,
                                              "--", entry->path}};
    struct base_entry base;
    bool is_seen = true;
    int rc = git_find_version(m->repo, head, entry->path, version, err);

    if (rc == ERR_NONE && version->commit[0] != '\0')
        rc = git_is_ancestor(m->repo, version->commit, other, &is_seen, err);
    for (size_t i = 0; i < m->failed.count; i++)
        if (m->failed.hashes[i] == hash64_string(version->commit))
            version->has_failed = true;
    version->exists = strcmp(entry->modes[side], MODE_ABSENT) != 0;
    version->is_unseen = version->has_unseen_changes = !is_seen;
    if (rc == ERR_NONE && is_seen)
        rc = git_finds_any(m->repo, &changes, &version->has_unseen_changes, err);
    if (rc == ERR_NONE && !is_seen && m->base[0] != '\0') {
        rc = read_base_entry(m, entry->path, &base, err);
        version->is_as_base = is_as_base(entry, side, &base);
    }
    return rc;
}

/* The facts that only merge_may_combine needs. */
static int read_pushes(const struct merging *m, const char *app, struct merge_part *part,
                       struct err *err)
{
    char source[DESIRED_PATH_MAX], steps[DESIRED_PATH_MAX];
    const struct git_call compare = {
        .args = {"diff-tree", "-r", "--name-only", m->heads[0], m->heads[1], "--", steps}};
    int rc;

    snprintf(source, sizeof source, APPS "%s/src", app);
    earlier_steps_path(app, steps);
    rc = git_finds_any(m->repo, &compare, &part->differs_in_steps, err);
    for (unsigned side = 0; side < MERGE_SIDES && rc == ERR_NONE; side++) {
        const struct git_call pushes = {
            .args = {SOURCES_FIND_PUSH, m->heads[side], "--not", m->base, "--", source}};

        rc = git_finds_any(m->repo, &pushes, &part->sides[side].has_pushed_code, err);
    }
    return rc;
}

/* Whether @side has changed more of @app than a push writes, which the other side lacks. */
static int find_own_settings(const struct merging *m, const char *app, unsigned side,
                             bool *has_settings, struct err *err)
{
    const char *head = m->heads[side], *other = m->heads[1 - side];
    char folder[DESIRED_PATH_MAX], source[DESIRED_PATH_MAX];
    char manifest[sizeof EXCLUDE + DESIRED_PATH_MAX] = EXCLUDE;
    char steps[sizeof EXCLUDE + DESIRED_PATH_MAX] = EXCLUDE;
    const struct git_call changes = {.args = {"rev-list", "-1", "--full-history", "--no-merges",
                                              head, "--not", other, "--", folder, source, manifest,
                                              steps}};
    const struct git_call compare = {.args = {"diff-tree", "-r", "--name-only", head, other, "--",
                                              folder, source, manifest, steps},
                                     .output_max = DIFFERENCES_MAX};
    int rc;

    snprintf(folder, sizeof folder, APPS "%s", app);
    snprintf(source, sizeof source, EXCLUDE APPS "%s/src", app);
    generated_path(app, manifest + strlen(EXCLUDE));
    earlier_steps_path(app, steps + strlen(EXCLUDE));
    rc = git_finds_any(m->repo, &changes, has_settings, err);
    if (rc == ERR_NONE && *has_settings)
        rc = git_finds_any(m->repo, &compare, has_settings, err);
    return rc;
}

/* Whether @entry is a folder on each side that has it. */
static bool is_folder(const struct difference *entry)
{
    for (unsigned side = 0; side < MERGE_SIDES; side++)
        if (strcmp(entry->modes[side], MODE_FOLDER) != 0 &&
            strcmp(entry->modes[side], MODE_ABSENT) != 0)
            return false;
    return true;
}

/* The app whose folder @entry is, or NULL. */
static const char *find_app(const struct difference *entry)
{
    const char *name = entry->path + strlen(APPS);

    if (!text_starts_with(entry->path, APPS) || !is_folder(entry))
        return NULL;
    return name_valid(name) ? name : NULL;
}

/* ---- the tree ---- */

static int take_second(struct merging *m, const struct difference *entry, struct err *err)
{
    const char *mode = entry->modes[1];
    char kind[MODE_TEXT + sizeof "commit"], before[COMMIT_TEXT];
    struct git_change change = {.path = entry->path, .tree = entry->ids[1]};

    snprintf(kind, sizeof kind, "%s %s", mode,
             strcmp(mode, MODE_SUBMODULE) == 0 ? "commit" : "blob");
    if (strcmp(mode, MODE_ABSENT) == 0)
        change.tree = NULL;
    else if (strcmp(mode, MODE_FOLDER) != 0)
        change.kind = kind;
    memcpy(before, m->tree, sizeof before);
    return git_change_tree(m->repo, before, &change, 1, m->tree, err);
}

/* Calls @each for the entries that differ between two trees, whose path is @prefix. */
static int compare_trees(struct merging *m, const char *prefix, const char *const trees[],
                         int (*each)(struct merging *, const struct difference *, struct err *),
                         struct err *err)
{
    const struct git_call call = {.args = {"diff-tree", "-z", trees[0], trees[1], "--"},
                                  .output_max = DIFFERENCES_MAX};
    struct child_result list;
    int rc = git_read(m->repo, &call, &list, err, "compare two commits");

    if (rc != ERR_NONE)
        return rc;
    for (size_t at = 0; rc == ERR_NONE && at < list.output_size;) {
        const char *header = list.output + at; /* ":MODE MODE ID ID STATUS\0NAME\0" */
        struct difference entry;
        int fields = sscanf(header, ":%6s %6s %40s %40s", entry.modes[0], entry.modes[1],
                            entry.ids[0], entry.ids[1]);

        at += strlen(header) + 1;
        if (fields != 4 || at >= list.output_size) {
            rc = err_set(err, ERR_IO, "cannot compare two commits: git's list is not as expected");
            break;
        }
        if (snprintf(entry.path, sizeof entry.path, "%s%s", prefix, list.output + at) >=
            DESIRED_PATH_MAX)
            rc = err_set(err, ERR_CONFLICT, "a path is too long");
        else
            rc = each(m, &entry, err);
        at += strlen(list.output + at) + 1;
    }
    child_result_free(&list);
    return rc;
}

static int combine_file(struct merging *m, const struct difference *entry, const char *base,
                        struct err *err)
{
    const char *const sides[] = {entry->ids[0], entry->ids[1]};
    struct git_call write = {.args = {"hash-object", "-w", "--stdin"}};
    struct difference result = *entry;
    struct text merged = {0};
    int rc = git_merge_file(m->repo, entry->path, base, sides, &merged, err);

    write.input = merged.data;
    write.input_size = merged.size;
    if (rc == ERR_NONE)
        rc = git_do_for_id(m->repo, &write, result.ids[1], ERR_IO, err, "write a merged file");
    text_free(&merged);
    return rc == ERR_NONE ? take_second(m, &result, err) : rc;
}

/* Gives m->tree both sides' changes of a file or folder. Errors: ERR_CONFLICT. */
static int combine_entry(struct merging *m, const struct difference *entry, struct err *err)
{
    const char *const trees[] = {entry->ids[0], entry->ids[1]}, *mode = entry->modes[0];
    char prefix[DESIRED_PATH_MAX + 1];
    struct base_entry base;
    int rc = read_base_entry(m, entry->path, &base, err);
    bool is_new = strcmp(base.mode, MODE_ABSENT) == 0;
    bool keeps_kind =
        strcmp(mode, entry->modes[1]) == 0 && (is_new || strcmp(mode, base.mode) == 0);

    if (rc != ERR_NONE || is_as_base(entry, 1, &base))
        return rc;
    if (is_as_base(entry, 0, &base))
        return take_second(m, entry, err);
    snprintf(prefix, sizeof prefix, "%s/", entry->path);
    if (keeps_kind && strcmp(mode, MODE_FOLDER) == 0)
        return compare_trees(m, prefix, trees, combine_entry, err);
    if (keeps_kind && (strcmp(mode, MODE_FILE) == 0 || strcmp(mode, MODE_PROGRAM) == 0))
        return combine_file(m, entry, is_new ? "" : base.id, err);
    return err_set(err, ERR_CONFLICT, "both change %.200s", entry->path);
}

static int try_to_combine(struct merging *m, const struct difference *entry,
                          struct merge_part *part, bool *is_combined, struct err *err)
{
    char before[COMMIT_TEXT];
    int rc;

    if (!m->may_combine || m->base[0] == '\0')
        return ERR_NONE;
    rc = read_pushes(m, find_app(entry), part, err);
    if (rc != ERR_NONE || !merge_may_combine(part))
        return rc;
    memcpy(before, m->tree, sizeof before);
    rc = combine_entry(m, entry, err);
    *is_combined = rc == ERR_NONE;
    m->has_combined = m->has_combined || *is_combined;
    if (rc != ERR_CONFLICT && rc != ERR_LIMIT)
        return rc;
    memcpy(m->tree, before, sizeof before);
    return ERR_NONE;
}

static int set_aside(struct merging *m, const char *app, const struct merge_part *part,
                     unsigned side, struct err *err)
{
    bool has_settings = false;
    int rc = find_own_settings(m, app, side, &has_settings, err);

    text_put(&m->trailers, GIT_SET_ASIDE_TRAILER ": %s %s %s\n", app, part->sides[side].commit,
             has_settings ? GIT_SET_ASIDE_SETTINGS : GIT_SET_ASIDE_CODE);
    if (part->sides[1 - side].has_failed)
        text_put(&m->trailers, GIT_FAILED_TRAILER ": %s\n", app);
    return rc;
}

static int merge_part(struct merging *m, const struct difference *entry, struct err *err)
{
    const char *app = find_app(entry);
    struct merge_part part = {.is_app = app != NULL};
    struct merge_choice choice;

    for (unsigned side = 0; side < MERGE_SIDES; side++) {
        int rc = read_version(m, entry, side, &part.sides[side], err);

        if (rc != ERR_NONE)
            return rc;
        part.sides[side].protects_more =
            app != NULL && protection_is_lost(m->desired[side], m->desired[1 - side], app);
    }
    choice = merge_choose(&part);
    if (choice.verdict == MERGE_REFUSED && app != NULL)
        return err_set(err, ERR_CONFLICT, "they differ in who may use %.63s", app);
    if (choice.verdict == MERGE_REFUSED)
        return err_set(err, ERR_CONFLICT, "both change %.200s", entry->path);
    if (choice.verdict == MERGE_SETS_ASIDE) {
        bool is_combined = false;
        int rc = try_to_combine(m, entry, &part, &is_combined, err);

        if (rc == ERR_NONE && !is_combined)
            rc = set_aside(m, app, &part, 1 - choice.side, err);
        if (rc != ERR_NONE || is_combined)
            return rc;
    }
    return choice.side == 1 ? take_second(m, entry, err) : ERR_NONE;
}

static int merge_top_entry(struct merging *m, const struct difference *entry, struct err *err)
{
    bool is_apps = strcmp(entry->path, "apps") == 0;
    bool holds_parts = is_apps || strcmp(entry->path, "src") == 0;
    const char *trees[MERGE_SIDES];

    if (!holds_parts || !is_folder(entry))
        return merge_part(m, entry, err);
    for (unsigned side = 0; side < MERGE_SIDES; side++)
        trees[side] =
            strcmp(entry->modes[side], MODE_ABSENT) == 0 ? GIT_EMPTY_TREE : entry->ids[side];
    return compare_trees(m, is_apps ? APPS : "src/", trees, merge_part, err);
}

/* ---- the commit ---- */

int git_count_bases(const struct git_repo *repo, const char *one, const char *other, size_t *count,
                    char base[COMMIT_TEXT], struct err *err)
{
    const struct git_call call = {
        .args = {"merge-base", "--all", one, other}, .commits = {one, other}, .may_deny = true};
    struct child_result bases;
    int rc = git_read(repo, &call, &bases, err, "find the merge base");

    if (rc != ERR_NONE)
        return rc;
    *count = bases.output_size / COMMIT_TEXT; /* an id, and its line's end */
    if (*count == 1)
        snprintf(base, COMMIT_TEXT, "%.40s", bases.output);
    child_result_free(&bases);
    return ERR_NONE;
}

static int read_heads(struct merging *m, struct err *err)
{
    size_t bases = 0;
    int rc = git_count_bases(m->repo, m->heads[0], m->heads[1], &bases, m->base, err);

    if (rc != ERR_NONE)
        return rc;
    if (bases == 0)
        return err_set(err, ERR_CONFLICT, "they have no commit in common");
    for (unsigned side = 0; side < MERGE_SIDES; side++) {
        struct git_commit info;

        rc = git_describe(m->repo, m->heads[side], &info, err);
        if (rc != ERR_NONE)
            return rc;
        if (info.canary[0] != '\0') /* the merge would reach all nodes without waiting for it */
            return err_set(err, ERR_CONFLICT, "one of them names a canary");
        if (info.time > m->time)
            m->time = info.time;
        rc = git_parse_commit(m->repo, m->heads[side], &m->desired[side], err);
        if (rc != ERR_NONE)
            return rc;
    }
    return ERR_NONE;
}

static int write_merge(const struct merging *m, char merged[COMMIT_TEXT], struct err *err)
{
    struct text text = {0};
    int rc;

    text_put(&text, "tree %s\nparent %s\nparent %s\n", m->tree, m->heads[0], m->heads[1]);
    text_put(&text, "author agentd <agentd@localhost> %" PRId64 " +0000\n", m->time);
    text_put(&text, "committer agentd <agentd@localhost> %" PRId64 " +0000\n", m->time);
    text_put(&text, "\nMerge %.10s and %.10s, which were pushed to different Pis\n", m->heads[0],
             m->heads[1]);
    if (m->trailers.size > 0)
        text_put(&text, "\n%s", m->trailers.data);
    if (text.failed || m->trailers.failed)
        rc = err_set(err, ERR_NOMEM, "merge two commits: %s", err_text(ERR_NOMEM));
    else
        rc = git_write_commit(m->repo, text.data, text.size, merged, err);
    text_free(&text);
    return rc;
}

/* Each side was admitted when it was pushed. Together they may still claim one name or port twice,
 * or remove everything. */
static int check_merge(const struct merging *m, const char *merged, struct err *err)
{
    struct desired *desired = NULL;
    char *warnings = NULL;
    int rc = git_parse_commit(m->repo, merged, &desired, err);

    if (rc == ERR_NONE)
        rc = desired_admit(m->desired[0], desired, false, NULL, &warnings, NULL, err);
    free(warnings);
    desired_free(desired);
    return rc;
}

static int make_merge(struct merging *m, char merged[COMMIT_TEXT], struct err *err)
{
    int rc = git_change_tree(m->repo, m->heads[0], NULL, 0, m->tree, err);

    text_truncate(&m->trailers, 0);
    if (rc == ERR_NONE)
        rc = compare_trees(m, "", m->heads, merge_top_entry, err);
    if (rc == ERR_NONE)
        rc = write_merge(m, merged, err);
    return rc == ERR_NONE ? check_merge(m, merged, err) : rc;
}

int git_merge(const struct git_repo *repo, const char *ours, const char *theirs,
              struct git_failed_versions failed, char merged[COMMIT_TEXT], struct err *err)
{
    struct merging m = {
        .repo = repo, .heads = {ours, theirs}, .failed = failed, .may_combine = true};
    int rc;

    if (strcmp(ours, theirs) > 0) {
        m.heads[0] = theirs;
        m.heads[1] = ours;
    }
    rc = read_heads(&m, err);
    if (rc == ERR_NONE)
        rc = make_merge(&m, merged, err);
    if (m.has_combined && (rc == ERR_INVALID || rc == ERR_LIMIT)) {
        m.may_combine = false;
        rc = make_merge(&m, merged, err);
    }
    desired_free(m.desired[1]);
    desired_free(m.desired[0]);
    text_free(&m.trailers);
    if (rc != ERR_INVALID && rc != ERR_LIMIT)
        return rc;
    err_wrap(err, "their merge is not valid");
    return ERR_CONFLICT;
}
