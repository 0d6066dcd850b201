/* agentctl page: the link that unlocks logs on the status page. */
#include <stdio.h>
#include <stdlib.h>

#include "tools/agentctl/lib/agentctl.h"

#define URL_VARIABLE "COVEY_PAGE_URL"

static int cmd_page(const struct context *context, int argc, char **argv)
{
    const char *forwarded = getenv(URL_VARIABLE);
    json_t *answer = NULL;
    struct err err;

    if (option_given(context, "--lock"))
        return argc == 0 ? post(context, "/v1/page/lock", NULL, "message")
                         : usage("page", "--lock ends the links of all apps, so name none");
    if (argc > 1 || (argc == 1 && !name_valid(argv[0])))
        return usage("page", "takes the name of one app at most");
    if (client_post(context, "/v1/page/links",
                    json_pack("{s:s*, s:s*}", "app", argv[0], "base", forwarded), &answer,
                    &err) != ERR_NONE)
        return fail(&err);
    if (context->json)
        print_json(context, answer);
    else
        puts(member_string(answer, "url"));
    fflush(stdout);
    if (!context->json && !context->quiet)
        fprintf(stderr, "%s\n", member_string(answer, "message"));
    json_decref(answer);
    return 0;
}

static const struct command_option page_options[] = {
    {"--lock", .help = "end all links that this Pi has printed"},
    {0},
};

const struct command page_command = {
    .name = "page",
    .arguments = "[APP] | --lock",
    .summary = "print a link to the status page that also shows logs",
    .help = "Without such a link, the page shows no output of your programs. A link works on\n"
            "this Pi alone, for 12 hours or until its agent restarts. If you reach the page\n"
            "through a forwarded port, set " URL_VARIABLE " to that URL.\n",
    .examples = "  agentctl page shop\n"
                "  agentctl page --lock\n",
    .options = page_options,
    .run = cmd_page,
};
