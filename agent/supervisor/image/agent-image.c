/* agent-image runs containers (docs/design/images.md). Only "enter" and "network" are started as
 * the Pi's root, and they give that up before they read anything from an image. */
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/network/container/os_holder.h"
#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/image/os_container.h"
#include "proto/base/text.h"

#define USAGE                                                                                      \
    IMAGE_PROGRAM                                                                                  \
    " is started by agentd:\n"                                                                     \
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
    if (strcmp(argv[1], "network") == 0 && (argc == 10 || argc == 11))
        return hold_network(argv + 2);
    command = find_command(argv + 2);
    return command != NULL ? run_or_enter(argv[1], argv + 2, command) : print_usage();
}
