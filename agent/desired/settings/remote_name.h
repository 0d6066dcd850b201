/* Where the repository stores its connection to a Git remote (docs/design/remote.md). */
#ifndef COVEY_DESIRED_SETTINGS_REMOTE_NAME_H
#define COVEY_DESIRED_SETTINGS_REMOTE_NAME_H

#define REMOTE_NAME "covey-git-remote" /* of the connection's SealedSecret, and of its app */
#define REMOTE_FOLDER "apps/" REMOTE_NAME

#endif
