/* agentctl bootstrap: the first commit of a new cluster. */
#include <stdio.h>
#include <string.h>

#include "proto/base/text.h"
#include "tools/agentctl/apps/apps.h"
#include "tools/agentctl/apps/embedded.h"

#define CANDIDATES_MAX 24
#define FROM_TOP 15 /* the first candidate is x.y.z.240: above the DHCP range of many routers */

/* Lists addresses downwards from near the end of the Pi's network, or of its part of 256. */
static size_t list_candidates(const struct addr *own, long long prefix, struct addr *candidates)
{
    unsigned mask = prefix > 24 ? 0xffU >> (prefix - 24) : 0xffU;
    unsigned network = own->ip[3] & ~mask, host = mask > 4 * FROM_TOP ? mask - FROM_TOP : mask - 1;
    size_t count = 0;

    for (; host > 0 && count < CANDIDATES_MAX; host--) {
        candidates[count] = *own;
        candidates[count++].ip[3] = (uint8_t)(network | host);
    }
    return count;
}

static int choose_address(const struct context *context, char text[ADDR_TEXT], struct err *err)
{
    const char *given = option_value(context, "--address");
    struct addr own, chosen, candidates[CANDIDATES_MAX];
    json_t *network = NULL;
    size_t count = 1;
    int rc = client_request(context, "GET", "/v1/network", NULL, &network, NULL, err);

    if (rc == ERR_NONE && addr_parse(member_string(network, "address"), 0, &own, NULL) != ERR_NONE)
        rc = err_set(err, ERR_UNREACHABLE, "%s has no IPv4 address: connect this Pi first",
                     member_string(network, "interface"));
    if (rc == ERR_NONE && given == NULL)
        count = list_candidates(&own, member_integer(network, "prefix"), candidates);
    else if (rc == ERR_NONE &&
             (addr_parse(given, 0, candidates, NULL) != ERR_NONE || candidates->family != 4))
        rc = err_set(err, ERR_INVALID, "--address %.60s: expected one like 192.168.1.240", given);
    if (rc == ERR_NONE)
        rc = apps_find_free_address(&own, candidates, count, &chosen, err);
    if (rc == ERR_NONE)
        addr_format_ip(&chosen, text);
    json_decref(network);
    return rc;
}

/* The example's cluster.yaml, and so its defaults, with this cluster's pool and members. */
static json_t *write_cluster(const char *example, const char *address, const json_t *members)
{
    struct text out = {0};
    bool in_nodes = false;
    const json_t *member;
    json_t *text;
    size_t i;

    for (const char *line = example; *line != '\0'; line += strcspn(line, "\n") + 1) {
        in_nodes =
            text_starts_with(line, "  nodes:") || (in_nodes && text_starts_with(line, "    "));
        if (text_starts_with(line, "  pool:"))
            text_put(&out, "  pool: %s-%s\n", address, address);
        else if (!in_nodes && !text_starts_with(line, "  # logsTo:"))
            text_append(&out, line, strcspn(line, "\n") + 1);
    }
    text_put(&out, "  nodes: # add labels here, for a nodeSelector\n");
    json_array_foreach(json_object_get(members, "items"), i, member)
    {
        if (!member_is(member, "role", "witness"))
            text_put(&out, "    - {name: \"%s\"}\n", member_string(member, "name"));
    }
    text = out.failed ? NULL : json_string(out.data);
    text_free(&out);
    return text;
}

static json_t *write_files(const char *address, const json_t *members)
{
    json_t *files = json_object();

    for (int i = 0; i < first_file_count; i++) {
        const char *name = first_files[i].name, *text = first_files[i].text;
        char path[DESIRED_PATH_MAX];

        snprintf(path, sizeof path, "apps/%.*s/%s", (int)strcspn(name, "."), name, name);
        if (strcmp(name, "cluster.yaml") == 0)
            json_object_set_new(files, name, write_cluster(text, address, members));
        else
            json_object_set_new(files, text_ends_with(name, ".yaml") ? path : name,
                                json_string(text));
    }
    return files;
}

/* Reads the members. A commit that a member has, but that has not arrived here, counts too. */
static int check_new(const struct context *context, json_t **members, struct err *err)
{
    json_t *repository = NULL, *files = NULL;
    const json_t *member;
    size_t i;
    int rc = apps_get_repository(context, true, "Push the first commit there.", &repository, err);

    if (rc == ERR_NONE)
        rc = client_request(context, "GET", "/v1/members", NULL, members, NULL, err);
    if (rc == ERR_NONE) {
        rc = client_request(context, "GET", "/v1/files?rev=branch", NULL, &files, NULL, err);
        rc = rc == ERR_NOTFOUND ? ERR_NONE : rc == ERR_NONE ? ERR_EXISTS : rc;
    }
    json_array_foreach(json_object_get(*members, "items"), i, member)
    {
        if (member_string(json_object_get(member, "commit"), "commit")[0] != '\0')
            rc = ERR_EXISTS;
        else if (rc == ERR_NONE && !member_is(member, "state", "alive"))
            rc = err_set(err, ERR_CONFLICT, "%s does not answer, and may have a commit: start it",
                         member_string(member, "name"));
    }
    if (rc == ERR_EXISTS)
        err_set(err, rc,
                "this cluster has a commit already, so nothing was changed. To edit it: git clone "
                "covey@PI:flock.git");
    json_decref(repository);
    json_decref(files);
    return rc;
}

static int commit_first(const struct context *context, const char *address, const json_t *members)
{
    json_t *files = write_files(address, members);
    int exit_status = apps_commit_files(context, NULL, files, "Set up the cluster", "welcome");
    json_t *status = client_get(context, "/v1/status", NULL);
    const char *self = member_string(json_object_get(status, "self"), "name");

    if (exit_status == 0 && !context->quiet)
        printf("Deploy an app from its repository:  git push covey@%s.local:NAME.git main\n"
               "Get the cluster's own repository:   git clone covey@%s.local:flock.git\n",
               self, self);
    json_decref(status);
    json_decref(files);
    return exit_status;
}

static int cmd_bootstrap(const struct context *context, int argc, char **argv)
{
    char address[ADDR_TEXT];
    json_t *members = NULL;
    struct err err;
    int status;

    (void)argv;
    if (argc > 0)
        return usage("bootstrap", "takes no argument");
    if (check_new(context, &members, &err) != ERR_NONE ||
        choose_address(context, address, &err) != ERR_NONE) {
        json_decref(members);
        return fail(&err);
    }
    printf("Nothing answers for %s, so it can be the cluster's virtual IP.\n"
           "Keep it out of your router's DHCP range, or choose another with --address.\n",
           address);
    fflush(stdout);
    if (option_given(context, "--yes") || confirm("Make the first commit with this address?"))
        status = commit_first(context, address, members);
    else
        status = fail_with(ERR_INVALID, "nothing has changed. Add --yes to make the first commit");
    json_decref(members);
    return status;
}

static const struct command_option bootstrap_options[] = {
    {"--address", "IP", .help = "the virtual IP; default: one that nothing answers for"},
    {"--yes", .help = "commit without asking"},
    {"--no-wait", .help = "do not wait for the health check"},
    {"--key", "FILE", .help = "the key of an allowed signer, if commits must be signed"},
    {0},
};

const struct command bootstrap_command = {
    .name = "bootstrap",
    .arguments = "[--address IP] [--yes]",
    .summary = "make the first commit of a new cluster",
    .help = "Run it once, on any Pi, after the others have joined. The commit has the members,\n"
            "safe defaults, a virtual IP, a README, and a page at https://welcome.local/.\n",
    .examples = "  agentctl bootstrap\n  agentctl bootstrap --address 192.168.1.210 --yes\n",
    .options = bootstrap_options,
    .place = PLACE_PI,
    .run = cmd_bootstrap,
};
