/* The search goes by the files' names, and by the kind of a Kubernetes manifest. It reads commits,
 * because a file that was deleted again is published too. */
#include "agent/deploy/git/os_git_secrets.h"

#include <string.h>

#include "agent/deploy/git/os_git_run.h"
#include "proto/base/text.h"
#include "proto/base/unicode.h"

#define PATHS_MAX ((size_t)256 << 10) /* bytes that Git may list */
#define SEARCH_TIMEOUT_MS (5 * 60 * 1000)
#define LIST_FILES                                                                                 \
    "log", "--format=", "--name-only", "-z", "--full-history", "--no-renames", "--diff-filter=AM", \
        "--ignore-missing"
#define SECRET_NAMES                                                                               \
    ":(glob)**/.env", ":(glob)**/.env.*", "*.env", "*.pem", "*.key", "*.p12", "*.pfx",             \
        ":(glob)**/id_rsa", ":(glob)**/id_ecdsa", ":(glob)**/id_ed25519", ":(glob)**/.netrc",      \
        ":(glob)**/.pgpass", ":(glob)**/credentials.json", ":(glob)**/secrets.json"

static void list_file(struct secret_files *files, const char *path)
{
    char name[DESIRED_PATH_MAX];

    (void)git_take_line(path, name, sizeof name);
    (void)utf8_repair(name);
    files->count++;
    if (strlen(files->names) + strlen(name) + 2 < sizeof files->names)
        text_join(files->names, sizeof files->names, "\n", "%s", name);
}

/* A file that was changed twice is in @paths twice. */
static bool is_repeated(const char *paths, const char *path)
{
    for (; paths < path; paths += strlen(paths) + 1)
        if (strcmp(paths, path) == 0)
            return true;
    return false;
}

static bool is_template(const char *path)
{
    return text_ends_with(path, ".example") || text_ends_with(path, ".sample") ||
           text_ends_with(path, ".dist");
}

int git_find_secret_files(const struct git_repo *repo, const char *head, const char *const known[2],
                          const _Atomic bool *cancel, struct secret_files *files, struct err *err)
{
    const char *first = known[0][0] != '\0' ? known[0] : GIT_ZERO_ID;
    const char *second = known[1][0] != '\0' ? known[1] : GIT_ZERO_ID;
    const struct git_call calls[] = {
        {.args = {LIST_FILES, head, "--not", first, second, "--", SECRET_NAMES}},
        {.args = {LIST_FILES, "-G^kind: *Secret[[:space:]]*$", head, "--not", first, second, "--",
                  "*.yaml", "*.yml"}},
    };

    *files = (struct secret_files){0};
    for (size_t i = 0; i < sizeof calls / sizeof calls[0]; i++) {
        struct git_call call = calls[i];
        struct child_result list;
        int rc;

        call.commits[0] = head;
        call.output_max = PATHS_MAX;
        call.timeout_ms = SEARCH_TIMEOUT_MS;
        call.cancel = cancel;
        rc = git_read(repo, &call, &list, err, "search the history for secrets");
        if (rc != ERR_NONE)
            return rc;
        for (const char *path = list.output; path < list.output + list.output_size;
             path += strlen(path) + 1)
            if (path[0] != '\0' && !is_template(path) && !is_repeated(list.output, path))
                list_file(files, path);
        child_result_free(&list);
    }
    return ERR_NONE;
}
