/* The fields of a Workload's spec.pair. */
#include "agent/desired/kinds.h"
#include "agent/desired/yaml/formats.h"

#define TIMEOUT_MAX_S 86400

static const struct schema_field hook_fields[] = {
    {.name = "exec",
     .type = SCHEMA_OBJECT,
     .required = true,
     .table = &kind_hook_exec_table,
     .offset = offsetof(struct kind_hook, exec),
     .help = "a program with the workload's user, environment, files and folder"},
    {.name = "timeoutSeconds",
     .type = SCHEMA_INTEGER,
     .high = TIMEOUT_MAX_S,
     .offset = offsetof(struct kind_hook, timeout_s),
     .help = "it fails after this time; 0 means 3600 for follow, 10 for pair, 60 for alone and 5 "
             "for keepsUp"},
    {.name = NULL},
};

static const struct schema_table hook_table = {
    .size = sizeof(struct kind_hook),
    .fields = hook_fields,
};

static const struct schema_field pair_fields[] = {
    {.name = "address",
     .type = SCHEMA_TEXT,
     .format = &format_ipv4,
     .no_restart = true,
     .offset = offsetof(struct kind_pair, address),
     .help = "the virtual IP that routes to the primary; default: a free one from the pool"},
    {.name = "follow",
     .type = SCHEMA_OBJECT,
     .required = true,
     .table = &hook_table,
     .offset = offsetof(struct kind_pair, follow),
     .help = "runs before each start of the standby, and makes its folder a copy of the primary's"},
    {.name = "pair",
     .type = SCHEMA_OBJECT,
     .required = true,
     .table = &hook_table,
     .offset = offsetof(struct kind_pair, pair),
     .help = "makes the primary's commits wait for PAIR_STANDBY, and exits once the standby has "
             "all of them"},
    {.name = "alone",
     .type = SCHEMA_OBJECT,
     .required = true,
     .table = &hook_table,
     .offset = offsetof(struct kind_pair, alone),
     .help =
         "makes this copy accept writes without waiting for a standby; it also promotes a standby"},
    {.name = "keepsUp",
     .type = SCHEMA_OBJECT,
     .required = true,
     .table = &hook_table,
     .offset = offsetof(struct kind_pair, keeps_up),
     .help = "runs on the primary, and exits with 0 if PAIR_STANDBY keeps up and with 1 if not"},
    {.name = NULL},
};

const struct schema_table kind_pair_table = {
    .size = sizeof(struct kind_pair),
    .fields = pair_fields,
};
