/* The bare repository: its folder, settings and hooks. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/deploy/git/os_git_run.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define SCRIPT_MAX 4096
#define CONFIG_MAX (64 * 1024)

static const struct {
    const char *name, *value;
} settings[] = {
    {"receive.denyNonFastForwards", "true"},
    {"receive.denyDeletes", "true"},
    {"receive.advertisePushOptions", "true"},
    {"receive.fsckObjects", "true"},
    {"receive.maxInputSize", "67108864"}, /* GIT_PUSH_MAX */
    /* A push stays one pack: fewer writes to flash than an object each, and synced as a whole. */
    {"receive.unpackLimit", "1"},
    {"core.fsync", "committed"},
    /* Another push holds the lock during that sync, for which Git's 100 ms are often too short. */
    {"core.filesRefLockTimeout", "5000"},
    /* Memory of a small Pi. */
    {"pack.threads", "1"},
    {"pack.windowMemory", "16m"},
};

_Static_assert(GIT_PUSH_MAX == 67108864, "receive.maxInputSize says the same");

/* Whether git's listing ("name\nvalue\0" each, names in lower case) has the setting. */
static bool has_setting(const struct child_result *listing, const char *name, const char *value)
{
    const char *at = listing->output;
    const char *end = listing->output + listing->output_size;
    bool found = false;

    for (; at < end; at += strlen(at) + 1) {
        size_t length = strcspn(at, "\n");

        if (length == strlen(name) && strncasecmp(at, name, length) == 0)
            found = at[length] == '\n' && strcmp(at + length + 1, value) == 0; /* the last counts */
    }
    return found;
}

static int list_settings(const struct git_repo *repo, struct child_result *listing, struct err *err)
{
    struct git_call call = {.args = {"config", "--local", "--list", "-z"},
                            .output_max = CONFIG_MAX};

    return git_run(repo, &call, listing, err);
}

/* One that came out of a backup, or was made before git had a user of its own, is root's, and git
 * refuses what belongs to somebody else. The hooks stay root's: they are no business of that user.
 */
static int give_to_user(const struct git_repo *repo, struct err *err)
{
    struct stat st;

    if (!repo->set_ids || os_stat(repo->path, &st) != 0 || st.st_uid == repo->uid)
        return ERR_NONE;
    if (os_folder_give(repo->path, repo->uid, repo->gid, "hooks", err) != ERR_NONE)
        return err_wrap(err, "give the repository %s to its user", repo->path);
    return ERR_NONE;
}

static int make_folder(const struct git_repo *repo, struct err *err)
{
    struct stat st;

    if (mkdir(repo->path, 0750) != 0) {
        if (errno != EEXIST)
            return err_errno(err, ERR_IO, errno, "cannot create the repository %s", repo->path);
        if (os_stat(repo->path, &st) != 0 || !S_ISDIR(st.st_mode))
            return err_set(err, ERR_IO, "cannot create the repository: %s is not a folder",
                           repo->path);
        return ERR_NONE;
    }
    if (repo->set_ids && lchown(repo->path, repo->uid, repo->gid) != 0)
        return err_errno(err, ERR_IO, errno, "cannot change the owner of %s", repo->path);
    return ERR_NONE;
}

static int create(const struct git_repo *repo, struct err *err)
{
    char branch[GIT_BRANCH_MAX + 32];
    struct git_call call = {
        .args = {"init", "--bare", "--quiet", "--template=", branch, "--", repo->path},
        .no_repository = true};
    int rc = make_folder(repo, err);

    if (rc != ERR_NONE)
        return rc;
    snprintf(branch, sizeof branch, "--initial-branch=%s", repo->branch);
    return git_do(repo, &call, ERR_IO, err, "create the repository");
}

static int apply_settings(const struct git_repo *repo, const struct child_result *listing,
                          struct err *err)
{
    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++) {
        struct git_call call = {
            .args = {"config", "--local", "--replace-all", settings[i].name, settings[i].value}};
        int rc = has_setting(listing, settings[i].name, settings[i].value)
                     ? ERR_NONE
                     : git_do(repo, &call, ERR_IO, err, "configure the repository");

        if (rc != ERR_NONE)
            return rc;
    }
    return ERR_NONE;
}

/* HEAD names the flock's branch, so that a clone checks it out. */
static int apply_head(const struct git_repo *repo, struct err *err)
{
    static const char what[] = "set the repository's HEAD";
    char ref[GIT_BRANCH_MAX + 16], expected[GIT_BRANCH_MAX + 17];
    struct git_call read = {.args = {"symbolic-ref", "-q", "HEAD"}};
    struct git_call write = {.args = {"symbolic-ref", "HEAD", ref}};
    struct child_result result;
    bool same;
    int rc;

    snprintf(ref, sizeof ref, "refs/heads/%s", repo->branch);
    snprintf(expected, sizeof expected, "%s\n", ref);
    rc = git_run(repo, &read, &result, err);
    if (rc != ERR_NONE)
        return rc;
    same = result.status == 0 && strcmp(result.output, expected) == 0;
    child_result_free(&result);
    return same ? ERR_NONE : git_do(repo, &write, ERR_IO, err, what);
}

/* Appends @text in single quotes for sh. */
static void put_quoted(struct text *script, const char *text)
{
    text_put(script, "'");
    for (; *text != '\0'; text++)
        text_put(script, *text == '\'' ? "'\\'%c" : "%c", *text);
    text_put(script, "'");
}

static bool file_holds(int folder, const char *name, const char *text)
{
    char now[SCRIPT_MAX];
    struct stat st;

    return os_file_read_into(folder, name, O_NOFOLLOW, now, sizeof now) == (ssize_t)strlen(text) &&
           strcmp(now, text) == 0 && os_fstatat(folder, name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
           (st.st_mode & 0777) == 0755;
}

/* Writes under another name and renames: a push that comes meanwhile finds a whole script. Links
 * are not followed: the folder may belong to a user with fewer rights than this process. */
static int put_script(int folder, const struct git_hooks *hooks, const char *name, struct err *err)
{
    struct text script = {0};
    int rc = ERR_NONE;

    text_put(&script, "#!/bin/sh\n# Written by agentd when it starts: changes are lost.\nexec ");
    put_quoted(&script, hooks->agentctl);
    text_put(&script, " hook %s --socket ", name);
    put_quoted(&script, hooks->socket);
    text_put(&script, "\n");
    if (script.failed)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    else if (script.size >= SCRIPT_MAX)
        rc = err_set(err, ERR_LIMIT, "paths are too long");
    else if (!file_holds(folder, name, script.data))
        rc = os_file_replace(folder, name, script.data, script.size, 0755, OS_DURABLE, err);
    text_free(&script);
    if (rc != ERR_NONE)
        err_wrap(err, "cannot write the hook %s", name);
    return rc;
}

static int apply_hooks(const struct git_repo *repo, const struct git_hooks *hooks, struct err *err)
{
    static const char *const names[] = {"pre-receive", "post-receive"};
    int rc = ERR_NONE;
    int base, folder;

    base = open(repo->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (base < 0)
        return err_errno(err, ERR_IO, errno, "cannot open %s", repo->path);
    if (mkdirat(base, "hooks", 0755) != 0 && errno != EEXIST) {
        rc = err_errno(err, ERR_IO, errno, "cannot create %s/hooks", repo->path);
        goto err_after_base;
    }
    folder = openat(base, "hooks", O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
    if (folder < 0) {
        rc = err_errno(err, ERR_IO, errno, "cannot open %s/hooks", repo->path);
        goto err_after_base;
    }
    for (size_t i = 0; i < 2 && rc == ERR_NONE; i++)
        rc = put_script(folder, hooks, names[i], err);
    close(folder);
err_after_base:
    close(base);
    return rc;
}

int git_init_bare(const struct git_repo *repo, const struct git_hooks *hooks, struct err *err)
{
    struct child_result listing;
    int rc = git_check_branch(repo, err);

    if (rc == ERR_NONE)
        rc = give_to_user(repo, err);
    if (rc == ERR_NONE)
        rc = list_settings(repo, &listing, err);
    if (rc != ERR_NONE)
        return rc;
    if (listing.status != 0) { /* no repository, or one that was not finished */
        child_result_free(&listing);
        rc = create(repo, err);
        if (rc == ERR_NONE)
            rc = list_settings(repo, &listing, err);
        if (rc != ERR_NONE)
            return rc;
    }
    if (listing.status != 0)
        rc = git_failed(&listing, ERR_IO, err, "read the repository's settings");
    if (rc == ERR_NONE)
        rc = apply_settings(repo, &listing, err);
    child_result_free(&listing);
    if (rc == ERR_NONE)
        rc = apply_head(repo, err);
    if (rc == ERR_NONE && hooks != NULL)
        rc = apply_hooks(repo, hooks, err);
    return rc;
}

int git_init_apps_folder(const struct git_repo *repo, struct err *err)
{
    char path[PATH_MAX];
    struct git_repo folder = *repo;
    int rc = os_path_format(path, err, "%s" GIT_APPS_SUFFIX, repo->path);

    folder.path = path;
    if (rc == ERR_NONE)
        rc = give_to_user(&folder, err);
    return rc == ERR_NONE ? make_folder(&folder, err) : rc;
}
