#include "agent/desired/image/name.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/text.h"

#define PLAIN_HTTP "http://"
#define HTTPS "https://"
#define DIGITS "0123456789"
#define LOWER DIGITS "abcdefghijklmnopqrstuvwxyz"
#define LETTERS_AND_DIGITS LOWER "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define OFFICIAL_IMAGES "library/"

static bool has_only(const char *text, const char *characters)
{
    return text[0] != '\0' && text[strspn(text, characters)] == '\0';
}

bool image_digest_is_valid(const char *text)
{
    return strlen(text) == IMAGE_DIGEST_MAX - 1 && text_starts_with(text, IMAGE_DIGEST_PREFIX) &&
           has_only(text + strlen(IMAGE_DIGEST_PREFIX), DIGITS "abcdef");
}

static bool is_tag(const char *text)
{
    return strlen(text) < IMAGE_TAG_MAX && has_only(text, LETTERS_AND_DIGITS "_.-") &&
           text[0] != '.' && text[0] != '-';
}

static bool is_registry(const char *text)
{
    const char *port = text + strspn(text, LETTERS_AND_DIGITS ".-");

    return strlen(text) < IMAGE_PART_MAX && strspn(text, LETTERS_AND_DIGITS) > 0 &&
           (*port == '\0' || (*port == ':' && has_only(port + 1, DIGITS)));
}

/* The grammar of the OCI distribution specification: words with one separator between them. */
static bool is_repository(const char *text)
{
    if (strlen(text) + strlen(OFFICIAL_IMAGES) >= IMAGE_PART_MAX)
        return false;
    for (size_t word; (word = strspn(text, LOWER)) > 0;) {
        text += word;
        if (*text == '\0')
            return true;
        if (*text == '-')
            text += strspn(text, "-");
        else if (*text == '_')
            text += text[1] == '_' ? 2 : 1;
        else if (*text == '.' || *text == '/')
            text++;
    }
    return false;
}

/* Cuts the registry off *@rest. As for Docker, a first part without a dot or a port is a user. */
static const char *take_registry(char **rest)
{
    char *first = *rest, *slash = strchr(first, '/');
    bool is_host =
        strcspn(first, ".:") < strcspn(first, "/") || text_starts_with(first, "localhost/");

    if (slash == NULL || !is_host)
        return IMAGE_DOCKER_HUB;
    *slash = '\0';
    *rest = slash + 1;
    return strcmp(first, "index." IMAGE_DOCKER_HUB) == 0 ? IMAGE_DOCKER_HUB : first;
}

static int refuse(const char *text, const char *why, struct err *err)
{
    return err_set(err, ERR_INVALID,
                   "\"%.120s\" is not the name of an image, because %s. Names look like nginx:1.27 "
                   "or ghcr.io/owner/program:2",
                   text, why);
}

int image_name_parse(const char *text, struct image_name *name, struct err *err)
{
    char copy[IMAGE_NAME_MAX], *rest = copy, *tag, *digest;
    const char *registry, *repository;
    bool is_at_hub;

    *name = (struct image_name){.is_plain_http = text_starts_with(text, PLAIN_HTTP)};
    if (strlen(text) >= sizeof copy)
        return refuse(text, "it is too long", err);
    memcpy(copy, text, strlen(text) + 1);
    if (name->is_plain_http)
        rest += strlen(PLAIN_HTTP);
    else if (text_starts_with(rest, HTTPS))
        rest += strlen(HTTPS);
    registry = take_registry(&rest);
    is_at_hub = strcmp(registry, IMAGE_DOCKER_HUB) == 0;
    digest = rest;
    tag = strsep(&digest, "@");
    repository = strsep(&tag, ":");

    if (!is_registry(registry) || (name->is_plain_http && is_at_hub))
        return refuse(text, "it does not begin with the host name of a registry", err);
    if (strcmp(registry, "hub.docker.com") == 0)
        return refuse(text, "it is the address of a web page", err);
    if (!is_repository(repository))
        return refuse(text, "a repository has only words of a-z and 0-9, joined by . _ - or /",
                      err);
    if (tag != NULL && !is_tag(tag))
        return refuse(text, "a tag has 1 to 128 letters, digits, dots, hyphens and _", err);
    if (digest != NULL && !image_digest_is_valid(digest))
        return refuse(text, "a digest is sha256: and 64 of 0-9 and a-f", err);

    text_join(name->registry, sizeof name->registry, "", "%s", registry);
    text_join(name->repository, sizeof name->repository, "", "%s%s",
              is_at_hub && strchr(repository, '/') == NULL ? OFFICIAL_IMAGES : "", repository);
    if (tag != NULL || digest == NULL)
        text_join(name->tag, sizeof name->tag, "", "%s", tag != NULL ? tag : "latest");
    if (digest != NULL)
        text_join(name->digest, sizeof name->digest, "", "%s", digest);
    return ERR_NONE;
}

const char *image_name_format(const struct image_name *name, char text[IMAGE_NAME_MAX])
{
    snprintf(text, IMAGE_NAME_MAX, "%s%s/%s%s%s%s%s", name->is_plain_http ? PLAIN_HTTP : "",
             name->registry, name->repository, name->tag[0] != '\0' ? ":" : "", name->tag,
             name->digest[0] != '\0' ? "@" : "", name->digest);
    return text;
}

const char *image_name_format_tagged(const struct image_name *name, char text[IMAGE_NAME_MAX])
{
    struct image_name tagged = *name;

    if (tagged.tag[0] != '\0')
        tagged.digest[0] = '\0';
    return image_name_format(&tagged, text);
}

bool image_name_has_same_registry(const struct image_name *a, const struct image_name *b)
{
    return a->is_plain_http == b->is_plain_http && strcmp(a->registry, b->registry) == 0;
}

bool image_name_has_same_tag(const struct image_name *a, const struct image_name *b)
{
    return image_name_has_same_registry(a, b) && strcmp(a->repository, b->repository) == 0 &&
           strcmp(a->tag, b->tag) == 0;
}

bool image_name_pin(struct image_name *name, const char *const *pins)
{
    struct image_name pin;

    for (; pins != NULL && *pins != NULL && name->digest[0] == '\0'; pins++)
        if (image_name_parse(*pins, &pin, NULL) == ERR_NONE && image_name_has_same_tag(&pin, name))
            memcpy(name->digest, pin.digest, sizeof name->digest);
    return name->digest[0] != '\0';
}
