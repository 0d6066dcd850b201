#include "agent/deploy/git/three_way/os_git_file.h"

#include <string.h>

#include "agent/deploy/git/os_git_run.h"
#include "agent/deploy/git/three_way/keys.h"
#include "agent/deploy/git/three_way/lines.h"

#define ALL_IS_NEW "\n@@ -0,0 +1,4294967295 @@\n" /* the diff of a file that the base lacks */

static int read_text(const struct git_repo *repo, const struct git_call *call,
                     struct child_result *text, struct err *err)
{
    int rc = git_read(repo, call, text, err, "read a file that both sides have changed");

    if (rc == ERR_LIMIT || (rc == ERR_NONE && strlen(text->output) != text->output_size))
        return ERR_CONFLICT;
    return rc;
}

static int read_blob(const struct git_repo *repo, const char *id, struct child_result *text,
                     struct err *err)
{
    const struct git_call call = {.args = {"cat-file", "blob", id}, .output_max = MERGED_FILE_MAX};

    return read_text(repo, &call, text, err);
}

static int read_diff(const struct git_repo *repo, const char *base, const char *id,
                     struct child_result *diff, struct err *err)
{
    const struct git_call call = {.args = {"diff", "--text", "--no-textconv", "-U0", base, id},
                                  .output_max = 4 * MERGED_FILE_MAX};

    return read_text(repo, &call, diff, err);
}

/* Two commands write their lines beside each other. Which must come first depends on the nesting.
 */
static bool merge_yaml(const char *base, const struct lines_side sides[2], struct text *merged)
{
    for (unsigned first = 0; first < 2; first++) {
        const struct lines_side ordered[2] = {sides[first], sides[1 - first]};
        const char *texts[VERSIONS] = {base, sides[0].text, sides[1].text};

        text_truncate(merged, 0);
        if (!lines_merge(base, ordered, true, merged) || merged->failed)
            return false;
        texts[VERSION_MERGED] = merged->data;
        if (keys_are_merged(texts))
            return true;
    }
    return false;
}

static bool merge_text(const char *path, const char *base, const struct lines_side sides[2],
                       struct text *merged)
{
    if (text_ends_with(path, ".yaml") || text_ends_with(path, ".yml"))
        return merge_yaml(base, sides, merged);
    return lines_merge(base, sides, false, merged);
}

int git_merge_file(const struct git_repo *repo, const char *path, const char *base,
                   const char *const sides[2], struct text *merged, struct err *err)
{
    struct child_result old = {0}, texts[2] = {0}, diffs[2] = {0};
    struct lines_side changes[2];
    bool is_new = base[0] == '\0';
    int rc = is_new ? ERR_NONE : read_blob(repo, base, &old, err);

    for (unsigned side = 0; side < 2 && rc == ERR_NONE; side++) {
        rc = read_blob(repo, sides[side], &texts[side], err);
        if (rc == ERR_NONE && !is_new)
            rc = read_diff(repo, base, sides[side], &diffs[side], err);
        changes[side] =
            (struct lines_side){texts[side].output, is_new ? ALL_IS_NEW : diffs[side].output};
    }
    if (rc == ERR_NONE && !merge_text(path, is_new ? "" : old.output, changes, merged))
        rc = ERR_CONFLICT;
    child_result_free(&old);
    for (unsigned side = 0; side < 2; side++) {
        child_result_free(&texts[side]);
        child_result_free(&diffs[side]);
    }
    if (merged->failed)
        return err_set(err, ERR_NOMEM, "merge a file: %s", err_text(ERR_NOMEM));
    return rc == ERR_CONFLICT ? err_set(err, rc, "both change %.200s", path) : rc;
}
