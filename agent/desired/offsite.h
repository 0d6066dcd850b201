/* spec.offsite of cluster.yaml: the restic repository outside the cluster. Pure. */
#ifndef COVEY_DESIRED_OFFSITE_H
#define COVEY_DESIRED_OFFSITE_H

#include <stdbool.h>
#include <stdint.h>

#define OFFSITE_REPOSITORY_MAX 500    /* bytes of spec.offsite.repository */
#define OFFSITE_SCHEDULE "30 3 * * *" /* an hour after the nightly dumps */

/* The secret that add offsite makes, and its app. It stays after destroy offsite. */
#define OFFSITE_NAME "offsite"
#define OFFSITE_SECRET_FILE "apps/" OFFSITE_NAME "/secret.yaml"

/* The keys of the secret. Those with the prefix become restic's environment. */
#define OFFSITE_PASSWORD "password"
#define OFFSITE_SSH_KEY "ssh-key"
#define OFFSITE_ENV_PREFIX "AWS_"

struct desired_offsite {
    const char *repository;
    const char *secret;
    const char *node;      /* NULL: each holder of the cluster key */
    const char *schedule;  /* never NULL after desired_parse */
    const char *time_zone; /* NULL: UTC */
    const char *max_rate;  /* as written; NULL: no limit */
    int line;
};

struct schema_table;
extern const struct schema_table kind_offsite_table; /* fills a struct desired_offsite */

bool offsite_is_repository(const char *text); /* it is a valid spec.offsite.repository */

/* Whether the node @name makes the backups. @offsite may be NULL. */
bool offsite_is_for(const struct desired_offsite *offsite, const char *name, bool holds_key);

/* The secret that spec.offsite names, or else the one that ended backups have left; or NULL. */
struct desired;
const struct desired_secret *offsite_find_secret(const struct desired *desired);

/* Changes with each setting; 0 for NULL. */
uint64_t offsite_hash(const struct desired_offsite *offsite);

#endif
