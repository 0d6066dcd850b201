#include "agent/deploy/git/remote/os_connection.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/deploy/git/os_git_run.h"
#include "agent/sys/os_file.h"

#define SHARED_REFS "refs/covey/shared/"
#define PUSHES_MAX 3 /* in one exchange, while others keep moving the remote's branch */

/* ---- the keys ---- */

static int write_private(const struct git_repo *repo, const char *path, const char *text,
                         struct err *err)
{
    int rc = os_file_replace(AT_FDCWD, path, text, strlen(text), 0600, OS_VOLATILE, err);

    if (rc == ERR_NONE && repo->set_ids && lchown(path, repo->uid, repo->gid) != 0)
        return err_errno(err, ERR_IO, errno, "cannot change the owner of %s", path);
    return rc;
}

int connection_write_files(const struct connection_site *site, const struct connection *connection,
                           struct connection_files *files, struct err *err)
{
    int rc;

    files->known_hosts[0] = '\0';
    files->remote = (struct git_remote){.url = connection->url,
                                        .branch = connection->branch,
                                        .key = files->key,
                                        .known_hosts = files->known_hosts,
                                        .hosts = connection->host_key[0] != '\0' ? GIT_HOSTS_ALONE
                                                                                 : GIT_HOSTS_LEARN,
                                        .cancel = site->cancel};
    rc = os_path_format(files->key, err, "%s/remote-key", site->run_dir);
    if (rc == ERR_NONE)
        rc = os_path_format(files->known_hosts, err, "%s/remote-host", site->run_dir);
    if (rc == ERR_NONE)
        rc = write_private(site->repo, files->key, connection->key, err);
    return rc == ERR_NONE ? write_private(site->repo, files->known_hosts, connection->host_key, err)
                          : rc;
}

void connection_remove_files(const struct connection_files *files)
{
    (void)unlink(files->key);
    (void)unlink(files->known_hosts);
}

/* ---- an exchange ---- */

struct shared {
    char ref[sizeof SHARED_REFS + CONNECTION_ID_MAX];
    char commit[COMMIT_TEXT]; /* "": there is none yet */
};

static int read_shared(const struct git_repo *repo, const char *id, struct shared *shared,
                       struct err *err)
{
    int rc;

    snprintf(shared->ref, sizeof shared->ref, SHARED_REFS "%s", id);
    shared->commit[0] = '\0';
    rc = git_resolve(repo, shared->ref, shared->commit, err);
    return rc == ERR_NOTFOUND ? ERR_NONE : rc;
}

/* An idle poll writes nothing to the card. */
static int write_shared(const struct git_repo *repo, struct shared *shared, const char *commit,
                        struct err *err)
{
    const struct git_call call = {.args = {"update-ref", shared->ref, commit}};

    if (commit[0] == '\0' || strcmp(commit, shared->commit) == 0)
        return ERR_NONE;
    memcpy(shared->commit, commit, COMMIT_TEXT);
    return git_do(repo, &call, ERR_IO, err, "note the remote's commit");
}

/* "" is no commit, which every history contains. */
static int find_in_history(const struct git_repo *repo, const char *wanted, const char *commit,
                           bool *is_found, struct err *err)
{
    *is_found = wanted[0] == '\0' || strcmp(wanted, commit) == 0;
    if (*is_found || commit[0] == '\0')
        return ERR_NONE;
    return git_is_ancestor(repo, wanted, commit, is_found, err);
}

static int compare(const struct git_repo *repo, const struct connection *connection,
                   struct shared *shared, struct exchange *exchange, struct err *err)
{
    struct remote_facts facts = {.is_rewritten_elsewhere = exchange->is_rewritten_elsewhere};
    bool has_shared;
    int rc = find_in_history(repo, shared->commit, exchange->commit, &has_shared, err);

    memcpy(exchange->local, exchange->commit, COMMIT_TEXT);
    if (rc == ERR_NONE && connection->is_without_history)
        rc = snapshot_translate(repo, exchange->head, exchange->commit, exchange->local, err);
    if (rc == ERR_NONE)
        rc = find_in_history(repo, exchange->local, exchange->head, &facts.is_contained, err);
    if (rc != ERR_NONE)
        return rc;
    facts.is_equal = strcmp(exchange->local, exchange->head) == 0;
    facts.has_lost_shared = !has_shared;
    exchange->state = remote_compare(&facts);
    return has_shared && facts.is_contained ? write_shared(repo, shared, exchange->commit, err)
                                            : ERR_NONE;
}

/* False: .state says why the remote's commit is unknown. */
static bool fetch(const struct git_repo *repo, const struct git_remote *remote,
                  struct exchange *exchange)
{
    char said[REMOTE_SAID_MAX];
    struct err err;
    int rc;

    exchange->commit[0] = '\0';
    rc = git_fetch_remote(repo, remote, exchange->commit, said, &err);
    exchange->has_answered = rc == ERR_NONE || rc == ERR_NOTFOUND;
    if (exchange->has_answered)
        return true;
    exchange->state = remote_judge_fetch(said);
    /* For another host key, ssh advises editing a file that is written anew each time. */
    snprintf(exchange->said, sizeof exchange->said, "%s",
             exchange->state == REMOTE_HOST_KEY_CHANGED ? "Host key verification failed." : said);
    return false;
}

/* Sets @commit to what the remote is to get. The hook refuses files that look like secrets, but a
 * Pi may have taken one while it did not know of the connection. */
static int prepare_push(const struct connection_site *site, const struct connection *connection,
                        struct exchange *exchange, char commit[COMMIT_TEXT], struct err *err)
{
    const char *const known[] = {exchange->commit, ""};
    struct secret_files files = {0};
    int rc = ERR_NONE;

    memcpy(commit, exchange->head, COMMIT_TEXT);
    if (connection->is_without_history)
        rc = snapshot_write(site->repo, exchange->head, exchange->commit, commit, err);
    if (rc == ERR_NONE && strcmp(connection->with_secrets, "yes") != 0)
        rc = git_find_secret_files(site->repo, commit, known, site->cancel, &files, err);
    if (rc == ERR_NONE && files.count > 0) {
        exchange->state = REMOTE_NEEDS_CONSENT;
        snprintf(exchange->said, sizeof exchange->said, "%s", files.names);
    }
    return rc;
}

/* Every Pi pushes the same commits, so a push often loses a race. Servers have many words for that,
 * but it is a refusal only if the branch has not moved. */
static int converge(const struct connection_site *site, const struct connection *connection,
                    const struct git_remote *remote, struct exchange *exchange, struct err *err)
{
    const struct git_repo *repo = site->repo;
    struct shared shared;
    char before[COMMIT_TEXT] = "", sent[COMMIT_TEXT] = "";
    int rc = read_shared(repo, connection->id, &shared, err);

    for (int pushes = 0; rc == ERR_NONE && fetch(repo, remote, exchange); pushes++) {
        if (pushes > 0 && strcmp(before, exchange->commit) == 0) {
            exchange->state = remote_judge_push(exchange->said);
            break;
        }
        exchange->said[0] = '\0';
        rc = compare(repo, connection, &shared, exchange, err);
        if (rc == ERR_NONE && exchange->state == REMOTE_BEHIND && exchange->may_push)
            rc = prepare_push(site, connection, exchange, sent, err);
        if (rc != ERR_NONE || exchange->state != REMOTE_BEHIND || !exchange->may_push)
            break;
        if (pushes == PUSHES_MAX) {
            exchange->state = REMOTE_SYNCING;
            break;
        }
        memcpy(before, exchange->commit, sizeof before);
        if (git_push_remote(repo, remote, sent, exchange->said, err) == ERR_NONE) {
            exchange->has_pushed = true;
            memcpy(exchange->commit, sent, COMMIT_TEXT);
            return compare(repo, connection, &shared, exchange, err);
        }
    }
    return rc;
}

void connection_exchange(const struct connection_site *site, const struct connection *connection,
                         struct exchange *exchange)
{
    struct connection_files files;
    struct err err;
    int rc = connection_write_files(site, connection, &files, &err);

    if (rc == ERR_NONE)
        rc = converge(site, connection, &files.remote, exchange, &err);
    connection_remove_files(&files);
    if (rc == ERR_NONE)
        return;
    exchange->state = REMOTE_UNREACHABLE;
    snprintf(exchange->said, sizeof exchange->said, "%s", err.text);
}
