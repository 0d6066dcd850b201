#include "tools/agentctl/repository/files/diff_lines.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"

#define DIFF_MS 60000
#define OUTPUT_MAX ((size_t)8 * DESIRED_FILE_MAX) /* both files, with a sign before each line */
#define LABEL_MAX (2 * DESIRED_PATH_MAX)

static bool is_same(const struct desired_file *a, const struct desired_file *b)
{
    return a->size == b->size && (a->size == 0 || memcmp(a->data, b->data, a->size) == 0);
}

/* A file whose path is NULL does not exist. */
static void format_label(const char *side, const struct desired_file *file, char label[LABEL_MAX])
{
    snprintf(label, LABEL_MAX, "%s%s", file->path != NULL ? side : "/dev/null",
             file->path != NULL ? file->path : "");
}

static int run_diff(const struct desired_file *from, int from_fd, const struct desired_file *to,
                    struct text *out, struct err *err)
{
    char old[LABEL_MAX], new[LABEL_MAX], path[48];
    const char *const argv[] = {"diff", "-u", "--label", old, "--label", new, path, "-", NULL};
    const struct child_spec spec = {.argv = argv,
                                    .input = to->data,
                                    .input_size = to->size,
                                    .output_max = OUTPUT_MAX,
                                    .timeout_ms = DIFF_MS};
    struct child_result result;
    int rc;

    format_label("a/", from, old);
    format_label("b/", to, new);
    snprintf(path, sizeof path, "/proc/%d/fd/%d", (int)getpid(), from_fd);
    rc = child_run(&spec, &result, err);
    if (rc != ERR_NONE)
        return rc;
    if (result.status > 1)
        rc = child_failed(&result, ERR_IO, err, "diff");
    else if (memchr(result.output, '\0', result.output_size) != NULL) /* diff reads only a block */
        text_put(out, "Binary files %s and %s differ\n", old, new);
    else
        text_append(out, result.output, result.output_size);
    child_result_free(&result);
    return rc;
}

int diff_file(const struct desired_file *from, const struct desired_file *to, struct text *out,
              struct err *err)
{
    int fd, rc;

    if (is_same(from, to))
        return ERR_NONE;
    fd = memfd_create("covey-diff", MFD_CLOEXEC);
    if (fd >= 0 && os_write_all(fd, from->data, from->size))
        rc = run_diff(from, fd, to, out, err);
    else
        rc = err_errno(err, ERR_IO, errno, "create a temporary file for diff");
    if (fd >= 0)
        close(fd);
    return rc;
}

static bool is_workload_file(const char *path)
{
    const char *rest =
        strncmp(path, "apps/", strlen("apps/")) == 0 ? strchr(path + strlen("apps/"), '/') : NULL;

    return rest != NULL && strncmp(rest, "/files/", strlen("/files/")) == 0;
}

static struct desired_file find_file(const struct diff_tree *tree, const char *path)
{
    for (size_t i = 0; i < tree->count; i++)
        if (strcmp(tree->files[i].path, path) == 0)
            return tree->files[i];
    return (struct desired_file){0};
}

static bool has_same_files(const struct desired_workload *a, const struct desired_workload *b)
{
    bool same = a->file_count == b->file_count;

    for (size_t i = 0; same && i < a->file_count; i++)
        same = strcmp(a->files[i].text, b->files[i].text) == 0;
    return same;
}

/* Whether the manifest @path has a workload whose files change. It may hold their text. */
static bool changes_files(const struct desired *from, const struct desired *to, const char *path)
{
    for (size_t i = 0; i < to->workload_count; i++) {
        const struct desired_workload *new = &to->workloads[i];
        const struct desired_workload *old =
            strcmp(new->file, path) == 0 ? desired_workload(from, new->name) : NULL;

        if (old != NULL && !has_same_files(old, new))
            return true;
    }
    return false;
}

int diff_lines(const struct diff_tree *from, const struct diff_tree *to, struct text *out,
               struct err *err)
{
    const struct desired_file none = {0};
    int rc = ERR_NONE;

    for (size_t i = 0; i < to->count && rc == ERR_NONE; i++) {
        const char *path = to->files[i].path;
        struct desired_file old = find_file(from, path);

        if (is_workload_file(path) || changes_files(from->desired, to->desired, path))
            rc = diff_file(&old, &to->files[i], out, err);
    }
    for (size_t i = 0; i < from->count && rc == ERR_NONE; i++)
        if (is_workload_file(from->files[i].path) &&
            find_file(to, from->files[i].path).path == NULL)
            rc = diff_file(&from->files[i], &none, out, err);
    return rc;
}
