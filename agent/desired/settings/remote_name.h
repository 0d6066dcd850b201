/* Where the repository stores its connection to a Git remote (docs/design/remote.md). */
#ifndef COVEY_DESIRED_SETTINGS_REMOTE_NAME_H
#define COVEY_DESIRED_SETTINGS_REMOTE_NAME_H

#define REMOTE_NAME "covey-git-remote" /* of the connection's SealedSecret, and of its app */
#define REMOTE_FOLDER "apps/" REMOTE_NAME

/* The secret has the remote's branch under one of these keys; the second is for a connection
 * without history. Covey 0.6 would send the history, and cannot use a secret without the first. */
#define CONNECTION_BRANCH "branch"
#define CONNECTION_SNAPSHOT_BRANCH "snapshotBranch"

#endif
