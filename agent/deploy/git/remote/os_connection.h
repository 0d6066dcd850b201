/* The work of a node with the cluster's connected remote. Each call blocks for as long as the
 * network takes, so they have a thread of their own, and run one at a time. */
#ifndef COVEY_GIT_REMOTE_OS_CONNECTION_H
#define COVEY_GIT_REMOTE_OS_CONNECTION_H

#include <limits.h>

#include "agent/deploy/git/os_git_secrets.h"
#include "agent/deploy/git/remote/os_git_remote.h"

#define CONNECTION_KEY_MAX 1024      /* bytes of an Ed25519 key in OpenSSH's format */
#define CONNECTION_HOST_KEY_MAX 2048 /* bytes of a line of known_hosts */
#define CONNECTION_ID_MAX 32
#define SURVEY_FINGERPRINT_MAX 64

struct connection { /* the values of the SealedSecret; wipe it after use */
    char url[REMOTE_URL_MAX];
    char branch[GIT_BRANCH_MAX];
    char key[CONNECTION_KEY_MAX];
    char host_key[CONNECTION_HOST_KEY_MAX];
    char cluster[CONNECTION_ID_MAX]; /* the only one that may use it */
    char id[CONNECTION_ID_MAX];      /* new with each consent, which so forgets the shared commit */
    char with_secrets[sizeof "yes"]; /* "yes": the consent covers files that look like secrets */
    bool is_without_history;         /* R5 */
};

struct connection_site { /* all borrowed */
    const struct git_repo *repo;
    const char *run_dir, *state_dir;
    const _Atomic bool *cancel;
};

struct connection_files {
    char key[PATH_MAX], known_hosts[PATH_MAX];
    struct git_remote remote;
};

/* Writes the keys where Git's ssh can read them, in run_dir. Without a host key, that of the server
 * is learnt. Call connection_remove_files afterwards, also after an error. */
int connection_write_files(const struct connection_site *site, const struct connection *connection,
                           struct connection_files *files, struct err *err);
void connection_remove_files(const struct connection_files *files);

struct exchange {
    char head[COMMIT_TEXT];      /* the commit that has the connection; no other is sent */
    bool is_rewritten_elsewhere; /* as in remote_facts */
    bool may_push;

    enum remote_state state;  /* the result; REMOTE_BEHIND only without .may_push */
    char commit[COMMIT_TEXT]; /* of the remote's branch; "": it has none, or that is unknown */
    char local[COMMIT_TEXT];  /* the same, or what stands for it in the cluster's history */
    bool has_answered;
    bool has_pushed;
    char said[REMOTE_SAID_MAX];
};

/* Fetches, and pushes if the remote is behind. */
void connection_exchange(const struct connection_site *site, const struct connection *connection,
                         struct exchange *exchange);

/* ---- os_snapshots.c: @published is the commit of the remote's branch, or "" ---- */

/* Writes the commit that gives the remote the files of @head. */
int snapshot_write(const struct git_repo *repo, const char *head, const char *published,
                   char snapshot[COMMIT_TEXT], struct err *err);

/* Finds or writes the commit that stands for @published in the history of @head. */
int snapshot_translate(const struct git_repo *repo, const char *head, const char *published,
                       char local[COMMIT_TEXT], struct err *err);

/* ---- os_survey.c ---- */

enum survey_history {
    SURVEY_UNKNOWN,
    SURVEY_EMPTY,        /* it has no branch */
    SURVEY_OTHER_BRANCH, /* it has branches, but not this one */
    SURVEY_CONTAINED,    /* the cluster has all its commits */
    SURVEY_RELATED,      /* it has further ones */
    SURVEY_UNRELATED,
};

struct survey {
    char deploy_key[CONNECTION_KEY_MAX];      /* the public one */
    char fingerprint[SURVEY_FINGERPRINT_MAX]; /* of the host key; "": the host has not answered */
    char known_fingerprint[SURVEY_FINGERPRINT_MAX]; /* of the one that the connection had */
    enum remote_state state;                        /* REMOTE_SYNCING: the key may read and write */
    char said[REMOTE_SAID_MAX];
    enum survey_history history;
    char other_branch[GIT_BRANCH_MAX];
    enum git_visibility visibility;
    struct secret_files secret_files;
};

/* Finds out what connecting would do, and sends no commit. Gives @connection the server's host key,
 * and this node's unused deploy key unless it has one. Errors: only those of this node. */
int connection_survey(const struct connection_site *site, struct connection *connection,
                      struct survey *survey, struct err *err);

/* GitHub takes a key for one repository only, so the next connection needs a new one. */
void connection_discard_unused_key(const struct connection_site *site);

#endif
