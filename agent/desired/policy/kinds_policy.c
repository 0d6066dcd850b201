/* The fields of spec.networkPolicy. */
#include <string.h>

#include "agent/desired/policy/policy.h"
#include "agent/desired/yaml/formats.h"

static bool is_app_or_all(const char *text)
{
    return strcmp(text, POLICY_EVERY_APP) == 0 || name_valid(text);
}

static const struct schema_format format_apps = {
    .expected = "the name of an app, or \"*\" for every app",
    .pattern = "^([*]|[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?)$",
    .check = is_app_or_all,
};

static const struct schema_field ingress_fields[] = {
    {.name = "from",
     .type = SCHEMA_TEXTS,
     .required = true,
     .high = POLICY_APPS_MAX,
     .format = &format_apps,
     .unordered = true,
     .offset = offsetof(struct kind_ingress, from),
     .help = "the apps that may connect, besides its own and linked ones"},
    {.name = NULL},
};

static const struct schema_table ingress_table = {
    .size = sizeof(struct kind_ingress),
    .fields = ingress_fields,
};

static const struct schema_field egress_fields[] = {
    {.name = "to",
     .type = SCHEMA_TEXTS,
     .high = POLICY_APPS_MAX,
     .format = &format_apps,
     .unordered = true,
     .offset = offsetof(struct kind_egress, to),
     .help = "links its app to these apps, without waiting for them"},
    {.name = "homeNetwork",
     .type = SCHEMA_BOOLEAN,
     .normal = true,
     .offset = offsetof(struct kind_egress, home_network),
     .help = "it may connect to private addresses and to the Pi's own networks"},
    {.name = "internet",
     .type = SCHEMA_BOOLEAN,
     .normal = true,
     .offset = offsetof(struct kind_egress, internet),
     .help = "it may connect to addresses outside the home network"},
    {.name = "ipBlocks",
     .type = SCHEMA_TEXTS,
     .high = POLICY_BLOCKS_MAX,
     .format = &format_network,
     .unordered = true,
     .offset = offsetof(struct kind_egress, ip_blocks),
     .help = "what it may reach although homeNetwork or internet is false"},
    {.name = "exceptBuild",
     .type = SCHEMA_BOOLEAN,
     .offset = offsetof(struct kind_egress, except_build),
     .help = "its build may reach the internet although internet is false"},
    {.name = "tunnel",
     .type = SCHEMA_BOOLEAN,
     .offset = offsetof(struct kind_egress, tunnel),
     .help = "its app may connect to 127.0.0.1:15000; for a tunnel that Covey does not recognise"},
    {.name = NULL},
};

static const struct schema_table egress_table = {
    .size = sizeof(struct kind_egress),
    .fields = egress_fields,
    .implied = true,
};

static const struct schema_field policy_fields[] = {
    {.name = "ingress",
     .type = SCHEMA_OBJECT,
     .table = &ingress_table,
     .offset = offsetof(struct kind_network_policy, ingress),
     .help = "closes its ports to other apps"},
    {.name = "egress",
     .type = SCHEMA_OBJECT,
     .table = &egress_table,
     .offset = offsetof(struct kind_network_policy, egress),
     .help = "what its processes, build, release step and one-off commands may connect to"},
    {.name = NULL},
};

const struct schema_table kind_network_policy_table = {
    .size = sizeof(struct kind_network_policy),
    .fields = policy_fields,
    .implied = true,
};
