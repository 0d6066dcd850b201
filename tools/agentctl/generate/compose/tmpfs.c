/* The options of a tmpfs, in the form of a manifest. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/image/restrictions.h"
#include "tools/agentctl/generate/compose/inside.h"

static const char *add_option(struct compose *c, const char *options, const char *option)
{
    return options != NULL ? compose_format(c, "%s,%s", options, option) : option;
}

static const char *read_option(struct compose *c, const struct entry *entry, const char *options,
                               const char *option)
{
    /* These hold anyway, or restrict nothing; mounts.c reads "ro". */
    static const char *const idle[] = {
        "ro",       "rw",       "exec",        "nosuid",     "nodev",     "suid",        "dev",
        "noatime",  "relatime", "strictatime", "nodiratime", "tmpcopyup", "notmpcopyup", "defaults",
        "rprivate", "private",  "size=0",      "",           NULL};
    uint64_t bytes;

    if (text_starts_with(option, "size=") && value_parse_bytes(option + strlen("size="), &bytes))
        option = compose_format(c, "size=%" PRIu64, bytes);
    if (text_list_has(idle, option))
        return options;
    if (format_tmpfs_options.check(add_option(c, options, option)))
        return add_option(c, options, option);
    protections_refuse(c, entry,
                       "other options of a tmpfs than ro, noexec, size, mode, uid and gid",
                       "only those and the memory limit restrict that folder");
    return options;
}

const char *tmpfs_read_list(struct compose *c, const struct entry *entry, const char *list)
{
    const char *options = NULL;

    for (size_t length; list != NULL && *list != '\0';
         list += length + strspn(list + length, ", ")) {
        length = strcspn(list, ", ");
        options = read_option(c, entry, options, compose_format(c, "%.*s", (int)length, list));
    }
    return options;
}

/* The mode is a number of YAML here, which is octal only after 0 or 0o. */
const char *tmpfs_read_map(struct compose *c, const struct entry *map)
{
    const char *size = protections_read_text(c, entry_get(map, "size"));
    const char *mode = protections_read_text(c, entry_get(map, "mode"));
    const char *options = NULL;

    if (size != NULL)
        options = read_option(c, map, options, compose_format(c, "size=%s", size));
    if (mode != NULL) {
        unsigned long bits =
            text_starts_with(mode, "0o") ? strtoul(mode + 2, NULL, 8) : strtoul(mode, NULL, 0);

        if (bits != 0)
            options = read_option(c, map, options, compose_format(c, "mode=%lo", bits));
    }
    return options;
}
