/* What names, quantities and addresses in documents look like. */
#ifndef COVEY_DESIRED_YAML_FORMATS_H
#define COVEY_DESIRED_YAML_FORMATS_H

#include "agent/desired/yaml/schema.h"
#include "proto/base/id.h"

extern const struct schema_format format_name;        /* a DNS label */
extern const struct schema_format format_logs_to;
extern const struct schema_format format_port_name;   /* a DNS label of at most 15 bytes */
extern const struct schema_format format_port_number;
extern const struct schema_format format_probe_port;  /* the name or number of a port */
extern const struct schema_format format_label_key;   /* at most 63 bytes */
extern const struct schema_format format_label_value; /* at most 63 bytes, may be empty */
extern const struct schema_format format_env_name;
extern const struct schema_format format_env_value;
extern const struct schema_format format_user;
extern const struct schema_format format_group;   /* a name or a number */
extern const struct schema_format format_package; /* of Debian */
extern const struct schema_format format_absolute_path;
extern const struct schema_format format_mount_point;
extern const struct schema_format format_url_path;
extern const struct schema_format format_memory; /* "32Mi", "1G", "65536": bytes */
extern const struct schema_format format_cpu;    /* "500m", "0.5", "2": thousandths of a core */
extern const struct schema_format format_not_empty;
extern const struct schema_format format_host;          /* a DNS name, lower case */
extern const struct schema_format format_object;        /* "rest-api" or "VirtualIP/front" */
extern const struct schema_format format_relative_path; /* inside its folder */
extern const struct schema_format format_mode;          /* "0440", "640": the permissions */
extern const struct schema_format format_base64;
extern const struct schema_format format_secret_key; /* of a value of a SealedSecret */
extern const struct schema_format format_capability; /* "NET_BIND_SERVICE": its bit */
extern const struct schema_format format_signal;     /* "SIGINT" or "INT": its number */
extern const struct schema_format format_oom_score;  /* -1000 to 1000 */
extern const struct schema_format format_time_zone;  /* "Europe/Berlin" */
extern const struct schema_format format_ipv4;       /* of a host */
extern const struct schema_format format_network;    /* "10.0.0.0/8", or one address */
extern const struct schema_format format_pool;       /* "10.0.0.210-10.0.0.230" or one address */

/* Whether no part of the relative @path is empty, "." or "..". */
bool format_has_plain_parts(const char *path);

bool format_read_oom_score(const char *text, int32_t *score);

bool format_read_ipv4(const char *text, struct addr *address);

/* "192.168.1.0/24", or one address; @address is the network's first. */
bool format_read_network(const char *text, struct addr *address, uint8_t *prefix);
bool format_read_pool(const char *text, struct addr *first, struct addr *last);

#endif
