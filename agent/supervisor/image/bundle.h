/* Turns an image's configuration and a manifest's wishes into the config.json of the OCI runtime
 * specification. Pure. */
#ifndef COVEY_IMAGE_BUNDLE_H
#define COVEY_IMAGE_BUNDLE_H

#include <jansson.h>
#include <stdint.h>

#include "agent/desired/image/restrictions.h"
#include "proto/base/err.h"

#define BUNDLE_FOLDER "/tmp/bundle"             /* in the private /tmp of agent-image */
#define BUNDLE_MOUNT BUNDLE_FOLDER "/mount-%zu" /* the source of each of its mounts */
#define BUNDLE_RESOLVER BUNDLE_FOLDER "/resolv.conf"
#define BUNDLE_FILTER "run.oci.seccomp_bpf_data" /* the annotation that has it, in base64 */
#define BUNDLE_GROUPS_MAX 64
#define BUNDLE_HOME_MAX 256

/* Those that the member "process" of a bundle may have. Bit n is number n. */
uint64_t bundle_read_capabilities(const json_t *process);

struct bundle_user {
    uint32_t uid, gid;
    uint32_t groups[BUNDLE_GROUPS_MAX];
    size_t group_count;
    char home[BUNDLE_HOME_MAX];
};

/* Looks "USER[:GROUP]" up in the image's @passwd and @group, as Docker does; "" is root. Errors:
 * ERR_INVALID. */
int bundle_find_user(const char *wanted, const char *passwd, const char *group,
                     struct bundle_user *user, struct err *err);

/* Gives @user the groups that the lines @wanted name or number. Errors: ERR_INVALID. */
int bundle_add_groups(const char *wanted, const char *group, struct bundle_user *user,
                      struct err *err);

/* The number of a StopSignal such as "SIGQUIT", "SIGRTMIN+3" or "3"; 0: it is none. */
int bundle_parse_signal(const char *text);

struct bundle_process {
    bool has_init, has_terminal;
    bool drops_entrypoint, drops_cmd; /* those of the image */
    const char *domain, *umask;       /* each may be NULL; the second is octal */
};

struct bundle_order {
    const json_t *config;       /* the member "config" of the image's configuration */
    const char *const *command; /* it may begin with IMAGE_ENTRYPOINT */
    const char *const *env;     /* those with IMAGE_VARIABLE_PREFIX are for the image */
    const struct bundle_user *user;
    const char *root, *hostname;
    const char *cwd, *files, *filter; /* each may be NULL; the filter is in base64 */
    const char *mounts;               /* for container_mount_next, or NULL */
    const char *devices;              /* lines for device_parse, or NULL */
    bool has_read_only_root;
    uint64_t dropped_capabilities, added_capabilities; /* bit n is number n */
    const char *resolver; /* the path of its resolv.conf; NULL: BUNDLE_RESOLVER */
    struct ulimit ulimits[ULIMITS_MAX];
    size_t ulimit_count;
    struct bundle_process process;
};

/* The value for which @word stands (IMAGE_VARIABLE_WORD) among the "NAME=VALUE" of @variables, or
 * else @word. The result is borrowed. */
const char *bundle_fill_word(const json_t *variables, const char *word);

/* The caller releases *@bundle. Errors: ERR_INVALID (there is no command), ERR_NOMEM. */
int bundle_make(const struct bundle_order *order, json_t **bundle, struct err *err);

#endif
