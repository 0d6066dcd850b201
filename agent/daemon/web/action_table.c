/* The rows of actions.h. A group shows its rows in this order, and the first row that fits a
 * command of the status is the one that runs it. A row with an .input has no .question, because
 * the input is not kept until the answer. */
#include "agent/daemon/web/actions.h"

#define DRY_RUN "--dry-run"
#define LOSES_NEWER "What it has written since then is replaced. You can undo that."

/* What an app of a store asks, and the answers to a refusal. page_add_app.c has their forms. */
#define CHOICES "--publish {ports} --folders {own} {variable} "
#define ANSWERS "--set {setting} --set {folders} --json"

/* clang-format off */
#define CHOICE_FIELDS                                                                              \
    {"ports", .is_optional = true}, {"own", .is_optional = true}, {"variable", .is_optional = true}
#define ANSWER_FIELDS {"setting", .is_optional = true}, {"folders", .is_optional = true}

static const struct action actions[] = {
    {ACTION_LINE_FIELD, "Run it", "", .question = "Run this command?"},

    {"rescue-all", "Bring the apps back", "restore --all", .preview = DRY_RUN, .is_rescue = true,
     .question = "Start these apps from their copies? They lose what the copies lack."},
    {"rescue", "Bring the app back", "restore {app}", .preview = DRY_RUN, .is_rescue = true,
     .question = "Start {app} from this data? It loses what it has written since then."},
    {"accept-all", "Accept the loss", "restore --all --accept-loss", .preview = DRY_RUN,
     .question = "Give up the newer data on the Pi that is off, for all that wait for it?"},
    {"accept", "Accept the loss", "restore {app} --accept-loss", .preview = DRY_RUN,
     .question = "Give up the newer data of {app} on the Pi that is off?"},
    {"empty", "Start it empty", "restore {app} --empty", .consent = "--yes",
     .question = "Give up all data of {app}, and start it on an empty folder?"},
    {"point", "Go back to this point", "restore {app} {id}", .preview = DRY_RUN,
     .question = "Take {app} back to this point? " LOSES_NEWER},
    {"release", "Go back to this release", "rollback {app} {release}",
     .question = "Give {app} the code of the release {release}? Its data stays as it is."},
    {"delete-copy", "Delete these files", "data remove {name} {id}", .consent = "--yes",
     .question = "Delete {id} of {name}? You cannot undo that."},
    {"delete-data", "Delete its data", "data remove {name}", .consent = "--yes",
     .question = "Delete all data of {name} with its backups on the Pis? You cannot undo that."},
    {"delete-database", "Delete its database", "db remove {app}", .consent = "--yes",
     .question = "Delete all that {app} has in its database server?"},
    {"delete-snapshots", "Delete the snapshots", "offsite remove damaged",
     .question = "Delete the off-site snapshots that lack files, with the intact files in them?"},
    {"protect", "Commit this", "protect {app}", .preview = DRY_RUN, .consent = "--yes",
     .question = "Give {app} these protections?"},
    {"protect-all", "Commit this", "protect", .preview = DRY_RUN, .consent = "--yes",
     .question = "Give the cluster these protections?"},
    {"job", "Run the job", "cron run {job} --wait", .group = ACTION_ELSEWHERE},
    {"end-device", "Sign it out", "page --end {id}",
     .question = "Sign the device {id} out? It then needs a new link."},

    {"start", "Start", "start {app}", ACTION_DAILY, .needs = ACTION_IF_STOPPED},
    {"restart", "Restart", "restart {app}", ACTION_DAILY, .needs = ACTION_IF_RUNNING,
     .is_per_workload = true},
    {"stop", "Stop", "stop {app}", ACTION_DAILY, .needs = ACTION_IF_RUNNING,
     .question = "Stop {app} until you start it again? Its data stays."},
    {"backup", "Back up now", "data backup {app} --with-db", .group = ACTION_DAILY},

    {"variables", "Show the variables", "config {app}", ACTION_VARIABLES, .only_shows = true},
    {"set", "Set the variable", "config {app} set {name}={value}", ACTION_VARIABLES,
     .fields = {{"name", "Name", .example = "LOG_LEVEL"},
                {"value", "Value", "debug", .is_optional = true}}},
    {"seal", "Set the secret", "config {app} seal {name}", ACTION_VARIABLES, .input = "value",
     .fields = {{"name", "Name", .example = "API_KEY"}, {"value", "Secret", .type = ACTION_SECRET}}},
    {"import", "Set them all, as secrets", "config {app} import", ACTION_VARIABLES, .input = "file",
     .fields = {{"file", "The lines of a .env file", "NAME=value", .type = ACTION_TEXT_AREA}}},
    {"unset", "Remove the variable", "config {app} unset {name}", ACTION_VARIABLES,
     .fields = {{"name", .label = "Name"}}, .question = "Remove the variable {name} from {app}?"},

    {"domains", "Show the domains", "domain {app}", ACTION_ACCESS, .only_shows = true},
    {"add-domain", "Add the domain", "domain {app} add {host} --email {email}", ACTION_ACCESS,
     .fields = {{"host", "Host name", .example = "store.local"},
                {"email", "For a public name, your mail address. This accepts the terms of "
                          "Let's Encrypt", .is_optional = true}}},
    {"remove-domain", "Remove the domain", "domain {app} remove {host}", ACTION_ACCESS,
     .fields = {{"host", .label = "Host name"}}, .question = "Stop serving {app} at {host}?"},
    {"password", "Set the password", "password {app} set {user} --stdin", ACTION_ACCESS,
     .input = "password",
     .fields = {{"user", "User", .example = "ann"}, {"password", "Password", .type = ACTION_SECRET}}},
    {"no-password", "Remove the password", "password {app} remove", ACTION_ACCESS,
     .question = "Let everybody who reaches {app} use it without a password?"},

    {"settings", "Show the settings", "settings {app}", ACTION_LIMITS, .only_shows = true},
    {"memory", "Limit the memory", "settings {app} set resources.limits.memory={size}",
     ACTION_LIMITS, .fields = {{"size", "Memory", .example = "256Mi"}}},
    {"cpu", "Limit the CPU", "settings {app} set resources.limits.cpu={cores}", ACTION_LIMITS,
     .fields = {{"cores", "Cores", .example = "500m"}}},
    {"setting", "Change the setting", "settings {app} set {key}={value}", ACTION_LIMITS,
     .fields = {{"key", "Setting", .example = "readinessProbe.httpGet.path"},
                {"value", "Value", .example = "/health"}}},
    {"no-setting", "Reset the setting", "settings {app} unset {key}", ACTION_LIMITS,
     .fields = {{"key", "Setting", .example = "resources.limits.memory"}}},

    {"update", "Update", "image update {app} {image}", ACTION_RELEASES, .needs = ACTION_IF_IMAGE,
     .fields = {{"image", "Another tag, if you want one", ":1.23", .is_optional = true}}},
    {"rollback", "Roll back", "rollback {app}", ACTION_RELEASES,
     .question = "Take {app} back to its previous release?"},
    {"rollback-settings", "Undo the last setting", "rollback {app} --settings", ACTION_RELEASES,
     .question = "Take back the last change of the settings or variables of {app}?"},

    {"points", "List all restore points", "restore {app} --list --all", ACTION_DATA,
     .only_shows = true},
    {"time", "Go back to that time", "restore {app} --at {time}", ACTION_DATA, .preview = DRY_RUN,
     .fields = {{"time", "Time", .example = "yesterday 16:55"}},
     .question = "Take {app} back to that time? " LOSES_NEWER},
    {"undo", "Undo the last restore", "restore {app} --undo", ACTION_DATA, .preview = DRY_RUN,
     .question = "Give {app} the data that it had before its last restore?"},
    {"move", "Move it", "data move {app} {node}", ACTION_DATA,
     .fields = {{"node", "To the Pi", .type = ACTION_NODE}},
     .question = "Move {app} to {node} with its data? It stops for a moment."},

    {"browse", "Browse its data", "files {app} list ~/", ACTION_FILES, .result = ACTION_LISTING,
     .only_shows = true, .is_per_workload = true},
    {"list", "Open the folder", "files {app} list {path}", ACTION_FILES, .result = ACTION_LISTING,
     .fields = {{"path", "Another folder", .example = "/config"}}, .only_shows = true},
    {"open", "Open the file", "files {app} get {path}", .result = ACTION_FILE, .only_shows = true},
    {"download", "Download the file", "files {app} get {path}", .result = ACTION_DOWNLOAD,
     .only_shows = true},
    {"save", "Save the file", "files {app} put {path} --if-unchanged {checksum}", .input = "text",
     .fields = {{"text", "Text", .type = ACTION_TEXT_AREA}}, .keeps_input = true},
    {"upload", "Upload the file", "files {app} put {path} --size {size}", ACTION_FILES,
     .input = "file",
     .fields = {{"file", "File", .type = ACTION_UPLOAD},
                {.name = "size"}, /* app.js sets it */
                {"path", "Its new path", .example = "~/logo.png"},
                {"force", "If that file exists, replace it, and keep it in ~/files-replaced",
                 .type = ACTION_CHECKBOX}}},

    {"destroy", "Remove the app", "destroy {app}", ACTION_REMOVAL, .consent = "--yes",
     .question = "Remove {app}? It stops, and loses its names and settings. Its data is kept."},

    {"search", "Search the stores", "store search {words} --json", ACTION_NEW_APP,
     .fields = {{"words", "Words, or none for all apps", "music", .is_optional = true}},
     .result = ACTION_STORE_APPS, .only_shows = true},
    {"store-app", "An app of a store", "store show {entry} --json", .result = ACTION_STORE_APP,
     .only_shows = true},
    {"install", "Install it", "add {entry} --name {app} " CHOICES ANSWERS,
     .fields = {CHOICE_FIELDS, ANSWER_FIELDS}, .result = ACTION_DEPLOYMENT},
    {"store-update", "Update it", "add {entry} --name {app} --update " CHOICES ANSWERS,
     .fields = {CHOICE_FIELDS, ANSWER_FIELDS}, .result = ACTION_DEPLOYMENT,
     .question = "Replace the Compose file of {app}, and any edit of it, with the store's?"},
    {"compose", "Run the Compose file", "compose up {app} --new " ANSWERS, ACTION_NEW_APP,
     .fields = {{"app", "Name of the app", .example = "wiki"},
                {"file", "Its Compose file", "services:", .type = ACTION_TEXT_AREA},
                {"env", "Its .env, if it has one", "NAME=value", ACTION_TEXT_AREA, true},
                ANSWER_FIELDS}, .input = "file", .env = "env", .result = ACTION_DEPLOYMENT},
    {"compose-show", "Edit its Compose file", "compose show {app} --json", ACTION_FILES,
     .needs = ACTION_IF_COMPOSE, .result = ACTION_COMPOSE_FILE, .only_shows = true},
    {"compose-edit", "Deploy this file", "compose up {app} " ANSWERS,
     .fields = {{"file", .type = ACTION_TEXT_AREA}, ANSWER_FIELDS}, .input = "file", .env = "env",
     .result = ACTION_DEPLOYMENT},
    {"catalogue", "Show the catalogue", "add", ACTION_NEW_APP, .only_shows = true},
    {"add", "Add from the catalogue", "add {entry} --for {user}", ACTION_NEW_APP,
     .fields = {{"entry", "Entry", .example = "postgres"},
                {"user", "For a database, the app that gets it", .is_optional = true}}},
    {"add-image", "Run the image", "image add {app} {image}", ACTION_NEW_APP,
     .fields = {{"app", "Name of the app", .example = "git"},
                {"image", "Image", .example = "gitea/gitea:1.22"}}},
    {"store", "Connect the store", "store add {url} --json", ACTION_NEW_APP,
     .result = ACTION_STORE,
     .fields = {{"url", "The Git repository of a store", .example = "https://github.com/..."}}},

    {"add-alerts", "Send alerts there", "add alerts --seal NTFY_URL", ACTION_ALERTS, .input = "url",
     .fields = {{"url", "A topic of ntfy", .example = "https://ntfy.sh/a-topic-of-yours"}}},
    {"no-alerts", "Do without alerts", "decline alerts", .group = ACTION_ALERTS},
    {"add-offsite", "Back up there, and show the recovery sheet", "add offsite {destination}",
     ACTION_OFFSITE, .needs = ACTION_IF_CLUSTER_KEY, .input = "key",
     .fields = {{"destination", "Destination", .example = "usb:BACKUP"},
                {"key", "For sftp: or s3:, its key", "", ACTION_TEXT_AREA, true}}},
    {"no-offsite", "Do without them", "decline offsite", .group = ACTION_OFFSITE},
};
/* clang-format on */

const struct action *action_at(size_t index)
{
    return index < sizeof actions / sizeof actions[0] ? &actions[index] : NULL;
}

const char *action_group_title(enum action_group group)
{
    static const char *const titles[ACTION_GROUPS] = {[ACTION_VARIABLES] = "Variables and secrets",
                                                      [ACTION_ACCESS] = "Domains and password",
                                                      [ACTION_LIMITS] = "Limits and settings",
                                                      [ACTION_RELEASES] = "Update and roll back",
                                                      [ACTION_DATA] = "Go back, or move",
                                                      [ACTION_FILES] = "Files",
                                                      [ACTION_REMOVAL] = "Remove",
                                                      [ACTION_NEW_APP] = "Add an app",
                                                      [ACTION_ALERTS] = "No alert reaches you",
                                                      [ACTION_OFFSITE] =
                                                          "No backup leaves the house"};

    return titles[group];
}
