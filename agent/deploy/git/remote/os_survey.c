/* Gathers what the owner must know before a remote is connected. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/deploy/git/os_git_run.h"
#include "agent/deploy/git/remote/os_connection.h"
#include "agent/sys/os_file.h"

#define UNUSED_KEY "deploy-key" /* in state_dir, from the first survey until a commit has it */
#define KEYGEN_TIMEOUT_MS 30000

/* ---- keys ---- */

/* Runs ssh-keygen, and copies the first line that it prints. */
static int run_keygen(const char *const *argv, char *line, size_t size, struct err *err)
{
    const struct child_spec spec = {
        .argv = argv, .output_max = GIT_SMALL_OUTPUT, .timeout_ms = KEYGEN_TIMEOUT_MS};
    struct child_result result;
    int rc = child_run(&spec, &result, err);

    if (rc == ERR_NOTFOUND)
        return err_set(err, ERR_IO, "ssh is not installed; install the package openssh-client");
    if (rc != ERR_NONE)
        return rc;
    if (result.status != 0)
        rc = child_failed(&result, ERR_IO, err, "run ssh-keygen");
    (void)git_take_line(result.output, line, size);
    child_result_free(&result);
    return rc;
}

/* ssh-keygen does not sync its file, so it writes to run_dir. */
static int make_key(const struct connection_site *site, char key[CONNECTION_KEY_MAX],
                    struct err *err)
{
    char path[PATH_MAX], public_path[PATH_MAX], printed[1];
    const char *const argv[] = {"ssh-keygen", "-q",    "-t", "ed25519", "-N", "",
                                "-C",         "covey", "-f", path,      NULL};
    int rc = os_path_format(path, err, "%s/" UNUSED_KEY, site->run_dir);

    if (rc == ERR_NONE)
        rc = os_path_format(public_path, err, "%s.pub", path);
    if (rc != ERR_NONE)
        return rc;
    (void)unlink(path);
    rc = run_keygen(argv, printed, sizeof printed, err);
    if (rc == ERR_NONE && os_file_read_into(AT_FDCWD, path, 0, key, CONNECTION_KEY_MAX) <= 0)
        rc = err_errno(err, ERR_IO, errno, "read the new deploy key");
    (void)unlink(path);
    (void)unlink(public_path);
    return rc;
}

/* The owner pastes the key between two commands, so both must have the same one. */
static int find_unused_key(const struct connection_site *site, char key[CONNECTION_KEY_MAX],
                           struct err *err)
{
    char path[PATH_MAX];
    int rc = os_path_format(path, err, "%s/" UNUSED_KEY, site->state_dir);

    if (rc != ERR_NONE || os_file_read_into(AT_FDCWD, path, 0, key, CONNECTION_KEY_MAX) > 0)
        return rc;
    rc = make_key(site, key, err);
    return rc == ERR_NONE ? os_file_replace(AT_FDCWD, path, key, strlen(key), 0600, OS_DURABLE, err)
                          : rc;
}

void connection_discard_unused_key(const struct connection_site *site)
{
    char path[PATH_MAX];

    if (os_path_format(path, NULL, "%s/" UNUSED_KEY, site->state_dir) == ERR_NONE)
        (void)unlink(path);
}

/* Reads the host key of @files and its fingerprint. Both are "" if there is none. */
static int read_host_key(const struct connection_files *files, char key[CONNECTION_HOST_KEY_MAX],
                         char fingerprint[SURVEY_FINGERPRINT_MAX], struct err *err)
{
    const char *const argv[] = {"ssh-keygen", "-l", "-f", files->known_hosts, NULL};
    char line[GIT_SUBJECT_MAX] = "";
    int rc;

    if (os_file_read_into(AT_FDCWD, files->known_hosts, O_NOFOLLOW, key, CONNECTION_HOST_KEY_MAX) <
        0)
        return err_errno(err, ERR_IO, errno, "read the remote's host key");
    if (key[0] == '\0')
        return ERR_NONE;
    rc = run_keygen(argv, line, sizeof line, err);
    if (rc == ERR_NONE && sscanf(line, "%*d %63s", fingerprint) != 1)
        rc = err_set(err, ERR_IO, "ssh-keygen has printed no fingerprint");
    return rc;
}

/* ---- the remote ---- */

static int compare_histories(const struct git_repo *repo, const char *head, const char *commit,
                             struct survey *survey, struct err *err)
{
    const struct git_call base = {.args = {"merge-base", head, commit}, .may_deny = true};
    bool is_contained = false, is_related = false;
    int rc = git_is_ancestor(repo, commit, head, &is_contained, err);

    if (rc == ERR_NONE)
        rc = git_finds_any(repo, &base, &is_related, err);
    if (is_contained)
        survey->history = SURVEY_CONTAINED;
    else
        survey->history = is_related ? SURVEY_RELATED : SURVEY_UNRELATED;
    return rc;
}

static int try_remote(const struct git_repo *repo, const struct git_remote *remote,
                      const char *head, char commit[COMMIT_TEXT], struct survey *survey,
                      struct err *err)
{
    int rc = git_fetch_remote(repo, remote, commit, survey->said, err);

    if (rc == ERR_NOTFOUND)
        rc = git_find_remote_branch(repo, remote, survey->other_branch, survey->said, err);
    if (rc != ERR_NONE) {
        survey->state = remote_judge_fetch(survey->said);
        return ERR_NONE;
    }
    survey->said[0] = '\0';
    if (git_try_push(repo, remote, head, survey->said, err) != ERR_NONE)
        survey->state = remote_judge_push(survey->said);
    if (commit[0] == '\0')
        survey->history = survey->other_branch[0] != '\0' ? SURVEY_OTHER_BRANCH : SURVEY_EMPTY;
    return ERR_NONE;
}

/* What the remote would deploy and get. @published is the commit of its branch, or "". */
static int compare_commits(const struct connection_site *site, const struct connection *connection,
                           const char *head, const char published[COMMIT_TEXT],
                           struct survey *survey, struct err *err)
{
    const char *const known[] = {published, ""};
    char local[COMMIT_TEXT], sent[COMMIT_TEXT];
    int rc = ERR_NONE;

    memcpy(local, published, COMMIT_TEXT);
    memcpy(sent, head, COMMIT_TEXT);
    if (connection->is_without_history)
        rc = snapshot_translate(site->repo, head, published, local, err);
    if (rc == ERR_NONE && connection->is_without_history)
        rc = snapshot_write(site->repo, head, published, sent, err);
    if (rc == ERR_NONE && local[0] != '\0')
        rc = compare_histories(site->repo, head, local, survey, err);
    if (rc == ERR_NONE)
        rc = git_find_secret_files(site->repo, sent, known, site->cancel, &survey->secret_files,
                                   err);
    return rc;
}

/* Reads the public key and the known fingerprint, and then forgets the host key. */
static int read_own_keys(const struct connection_site *site, struct connection *connection,
                         struct survey *survey, struct err *err)
{
    struct connection_files files;
    const char *const argv[] = {"ssh-keygen", "-y", "-f", files.key, NULL};
    int rc = connection_write_files(site, connection, &files, err);

    if (rc == ERR_NONE)
        rc = run_keygen(argv, survey->deploy_key, sizeof survey->deploy_key, err);
    if (rc == ERR_NONE)
        rc = read_host_key(&files, connection->host_key, survey->known_fingerprint, err);
    connection_remove_files(&files);
    connection->host_key[0] = '\0';
    return rc;
}

int connection_survey(const struct connection_site *site, struct connection *connection,
                      struct survey *survey, struct err *err)
{
    char head[COMMIT_TEXT], commit[COMMIT_TEXT] = "", web_url[REMOTE_WEB_URL_MAX];
    struct connection_files files;
    int rc = remote_check_url(connection->url, web_url, err);

    *survey = (struct survey){.state = REMOTE_SYNCING};
    if (rc == ERR_NONE)
        rc = git_check_branch(&(struct git_repo){.branch = connection->branch}, err);
    if (rc == ERR_NONE)
        rc = git_head(site->repo, head, err);
    if (rc == ERR_NONE && connection->key[0] == '\0')
        rc = find_unused_key(site, connection->key, err);
    if (rc == ERR_NONE)
        rc = read_own_keys(site, connection, survey, err);
    if (rc != ERR_NONE)
        return rc;
    rc = connection_write_files(site, connection, &files, err);
    if (rc == ERR_NONE)
        rc = try_remote(site->repo, &files.remote, head, commit, survey, err);
    if (rc == ERR_NONE)
        rc = read_host_key(&files, connection->host_key, survey->fingerprint, err);
    connection_remove_files(&files);
    if (rc != ERR_NONE || survey->fingerprint[0] == '\0')
        return rc;
    survey->visibility = git_find_visibility(site->repo, web_url, site->cancel);
    return compare_commits(site, connection, head, commit, survey, err);
}
