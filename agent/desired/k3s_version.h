/* Which changes of k3s' version are safe. Kubernetes upgrades its datastore one minor version at a
 * time, and cannot read one that a newer version has written. Pure. */
#ifndef COVEY_DESIRED_K3S_VERSION_H
#define COVEY_DESIRED_K3S_VERSION_H

#include <stdbool.h>
#include <stdint.h>

/* The newest minor version whose sources Covey follows, above all in how it runs Helm. */
#define K3S_KNOWN_VERSION "v1.36"

enum k3s_change {
    K3S_CHANGE_SAFE, /* the same or the next minor version, or one that cannot be parsed */
    K3S_CHANGE_DOWNGRADE,
    K3S_CHANGE_SKIPS_MINOR,
};

/* Both are versions such as "v1.34.3+k3s1", or NULL. */
enum k3s_change k3s_version_change(const char *from, const char *to);

/* Whether @version is of a later minor version than K3S_KNOWN_VERSION. */
bool k3s_version_is_unknown(const char *version);

/* Whether Kubernetes has stopped publishing fixes for the minor version of @version, at the Unix
 * time @now. False for a version that cannot be parsed, or whose end of support is not known. */
bool k3s_version_is_unsupported(const char *version, int64_t now);

#endif
