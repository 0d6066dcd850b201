#include "agent/k3s/manifest/os_render.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/desired/parse/sources.h"
#include "agent/k3s/manifest/locate.h"
#include "agent/k3s/manifest/os_digest.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define TIMEOUT_MS 60000 /* for Git, and for kustomize per folder */
#define TREE RENDER_TREE
#define INDEX "index"          /* Git's index of the checkout */
#define CACHE "rendered"       /* cached kustomize output of the previous commit */
#define NEXT_CACHE "rendering" /* the output that this commit has used */
#define DEPTH_MAX 32
#define PATH_MAX_BYTES 4096

static void format_path(const struct render *render, const char *first, const char *second,
                        char path[PATH_MAX_BYTES])
{
    snprintf(path, PATH_MAX_BYTES, "%s/%s%s%s", render->folder, first, second[0] != '\0' ? "/" : "",
             second);
}

/* ---- checkout ---- */

static int run_as_owner(const struct render *render, const char *const *argv,
                        const char *const *env, struct child_result *result, struct err *err)
{
    const struct child_spec spec = {.argv = argv,
                                    .env = env,
                                    .cwd = render->folder,
                                    .set_ids = geteuid() == 0,
                                    .uid = render->uid,
                                    .gid = render->gid,
                                    .output_max = RENDER_OUTPUT_MAX,
                                    .timeout_ms = TIMEOUT_MS};

    return child_run(&spec, result, err);
}

static int make_folder(const struct render *render, const char *name, struct err *err)
{
    char path[PATH_MAX_BYTES];

    format_path(render, name, "", path);
    if (mkdir(path, 0700) != 0 && errno != EEXIST)
        return err_errno(err, ERR_IO, errno, "create the folder %s", path);
    if (geteuid() == 0 && chown(path, render->uid, render->gid) != 0)
        return err_errno(err, ERR_IO, errno, "change the owner of the folder %s", path);
    return ERR_NONE;
}

int render_open(struct render *render, const char *commit, struct err *err)
{
    char git_dir[PATH_MAX_BYTES], tree[PATH_MAX_BYTES], index[PATH_MAX_BYTES + 32];
    const char *const argv[] = {"git",       git_dir,   tree, "-c",   "core.hooksPath=/dev/null",
                                "read-tree", "--reset", "-u", commit, NULL};
    const char *const env[] = {("PATH=" CHILD_PATH),
                               "LC_ALL=C.UTF-8",
                               "GIT_CONFIG_NOSYSTEM=1",
                               "GIT_CONFIG_GLOBAL=/dev/null",
                               "GIT_NO_REPLACE_OBJECTS=1",
                               index,
                               NULL};
    struct child_result result;
    struct stat of;
    int rc;

    if (os_stat(render->repository, &of) != 0)
        return err_errno(err, ERR_IO, errno, "find the repository %s", render->repository);
    render->uid = of.st_uid;
    render->gid = of.st_gid;
    render->overlays = 0;
    snprintf(render->commit, sizeof render->commit, "%s", commit);
    rc = make_folder(render, "", err);
    if (rc == ERR_NONE)
        rc = make_folder(render, TREE, err);
    if (rc == ERR_NONE)
        rc = make_folder(render, CACHE, err);
    if (rc == ERR_NONE)
        rc = make_folder(render, NEXT_CACHE, err);
    if (rc != ERR_NONE)
        return rc;
    snprintf(git_dir, sizeof git_dir, "--git-dir=%s", render->repository);
    snprintf(tree, sizeof tree, "--work-tree=%s/" TREE, render->folder);
    snprintf(index, sizeof index, "GIT_INDEX_FILE=%s/" INDEX, render->folder);
    rc = run_as_owner(render, argv, env, &result, err);
    if (rc != ERR_NONE)
        return rc;
    if (result.status != 0)
        rc = child_failed(&result, ERR_IO, err, "read the commit");
    child_result_free(&result);
    return rc;
}

int render_was_pushed(const struct render *render, const char *folder, bool *was_pushed,
                      struct err *err)
{
    const char *const argv[] = {
        "git",  "--git-dir", render->repository, SOURCES_FIND_PUSH, render->commit, "--",
        folder, NULL};
    struct child_result push;
    int rc = run_as_owner(render, argv, NULL, &push, err);

    if (rc != ERR_NONE)
        return rc;
    if (push.status == 0)
        *was_pushed = push.output_size > 0;
    else
        rc = child_failed(&push, ERR_IO, err, "read the history of a source folder");
    child_result_free(&push);
    return rc;
}

bool render_is_behind(const struct render *render, const char *other, const char *commit,
                      bool *behind)
{
    const char *const argv[] = {"git",        "--git-dir",     render->repository,
                                "merge-base", "--is-ancestor", "--end-of-options",
                                commit,       other,           NULL};
    struct render owner = {.folder = "/"};
    struct child_result result;
    struct err ignored;
    struct stat of;

    if (os_stat(render->repository, &of) != 0)
        return false;
    owner.uid = of.st_uid;
    owner.gid = of.st_gid;
    if (run_as_owner(&owner, argv, NULL, &result, &ignored) != ERR_NONE)
        return false;
    *behind = result.status == 1; /* 128: an unknown commit, which is newer or from elsewhere */
    child_result_free(&result);
    return true;
}

void render_close(struct render *render)
{
    char cached[PATH_MAX_BYTES], next[PATH_MAX_BYTES];

    format_path(render, CACHE, "", cached);
    format_path(render, NEXT_CACHE, "", next);
    if (os_folder_remove(cached, NULL) == ERR_NONE)
        rename(next, cached);
}

json_t *render_list(const struct render *render, const char *path)
{
    char folder[PATH_MAX_BYTES], file[2 * PATH_MAX_BYTES];
    struct dirent **entries = NULL;
    json_t *list;
    int count;

    format_path(render, TREE, path, folder);
    count = scandir(folder, &entries, NULL, alphasort);
    if (count < 0)
        return NULL;
    list = json_array();
    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name;
        struct stat of;
        snprintf(file, sizeof file, "%s/%s", folder, name);
        if (name[0] != '.' && os_lstat(file, &of) == 0 &&
            (S_ISREG(of.st_mode) || S_ISDIR(of.st_mode)))
            json_array_append_new(list, json_sprintf("%s%s", name, S_ISDIR(of.st_mode) ? "/" : ""));
        free(entries[i]);
    }
    free((void *)entries);
    return list;
}

bool render_join(const char *folder, const json_t *name, char path[RENDER_PATH_MAX])
{
    const char *text = json_string_value(name);

    return snprintf(path, RENDER_PATH_MAX, "%s%s%.*s", folder, folder[0] != '\0' ? "/" : "",
                    (int)strcspn(text, "/"), text) < RENDER_PATH_MAX;
}

json_t *render_find(const struct render *render, const char *path, int depth,
                    json_t *(*list)(const struct render *render, const char *path))
{
    json_t *names = list(render, path), *name;
    json_t *files = names != NULL ? json_array() : json_pack("[s]", path);
    char inner[RENDER_PATH_MAX];
    size_t at;

    json_array_foreach(depth >= 0 ? names : NULL, at, name)
    {
        json_t *more =
            render_join(path, name, inner) ? render_find(render, inner, depth - 1, list) : NULL;
        json_array_extend(files, more);
        json_decref(more);
    }
    json_decref(names);
    return files;
}

static char *read_file(const char *path, size_t max, size_t *size)
{
    struct text text = {0};
    int rc = os_file_read(AT_FDCWD, path, O_NOFOLLOW, max, &text, NULL);

    *size = text.size;
    return rc == ERR_NONE ? text.data : NULL;
}

char *render_text(const struct render *render, const char *path, size_t *size)
{
    char file[PATH_MAX_BYTES];

    format_path(render, TREE, path, file);
    return read_file(file, RENDER_FILE_MAX, size);
}

bool render_put(const struct render *render, const char *path, const json_t *value)
{
    char file[PATH_MAX_BYTES];

    format_path(render, TREE, path, file);
    if (value == NULL)
        return unlink(file) == 0;
    return json_dump_file(value, file, JSON_COMPACT) == 0 && chmod(file, 0644) == 0;
}

/* ---- kustomize ---- */

/* Sets @folder to the folder to render: @path itself, or a generated one that applies @overlay to
 * it. */
static int write_overlay(struct render *render, const char *path, const json_t *overlay,
                         char folder[PATH_MAX_BYTES], struct err *err)
{
    char name[64], file[PATH_MAX_BYTES + 32], base[RENDER_PATH_MAX + 16];
    json_t *whole;
    int rc;

    format_path(render, TREE, path, folder);
    if (overlay == NULL)
        return ERR_NONE;
    snprintf(name, sizeof name, "overlay-%d", render->overlays++);
    rc = make_folder(render, name, err);
    if (rc != ERR_NONE)
        return rc;
    format_path(render, name, "", folder);
    snprintf(file, sizeof file, "%s/kustomization.yaml", folder);
    snprintf(base, sizeof base, "../" TREE "/%s", path);
    whole = json_deep_copy(overlay);
    json_object_set_new(whole, "resources", json_pack("[s]", base));
    if (json_dump_file(whole, file, JSON_COMPACT) != 0)
        rc = err_errno(err, ERR_IO, errno, "write %s", file);
    else if (chmod(file, 0644) != 0)
        rc = err_errno(err, ERR_IO, errno, "open %s", file);
    json_decref(whole);
    return rc;
}

/* Shortens kustomize's error. It repeats the full path of the checkout and lists every way in which
 * it tried to load a resource; the first is the one that the user meant. */
static int explain_failure(const struct render *render, const struct child_result *result,
                           struct err *err)
{
    static const char first[] = "accumulation err='";
    char text[CHILD_ERRORS_MAX], tree[PATH_MAX_BYTES];
    const char *errors = result->errors;
    char *at, *begin, *end;

    if (strstr(result->errors, "extracting data") != NULL)
        return err_set(err, ERR_IO, "k3s has not unpacked its programs yet");
    /* k3s first logs that this user cannot read its configuration. */
    while (strncmp(errors, "time=", 5) == 0 && (end = strchr(errors, '\n')) != NULL &&
           end[1] != '\0')
        errors = end + 1;
    snprintf(text, sizeof text, "%s", errors);
    format_path(render, TREE, "", tree);
    while ((at = strstr(text, tree)) != NULL) {
        const char *rest = at + strlen(tree);
        rest += *rest == '/';
        memmove(at, rest, strlen(rest) + 1);
    }
    begin = strncmp(text, "error: ", 7) == 0 ? text + 7 : text;
    if ((at = strstr(begin, first)) != NULL)
        begin = at + strlen(first);
    if ((end = strstr(begin, ": must build at directory")) != NULL)
        *end = '\0';
    for (char *byte = begin; *byte != '\0'; byte++)
        if ((unsigned char)*byte < ' ')
            *byte = ' ';
    return err_set(err, ERR_INVALID, "kustomize: %.300s", begin);
}

/* k3s unpacks its programs at the first start of a version. Until then it would unpack a second
 * copy below HOME, or without one into the working directory, which is in memory, and would keep
 * using that. With a HOME that does not exist it fails instead, and rendering is retried. */
static const char *const kustomize_env[] = {("PATH=" CHILD_PATH), "LC_ALL=C.UTF-8",
                                            "HOME=/nonexistent", NULL};

int render_kustomize(struct render *render, const char *path, const json_t *overlay, char **text,
                     struct err *err)
{
    char folder[PATH_MAX_BYTES], cached[PATH_MAX_BYTES], next[PATH_MAX_BYTES], name[24];
    const char *const by_k3s[] = {render->k3s, "kubectl", "kustomize", folder, NULL};
    const char *const by_kubectl[] = {render->k3s, "kustomize", folder, NULL};
    const char *slash = strrchr(render->k3s, '/');
    const char *const *argv = slash != NULL && strcmp(slash, "/kubectl") == 0 ? by_kubectl : by_k3s;
    char *over = overlay != NULL ? json_dumps(overlay, JSON_COMPACT | JSON_SORT_KEYS) : NULL;
    struct child_result result;
    uint64_t digest = digest_rendered(render, path, over != NULL ? over : "");
    size_t size;
    int rc;

    free(over);
    snprintf(name, sizeof name, "%016" PRIx64, digest);
    format_path(render, CACHE, name, cached);
    format_path(render, NEXT_CACHE, name, next);
    rename(cached, next); /* fails harmlessly on a cache miss */
    *text = read_file(next, RENDER_OUTPUT_MAX, &size);
    if (*text != NULL)
        return ERR_NONE;
    rc = write_overlay(render, path, overlay, folder, err);
    if (rc == ERR_NONE)
        rc = run_as_owner(render, argv, kustomize_env, &result, err);
    if (rc != ERR_NONE)
        return rc == ERR_NOTFOUND ? err_set(err, rc, "%s is not installed", render->k3s) : rc;
    if (result.status != 0) {
        rc = explain_failure(render, &result, err);
    } else {
        /* If caching fails, the folder is rendered again next time. */
        (void)os_file_replace(AT_FDCWD, next, result.output, result.output_size, 0600, OS_VOLATILE,
                              NULL);
        *text = strdup(result.output);
    }
    child_result_free(&result);
    return rc != ERR_NONE || *text != NULL ? rc
                                           : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
}

/* ---- locations ---- */

void render_locate(const struct render *render, const char *path, const char *kind,
                   const char *name, const char *field, char *place, size_t size)
{
    json_t *files = render_find(render, path, DEPTH_MAX - 1, render_list);
    int line = 0;

    snprintf(place, size, "%s", path);
    for (size_t i = 0, length; line == 0 && i < json_array_size(files); i++) {
        const char *file = json_string_value(json_array_get(files, i));
        char *text = strstr(file, ".y") != NULL ? render_text(render, file, &length) : NULL;

        line = text != NULL ? locate_line(text, length, kind, name, field) : 0;
        if (line > 0)
            snprintf(place, size, "%s:%d", file, line);
        free(text);
    }
    json_decref(files);
}
