/* agent.yaml as its table fills it. For config*.c and tools/schema only. */
#ifndef COVEY_CONFIG_WRITTEN_H
#define COVEY_CONFIG_WRITTEN_H

#include "agent/desired/config/config.h"
#include "agent/desired/yaml/schema.h"

struct written_web {
    bool enabled, logs;
    const char *listen;
    const char *const *hosts;
};

struct written_repository {
    const char *path, *branch, *user;
    struct schema_list remotes; /* struct config_remote */
    uint32_t poll_s;
    const char *webhook_secret_file;
};

struct written_logs {
    const char *max_total;
    uint32_t keep_days;
};

/* The file as its table fills it. */
struct written {
    struct config config; /* what needs no conversion */
    const char *listen, *advertise;
    const char *const *join;
    uint32_t lease_min, lease_max; /* indices of config_lease_milliseconds */
    const struct written_web *web;
    const struct written_repository *repository;
    const struct written_logs *logs;
};

extern const struct schema_table config_table; /* fills a struct written */
extern const uint32_t config_lease_milliseconds[];
extern const char *const config_lease_lengths[]; /* the same as people write them */

#endif
