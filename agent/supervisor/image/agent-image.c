/* agent-image does all that depends on the format of container images (docs/design/images.md).
 * Only "enter", "network" and "send" are started as the Pi's root. The first two give that up
 * before they read anything from an image, and the last leaves the content of its files to tar. */
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/network/container/os_holder.h"
#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/image/os_container.h"
#include "agent/supervisor/image/os_dockerfile.h"
#include "agent/supervisor/image/os_handover.h"
#include "agent/supervisor/image/os_pull.h"
#include "proto/base/unicode.h"

#define USAGE                                                                                      \
    IMAGE_PROGRAM                                                                                  \
    " is started by agentd:\n"                                                                     \
    "  describe IMAGE ARCHITECTURE...   prints its digest and configuration\n"                     \
    "  check IMAGE                      prints the digest that its tag has now\n"                  \
    "  newer-tag IMAGE                  prints the tag of its highest version\n"                   \
    "  pull IMAGE ARCHITECTURE FOLDER   fills that; the working directory has the layers\n"        \
    "  receive FOLDER                   likewise, from the Pi at its standard output\n"            \
    "  send ROOT DETAILS LAYERS STEPS   is the other end of that\n"                                \
    "  build DOCKERFILE TARGET ARCHITECTURE\n"                                                     \
    "                                   builds an image in $HOME; TARGET may be empty\n"           \
    "  bases ...                        only pulls what that needs, with the logins\n"             \
    "  run --root DIR --details DIR --volumes LINES --hostname NAME --hosts LINES\n"               \
    "      --data DIR [--mounts LINES] [--devices LINES] [--pushed DIR]\n"                         \
    "      [--filter FILE] [--user USER] [--cwd DIR] [--files DIR]\n"                              \
    "      [--root-mode read-only] [--drop-capabilities HEX] [--ulimits LIST]\n"                   \
    "      [--add-capabilities HEX] [--resolver LINES] [--name-servers pi]\n"                      \
    "      [--modes WORDS] [--groups LINES] [--domain NAME] [--umask OCTAL]\n"                     \
    "      [--write-resolver FILE | --share-resolver FILE] [--stop-signal image] -- COMMAND...\n"  \
    "  enter --pid PID [--user USER] [--kind one-off] -- COMMAND...\n"                             \
    "  network FOLDER ADDRESS HOSTS LINKS ROLES LOCALHOST SYSCTLS GROUPS [SERVERS]\n"              \
    "                                   holds the network of a container for its shim\n"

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

static int build(const struct dockerfile_order *order)
{
    struct err err;
    int status;

    if (dockerfile_build(order, &status, &err) == ERR_NONE)
        return EXIT_SUCCESS;
    printf(IMAGE_ERROR_PREFIX "%s\n", utf8_repair(err.text));
    return status != 0 ? status : EXIT_FAILURE;
}

/* ---- other Pis ---- */

/* Returns an enum err_code. */
static int hand_over(bool sends, char **arguments)
{
    struct err err;
    int rc = sends ? handover_send(&(struct handover_folders){arguments[0], arguments[1],
                                                              arguments[2], arguments[3]},
                                   &err)
                   : handover_receive(arguments[0], &err);

    if (rc != ERR_NONE)
        fprintf(stderr, IMAGE_ERROR_PREFIX "%s\n", utf8_repair(err.text));
    return rc;
}

/* ---- containers ---- */

/* The value of the option @name among the pairs in @arguments, or NULL. */
static const char *find_option(char **arguments, const char *name)
{
    for (; strcmp(arguments[0], "--") != 0; arguments += 2)
        if (strcmp(arguments[0], name) == 0)
            return arguments[1];
    return NULL;
}

/* What follows the pairs of options and "--"; NULL if nothing does. */
static const char **find_command(char **arguments)
{
    for (; arguments[0] != NULL && arguments[1] != NULL; arguments += 2)
        if (strcmp(arguments[0], "--") == 0)
            return (const char **)arguments + 1;
    return NULL;
}

static bool has_mode(const char *modes, const char *word)
{
    return modes != NULL && strstr(modes, word) != NULL;
}

static int print_usage(void)
{
    fputs(USAGE, stderr);
    return EXIT_USAGE;
}

static int run_or_enter(const char *verb, char **arguments, const char **command)
{
    const char *pid = find_option(arguments, "--pid");
    const char *dropped = find_option(arguments, "--drop-capabilities");
    const char *added = find_option(arguments, "--add-capabilities");
    const char *written = find_option(arguments, "--write-resolver");
    const char *modes = find_option(arguments, "--modes");
    const struct container_order order = {
        .root = find_option(arguments, "--root"),
        .details = find_option(arguments, "--details"),
        .volumes = find_option(arguments, "--volumes"),
        .hostname = find_option(arguments, "--hostname"),
        .hosts = find_option(arguments, "--hosts"),
        .resolver = find_option(arguments, "--resolver"),
        .has_pi_name_servers = find_option(arguments, "--name-servers") != NULL,
        .shared_resolver = written != NULL ? written : find_option(arguments, "--share-resolver"),
        .writes_resolver = written != NULL,
        .data = find_option(arguments, "--data"),
        .mounts = find_option(arguments, "--mounts"),
        .devices = find_option(arguments, "--devices"),
        .pushed = find_option(arguments, "--pushed"),
        .filter = find_option(arguments, "--filter"),
        .user = find_option(arguments, "--user"),
        .cwd = find_option(arguments, "--cwd"),
        .files = find_option(arguments, "--files"),
        .has_image_stop_signal = find_option(arguments, "--stop-signal") != NULL,
        .command = command,
        .has_terminal = isatty(STDIN_FILENO),
        .has_read_only_root = find_option(arguments, "--root-mode") != NULL,
        .dropped_capabilities = dropped != NULL ? strtoull(dropped, NULL, 16) : 0,
        .added_capabilities = added != NULL ? strtoull(added, NULL, 16) : 0,
        .groups = find_option(arguments, "--groups"),
        .has_open_input = has_mode(modes, IMAGE_MODE_OPEN_INPUT),
        .process = {.has_init = has_mode(modes, IMAGE_MODE_INIT),
                    .has_terminal = has_mode(modes, IMAGE_MODE_TERMINAL),
                    .drops_cmd = has_mode(modes, IMAGE_MODE_ONLY_ENTRYPOINT),
                    .drops_entrypoint = has_mode(modes, IMAGE_MODE_ONLY_CMD),
                    .domain = find_option(arguments, "--domain"),
                    .umask = find_option(arguments, "--umask")},
        .ulimits = find_option(arguments, "--ulimits")};
    const struct container_visit visit = {.runner = pid != NULL ? (pid_t)strtol(pid, NULL, 10) : 0,
                                          .command = command,
                                          .user = order.user,
                                          .is_one_off = find_option(arguments, "--kind") != NULL};
    bool is_complete = order.root != NULL && order.details != NULL && order.volumes != NULL &&
                       order.hostname != NULL && order.hosts != NULL && order.data != NULL;
    struct err err;
    int rc, status = CONTAINER_NOT_STARTED;

    if (strcmp(verb, "run") == 0 && is_complete)
        rc = container_run(&order, &status, &err);
    else if (strcmp(verb, "enter") == 0 && pid != NULL)
        rc = container_enter(&visit, &status, &err);
    else
        return print_usage();
    if (rc != ERR_NONE)
        fprintf(stderr, IMAGE_ERROR_PREFIX "%s\n", err.text);
    return status;
}

static uint32_t parse_address(const char *text)
{
    struct in_addr address;

    return inet_pton(AF_INET, text, &address) == 1 ? ntohl(address.s_addr) : 0;
}

static size_t parse_groups(const char *lines, uint32_t groups[BUNDLE_GROUPS_MAX])
{
    char line[sizeof "4294967295"];
    size_t count = 0;

    while (count < BUNDLE_GROUPS_MAX && text_next_line(&lines, line, sizeof line))
        groups[count++] = (uint32_t)strtoul(line, NULL, 10);
    return count;
}

static enum holder_entry parse_entry(const char *roles)
{
    if (strstr(roles, IMAGE_ROLE_RENEWS) != NULL)
        return HOLDER_RENEWS;
    return strstr(roles, IMAGE_ROLE_AWAITS) != NULL ? HOLDER_AWAITS : HOLDER_JOINS;
}

static int hold_network(char **arguments)
{
    const char *roles = arguments[4];
    uint32_t groups[BUNDLE_GROUPS_MAX];
    const struct holder_order order = {
        .entry = parse_entry(roles),
        .is_confined = strstr(roles, IMAGE_ROLE_CONFINED) != NULL,
        .folder = arguments[0],
        .hosts = arguments[2],
        .servers = arguments[8],
        .namespace = {.address = parse_address(arguments[1]),
                      .links = arguments[3],
                      .sysctls = arguments[6],
                      .replaces_links = strstr(roles, IMAGE_ROLE_SERVER) != NULL,
                      .is_managed = strstr(roles, IMAGE_ROLE_MANAGED) != NULL,
                      .groups = groups,
                      .group_count = parse_groups(arguments[7], groups),
                      .localhost_is = parse_address(arguments[5])}};

    return order.namespace.address != 0 ? os_holder_run(&order) : print_usage();
}

int main(int argc, char **argv)
{
    const char **command;

    if (argc < 3)
        return print_usage();
    if ((strcmp(argv[1], "describe") == 0 && argc > 3) ||
        (strcmp(argv[1], "check") == 0 && argc == 3) || (strcmp(argv[1], "pull") == 0 && argc == 5))
        return ask_registry(argv[1], argv + 2);
    if (strcmp(argv[1], "newer-tag") == 0 && argc == 3)
        return ask_registry(argv[1], argv + 2);
    if (strcmp(argv[1], "build") == 0 && argc == 5)
        return build(&(struct dockerfile_order){argv[2], argv[3], argv[4], NULL});
    if (strcmp(argv[1], "bases") == 0 && argc == 5 && getenv(IMAGE_LOGINS_VARIABLE) != NULL)
        return build(
            &(struct dockerfile_order){argv[2], argv[3], argv[4], getenv(IMAGE_LOGINS_VARIABLE)});
    if (strcmp(argv[1], "send") == 0 && argc == 6)
        return hand_over(true, argv + 2);
    if (strcmp(argv[1], "receive") == 0 && argc == 3)
        return hand_over(false, argv + 2);
    if (strcmp(argv[1], "network") == 0 && (argc == 10 || argc == 11))
        return hold_network(argv + 2);
    command = find_command(argv + 2);
    return command != NULL ? run_or_enter(argv[1], argv + 2, command) : print_usage();
}
