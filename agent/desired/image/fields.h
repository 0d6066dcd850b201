/* What the fields of a workload with spec.image share with the programs that act on them. */
#ifndef COVEY_DESIRED_IMAGE_FIELDS_H
#define COVEY_DESIRED_IMAGE_FIELDS_H

#include "agent/desired/yaml/schema.h"

#define IMAGE_VOLUMES_MAX 32    /* in spec.volumes */
#define IMAGE_LOGIN_KEY "login" /* of spec.imagePullSecret; its value is USER:PASSWORD */

/* The first word of a command that the manifest leaves to the image. */
#define IMAGE_ENTRYPOINT "(entrypoint)"
/* A word of an image's command or health check that stands for the value of a variable: this, the
 * variable's name, and ")". So a secret stays out of the command lines of Covey's own processes. */
#define IMAGE_VARIABLE_WORD "(variable "
/* The same for all words of that value (words.h). It is only for the command. */
#define IMAGE_VARIABLE_WORDS "(words "

extern const struct schema_format format_image, format_image_user, format_image_variable,
    format_volume, format_published_port;

struct image_port {
    uint16_t number; /* inside the image */
    bool udp;
    uint16_t published; /* on the virtual IPs */
    uint16_t following; /* the further ports of a range */
};

/* Parses "[OUTSIDE:]INSIDE[/tcp|/udp]", as in an image's ExposedPorts. */
bool image_port_parse(const char *text, struct image_port *port);
/* Parses that or "FIRST-LAST[/tcp|/udp]", as in spec.publishedPorts. */
bool image_port_parse_published(const char *text, struct image_port *port);

enum image_port_protocol {
    IMAGE_PORT_OTHER,
    IMAGE_PORT_HTTPS,
    IMAGE_PORT_UNKNOWN, /* most such ports serve HTTP */
    IMAGE_PORT_HTTP,
};

/* What a TCP port speaks, by its @number inside the image. @has_udp_twin: the program uses that
 * number for UDP too. */
enum image_port_protocol image_port_guess(uint16_t number, bool has_udp_twin);

/* Folders whose files are neither copied nor kept for the next image. The list ends with NULL. */
extern const char *const image_temporary_folders[];

bool image_is_temporary(const char *path);

#endif
