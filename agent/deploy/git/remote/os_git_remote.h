/* Runs Git against another repository. No call moves a branch of this one, or asks anybody
 * anything. Threads and errors are as in os_git.h; ERR_UNREACHABLE has Git's words.
 *
 * @said may be NULL. After a failure it has what was printed, or else the error's text. */
#ifndef COVEY_GIT_REMOTE_OS_GIT_REMOTE_H
#define COVEY_GIT_REMOTE_OS_GIT_REMOTE_H

#include "agent/deploy/git/os_git.h"
#include "agent/deploy/git/remote/remote.h"

#define GIT_TRANSFER_TIMEOUT_MS (10 * 60 * 1000) /* a silent server times out much earlier */

struct git_remote {
    const char *url; /* https, ssh or file */
    const char *branch;
    const char *key;         /* deploy key: path of a private SSH key; NULL: none */
    const char *ca_file;     /* path of certificates for https; NULL: the system's */
    const char *known_hosts; /* path; NULL: a host that is new is trusted once, and remembered */
    enum {
        GIT_HOSTS_WITH_SYSTEM, /* the system's known hosts count too */
        GIT_HOSTS_ALONE,
        GIT_HOSTS_LEARN, /* alone, and a new host is added to .known_hosts */
    } hosts;
    const _Atomic bool *cancel; /* as in child_spec */
};

/* Brings the objects of the remote's branch here. Errors: ERR_NOTFOUND (it has no such branch). */
int git_fetch_remote(const struct git_repo *repo, const struct git_remote *remote,
                     char commit[COMMIT_TEXT], char *said, struct err *err);

/* Moves the remote's branch forward to @commit, and never by force. */
int git_push_remote(const struct git_repo *repo, const struct git_remote *remote,
                    const char *commit, char *said, struct err *err);

/* Asks whether the key may push, and sends nothing. The rules of a branch are not tried. */
int git_try_push(const struct git_repo *repo, const struct git_remote *remote, const char *commit,
                 char *said, struct err *err);

/* Names the remote's default branch, or else its first one. "": it has none. */
int git_find_remote_branch(const struct git_repo *repo, const struct git_remote *remote,
                           char branch[GIT_BRANCH_MAX], char *said, struct err *err);

enum git_visibility { GIT_VISIBILITY_UNKNOWN, GIT_PRIVATE, GIT_PUBLIC };

/* Tries to read the https address @url without a login. */
enum git_visibility git_find_visibility(const struct git_repo *repo, const char *url,
                                        const _Atomic bool *cancel);

#endif
