/* Finds the source folders of a working copy, and the ids that Git would give them. */
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"
#include "tools/agentctl/repository/files/os_tree.h"

#define UNKNOWN_TREE "0000000000000000000000000000000000000000"
#define GIT_MS 120000

/* Stages the folder $1 in an index and an object folder of its own, so that the repository stays
 * as it is while its ignore rules and line end settings apply. A folder that is in no repository
 * gets a temporary one. */
static const char identify_script[] =
    "t=$(mktemp -d); trap 'rm -rf \"$t\"' EXIT; mkdir \"$t/objects\"\n"
    "if index=$(git rev-parse --path-format=absolute --git-path index); then\n"
    "  export GIT_ALTERNATE_OBJECT_DIRECTORIES=\"$(git rev-parse --path-format=absolute "
    "--git-path objects)\"\n"
    "  [ ! -e \"$index\" ] || cp -p \"$index\" \"$t/index\"\n"
    "else\n"
    "  export GIT_DIR=\"$t/git\" GIT_WORK_TREE=\"$PWD\"; git init -q\n"
    "fi\n"
    "export GIT_INDEX_FILE=\"$t/index\" GIT_OBJECT_DIRECTORY=\"$t/objects\"\n"
    "git --literal-pathspecs add -A -- \"$1\"\n"
    "git write-tree --prefix=\"$(git rev-parse --show-prefix)$1/\"\n";

static int scan_file(int top, const char *path, struct sources *sources, struct err *err)
{
    struct text text;
    int rc;

    if (!sources_may_name(sources, path) ||
        os_file_read(top, path, O_NOFOLLOW, DESIRED_FILE_MAX, &text, NULL) != ERR_NONE)
        return ERR_NONE; /* os_tree_read reports what cannot be read */
    rc = sources_scan(sources, &(struct desired_file){path, text.data, text.size}, err);
    text_free(&text);
    return rc;
}

/* Scans the files of @folder, and appends its subfolders to @queue, each with its zero. */
static int scan_folder(int top, const char *folder, struct text *queue, struct sources *sources,
                       struct err *err)
{
    int fd = openat(top, folder, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;
    const struct dirent *entry;
    int rc = ERR_NONE;

    if (dir == NULL) {
        if (fd >= 0)
            close(fd);
        return ERR_NONE;
    }
    while (rc == ERR_NONE && (entry = readdir(dir)) != NULL) {
        char path[DESIRED_PATH_MAX];
        struct stat st;
        int len = snprintf(path, sizeof path, "%s/%s", folder, entry->d_name);

        if (len < 0 || (size_t)len >= sizeof path || strcmp(entry->d_name, ".") == 0 ||
            strcmp(entry->d_name, "..") == 0 ||
            os_fstatat(top, path, &st, AT_SYMLINK_NOFOLLOW) != 0)
            continue;
        if (S_ISDIR(st.st_mode))
            (void)text_append(queue, path, (size_t)len + 1);
        else if (S_ISREG(st.st_mode))
            rc = scan_file(top, path, sources, err);
    }
    closedir(dir);
    return rc;
}

static int run_for_id(const char *dir, const char *const *argv, struct child_result *result,
                      struct err *err)
{
    const struct child_spec spec = {.argv = argv,
                                    .env = (const char *const *)environ,
                                    .cwd = dir,
                                    .output_max = COMMIT_TEXT,
                                    .timeout_ms = GIT_MS};

    return child_run(&spec, result, err);
}

/* A working copy may have no history. The cluster, which decides, always has it. */
static bool was_pushed(const char *dir, const char *folder)
{
    const char *const argv[] = {"git", SOURCES_FIND_PUSH, "HEAD", "--", folder, NULL};
    struct child_result push;
    bool found;

    if (run_for_id(dir, argv, &push, NULL) != ERR_NONE)
        return false;
    found = push.output_size > 0;
    child_result_free(&push);
    return found;
}

int os_tree_find_sources(const char *dir, int top, struct sources *sources, struct err *err)
{
    char folder[DESIRED_PATH_MAX];
    struct text queue = {0};
    int rc = ERR_NONE;

    (void)text_append(&queue, "apps", sizeof "apps");
    for (size_t at = 0; rc == ERR_NONE && at < queue.size; at += strlen(folder) + 1) {
        snprintf(folder, sizeof folder, "%s", queue.data + at);
        if (sources_is_unclaimed(sources, folder) && was_pushed(dir, folder))
            rc = sources_add_pushed(sources, folder, err);
        else if (!sources_contain(sources, folder))
            rc = scan_folder(top, folder, &queue, sources, err);
    }
    if (rc == ERR_NONE && queue.failed)
        rc = err_set(err, ERR_NOMEM, "find the source folders: %s", err_text(ERR_NOMEM));
    text_free(&queue);
    for (size_t i = 0; i < sources->count; i++) {
        struct stat st;

        if (os_fstatat(top, sources->items[i].folder, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
            S_ISDIR(st.st_mode))
            memcpy(sources->items[i].tree, UNKNOWN_TREE, COMMIT_TEXT);
    }
    return rc;
}

int os_tree_identify_source(const char *dir, struct source *source, struct err *err)
{
    const char *const argv[] = {"sh", "-ec", identify_script, "sh", source->folder, NULL};
    struct child_result result;
    int rc = run_for_id(dir, argv, &result, err);

    if (rc != ERR_NONE)
        return rc;
    if (result.status == 0 && result.output_size == COMMIT_TEXT)
        memcpy(source->tree, result.output, COMMIT_TEXT - 1);
    else
        rc = child_failed(&result, ERR_IO, err, source->folder);
    child_result_free(&result);
    return rc;
}
