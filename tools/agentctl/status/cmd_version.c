/* agentctl version. */
#include <stdio.h>

#include "proto/base/build.h"
#include "tools/agentctl/lib/agentctl.h"

static int cmd_version(const struct context *context, int argc, char **argv)
{
    char version[64];

    (void)argv;
    snprintf(version, sizeof version, COVEY_VERSION "%s", covey_build_suffix);
    if (argc > 0)
        return usage("version", "takes no argument");
    if (context->json)
        print_member(context, "Version", "version", version);
    else
        printf("agentctl %s\n", version);
    return 0;
}

const struct command version_command = {
    .name = "version",
    .arguments = "",
    .summary = "print the version of agentctl",
    .examples = "  agentctl version\n",
    .place = PLACE_HERE,
    .run = cmd_version,
};
