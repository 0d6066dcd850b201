/* agent-layers asks registries, and pulls, builds and hands over images (docs/design/images.md).
 * Only "send" is started as the Pi's root, and it leaves the content of an image's files to tar. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/image/os_dockerfile.h"
#include "agent/supervisor/image/os_handover.h"
#include "agent/supervisor/image/os_pull.h"
#include "proto/base/unicode.h"

#define USAGE                                                                                      \
    IMAGE_LAYERS_PROGRAM                                                                           \
    " is started by agentd:\n"                                                                     \
    "  describe IMAGE ARCHITECTURE...   prints its digest and configuration\n"                     \
    "  check IMAGE                      prints the digest that its tag has now\n"                  \
    "  newer-tag IMAGE                  prints the tag of its highest version\n"                   \
    "  pull IMAGE ARCHITECTURE FOLDER   fills that; the working directory has the layers\n"        \
    "  receive FOLDER                   likewise, from the Pi at its standard output\n"            \
    "  send ROOT DETAILS LAYERS         is the other end of that\n"                                \
    "  build DOCKERFILE TARGET ARCHITECTURE [BASE...]\n"                                           \
    "                                   builds an image in $HOME; TARGET may be empty\n"           \
    "  bases ...                        only pulls what that needs, with the logins\n"

#define EXIT_USAGE 2

/* ---- registries ---- */

/* Adds the @image for @architecture to @description, or lists the architecture under "lacks". */
static int describe_variant(struct registry *registry, json_t *top, const char *architecture,
                            json_t *description, struct err *err)
{
    struct registry_image image = {0};
    int rc = ERR_NONE;
    /* Each manifest that is fetched counts against the registry's limit. */
    bool is_known = json_object_get(description, "config") != NULL &&
                    distribution_choose(top, architecture) != NULL;

    if (!is_known)
        rc = registry_fetch_image(registry, top, architecture, &image, err);
    if (rc == ERR_VERSION) {
        (void)json_array_append_new(json_object_get(description, "lacks"),
                                    json_string(architecture));
        (void)json_object_set_new(description, "platforms", json_string(utf8_repair(err->text)));
        rc = ERR_NONE;
    } else if (rc == ERR_NONE && !is_known) {
        json_t *config = json_object_get(image.config, "config");

        (void)json_object_set_new(description, "config",
                                  json_is_object(config) ? json_incref(config) : json_object());
        (void)json_object_set_new(description, "bytes", json_integer((json_int_t)image.bytes));
    }
    registry_image_free(&image);
    return rc;
}

static int describe(struct registry *registry, char **architectures, struct err *err)
{
    json_t *top = NULL, *description = NULL;
    char pinned[IMAGE_NAME_MAX];
    int rc = registry_fetch_top(registry, &top, err);

    if (rc == ERR_NONE)
        description =
            json_pack("{s:s, s:[]}", "image", image_name_format(&registry->name, pinned), "lacks");
    for (; rc == ERR_NONE && *architectures != NULL; architectures++)
        rc = describe_variant(registry, top, *architectures, description, err);
    if (rc == ERR_NONE && json_dumpf(description, stdout, JSON_COMPACT) != 0)
        rc = err_set(err, ERR_IO, "write its description");
    json_decref(description);
    json_decref(top);
    return rc;
}

static int check(struct registry *registry, struct err *err)
{
    char digest[IMAGE_DIGEST_MAX];
    int rc = registry_check_tag(registry, digest, err);

    if (rc == ERR_NONE)
        printf("{\"digest\":\"%s\"}", digest);
    return rc;
}

static int print_newer_tag(struct registry *registry, struct err *err)
{
    char tag[IMAGE_TAG_MAX];
    int rc = registry_find_newer_tag(registry, tag, err);

    if (rc == ERR_NONE)
        printf("{\"newerTag\":\"%s\"}", tag);
    return rc;
}

/* Returns an enum err_code. */
static int ask_registry(const char *verb, char **arguments)
{
    struct registry registry = {.login = getenv(IMAGE_LOGIN_VARIABLE)};
    struct err err;
    int rc = image_name_parse(arguments[0], &registry.name, &err);

    if (rc == ERR_NONE && registry.login != NULL && strchr(registry.login, ':') == NULL)
        rc = err_set(&err, ERR_INVALID, "its login must have the form USER:PASSWORD");
    if (rc == ERR_NONE && strcmp(verb, "describe") == 0)
        rc = describe(&registry, arguments + 1, &err);
    else if (rc == ERR_NONE && strcmp(verb, "check") == 0)
        rc = check(&registry, &err);
    else if (rc == ERR_NONE && strcmp(verb, "newer-tag") == 0)
        rc = print_newer_tag(&registry, &err);
    else if (rc == ERR_NONE)
        rc = pull_image(&registry, arguments[1], arguments[2], &err);
    for (char *c = err.text; rc != ERR_NONE && *c != '\0'; c++)
        if ((unsigned char)*c < ' ')
            *c = ' ';
    if (rc != ERR_NONE)
        printf(IMAGE_ERROR_PREFIX "%s\n", utf8_repair(err.text));
    registry_close(&registry);
    return rc;
}

static int build(char **arguments, const char *logins)
{
    const struct dockerfile_order order = {arguments[0], arguments[1], arguments[2],
                                           (const char *const *)arguments + 3, logins};
    struct err err;
    int status;

    if (dockerfile_build(&order, &status, &err) == ERR_NONE)
        return EXIT_SUCCESS;
    printf(IMAGE_ERROR_PREFIX "%s\n", utf8_repair(err.text));
    return status != 0 ? status : EXIT_FAILURE;
}

/* ---- other Pis ---- */

/* Returns an enum err_code. */
static int hand_over(bool sends, char **arguments)
{
    struct err err;
    int rc = sends ? handover_send(
                         &(struct handover_folders){arguments[0], arguments[1], arguments[2]}, &err)
                   : handover_receive(arguments[0], &err);

    if (rc != ERR_NONE)
        fprintf(stderr, IMAGE_ERROR_PREFIX "%s\n", utf8_repair(err.text));
    return rc;
}

int main(int argc, char **argv)
{
    const char *verb = argc > 1 ? argv[1] : "";

    if ((strcmp(verb, "describe") == 0 && argc > 3) || (strcmp(verb, "check") == 0 && argc == 3) ||
        (strcmp(verb, "pull") == 0 && argc == 5))
        return ask_registry(verb, argv + 2);
    if (strcmp(verb, "newer-tag") == 0 && argc == 3)
        return ask_registry(verb, argv + 2);
    if (strcmp(verb, "build") == 0 && argc >= 5)
        return build(argv + 2, NULL);
    if (strcmp(verb, "bases") == 0 && argc >= 5 && getenv(IMAGE_LOGINS_VARIABLE) != NULL)
        return build(argv + 2, getenv(IMAGE_LOGINS_VARIABLE));
    if (strcmp(verb, "send") == 0 && argc == 5)
        return hand_over(true, argv + 2);
    if (strcmp(verb, "receive") == 0 && argc == 3)
        return hand_over(false, argv + 2);
    fputs(USAGE, stderr);
    return EXIT_USAGE;
}
