/* agentctl renew: repeats the failed orders of certificates. */
#include "tools/agentctl/lib/agentctl.h"

static int cmd_renew(const struct context *context, int argc, char **argv)
{
    (void)argv;
    if (argc > 0)
        return usage("renew", "takes no argument");
    return post(context, "/v1/certificates/renew", NULL, "message");
}

const struct command renew_command = {
    .name = "renew",
    .arguments = "",
    .summary = "try now to get the certificates that are missing or overdue",
    .help = "Use it after you have repaired a DNS record or the router's port forwarding.\n"
            "It lists each host that is due. If the CA's rate limits allow no order yet, it\n"
            "names the time of the next one. Other certificates are left alone.\n",
    .examples = "  agentctl renew\n",
    .run = cmd_renew,
};
