/* agentctl image: runs a container image as an app. */
#include <string.h>

#include "tools/agentctl/apps/image/image.h"

/* Whether each option of the line is global, or one of @names. */
static bool has_only(const struct command_line *line, const char *const *names)
{
    for (size_t i = 0; i < line->option_count; i++)
        if (!line->options[i].global && !text_list_has(names, line->options[i].option->name))
            return false;
    return line->separator < 0;
}

static int cmd_image(const struct context *context, int argc, char **argv)
{
    static const char *const to_read[] = {"--login", NULL};
    static const char *const to_commit[] = {"--no-wait", "--key", NULL};
    static const char *const for_all[] = {"--all", "--key", NULL};
    const struct command_line *line = context->line;
    int own = line->separator >= 0 ? line->separator : argc; /* the rest is for the image */
    char *const *arguments = line->separator >= 0 ? argv + own : NULL;
    const char *verb = own > 0 ? argv[0] : "list";
    bool only_reads = has_only(line, to_read);

    if (strcmp(verb, "list") == 0 && own <= 1 && only_reads)
        return image_list(context);
    if (strcmp(verb, "show") == 0 && own == 2 && only_reads)
        return image_show(context, argv[1]);
    if (strcmp(verb, "check") == 0 && own == 1 && only_reads)
        return image_check(context);
    if (strcmp(verb, "schedule") == 0 && own <= 2 && has_only(line, to_commit))
        return image_schedule(context, own == 2 ? argv[1] : NULL);
    if (strcmp(verb, "schedule") == 0)
        return usage("image", "schedule takes weekly, off, or five cron fields in quotes");
    if (option_given(context, "--all"))
        return own == 1 && has_only(line, for_all)
                   ? image_update_all(context)
                   : usage("image", "update --all takes no app, image or other option");
    if (strcmp(verb, "login") == 0 && own == 2)
        return image_log_in(context, argv[1]);
    if (strcmp(verb, "logout") == 0 && own == 2)
        return image_log_out(context, argv[1]);
    if (own >= 2 && !name_valid(argv[1]))
        return usage("image", "needs the app's name before the image's: use a-z, 0-9 and -");
    if (strcmp(verb, "add") == 0 && own == 3)
        return image_change(context, IMAGE_ADD, argv[1], argv[2], arguments);
    if (strcmp(verb, "update") == 0 && (own == 2 || own == 3))
        return image_change(context, IMAGE_UPDATE, argv[1], own == 3 ? argv[2] : NULL, arguments);
    if (strcmp(verb, "set") == 0 && own == 2)
        return image_change(context, IMAGE_SET, argv[1], NULL, arguments);
    if (strcmp(verb, "reset") == 0 && own == 2 && has_only(line, to_commit))
        return image_reset(context, argv[1]);
    return usage("image", "needs add APP IMAGE, update APP [IMAGE], set APP OPTIONS, reset APP, "
                          "show APP|IMAGE, check, schedule or list. The image's own arguments "
                          "come after --");
}

static const struct command_option image_options[] = {
    {"--port", "N|none",
     .help =
         "the port on which it serves HTTP, for https://APP.local;\ndefault: one that it exposes"},
    {"--publish", "[N:]PORT[/udp]",
     .help = "open this port of the image on the virtual IP, as N (repeatable)"},
    {"--unpublish", "N[/udp]", .help = "close a published port (repeatable)"},
    {"--volume", "PATH", .help = "a folder that no later image changes (repeatable)"},
    {"--env", "NAME=VALUE", .help = "a variable, sealed if it looks like a secret (repeatable)"},
    {"--user", "USER[:GROUP]", .help = "run it as this user of the image"},
    {"--login", "USER", .help = "for a private registry; the password is read from standard input"},
    {"--node", "NODE", .help = "run it only on this Pi"},
    {"--replicas", "N", .help = "for an image that keeps no data", .verb = "add"},
    {"--all", .help = "each app whose tags have moved, one after the other", .verb = "update"},
    {"--no-wait", .help = "do not wait for the pull and the health check"},
    {"--key", "FILE", .help = "the key of an allowed signer, if commits must be signed"},
    {0},
};

const struct command image_command = {
    .name = "image",
    .arguments = "[list | add APP IMAGE | update APP [IMAGE] | set APP | reset APP | show APP | "
                 "check | schedule [WHEN] | login REGISTRY | logout REGISTRY] [-- ARGUMENTS]",
    .summary = "run a container image as an app",
    .help = "add pins the image's digest in a commit, and every Pi gets it. Its ports, volumes,\n"
            "variables and health check come from the image. What it writes is kept and copied\n"
            "as for any app, also outside its volumes. ARGUMENTS replace the image's command.\n\n"
            "update takes what the tag stands for now, or another IMAGE or :TAG, after a\n"
            "restore point. set changes only the options. show asks the registry about an\n"
            "app's tag, or about any IMAGE.\n\n"
            "check lists the newer images and versions of all apps. schedule has Covey run\n"
            "update --all by itself: WHEN is weekly, five cron fields, or off.\n\n"
            "reset starts an app or a service without what it has written outside its\n"
            "volumes, as a new container of Docker starts. Those files are set aside.\n\n"
            "login REGISTRY --login USER stores a login for all apps, Compose files and\n"
            "Dockerfiles. logout REGISTRY removes it.\n\n"
            "From your PC: ssh covey@pi1.local image ...\n",
    .examples = "  agentctl image add git gitea/gitea:1.22 --publish 2222:22\n"
                "  agentctl image add dns ghcr.io/me/dns:2 --publish 53/udp --replicas 2\n"
                "  agentctl image update git :1.23\n"
                "  agentctl image update --all\n"
                "  agentctl image schedule weekly\n"
                "  cat token.txt | agentctl image login ghcr.io --login me\n",
    .options = image_options,
    .run = cmd_image,
};
