#include "proto/base/access_table.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/text.h"

#define ARGUMENTS_MAX 512 /* bytes of a suggested command that count */
#define GLOBAL_OPTIONS "-o --json -q --no-color --timeout --help"
#define IMAGE_OPTIONS "--port --publish --unpublish --volume --env --user --login --node --no-wait"

/* Whatever is not listed is refused. List no option that names a file or another machine. */
/* clang-format off */
static const struct access_row rows[] = {
    {"status", .right = RIGHT_VIEW,
     .usage = "[APP]", .summary = "show whether all is well"},
    {"apps", .right = RIGHT_VIEW, .scope = SCOPE_WORKLOAD,
     .usage = "[APP]", .summary = "list the apps with their URLs"},
    {"logs", .right = RIGHT_LOGS, .scope = SCOPE_WORKLOAD, .follows = true,
     .options = "--follow -f --previous -p --tail -n --since --node --level --raw --probes",
     .usage = "APP [-f]", .summary = "print an app's output"},
    {"page", .selector = "--devices", .right = RIGHT_ADMIN, .options = "--devices"},
    {"page", .selector = "--end", .right = RIGHT_ADMIN, .options = "--end"},
    {"page", .selector = "--lock", .right = RIGHT_ADMIN, .options = "--lock"},
    /* The device gets no more rights than the key has. */
    {"page", .right = RIGHT_LOGS, .scope = SCOPE_APP,
     .usage = "[APP]", .summary = "print a link that signs a device in to the page"},
    {"restart", .right = RIGHT_RESTART, .scope = SCOPE_WORKLOAD,
     .usage = "APP", .summary = "restart an app"},
    {"run", .command = "one-off", .right = RIGHT_RUN, .scope = SCOPE_WORKLOAD,
     .options = "--user --new",
     .usage = "APP COMMAND...", .summary = "run a command with an app's settings and data"},
    {"files", .right = RIGHT_RUN, .scope = SCOPE_WORKLOAD,
     .options = "--force --if-unchanged --no-same-owner --size",
     .usage = "APP list|get|put PATH", .summary = "copy a file or folder out of an app, or into it"},
    {"config", .right = RIGHT_CONFIG, .scope = SCOPE_APP, .is_like_git = true,
     .options = "--no-wait --plain",
     .usage = "APP [set|seal|import ...]", .summary = "show or change variables and secrets"},
    /* generate/setting.c decides which settings a limited key may change. */
    {"settings", .right = RIGHT_CONFIG, .scope = SCOPE_APP, .is_like_git = true,
     .options = "--no-wait",
     .usage = "APP [set|unset ...]", .summary = "show or change limits, packages and jobs"},
    {"stop", .right = RIGHT_CONFIG, .scope = SCOPE_APP, .is_like_git = true, .options = "--no-wait",
     .usage = "APP", .summary = "stop an app's processes and jobs"},
    {"start", .right = RIGHT_CONFIG, .scope = SCOPE_APP, .is_like_git = true,
     .options = "--no-wait",
     .usage = "APP", .summary = "start them again"},
    {"add", .right = RIGHT_ADMIN,
     .options = "--for --as --scheme --node --seal --update --pair --new-password --dry-run "
                "--no-wait --stdin --name --publish --folders --set",
     .usage = "[NAME...]", .summary = "install a database, monitoring or another server"},
    {"store", .verb = "", .right = RIGHT_VIEW},
    {"store", .verb = "list", .right = RIGHT_VIEW},
    {"store", .verb = "search", .right = RIGHT_VIEW,
     .usage = "[WORD...]", .summary = "find an app in the connected stores"},
    {"store", .verb = "show", .right = RIGHT_VIEW},
    {"store", .verb = "add", .right = RIGHT_ADMIN, .options = "--name",
     .usage = "URL", .summary = "connect a store of apps"},
    {"store", .verb = "update", .right = RIGHT_ADMIN},
    {"store", .verb = "remove", .right = RIGHT_ADMIN},
    {"compose", .verb = "up", .right = RIGHT_ADMIN, .options = "--new --set --dry-run",
     .usage = "APP", .summary = "run the Compose file on standard input"},
    /* The file may have passwords. */
    {"compose", .verb = "show", .right = RIGHT_ADMIN},
    {"image", .verb = "", .right = RIGHT_VIEW},
    {"image", .verb = "list", .right = RIGHT_VIEW},
    /* It makes the Pi ask any server, and prints the variables of a private image. */
    {"image", .verb = "show", .right = RIGHT_ADMIN, .options = "--login"},
    {"image", .verb = "add", .right = RIGHT_ADMIN, .options = IMAGE_OPTIONS " --replicas",
     .usage = "APP IMAGE", .summary = "run a container image as an app"},
    {"image", .verb = "check", .right = RIGHT_ADMIN},
    {"image", .verb = "schedule", .right = RIGHT_ADMIN, .options = "--no-wait"},
    {"image", .verb = "reset", .right = RIGHT_ADMIN, .options = "--no-wait"},
    {"image", .verb = "update", .right = RIGHT_ADMIN, .options = IMAGE_OPTIONS " --all",
     .usage = "APP [IMAGE]", .summary = "give it a newer image"},
    {"image", .verb = "set", .right = RIGHT_ADMIN, .options = IMAGE_OPTIONS},
    {"image", .verb = "login", .right = RIGHT_ADMIN, .options = "--login"},
    {"image", .verb = "logout", .right = RIGHT_ADMIN},
    {"rebuild", .right = RIGHT_ADMIN, .options = "--no-cache --no-wait"},
    {"releases", .right = RIGHT_VIEW, .scope = SCOPE_APP, .is_like_git = true,
     .usage = "APP", .summary = "list an app's releases"},
    {"rollback", .right = RIGHT_CONFIG, .scope = SCOPE_APP, .is_like_git = true,
     .implied = "--app", .options = "--app --again --settings",
     .usage = "APP [RELEASE]", .summary = "go back to an earlier release"},
    {"dismiss", .right = RIGHT_ADMIN,
     .usage = "APP", .summary = "end the report of a set-aside change"},
    {"domain", .right = RIGHT_ADMIN, .options = "--email --no-wait",
     .usage = "APP [add|remove|set HOST]", .summary = "show or change an app's host names"},
    {"password", .right = RIGHT_ADMIN, .options = "--stdin --no-wait",
     .usage = "APP [set USER|remove]", .summary = "put an app behind a password"},
    {"destroy", .right = RIGHT_ADMIN, .options = "--yes --no-wait",
     .usage = "APP", .summary = "remove an app, and keep its data"},
    {"timeout", .right = RIGHT_ADMIN, .options = "--no-wait",
     .usage = "[TIME]", .summary = "show or change how long a start may take"},
    {"disk", .verb = "", .right = RIGHT_VIEW},
    {"disk", .verb = "list", .right = RIGHT_VIEW},
    {"disk", .verb = "add", .right = RIGHT_ADMIN, .options = "--name --no-wait",
     .usage = "LABEL", .summary = "use a USB disk of this Pi"},
    {"disk", .verb = "remove", .right = RIGHT_ADMIN, .options = "--no-wait"},
    {"decline", .right = RIGHT_ADMIN, .options = "--no-wait",
     .usage = "alerts|offsite", .summary = "do without alerts or an off-site backup"},
    {"protect", .right = RIGHT_ADMIN, .options = "--yes --dry-run --patch --no-wait",
     .usage = "[--yes]", .summary = "add the protections that an older cluster lacks"},

    /* It can fill another app, and works on a server that other apps share. An option that needs
     * another right must be missing from the last of these rows. */
    {"restore", .selector = "--accept-loss", .right = RIGHT_ADMIN, .implied = "--app",
     .options = "--app --accept-loss --all --node --force --dry-run"},
    {"restore", .selector = "--sheet", .is_like_root = true, .implied = "--app",
     .options = "--app --sheet --snapshot --dry-run"},
    {"restore", .selector = "--offsite", .is_like_root = true, .implied = "--app",
     .options = "--app --offsite --snapshot --node --force --dry-run"},
    {"restore", .selector = "--snapshot", .is_like_root = true, .implied = "--app",
     .options = "--app --snapshot --node --force --dry-run"},
    {"restore", .selector = "--list", .right = RIGHT_VIEW, .scope = SCOPE_APP, .implied = "--app",
     .options = "--app --list --all",
     .usage = "APP --list", .summary = "list what it can go back to"},
    {"restore", .right = RIGHT_DATA, .implied = "--app",
     .options = "--app --at --list --undo --only --file --into --keep-code --dry-run --cancel "
                "--all --node --force --empty --yes --verify",
     .usage = "APP [ID|--at TIME]", .summary = "bring its data back, also after a dead Pi"},

    {"data", .verb = "", .right = RIGHT_VIEW},
    {"data", .verb = "list", .right = RIGHT_VIEW, .scope = SCOPE_WORKLOAD,
     .usage = "[APP]", .summary = "list the data and its backups"},
    {"data", .verb = "backup", .selector = "--with-db", .right = RIGHT_DATA, .scope = SCOPE_APP,
     .options = "--with-db"},
    {"data", .verb = "backup", .right = RIGHT_DATA, .scope = SCOPE_WORKLOAD,
     .usage = "APP [--with-db]", .summary = "copy its files now, or also its databases"},
    {"data", .verb = "move", .right = RIGHT_DATA, .options = "--all --convert",
     .usage = "APP PI", .summary = "move it to that Pi with its data"},
    {"data", .verb = "remove", .right = RIGHT_ADMIN, .options = "--yes --points",
     .usage = "APP", .summary = "delete the data of a removed app"},

    {"db", .verb = "", .right = RIGHT_VIEW},
    {"db", .verb = "list", .right = RIGHT_VIEW,
     .usage = "", .summary = "list the apps' databases"},
    /* A client such as psql can start programs as the server's user, who has all apps' data. */
    {"db", .verb = "open", .right = RIGHT_ADMIN, .options = "--in",
     .usage = "APP", .summary = "run statements in an app's database"},
    {"db", .verb = "import", .right = RIGHT_ADMIN, .options = "--in --yes --force",
     .usage = "APP", .summary = "replace it by a dump"},
    {"db", .verb = "export", .right = RIGHT_DATA, .options = "--in",
     .usage = "APP", .summary = "print a dump of it"},
    {"db", .verb = "unlink", .right = RIGHT_ADMIN, .options = "--in"},
    {"db", .verb = "remove", .right = RIGHT_ADMIN, .options = "--in --yes"},

    {"system", .verb = "", .right = RIGHT_VIEW},
    {"system", .verb = "update", .is_like_root = true, .follows = true,
     .options = "--limit --no-wait",
     .usage = "", .summary = "install Debian's updates, one Pi at a time"},
    {"system", .verb = "cancel", .is_like_root = true},

    {"offsite", .verb = "", .is_like_root = true},
    {"offsite", .verb = "list", .is_like_root = true,
     .usage = "", .summary = "list the off-site snapshots"},
    {"offsite", .verb = "backup", .is_like_root = true, .options = "--new --unlock --repair"},
    {"offsite", .verb = "remove", .is_like_root = true},

    {"remote", .verb = "", .right = RIGHT_VIEW},
    {"remote", .verb = "sync", .right = RIGHT_ADMIN},
    /* It publishes every app, and lets the remote deploy any program. */
    {"remote", .verb = "connect", .is_like_root = true, .follows = true,
     .options = "--yes --public --with-secrets --without-history --branch --fingerprint",
     .usage = "URL", .summary = "keep the cluster's repository on GitHub"},
    {"remote", .verb = "disconnect", .is_like_root = true},

    {"describe", .right = RIGHT_VIEW,
     .usage = "NAME", .summary = "show the details of an app or a Pi"},
    {"doctor", .selector = "--try", .right = RIGHT_ADMIN, .options = "--try --image --yes"},
    {"doctor", .right = RIGHT_VIEW,
     .usage = "[--try]", .summary = "check this Pi, or try all that apps need"},
    {"events", .right = RIGHT_VIEW, .options = "-f -n --node", .follows = true,
     .usage = "[APP] [-f]", .summary = "list what has happened"},
    {"builds", .right = RIGHT_LOGS, .options = "--node",
     .usage = "[APP]", .summary = "list the builds, or print the log of one"},
    {"cron", .verb = "run", .right = RIGHT_RUN, .scope = SCOPE_WORKLOAD, .options = "--wait"},
    {"cron", .right = RIGHT_VIEW, .scope = SCOPE_WORKLOAD},
    {"top", .right = RIGHT_VIEW},
    {"members", .right = RIGHT_VIEW},
    {"routes", .right = RIGHT_VIEW, .options = "--open"},
    {"alerts", .right = RIGHT_VIEW},
    {"history", .right = RIGHT_VIEW, .options = "-n"},
    {"wait", .right = RIGHT_VIEW, .follows = true},
    {"version", .right = RIGHT_VIEW},
};
/* clang-format on */

/* These use files that only root may. All other commands need the owner's user. */
static const struct {
    const char *name;
    const char *arguments; /* a part of them; "": with any */
} root_commands[] = {{"backup", ""},
                     {"data", "data export "},
                     {"data", " --file"},
                     {"data", " --from"},
                     {"exec", ""},
                     {"k3s", ""},
                     {"offsite", " --from"},
                     {"offsite", " --password-file"},
                     {"offsite", " --ssh-key"},
                     {"restore", " --from"},
                     {"restore", " --identity"},
                     {"restore", " --password-file"},
                     {"restore", " --ssh-key"},
                     {"restore", "restore /"},
                     {"restore", "restore BACKUP"},
                     {"restore", "restore FILE"}};

const struct access_row *access_row_at(size_t index)
{
    return index < sizeof rows / sizeof rows[0] ? &rows[index] : NULL;
}

const struct access_row *access_first_row(const char *name)
{
    for (size_t i = 0; access_row_at(i) != NULL; i++)
        if (strcmp(rows[i].name, name) == 0 || text_equals(rows[i].command, name))
            return &rows[i];
    return NULL;
}

const struct access_row *access_next_row(const struct access_row *previous, const char *name,
                                         const char *first)
{
    /* "cron run" must not fall back on the row for any other argument. */
    if (previous != NULL && previous->selector == NULL)
        return NULL;
    for (size_t i = previous != NULL ? (size_t)(previous - rows) + 1 : 0; access_row_at(i) != NULL;
         i++) {
        const char *verb = rows[i].verb;
        bool has_verb = verb == NULL || text_equals(first, verb[0] != '\0' ? verb : NULL);

        if (strcmp(rows[i].name, name) == 0 && has_verb)
            return &rows[i];
    }
    return NULL;
}

bool access_has_option(const struct access_row *row, const char *option)
{
    const char *list = row != NULL ? row->options : GLOBAL_OPTIONS;

    while (list != NULL && *list != '\0') {
        size_t len = strcspn(list, " ");

        if (strlen(option) == len && strncmp(list, option, len) == 0)
            return true;
        list += len + strspn(list + len, " ");
    }
    return false;
}

static bool needs_root(const char *name, const char *arguments)
{
    for (size_t i = 0; i < sizeof root_commands / sizeof root_commands[0]; i++)
        if (strcmp(root_commands[i].name, name) == 0 &&
            strstr(arguments, root_commands[i].arguments) != NULL)
            return true;
    return false;
}

/* Whether the user covey may use each option in @arguments, by @row. */
static bool has_all_options(const struct access_row *row, const char *arguments)
{
    char words[ARGUMENTS_MAX], *rest = words;
    const char *word;

    snprintf(words, sizeof words, "%s", arguments);
    while ((word = strsep(&rest, " ")) != NULL)
        if (word[0] == '-' && !access_has_option(row, word) && !access_has_option(NULL, word))
            return false;
    return true;
}

enum access_login access_find_login(const char *arguments)
{
    char words[ARGUMENTS_MAX], *rest = words;
    const struct access_row *row;
    const char *name, *word;

    snprintf(words, sizeof words, "%s", arguments);
    name = strsep(&rest, " ");
    word = strsep(&rest, " ");
    if (needs_root(name, arguments))
        return LOGIN_ROOT;
    row = access_first_row(name);
    /* agentctl run is not the login's run, whose options are those of the program that it starts.
     */
    if (row != NULL && row->command != NULL)
        return strcmp(row->command, name) == 0 ? LOGIN_COVEY : LOGIN_OWN;
    if (word != NULL && word[0] == '-')
        word = NULL;
    for (row = NULL; (row = access_next_row(row, name, word)) != NULL;)
        if (has_all_options(row, arguments))
            return LOGIN_COVEY;
    return LOGIN_OWN;
}

const char *access_login_name(enum access_login login)
{
    static const char *const names[] = {
        [LOGIN_COVEY] = "covey", [LOGIN_OWN] = "own", [LOGIN_ROOT] = "root"};

    return names[login];
}
