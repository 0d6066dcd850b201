#include "agent/desired/image/fields.h"

#include <stdlib.h>
#include <string.h>

#include "agent/desired/image/name.h"
#include "agent/desired/yaml/formats.h"
#include "proto/base/text.h"

#define USER_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-"
#define USER_MAX 32
#define VARIABLE_MAX 128
#define VOLUME_MAX 200

const char *const image_temporary_folders[] = {"/tmp",     "/run",      "/var/tmp",
                                               "/var/run", "/var/lock", NULL};

bool image_is_temporary(const char *path)
{
    for (const char *const *folder = image_temporary_folders; *folder != NULL; folder++)
        if (text_starts_with(path, *folder) && strcspn(path + strlen(*folder), "/") == 0)
            return true;
    return false;
}

static bool is_image(const char *text)
{
    struct image_name name;

    return image_name_parse(text, &name, NULL) == ERR_NONE;
}

static bool is_user(const char *text)
{
    size_t user = strspn(text, USER_CHARACTERS);
    bool has_group = text[user] == ':';
    size_t group = has_group ? strspn(text + user + 1, USER_CHARACTERS) : 0;

    return user > 0 && user <= USER_MAX && has_group == (group > 0) && group <= USER_MAX &&
           text[user + has_group + group] == '\0';
}

/* Programs in images also have variables such as discovery.type. */
static bool is_variable(const char *text)
{
    size_t length = strlen(text);

    return length > 0 && length <= VARIABLE_MAX && strspn(text, USER_CHARACTERS) == length &&
           strchr("0123456789.-", text[0]) == NULL;
}

/* A colon is refused because it is most likely Docker's HOST:CONTAINER. */
static bool is_volume(const char *text)
{
    return text[0] == '/' && strlen(text) <= VOLUME_MAX && strpbrk(text, ":\n") == NULL &&
           format_has_plain_parts(text + 1) && !image_is_temporary(text);
}

static bool take_number(const char **text, uint16_t *number)
{
    char *end;
    unsigned long value = strtoul(*text, &end, 10);

    if (**text < '1' || **text > '9' || value > UINT16_MAX)
        return false;
    *text = end;
    *number = (uint16_t)value;
    return true;
}

bool image_port_parse_published(const char *text, struct image_port *port)
{
    uint16_t last;

    if (!take_number(&text, &port->published))
        return false;
    port->number = port->published;
    port->following = 0;
    if (*text == '-') {
        text++;
        if (!take_number(&text, &last) || last <= port->number)
            return false;
        port->following = (uint16_t)(last - port->number);
    } else if (*text == ':') {
        text++;
        if (!take_number(&text, &port->number))
            return false;
    }
    port->udp = strcasecmp(text, "/udp") == 0;
    return *text == '\0' || port->udp || strcasecmp(text, "/tcp") == 0;
}

bool image_port_parse(const char *text, struct image_port *port)
{
    return image_port_parse_published(text, port) && port->following == 0;
}

static bool is_published_port(const char *text)
{
    struct image_port port;

    return image_port_parse_published(text, &port);
}

const struct schema_format format_published_port = {
    .expected = "[OUTSIDE:]INSIDE[/udp] or FIRST-LAST[/udp], such as 53/udp or 2222:22",
    .pattern = "^[1-9][0-9]{0,4}([:-][1-9][0-9]{0,4})?(/([Tt][Cc][Pp]|[Uu][Dd][Pp]))?$",
    .check = is_published_port,
};
const struct schema_format format_image = {
    .expected = "the name of an image, such as ghcr.io/owner/program:2@sha256:DIGEST",
    .pattern = "^[A-Za-z0-9][A-Za-z0-9_.:/@-]*$",
    .check = is_image,
};
const struct schema_format format_image_user = {
    .expected = "USER or USER:GROUP, as names in the image or as numbers",
    .pattern = "^[A-Za-z0-9_.-]{1,32}(:[A-Za-z0-9_.-]{1,32})?$",
    .check = is_user,
};
const struct schema_format format_image_variable = {
    .expected = "letters, digits and _, not beginning with a digit, such as LOG_LEVEL",
    .pattern = "^[A-Za-z_][A-Za-z0-9_.-]{0,127}$",
    .check = is_variable,
};
const struct schema_format format_volume = {
    .expected = "a folder of the image outside /tmp and /run, such as /data",
    .pattern = "^/[^:]+$",
    .check = is_volume,
};

static bool is_among(uint16_t number, const uint16_t *numbers)
{
    while (*numbers != 0 && *numbers != number)
        numbers++;
    return *numbers != 0;
}

enum image_port_protocol image_port_guess(uint16_t number, bool has_udp_twin)
{
    static const uint16_t http[] = {80, 3000, 5000, 8000, 8080, 0}, https[] = {443, 8443, 9443, 0};
    static const uint16_t others[] = {21,    22,    25,    53,    110,   143,  445,  465,
                                      587,   853,   993,   995,   1883,  2222, 3306, 4222,
                                      4369,  5432,  5671,  5672,  6379,  8883, 9300, 11211,
                                      25565, 25672, 27017, 33060, 50000, 0};

    if (is_among(number, http))
        return IMAGE_PORT_HTTP;
    if (is_among(number, https))
        return IMAGE_PORT_HTTPS;
    return has_udp_twin || is_among(number, others) ? IMAGE_PORT_OTHER : IMAGE_PORT_UNKNOWN;
}
