#include "tools/agentctl/login/other_tools.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/advice.h"

#define KEY_SIZE 64
#define TOOLS "heroku dokku docker compose docker-compose kubectl"

struct translation {
    /* With spaces between them. "rollout:undo" also stands for the two words "rollout undo", and
     * "pg" for each "pg:..." that has no row of its own. */
    const char *keys;
    const char *purpose;
    const char *command;  /* NULL: a push of the app */
    const char *over_ssh; /* what the user covey writes instead, or NULL */
};

/* All rows with a key are printed. A key that is one of Covey's commands is found after the name
 * of a tool, before a colon, and where the user covey lacks that command. */
/* clang-format off */
static const struct translation rows[] = {
    {"ps pods pod po ls list apps dyno dynos container containers deployments get",
     "To see what runs", .command = "agentctl apps"},
    {"status info cluster-info report", "To see whether all is well", .command = "agentctl status"},
    {"ps:report apps:info apps:report rollout:status",
     "To see how an app is doing", .command = "agentctl status APP"},
    {"inspect describe container:inspect",
     "To see the details of an app or a Pi", .command = "agentctl describe NAME"},
    {"logs log tail attach container:logs nginx:access-logs nginx:error-logs",
     "To follow an app's output", .command = "agentctl logs APP -f"},
    {"logs:failed",
     "To see the output of an app's last finished run", .command = "agentctl logs APP -p"},
    {"events get:events", "To list what has happened", .command = "agentctl events"},
    {"stats top", "To see what each instance uses", .command = "agentctl top"},
    {"open apps:open url urls", "To see an app's URL", .command = "agentctl apps APP"},
    {"dashboard", "To get a link to an app's page", .command = "agentctl page APP"},
    {"port ports port-forward proxy services svc ingress get:services get:svc get:ingress",
     "To see the host names and ports that lead to the apps", .command = "agentctl routes"},
    {"nodes get:nodes", "To list the Pis", .command = "agentctl members"},
    {"version", "To see Covey's version", .command = "agentctl version"},

    {"create apps:create deploy apply up build push launch git ps:rebuild container:push "
     "container:release set:image",
     "To create an app or deploy it, push its repository", .command = NULL},
    {"up", "To run the Compose file on standard input", .command = "agentctl compose up APP"},
    {"images", "To list the apps' container images", .command = "agentctl image list"},
    {"pull git:from-image", "To run a container image", .command = "agentctl image add APP IMAGE"},
    {"releases rollout", "To list an app's releases", .command = "agentctl releases APP"},
    {"rollback releases:rollback rollout:undo",
     "To go back to the previous release", .command = "agentctl rollback APP"},
    {"reconcile", "To apply now what was pushed", .command = "agentctl sync"},
    {"restart ps:restart dyno:restart rollout:restart container:restart delete:pod",
     "To restart an app", .command = "agentctl restart APP"},
    {"stop down kill pause ps:stop ps:kill dyno:stop container:stop maintenance maintenance:enable",
     "To stop an app, and keep its data", .command = "agentctl stop APP"},
    {"start unpause ps:start container:start maintenance:off maintenance:disable",
     "To start a stopped app", .command = "agentctl start APP"},
    {"destroy delete rm remove uninstall apps:destroy apps:delete container:rm",
     "To remove an app, and keep its data", .command = "agentctl destroy APP"},
    {"run exec enter bash sh console ssh ps:exec container:exec",
     "To run a command with an app's settings and data",
     .command = "agentctl one-off APP -- COMMAND", .over_ssh = "run APP COMMAND"},
    {"cp ps:copy", "To print a file of an app", .command = "agentctl files APP get PATH"},
    {"cp", "To store standard input as a file of an app", .command = "agentctl files APP put PATH"},

    {"config env configmap configmaps secrets get:configmaps get:secrets",
     "To list an app's variables", .command = "agentctl config APP"},
    {"config:set config:add config:edit env:set set create:configmap",
     "To set a variable", .command = "agentctl config APP set NAME=VALUE"},
    {"config:set config:add secret secrets create:secret",
     "To set a secret variable from standard input", .command = "agentctl config APP seal NAME"},
    {"config:unset config:remove config:clear env:unset",
     "To remove a variable", .command = "agentctl config APP unset NAME"},
    {"scale ps:scale dyno:scale autoscale",
     "To run two replicas of an app that has no data and no workers",
     .command = "agentctl settings APP set replicas=2 data=scratch backup=null "
                "updateStrategy.order=StartFirst"},
    {"scale ps:scale dyno:scale", "To run none", .command = "agentctl stop APP"},
    {"resource ps:resize ps:type dyno:resize dyno:type set:resources", "To limit an app's memory",
     .command = "agentctl settings APP set resources.limits.memory=256Mi"},
    {"checks healthchecks", "To choose the page that tells whether an app is ready",
     .command = "agentctl settings APP set readinessProbe.httpGet.path=/health"},
    {"buildpacks builder", "To give an app a Debian package",
     .command = "agentctl settings APP set packages=NAME"},
    {"edit patch", "To change a setting", .command = "agentctl settings APP set KEY=VALUE"},
    {"cron crontab cronjob cronjobs jobs get:cronjobs get:jobs",
     "To list the scheduled jobs", .command = "agentctl cron"},
    {"create:job", "To run a scheduled job now", .command = "agentctl cron run NAME"},

    {"domains", "To list an app's host names", .command = "agentctl domain APP"},
    {"domains:add expose certs letsencrypt", "To add a host name, which gets its certificate",
     .command = "agentctl domain APP add HOST"},
    {"domains:set", "To replace an app's host names", .command = "agentctl domain APP set HOST"},
    {"domains:remove domains:clear",
     "To remove a host name", .command = "agentctl domain APP remove HOST"},
    {"http-auth", "To put an app behind a password", .command = "agentctl password APP set USER"},

    {"addons plugin plugins install pull search",
     "To list the servers that Covey can install", .command = "agentctl add"},
    {"addons:create addons:add addons:attach postgres postgres:create postgres:link",
     "To give an app a PostgreSQL database", .command = "agentctl add postgres --for APP"},
    {"addons:create addons:add redis redis:create redis:link",
     "To give an app a Redis", .command = "agentctl add redis --for APP"},
    {"rabbitmq", "To give an app a RabbitMQ", .command = "agentctl add rabbitmq --for APP"},
    {"drains", "To keep all logs in a log server", .command = "agentctl add logs"},
    {"pg postgres redis postgres:list postgres:info redis:info databases",
     "To list the apps' databases", .command = "agentctl db list"},
    {"psql pg:psql postgres:connect dbshell",
     "To run the SQL of standard input in an app's database", .command = "agentctl db open APP"},
    {"redis-cli redis:cli redis:connect", "To run the commands of standard input in an app's Redis",
     .command = "agentctl db open APP --in redis"},
    {"export pg_dump pg:pull pg:backups:download postgres:export",
     "To print a dump of an app's database", .command = "agentctl db export APP"},
    {"restore recover pg_restore postgres:import pg:backups:restore pg:restore pg:rollback",
     "To bring an app's data back", .command = "agentctl restore APP"},
    {"pg_restore pg:push postgres:import", "To replace an app's database by a dump from elsewhere",
     .command = "agentctl db import APP"},
    {"addons:destroy addons:detach postgres:unlink postgres:destroy",
     "To take a database from an app, and keep its data", .command = "agentctl db unlink APP"},
    {"volume volumes storage pvc get:pvc get:pv",
     "To list the apps' data and its backups", .command = "agentctl data list"},
    {"move", "To move an app to another Pi with its data", .command = "agentctl data move APP NODE"},
    {"backup", "To copy an app's files now", .command = "agentctl data backup APP"},
    {"backup pg:backups:capture postgres:backup",
     "To back an app up now with its databases", .command = "agentctl data backup APP --with-db"},
    {"backup backups snapshots pg:backups",
     "To list an app's backups", .command = "agentctl restore APP --list"},

    {"cordon drain", "To move work off a Pi", .command = "agentctl drain NODE"},
    {"uncordon", "To put a Pi back in service", .command = "agentctl undrain NODE"},
    {"ssh-keys keys:add access login", "To see who may log in", .command = "agentctl ssh-key list"},
};
/* clang-format on */

#define ROW_COUNT (sizeof rows / sizeof rows[0])

static bool has_key(const char *keys, const char *key)
{
    for (size_t len; *keys != '\0'; keys += len + strspn(keys + len, " ")) {
        len = strcspn(keys, " ");
        if (len == strlen(key) && strncmp(keys, key, len) == 0)
            return true;
    }
    return false;
}

static bool is_known(const char *key)
{
    for (size_t i = 0; i < ROW_COUNT; i++)
        if (has_key(rows[i].keys, key))
            return true;
    return false;
}

/* Skips the names of tools. Then it tries two words, one word, and that without its last parts. */
static bool find_key(const char *name, char *const *arguments, char key[KEY_SIZE])
{
    while (arguments[0] != NULL && has_key(TOOLS, name))
        name = *arguments++;
    snprintf(key, KEY_SIZE, "%s:%s", name, arguments[0] != NULL ? arguments[0] : "");
    while (!is_known(key)) {
        char *colon = strrchr(key, ':');

        if (colon == NULL)
            return false;
        *colon = '\0';
    }
    return true;
}

static void print_row(const struct translation *row, const char *ssh_node)
{
    const char *node = ssh_node != NULL ? ssh_node : "pi1";
    char line[ADVICE_MAX] = "";
    struct advice advice;

    advice_set(&advice, "%s: " ADVICE_SLOT, row->purpose);
    if (row->command == NULL)
        snprintf(line, sizeof line, "%s: git push covey@%s.local:APP.git main", row->purpose, node);
    else if (ssh_node != NULL && row->over_ssh != NULL)
        advice_add_command(&advice, "ssh covey@%s.local %s", node, row->over_ssh);
    else
        advice_add_command(&advice, "%s", row->command);
    if (row->command != NULL)
        advice_append(&advice, ssh_node, "", line, sizeof line);
    fprintf(stderr, "  %s\n", line);
}

bool other_tools_know(const char *name, char *const *arguments)
{
    char key[KEY_SIZE];

    return find_key(name, arguments, key);
}

void other_tools_print(const char *name, char *const *arguments, const char *ssh_node)
{
    char key[KEY_SIZE];

    if (!find_key(name, arguments, key))
        return;
    for (size_t i = 0; i < ROW_COUNT; i++)
        if (has_key(rows[i].keys, key))
            print_row(&rows[i], ssh_node);
}
